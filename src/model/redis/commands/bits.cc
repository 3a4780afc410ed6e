#include <algorithm>
#include <bit>
#include <optional>
#include <string>
#include <utility>

#include "base/coding.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::int64_t kBitsMax = std::int64_t{8} * 512 * 1024 * 1024;

std::optional<std::size_t> ParseOffset(const Call& call, std::string_view text) {
  const auto offset = ParseInteger(text);
  if (offset && *offset >= 0 && *offset < kBitsMax) return static_cast<std::size_t>(*offset);
  call.reply.Error("ERR bit offset is not an integer or out of range");
  return std::nullopt;
}

unsigned BitOf(std::string_view value, std::size_t offset) {
  const std::size_t at = offset / 8;
  if (at >= value.size()) return 0;
  return (static_cast<unsigned char>(value[at]) >> (7 - offset % 8)) & 1;
}

void GetBit(const Call& call) {
  const auto offset = ParseOffset(call, call[2]);
  if (!offset) return;
  const auto& object = call.view.Find(call[1]);
  if (!call.Accepts(object, ObjectType::kString)) return;
  call.reply.Integer(BitOf(call.view.PartOf(call[1], *offset / 8, 1), *offset % 8));
}

void SetBit(const Call& call) {
  const auto offset = ParseOffset(call, call[2]);
  if (!offset) return;
  if (call[3] != "0" && call[3] != "1") {
    return call.reply.Error("ERR bit is not an integer or out of range");
  }
  const auto& object = call.view.Find(call[1]);
  if (!call.Accepts(object, ObjectType::kString)) return;
  const std::size_t at = *offset / 8;
  if (at >= call.view.string_bytes_max()) {
    return call.reply.Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  }
  std::string value = call.view.PartOf(call[1], at, 1);
  const unsigned old = BitOf(value, *offset % 8);
  call.reply.Integer(old);
  if (!value.empty() && (old != 0) == (call[3] == "1")) return;
  value.resize(1);
  const auto mask = static_cast<unsigned char>(1u << (7 - *offset % 8));
  const auto byte = static_cast<unsigned char>(value[0]);
  value[0] = static_cast<char>(call[3] == "1" ? byte | mask : byte & ~mask);
  call.view.PatchAt(call[1], at, value);
}

/// Bits from `first` up to before `end`.
struct BitRange {
  std::int64_t first = 0, end = 0;
};

/// "start end [BYTE|BIT]" at words[at], of a string of `size` bytes; without `end`: to its last.
/// nullopt with the error written.
std::optional<BitRange> ParseRange(const Call& call, std::size_t at, std::size_t size) {
  const auto start = ParseInteger(call[at]);
  if (!start) return call.NotInteger(), std::nullopt;
  const bool ends = at + 1 < call.size(), named = at + 2 < call.size();
  const bool bits = named && IsWord(call[at + 2], "bit");
  const auto stop = ends ? ParseInteger(call[at + 1]) : std::optional<std::int64_t>(-1);
  if (!stop) return call.NotInteger(), std::nullopt;
  if (named && !bits && !IsWord(call[at + 2], "byte")) return call.SyntaxError(), std::nullopt;
  const std::int64_t unit = bits ? 1 : 8;
  const auto length = static_cast<std::int64_t>(size) * 8 / unit;
  std::int64_t first = *start, last = *stop;
  if (first < 0) first = std::max<std::int64_t>(first + length, 0);
  if (last < 0) last = std::max<std::int64_t>(last + length, 0);
  last = std::min(last, length - 1);
  if (first > last) return BitRange{};
  return BitRange{first * unit, (last + 1) * unit};
}

/// Calls `visit` for successive parts of a range of words[1], until it returns false. It gets the
/// part's bytes, the range within them, and the offset of their first bit.
template <class Visit>
void ForParts(const Call& call, BitRange range, Visit visit) {
  constexpr std::int64_t kPartBytesMax = 1 << 20;
  for (std::int64_t bytes = 4096; range.first < range.end;
       bytes = std::min(4 * bytes, kPartBytesMax)) {
    const std::int64_t base = range.first / 8 * 8;
    const std::int64_t end = std::min(range.end, base + (8 * bytes));
    const std::string part = call.view.PartOf(call[1], static_cast<std::size_t>(base / 8),
                                              static_cast<std::size_t>((end - base + 7) / 8));
    if (!visit(part, BitRange{range.first - base, end - base}, base)) return;
    range.first = end;
  }
}

std::int64_t CountBits(std::string_view value, BitRange range) {
  std::int64_t count = 0;
  for (std::int64_t bit = range.first; bit < range.end;) {
    const auto at = static_cast<std::size_t>(bit);
    if (bit % 8 == 0 && bit + 64 <= range.end) {
      count += std::popcount(LoadFixed64(&value[at / 8]));
      bit += 64;
    } else {
      count += BitOf(value, at);
      ++bit;
    }
  }
  return count;
}

