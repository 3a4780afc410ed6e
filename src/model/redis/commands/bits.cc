#include <algorithm>
#include <bit>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/knob.h"
#include "model/redis/commands/objects.h"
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
  // BITCOUNT checks the end before the unit, and BITPOS after it.
  if (!stop && call.command.id == CommandId::kBitcount) return call.NotInteger(), std::nullopt;
  if (named && !bits && !IsWord(call[at + 2], "byte")) return call.SyntaxError(), std::nullopt;
  if (!stop) return call.NotInteger(), std::nullopt;
  const bool reversed = *start < 0 && *stop < 0 && *start > *stop;
  if (reversed && call.command.id == CommandId::kBitcount) return BitRange{};
  const std::int64_t unit = bits ? 1 : 8;
  const auto length = static_cast<std::int64_t>(size) * 8 / unit;
  std::int64_t first = *start, last = *stop;
  if (first < 0) first = std::max<std::int64_t>(first + length, 0);
  if (last < 0) last = std::max<std::int64_t>(last + length, 0);
  last = std::min(last, length - 1);
  if (first > last) return BitRange{};
  return BitRange{first * unit, (last + 1) * unit};
}

/// Bytes that the transaction has read before still take time, so they help to end its batch.
void CountScannedBytes(const Call& call, std::size_t bytes) {
  constexpr std::size_t kScannedBytesPerRecord = 1024;
  if (Objects* const objects = call.view.objects())
    objects->kv().AddWork(bytes / kScannedBytesPerRecord);
}

/// Calls `visit` for successive parts of a range of words[1], until it returns false. It gets the
/// part's bytes, the range within them, and the offset of their first bit.
template <class Visit>
void ForParts(const Call& call, BitRange range, Visit visit) {
  constexpr std::int64_t kPartBytesMax = 1 << 20;
  constexpr std::int64_t kFirstPartBytes = 4096;  // costs no more than any command
  for (std::int64_t bytes = kFirstPartBytes; range.first < range.end;
       bytes = std::min(4 * bytes, kPartBytesMax)) {
    const std::int64_t base = range.first / 8 * 8;
    const std::int64_t end = std::min(range.end, base + (8 * bytes));
    const std::string part = call.view.PartOf(call[1], static_cast<std::size_t>(base / 8),
                                              static_cast<std::size_t>((end - base + 7) / 8));
    if (bytes > kFirstPartBytes) CountScannedBytes(call, part.size());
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
  if (call.size() != 2 && call.size() != 4 && call.size() != 5) return call.SyntaxError();
  BitRange range{0, static_cast<std::int64_t>(object.length()) * 8};
  if (call.size() > 2) {
    const auto given = ParseRange(call, 2, object.length());
    if (!given) return;
    range = *given;
  }
  if (!call.Accepts(object, ObjectType::kString)) return;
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
  if (call.size() > 6) return call.SyntaxError();
  const auto size = static_cast<std::int64_t>(object.length());
  BitRange range{0, size * 8};
  if (call.size() > 3) {
    const auto given = ParseRange(call, 3, object.length());
    if (!given) return;
    range = *given;
  }
  if (object.type == ObjectType::kNone) return call.reply.Integer(*bit == 1 ? -1 : 0);
  if (!call.Accepts(object, ObjectType::kString)) return;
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

/// An operation of BITOP on one byte: that of the first key, and which bits are set in any, in all,
/// in several and in an odd number of the others.
struct OtherBits {
  unsigned char any = 0, all = 0xff, several = 0, odd = 0;
};
struct BitOperation {
  std::string_view name;
  std::size_t keys_min;
  int (*combine)(int first, OtherBits others);
};
constexpr BitOperation kBitOperations[] = {
    {"and", 1, [](int first, OtherBits others) { return first & others.all; }},
    {"or", 1, [](int first, OtherBits others) { return first | others.any; }},
    {"xor", 1, [](int first, OtherBits others) { return first ^ others.odd; }},
    {"not", 1, [](int first, OtherBits) { return ~first; }},
    {"diff", 2, [](int first, OtherBits others) { return first & ~others.any; }},
    {"diff1", 2, [](int first, OtherBits others) { return ~first & others.any; }},
    {"andor", 2, [](int first, OtherBits others) { return first & others.any; }},
    {"one", 1, [](int first, OtherBits others) { return (first ^ others.any) & ~others.several; }}};

/// Combines `block`, which holds the first key's bytes from `offset` on, with those of the others.
void CombineBlock(const Call& call, const BitOperation& operation, std::size_t offset,
                  std::span<char> block) {
  std::vector<OtherBits> others(block.size());
  for (const std::string_view key : call.words.subspan(4)) {
    call.objects().kv().Tick();
    std::string part = call.view.PartOf(key, offset, block.size());
    part.resize(block.size());
    CountScannedBytes(call, part.size());
    for (std::size_t i = 0; i < block.size(); ++i) {
      const auto byte = static_cast<unsigned char>(part[i]);
      OtherBits& bits = others[i];
      bits.several |= bits.any & byte;
      bits.any |= byte;
      bits.all &= byte;
      bits.odd ^= byte;
    }
  }
  for (std::size_t i = 0; i < block.size(); ++i) {
    block[i] =
        static_cast<char>(operation.combine(static_cast<unsigned char>(block[i]), others[i]));
  }
}

void BitOp(const Call& call) {
  constexpr Knob kBlockBytes{"redis.bitop_block", 256u << 10};
  const std::string name = ToLower(call[1]);
  const auto* const operation = std::ranges::find(kBitOperations, name, &BitOperation::name);
  if (operation == std::end(kBitOperations)) return call.SyntaxError();
  if (name == "not" && call.size() != 4) {
    return call.reply.Error("ERR BITOP NOT must be called with a single source key.");
  }
  if (call.size() - 3 < operation->keys_min) {
    return call.reply.Error("ERR BITOP " + ToUpper(name) +
                            " must be called with at least two source keys.");
  }
  std::size_t size = 0;
  for (const std::string_view key : call.words.subspan(3)) {
    const auto& object = call.view.Find(key);
    if (!call.Accepts(object, ObjectType::kString)) return;
    size = std::max(size, object.length());
  }
  std::string out(call.view.BytesOf(call[3]));
  out.resize(size);
  for (std::size_t at = 0; at < size; at += kBlockBytes.value()) {
    const std::size_t bytes = std::min<std::size_t>(kBlockBytes.value(), size - at);
    CombineBlock(call, *operation, at, std::span(out).subspan(at, bytes));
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
