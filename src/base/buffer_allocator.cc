#include "base/buffer_allocator.h"

#include <atomic>
#include <bit>
#include <cstdint>
#include <new>

#include "base/assert.h"

namespace coterie {
namespace {

constinit std::atomic<BlockAllocator*> installed_allocator = nullptr;

/// Its bytes follow it in the same allocation.
class SmallOwner final : public BufferOwner {
 public:
  using BufferOwner::BufferOwner;
  // The global sized form would be told the size without those bytes.
  static void operator delete(void* memory) { ::operator delete(memory); }
};

class BlockOwner final : public BufferOwner {
 public:
  BlockOwner(BlockAllocator* allocator, std::size_t size)
      : BufferOwner(size),
        allocator_(allocator != nullptr ? *allocator : heap_),
        block_(allocator_.Allocate(size), size) {}
  ~BlockOwner() override { allocator_.Free(block_.data(), block_.size()); }

  std::string_view view() const { return {block_.data(), block_.size()}; }

 private:
  BlockAllocator heap_;  // a static one could be destroyed before a static buffer
  BlockAllocator& allocator_;
  const std::span<char> block_;
};

}  // namespace

std::size_t BlockSizeFor(std::size_t bytes) {
  COT_ASSERT(bytes >= MutableBuffer::kPooledBytesMin);
  COT_ASSERT(bytes <= SIZE_MAX / 2);
  const std::size_t step = bytes > kSizeClassMax ? kBlockAlignment : std::bit_floor(bytes) / 4;
  return (bytes + step - 1) & ~(step - 1);
}

char* BlockAllocator::Allocate(std::size_t size) {
  return static_cast<char*>(::operator new(size, std::align_val_t{kBlockAlignment}));
}

void BlockAllocator::Free(char* block, std::size_t /*size*/) {
  ::operator delete(block, std::align_val_t{kBlockAlignment});
}

void SetBlockAllocator(BlockAllocator* allocator) { installed_allocator = allocator; }

Buffer AllocateBuffer(std::size_t capacity) {
  if (capacity == 0) return {};
  if (capacity < MutableBuffer::kPooledBytesMin) {
    char* const memory = static_cast<char*>(::operator new(sizeof(SmallOwner) + capacity));
    return {::new (memory) SmallOwner(capacity), {memory + sizeof(SmallOwner), capacity}};
  }
  auto* const owner = new BlockOwner(installed_allocator, BlockSizeFor(capacity));
  return {owner, owner->view()};
}

}  // namespace coterie
