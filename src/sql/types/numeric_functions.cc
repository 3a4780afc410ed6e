#include <algorithm>

#include "sql/types/numeric.h"
#include "sql/types/reals.h"

namespace coterie::sql {

using Kind = Numeric::Kind;

LeadingDigit LeadingDigitOf(const Numeric& value) {
  if (value.units == 0) return {0, 0};
  const int exponent = ExponentOf(value);
  const int weight = exponent >= 0 ? exponent / 4 : -((3 - exponent) / 4);
  const int digits = exponent - 4 * weight + 1;
  // The units have exponent + scale + 1 digits, of which the first few are wanted.
  const int cut = exponent + value.scale + 1 - digits;
  const mpz_class first = cut >= 0 ? mpz_class(abs(value.units) / PowerOfTen(cut))
                                   : mpz_class(abs(value.units) * PowerOfTen(-cut));
  return {static_cast<int>(first.get_si()), weight};
}

namespace {

int BoundedScale(int scale) { return std::clamp(scale, 0, kComputedScaleMax); }

/// What a division, or a remainder, is where not both are finite; nothing if they are.
std::optional<SqlResult<Numeric>> SpecialQuotient(const Numeric& a, const Numeric& b) {
  if (a.kind == Kind::kNan || b.kind == Kind::kNan) return Numeric(Kind::kNan);
  if (b.is_zero()) return DivisionByZero();
  if (a.finite() && b.finite()) return std::nullopt;
  if (!a.finite() && !b.finite()) return Numeric(Kind::kNan);
  if (!b.finite()) return Numeric(0);
  return Numeric(a.sign() * b.sign() > 0 ? Kind::kInfinity : Kind::kMinusInfinity);
}

mpz_class UnitsAt(const Numeric& value, int scale) {
  return value.units * PowerOfTen(scale - value.scale);
}

Datum Packed(const Numeric& value) { return Datum(Pack(value)); }
SqlResult<Datum> Packed(SqlResult<Numeric> value) {
  if (!value) return std::unexpected(std::move(value.error()));
  return ToDatum(std::move(*value));
}
Numeric At(Arguments a, std::size_t i) { return Unpack(a[i].text()); }

}  // namespace

int ScaleOfQuotient(const Numeric& a, const Numeric& b) {
  const LeadingDigit dividend = LeadingDigitOf(a), divisor = LeadingDigitOf(b);
  int weight = dividend.weight - divisor.weight;
  if (dividend.digit <= divisor.digit) --weight;
  return BoundedScale(std::max({kSignificantDigits - weight * 4, a.scale, b.scale}));
}

SqlResult<Numeric> Quotient(const Numeric& a, const Numeric& b) {
  if (auto special = SpecialQuotient(a, b)) return std::move(*special);
  const int scale = ScaleOfQuotient(a, b);
  const int shift = scale - a.scale + b.scale;
  if (shift >= 0) return Numeric(DivideRounded(a.units * PowerOfTen(shift), b.units), scale);
  return Numeric(DivideRounded(a.units, b.units * PowerOfTen(-shift)), scale);
}

Numeric SquareRoot(const Numeric& value, int scale) {
  // Two digits more than wanted: what follows them cannot turn a half.
  const int shift = 2 * (scale + 1) - value.scale;
  const mpz_class square = shift >= 0 ? mpz_class(value.units * PowerOfTen(shift))
                                      : mpz_class(value.units / PowerOfTen(-shift));
  return Rounded(Numeric(sqrt(square), scale + 1), scale);
}

SqlResult<Numeric> SquareRoot(const Numeric& value) {
  if (value.kind == Kind::kNan) return value;
  if (value.sign() < 0) {
    return Refuse(state::kBadPower, "cannot take square root of a negative number");
  }
  if (!value.finite()) return value;
  const int weight = 2 * LeadingDigitOf(value).weight + 1;
  return SquareRoot(value, BoundedScale(std::max(kSignificantDigits - weight, value.scale)));
}

namespace functions {

COT_SQL(DivideNumerics, "numeric_div") { return Packed(Quotient(At(a, 0), At(a, 1))); }
COT_SQL(DivideNumericsTruncated, "numeric_div_trunc") {
  const Numeric x = At(a, 0), y = At(a, 1);
  if (auto special = SpecialQuotient(x, y)) return Packed(std::move(*special));
  const int scale = std::max(x.scale, y.scale);
  return ToDatum(Numeric(UnitsAt(x, scale) / UnitsAt(y, scale), 0));
}
COT_SQL(ModuloNumerics, "numeric_mod") {
  const Numeric x = At(a, 0), y = At(a, 1);
  if (auto special = SpecialQuotient(x, y)) {
    if (!*special) return Packed(std::move(*special));
    return Packed(x.finite() && y.kind != Kind::kNan ? x : Numeric(Kind::kNan));
  }
  const int scale = std::max(x.scale, y.scale);
  return Packed(Numeric(UnitsAt(x, scale) % UnitsAt(y, scale), scale));
}

COT_SQL(AbsoluteNumeric, "numeric_abs") {
  Numeric x = At(a, 0);
  if (x.kind == Kind::kMinusInfinity) x.kind = Kind::kInfinity;
  x.units = abs(x.units);
  return Packed(x);
}
COT_SQL(NegateNumeric, "numeric_uminus") {
  return Packed(Difference(Numeric(mpz_class(0), 0), At(a, 0)));
}
COT_SQL(SameNumeric, "numeric_uplus") { return a[0]; }
COT_SQL(SignOfNumeric, "numeric_sign") {
  const Numeric x = At(a, 0);
  return x.kind == Kind::kNan ? a[0] : NumericOf(x.sign());
}

// Digits to round to are bounded, so that what is computed is.
constexpr std::int64_t kRoundedMin = -kWholeDigitsMax - 1, kRoundedMax = kScaleMax;
COT_SQL(RoundNumeric, "numeric_round") {
  const auto scale = std::clamp(a[1].integer(), kRoundedMin, kRoundedMax);
  return ToDatum(Rounded(At(a, 0), static_cast<int>(scale)));
}
COT_SQL(RoundNumericToWhole, "1708") { return ToDatum(Rounded(At(a, 0), 0)); }
COT_SQL(TruncateNumeric, "numeric_trunc") {
  const auto scale = std::clamp(a[1].integer(), kRoundedMin, kRoundedMax);
  return ToDatum(Truncated(At(a, 0), static_cast<int>(scale)));
}
COT_SQL(TruncateNumericToWhole, "1710") { return ToDatum(Truncated(At(a, 0), 0)); }
COT_SQL(CeilingNumeric, "numeric_ceil") {
  const Numeric x = At(a, 0);
  if (!x.finite()) return a[0];
  Numeric whole;
  mpz_cdiv_q(whole.units.get_mpz_t(), x.units.get_mpz_t(), PowerOfTen(x.scale).get_mpz_t());
  return ToDatum(std::move(whole));
}
COT_SQL(FloorNumeric, "numeric_floor") {
  const Numeric x = At(a, 0);
  if (!x.finite()) return a[0];
  Numeric whole;
  mpz_fdiv_q(whole.units.get_mpz_t(), x.units.get_mpz_t(), PowerOfTen(x.scale).get_mpz_t());
  return ToDatum(std::move(whole));
}

COT_SQL(SquareRootOfNumeric, "numeric_sqrt") { return Packed(SquareRoot(At(a, 0))); }
COT_SQL(ExponentialOfNumeric, "numeric_exp") {
  const Numeric x = At(a, 0);
  if (!x.finite()) return x.kind == Kind::kMinusInfinity ? NumericOf(0) : a[0];
  return Packed(Exponential(x));
}
COT_SQL(NaturalLogarithmOfNumeric, "numeric_ln") {
  const Numeric x = At(a, 0);
  if (!x.finite() && x.kind != Kind::kMinusInfinity) return a[0];
  return Packed(NaturalLogarithm(x));
}
COT_SQL(LogarithmOfNumeric, "numeric_log") { return Packed(Logarithm(At(a, 0), At(a, 1))); }
COT_SQL(DecimalLogarithmOfNumeric, "1741 1481") { return Packed(Logarithm(Numeric(10), At(a, 0))); }
COT_SQL(PowerOfNumeric, "numeric_power") { return Packed(Power(At(a, 0), At(a, 1))); }

COT_SQL(Factorial, "numeric_fac") {
  if (a[0].integer() < 0) {
    return Refuse(state::kOutOfRange, "factorial of a negative number is undefined");
  }
  constexpr std::int64_t kFactorialMax = 32177;
  if (a[0].integer() > kFactorialMax) {
    return Refuse(state::kOutOfRange, "value overflows numeric format");
  }
  return ToDatum(Numeric(factorial(mpz_class(static_cast<long>(a[0].integer()))), 0));
}
COT_SQL(GcdNumeric, "numeric_gcd") {
  const Numeric x = At(a, 0), y = At(a, 1);
  if (!x.finite() || !y.finite()) return Packed(Numeric(Kind::kNan));
  const int scale = std::max(x.scale, y.scale);
  return Packed(Numeric(gcd(UnitsAt(x, scale), UnitsAt(y, scale)), scale));
}
COT_SQL(LcmNumeric, "numeric_lcm") {
  const Numeric x = At(a, 0), y = At(a, 1);
  if (!x.finite() || !y.finite()) return Packed(Numeric(Kind::kNan));
  const int scale = std::max(x.scale, y.scale);
  return ToDatum(Numeric(lcm(UnitsAt(x, scale), UnitsAt(y, scale)), scale));
}

COT_SQL(ScaleOfNumeric, "numeric_scale") {
  const Numeric x = At(a, 0);
  return x.finite() ? Integer(x.scale) : Datum();
}
namespace {
Numeric Trim(Numeric x) {
  if (x.units == 0) return Rounded(std::move(x), 0);
  mpz_class rest;
  const auto zeros = mpz_remove(rest.get_mpz_t(), x.units.get_mpz_t(), mpz_class(10).get_mpz_t());
  return Truncated(x, std::max(x.scale - static_cast<int>(zeros), 0));
}
}  // namespace
COT_SQL(LeastScaleOfNumeric, "numeric_min_scale") {
  const Numeric x = At(a, 0);
  return x.finite() ? Integer(x.units == 0 ? 0 : Trim(x).scale) : Datum();
}
COT_SQL(TrimScale, "numeric_trim_scale") { return Packed(Trim(At(a, 0))); }

COT_SQL(IntegerToNumeric, "int2_numeric int4_numeric int8_numeric") {
  return NumericOf(a[0].integer());
}
COT_SQL(Float4ToNumeric, "float4_numeric") { return ToDatum(NumericFromReal(a[0].real(), true)); }
COT_SQL(Float8ToNumeric, "float8_numeric") { return ToDatum(NumericFromReal(a[0].real(), false)); }
COT_SQL(NumericToInt2, "numeric_int2") { return NumericToInteger<std::int16_t>(At(a, 0)); }
COT_SQL(NumericToInt4, "numeric_int4") { return NumericToInteger<std::int32_t>(At(a, 0)); }
COT_SQL(NumericToInt8, "numeric_int8") { return NumericToInteger<std::int64_t>(At(a, 0)); }
COT_SQL(NumericToFloat4, "numeric_float4") {
  const auto real = RealFromText(NumericToText(At(a, 0)), true);
  return real ? SqlResult<Datum>(Datum(*real)) : std::unexpected(real.error());
}
COT_SQL(NumericToFloat8, "numeric_float8") {
  const auto real = RealFromText(NumericToText(At(a, 0)), false);
  return real ? SqlResult<Datum>(Datum(*real)) : std::unexpected(real.error());
}

COT_SQL(BucketOfNumeric, "width_bucket_numeric") {
  const Numeric value = At(a, 0), low = At(a, 1), high = At(a, 2);
  const std::int64_t count = a[3].integer();
  if (count <= 0) return Refuse(state::kBucket, "count must be greater than zero");
  if (value.kind == Kind::kNan || low.kind == Kind::kNan || high.kind == Kind::kNan) {
    return Refuse(state::kBucket, "operand, lower bound, and upper bound cannot be NaN");
  }
  if (!low.finite() || !high.finite()) {
    return Refuse(state::kBucket, "lower and upper bounds must be finite");
  }
  const int direction = CompareNumerics(high, low);
  if (direction == 0) {
    return Refuse(state::kBucket, "lower bound cannot equal upper bound");
  }
  if (CompareNumerics(value, low) * direction < 0) return Integer(0);
  if (CompareNumerics(value, high) * direction >= 0) return Narrow<std::int32_t>(count + 1);
  const Numeric part = Product(Difference(value, low), Numeric(count)), all = Difference(high, low);
  const int scale = std::max(part.scale, all.scale);
  return Integer(mpz_class(UnitsAt(part, scale) / UnitsAt(all, scale)).get_si() + 1);
}

}  // namespace functions
}  // namespace coterie::sql
