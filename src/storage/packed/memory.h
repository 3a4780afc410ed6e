#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.h"
#include "runtime/cache_policy.h"
#include "storage/packed_block.h"

namespace coterie::storage {

class BlockMap;

/// A block with all records of an Engine in [lower, upper).
struct CachedBlock {
  BlockMap* map = nullptr;
  std::string_view lower{};  ///< its key in `map`
  std::string upper{};
  std::shared_ptr<PackedBlock> records{};

  // For PackedMemory:
  std::list<CachedBlock*>::iterator place{};
  std::size_t charged = 0;
  std::uint64_t used_at = 0;
  bool on_probation = false;
};

/// Decides which blocks of a reactor's engines stay cached. When it is full, a new block is on
/// probation, where it displaces only others of its kind. It is admitted if it has been loaded
/// before, and more recently than the coldest admitted block was used.
class PackedMemory {
 public:
  PackedMemory(Metrics& metrics, std::size_t bytes_max);

  /// For the node's pool (runtime/cache_pool.h).
  runtime::CacheUse use() const;
  void Resize(std::size_t capacity);

  /// Whether a new block would be admitted without displacing another.
  bool HasRoom() const;
  void AddLoaded(CachedBlock& block);
  void AddSplitOff(CachedBlock& block, const CachedBlock& from);
  /// Follows a change of the block's size.
  void Recharge(CachedBlock& block);
  void Touch(CachedBlock& block);
  void PutOnProbation(CachedBlock& block) { MoveToEnd(block, /*on_probation=*/true); }
  void Remove(CachedBlock& block);
  /// Evicts blocks of any BlockMap, down to the capacity.
  void Trim();

  void CountReads(std::size_t reads) { reads_.Add(reads); }

 private:
  struct Queue {
    std::list<CachedBlock*> blocks;  // the least recently used one first
    std::size_t bytes = 0;
  };
  struct PastLoad {
    std::uint64_t signature = 0;
    std::uint64_t at = 0;
  };

  Queue& QueueOf(const CachedBlock& block) { return block.on_probation ? probation_ : admitted_; }
  void MoveToEnd(CachedBlock& block, bool on_probation);
  std::size_t ProbationBytes() const { return capacity_ / 16; }
  std::size_t PastLoadsWanted() const;
  /// Notes a load, and returns the time of the previous one of about the same records, or 0.
  std::uint64_t ExchangePastLoad(const CachedBlock& block);

  const std::size_t bytes_max_;
  std::size_t capacity_;
  Queue admitted_;
  Queue probation_;
  std::vector<PastLoad> past_loads_;  // a hash table in which a collision overwrites
  std::uint64_t now_ = 0;             // counts uses
  std::uint64_t touched_ = 0;
  Counter& reads_;
  Counter& loaded_records_;
  Counter& evicted_bytes_;
};

}  // namespace coterie::storage
