#include "sql/types/hashing/value_hash.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <limits>
#include <string>
#include <string_view>

#include "sql/types/calls.h"
#include "sql/types/enums.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/forms.h"
#include "sql/types/function.h"
#include "sql/types/names.h"
#include "sql/types/numeric.h"
#include "sql/types/times.h"
#include "sql/types/type.h"
#include "sql/types/type_methods.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

namespace {

constexpr std::uint32_t kLookup3Start = 0x9E3779B9U + 3923095U;

/// The three words of Bob Jenkins's lookup3 hash.
struct Lookup3State {
  std::array<std::uint32_t, 3> words;

  void Mix() {
    std::size_t at = 0;
    for (const int bits : {4, 6, 8, 16, 19, 4}) {
      std::uint32_t& previous = words[(at + 2) % 3];
      words[at] = (words[at] - previous) ^ std::rotl(previous, bits);
      at = (at + 1) % 3;
      previous += words[at];
    }
  }

  std::uint64_t Finish() {
    std::size_t at = 2;
    for (const int bits : {14, 11, 25, 16, 4, 14, 24}) {
      const std::uint32_t previous = words[(at + 2) % 3];
      words[at] = (words[at] ^ previous) - std::rotl(previous, bits);
      at = (at + 1) % 3;
    }
    return (std::uint64_t{words[1]} << 32U) | words[2];
  }

  /// In a last, partial block the third word leaves its lowest byte free.
  void Add(std::string_view block) {
    for (std::size_t i = 0; i < block.size(); ++i) {
      const std::size_t at = i >= 8 && block.size() < 12 ? i + 1 : i;
      words[at / 4] += std::uint32_t{static_cast<unsigned char>(block[i])} << (8 * (at % 4));
    }
  }
};

void AppendLowBytes(std::uint64_t value, std::size_t count, std::string* out) {
  for (std::size_t i = 0; i < count; ++i) *out += static_cast<char>(value >> (8 * i));
}

std::uint64_t SeededHashOfWord(std::uint64_t value, std::size_t bytes, std::uint64_t seed) {
  std::string all;
  AppendLowBytes(value, bytes, &all);
  return PostgresHashOfBytes(all, seed);
}

/// Equal integers of all widths have the same hash.
std::uint64_t SeededHashOfInteger(std::int64_t value, std::uint64_t seed) {
  const auto bits = static_cast<std::uint64_t>(value);
  return SeededHashOfWord(bits ^ ((value >= 0 ? bits : ~bits) >> 32U), 4, seed);
}

/// Of its digits in base 10,000 without the zeros at both ends, and the place of the first.
std::uint64_t SeededHashOfNumeric(const Numeric& value, std::uint64_t seed) {
  if (!value.finite()) return seed;
  if (value.is_zero()) return seed - 1;
  std::string digits = mpz_class(abs(value.units)).get_str();
  const int padding = (4 - (value.scale % 4)) % 4;
  digits.append(static_cast<std::size_t>(padding), '0');
  digits.insert(0, (4 - (digits.size() % 4)) % 4, '0');
  const std::int64_t weight = (std::ssize(digits) / 4) - ((value.scale + padding) / 4) - 1;
  while (digits.ends_with("0000")) digits.resize(digits.size() - 4);
  std::string bytes;
  for (std::size_t at = 0; at < digits.size(); at += 4) {
    std::uint64_t group = 0;
    for (std::size_t i = at; i < at + 4; ++i)
      group = (10 * group) + static_cast<std::uint64_t>(digits[i] - '0');
    AppendLowBytes(group, 2, &bytes);
  }
  return PostgresHashOfBytes(bytes, seed) ^ static_cast<std::uint64_t>(weight);
}

std::uint64_t SeededHashOfCustom(Oid type, std::string_view value, std::uint64_t seed) {
  if (type == type_oid::kCitext) return PostgresHashOfBytes(SortKeyOf(type, value), seed);
  if (type != type_oid::kPgLsn) return PostgresHashOfBytes(value, seed);
  std::uint64_t position = 0;
  for (const char byte : value) position = (position << 8U) | static_cast<unsigned char>(byte);
  return SeededHashOfInteger(static_cast<std::int64_t>(position), seed);
}

}  // namespace

