#include "service/views/rows.h"

namespace coterie::node::view_rows {

namespace {
std::string At(std::string_view what) { return std::string("\0view/", 6).append(what); }
}  // namespace

std::string Definition() { return At("definition"); }

std::string PlaceOfKey(std::string key) {
  if (key.empty() || key.front() <= '\2') key.insert(0, 1, '\2');
  return key;
}

std::string Progress(std::size_t source) { return At("progress/") + std::to_string(source); }
std::string Group(std::string_view key) { return At("group/").append(key); }
std::string Joined(std::string_view key) { return At("joined/").append(key); }

std::string Ordered(std::string_view group, std::size_t aggregate) {
  std::string key = At("ordered/").append(group);
  key += static_cast<char>(aggregate);
  return key;
}

}  // namespace coterie::node::view_rows
