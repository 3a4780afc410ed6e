#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "base/buffer.h"

namespace coterie::streams {

/// The newest batches of a shard's partitions, as long as they fit: who reads along needs nothing
/// else. What it has of a partition has no gap, and ends where the partition does. It refers to
/// the memory of the log's entries, which all its readers share.
class Tail {
 public:
  /// 0: nothing is kept.
  void SetBytesMax(std::size_t bytes_max);
  /// As if nothing had been added yet.
  void Clear();
  /// The next batch of a partition, [base, next). Readers get `base` and `epoch` in place of those
  /// in its head. Requires: ReadHead knows it.
  void Add(std::uint64_t slot, std::int64_t base, std::int64_t next, std::int32_t epoch,
           const Buffer& batch);
  /// Nothing of it is left.
  void Forget(std::uint64_t slot);

  /// Appends to `out` the batch that has `from` and those that follow, as long as `out` stays
  /// within `bytes_max` (but one at least) and they begin before `end`. False, and nothing
  /// appended: what is there begins later. `next` becomes the offset after the last one appended.
  bool Read(std::uint64_t slot, std::int64_t from, std::int64_t end, std::size_t bytes_max,
            BufferChain& out, std::int64_t& next) const;
  /// The memory that it keeps alive.
  std::size_t bytes() const { return bytes_; }

 private:
  struct Kept {
    std::int64_t base;
    std::int64_t next;
    std::int32_t epoch;
    Buffer batch;

    std::size_t bytes() const { return sizeof(Kept) + batch.pinned_bytes(); }
  };
  void DropOldest();

  std::size_t bytes_max_ = 0;
  std::size_t bytes_ = 0;
  std::map<std::uint64_t, std::deque<Kept>> partitions_;
  std::deque<std::uint64_t> order_;  // whose turn it is to lose its oldest
};

}  // namespace coterie::streams
