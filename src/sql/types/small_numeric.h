#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

// Most numerics are short. They are computed as scaled integers, with the results that GMP gives.

namespace coterie::sql {

struct SmallNumeric {
  static constexpr int kScaleMax = 18;
  std::int64_t units;  ///< the value times 10^scale
  int scale;
};

inline constexpr auto kSmallPowersOfTen = [] {
  std::array<std::int64_t, SmallNumeric::kScaleMax + 1> powers{1};
  for (std::size_t i = 1; i < powers.size(); ++i) powers[i] = powers[i - 1] * 10;
  return powers;
}();

/// `packed`: as numeric.h lays it out. Nullopt: it is long, not finite, or no numeric.
inline std::optional<SmallNumeric> SmallNumericAt(std::string_view packed) {
  constexpr std::size_t kHeadBytes = 3;
  constexpr std::size_t kUnitBytesMax = 7;
  if (packed.size() - kHeadBytes > kUnitBytesMax) return std::nullopt;
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(packed.data());
  const bool finite = bytes[0] == 1 || bytes[0] == 2;
  if (!finite || bytes[1] > SmallNumeric::kScaleMax || bytes[2] != 0) return std::nullopt;
  std::int64_t units = 0;
  for (std::size_t i = packed.size(); i-- > kHeadBytes;) units = units << 8 | bytes[i];
  return SmallNumeric{.units = bytes[0] == 2 ? -units : units, .scale = bytes[1]};
}

/// The numeric `units` / 10^`scale`, packed.
std::string PackUnits(__int128 units, int scale);

/// Requires: `scale` is no less than the value's.
inline __int128 UnitsAtScale(SmallNumeric value, int scale) {
  return static_cast<__int128>(value.units) *
         kSmallPowersOfTen[static_cast<std::size_t>(scale - value.scale)];
}

inline int CompareSmall(SmallNumeric a, SmallNumeric b) {
  const int scale = std::max(a.scale, b.scale);
  const __int128 left = UnitsAtScale(a, scale);
  const __int128 right = UnitsAtScale(b, scale);
  return static_cast<int>(left > right) - static_cast<int>(left < right);
}

enum class Arithmetic : std::uint8_t { kNone, kAdd, kSubtract, kMultiply, kDivide, kModulo };

/// What the function with this OID does with two numerics, if CombineSmall can do the same.
inline Arithmetic NumericArithmeticOf(std::uint32_t function) {
  constexpr std::uint32_t kNumericAdd = 1724;
  constexpr std::uint32_t kNumericSub = 1725;
  constexpr std::uint32_t kNumericMul = 1726;
  if (function == kNumericAdd) return Arithmetic::kAdd;
  if (function == kNumericSub) return Arithmetic::kSubtract;
  return function == kNumericMul ? Arithmetic::kMultiply : Arithmetic::kNone;
}

/// A sum, difference or product; nullopt: it is not small.
inline std::optional<SmallNumeric> CombineSmall(Arithmetic arithmetic, SmallNumeric a,
                                                SmallNumeric b) {
  SmallNumeric out{.units = 0, .scale = a.scale + b.scale};
  if (arithmetic == Arithmetic::kMultiply) {
    const bool overflows = __builtin_mul_overflow(a.units, b.units, &out.units);
    if (overflows || out.scale > SmallNumeric::kScaleMax) return std::nullopt;
    return out;
  }
  out.scale = std::max(a.scale, b.scale);
  const __int128 right = UnitsAtScale(b, out.scale);
  const __int128 sum =
      UnitsAtScale(a, out.scale) + (arithmetic == Arithmetic::kAdd ? right : -right);
  out.units = static_cast<std::int64_t>(sum);
  if (out.units != sum) return std::nullopt;
  return out;
}

}  // namespace coterie::sql
