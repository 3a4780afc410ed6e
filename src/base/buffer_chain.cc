#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/buffer.h"
#include "base/coding.h"

namespace coterie {

void BufferChain::Append(std::string_view bytes) {
  if (bytes.size() >= MutableBuffer::kPooledBytesMin) return AppendReference(Buffer::Copy(bytes));
  inline_.append(bytes);
}

void BufferChain::Append(const Buffer& bytes) {
  if (bytes.size() >= kReferenceBytesMin) return AppendReference(bytes);
  inline_.append(bytes.view());
}

void BufferChain::AppendReference(Buffer bytes) {
  if (bytes.empty()) return;
  const std::size_t total = referenced_bytes() + bytes.size();
  references_.push_back({inline_.size(), total, std::move(bytes)});
}

void BufferChain::Adopt(std::string&& bytes) {
  if (bytes.size() >= kReferenceBytesMin) return AppendReference(Buffer(std::move(bytes)));
  inline_.append(bytes);
}

void BufferChain::Append(const BufferChain& other, std::size_t offset, std::size_t size) {
  COT_ASSERT(&other != this);
  ChainReader reader(other, offset);
  for (size = std::min(size, reader.remaining()); size > 0;) {
    const std::string_view bytes = reader.Next(size);
    size -= bytes.size();
    if (reader.index_ % 2 == 0) {
      inline_.append(bytes);
    } else {
      AppendReference(other.references_[reader.index_ / 2].bytes.SliceOrCopy(bytes));
    }
  }
}

void BufferChain::Append(BufferChain&& other) {
  if (empty()) {
    *this = std::move(other);
    return;
  }
  if (other.inline_.size() >= MutableBuffer::kPooledBytesMin) other.ShareInlineBytes();
  const std::size_t before = referenced_bytes();
  for (Reference& next : other.references_) {
    references_.push_back({inline_.size() + next.at, before + next.total, std::move(next.bytes)});
  }
  inline_.append(other.inline_);
  other.Clear();
}

void BufferChain::ShareInlineBytes() {
  if (inline_.empty()) return;
  const Buffer shared(std::exchange(inline_, {}));
  std::vector<Reference> old = std::exchange(references_, {});
  references_.reserve(2 * old.size() + 1);
  std::size_t from = 0;
  for (Reference& next : old) {
    AppendReference(shared.Slice(from, next.at - from));
    AppendReference(std::move(next.bytes));
    from = next.at;
  }
  AppendReference(shared.Slice(from));
}

void BufferChain::Clear() {
  inline_.clear();
  references_.clear();
}

// Odd pieces are the references, and even ones the inline bytes between them.
std::string_view BufferChain::piece(std::size_t index) const {
  const std::size_t next = index / 2;
  if (index % 2 == 1) return references_[next].bytes;
  const std::size_t from = next == 0 ? 0 : references_[next - 1].at;
  const std::size_t to = next == references_.size() ? inline_.size() : references_[next].at;
  COT_ASSERT(to <= inline_.size());
  return std::string_view(inline_).substr(from, to - from);
}

std::string BufferChain::ToString() const& {
  std::string joined;
  joined.reserve(size());
  ForEach([&](std::string_view bytes) { joined.append(bytes); });
  return joined;
}

std::string BufferChain::ToString() && {
  if (references_.empty()) return std::move(inline_);
  const BufferChain taken = std::move(*this);
  return taken.ToString();
}

Buffer BufferChain::Flatten() && {
  BufferChain taken = std::move(*this);
  if (taken.references_.empty()) return Buffer(std::move(taken.inline_));
  Buffer& first = taken.references_.front().bytes;
  if (first.size() == taken.size()) return std::move(first);
  MutableBuffer joined(taken.size());
  taken.ForEach([&](std::string_view bytes) { joined.Append(bytes); });
  return joined.Freeze();
}

ChainReader::ChainReader(const BufferChain& chain, std::size_t offset)
    : chain_(&chain), remaining_(chain.size()) {
  // A search keeps it cheap to cut a long chain into many ranges.
  const auto end_of = [](const BufferChain::Reference& one) { return one.at + one.total; };
  const auto next = std::ranges::upper_bound(chain.references_, offset, {}, end_of);
  const std::size_t passed = next == chain.references_.begin() ? 0 : end_of(*(next - 1));
  index_ = 2 * static_cast<std::size_t>(next - chain.references_.begin());
  rest_ = chain.piece(index_);
  remaining_ -= passed;
  Skip(offset - passed);
}

std::string_view ChainReader::Next(std::size_t size_max) {
  while (rest_.empty() && remaining_ > 0) rest_ = chain_->piece(++index_);
  const std::string_view bytes = rest_.substr(0, size_max);
  rest_.remove_prefix(bytes.size());
  remaining_ -= bytes.size();
  return bytes;
}

void ChainReader::Skip(std::size_t size) {
  COT_ASSERT(size <= remaining_);
  while (size > 0) size -= Next(size).size();
}

void ChainReader::CopyTo(std::span<char> into) {
  COT_ASSERT(into.size() <= remaining_);
  while (!into.empty()) {
    const std::string_view bytes = Next(into.size());
    std::memcpy(into.data(), bytes.data(), bytes.size());
    into = into.subspan(bytes.size());
  }
}

std::uint32_t Crc32cOfChain(const BufferChain& chain, std::size_t offset, std::uint32_t seed) {
  ChainReader reader(chain, offset);
  while (reader.remaining() > 0) seed = Crc32c(reader.Next(), seed);
  return seed;
}

}  // namespace coterie
