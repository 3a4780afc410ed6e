#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "runtime/cache_policy.h"

namespace coterie::kv {

class ResidentTable;

/// The memory that the resident tables of one reactor share. They exceed it between calls of Trim.
class ResidentMemory {
 public:
  explicit ResidentMemory(std::size_t capacity) : capacity_(capacity), dirty_max_(capacity / 2) {}
  ~ResidentMemory();
  ResidentMemory(const ResidentMemory&) = delete;
  ResidentMemory& operator=(const ResidentMemory&) = delete;

  runtime::CacheUse use() const;
  /// Also trims, and frees some retired records.
  void Resize(std::size_t capacity);
  /// Dirty records cannot be evicted, so they have a bound that does not follow the capacity.
  void SetDirtyMax(std::size_t bytes) { dirty_max_ = bytes; }
  /// Evicts clean records down to the capacity. Not within a read or an Apply.
  void Trim();
  /// Takes a table that only an ingestion may still read. Freeing it at once would take too long.
  void Retire(std::shared_ptr<ResidentTable> table);
  /// Frees about `records_max` records of those tables. False: there was nothing to free.
  bool FreeRetired(std::size_t records_max);
  /// Counts a use that ResidentTable::Find does not see.
  void Touch(std::size_t bytes) { touched_ += bytes; }

  bool HasRoomFor(std::size_t bytes) const { return bytes_ + bytes <= capacity_; }
  /// Whether `table` should begin a checkpoint to make room for more changes.
  bool WantsCheckpointOf(const ResidentTable& table) const;
  /// Whether changes should wait for the checkpoints in progress.
  bool exhausted() const { return dirty_bytes_ >= dirty_max_; }

 private:
  friend class ResidentTable;

  std::size_t capacity_;
  std::size_t dirty_max_;
  std::size_t bytes_ = 0;
  std::size_t dirty_bytes_ = 0;
  std::uint64_t touched_ = 0;
  std::vector<ResidentTable*> tables_;
  std::vector<std::shared_ptr<ResidentTable>> retired_;
};

}  // namespace coterie::kv
