#include "cql/types/value.h"

#include <algorithm>
#include <bit>
#include <map>
#include <utility>

#include "base/contains.h"
#include "base/utf8.h"
#include "cql/types/key.h"
#include "cql/types/number.h"

namespace coterie::cql {
namespace {

/// The leading one bits of the first byte count the bytes that follow.
void AppendUnsignedVint(std::string& out, std::uint64_t bits) {
  const std::size_t extra = std::min<std::size_t>((std::bit_width(bits | 1) - 1) / 7, 8);
  const std::uint64_t first = extra == 8 ? 0 : bits >> 8 * extra;
  out.push_back(static_cast<char>(first | (0xff00U >> extra)));
  AppendInteger(out, static_cast<std::int64_t>(bits), extra);
}

std::optional<std::uint64_t> TakeUnsignedVint(std::string_view& in) {
  if (in.empty()) return std::nullopt;
  const auto first = static_cast<std::uint8_t>(in.front());
  const auto extra = static_cast<std::size_t>(std::countl_one(first));
  if (in.size() <= extra) return std::nullopt;
  std::uint64_t bits = first & (0xffU >> extra);
  for (const char byte : in.substr(1, extra)) bits = bits << 8 | static_cast<std::uint8_t>(byte);
  in.remove_prefix(extra + 1);
  return bits;
}

// Signed ones are zig-zag encoded.
void AppendVint(std::string& out, std::int64_t number) {
  AppendUnsignedVint(
      out, (static_cast<std::uint64_t>(number) << 1) ^ static_cast<std::uint64_t>(number >> 63));
}

std::optional<std::int64_t> TakeVint(std::string_view& in) {
  return TakeUnsignedVint(in).transform(
      [](std::uint64_t bits) { return static_cast<std::int64_t>((bits >> 1) ^ (0 - (bits & 1))); });
}

/// The size of a vector's elements, if they are written without it; else 0.
std::uint64_t ElementBytes(const Type& vector) {
  using enum TypeId;
  const Type& element = vector.parts.front();
  const TypeId id = element.id;
  if (id == kVector)
    return std::min<std::uint64_t>(element.dimension * ElementBytes(element), UINT32_MAX);
  if (id == kUuid || id == kTimeuuid || element.lexical_uuid) return 16;
  return id == kBigint || id == kDouble || id == kTimestamp ? 8
         : id == kInt || id == kFloat                       ? 4
         : id == kBoolean                                   ? 1
                                                            : 0;
}

std::optional<Values> SplitVector(const Type& type, std::string_view bytes) {
  const std::uint64_t fixed = ElementBytes(type);
  Values parts;
  while (parts.size() < type.dimension) {
    const std::optional<std::uint64_t> size = fixed > 0 ? fixed : TakeUnsignedVint(bytes);
    if (!size || *size > bytes.size()) return std::nullopt;
    parts.emplace_back(bytes.substr(0, *size));
    bytes.remove_prefix(*size);
  }
  return bytes.empty() ? std::optional(std::move(parts)) : std::nullopt;
}

bool IsValidScalar(const Type& type, std::string_view bytes) {
  const std::size_t size = bytes.size();
  switch (type.id) {
    case TypeId::kAscii:
      return std::ranges::all_of(bytes, [](char c) { return (c & 0x80) == 0; });
    case TypeId::kText:
      return utf8::IsValid(bytes);
    case TypeId::kBigint:
    case TypeId::kCounter:
    case TypeId::kDouble:
    case TypeId::kTimestamp:
      return size == 8 || size == 0;
    case TypeId::kInt:
    case TypeId::kFloat:
      return size == 4 || size == 0;
    case TypeId::kBoolean:
      return size <= 1;
    case TypeId::kSmallint:
    case TypeId::kTinyint:
      return size == type.integer_bytes();
    case TypeId::kDate:
      return size == 4;
    case TypeId::kTime:
      return size == 8;
    case TypeId::kUuid:
      return size == 16 || size == 0;
    case TypeId::kTimeuuid:
      return size == 0 || (size == 16 && (bytes[6] & 0xf0) == 0x10);
    case TypeId::kInet:
      return size == 0 || size == 4 || size == 16;
    case TypeId::kDecimal:
      return size == 0 || (size > 4 && size <= 4 + kNumberBytesMax);
    case TypeId::kVarint:
      return size <= kNumberBytesMax;
    case TypeId::kDuration:
      return DecodeDuration(bytes).has_value();
    default:
      return !type.lexical_uuid || size == 16 || size == 0;
  }
}

}  // namespace

void AppendInteger(std::string& out, std::int64_t number, std::size_t bytes) {
  while (bytes-- > 0) out.push_back(static_cast<char>(number >> 8 * bytes));
}

std::string EncodeInteger(std::int64_t number, std::size_t bytes) {
  std::string out;
  AppendInteger(out, number, bytes);
  return out;
}

std::int64_t DecodeInteger(std::string_view bytes) {
  std::uint64_t bits = !bytes.empty() && (bytes.front() & 0x80) != 0 ? UINT64_MAX : 0;
  for (const char byte : bytes) bits = bits << 8 | static_cast<std::uint8_t>(byte);
  return static_cast<std::int64_t>(bits);
}

std::string EncodeDouble(double number) {
  return EncodeInteger(std::bit_cast<std::int64_t>(number), 8);
}

std::string EncodeFloat(float number) {
  return EncodeInteger(std::bit_cast<std::int32_t>(number), 4);
}

double DecodeReal(std::string_view bytes) {
  const std::int64_t bits = DecodeInteger(bytes);
  return bytes.size() == 4 ? std::bit_cast<float>(static_cast<std::int32_t>(bits))
                           : std::bit_cast<double>(bits);
}

std::string EncodeDuration(const CqlDuration& duration) {
  std::string out;
  for (const std::int64_t part : {duration.months, duration.days, duration.nanoseconds}) {
    AppendVint(out, part);
  }
  return out;
}

std::optional<CqlDuration> DecodeDuration(std::string_view bytes) {
  const auto months = TakeVint(bytes);
  const auto days = TakeVint(bytes);
  const auto nanoseconds = TakeVint(bytes);
  if (!months || !days || !nanoseconds || !bytes.empty() || !std::in_range<std::int32_t>(*months) ||
      !std::in_range<std::int32_t>(*days)) {
    return std::nullopt;
  }
  const auto [least, greatest] = std::minmax({*months, *days, *nanoseconds});
  if (least < 0 && greatest > 0) return std::nullopt;
  return CqlDuration{*months, *days, *nanoseconds};
}

std::optional<Values> Split(const Type& type, std::string_view bytes) {
  if (type.id == TypeId::kVector) return SplitVector(type, bytes);
  const auto take_length = [&bytes]() -> std::optional<std::int64_t> {
    if (bytes.size() < 4) return std::nullopt;
    const std::int64_t length = DecodeInteger(bytes.substr(0, 4));
    bytes.remove_prefix(4);
    return length;
  };
  std::size_t count = type.parts.size();
  if (type.is_collection()) {
    const std::optional<std::int64_t> elements = take_length();
    if (!elements || *elements < 0) return std::nullopt;
    count *= static_cast<std::size_t>(*elements);
  }
  Values parts;
  // A tuple may end early, and so may a value that was written before its type got more fields.
  while (parts.size() < count && (type.is_collection() || !bytes.empty())) {
    const std::optional<std::int64_t> length = take_length();
    if (!length || *length > std::ssize(bytes)) return std::nullopt;
    parts.emplace_back();
    if (*length < 0) continue;
    parts.back() = bytes.substr(0, *length);
    bytes.remove_prefix(*length);
  }
  if (!bytes.empty()) return std::nullopt;
  parts.resize(count);
  return parts;
}

std::string Join(const Type& type, const Values& parts) {
  std::string bytes;
  if (type.is_collection()) AppendInteger(bytes, std::ssize(parts) / std::ssize(type.parts), 4);
  for (const Value& part : parts) {
    if (type.id != TypeId::kVector) {
      AppendInteger(bytes, part ? std::ssize(*part) : -1, 4);
    } else if (ElementBytes(type) == 0) {
      AppendUnsignedVint(bytes, part ? part->size() : 0);
    }
    if (part) bytes += *part;
  }
  return bytes;
}

const Type& PartType(const Type& type, std::size_t index) {
  return type.parts[index % type.parts.size()];
}

std::string JoinSorted(const Type& type, Values parts) {
  if (type.id != TypeId::kSet && type.id != TypeId::kMap) return Join(type, parts);
  const std::size_t width = type.parts.size();
  std::map<std::string, std::size_t> order;
  for (std::size_t i = 0; i < parts.size(); i += width) {
    const auto entry = order.try_emplace(KeyOf(type.parts.front(), *parts[i]), i).first;
    if (width == 2) parts[entry->second + 1].swap(parts[i + 1]);  // the last value of a key counts
  }
  Values sorted;
  for (const auto& [key, first] : order) {
    for (std::size_t i = first; i < first + width; ++i) sorted.push_back(std::move(parts[i]));
  }
  return Join(type, sorted);
}

CqlResult<std::string> JoinChecked(const Type& type, Values parts) {
  if (type.forbids_nulls() && RangeContains(parts, Value()))
    return Invalid("null is not supported inside collections");
  const bool is_vector = type.id == TypeId::kVector;
  if (is_vector && (parts.size() != type.dimension ||
                    (ElementBytes(type) > 0 && RangeContains(parts, Value(""))))) {
    return Invalid("A {} needs {} values", ToText(type), type.dimension);
  }
  return JoinSorted(type, std::move(parts));
}

CqlResult<std::string> Normalize(const Type& type, std::string bytes) {
  if (type.is_scalar()) {
    if (IsValidScalar(type, bytes)) return bytes;
    return Invalid("A value of {} bytes is not a valid {}", bytes.size(), ToText(type));
  }
  if (bytes.empty() && type.has_fields()) return bytes;
  std::optional<Values> parts = Split(type, bytes);
  if (!parts) return Invalid("Malformed value of type {}", ToText(type));
  for (std::size_t i = 0; i < parts->size(); ++i) {
    Value& part = (*parts)[i];
    if (!part) continue;
    COT_ASSIGN(*part, Normalize(PartType(type, i), std::move(*part)));
  }
  if (type.id == TypeId::kVector) return bytes;  // as in Cassandra, its sets keep their order
  return JoinChecked(type, std::move(*parts));
}

}  // namespace coterie::cql
