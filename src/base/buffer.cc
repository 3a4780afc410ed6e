#include "base/buffer.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/buffer_allocator.h"

namespace coterie {
namespace {

struct StringOwner final : BufferOwner {
  explicit StringOwner(std::string&& adopted)
      : BufferOwner(adopted.capacity()), bytes(std::move(adopted)) {}
  const std::string bytes;
};

}  // namespace

void BufferOwner::Release() noexcept {
  // No other thread can copy the only reference, so dropping that needs no locked instruction.
  if (references_.load(std::memory_order_acquire) == 1 ||
      references_.fetch_sub(1, std::memory_order_acq_rel) == 1) {
    delete this;
  }
}

Buffer::Buffer(std::string&& bytes) {
  if (bytes.empty()) return;
  auto* const owner = new StringOwner(std::move(bytes));
  owner_ = owner;
  bytes_ = owner->bytes;
}

Buffer Buffer::Copy(std::string_view bytes) {
  MutableBuffer copy(bytes.size());
  copy.Append(bytes);
  return copy.Freeze();
}

Buffer Buffer::Slice(std::size_t offset, std::size_t size) const {
  COT_ASSERT(offset <= bytes_.size());
  const std::string_view part = bytes_.substr(offset, size);
  if (part.empty()) return {};
  Buffer slice = *this;
  slice.bytes_ = part;
  return slice;
}

bool Buffer::Contains(std::string_view part) const {
  // An earlier address wraps around to a large offset.
  const std::uintptr_t offset =
      reinterpret_cast<std::uintptr_t>(part.data()) - reinterpret_cast<std::uintptr_t>(data());
  return offset <= size() && part.size() <= size() - offset;
}

Buffer Buffer::SliceOrCopy(std::string_view part) const {
  if (!Contains(part)) return Copy(part);
  return Slice(static_cast<std::size_t>(part.data() - data()), part.size());
}

Buffer Buffer::Compact() const {
  if (pinned_bytes() > 2 * size()) return Copy(bytes_);
  return *this;
}

MutableBuffer::MutableBuffer(std::size_t capacity) : memory_(AllocateBuffer(capacity)) {}

void MutableBuffer::Commit(std::size_t bytes) {
  COT_ASSERT(bytes <= capacity() - size_);
  size_ += bytes;
}

void MutableBuffer::Reserve(std::size_t capacity) {
  if (capacity <= memory_.size()) return;
  const Buffer old = std::exchange(memory_, AllocateBuffer(capacity));
  std::memcpy(data(), old.data(), size_);
}

void MutableBuffer::Resize(std::size_t size) {
  if (size > capacity()) Reserve(std::max(size, 2 * capacity()));
  size_ = size;
}

void MutableBuffer::Append(std::string_view bytes) {
  if (bytes.empty()) return;
  Buffer old;  // `bytes` may lie in it
  if (bytes.size() > capacity() - size_) old = memory_;
  const std::size_t at = size_;
  Resize(at + bytes.size());
  std::memmove(data() + at, bytes.data(), bytes.size());
}

Buffer MutableBuffer::Share(std::size_t offset, std::size_t size) const {
  COT_ASSERT(offset <= size_);
  COT_ASSERT(size <= size_ - offset);
  return memory_.Slice(offset, size);
}

bool MutableBuffer::shared() const {
  return memory_.owner_ != nullptr &&
         memory_.owner_->references_.load(std::memory_order_acquire) > 1;
}

Buffer MutableBuffer::Freeze() {
  Buffer frozen = std::move(memory_);
  if (size_ == 0) return {};
  frozen.bytes_ = frozen.bytes_.substr(0, std::exchange(size_, 0));
  return frozen;
}

}  // namespace coterie
