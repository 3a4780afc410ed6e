#include <mpfr.h>

#include <algorithm>
#include <cmath>
#include <numbers>

#include "sql/types/numeric.h"

// Exponentials, logarithms and powers. MPFR computes them; this file chooses the scale that
// PostgreSQL's result has, and a precision at which all of its digits are right.

namespace coterie::sql {
namespace {

using Kind = Numeric::Kind;
/// Digits beyond the result's scale. Rounding to these first recovers exact halves, which binary
/// fractions miss by a little.
constexpr int kGuard = 12;
/// e to more than these overflows, to less than their negation is zero.
constexpr double kExponentMax = 6000, kPowerExponentMax = 6020;

/// A binary floating-point number that is precise to so many decimal digits.
class BigFloat {
 public:
  BigFloat(const Numeric& value, int digits) {
    mpfr_init2(value_, (std::int64_t{digits} + std::int64_t{2} * kGuard) * 10 / 3);
    mpq_class exact(value.units, PowerOfTen(value.scale));
    exact.canonicalize();
    mpfr_set_q(value_, exact.get_mpq_t(), MPFR_RNDN);
  }
  ~BigFloat() {
    mpfr_clear(value_);
    mpfr_free_cache2(MPFR_FREE_LOCAL_CACHE);  // or each thread would keep the largest constants
  }
  BigFloat(const BigFloat&) = delete;
  BigFloat& operator=(const BigFloat&) = delete;

  BigFloat& Apply(int (*function)(mpfr_ptr, mpfr_srcptr, mpfr_rnd_t)) {
    function(value_, value_, MPFR_RNDN);
    return *this;
  }
  BigFloat& Apply(int (*function)(mpfr_ptr, mpfr_srcptr, mpfr_srcptr, mpfr_rnd_t),
                  const BigFloat& right) {
    function(value_, value_, right.value_, MPFR_RNDN);
    return *this;
  }

  double ToDouble() const { return mpfr_get_d(value_, MPFR_RNDN); }
  /// Requires: it is finite. Its value is lost.
  Numeric ToNumeric(int scale) {
    mpfr_mul_z(value_, value_, PowerOfTen(scale + kGuard).get_mpz_t(), MPFR_RNDN);
    mpz_class units;
    mpfr_get_z(units.get_mpz_t(), value_, MPFR_RNDN);
    return Rounded(Numeric(std::move(units), scale + kGuard), scale);
  }

