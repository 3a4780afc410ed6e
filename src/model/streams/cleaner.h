#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace coterie::streams {

/// Finds out which records may go where the newest of each key is enough. It is shown batches in
/// the order of their offsets, and then says what is left of these and of all before them.
class Cleaner {
 public:
  static constexpr std::size_t kKeysMax = 200'000;

  /// Takes note of a batch, the first however large it is. False: there is no room for more keys,
  /// and what follows is for another time. `aborted`: its transaction was. One that cannot be
  /// decompressed counts for nothing, and stays.
  bool Note(std::string_view batch, bool aborted);
  /// What is left of a batch, as one that takes its place; "": nothing; nullopt: all of it. Records
  /// without a value, which say that their key is gone, go themselves if their batch ends at or
  /// before the offset `removals_end`, and so does the marker of a transaction without records.
  /// Call it for every batch in order, from the partition's start.
  std::optional<std::string> Clean(std::string_view batch, bool aborted, std::int64_t removals_end);
  /// The least `removals_end` with which Clean would have removed more; 0: there is none.
  std::int64_t waiting_end() const { return waiting_end_; }

 private:
  using Hash = std::pair<std::uint64_t, std::uint64_t>;
  static Hash HashOf(std::string_view key);
  bool HasExpired(std::int64_t batch_end, std::int64_t removals_end);

  std::map<Hash, std::int64_t> newest_;  // offsets
  std::set<std::int64_t> unmarked_;  // producers with records that stay, since their last marker
  std::int64_t waiting_end_ = 0;
  bool has_unreadable_ = false;  // such a batch may have values that later tombstones must hide
};

}  // namespace coterie::streams
