#include "sql/catalog/partition_hash.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <limits>
#include <string>
#include <string_view>

#include "sql/types/enums.h"
#include "sql/types/forms.h"
#include "sql/types/function.h"
#include "sql/types/names.h"
#include "sql/types/numeric.h"
#include "sql/types/times.h"
#include "sql/types/type.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

namespace {

// These constants decide where stored rows are, so they can never change.
constexpr std::uint64_t kPartitionSeed = 0x7A5B22367996DCFDU;
constexpr std::uint64_t kCombiningOffset = 0x49A0F4DD15E5A8E3U;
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

std::uint64_t SeededHashOfBytes(std::string_view bytes) {
  const std::uint32_t start = kLookup3Start + static_cast<std::uint32_t>(bytes.size());
  Lookup3State state{{start + static_cast<std::uint32_t>(kPartitionSeed >> 32U),
                      start + static_cast<std::uint32_t>(kPartitionSeed), start}};
  state.Mix();
  for (; bytes.size() >= 12; bytes.remove_prefix(12)) {
    state.Add(bytes.substr(0, 12));
    state.Mix();
  }
  state.Add(bytes);
  return state.Finish();
}

void AppendLowBytes(std::uint64_t value, std::size_t count, std::string* out) {
  for (std::size_t i = 0; i < count; ++i) *out += static_cast<char>(value >> (8 * i));
}

std::uint64_t SeededHashOfWord(std::uint64_t value, std::size_t bytes) {
  std::string all;
  AppendLowBytes(value, bytes, &all);
  return SeededHashOfBytes(all);
}

/// Equal integers of all widths have the same hash.
std::uint64_t SeededHashOfInteger(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  return SeededHashOfWord(bits ^ ((value >= 0 ? bits : ~bits) >> 32U), 4);
}

/// Of its digits in base 10,000 without the zeros at both ends, and the place of the first.
std::uint64_t SeededHashOfNumeric(const Numeric& value) {
  if (!value.finite()) return kPartitionSeed;
  if (value.is_zero()) return kPartitionSeed - 1;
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
  return SeededHashOfBytes(bytes) ^ static_cast<std::uint64_t>(weight);
}

std::uint64_t SeededHashOfValue(Oid type, const Datum& value) {
  switch (FormOf(type)) {
    case Form::kBoolean:
      return SeededHashOfInteger(value.boolean() ? 1 : 0);
    case Form::kInteger:
    case Form::kByte:
      return SeededHashOfInteger(value.integer());
    case Form::kReal: {
      if (value.real() == 0) return kPartitionSeed;
      const double real =
          std::isnan(value.real()) ? std::numeric_limits<double>::quiet_NaN() : value.real();
      return SeededHashOfWord(std::bit_cast<std::uint64_t>(real), 8);
    }
    case Form::kPaddedText:
      return SeededHashOfBytes(WithoutBlanks(value.text()));
    case Form::kNumeric:
      return SeededHashOfNumeric(Unpack(value.text()));
    case Form::kInterval:
      return SeededHashOfInteger(static_cast<std::int64_t>(SpanOf(value.interval())));
    case Form::kTimetz: {
      const Timetz time = UnpackTimetz(value.text());
      return SeededHashOfInteger(time.time) ^ SeededHashOfInteger(time.west);
    }
    case Form::kArray: {
      std::uint64_t hash = 1;
      for (const Datum& element : value.array().elements)
        hash = (31 * hash) + (element.is_null() ? 0 : SeededHashOfValue(ElementOf(type), element));
      return hash;
    }
    default:
      return SeededHashOfBytes(IsEnum(type) ? EnumLabel(value.text()) : value.text());
  }
}

}  // namespace

bool IsHashPartitionable(Oid type) {
  const Form form = FormOf(type);
  if (form == Form::kArray) return IsHashPartitionable(ElementOf(type));
  return form != Form::kJsonb && form != Form::kRecord && form != Form::kUnordered;
}

std::uint64_t PartitionHash(std::span<const Oid> types, std::span<const Datum> values) {
  std::uint64_t hash = 0;
  for (std::size_t i = 0; i < types.size(); ++i) {
    if (values[i].is_null()) continue;
    hash ^=
        SeededHashOfValue(types[i], values[i]) + kCombiningOffset + (hash << 54U) + (hash >> 7U);
  }
  return hash;
}

}  // namespace coterie::sql
