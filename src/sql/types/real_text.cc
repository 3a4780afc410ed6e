#include <gmpxx.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "base/user_text.h"
#include "sql/types/reals.h"

namespace coterie::sql {
namespace {

/// Where a number begins to be written with an exponent.
constexpr int kPlainSingle = 6, kPlainDouble = 15;

/// Whether a decimal lies in the middle between a number and the next one.
bool IsHalfway(const std::string& decimal, double value, bool single) {
  const auto next = [&](double to) -> long double {
    return single ? std::nextafter(static_cast<float>(value), static_cast<float>(to))
                  : std::nextafter(value, to);
  };
  const long double read = std::strtold(decimal.c_str(), nullptr);
  const long double above = (value + next(HUGE_VAL)) / 2, below = (value + next(-HUGE_VAL)) / 2;
  if (read != above && read != below) return false;
  // That was rounded; this is not: `middle` is whole * 2^power.
  int power = 0;
  const long double part = std::frexp(read == above ? above : below, &power);
  mpz_class whole(static_cast<long>(std::ldexp(part, 62)));
  power -= 62;
  const std::size_t e = decimal.find('e');
  std::string digits = decimal.substr(0, e);
  int exponent = std::atoi(decimal.c_str() + e + 1);
  if (const std::size_t point = digits.find('.'); point != std::string::npos) {
    exponent -= static_cast<int>(digits.size() - point) - 1;
    digits.erase(point, 1);
  }
  mpz_class units(digits, 10), ten;
  mpz_ui_pow_ui(ten.get_mpz_t(), 10, static_cast<unsigned long>(std::abs(exponent)));
  (exponent > 0 ? units : whole) *= ten;
  (power > 0 ? whole : units) <<= static_cast<unsigned>(std::abs(power));
  return units == whole;
}

/// The fewest digits from which the number comes back, and not only by rounding halves to the even.
std::string ShortestScientific(double value, bool single) {
  char buffer[40];
  const auto end =
      single ? std::to_chars(buffer, std::end(buffer), static_cast<float>(value),
                             std::chars_format::scientific)
             : std::to_chars(buffer, std::end(buffer), value, std::chars_format::scientific);
  std::string text(buffer, end.ptr);
  for (int digits = 1; value != 0 && digits < 17 && IsHalfway(text, value, single); ++digits) {
    std::snprintf(buffer, sizeof buffer, "%.*e", digits, value);
    const double back = std::strtod(buffer, nullptr);
    if ((single ? static_cast<double>(static_cast<float>(back)) : back) == value) text = buffer;
  }
  return text;
}

std::string Shortest(double value, bool single) {
  const std::string text = ShortestScientific(value, single);
  const std::size_t e = text.find('e');
  const int exponent = std::atoi(text.c_str() + e + 1);
  if (exponent < -4 || exponent >= (single ? kPlainSingle : kPlainDouble)) {
    return text;
  }
  const bool negative = text.front() == '-';
  std::string digits;
  for (const char c : text.substr(0, e)) {
    if (c >= '0' && c <= '9') digits += c;
  }
  std::string out = negative ? "-" : "";
  if (exponent < 0) {
    return out + "0." + std::string(static_cast<std::size_t>(-exponent - 1), '0') + digits;
  }
  const std::size_t whole = static_cast<std::size_t>(exponent) + 1;
  if (digits.size() <= whole) return out + digits + std::string(whole - digits.size(), '0');
  return out + digits.substr(0, whole) + "." + digits.substr(whole);
}

}  // namespace

std::string RealToText(double value, bool single, int extra_digits) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  if (extra_digits > 0) return Shortest(value, single);
  const int digits = std::max(1, (single ? kPlainSingle : kPlainDouble) + extra_digits);
  char buffer[40];
  const int size = std::snprintf(buffer, sizeof buffer, "%.*g", digits, value);
  return std::string(buffer, static_cast<std::size_t>(size));
}

std::string_view Trimmed(std::string_view text) { return user_text::Trimmed(text, " \t\n\r\v\f"); }

bool IsWord(std::string_view text, std::string_view lower) {
  return std::ranges::equal(text, lower, [](char a, char b) {
    return (a >= 'A' && a <= 'Z' ? static_cast<char>(a + 32) : a) == b;
  });
}

SqlResult<double> RealFromText(std::string_view text, bool single) {
  const std::string_view type = single ? "real" : "double precision";
  std::string_view number = Trimmed(text);
  const bool negative = number.starts_with('-');
  if (negative || number.starts_with('+')) number.remove_prefix(1);
  if (number.empty()) return BadText(type, text);
  double value = 0;
  if (IsWord(number, "nan")) {
    value = std::numeric_limits<double>::quiet_NaN();
  } else if (IsWord(number, "inf") || IsWord(number, "infinity")) {
    value = std::numeric_limits<double>::infinity();
  } else {
    if (number.front() != '.' && (number.front() < '0' || number.front() > '9')) {
      return BadText(type, text);
    }
    const char* const end = number.data() + number.size();
    float narrow = 0;
    const auto read = single ? std::from_chars(number.data(), end, narrow)
                             : std::from_chars(number.data(), end, value);
    if (read.ptr != end || read.ec == std::errc::invalid_argument) return BadText(type, text);
    if (read.ec == std::errc::result_out_of_range) {
      return Refuse(state::kOutOfRange,
                    fmt::format("\"{}\" is out of range for type {}", Trimmed(text), type));
    }
    if (single) value = narrow;
  }
  return negative ? -value : value;
}

}  // namespace coterie::sql
