#include "model/redis/rdb/input.h"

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

std::string_view Input::Take(std::size_t size) {
  if (size > rest_.size()) {
    Refuse();
    return {};
  }
  const std::string_view taken = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return taken;
}

std::uint8_t Input::Byte() {
  const std::string_view byte = Take(1);
  return byte.empty() ? std::uint8_t{0} : static_cast<std::uint8_t>(byte.front());
}

std::uint64_t Input::LittleEndian(std::size_t bytes) {
  std::uint64_t number = 0;
  int shift = 0;
  for (const char c : Take(bytes)) {
    number |= std::uint64_t{static_cast<unsigned char>(c)} << shift;
    shift += 8;
  }
  return number;
}

std::uint64_t Input::BigEndian(std::size_t bytes) {
  std::uint64_t number = 0;
  for (const char c : Take(bytes)) number = number << 8 | static_cast<unsigned char>(c);
  return number;
}

std::uint64_t Input::LengthBehind(std::uint8_t head) {
  switch (head >> 6) {
    case k6Bits:
      return head & 0x3f;
    case k14Bits:
      return static_cast<std::uint64_t>(head & 0x3f) << 8 | Byte();
    default:
      if (head == k32Bits) return BigEndian(4);
      if (head == k64Bits) return BigEndian(8);
      Refuse();
      return 0;
  }
}

std::uint64_t Input::Length() { return LengthBehind(Byte()); }

std::size_t Input::Count() {
  const std::uint64_t count = Length();
  if (count <= rest_.size()) return count;
  Refuse();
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
  Refuse();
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
      Refuse();
      return {};
  }
}

// A byte below 32 stands before so many bytes and one more; a greater one for a copy of what came
// before: how much in its three highest bits (7: and the next byte), from how far back in the rest
// and the next byte [LZF].
std::optional<std::string> Decompress(std::string_view compressed, std::size_t size) {
  Input in(compressed);
  std::string out;
  while (!in.rest().empty()) {
    const std::uint8_t head = in.Byte();
    if (head < 32) {
      out.append(in.Take(std::size_t{head} + 1));
    } else {
      std::size_t length = head >> 5;
      if (length == 7) length += in.Byte();
      const std::size_t back = (static_cast<std::size_t>(head & 31) << 8 | in.Byte()) + 1;
      if (back > out.size()) return std::nullopt;
      // It may run into what it makes.
      for (std::size_t i = 0; i < length + 2; ++i) out += out[out.size() - back];
    }
    if (in.damaged() || out.size() > size) return std::nullopt;
  }
  if (out.size() != size) return std::nullopt;
  return out;
}

}  // namespace coterie::redis::rdb