 private:
  mpfr_t value_;
};

std::unexpected<SqlError> Overflow() {
  return Refuse(state::kOutOfRange, "value overflows numeric format");
}
int ResultScale(int digits_before, std::initializer_list<int> scales) {
  return std::clamp(std::max(kSignificantDigits - digits_before, std::max(scales)), 0,
                    kComputedScaleMax);
}

Numeric Absolute(Numeric value) {
  value.units = abs(value.units);
  return value;
}

/// About ln(|value|) * factor. Requires: `value` is not zero.
double RoughLogarithm(const Numeric& value, const Numeric& factor) {
  const Numeric from_one = Difference(Absolute(value), Numeric(1));
  const bool near_one = ExponentOf(from_one) < -1;
  return BigFloat(near_one ? from_one : Absolute(value), 0)
      .Apply(near_one ? mpfr_log1p : mpfr_log)
      .Apply(mpfr_mul, BigFloat(factor, 0))
      .ToDouble();
}

/// About where the first digit of ln(value) is. Near 1, ln(value) is about value - 1.
int ExponentOfLogarithm(const Numeric& value) {
  const Numeric distance = Absolute(Difference(value, Numeric(1)));
  if (CompareNumerics(distance, Numeric(mpz_class(1), 1)) <= 0) return ExponentOf(distance);
  return static_cast<int>(std::log10(std::fabs(RoughLogarithm(value, Numeric(1)))));
}

bool IsWhole(const Numeric& value) {
  return value.finite() && value.units % PowerOfTen(value.scale) == 0;
}

/// As POSIX has it where one of them is not finite; nothing if both are.
std::optional<Numeric> SpecialPower(const Numeric& base, const Numeric& exponent) {
  if (base.finite() && exponent.finite()) return std::nullopt;
  const int of_one = CompareNumerics(base, Numeric(1));
  if (exponent.is_zero() || of_one == 0) return Numeric(1);
  if (base.kind == Kind::kNan || exponent.kind == Kind::kNan) return Numeric(Kind::kNan);
  if (!exponent.finite()) {
    const int of_minus_one = CompareNumerics(base, Numeric(-1));
    if (of_minus_one == 0) return Numeric(1);
    const bool beyond_one = of_one > 0 || of_minus_one < 0;
    return beyond_one == (exponent.sign() > 0) ? Numeric(Kind::kInfinity) : Numeric(0);
  }
  if (exponent.sign() < 0) return Numeric(0);
  const mpz_class whole = Truncated(exponent, 0).units;
  const bool odd = mpz_odd_p(whole.get_mpz_t()) != 0;
  return Numeric(base.sign() < 0 && odd ? Kind::kMinusInfinity : Kind::kInfinity);
}

}  // namespace

SqlResult<Numeric> Exponential(const Numeric& value) {
  const double exponent = NumericToReal(value);
  if (exponent >= kExponentMax) return Overflow();
  if (exponent <= -kExponentMax) return Numeric(mpz_class(0), kComputedScaleMax);
  const auto weight = static_cast<int>(exponent * std::numbers::log10e);
  const int scale = ResultScale(weight, {value.scale});
  return BigFloat(value, std::max(weight, 0) + scale).Apply(mpfr_exp).ToNumeric(scale);
}

SqlResult<Numeric> NaturalLogarithm(const Numeric& value) {
  if (value.sign() < 0) {
    return Refuse(state::kBadLog, "cannot take logarithm of a negative number");
  }
  if (value.units == 0) return Refuse(state::kBadLog, "cannot take logarithm of zero");
  const int scale = ResultScale(ExponentOfLogarithm(value), {value.scale});
  return BigFloat(value, scale).Apply(mpfr_log).ToNumeric(scale);
}

SqlResult<Numeric> Logarithm(const Numeric& base, const Numeric& value) {
  if (base.kind == Kind::kNan || value.kind == Kind::kNan) return Numeric(Kind::kNan);
  if (base.sign() < 0 || value.sign() < 0) {
    return Refuse(state::kBadLog, "cannot take logarithm of a negative number");
  }
  if (base.is_zero() || value.is_zero()) {
    return Refuse(state::kBadLog, "cannot take logarithm of zero");
  }
  if (!base.finite()) return value.finite() ? Numeric(0) : Numeric(Kind::kNan);
  if (!value.finite()) return value;
  if (CompareNumerics(base, Numeric(1)) == 0) return DivisionByZero();
  const int of_base = ExponentOfLogarithm(base), weight = ExponentOfLogarithm(value) - of_base;
  const int scale = ResultScale(weight, {base.scale, value.scale});
  // The logarithm of a base near 1 loses as many digits as it has leading zeros.
  const int digits = scale + std::max(weight, 0) + std::abs(of_base);
  return BigFloat(value, digits)
      .Apply(mpfr_log)
      .Apply(mpfr_div, BigFloat(base, digits).Apply(mpfr_log))
      .ToNumeric(scale);
}

SqlResult<Numeric> Power(const Numeric& base, const Numeric& exponent) {
  const bool numbers = base.kind != Kind::kNan && exponent.kind != Kind::kNan;
  if (numbers && base.is_zero() && exponent.sign() < 0) {
    return Refuse(state::kBadPower, "zero raised to a negative power is undefined");
  }
  if (numbers && base.sign() < 0 && exponent.finite() && !IsWhole(exponent)) {
    return Refuse(state::kBadPower,
                  "a negative number raised to a non-integer power yields a complex result");
  }
  if (auto special = SpecialPower(base, exponent)) return std::move(*special);
  const bool whole = IsWhole(exponent) && Truncated(exponent, 0).units.fits_sint_p();
  const int whole_scale = ResultScale(0, {base.scale});
  if (base.is_zero()) {
    return Rounded(Numeric(exponent.is_zero() ? 1 : 0), whole ? whole_scale : kSignificantDigits);
  }
  const double logarithm = RoughLogarithm(base, exponent);
  const double limit = whole ? kWholeDigitsMax / std::numbers::log10e : kPowerExponentMax;
  if (logarithm > limit) return Overflow();
  if (logarithm < -kPowerExponentMax) {
    return Numeric(mpz_class(0), whole ? whole_scale : kComputedScaleMax);
  }
  // A power of ten must not fall short of its own weight by a rounding error.
  const auto weight = static_cast<int>(logarithm * std::numbers::log10e * (1 + 1e-15));
  const int scale = whole ? whole_scale : ResultScale(weight, {base.scale, exponent.scale});
  // The base's relative error is multiplied by the exponent.
  const int digits = std::max(weight, 0) + scale + std::max(ExponentOf(exponent), 0);
  return BigFloat(base, digits).Apply(mpfr_pow, BigFloat(exponent, digits)).ToNumeric(scale);
}

}  // namespace coterie::sql
