#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <span>

#include "base/buffer_allocator.h"
#include "base/time.h"
#include "runtime/task.h"

namespace coterie::runtime {

class MemoryPool;
class World;

/// Keeps the blocks of large buffers for reuse. The heap returns them to the system, and faulting
/// their pages in again costs more than filling them. All calls are thread-safe.
class BufferPool final : public BlockAllocator {
 public:
  static constexpr Duration kIdleTimeMax = 10s;
  struct Stats {
    std::size_t used_bytes = 0;
    std::size_t idle_bytes = 0;
    std::uint64_t hits = 0;
    std::uint64_t misses = 0;
  };

  /// It keeps nothing before the first SetLimit.
  BufferPool() = default;
  ~BufferPool() override;

  char* Allocate(std::size_t size) override;
  /// At the limit, the blocks that have been idle for longest go back to the heap.
  void Free(char* block, std::size_t size) override;

  /// Bounds the idle bytes, and advances the pool's clock. True: Trim has work to do.
  bool SetLimit(std::size_t idle_bytes_max, Instant now);
  /// Returns to the system what exceeds the limit or kIdleTimeMax. It can take milliseconds.
  void Trim();
  Stats stats() const;

 private:
  struct Idle {
    char* block;
    Instant since;
  };
  using Classes = std::map<std::size_t, std::deque<Idle>>;  // by size; the oldest block first

  /// The class whose first block must go, or end(). Requires the mutex.
  Classes::iterator FindSurplus();
  /// Removes that block. Empty if there is none.
  std::span<char> TakeSurplus();

  mutable std::mutex mutex_;
  Classes idle_;
  Stats stats_;
  std::size_t idle_bytes_max_ = 0;
  Instant now_{};
};

/// Idle blocks get only what requests leave of the budget, so they never cause a refusal.
std::size_t IdleBufferBytesMax(const MemoryPool& budget);

/// Installs the process's pool, keeps it within the budget of `world`, and reports its metrics,
/// until it is cancelled.
Task<void> RunBufferPool(World* world);

}  // namespace coterie::runtime
