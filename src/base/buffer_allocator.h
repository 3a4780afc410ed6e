#pragma once

#include <cstddef>

#include "base/buffer.h"

namespace coterie {

// Where large buffers get their memory: from the heap, unless the process installs a pool. Their
// capacity and alignment are the same either way, so a simulation behaves as a real node does.

/// Enough for direct I/O on every device.
inline constexpr std::size_t kBlockAlignment = 4096;
/// The largest size class. A larger block is only rounded up to the alignment, and never reused.
inline constexpr std::size_t kSizeClassMax = std::size_t{16} << 20;

/// Rounds up to a size class, of which each power of two has four. Requires: `bytes` is at least
/// MutableBuffer::kPooledBytesMin.
std::size_t BlockSizeFor(std::size_t bytes);

/// It uses the heap. An override must be thread-safe.
class BlockAllocator {
 public:
  virtual ~BlockAllocator() = default;
  /// `size` is a result of BlockSizeFor.
  virtual char* Allocate(std::size_t size);
  virtual void Free(char* block, std::size_t size);
};

/// For the whole process; null is the heap. An allocator must outlive the buffers that it served.
void SetBlockAllocator(BlockAllocator* allocator);

/// Uninitialized memory of at least `capacity` bytes.
Buffer AllocateBuffer(std::size_t capacity);

}  // namespace coterie
