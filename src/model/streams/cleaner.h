#pragma once

#include <cstdint>
#include <map>
#include <optional>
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
  /// before the offset `removals_end`.
  std::optional<std::string> Clean(std::string_view batch, bool aborted,
                                   std::int64_t removals_end) const;

 private:
  using Hash = std::pair<std::uint64_t, std::uint64_t>;
  static Hash HashOf(std::string_view key);

  std::map<Hash, std::int64_t> newest_;  // offsets
};

}  // namespace coterie::streams
