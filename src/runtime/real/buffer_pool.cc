#include "runtime/real/buffer_pool.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <memory>

#include "runtime/memory_budget.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::runtime {
namespace {

constexpr std::size_t kIdleBufferBytesCap = std::size_t{256} << 20;
constexpr Duration kBusyPoolInterval = 100ms;
constexpr Duration kQuietPoolInterval = 1s;

// Reuse would hide a use after free from AddressSanitizer.
#if __has_feature(address_sanitizer)
constexpr bool kReusesBlocks = false;
#else
constexpr bool kReusesBlocks = true;
#endif

/// jemalloc purges freed pages only during later calls, which an idle thread does not make.
void DiscardPages(std::span<char> block) {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  void* start = block.data();
  std::size_t size = block.size();
  if (std::align(page, page, start, size) == nullptr) return;
  ::madvise(start, size / page * page, MADV_DONTNEED);
}

}  // namespace

BufferPool::~BufferPool() {
  idle_bytes_max_ = 0;
  Trim();
}

char* BufferPool::Allocate(std::size_t size) {
  {
    const std::lock_guard lock(mutex_);
    stats_.used_bytes += size;
    const auto found = idle_.find(size);
    if (found != idle_.end() && !found->second.empty()) {
      // The newest block is likeliest to be in the CPU's cache, and leaves the others to expire.
      char* const block = found->second.back().block;
      found->second.pop_back();
      stats_.idle_bytes -= size;
      ++stats_.hits;
      return block;
    }
    ++stats_.misses;
  }
  return BlockAllocator::Allocate(size);
}

void BufferPool::Free(char* block, std::size_t size) {
  std::unique_lock lock(mutex_);
  stats_.used_bytes -= size;
  if (size > std::min(kSizeClassMax, idle_bytes_max_)) {
    lock.unlock();
    return BlockAllocator::Free(block, size);
  }
  idle_[size].push_back({block, now_});
  stats_.idle_bytes += size;
  if (stats_.idle_bytes <= idle_bytes_max_) return;
  lock.unlock();
  // This may be a reactor, so it evicts only as much as it has added.
  for (std::size_t evicted = 0; evicted < size;) {
    const std::span<char> surplus = TakeSurplus();
    if (surplus.empty()) return;
    evicted += surplus.size();
    BlockAllocator::Free(surplus.data(), surplus.size());
  }
}

BufferPool::Classes::iterator BufferPool::FindSurplus() {
  if (stats_.idle_bytes == 0) return idle_.end();
  const auto oldest = std::ranges::min_element(idle_, {}, [](const Classes::value_type& one) {
    return one.second.empty() ? Instant::max() : one.second.front().since;
  });
  const bool expired = now_ - oldest->second.front().since >= kIdleTimeMax;
  return expired || stats_.idle_bytes > idle_bytes_max_ ? oldest : idle_.end();
}

std::span<char> BufferPool::TakeSurplus() {
  const std::lock_guard lock(mutex_);
  const auto found = FindSurplus();
  if (found == idle_.end()) return {};
  const std::span<char> block(found->second.front().block, found->first);
  found->second.pop_front();
  stats_.idle_bytes -= block.size();
  return block;
}

bool BufferPool::SetLimit(std::size_t idle_bytes_max, Instant now) {
  const std::lock_guard lock(mutex_);
  idle_bytes_max_ = idle_bytes_max;
  now_ = now;
  return FindSurplus() != idle_.end();
}

void BufferPool::Trim() {
  for (std::span<char> block = TakeSurplus(); !block.empty(); block = TakeSurplus()) {
    DiscardPages(block);
    BlockAllocator::Free(block.data(), block.size());
  }
}

BufferPool::Stats BufferPool::stats() const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

std::size_t IdleBufferBytesMax(const MemoryPool& budget) {
  // Large requests wait from three quarters of the limit on. By then the pool is empty.
  const std::size_t share = budget.limit() / 4 * 3;
  const std::size_t unused = share - std::min(share, budget.total());
  return std::min({unused, budget.limit() / 4, kIdleBufferBytesCap});
}

Task<void> RunBufferPool(World* world) {
  // It is never destroyed, because other threads may release buffers while the process exits.
  static auto* pool = new BufferPool;
  SetBlockAllocator(pool);
  const auto source = world->metrics().AddSource([](MetricSamples& out) {
    const BufferPool::Stats stats = pool->stats();
    out.Add(Metric::kBufferPoolBytes, stats.used_bytes, {"used"});
    out.Add(Metric::kBufferPoolBytes, stats.idle_bytes, {"idle"});
    out.Add(Metric::kBufferPoolAllocations, stats.hits, {"hit"});
    out.Add(Metric::kBufferPoolAllocations, stats.misses, {"miss"});
  });
  for (;;) {
    const std::size_t limit = kReusesBlocks ? IdleBufferBytesMax(*world->memory().pool()) : 0;
    if (pool->SetLimit(limit, world->Now())) co_await world->Offload([] { pool->Trim(); });
    // The few small blocks that the log of an idle node reuses are not worth a wake-up.
    const bool busy = pool->stats().idle_bytes >= (std::size_t{1} << 20);
    co_await Sleep(world->executor(), busy ? kBusyPoolInterval : kQuietPoolInterval);
  }
}

}  // namespace coterie::runtime
