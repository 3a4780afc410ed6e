#include "cql/types/key.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>

#include "base/coding.h"
#include "cql/types/number.h"
#include "model/tables/keys.h"
#include "model/tables/token.h"

namespace coterie::cql {
namespace {

// The first byte of a key, or of a part of one.
constexpr char kEnd = 0x08;
constexpr char kNull = 0x10;
constexpr char kEmpty = 0x20;
constexpr char kPresent = 0x30;

constexpr char kNegative = 1;
constexpr char kZero = 2;
constexpr char kPositive = 3;

/// The bytes of a version 1 UUID from the most to the least significant part of its time.
constexpr std::array<std::size_t, 8> kTimeOrder = {6, 7, 4, 5, 0, 1, 2, 3};

void Invert(std::string& bytes, std::size_t from) {
  for (std::size_t i = from; i < bytes.size(); ++i) bytes[i] = static_cast<char>(~bytes[i]);
}

void FlipSign(char& byte) { byte = static_cast<char>(byte ^ 0x80); }

std::size_t FixedBytes(const Type& type) {
  switch (type.id) {
    case TypeId::kBoolean:
      return 1;
    case TypeId::kFloat:
    case TypeId::kDate:
      return 4;
    case TypeId::kDouble:
    case TypeId::kTime:
    case TypeId::kTimestamp:
      return 8;
    default:
      return type.integer_bytes();
  }
}

bool IsReal(const Type& type) { return type.id == TypeId::kFloat || type.id == TypeId::kDouble; }
bool IsSigned(const Type& type) {
  return type.integer_bytes() > 0 || type.id == TypeId::kTimestamp;
}

void AppendFixed(std::string& out, const Type& type, std::string_view bytes) {
  const std::size_t start = out.size();
  if (IsReal(type) && std::isnan(DecodeReal(bytes))) {
    out += bytes.size() == 4 ? EncodeFloat(std::numeric_limits<float>::quiet_NaN())
                             : EncodeDouble(std::numeric_limits<double>::quiet_NaN());
  } else if (type.id == TypeId::kBoolean) {
    out.push_back(bytes.front() != 0 ? 1 : 0);
  } else {
    out += bytes;
  }
  if (IsReal(type) && (out[start] & 0x80) != 0) {
    Invert(out, start);
  } else if (IsReal(type) || IsSigned(type)) {
    FlipSign(out[start]);
  }
}

std::string FlipHalves(std::string uuid) {
  for (std::size_t at = 0; at < uuid.size(); at += 8) FlipSign(uuid[at]);
  return uuid;
}

void AppendUuid(std::string& out, const Type& type, std::string_view bytes) {
  const int version = bytes[6] >> 4 & 0xf;
  out.push_back(static_cast<char>(version));
  for (std::size_t i = 0; i < 8; ++i) out.push_back(bytes[version == 1 ? kTimeOrder[i] : i]);
  for (const char byte : bytes.substr(8)) {
    out.push_back(byte);
    if (type.id == TypeId::kTimeuuid) FlipSign(out.back());
  }
}

// The sign, then the position of the first digit, then the digits without trailing zeros.
void AppendDecimal(std::string& out, const Decimal& number) {
  out.push_back(static_cast<char>(kZero + sgn(number.unscaled)));
  if (number.unscaled == 0) return;
  const std::size_t start = out.size();
  const std::string digits = mpz_class(abs(number.unscaled)).get_str();
  tables::PutOrdered(out, std::ssize(digits) - number.scale);
  out.append(digits, 0, digits.find_last_not_of('0') + 1).push_back('\0');
  if (number.unscaled < 0) Invert(out, start);
}

void AppendAscending(std::string& out, const Type& type, std::string_view bytes) {
  out.push_back(bytes.empty() ? kEmpty : kPresent);
  if (bytes.empty()) return;
  if (!type.is_scalar()) {
    Values parts = Split(type, bytes).value_or(Values());
    while (!parts.empty() && !parts.back()) parts.pop_back();
    for (std::size_t i = 0; i < parts.size(); ++i) {
      if (parts[i]) AppendAscending(out, PartType(type, i), *parts[i]);
      if (!parts[i]) out.push_back(kNull);
    }
    out.push_back(kEnd);
  } else if (FixedBytes(type) > 0) {
    AppendFixed(out, type, bytes);
  } else if (type.id == TypeId::kUuid || type.id == TypeId::kTimeuuid) {
    AppendUuid(out, type, bytes);
  } else if (type.id == TypeId::kVarint) {
    const std::string shortest = EncodeVarint(DecodeVarint(bytes));
    const std::int64_t size = std::ssize(shortest);
    AppendInteger(out, 0x800000 + ((shortest.front() & 0x80) != 0 ? -size : size), 3);
    out += shortest;
  } else if (type.id == TypeId::kDecimal) {
    AppendDecimal(out, DecodeDecimal(bytes));
  } else if (type.lexical_uuid) {
    tables::PutEscaped(out, FlipHalves(std::string(bytes)));
  } else {
    tables::PutEscaped(out, bytes);
  }
}

/// Pads with zeros if `in` is too short.
std::string Take(std::string_view& in, std::size_t size) {
  std::string bytes(in.substr(0, size));
  in.remove_prefix(bytes.size());
  bytes.resize(size);
  return bytes;
}

std::string TakeUuid(std::string_view& in, const Type& type) {
  const bool by_time = Take(in, 1).front() == 1;
  const std::string ordered = Take(in, 16);
  std::string bytes = ordered;
  for (std::size_t i = 0; i < 8; ++i) {
    if (by_time) bytes[kTimeOrder[i]] = ordered[i];
    if (type.id == TypeId::kTimeuuid) FlipSign(bytes[8 + i]);
  }
  return bytes;
}

std::string TakeDecimal(std::string_view& in) {
  const char sign = Take(in, 1).front();
  if (sign != kNegative && sign != kPositive) return EncodeDecimal({});
  std::string bytes = Take(in, 8);
  bytes += Take(in, std::min(in.find(sign == kNegative ? '\xff' : '\0'), in.size()) + 1);
  if (sign == kNegative) Invert(bytes, 0);
  bytes.pop_back();
  const std::string digits = bytes.substr(8);
  Decimal number = ParseDecimal(digits).value_or(Decimal());
  number.scale = std::ssize(digits) -
                 std::clamp<std::int64_t>(tables::LoadOrdered(bytes), INT32_MIN, INT32_MAX);
  // Integers of an ordinary size come back as such, and not as 1E+2.
  for (const bool small = number.scale > -64; small && number.scale < 0; ++number.scale) {
    number.unscaled *= 10;
  }
  if (sign == kNegative) number.unscaled = -number.unscaled;
  return EncodeDecimal(number);
}

Value TakeAscending(std::string_view& in, const Type& type) {
  const char marker = Take(in, 1).front();
  if (marker == kNull) return std::nullopt;
  if (marker != kPresent) return "";
  if (!type.is_scalar()) {
    Values parts;
    while (!in.empty() && in.front() != kEnd) {
      parts.push_back(TakeAscending(in, PartType(type, parts.size())));
    }
    Take(in, 1);
    if (type.has_fields()) parts.resize(type.parts.size());
    return Join(type, parts);
  }
  if (type.id == TypeId::kUuid || type.id == TypeId::kTimeuuid) return TakeUuid(in, type);
  if (type.id == TypeId::kDecimal) return TakeDecimal(in);
  if (type.id == TypeId::kVarint) {
    const std::int64_t size = (DecodeInteger(Take(in, 3)) & 0xffffff) - 0x800000;
    return Take(in, std::min<std::size_t>(std::abs(size), in.size()));
  }
  if (type.lexical_uuid) return FlipHalves(tables::GetEscaped(in).value_or(""));
  if (FixedBytes(type) == 0) return tables::GetEscaped(in).value_or("");
  std::string bytes = Take(in, FixedBytes(type));
  if (IsReal(type) && (bytes.front() & 0x80) == 0) {
    Invert(bytes, 0);
  } else if (IsReal(type) || IsSigned(type)) {
    FlipSign(bytes.front());
  }
  return bytes;
}

}  // namespace

void AppendKey(std::string& out, const Type& type, std::string_view bytes, bool descending) {
  const std::size_t start = out.size();
  AppendAscending(out, type, bytes);
  if (descending) Invert(out, start);
}

std::string KeyOf(const Type& type, std::string_view bytes, bool descending) {
  std::string key;
  AppendKey(key, type, bytes, descending);
  return key;
}

std::string TakeKey(std::string_view& in, const Type& type, bool descending) {
  if (!descending) return TakeAscending(in, type).value_or("");
  std::string inverted(in);
  Invert(inverted, 0);
  std::string_view rest = inverted;
  std::string value = TakeAscending(rest, type).value_or("");
  in.remove_prefix(in.size() - rest.size());
  return value;
}

int Compare(const Type& type, std::string_view a, std::string_view b) {
  if (type.is_text() || type.id == TypeId::kBlob) return a.compare(b);
  return KeyOf(type, a).compare(KeyOf(type, b));
}

std::string JoinPartitionKey(const std::vector<std::string>& values) {
  if (values.size() == 1) return values.front();
  std::string key;
  for (const std::string& value : values) {
    AppendInteger(key, std::ssize(value), 2);
    key.append(value).push_back('\0');
  }
  return key;
}

std::vector<std::string> SplitPartitionKey(std::string_view key, std::size_t columns) {
  if (columns == 1) return {std::string(key)};
  std::vector<std::string> values;
  while (values.size() < columns) {
    values.push_back(Take(key, static_cast<std::uint16_t>(DecodeInteger(Take(key, 2)))));
    Take(key, 1);
  }
  return values;
}

std::int64_t TokenOf(std::string_view partition_key) { return tables::TokenOf(partition_key); }

}  // namespace coterie::cql
