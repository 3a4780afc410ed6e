#include "sql/types/reals.h"

#include <cmath>
#include <numbers>

#include "sql/types/seeded_random.h"

namespace coterie::sql::functions {
namespace {

std::unexpected<SqlError> Overflow() {
  return Refuse(state::kOutOfRange, "value out of range: overflow");
}
std::unexpected<SqlError> Underflow() {
  return Refuse(state::kOutOfRange, "value out of range: underflow");
}

/// Infinity must come from infinity, and zero, if `may_vanish` is false, from zero.
template <class T>
SqlResult<Datum> Checked(double exact, bool infinite_argument, bool may_vanish) {
  const double result = static_cast<T>(exact);
  if (std::isinf(result) && !infinite_argument) return Overflow();
  if (result == 0 && !may_vanish) return Underflow();
  return Datum(result);
}
bool Infinite(Arguments a) { return std::isinf(a[0].real()) || std::isinf(a[1].real()); }

template <class T>
SqlResult<Datum> Multiply(Arguments a) {
  const double x = a[0].real(), y = a[1].real();
  return Checked<T>(static_cast<T>(x) * static_cast<T>(y), Infinite(a), x == 0 || y == 0);
}
template <class T>
SqlResult<Datum> Divide(Arguments a) {
  const double x = a[0].real(), y = a[1].real();
  if (y == 0 && !std::isnan(x)) return DivisionByZero();
  return Checked<T>(static_cast<T>(x) / static_cast<T>(y), std::isinf(x), x == 0 || std::isinf(y));
}

/// To an integer, halves to the even one.
template <class T>
SqlResult<Datum> Rounded(double value) {
  const double whole = std::rint(value);
  constexpr double kEnd = -static_cast<double>(std::numeric_limits<T>::min());
  if (!(whole >= -kEnd) || !(whole < kEnd)) return OutOfRange<T>();
  return Integer(static_cast<std::int64_t>(whole));
}

SqlResult<Datum> Power(double x, double y) {
  if (std::isnan(x)) return Datum(y == 0 ? 1.0 : x);
  if (std::isnan(y)) return Datum(x == 1 ? 1.0 : y);
  if (x == 0 && y < 0) {
    return Refuse(state::kBadPower, "zero raised to a negative power is undefined");
  }
  if (x < 0 && std::isfinite(y) && std::floor(y) != y) {
    return Refuse(state::kBadPower,
                  "a negative number raised to a non-integer power yields a complex result");
  }
  const double result = std::pow(x, y);
  if (std::isinf(x) || std::isinf(y)) return Datum(result);
  return Checked<double>(result, false, x == 0);
}

SqlResult<Datum> Logarithm(double value, double (*of)(double)) {
  if (value == 0) return Refuse(state::kBadLog, "cannot take logarithm of zero");
  if (value < 0) return Refuse(state::kBadLog, "cannot take logarithm of a negative number");
  return Datum(of(value));
}

SqlResult<Datum> OutOfDomain() { return Refuse(state::kOutOfRange, "input is out of range"); }

}  // namespace

COT_SQL(AddFloat4, "float4pl") {
  return Checked<float>(static_cast<float>(a[0].real()) + static_cast<float>(a[1].real()),
                        Infinite(a), true);
}
COT_SQL(AddFloat8, "float8pl float48pl float84pl") {
  return Checked<double>(a[0].real() + a[1].real(), Infinite(a), true);
}
COT_SQL(SubtractFloat4, "float4mi") {
  return Checked<float>(static_cast<float>(a[0].real()) - static_cast<float>(a[1].real()),
                        Infinite(a), true);
}
COT_SQL(SubtractFloat8, "float8mi float48mi float84mi") {
  return Checked<double>(a[0].real() - a[1].real(), Infinite(a), true);
}
COT_SQL(MultiplyFloat4, "float4mul") { return Multiply<float>(a); }
COT_SQL(MultiplyFloat8, "float8mul float48mul float84mul") { return Multiply<double>(a); }
COT_SQL(DivideFloat4, "float4div") { return Divide<float>(a); }
COT_SQL(DivideFloat8, "float8div float48div float84div") { return Divide<double>(a); }
COT_SQL(NegateReal, "float4um float8um") { return Datum(-a[0].real()); }
COT_SQL(SameReal, "float4up float8up ftod") { return a[0]; }
COT_SQL(AbsoluteReal, "float4abs float8abs") { return Datum(std::fabs(a[0].real())); }

COT_SQL(RealToInt2, "dtoi2 ftoi2") { return Rounded<std::int16_t>(a[0].real()); }
COT_SQL(RealToInt4, "dtoi4 ftoi4") { return Rounded<std::int32_t>(a[0].real()); }
COT_SQL(RealToInt8, "dtoi8 ftoi8") { return Rounded<std::int64_t>(a[0].real()); }
COT_SQL(IntegerToFloat8, "i2tod i4tod i8tod") { return Datum(static_cast<double>(a[0].integer())); }
COT_SQL(IntegerToFloat4, "i2tof i4tof i8tof") {
  return Datum(static_cast<double>(static_cast<float>(a[0].integer())));
}
COT_SQL(Float8ToFloat4, "dtof") {
  return Checked<float>(a[0].real(), std::isinf(a[0].real()), a[0].real() == 0);
}

COT_SQL(RoundReal, "dround") { return Datum(std::rint(a[0].real())); }
COT_SQL(TruncateReal, "dtrunc") { return Datum(std::trunc(a[0].real())); }
COT_SQL(CeilingReal, "dceil") { return Datum(std::ceil(a[0].real())); }
COT_SQL(FloorReal, "dfloor") { return Datum(std::floor(a[0].real())); }
COT_SQL(SignOfReal, "dsign") {
  const double x = a[0].real();
  return Datum(x > 0 ? 1.0 : x < 0 ? -1.0 : 0.0);
}
COT_SQL(SquareRootOfReal, "dsqrt") {
  if (a[0].real() < 0) {
    return Refuse(state::kBadPower, "cannot take square root of a negative number");
  }
  return Datum(std::sqrt(a[0].real()));
}
COT_SQL(CubeRoot, "dcbrt") { return Datum(std::cbrt(a[0].real())); }
COT_SQL(PowerOfReal, "dpow") { return Power(a[0].real(), a[1].real()); }
COT_SQL(ExponentialOfReal, "dexp") {
  const double x = a[0].real();
  return Checked<double>(std::exp(x), std::isinf(x), std::isinf(x));
}
COT_SQL(NaturalLogarithmOfReal, "dlog1") { return Logarithm(a[0].real(), std::log); }
COT_SQL(DecimalLogarithmOfReal, "dlog10") { return Logarithm(a[0].real(), std::log10); }

COT_SQL(Sine, "dsin") {
  return std::isinf(a[0].real()) ? OutOfDomain() : Datum(std::sin(a[0].real()));
}
COT_SQL(Cosine, "dcos") {
  return std::isinf(a[0].real()) ? OutOfDomain() : Datum(std::cos(a[0].real()));
}
COT_SQL(Tangent, "dtan") {
  return std::isinf(a[0].real()) ? OutOfDomain() : Datum(std::tan(a[0].real()));
}
COT_SQL(Cotangent, "dcot") {
  return std::isinf(a[0].real()) ? OutOfDomain() : Datum(1.0 / std::tan(a[0].real()));
}
COT_SQL(ArcSine, "dasin") {
  return std::fabs(a[0].real()) > 1 ? OutOfDomain() : Datum(std::asin(a[0].real()));
}
COT_SQL(ArcCosine, "dacos") {
  return std::fabs(a[0].real()) > 1 ? OutOfDomain() : Datum(std::acos(a[0].real()));
}
COT_SQL(ArcTangent, "datan") { return Datum(std::atan(a[0].real())); }
COT_SQL(ArcTangentOfTwo, "datan2") { return Datum(std::atan2(a[0].real(), a[1].real())); }
COT_SQL(HyperbolicSine, "dsinh") { return Datum(std::sinh(a[0].real())); }
COT_SQL(HyperbolicCosine, "dcosh") { return Datum(std::cosh(a[0].real())); }
COT_SQL(HyperbolicTangent, "dtanh") { return Datum(std::tanh(a[0].real())); }
COT_SQL(InverseHyperbolicSine, "dasinh") { return Datum(std::asinh(a[0].real())); }
COT_SQL(InverseHyperbolicCosine, "dacosh") {
  return a[0].real() < 1 ? OutOfDomain() : Datum(std::acosh(a[0].real()));
}
COT_SQL(InverseHyperbolicTangent, "datanh") {
  return std::fabs(a[0].real()) > 1 ? OutOfDomain() : Datum(std::atanh(a[0].real()));
}
COT_SQL(Degrees, "degrees") {
  return Checked<double>(a[0].real() / (std::numbers::pi / 180), std::isinf(a[0].real()), true);
}
COT_SQL(Radians, "radians") {
  return Checked<double>(a[0].real() * (std::numbers::pi / 180), true, a[0].real() == 0);
}
COT_SQL(Pi, "dpi") { return Datum(std::numbers::pi); }
COT_SQL(RandomReal, "drandom") {
  if (context.seeded != nullptr && context.seeded->is_seeded())
    return Datum(context.seeded->Next());
  return Datum(static_cast<double>(context.random() >> 11) * 0x1p-53);
}

COT_SQL(BucketOfReal, "width_bucket_float8") {
  const double value = a[0].real(), low = a[1].real(), high = a[2].real();
  const std::int64_t count = a[3].integer();
  if (count <= 0) return Refuse(state::kBucket, "count must be greater than zero");
  if (std::isnan(value) || std::isnan(low) || std::isnan(high)) {
    return Refuse(state::kBucket, "operand, lower bound, and upper bound cannot be NaN");
  }
  if (std::isinf(low) || std::isinf(high)) {
    return Refuse(state::kBucket, "lower and upper bounds must be finite");
  }
  if (low == high) return Refuse(state::kBucket, "lower bound cannot equal upper bound");
  const bool up = low < high;
  if (up ? value < low : value > low) return Integer(0);
  if (up ? value >= high : value <= high) {
    return count == INT32_MAX ? OutOfRange<std::int32_t>() : SqlResult<Datum>(Integer(count + 1));
  }
  const double part = std::isinf(high - low) ? (value / 2 - low / 2) / (high / 2 - low / 2)
                                             : (value - low) / (high - low);
  return Integer(std::min<std::int64_t>(
      count, static_cast<std::int64_t>(part * static_cast<double>(count)) + 1));
}

}  // namespace coterie::sql::functions
