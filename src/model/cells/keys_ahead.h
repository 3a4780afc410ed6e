#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "clock/dot.h"

namespace coterie::cells {

/// The keys of a shard that have cells beyond its applied vector, and what those cells have seen.
class KeysAhead {
 public:
  /// Beyond this, only the join of all contexts is kept.
  static constexpr std::size_t kBytesMax = std::size_t{1} << 20;

  void Add(std::string_view key, const clock::VersionVector& context) {
    all_.Join(context);
    if (bytes_ > kBytesMax) return;
    const auto [entry, added] = keys_.try_emplace(std::string(key));
    entry->second.Join(context);
    if (added) bytes_ += key.size() + kEntryBytes;
    if (bytes_ > kBytesMax) keys_.clear();
  }

  /// Whether any key still has such a cell, now that the vector is `applied`.
  bool Any(const clock::VersionVector& applied) const { return !applied.Covers(all_); }

  /// Whether `key` may be one of them.
  bool MayContain(std::string_view key, const clock::VersionVector& applied) const {
    if (!Any(applied)) return false;
    if (bytes_ > kBytesMax) return true;
    const auto entry = keys_.find(key);
    return entry != keys_.end() && !applied.Covers(entry->second);
  }

 private:
  static constexpr std::size_t kEntryBytes = 128;

  clock::VersionVector all_;
  std::map<std::string, clock::VersionVector, std::less<>> keys_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::cells
