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
#include "coterie/txn.pb.h"

namespace coterie::txn {

inline constexpr std::size_t kMutationsMax = 1u << 18;       ///< keys that a transaction writes
inline constexpr std::size_t kMutationBytesMax = 64u << 20;  ///< keys and values together
inline constexpr std::size_t kPairBytesMax = 1u << 20;       ///< one key with its value
/// The same after AllowLargeValues. A pair must fit in one entry of a log, which has 4 MiB.
inline constexpr std::size_t kLargePairBytesMax = 3u << 20;

/// A transaction's buffered writes. Each has a number, which never decreases. Snapshots and
/// savepoints *pin* a number: a replaced value is kept while it is the last one below some pin.
class Writes {
 public:
  struct Value {
    std::string bytes;
    bool removed = false;
    bool if_absent = false;   ///< the transaction fails if the key has a committed value
    std::uint64_t since = 0;  ///< when its statement began to read; 0: never mind
    std::uint64_t number = 0;
    std::uint64_t writer = 0;    ///< the owner's name for the statement that wrote it
    std::vector<Value> older{};  ///< ascending; they have none of their own
    std::string departures{};    ///< departures.h; a later write of the key keeps them

    /// The last version with a number below `before`, where 0 is no bound. Null: there is none.
    const Value* Before(std::uint64_t before) const;
    std::size_t size() const { return bytes.size() + departures.size(); }
  };
  using Map = FingerMap<Value>;

  /// Gives `value` the current number. Errors: kEmptyKey, kTooManyOperations, kTooLarge.
  Status Set(std::string key, Value value);
  void AllowLargeValues() { pair_bytes_max_ = kLargePairBytesMax; }
  const Map& all() const { return all_; }
  bool empty() const { return all_.empty(); }
  /// Of keys and values, and of what is kept for snapshots and savepoints.
  std::size_t bytes() const { return bytes_ + (undo_.size() * sizeof(Undo)); }

  /// Pins a number above those of all writes so far, or `pinned` once more if that is not 0.
  std::uint64_t Pin(std::uint64_t pinned = 0);
  void Unpin(std::uint64_t number);
  /// That of the next write.
  std::uint64_t number() const { return number_; }
  /// Gives later writes a higher number.
  void AdvanceNumber() { ++number_; }
  /// Ascending.
  const std::vector<std::uint64_t>& pins() const { return pins_; }

  /// Savepoints are numbered from 0 on, and lie upon each other.
  std::uint64_t Mark();
  /// The number that each savepoint has pinned.
  const std::vector<std::uint64_t>& marks() const { return marks_; }
  /// Undoes at most `steps` writes; true: it is at the savepoint, and those after that are gone.
  bool GoBackSome(std::uint64_t savepoint, std::size_t steps);
  /// Nobody goes back to it any more, or to those after it.
  void Release(std::uint64_t savepoint);

  /// The writes in `span` are about to be dropped, and a rollback is to leave them to the shards.
  void BeginDrop(const Span& span);
  /// Forgets writes that were sent to a shard. Requires: BeginDrop of a span that has them.
  Map::const_iterator Drop(Map::const_iterator first, Map::const_iterator last);

  /// Forgets the first so many, when the transaction is over.
  void DropFirst(std::size_t keys);

 private:
  /// A key's first write after a savepoint.
  struct Undo {
    Map::iterator at;
    std::uint64_t number;
    bool created;  // it added the key, so this is the key's first entry
  };
  /// Whether some pin sees a version with number `first` that `next` has replaced.
  bool IsPinned(std::uint64_t first, std::uint64_t next) const;
  void Replace(Value& stored, Value value);
  void KeepMarks(std::size_t count);

  Map all_;
  std::size_t pair_bytes_max_ = kPairBytesMax;
  std::size_t bytes_ = 0;
  std::uint64_t number_ = 1;
  std::vector<std::uint64_t> pins_;
  std::vector<std::uint64_t> marks_;
  std::deque<Undo> undo_;       // since the first savepoint, by ascending number
};

}  // namespace coterie::txn
