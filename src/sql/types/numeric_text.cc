#include <charconv>
#include <cmath>
#include <cstdio>

#include "sql/types/numeric.h"
#include "sql/types/reals.h"

namespace coterie::sql {
namespace {

std::unexpected<SqlError> Overflow() {
  return Refuse(state::kOutOfRange, "value overflows numeric format");
}

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

/// Takes digits and at most one point off the front of `text`; the digits go to `digits`.
int TakeDigits(std::string_view& text, std::string& digits) {
  int scale = 0;
  bool point = false;
  while (!text.empty() && (IsDigit(text.front()) || (text.front() == '.' && !point))) {
    if (text.front() == '.') {
      point = true;
    } else {
      digits += text.front();
      if (point) ++scale;
    }
    text.remove_prefix(1);
  }
  return scale;
}

SqlResult<Numeric> Build(const std::string& digits, int scale, std::int64_t exponent) {
  const std::size_t zeros = std::min(digits.find_first_not_of('0'), digits.size());
  const auto significant = static_cast<std::int64_t>(digits.size() - zeros);
  const std::int64_t new_scale = scale - exponent;
  if (new_scale > kScaleMax) return Overflow();
  if (significant == 0) {
    return Numeric(mpz_class(0), static_cast<std::int32_t>(std::max<std::int64_t>(0, new_scale)));
  }
  if (significant - new_scale > kWholeDigitsMax) return Overflow();
  Numeric value(mpz_class(digits, 10), static_cast<std::int32_t>(new_scale));
  if (new_scale < 0) {
    value.units *= PowerOfTen(static_cast<int>(-new_scale));
    value.scale = 0;
  }
  return value;
}

}  // namespace

SqlResult<Numeric> NumericFromText(std::string_view text) {
  std::string_view rest = Trimmed(text);
  if (IsWord(rest, "nan")) return Numeric(Numeric::Kind::kNan);
  const bool negative = rest.starts_with('-');
  if (negative || rest.starts_with('+')) rest.remove_prefix(1);
  if (IsWord(rest, "inf") || IsWord(rest, "infinity")) {
    return Numeric(negative ? Numeric::Kind::kMinusInfinity : Numeric::Kind::kInfinity);
  }
  std::string digits;
  const int scale = TakeDigits(rest, digits);
  if (digits.empty()) return BadText("numeric", text);
  std::int64_t exponent = 0;
  if (!rest.empty()) {
    if (rest.front() != 'e' && rest.front() != 'E') return BadText("numeric", text);
    rest.remove_prefix(1);
    if (rest.starts_with('+') && rest.size() > 1 && IsDigit(rest[1])) rest.remove_prefix(1);
    const auto read = std::from_chars(rest.data(), rest.data() + rest.size(), exponent);
    if (read.ec == std::errc::invalid_argument || read.ptr != rest.data() + rest.size()) {
      return BadText("numeric", text);
    }
    constexpr std::int64_t kExponentMax = INT32_MAX / 2;
    if (read.ec != std::errc{} || exponent >= kExponentMax || exponent <= -kExponentMax)
      return Overflow();
  }
  auto value = Build(digits, scale, exponent);
  if (value && negative) value->units = -value->units;
  return value;
}

std::string NumericToText(const Numeric& value) {
  if (value.kind == Numeric::Kind::kNan) return "NaN";
  if (!value.finite()) return value.sign() > 0 ? "Infinity" : "-Infinity";
  std::string digits = mpz_class(abs(value.units)).get_str();
  const auto scale = static_cast<std::size_t>(value.scale);
  if (digits.size() <= scale) digits.insert(0, scale + 1 - digits.size(), '0');
  if (scale > 0) digits.insert(digits.size() - scale, 1, '.');
  return value.units < 0 ? "-" + digits : digits;
}

Numeric Rounded(Numeric value, int scale) {
  if (!value.finite() || value.scale == scale) return value;
  if (scale > value.scale) {
    value.units *= PowerOfTen(scale - value.scale);
  } else {
    value.units = DivideRounded(value.units, PowerOfTen(value.scale - scale));
  }
  value.scale = scale;
  if (scale < 0) return Rounded(std::move(value), 0);
  return value;
}

Numeric Truncated(Numeric value, int scale) {
  if (!value.finite() || value.scale <= scale) return Rounded(std::move(value), scale);
  value.units /= PowerOfTen(value.scale - scale);
  value.scale = scale;
  return scale < 0 ? Rounded(std::move(value), 0) : value;
}

SqlResult<Numeric> ApplyNumericModifier(Numeric value, std::int32_t modifier) {
  if (modifier < 4 || value.kind == Numeric::Kind::kNan) return value;
  const int precision = ((modifier - 4) >> 16) & 0xffff;
  const int scale = (((modifier - 4) & 0x7ff) ^ 1024) - 1024;
  const auto refuse = [&](std::string why) -> std::unexpected<SqlError> {
    auto error = Refuse(state::kOutOfRange, "numeric field overflow");
    error.error().detail =
        fmt::format("A field with precision {}, scale {} {}", precision, scale, why);
    return error;
  };
  if (!value.finite()) return refuse("cannot hold an infinite value.");
  value = Rounded(std::move(value), scale);
  const int whole = precision - scale;
  if (value.units != 0 && ExponentOf(value) >= whole) {
    return refuse(fmt::format("must round to an absolute value less than {}{}.",
                              whole != 0 ? "10^" : "", whole != 0 ? whole : 1));
  }
  return value;
}

double NumericToReal(const Numeric& value) {
  if (value.kind == Numeric::Kind::kNan) return std::numeric_limits<double>::quiet_NaN();
  if (!value.finite()) return value.sign() * std::numeric_limits<double>::infinity();
  if (const auto real = RealFromText(NumericToText(value), false)) return *real;
  return ExponentOf(value) < 0 ? 0 : value.sign() * std::numeric_limits<double>::infinity();
}

Numeric NumericFromReal(double value, bool single) {
  if (std::isnan(value)) return Numeric(Numeric::Kind::kNan);
  if (std::isinf(value)) {
    return Numeric(value > 0 ? Numeric::Kind::kInfinity : Numeric::Kind::kMinusInfinity);
  }
  char buffer[40];
  const int size = std::snprintf(buffer, sizeof buffer, "%.*g", single ? 6 : 15, value);
  return NumericFromText({buffer, static_cast<std::size_t>(size)}).value();
}

template <class T>
SqlResult<Datum> NumericToInteger(const Numeric& value) {
  constexpr std::string_view kName = sizeof(T) == 2   ? "smallint"
                                     : sizeof(T) == 4 ? "integer"
                                                      : "bigint";
  if (!value.finite()) {
    const bool nan = value.kind == Numeric::Kind::kNan;
    return Refuse(state::kNotSupported,
                  fmt::format("cannot convert {} to {}", nan ? "NaN" : "infinity", kName));
  }
  const mpz_class whole = Rounded(value, 0).units;
  if (!whole.fits_slong_p()) return OutOfRange<T>();
  return Narrow<T>(whole.get_si());
}
template SqlResult<Datum> NumericToInteger<std::int16_t>(const Numeric&);
template SqlResult<Datum> NumericToInteger<std::int32_t>(const Numeric&);
template SqlResult<Datum> NumericToInteger<std::int64_t>(const Numeric&);

}  // namespace coterie::sql
