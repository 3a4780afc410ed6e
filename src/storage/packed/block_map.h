#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine.h"
#include "storage/packed/memory.h"

namespace coterie::storage {

/// A reader at a position wants the keys from it on, or those below it.
enum class ReadDirection : std::uint8_t { kForward, kBackward };

/// The keys in [lower, upper).
struct KeyInterval {
  std::string_view lower;
  std::string_view upper;

  /// Whether it has the keys that a reader at `position` comes to first.
  bool Contains(std::string_view position,
                ReadDirection direction = ReadDirection::kForward) const {
    return direction == ReadDirection::kForward ? lower <= position && position < upper
                                                : lower < position && position <= upper;
  }
};

/// The cached blocks of one Engine. Their intervals are disjoint. Pointers and views that it
/// returns are valid until any map of the same PackedMemory changes.
class BlockMap {
 public:
  /// The keys of an ingestion, which may appear in the Engine at any moment until it is done.
  struct Fence {
    std::string lower;
    std::string upper;
    bool done = false;
  };

  BlockMap(std::shared_ptr<PackedMemory> memory, std::string lower, std::string upper);
  BlockMap(const BlockMap&) = delete;
  BlockMap& operator=(const BlockMap&) = delete;
  ~BlockMap() { Clear(); }

  PackedMemory& memory() const { return *memory_; }
  /// The keys that may be cached.
  KeyInterval space() const { return {.lower = lower_, .upper = upper_}; }

  /// The block that contains the position, or null.
  CachedBlock* Find(std::string_view position, ReadDirection direction);
  /// The interval between the blocks around the position. Requires: Find finds none.
  KeyInterval GapAt(std::string_view position, ReadDirection direction) const;
  /// The keys from the position up to the next block or fence. It may be empty.
  KeyInterval LoadableFrom(std::string_view position, ReadDirection direction);
  bool IsFenced(KeyInterval keys) const;

  /// Returns whether the block was admitted. Requires: its interval is loadable and not empty.
  bool Add(std::string lower, std::string upper, std::shared_ptr<PackedBlock> records);
  /// Changes the blocks as `batch` changes the Engine.
  void Follow(const Batch& batch);
  /// Drops the blocks that the records will change. Null: none of them is in the space.
  std::shared_ptr<Fence> FenceOff(const SortedRecords& records);
  void Drop(CachedBlock& block) { Erase(blocks_.find(block.lower)); }
  void DropOverlapping(KeyInterval keys);
  void Clear();

 private:
  using Blocks = std::map<std::string, CachedBlock, std::less<>>;
  using Place = Blocks::iterator;

  /// The first bytes of a key, as numbers in the same order.
  using KeyHead = std::array<std::uint64_t, 3>;
  struct Hint {
    KeyHead head;  ///< of the block's lower bound
    Place place;   ///< the end: it has been erased
  };

  static KeyHead HeadOfKey(std::string_view key);
  /// The last one whose head is not above the key's, or null.
  Hint* HintFor(std::string_view key);
  void RebuildHints();
  Place Locate(std::string_view position, ReadDirection direction);
  Place FirstEndingAfter(std::string_view key);
  Place Emplace(std::string lower, std::string upper, std::shared_ptr<PackedBlock> records);
  Place Erase(Place place);
  void FollowKey(const Batch::Change& change);
  void DeleteRange(std::string_view begin, std::string_view end);
  void SplitIfLarge(Place place, std::string_view written);
  /// Returns the block that has the records of `place` afterwards.
  Place JoinWithPreviousIfSmall(Place place);
  void JoinWithNeighboursIfSmall(Place place);

  const std::shared_ptr<PackedMemory> memory_;
  const std::string lower_;
  const std::string upper_;
  Blocks blocks_;
  Place last_found_ = blocks_.end();
  // A search of the tree waits for memory twice at each level, so a flat array is tried first. Its
  // heads are distinct, and it lacks the blocks that were added since it was built.
  std::vector<Hint> hints_;
  std::size_t tree_hits_ = 0;  // since then
  bool has_new_blocks_ = false;
  std::vector<std::shared_ptr<Fence>> fences_;
};

}  // namespace coterie::storage
