// Listpacks, ziplists and intsets: small collections in one piece of memory.
#include <algorithm>
#include <utility>

#include "base/text.h"
#include "model/redis/rdb/input.h"

namespace coterie::redis::rdb {
namespace {

constexpr std::uint8_t kEnd = 0xff;

std::int64_t Signed(std::uint64_t bits, int size) {
  const int shift = 64 - size;
  return static_cast<std::int64_t>(bits << shift) >> shift;
}

std::string Text(std::uint64_t bits, int size) { return std::to_string(Signed(bits, size)); }

/// Behind an element of a listpack its length stands once more, to be read from behind.
std::size_t BackLength(std::size_t length) {
  if (length <= 127) return 1;
  if (length < 16'383) return 2;
  if (length < 2'097'151) return 3;
  return length < 268'435'455 ? 4 : 5;
}

std::string ReadListpackElement(Input& in, std::uint8_t head) {
  if (head < 0x80) return std::to_string(head);
  if (head < 0xc0) return std::string(in.Take(head & 0x3f));
  if (head < 0xe0) return Text(static_cast<std::uint64_t>(head & 0x1f) << 8 | in.Byte(), 13);
  if (head < 0xf0)
    return std::string(in.Take(static_cast<std::size_t>(head & 0x0f) << 8 | in.Byte()));
  switch (head) {
    case 0xf0:
      return std::string(in.Take(in.LittleEndian(4)));
    case 0xf1:
      return Text(in.LittleEndian(2), 16);
    case 0xf2:
      return Text(in.LittleEndian(3), 24);
    case 0xf3:
      return Text(in.LittleEndian(4), 32);
    case 0xf4:
      return Text(in.LittleEndian(8), 64);
    default:
      in.Fail();
      return {};
  }
}

std::string ReadZiplistElement(Input& in) {
  if (in.Byte() == 0xfe) in.Take(4);  // how long the one before is
  const std::uint8_t head = in.Byte();
  if (head < 0x40) return std::string(in.Take(head));
  if (head < 0x80)
    return std::string(in.Take(static_cast<std::size_t>(head & 0x3f) << 8 | in.Byte()));
  if (head < 0xc0) return std::string(in.Take(in.BigEndian(4)));
  switch (head) {
    case 0xc0:
      return Text(in.LittleEndian(2), 16);
    case 0xd0:
      return Text(in.LittleEndian(4), 32);
    case 0xe0:
      return Text(in.LittleEndian(8), 64);
    case 0xf0:
      return Text(in.LittleEndian(3), 24);
    case 0xfe:
      return Text(in.LittleEndian(1), 8);
    default:
      if (head < 0xf1 || head > 0xfd) in.Fail();
      return std::to_string((head & 0x0f) - 1);
  }
}

std::string LittleEndian(std::uint64_t number, std::size_t bytes) {
  std::string out;
  for (std::size_t i = 0; i < bytes; ++i) out += static_cast<char>(number >> 8 * i);
  return out;
}

}  // namespace

Pieces ReadListpack(std::string_view bytes) {
  constexpr std::uint64_t kUncounted = 0xffff;
  Input in(bytes);
  const std::uint64_t size = in.LittleEndian(4), count = in.LittleEndian(2);
  std::vector<std::string> out;
  for (;;) {
    const std::size_t before = in.rest().size();
    const std::uint8_t head = in.Byte();
    if (!in.ok() || size != bytes.size()) return std::nullopt;
    if (head == kEnd) break;
    out.push_back(ReadListpackElement(in, head));
    in.Take(BackLength(before - in.rest().size()));
  }
  if (!in.rest().empty() || (count != kUncounted && count != out.size())) return std::nullopt;
  return out;
}

Pieces ReadZiplist(std::string_view bytes) {
  constexpr std::uint64_t kUncounted = 0xffff;
  Input in(bytes);
  const std::uint64_t size = in.LittleEndian(4);
  in.Take(4);  // where the last one is
  const std::uint64_t count = in.LittleEndian(2);
  std::vector<std::string> out;
  while (!in.rest().starts_with(static_cast<char>(kEnd))) {
    if (!in.ok() || in.rest().empty() || size != bytes.size()) return std::nullopt;
    out.push_back(ReadZiplistElement(in));
  }
  if (in.rest().size() != 1 || (count != kUncounted && count != out.size())) return std::nullopt;
  return out;
}

Pieces ReadIntset(std::string_view bytes) {
  Input in(bytes);
  const std::uint64_t width = in.LittleEndian(4), count = in.LittleEndian(4);
  if (width != 2 && width != 4 && width != 8) return std::nullopt;
  if (in.rest().size() != count * width || count == 0) return std::nullopt;
  std::vector<std::string> out;
  for (std::uint64_t i = 0; i < count; ++i) {
    out.push_back(Text(in.LittleEndian(width), static_cast<int>(8 * width)));
  }
  return out;
}

void Listpack::AddEntry(const std::string& entry) {
  body_ += entry;
  // Seven bits a byte, the highest first; it is read from behind, up to the byte without a mark.
  const std::size_t bytes = BackLength(entry.size());
  for (std::size_t i = bytes; i-- > 0;) {
    const std::size_t bits = entry.size() >> 7 * i & 127;
    body_ += static_cast<char>(i + 1 == bytes ? bits : bits | 128);
  }
  ++count_;
}

void Listpack::Add(std::string_view element) {
  const auto number = text::ParseCanonicalInt(element);
  if (number) return Add(*number);
  const std::size_t size = element.size();
  std::string entry;
  if (size < 64) {
    entry += static_cast<char>(0x80 | size);
  } else if (size < 4096) {
    entry += static_cast<char>(0xe0 | size >> 8);
    entry += static_cast<char>(size);
  } else {
    entry += '\xf0';
    entry += LittleEndian(size, 4);
  }
  AddEntry(entry.append(element));
}

void Listpack::Add(std::int64_t number) {
  const auto bits = static_cast<std::uint64_t>(number);
  const auto fits = [&](int size) { return Signed(bits, size) == number; };
  if (number >= 0 && number < 128) return AddEntry(std::string(1, static_cast<char>(number)));
  if (fits(13)) {
    return AddEntry({static_cast<char>(0xc0 | (bits >> 8 & 0x1f)), static_cast<char>(bits)});
  }
  if (fits(16)) return AddEntry("\xf1" + LittleEndian(bits, 2));
  if (fits(24)) return AddEntry("\xf2" + LittleEndian(bits, 3));
  if (fits(32)) return AddEntry("\xf3" + LittleEndian(bits, 4));
  AddEntry("\xf4" + LittleEndian(bits, 8));
}

std::string Listpack::Finish() const {
  constexpr std::size_t kAround = 7;  // head and end
  const std::size_t count = std::min<std::size_t>(count_, 0xffff);
  return LittleEndian(body_.size() + kAround, 4) + LittleEndian(count, 2) + body_ + '\xff';
}

}  // namespace coterie::redis::rdb
