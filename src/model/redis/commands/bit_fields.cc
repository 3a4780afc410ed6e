// BITFIELD: a string as integers of any width.
#include <algorithm>
#include <map>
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

/// The string at words[1] with the changes of one command, which are written together.
class FieldBytes {
 public:
  explicit FieldBytes(const Call& call) : call_(call) {}

  Wide Get(const Field& field) const { return Read(Around(field), Within(field)); }
  void Set(const Field& field, Wide number) {
    const std::string before = Around(field);
    std::string after = before;
    Write(after, Within(field), number);
    for (std::size_t i = 0; i < after.size(); ++i) {
      if (after[i] != before[i]) changed_[(field.offset / 8) + i] = after[i];
    }
  }
  /// The string has at least `length` bytes afterwards.
  void Store(std::size_t length) {
    if (length > call_.view.LengthOf(call_[1])) changed_.try_emplace(length - 1, '\0');
    std::vector<std::pair<std::size_t, std::string>> runs;
    for (const auto& [at, byte] : changed_) {
      if (runs.empty() || runs.back().first + runs.back().second.size() != at) {
        runs.emplace_back(at, "");
      }
      runs.back().second += byte;
    }
    std::vector<StringPatch> patches;
    patches.reserve(runs.size());
    for (const auto& [at, bytes] : runs) patches.push_back({.offset = at, .bytes = bytes});
    if (!patches.empty()) call_.view.Patch(call_[1], patches);
  }

 private:
  static Field Within(Field field) {
    field.offset %= 8;
    return field;
  }
  /// The bytes that the field lies in.
  std::string Around(const Field& field) const {
    const std::size_t first = field.offset / 8;
    const std::size_t size = ((field.offset % 8) + field.bits + 7) / 8;
    std::string bytes = call_.view.PartOf(call_[1], first, size);
    bytes.resize(size);
    for (auto at = changed_.lower_bound(first); at != changed_.end() && at->first < first + size;
         ++at) {
      bytes[at->first - first] = at->second;
    }
    return bytes;
  }

  const Call& call_;
  std::map<std::size_t, char> changed_;
};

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
  FieldBytes bytes(call);
  call.reply.Array(fields->size());
  for (const Field& field : *fields) {
    const Wide old = bytes.Get(field);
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
    bytes.Set(field, *number);
  }
  bytes.Store((end + 7) / 8);
}

}  // namespace

Handler BitFieldHandler(CommandId id) {
  return id == CommandId::kBitfield || id == CommandId::kBitfieldRo ? BitField : nullptr;
}

}  // namespace coterie::redis::ordered
