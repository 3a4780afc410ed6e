#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie {

/// Keeps the memory of Buffers alive. It starts with one reference, and is deleted on the thread
/// that drops the last.
class BufferOwner {
 public:
  explicit BufferOwner(std::size_t pinned_bytes) : pinned_bytes_(pinned_bytes) {}
  BufferOwner(const BufferOwner&) = delete;
  BufferOwner& operator=(const BufferOwner&) = delete;
  virtual ~BufferOwner() = default;

 private:
  friend class Buffer;
  friend class MutableBuffer;
  void Release() noexcept;

  std::atomic<std::size_t> references_ = 1;
  const std::size_t pinned_bytes_;
};

/// Immutable bytes. Copies and slices share the memory, and any thread may use or destroy its own.
/// The bytes never move, so a view is valid while any of them lives. A moved-from Buffer is empty.
class Buffer {
 public:
  Buffer() = default;
  /// Takes over the string's memory, at the cost of one small allocation.
  explicit Buffer(std::string&& bytes);
  /// Takes over the first reference of a new `owner`, which keeps `bytes` alive.
  Buffer(BufferOwner* owner, std::string_view bytes) : owner_(owner), bytes_(bytes) {}
  /// Costs one allocation. A large copy lies in pooled memory.
  static Buffer Copy(std::string_view bytes);

