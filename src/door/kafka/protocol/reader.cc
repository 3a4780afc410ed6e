#include "door/kafka/protocol/reader.h"
#include "base/utf8.h"

#include <algorithm>

namespace coterie::door::kafka {

std::uint64_t Reader::Fixed(std::size_t size) {
  if (left_.size() < size) return Fail();
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < size; ++i) value = value << 8 | static_cast<std::uint8_t>(left_[i]);
  left_.remove_prefix(size);
  return value;
}

void Reader::Take(Uuid& value) {
  value = {};
  if (left_.size() < value.size()) {
    Fail();
    return;
  }
  std::ranges::copy(left_.substr(0, value.size()), value.begin());
  left_.remove_prefix(value.size());
}

std::uint32_t Reader::Varint() {
  std::uint32_t value = 0;
  for (int shift = 0; shift < 35; shift += 7) {
    const auto byte = static_cast<std::uint32_t>(Fixed(1));
    value |= (byte & 0x7f) << shift;
    if ((byte & 0x80) == 0) return value;
  }
  return static_cast<std::uint32_t>(Fail());
}

std::int64_t Reader::TextSize() {
  return flexible_ ? std::int64_t{Varint()} - 1 : static_cast<std::int16_t>(Fixed(2));
}

std::int64_t Reader::BytesSize() {
  return flexible_ ? std::int64_t{Varint()} - 1 : static_cast<std::int32_t>(Fixed(4));
}

std::string_view Reader::Sized(std::int64_t size) {
  if (size < 0 || static_cast<std::uint64_t>(size) > left_.size()) {
    Fail();
    return {};
  }
  const std::string_view taken = left_.substr(0, static_cast<std::size_t>(size));
  left_.remove_prefix(taken.size());
  return taken;
}

std::string_view Reader::Utf8(std::string_view text) {
  if (text.size() <= kTextBytesMax && utf8::IsValid(text)) return text;
  Fail();
  return {};
}

std::size_t Reader::Count(bool* null) {
  const std::int64_t count = BytesSize();
  const bool is_null = count == -1 && null != nullptr && *null;
  if (null != nullptr) *null = is_null;
  if (is_null) return 0;
  // Every element has a byte at least.
  if (count < 0 || static_cast<std::uint64_t>(count) > left_.size()) return Fail();
  elements_ += static_cast<std::size_t>(count);
  return elements_ > kElementsMax ? Fail() : static_cast<std::size_t>(count);
}

std::size_t Reader::Tags() {
  if (!flexible_) return 0;
  const std::uint32_t count = Varint();
  return count > left_.size() ? Fail() : count;
}

std::uint32_t Reader::Tag() {
  const std::uint32_t tag = Varint();
  const std::uint32_t size = Varint();
  if (!ok_ || size > left_.size()) {
    Fail();
    return 0;
  }
  after_tag_ = left_.substr(size);
  left_ = left_.substr(0, size);
  return tag;
}

void Reader::EndTag() {
  if (!left_.empty()) {
    Fail();
  } else {
    left_ = after_tag_;
  }
}

void Reader::SkipTags() {
  for (std::size_t count = Tags(); count > 0 && ok_; --count) {
    Tag();
    SkipTag();
    EndTag();
  }
}

}  // namespace coterie::door::kafka
