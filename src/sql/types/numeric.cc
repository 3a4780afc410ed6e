#include "sql/types/numeric.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>

#include "sql/types/numeric_total.h"

namespace coterie::sql {
namespace {

using Kind = Numeric::Kind;
using Wide = __int128;

enum : char { kPackedMinusInfinity, kPackedPositive, kPackedNegative, kPackedInfinity, kPackedNan };
constexpr std::size_t kHead = 3;

void PutHead(char kind, int scale, std::string& out) {
  out += kind;
  out += static_cast<char>(scale & 0xff);
  out += static_cast<char>(scale >> 8);
}
int ScaleAt(std::string_view packed) {
  return static_cast<std::uint8_t>(packed[1]) | static_cast<std::uint8_t>(packed[2]) << 8;
}

/// Both with the greater scale.
struct Aligned {
  Wide a, b;
  int scale;
};
std::optional<Aligned> AlignSmall(std::string_view a, std::string_view b) {
  const auto left = SmallNumericAt(a), right = SmallNumericAt(b);
  if (!left || !right) return std::nullopt;
  const int scale = std::max(left->scale, right->scale);
  return Aligned{UnitsAtScale(*left, scale), UnitsAtScale(*right, scale), scale};
}

mpz_class UnitsAt(const Numeric& value, int scale) {
  if (scale == value.scale) return value.units;
  return value.units * PowerOfTen(scale - value.scale);
}

/// Sums of what is not finite.
Numeric SpecialSum(Kind a, Kind b) {
  if (a == Kind::kNan || b == Kind::kNan) return Numeric(Kind::kNan);
  if (a == Kind::kFinite) return Numeric(b);
  if (b == Kind::kFinite || a == b) return Numeric(a);
  return Numeric(Kind::kNan);
}

Kind Opposite(Kind kind) {
  if (kind == Kind::kInfinity) return Kind::kMinusInfinity;
  return kind == Kind::kMinusInfinity ? Kind::kInfinity : kind;
}

}  // namespace

std::string PackUnits(__int128 units, int scale) {
  const auto magnitude = static_cast<unsigned __int128>(units < 0 ? -units : units);
  std::array<char, kHead + sizeof(magnitude)> bytes{units < 0 ? kPackedNegative : kPackedPositive,
                                                    static_cast<char>(scale & 0xff),
                                                    static_cast<char>(scale >> 8)};
  std::memcpy(bytes.data() + kHead, &magnitude, sizeof(magnitude));
  const auto high = static_cast<std::uint64_t>(magnitude >> 64);
  const int bits = high != 0 ? 128 - std::countl_zero(high)
                             : 64 - std::countl_zero(static_cast<std::uint64_t>(magnitude));
  return {bytes.data(), kHead + static_cast<std::size_t>((bits + 7) / 8)};
}

std::string Pack(const Numeric& value) {
  std::string out;
  if (!value.finite()) {
    PutHead(value.kind == Kind::kNan        ? kPackedNan
            : value.kind == Kind::kInfinity ? kPackedInfinity
                                            : kPackedMinusInfinity,
            0, out);
    return out;
  }
  PutHead(value.units < 0 ? kPackedNegative : kPackedPositive, value.scale, out);
  const std::size_t bytes =
      value.units == 0 ? 0 : (mpz_sizeinbase(value.units.get_mpz_t(), 2) + 7) / 8;
  out.resize(kHead + bytes);
  if (bytes > 0) {
    mpz_export(out.data() + kHead, nullptr, -1, 1, 0, 0, value.units.get_mpz_t());
  }
  return out;
}

Numeric Unpack(std::string_view packed) {
  switch (packed[0]) {
    case kPackedMinusInfinity:
      return Numeric(Kind::kMinusInfinity);
    case kPackedInfinity:
      return Numeric(Kind::kInfinity);
    case kPackedNan:
      return Numeric(Kind::kNan);
    default:
      break;
  }
  Numeric value;
  value.scale = ScaleAt(packed);
  mpz_import(value.units.get_mpz_t(), packed.size() - kHead, -1, 1, 0, 0, packed.data() + kHead);
  if (packed[0] == kPackedNegative) value.units = -value.units;
  return value;
}

bool IsPackedNumeric(std::string_view bytes) {
  return bytes.size() >= kHead && bytes[0] >= kPackedMinusInfinity && bytes[0] <= kPackedNan &&
         ScaleAt(bytes) <= kScaleMax && (bytes.size() == kHead || bytes.back() != 0);
}

SqlResult<Datum> ToDatum(Numeric value) {
  if (value.scale > kScaleMax) value = Rounded(std::move(value), kScaleMax);
  if (value.finite() && ExponentOf(value) >= kWholeDigitsMax) {
    return Refuse(state::kOutOfRange, "value overflows numeric format");
  }
  return Datum(Pack(value));
}

Datum NumericOf(std::int64_t value) { return Datum(PackUnits(value, 0)); }

void NumericTotal::AddSmall(std::int64_t units, int scale) {
  constexpr int kAlignedMax = 9;  // digits: the sum has room for 2^33 such numbers
  if (scale > scale_) {
    if (small_ != 0) rest_ = Value();
    small_ = 0;
    scale_ = scale;
  }
  if (scale_ - scale > kAlignedMax) {
    rest_ = Sum(rest_, Numeric(mpz_class(static_cast<long>(units)), scale));
  } else {
    small_ += Wide{units} * kSmallPowersOfTen[static_cast<std::size_t>(scale_ - scale)];
  }
}

void NumericTotal::Add(std::string_view packed) {
  if (const auto small = SmallNumericAt(packed)) return AddSmall(small->units, small->scale);
  rest_ = Sum(rest_, Unpack(packed));
}

void NumericTotal::Add(const NumericTotal& other) { rest_ = Sum(rest_, other.Value()); }

bool NumericTotal::is_small() const { return rest_.is_zero() && rest_.scale <= scale_; }

std::string NumericTotal::Packed() const {
  return is_small() ? PackUnits(small_, scale_) : Pack(Value());
}

Numeric NumericTotal::Value() const { return Sum(rest_, Unpack(PackUnits(small_, scale_))); }

mpz_class PowerOfTen(int exponent) {
  mpz_class power;
  mpz_ui_pow_ui(power.get_mpz_t(), 10, static_cast<unsigned long>(exponent));
  return power;
}

int ExponentOf(const Numeric& value) {
  if (value.units == 0) return 0;
  // One too many at times, never too few.
  auto digits = static_cast<int>(mpz_sizeinbase(value.units.get_mpz_t(), 10));
  if (mpz_cmpabs(value.units.get_mpz_t(), PowerOfTen(digits - 1).get_mpz_t()) < 0) --digits;
  return digits - value.scale - 1;
}

mpz_class DivideRounded(const mpz_class& dividend, const mpz_class& divisor) {
  mpz_class quotient, rest;
  mpz_tdiv_qr(quotient.get_mpz_t(), rest.get_mpz_t(), dividend.get_mpz_t(), divisor.get_mpz_t());
  if (mpz_cmpabs(mpz_class(rest * 2).get_mpz_t(), divisor.get_mpz_t()) >= 0) {
    quotient += sgn(dividend) * sgn(divisor) < 0 ? -1 : 1;
  }
  return quotient;
}

Numeric Sum(const Numeric& a, const Numeric& b) {
  if (!a.finite() || !b.finite()) return SpecialSum(a.kind, b.kind);
  const int scale = std::max(a.scale, b.scale);
  return {UnitsAt(a, scale) + UnitsAt(b, scale), scale};
}

Numeric Difference(const Numeric& a, const Numeric& b) {
  if (!a.finite() || !b.finite()) return SpecialSum(a.kind, Opposite(b.kind));
  const int scale = std::max(a.scale, b.scale);
  return {UnitsAt(a, scale) - UnitsAt(b, scale), scale};
}

Numeric Product(const Numeric& a, const Numeric& b) {
  if (a.finite() && b.finite()) return {a.units * b.units, a.scale + b.scale};
  if (a.kind == Kind::kNan || b.kind == Kind::kNan || a.is_zero() || b.is_zero()) {
    return Numeric(Kind::kNan);
  }
  return Numeric(a.sign() * b.sign() > 0 ? Kind::kInfinity : Kind::kMinusInfinity);
}

int CompareNumerics(const Numeric& a, const Numeric& b) {
  if (!a.finite() || !b.finite()) return static_cast<int>(a.kind) - static_cast<int>(b.kind);
  const int scale = std::max(a.scale, b.scale);
  return cmp(UnitsAt(a, scale), UnitsAt(b, scale));
}

int CompareNumerics(std::string_view a, std::string_view b) {
  if (const auto small = AlignSmall(a, b)) return small->a < small->b ? -1 : small->a > small->b;
  return CompareNumerics(Unpack(a), Unpack(b));
}

namespace functions {

COT_SQL(AddNumerics, "numeric_add") {
  if (const auto small = AlignSmall(a[0].text(), a[1].text())) {
    return Datum(PackUnits(small->a + small->b, small->scale));
  }
  return ToDatum(Sum(Unpack(a[0].text()), Unpack(a[1].text())));
}
COT_SQL(SubtractNumerics, "numeric_sub") {
  if (const auto small = AlignSmall(a[0].text(), a[1].text())) {
    return Datum(PackUnits(small->a - small->b, small->scale));
  }
  return ToDatum(Difference(Unpack(a[0].text()), Unpack(a[1].text())));
}
COT_SQL(MultiplyNumerics, "numeric_mul") {
  const auto left = SmallNumericAt(a[0].text()), right = SmallNumericAt(a[1].text());
  if (left && right) {
    return Datum(
        PackUnits(static_cast<Wide>(left->units) * right->units, left->scale + right->scale));
  }
  return ToDatum(Product(Unpack(a[0].text()), Unpack(a[1].text())));
}

}  // namespace functions
}  // namespace coterie::sql