  Buffer(const Buffer& other) noexcept : owner_(other.owner_), bytes_(other.bytes_) {
    if (owner_ != nullptr) owner_->references_.fetch_add(1, std::memory_order_relaxed);
  }
  Buffer(Buffer&& other) noexcept
      : owner_(std::exchange(other.owner_, nullptr)), bytes_(std::exchange(other.bytes_, "")) {}
  Buffer& operator=(Buffer other) noexcept {
    std::swap(owner_, other.owner_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~Buffer() {
    if (owner_ != nullptr) owner_->Release();
  }

  std::string_view view() const { return bytes_; }
  operator std::string_view() const { return bytes_; }
  const char* data() const { return bytes_.data(); }
  std::size_t size() const { return bytes_.size(); }
  bool empty() const { return bytes_.empty(); }
  /// The size of the whole allocation that this keeps alive.
  std::size_t pinned_bytes() const { return owner_ == nullptr ? 0 : owner_->pinned_bytes_; }

  /// As substr. An empty slice pins nothing. Requires: `offset` <= size().
  Buffer Slice(std::size_t offset, std::size_t size = std::string_view::npos) const;
  /// Whether the memory of `part` lies within view().
  bool Contains(std::string_view part) const;
  /// A slice if this contains `part`, and otherwise a copy of it.
  Buffer SliceOrCopy(std::string_view part) const;
  /// For bytes that are kept for long: this buffer, or a copy if it pins over twice its size.
  Buffer Compact() const;

  friend bool operator==(const Buffer& a, const Buffer& b) { return a.bytes_ == b.bytes_; }
  friend bool operator==(const Buffer& a, std::string_view b) { return a.bytes_ == b; }

 private:
  friend class MutableBuffer;
  BufferOwner* owner_ = nullptr;
  std::string_view bytes_ = "";
};

/// Memory that one writer fills and then shares. New bytes are not initialized.
class MutableBuffer {
 public:
  /// From this capacity on, the memory comes from the pool and is aligned for direct I/O.
  static constexpr std::size_t kPooledBytesMin = std::size_t{16} << 10;

  MutableBuffer() = default;
  /// Empty, with at least `capacity`. A pooled size is rounded up by at most a quarter.
  explicit MutableBuffer(std::size_t capacity);
  MutableBuffer(MutableBuffer&& other) noexcept
      : memory_(std::move(other.memory_)), size_(std::exchange(other.size_, 0)) {}
  MutableBuffer& operator=(MutableBuffer&& other) noexcept {
    memory_ = std::move(other.memory_);
    size_ = std::exchange(other.size_, 0);
    return *this;
  }

  char* data() { return const_cast<char*>(memory_.data()); }
  std::string_view view() const { return {memory_.data(), size_}; }
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  std::size_t capacity() const { return memory_.size(); }

  /// The unused capacity. Fill its start, and then call Commit.
  std::span<char> spare() { return {data() + size_, capacity() - size_}; }
  /// Requires: `bytes` <= spare().size().
  void Commit(std::size_t bytes);
  /// These three move the content to new memory if the capacity is too small. Resize and Append
  /// then at least double it.
  void Reserve(std::size_t capacity);
  void Resize(std::size_t size);
  void Append(std::string_view bytes);

  /// Shares filled bytes while the rest is still being written. They must not change while
  /// shared() holds. Requires: `offset` + `size` <= size().
  Buffer Share(std::size_t offset, std::size_t size) const;
  bool shared() const;
  /// Returns the content without a copy, and leaves this without memory.
  Buffer Freeze();

 private:
  Buffer memory_;  // the whole capacity
  std::size_t size_ = 0;
};

/// A byte sequence for a gathering write. Small pieces are copied into one string, and large ones
/// are references that are spliced into it. A chain without references costs what a string does.
/// A moved-from chain is empty.
class BufferChain {
 public:
  /// Below this size, a copy costs less than a reference, and pins no larger allocation.
  static constexpr std::size_t kReferenceBytesMin = 4096;

  BufferChain() = default;
  /// Neither copies.
  explicit BufferChain(std::string&& bytes) : inline_(std::move(bytes)) {}
  explicit BufferChain(Buffer bytes) { AppendReference(std::move(bytes)); }

  std::size_t size() const { return inline_.size() + referenced_bytes(); }
  bool empty() const { return inline_.empty() && references_.empty(); }
  std::size_t referenced_bytes() const {
    return references_.empty() ? 0 : references_.back().total;
  }

  /// Copies; a large piece goes to pooled memory.
  void Append(std::string_view bytes);
  /// Copies a small buffer, and refers to a large one.
  void Append(const Buffer& bytes);
  /// Refers to a buffer of any size.
  void AppendReference(Buffer bytes);
  /// Copies a small string, and takes over a large one.
  void Adopt(std::string&& bytes);
  /// Appends a range of another chain, whose inline bytes stay inline and whose references are
  /// shared. Requires: `offset` <= its size.
  void Append(const BufferChain& other, std::size_t offset = 0,
              std::size_t size = std::string_view::npos);
  void Append(BufferChain&& other);
  /// The copied bytes, for encoders that write to a string. What is appended to it is appended to
  /// the chain. Its bytes keep their positions and may be overwritten, such as a length that is
  /// known only later. Do not remove bytes that precede a reference.
  std::string& inline_bytes() { return inline_; }
  const std::string& inline_bytes() const { return inline_; }
  /// Turns the inline bytes into references, so that copies of the chain copy no bytes.
  void ShareInlineBytes();
  void Clear();

  /// The content is the pieces in order, some of which may be empty. A view is valid until the
  /// chain is changed or moved.
  std::size_t piece_count() const { return 2 * references_.size() + 1; }
  std::string_view piece(std::size_t index) const;
  /// Calls `visit` with the view of each piece that is not empty.
  template <class Visit>
  void ForEach(Visit&& visit) const {
    for (std::size_t i = 0; i < piece_count(); ++i) {
      if (const std::string_view bytes = piece(i); !bytes.empty()) visit(bytes);
    }
  }

  std::string ToString() const&;
  /// Copies nothing if the chain has no references.
  std::string ToString() &&;
  /// The content in contiguous memory. Copies nothing if it is one piece.
  Buffer Flatten() &&;

 private:
  friend class ChainReader;
  struct Reference {
    std::size_t at;     // it precedes this byte of inline_
    std::size_t total;  // the size of all references up to and including this one
    Buffer bytes;
  };
  std::string inline_;
  std::vector<Reference> references_;
};

/// A position in a chain, which must neither change nor move meanwhile.
class ChainReader {
 public:
  /// Requires: `offset` <= the chain's size.
  explicit ChainReader(const BufferChain& chain, std::size_t offset = 0);

  std::size_t remaining() const { return remaining_; }
  /// Takes the next contiguous bytes, at most `size_max`. Empty at the end.
  std::string_view Next(std::size_t size_max = std::string_view::npos);
  /// Both require that so many bytes remain.
  void Skip(std::size_t size);
  void CopyTo(std::span<char> into);

 private:
  friend class BufferChain;
  const BufferChain* chain_;
  std::size_t index_ = 0;  // of the piece that rest_ ends
  std::string_view rest_;
  std::size_t remaining_;
};

/// As Crc32c in coding.h, of the chain's bytes from `offset` on.
std::uint32_t Crc32cOfChain(const BufferChain& chain, std::size_t offset = 0,
                            std::uint32_t seed = 0);

}  // namespace coterie
