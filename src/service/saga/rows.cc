#include "service/saga/rows.h"

#include <fmt/format.h>

#include <charconv>

namespace coterie::node::saga_rows {

namespace {
constexpr std::string_view kBelow("\0saga/", 6);
constexpr std::size_t kDigits = 16;

std::string Key(std::string_view kind, std::string_view rest) {
  return fmt::format("{}{}/{}", kBelow, kind, rest);
}
std::uint64_t NumberAt(std::string_view key, std::size_t at) {
  std::uint64_t number = 0;
  const std::string_view digits = key.substr(std::min(at, key.size()), kDigits);
  std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
  return number;
}
}  // namespace

std::string Instance(std::string_view id) { return Key("run", id); }
std::string DueFrom(NodeId coordinator, std::uint64_t ms) {
  return Key("due", fmt::format("{:016x}/{:016x}/", coordinator.value, ms));
}
std::string Due(NodeId coordinator, std::uint64_t ms, std::string_view id) {
  return DueFrom(coordinator, ms) + std::string(id);
}
DueParts ParseDue(std::string_view key) {
  const std::size_t begin = kBelow.size() + 4;
  const std::size_t id = begin + 2 * (kDigits + 1);
  return {NodeId(NumberAt(key, begin)), NumberAt(key, begin + kDigits + 1),
          std::string(key.substr(std::min(id, key.size())))};
}
std::string Ended(std::uint64_t ms, std::string_view id) {
  return Key("ended", fmt::format("{:016x}/{}", ms, id));
}
std::string Stuck(std::string_view id) { return Key("stuck", id); }
std::string Newest(std::string_view definition) { return Key("newest", definition); }
std::string Definition(std::string_view definition, std::uint32_t version) {
  return Key("definition", fmt::format("{}/{:08x}", definition, version));
}
std::string Task(std::string_view queue, std::uint64_t ms, std::string_view rest) {
  return Key("task", fmt::format("{}/{:016x}/{}", queue, ms, rest));
}
std::string ReceiptOf(std::string_view key) {
  return std::string(key.substr(Key("task", "").size()));
}
std::string TaskOf(std::string_view receipt) { return Key("task", receipt); }
std::string At(std::string_view receipt, std::uint64_t ms) {
  const std::size_t time = receipt.find('/');
  if (time == std::string_view::npos || receipt.size() < time + kDigits + 2) return "";
  return fmt::format("{}/{:016x}{}", receipt.substr(0, time), ms,
                     receipt.substr(time + 1 + kDigits));
}
std::string After(std::string prefix) {
  ++prefix.back();
  return prefix;
}

}  // namespace coterie::node::saga_rows
