#include "model/redis/rdb/input.h"

#include <liblzf/lzf.h>

#include <algorithm>
#include <utility>

namespace coterie::redis::rdb {
namespace {

// The first byte of a length says by its two highest bits what follows.
enum Head : std::uint8_t { k6Bits = 0, k14Bits = 1, kLonger = 2, kEncoded = 3 };
constexpr std::uint8_t k32Bits = 0x80, k64Bits = 0x81;
enum Encoding : std::uint8_t { kInt8 = 0, kInt16 = 1, kInt32 = 2, kLzf = 3 };

template <class Number>
std::string NumberText(std::uint64_t bits) {
  return std::to_string(static_cast<Number>(bits));
}

}  // namespace

std::uint64_t Input::LengthBehind(std::uint8_t head) {
  switch (head >> 6) {
    case k6Bits:
      return head & 0x3f;
    case k14Bits:
      return static_cast<std::uint64_t>(head & 0x3f) << 8 | Byte();
    default:
      if (head == k32Bits) return BigEndian(4);
      if (head == k64Bits) return BigEndian(8);
      Fail();
      return 0;
  }
}

std::uint64_t Input::Length() { return LengthBehind(Byte()); }

std::size_t Input::Count() {
  const std::uint64_t count = Length();
  if (count <= rest().size()) return count;
  Fail();
  return 0;
}

std::string Input::Compressed() {
  const std::uint64_t compressed = Length(), size = Length();
  const std::string_view bytes = Take(compressed);
  made_ += std::min<std::uint64_t>(size, made_max_ + 1);
  if (made_ <= made_max_) {
    auto text = Decompress(bytes, size);
    if (text) return std::move(*text);
  }
  Fail();
  return {};
}

std::string Input::String() {
  const std::uint8_t head = Byte();
  if (head >> 6 != kEncoded) return std::string(Take(LengthBehind(head)));
  switch (head & 0x3f) {
    case kInt8:
      return NumberText<std::int8_t>(LittleEndian(1));
    case kInt16:
      return NumberText<std::int16_t>(LittleEndian(2));
    case kInt32:
      return NumberText<std::int32_t>(LittleEndian(4));
    case kLzf:
      return Compressed();
    default:
      Fail();
      return {};
  }
}

std::optional<std::string> Decompress(std::string_view compressed, std::size_t size) {
  // Three bytes stand for at most 264, so a false size cannot claim much memory.
  constexpr std::size_t kRatioMax = 88;
  if (size > compressed.size() * kRatioMax || std::max(size, compressed.size()) > UINT32_MAX)
    return std::nullopt;
  // liblzf reads one byte of an empty input, and returns 0 for an error.
  if (size == 0) return compressed.empty() ? std::optional(std::string()) : std::nullopt;
  std::string out(size, '\0');
  const unsigned made = lzf_decompress(compressed.data(), static_cast<unsigned>(compressed.size()),
                                       out.data(), static_cast<unsigned>(size));
  if (made != size) return std::nullopt;
  return out;
}

}  // namespace coterie::redis::rdb