std::uint64_t PostgresHashOfBytes(std::string_view bytes, std::uint64_t seed) {
  const std::uint32_t start = kLookup3Start + static_cast<std::uint32_t>(bytes.size());
  Lookup3State state{{start + static_cast<std::uint32_t>(seed >> 32U),
                      start + static_cast<std::uint32_t>(seed), start}};
  if (seed != 0) state.Mix();
  for (; bytes.size() >= 12; bytes.remove_prefix(12)) {
    state.Add(bytes.substr(0, 12));
    state.Mix();
  }
  state.Add(bytes);
  return state.Finish();
}

bool HasPostgresHash(Oid type) {
  constexpr Oid kCustom[] = {type_oid::kCidr,    type_oid::kCitext,   type_oid::kInet,
                             type_oid::kMacaddr, type_oid::kMacaddr8, type_oid::kPgLsn};
  const Form form = FormOf(type);
  if (form == Form::kArray) return HasPostgresHash(ElementOf(type));
  if (form == Form::kCustom) return std::ranges::count(kCustom, RepresentationOf(type)) > 0;
  return form != Form::kJsonb && form != Form::kRecord && form != Form::kUnordered &&
         RepresentationOf(type) != type_oid::kMoney;
}

std::uint64_t PostgresHashOf(Oid type, const Datum& value, std::uint64_t seed) {
  switch (FormOf(type)) {
    case Form::kBoolean:
      return SeededHashOfInteger(value.boolean() ? 1 : 0, seed);
    case Form::kInteger:
    case Form::kByte:
      return SeededHashOfInteger(value.integer(), seed);
    case Form::kReal: {
      if (value.real() == 0) return seed;
      const double real =
          std::isnan(value.real()) ? std::numeric_limits<double>::quiet_NaN() : value.real();
      return SeededHashOfWord(std::bit_cast<std::uint64_t>(real), 8, seed);
    }
    case Form::kPaddedText:
      return PostgresHashOfBytes(WithoutBlanks(value.text()), seed);
    case Form::kNumeric:
      return SeededHashOfNumeric(Unpack(value.text()), seed);
    case Form::kInterval:
      return SeededHashOfInteger(static_cast<std::int64_t>(SpanOf(value.interval())), seed);
    case Form::kTimetz: {
      const Timetz time = UnpackTimetz(value.text());
      return SeededHashOfInteger(time.time, seed) ^ SeededHashOfInteger(time.west, seed);
    }
    case Form::kArray: {
      std::uint64_t hash = 1;
      for (const Datum& element : value.array().elements)
        hash =
            (31 * hash) + (element.is_null() ? 0 : PostgresHashOf(ElementOf(type), element, seed));
      return hash;
    }
    case Form::kCustom:
      return SeededHashOfCustom(RepresentationOf(type), value.text(), seed);
    default:
      return PostgresHashOfBytes(IsEnum(type) ? EnumLabel(value.text()) : value.text(), seed);
  }
}

namespace functions {

COT_SQL(HashTo32Bits,
        "hashbpchar hashchar hashfloat4 hashfloat8 hashinet hashint2 hashint4 hashint8 hashmacaddr "
        "hashmacaddr8 hashname hashoid hashtext hash_numeric interval_hash time_hash "
        "timestamp_hash timetz_hash uuid_hash") {
  return Integer(static_cast<std::int32_t>(PostgresHashOf(types[0], a[0], 0)));
}

COT_SQL(HashTo64Bits,
        "hashbpcharextended hashcharextended hashfloat4extended hashfloat8extended "
        "hashinetextended hashint2extended hashint4extended hashint8extended hashmacaddrextended "
        "hashmacaddr8extended hashnameextended hashoidextended hashtextextended "
        "hash_numeric_extended interval_hash_extended time_hash_extended timestamp_hash_extended "
        "timetz_hash_extended uuid_hash_extended") {
  const auto seed = static_cast<std::uint64_t>(a[1].integer());
  return Integer(static_cast<std::int64_t>(PostgresHashOf(types[0], a[0], seed)));
}

}  // namespace functions
}  // namespace coterie::sql
