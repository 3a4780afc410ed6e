#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/finger_map.h"
#include "base/status.h"

namespace coterie::txn {

inline constexpr std::size_t kMutationsMax = 1u << 18;       ///< keys that a transaction writes
inline constexpr std::size_t kMutationBytesMax = 64u << 20;  ///< keys and values together
inline constexpr std::size_t kPairBytesMax = 1u << 20;       ///< one key with its value
/// The same after AllowLargeValues. A pair must fit in one entry of a log, which has 4 MiB.
inline constexpr std::size_t kLargePairBytesMax = 3u << 20;

/// What a transaction writes, kept until it commits, and the way back to what that was at its
/// savepoints.
class Writes {
 public:
  struct Value {
    std::string bytes;
    bool removed = false;
    std::uint64_t since = 0;  ///< when its statement began to read; 0: never mind
  };
  using Map = FingerMap<Value>;

  /// Errors: kEmptyKey, kTooManyOperations, kTooLarge.
  Status Set(std::string key, Value value);
  void AllowLargeValues() { pair_bytes_max_ = kLargePairBytesMax; }
  const Map& all() const { return all_; }
  bool empty() const { return all_.empty(); }
  /// Of keys and values, and of what is kept for savepoints.
  std::size_t bytes() const { return bytes_ + undo_bytes_; }

  /// Savepoints are numbered from 0 on, and lie upon each other.
  std::uint64_t Mark();
  /// Undoes at most `steps` writes; true: it is at the savepoint, and those after that are gone.
  /// Requires: CanGoBack.
  bool GoBackSome(std::uint64_t savepoint, std::size_t steps);
  /// Nobody goes back to it any more, or to those after it.
  void Release(std::uint64_t savepoint);

  /// Forgets writes that were sent to a shard. No savepoint that exists now can be gone back to.
  Map::const_iterator Drop(Map::const_iterator first, Map::const_iterator last);
  bool CanGoBack(std::uint64_t savepoint) const { return savepoint >= lost_marks_; }
  /// Whether there is a savepoint that can be gone back to.
  bool has_savepoint() const { return marks_.size() > lost_marks_; }

  /// Forgets the first so many.
  void DropFirst(std::size_t keys);

 private:
  struct Undo {
    Map::iterator at;
    std::optional<Value> before;  // nullopt: there was none
  };
  static std::size_t BytesOf(const Undo& undo) {
    return sizeof(Undo) + (undo.before ? undo.before->bytes.size() : 0);
  }

  Map all_;
  std::size_t pair_bytes_max_ = kPairBytesMax;
  std::size_t bytes_ = 0;
  std::vector<std::size_t> marks_;  // how many writes had been noted then
  std::deque<Undo> undo_;           // since the first savepoint
  std::size_t undo_bytes_ = 0;
  std::size_t lost_marks_ = 0;  // the first ones: writes since then were dropped
};

}  // namespace coterie::txn
