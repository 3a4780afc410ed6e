#pragma once

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace coterie::kv {

/// A set of keys, kept as disjoint ranges. Ends are exclusive; "" means that there is no end.
class KeyRanges {
 public:
  /// The end of etcd's range (`key`, `range_end`).
  static std::string EndOf(std::string_view key, std::string_view range_end) {
    if (range_end.empty()) return std::string(key) + '\0';
    if (range_end == std::string_view("\0", 1)) return {};
    return std::string(range_end);
  }
  /// Whether `key` is at or past `end`.
  static bool Ends(std::string_view end, std::string_view key) {
    return !end.empty() && key >= end;
  }

  bool Contains(std::string_view key) const {
    const auto after = ranges_.upper_bound(key);
    return after != ranges_.begin() && !Ends(std::prev(after)->second, key);
  }
  void Insert(std::string begin, std::string end) {
    if (Ends(end, begin)) return;
    auto at = ranges_.upper_bound(begin);
    if (at != ranges_.begin() && !Ends(std::prev(at)->second, begin)) --at;
    while (at != ranges_.end() && !Ends(end, at->first)) {
      begin = std::min(begin, at->first);
      end = end.empty() || at->second.empty() ? std::string() : std::max(end, at->second);
      at = ranges_.erase(at);
    }
    ranges_.emplace(std::move(begin), std::move(end));
  }
  /// Maps the begin of each range to its end.
  const std::map<std::string, std::string, std::less<>>& ranges() const { return ranges_; }

 private:
  std::map<std::string, std::string, std::less<>> ranges_;
};

}  // namespace coterie::kv