void BitCount(const Call& call) {
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Integer(0);
  if (!call.Accepts(object, ObjectType::kString)) return;
  if (call.size() != 2 && call.size() != 4 && call.size() != 5) return call.SyntaxError();
  BitRange range{0, static_cast<std::int64_t>(object.length()) * 8};
  if (call.size() > 2) {
    // Before the unit is looked at, as in Redis.
    const auto start = ParseInteger(call[2]), stop = ParseInteger(call[3]);
    if (!start || !stop) return call.NotInteger();
    if (*start < 0 && *stop < 0 && *start > *stop) return call.reply.Integer(0);
    const auto given = ParseRange(call, 2, object.length());
    if (!given) return;
    range = *given;
  }
  std::int64_t count = 0;
  ForParts(call, range, [&count](std::string_view part, BitRange within, std::int64_t) {
    count += CountBits(part, within);
    return true;
  });
  call.reply.Integer(count);
}

/// The first bit of a range that is `wanted`; -1: none is.
std::int64_t FindBit(std::string_view value, BitRange range, unsigned wanted) {
  const char full = wanted == 1 ? '\0' : '\xff';  // a byte without it
  for (std::int64_t bit = range.first; bit < range.end;) {
    const auto at = static_cast<std::size_t>(bit);
    if (bit % 8 == 0 && bit + 8 <= range.end && value[at / 8] == full) {
      bit += 8;
    } else if (BitOf(value, at) == wanted) {
      return bit;
    } else {
      ++bit;
    }
  }
  return -1;
}

void BitPos(const Call& call) {
  const auto bit = ParseInteger(call[2]);
  if (!bit) return call.NotInteger();
  if (*bit != 0 && *bit != 1) return call.reply.Error("ERR The bit argument must be 1 or 0.");
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Integer(*bit == 1 ? -1 : 0);
  if (!call.Accepts(object, ObjectType::kString)) return;
  if (call.size() > 6) return call.SyntaxError();
  const auto size = static_cast<std::int64_t>(object.length());
  BitRange range{0, size * 8};
  if (call.size() > 3) {
    const auto given = ParseRange(call, 3, object.length());
    if (!given) return;
    range = *given;
  }
  std::int64_t found = -1;
  ForParts(call, range, [&](std::string_view part, BitRange within, std::int64_t base) {
    const std::int64_t at = FindBit(part, within, static_cast<unsigned>(*bit));
    if (at >= 0) found = base + at;
    return at < 0;
  });
  // Behind a string without an end there are zeros.
  const bool behind = found < 0 && *bit == 0 && call.size() < 5 && range.first < range.end;
  call.reply.Integer(behind ? range.end : found);
}

void BitOp(const Call& call) {
  enum class Operation : std::uint8_t { kAnd, kOr, kXor, kNot };
  Operation operation = Operation::kNot;
  if (IsWord(call[1], "and")) {
    operation = Operation::kAnd;
  } else if (IsWord(call[1], "or")) {
    operation = Operation::kOr;
  } else if (IsWord(call[1], "xor")) {
    operation = Operation::kXor;
  } else if (!IsWord(call[1], "not")) {
    return call.SyntaxError();
  } else if (call.size() != 4) {
    return call.reply.Error("ERR BITOP NOT must be called with a single source key.");
  }
  std::size_t size = 0;
  for (const std::string_view key : call.words.subspan(3)) {
    const auto& object = call.view.Find(key);
    if (!call.Accepts(object, ObjectType::kString)) return;
    size = std::max(size, object.length());
  }
  std::string out(call.view.BytesOf(call[3]));
  out.resize(size);
  if (operation == Operation::kNot) {
    for (char& c : out) c = static_cast<char>(~c);
  }
  for (const std::string_view key : call.words.subspan(4)) {
    const std::string_view value = call.view.BytesOf(key);
    for (std::size_t i = 0; i < size; ++i) {
      const char c = i < value.size() ? value[i] : '\0';
      if (operation == Operation::kAnd) out[i] = static_cast<char>(out[i] & c);
      if (operation == Operation::kOr) out[i] = static_cast<char>(out[i] | c);
      if (operation == Operation::kXor) out[i] = static_cast<char>(out[i] ^ c);
    }
  }
  call.reply.Integer(static_cast<std::int64_t>(size));
  if (size == 0) return call.view.Remove(call[2]);
  call.view.PutString(call[2], std::move(out), 0);
}

}  // namespace

Handler BitHandler(CommandId id) {
  switch (id) {
    case CommandId::kGetbit:
      return GetBit;
    case CommandId::kSetbit:
      return SetBit;
    case CommandId::kBitcount:
      return BitCount;
    case CommandId::kBitpos:
      return BitPos;
    case CommandId::kBitop:
      return BitOp;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
