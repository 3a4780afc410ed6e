#pragma once

#include <algorithm>
#include <atomic>
#include <compare>
#include <cstddef>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/assert.h"

namespace coterie::placement {

/// Whether `pointer` has no more than `owners` owners, so that its object may be changed in place.
template <class T>
bool IsUnshared(const std::shared_ptr<T>& pointer, long owners = 1) {
  if (pointer.use_count() > owners) return false;
  // Another thread may just have released its copy. Its reads must come before our writes.
  std::atomic_thread_fence(std::memory_order_acquire);
  return true;
}

/// A sequence whose copies share their elements. A copy takes constant time. The first change after
/// it copies one chunk and the list of chunks. Threads may use different copies at the same time.
/// Any change invalidates iterators.
template <class T, std::size_t kChunkMax = 128>
class SharedList {
  using Chunk = std::vector<T>;
  struct Root {
    std::vector<std::shared_ptr<Chunk>> chunks;  // none is empty
    std::vector<std::size_t> ends;               // the position after each chunk's last element

    std::size_t BeginOf(std::size_t chunk) const { return chunk == 0 ? 0 : ends[chunk - 1]; }
    std::size_t ChunkOf(std::size_t position) const {
      return static_cast<std::size_t>(std::upper_bound(ends.begin(), ends.end(), position) -
                                      ends.begin());
    }
  };

 public:
  class Iterator {
   public:
    using iterator_category = std::random_access_iterator_tag;
    using value_type = T;
    using difference_type = std::ptrdiff_t;
    using pointer = const T*;
    using reference = const T&;

    Iterator() = default;
    const T& operator*() const {
      return (*root_->chunks[chunk_])[position_ - root_->BeginOf(chunk_)];
    }
    const T* operator->() const { return &**this; }
    const T& operator[](difference_type n) const { return *(*this + n); }
    Iterator& operator++() {
      if (++position_ == root_->ends[chunk_]) ++chunk_;
      return *this;
    }
    Iterator& operator--() { return *this += -1; }
    Iterator operator++(int) { return std::exchange(*this, *this + 1); }
    Iterator operator--(int) { return std::exchange(*this, *this - 1); }
    Iterator& operator+=(difference_type n) {
      position_ += static_cast<std::size_t>(n);
      if (root_ != nullptr) chunk_ = root_->ChunkOf(position_);
      return *this;
    }
    Iterator& operator-=(difference_type n) { return *this += -n; }
    friend Iterator operator+(Iterator it, difference_type n) { return it += n; }
    friend Iterator operator+(difference_type n, Iterator it) { return it += n; }
    friend Iterator operator-(Iterator it, difference_type n) { return it -= n; }
    friend difference_type operator-(const Iterator& a, const Iterator& b) {
      return static_cast<difference_type>(a.position_ - b.position_);
    }
    friend bool operator==(const Iterator& a, const Iterator& b) {
      return a.position_ == b.position_;
    }
    friend auto operator<=>(const Iterator& a, const Iterator& b) {
      return a.position_ <=> b.position_;
    }

    std::size_t position() const { return position_; }
    /// Moves to the first element of the next chunk. Two iterators that point to the same object
    /// pass the same elements.
    void SkipChunk() { position_ = root_->ends[chunk_++]; }

   private:
    friend class SharedList;
    Iterator(const Root* root, std::size_t chunk, std::size_t position)
        : root_(root), chunk_(chunk), position_(position) {}

    const Root* root_ = nullptr;
    std::size_t chunk_ = 0;
    std::size_t position_ = 0;
  };

  std::size_t size() const {
    return root_ == nullptr || root_->ends.empty() ? 0 : root_->ends.back();
  }
  Iterator begin() const { return {root_.get(), 0, 0}; }
  Iterator end() const { return {root_.get(), root_ == nullptr ? 0 : root_->ends.size(), size()}; }
  const T& operator[](std::size_t position) const {
    COT_ASSERT(position < size());
    return *Iterator(root_.get(), root_->ChunkOf(position), position);
  }
  /// Whether neither has changed since one was copied from the other.
  bool SharesAllWith(const SharedList& other) const { return root_ == other.root_; }

  /// The first element for which `before` is false. Requires: it is true for a prefix only.
  template <class Before>
  Iterator PartitionPoint(Before before) const {
    if (root_ == nullptr) return end();
    const auto& chunks = root_->chunks;
    const auto chunk = std::partition_point(chunks.begin(), chunks.end(),
                                            [&](const auto& one) { return before(one->back()); });
    if (chunk == chunks.end()) return end();
    const auto index = static_cast<std::size_t>(chunk - chunks.begin());
    const auto offset =
        std::partition_point((*chunk)->begin(), (*chunk)->end(), before) - (*chunk)->begin();
    return {root_.get(), index, root_->BeginOf(index) + static_cast<std::size_t>(offset)};
  }

  /// The reference is valid until the list is copied, or gains or loses an element.
  T& Edit(std::size_t position) {
    COT_ASSERT(position < size());
    const std::size_t chunk = root_->ChunkOf(position);
    Chunk& elements = OwnChunk(chunk);
    return elements[position - root_->BeginOf(chunk)];
  }

  void Insert(std::size_t position, T value) {
    COT_ASSERT(position <= size());
    if (size() == 0) {
      root_ = std::make_shared<Root>(Root{{std::make_shared<Chunk>()}, {0}});
    }
    const std::size_t chunk = std::min(root_->ChunkOf(position), root_->chunks.size() - 1);
    Chunk& elements = OwnChunk(chunk);
    elements.insert(At(elements, position - root_->BeginOf(chunk)), std::move(value));
    for (std::size_t i = chunk; i < root_->ends.size(); ++i) ++root_->ends[i];
    if (elements.size() <= kChunkMax) return;
    // A list that is built in order keeps its chunks full.
    const std::size_t kept = position + 1 == size() ? kChunkMax : kChunkMax / 2;
    auto rest = std::make_shared<Chunk>(std::make_move_iterator(At(elements, kept)),
                                        std::make_move_iterator(elements.end()));
    elements.erase(At(elements, kept), elements.end());
    elements.shrink_to_fit();
    root_->chunks.insert(At(root_->chunks, chunk + 1), std::move(rest));
    root_->ends.insert(At(root_->ends, chunk), root_->BeginOf(chunk) + kept);
  }

  void Erase(std::size_t position) {
    COT_ASSERT(position < size());
    const std::size_t chunk = root_->ChunkOf(position);
    Chunk& elements = OwnChunk(chunk);
    elements.erase(At(elements, position - root_->BeginOf(chunk)));
    for (std::size_t i = chunk; i < root_->ends.size(); ++i) --root_->ends[i];
    if (!elements.empty()) return;
    root_->chunks.erase(At(root_->chunks, chunk));
    root_->ends.erase(At(root_->ends, chunk));
  }

 private:
  template <class Element>
  static auto At(std::vector<Element>& elements, std::size_t offset) {
    return elements.begin() + static_cast<std::ptrdiff_t>(offset);
  }

  Chunk& OwnChunk(std::size_t index) {
    if (!IsUnshared(root_)) root_ = std::make_shared<Root>(*root_);
    std::shared_ptr<Chunk>& chunk = root_->chunks[index];
    if (!IsUnshared(chunk)) chunk = std::make_shared<Chunk>(*chunk);
    return *chunk;
  }

  std::shared_ptr<Root> root_;
};

}  // namespace coterie::placement
