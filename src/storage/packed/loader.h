#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "storage/engine.h"
#include "storage/packed/block_map.h"

namespace coterie::storage {

/// Reads blocks from an Engine into its BlockMap. A load never waits for a cold disk and never
/// fails a request: it ends at any obstacle, which a reader then meets in the Engine itself.
/// It keeps its position for the next block, so it must not be used after a write.
class BlockLoader {
 public:
  struct Loaded {
    std::size_t bytes = 0;
    std::size_t work = 0;  ///< in steps of the Engine
    bool admitted = true;
    bool obstructed = false;   ///< by deleted entries or a large record, before it had any record
    bool reached_end = false;  ///< of what could be loaded
  };

  BlockLoader(const Engine& stored, BlockMap& blocks) : stored_(stored), blocks_(blocks) {}

  /// Loads at most one block from `position` on, within `bounds`. Neither refers to the map's
  /// blocks.
  Loaded Load(std::string_view position, ReadDirection direction, KeyInterval bounds,
              std::size_t records_max = SIZE_MAX);

 private:
  /// Positions `at_` at the first record of `keys`.
  void Open(KeyInterval keys, ReadDirection direction);
  Loaded ReadBlock(KeyInterval keys, ReadDirection direction, std::size_t records_max);

  const Engine& stored_;
  BlockMap& blocks_;
  PackedBlock draft_;
  std::unique_ptr<Iterator> at_;
  // What `at_` has still to show.
  std::string lower_;
  std::string upper_;
  ReadDirection direction_ = ReadDirection::kForward;
};

/// Decides when a lookup or a short scan loads the block around it. A block costs as much as about
/// ten seeks, so reads earn a credit that loads spend. Useless loads thus add a bounded share.
class LoadCredit {
 public:
  void OnHit() { Earn(kForHit); }
  /// For the lookup of one key.
  void OnLookupHit(const PackedMemory& memory);
  /// Returns whether it has tried a load. `position` does not refer to the map's blocks.
  bool OnMiss(const Engine& stored, BlockMap& blocks, std::string_view position,
              ReadDirection direction, KeyInterval reader_bounds = {});

 private:
  static constexpr std::int64_t kForHit = 4;
  static constexpr std::int64_t kMax = 2048;

  void Earn(std::int64_t steps) { steps_ = std::min(steps_ + steps, kMax); }
  void Spend(const BlockLoader::Loaded& loaded);

  std::int64_t steps_ = 0;
};

}  // namespace coterie::storage
