#include <algorithm>
#include <bit>
#include <optional>
#include <string>
#include <utility>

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
  if (call.Accepts(object, ObjectType::kString)) call.reply.Integer(BitOf(object.value, *offset));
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
  std::string value = object.value;
  const unsigned old = BitOf(value, *offset);
  call.reply.Integer(old);
  if (at < value.size() && (old != 0) == (call[3] == "1")) return;
  value.resize(std::max(value.size(), at + 1));
  const auto mask = static_cast<unsigned char>(1u << (7 - *offset % 8));
  const auto byte = static_cast<unsigned char>(value[at]);
  value[at] = static_cast<char>(call[3] == "1" ? byte | mask : byte & ~mask);
  call.view.PutString(call[1], std::move(value), object.expires_at_ms);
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

void BitCount(const Call& call) {
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Integer(0);
  if (!call.Accepts(object, ObjectType::kString)) return;
  if (call.size() != 2 && call.size() != 4 && call.size() != 5) return call.SyntaxError();
  BitRange range{0, static_cast<std::int64_t>(object.value.size()) * 8};
  if (call.size() > 2) {
    // Before the unit is looked at, as in Redis.
    const auto start = ParseInteger(call[2]), stop = ParseInteger(call[3]);
    if (!start || !stop) return call.NotInteger();
    if (*start < 0 && *stop < 0 && *start > *stop) return call.reply.Integer(0);
    const auto given = ParseRange(call, 2, object.value.size());
    if (!given) return;
    range = *given;
  }
  std::int64_t count = 0;
  for (std::int64_t bit = range.first; bit < range.end;) {
    const auto at = static_cast<std::size_t>(bit);
    if (bit % 8 == 0 && bit + 8 <= range.end) {
      count += std::popcount(static_cast<unsigned char>(object.value[at / 8]));
      bit += 8;
    } else {
      count += BitOf(object.value, at);
      ++bit;
    }
  }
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
  const auto size = static_cast<std::int64_t>(object.value.size());
  BitRange range{0, size * 8};
  if (call.size() > 3) {
    const auto given = ParseRange(call, 3, object.value.size());
    if (!given) return;
    range = *given;
  }
  const std::int64_t found = FindBit(object.value, range, static_cast<unsigned>(*bit));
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
    size = std::max(size, object.value.size());
  }
  std::string out = call.view.Find(call[3]).value;
  out.resize(size);
  if (operation == Operation::kNot) {
    for (char& c : out) c = static_cast<char>(~c);
  }
  for (const std::string_view key : call.words.subspan(4)) {
    const std::string& value = call.view.Find(key).value;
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
