// BITFIELD: a string as integers of any width.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/kv.h"
#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

enum class Action : std::uint8_t { kGet, kSet, kAdd };
enum class Overflow : std::uint8_t { kWrap, kSaturate, kFail };

struct Field {
  Action action = Action::kGet;
  Overflow overflow = Overflow::kWrap;
  bool is_signed = false;
  unsigned bits = 0;
  std::uint64_t offset = 0;
  std::int64_t number = 0;  ///< to set or to add
};

/// What a field can hold, and what it holds: all its values are smaller than 2^64 in size.
using Wide = __int128;

Wide LeastOf(const Field& field) { return field.is_signed ? -(Wide{1} << (field.bits - 1)) : 0; }
Wide GreatestOf(const Field& field) {
  return (Wide{1} << (field.is_signed ? field.bits - 1 : field.bits)) - 1;
}

/// "i8", "u63".
bool ParseType(const Call& call, std::string_view text, Field& field) {
  const auto bits = text.empty() ? std::nullopt : ParseInteger(text.substr(1));
  const bool known = text.starts_with('i') || text.starts_with('u');
  field.is_signed = text.starts_with('i');
  if (known && bits && *bits >= 1 && *bits <= (field.is_signed ? 64 : 63)) {
    field.bits = static_cast<unsigned>(*bits);
    return true;
  }
  call.reply.Error(
      "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but "
      "i64 is.");
  return false;
}

/// "100", or "#3": so many fields further on.
bool ParseOffset(const Call& call, std::string_view text, Field& field) {
  constexpr std::int64_t kBytesMax = 512 * 1024 * 1024;
  const bool counted = text.starts_with('#');
  auto offset = ParseInteger(text.substr(counted ? 1 : 0));
  const bool fits =
      offset && (!counted || !__builtin_mul_overflow(*offset, std::int64_t{field.bits}, &*offset));
  if (!fits || *offset < 0 || *offset / 8 >= kBytesMax) {
    call.reply.Error("ERR bit offset is not an integer or out of range");
    return false;
  }
  field.offset = static_cast<std::uint64_t>(*offset);
  return true;
}

bool ParseOverflow(const Call& call, std::string_view word, Overflow& overflow) {
  if (IsWord(word, "wrap")) {
    overflow = Overflow::kWrap;
  } else if (IsWord(word, "sat")) {
    overflow = Overflow::kSaturate;
  } else if (IsWord(word, "fail")) {
    overflow = Overflow::kFail;
  } else {
    return call.reply.Error("ERR Invalid OVERFLOW type specified"), false;
  }
  return true;
}

/// nullopt with the error written.
std::optional<std::vector<Field>> Parse(const Call& call) {
  std::vector<Field> fields;
  Overflow overflow = Overflow::kWrap;
  for (std::size_t i = 2; i < call.size(); ++i) {
    const std::size_t more = call.size() - i - 1;
    if (more >= 1 && IsWord(call[i], "overflow")) {
      if (!ParseOverflow(call, call[++i], overflow)) return std::nullopt;
      continue;
    }
    Field field{.overflow = overflow};
    if (more >= 3 && IsWord(call[i], "set")) {
      field.action = Action::kSet;
    } else if (more >= 3 && IsWord(call[i], "incrby")) {
      field.action = Action::kAdd;
    } else if (more < 2 || !IsWord(call[i], "get")) {
      return call.SyntaxError(), std::nullopt;
    }
    if (!ParseType(call, call[i + 1], field) || !ParseOffset(call, call[i + 2], field)) {
      return std::nullopt;
    }
    i += 2;
    if (field.action != Action::kGet) {
      const auto number = ParseInteger(call[++i]);
      if (!number) return call.NotInteger(), std::nullopt;
      field.number = *number;
    }
    fields.push_back(field);
  }
  return fields;
}

std::uint64_t BitsOf(std::string_view value, const Field& field) {
  std::uint64_t bits = 0;
  for (std::uint64_t at = field.offset; at < field.offset + field.bits; ++at) {
    const auto byte = at / 8 < value.size() ? static_cast<unsigned char>(value[at / 8]) : 0u;
    bits = bits << 1 | (byte >> (7 - at % 8) & 1);
  }
  return bits;
}

Wide Read(std::string_view value, const Field& field) {
  const Wide bits = BitsOf(value, field);
  return bits > GreatestOf(field) ? bits - (Wide{1} << field.bits) : bits;
}

void Write(std::string& value, const Field& field, Wide number) {
  const auto bits = static_cast<std::uint64_t>(number);
  for (unsigned i = 0; i < field.bits; ++i) {
    const std::uint64_t at = field.offset + i;
    const unsigned mask = 1u << (7 - at % 8);
    const bool set = (bits >> (field.bits - 1 - i) & 1) != 0;
    const auto byte = static_cast<unsigned char>(value[at / 8]);
    value[at / 8] = static_cast<char>(set ? byte | mask : byte & ~mask);
  }
}

/// What the field will hold; nullopt: it does not fit, and nothing is to happen.
std::optional<Wide> Fit(const Field& field, Wide number) {
  const Wide least = LeastOf(field), greatest = GreatestOf(field);
  if (number >= least && number <= greatest) return number;
  if (field.overflow == Overflow::kFail) return std::nullopt;
  if (field.overflow == Overflow::kSaturate) return number < least ? least : greatest;
  const Wide size = Wide{1} << field.bits;
  const Wide rest = ((number % size) + size) % size;
  return rest > greatest ? rest - size : rest;
}

void BitField(const Call& call) {
  const auto fields = Parse(call);
  if (!fields) return;
  std::uint64_t end = 0;  // in bits, of what is written
  for (const Field& field : *fields) {
    if (field.action != Action::kGet) end = std::max(end, field.offset + field.bits);
  }
  if (end > 0 && call.command.id == CommandId::kBitfieldRo) {
    return call.reply.Error("ERR BITFIELD_RO only supports the GET subcommand");
  }
  const auto& object = call.view.Find(call[1]);
  if (!call.Accepts(object, ObjectType::kString)) return;
  if (end / 8 >= call.view.string_bytes_max()) {
    return call.reply.Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  }
  std::string value = object.value;
  value.resize(std::max<std::size_t>(value.size(), (end + 7) / 8));
  call.reply.Array(fields->size());
  for (const Field& field : *fields) {
    const Wide old = Read(value, field);
    if (field.action == Action::kGet) {
      call.reply.Integer(static_cast<std::int64_t>(old));
      continue;
    }
    const bool adds = field.action == Action::kAdd;
    // What is set to an unsigned field is taken as its 64 bits.
    const Wide given = field.is_signed || adds ? Wide{field.number}
                                               : Wide{static_cast<std::uint64_t>(field.number)};
    const auto number = Fit(field, adds ? old + given : given);
    if (!number) {
      call.reply.Null();
      continue;
    }
    call.reply.Integer(static_cast<std::int64_t>(adds ? *number : old));
    Write(value, field, *number);
  }
  if (end == 0 || value == object.value) return;
  call.view.PutString(call[1], std::move(value), object.expires_at_ms);
}

}  // namespace

Handler BitFieldHandler(CommandId id) {
  return id == CommandId::kBitfield || id == CommandId::kBitfieldRo ? BitField : nullptr;
}

}  // namespace coterie::redis::ordered
