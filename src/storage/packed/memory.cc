#include "storage/packed/memory.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "storage/packed/block_editor.h"
#include "storage/packed/block_map.h"
#include "storage/packed_cache.h"

namespace coterie::storage {
namespace {

/// Tests evict blocks with little data.
constexpr Knob kPackedBytesMax("storage.packed_bytes", SIZE_MAX, 32U << 10);
/// The nodes of the map and the queue, and its hint.
constexpr std::size_t kCachedBlockOverhead = sizeof(CachedBlock) + 160;

/// The lowest hash of its keys. Two loads seldom have the same bounds, but they share this with a
/// probability that equals their overlap.
std::uint64_t SignatureOfBlock(const CachedBlock& block) {
  const PackedBlock& records = *block.records;
  if (records.size() == 0) return XXH3_64bits(block.lower.data(), block.lower.size());
  std::uint64_t lowest = UINT64_MAX;
  std::string key(records.prefix());
  for (std::size_t i = 0; i < records.size(); ++i) {
    key.erase(records.prefix().size()).append(records.suffix(i));
    lowest = std::min<std::uint64_t>(lowest, XXH3_64bits(key.data(), key.size()));
  }
  return lowest;
}

}  // namespace

std::shared_ptr<PackedMemory> NewPackedMemory(Metrics& metrics, std::size_t bytes_max) {
  return bytes_max == 0 ? nullptr : std::make_shared<PackedMemory>(metrics, bytes_max);
}

PackedMemory::PackedMemory(Metrics& metrics, std::size_t bytes_max)
    : bytes_max_(std::min(bytes_max, kPackedBytesMax.value())),
      capacity_(bytes_max_),
      reads_(metrics.counter(Metric::kPackedReads)),
      loaded_records_(metrics.counter(Metric::kPackedLoadedRecords)),
      evicted_bytes_(metrics.counter(Metric::kPackedEvictedBytes)) {}

runtime::CacheUse PackedMemory::use() const {
  return {.bytes = admitted_.bytes + probation_.bytes + (past_loads_.size() * sizeof(PastLoad)),
          .touched = touched_};
}

void PackedMemory::Resize(std::size_t capacity) {
  capacity_ = std::min(capacity, bytes_max_);
  if (past_loads_.size() > 4 * PastLoadsWanted()) past_loads_ = std::vector<PastLoad>();
  Trim();
}

bool PackedMemory::HasRoom() const {
  // The margin keeps the space of a single eviction from counting as room.
  const std::size_t margin = (capacity_ / 64) + (2 * kPackedBlockBytes.value());
  return admitted_.bytes + margin + ProbationBytes() <= capacity_;
}

std::size_t PackedMemory::PastLoadsWanted() const { return capacity_ / 4096; }

std::uint64_t PackedMemory::ExchangePastLoad(const CachedBlock& block) {
  if (2 * past_loads_.size() < PastLoadsWanted()) past_loads_.assign(PastLoadsWanted(), {});
  if (past_loads_.empty()) return 0;
  const std::uint64_t signature = SignatureOfBlock(block);
  const PastLoad past = std::exchange(past_loads_[signature % past_loads_.size()],
                                      {.signature = signature, .at = now_});
  return past.signature == signature ? past.at : 0;
}

void PackedMemory::AddLoaded(CachedBlock& block) {
  block.used_at = ++now_;
  block.on_probation = !HasRoom() && !admitted_.blocks.empty() &&
                       ExchangePastLoad(block) <= admitted_.blocks.front()->used_at;
  std::list<CachedBlock*>& queue = QueueOf(block).blocks;
  block.place = queue.insert(queue.end(), &block);
  Recharge(block);
  touched_ += block.charged;
  loaded_records_.Add(block.records->size());
}

void PackedMemory::AddSplitOff(CachedBlock& block, const CachedBlock& from) {
  block.used_at = from.used_at;
  block.on_probation = from.on_probation;
  block.place = QueueOf(block).blocks.insert(from.place, &block);
  Recharge(block);
}

void PackedMemory::Recharge(CachedBlock& block) {
  const std::size_t bytes = block.records->memory_bytes() + block.lower.size() +
                            block.upper.capacity() + kCachedBlockOverhead;
  Queue& queue = QueueOf(block);
  queue.bytes -= block.charged;
  block.charged = bytes + (bytes / 12);  // what the allocator's size classes add on average
  queue.bytes += block.charged;
}

void PackedMemory::Touch(CachedBlock& block) {
  if (block.used_at == now_) return;
  block.used_at = ++now_;
  touched_ += block.charged;
  MoveToEnd(block, block.on_probation && !HasRoom());
}

void PackedMemory::MoveToEnd(CachedBlock& block, bool on_probation) {
  Queue& from = QueueOf(block);
  block.on_probation = on_probation;
  Queue& to = QueueOf(block);
  to.blocks.splice(to.blocks.end(), from.blocks, block.place);
  from.bytes -= block.charged;
  to.bytes += block.charged;
}

void PackedMemory::Remove(CachedBlock& block) {
  QueueOf(block).bytes -= block.charged;
  QueueOf(block).blocks.erase(block.place);
}

void PackedMemory::Trim() {
  while (use().bytes > capacity_ && admitted_.bytes + probation_.bytes > 0) {
    // The newest block on probation is about to be read.
    const bool over_share = probation_.bytes > ProbationBytes() && probation_.blocks.size() > 1;
    const Queue& queue = over_share || admitted_.blocks.empty() ? probation_ : admitted_;
    CachedBlock& victim = *queue.blocks.front();
    evicted_bytes_.Add(victim.charged);
    victim.map->Drop(victim);
  }
}

}  // namespace coterie::storage
