#include "model/redis/commands/known.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace coterie::redis::ordered {
namespace {

/// Whether a part that ends there has, or touches, what is at `name`.
bool Reaches(const std::string& end, std::string_view name) { return end.empty() || end >= name; }

}  // namespace

void Known::Add(std::string begin, std::string end) {
  if (!end.empty() && begin >= end) return;
  auto at = parts_.upper_bound(begin);
  if (at != parts_.begin() && Reaches(std::prev(at)->second, begin)) {
    --at;
    begin = at->first;
  }
  while (at != parts_.end() && Reaches(end, at->first)) {
    if (!end.empty()) end = at->second.empty() ? "" : std::max(end, at->second);
    at = parts_.erase(at);
  }
  parts_.emplace(std::move(begin), std::move(end));
}

const std::string* Known::From(std::string_view at) const {
  const auto behind = parts_.upper_bound(at);
  if (behind == parts_.begin()) return nullptr;
  const std::string& end = std::prev(behind)->second;
  return end.empty() || at < end ? &end : nullptr;
}

const std::string* Known::Before(std::string_view end) const {
  const auto behind = end.empty() ? parts_.end() : parts_.lower_bound(end);
  if (behind == parts_.begin()) return nullptr;
  const auto& part = *std::prev(behind);
  const bool reaches = end.empty() ? part.second.empty() : Reaches(part.second, end);
  return reaches ? &part.first : nullptr;
}

}  // namespace coterie::redis::ordered
