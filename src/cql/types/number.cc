#include "cql/types/number.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

#include "cql/types/value.h"

namespace coterie::cql {
namespace {

/// Aligning scales that differ by more would take too long.
constexpr std::int64_t kShiftMax = 100'000;
constexpr std::int64_t kQuotientDigits = 32;
constexpr std::int64_t kQuotientScaleMax = 1000;

std::unexpected<CqlError> ArithmeticFailure(char operation, std::string_view why) {
  auto error = Refuse(Code::kFunctionFailure, "The operation '{}' failed: {}", operation, why);
  error.error().subject = operation;
  return error;
}

mpz_class PowerOfTen(std::int64_t exponent) {
  mpz_class power;
  mpz_ui_pow_ui(power.get_mpz_t(), 10, static_cast<unsigned long>(exponent));
  return power;
}

std::int64_t CountDigits(const mpz_class& number) {
  return std::ssize(mpz_class(abs(number)).get_str());
}

bool IsReal(const Type& type) { return type.id == TypeId::kFloat || type.id == TypeId::kDouble; }

std::string EncodeReal(const Type& type, double number) {
  return type.id == TypeId::kFloat ? EncodeFloat(static_cast<float>(number)) : EncodeDouble(number);
}

/// The lowest bytes of `number`, as Java's narrowing conversions take them.
std::string Wrap(const mpz_class& number, const Type& type) {
  std::string bytes = EncodeVarint(number);
  if (type.id == TypeId::kVarint) return bytes;
  const std::size_t kept = std::min(bytes.size(), type.integer_bytes());
  return EncodeInteger(DecodeInteger(bytes.substr(bytes.size() - kept)), type.integer_bytes());
}

CqlResult<Decimal> DivideDecimals(const Decimal& a, const Decimal& b) {
  const std::int64_t first_digit =
      (CountDigits(a.unscaled) - a.scale) - (CountDigits(b.unscaled) - b.scale);
  const std::int64_t scale =
      std::min(kQuotientScaleMax,
               std::max({kQuotientDigits - first_digit, a.scale, b.scale, kQuotientDigits}));
  const std::int64_t shift = scale - a.scale + b.scale;
  if (std::abs(shift) > kShiftMax) return ArithmeticFailure('/', "the result is too large");
  const mpz_class dividend = a.unscaled * PowerOfTen(std::max<std::int64_t>(shift, 0));
  const mpz_class divisor = b.unscaled * PowerOfTen(std::max<std::int64_t>(-shift, 0));
  Decimal quotient{(2 * abs(dividend) + abs(divisor)) / (2 * abs(divisor)), scale};
  quotient.unscaled *= sgn(dividend) * sgn(divisor);
  if (quotient.unscaled == 0) return Decimal();
  quotient.scale -= static_cast<std::int64_t>(mpz_remove(
      quotient.unscaled.get_mpz_t(), quotient.unscaled.get_mpz_t(), mpz_class(10).get_mpz_t()));
  return quotient;
}

CqlResult<Decimal> CalculateDecimals(char operation, Decimal a, Decimal b) {
  if (operation == '*') return Decimal{a.unscaled * b.unscaled, a.scale + b.scale};
  if ((operation == '/' || operation == '%') && b.unscaled == 0) {
    return ArithmeticFailure(operation, "division by zero");
  }
  if (operation == '/') return DivideDecimals(a, b);
  const std::int64_t scale = std::max(a.scale, b.scale);
  if (scale - std::min(a.scale, b.scale) > kShiftMax) {
    return ArithmeticFailure(operation, "the result is too large");
  }
  a.unscaled *= PowerOfTen(scale - a.scale);
  b.unscaled *= PowerOfTen(scale - b.scale);
  if (operation == '%') return Decimal{a.unscaled % b.unscaled, scale};
  if (operation == '-') b.unscaled = -b.unscaled;
  return Decimal{a.unscaled + b.unscaled, scale};
}

template <class Real>
Real CalculateReals(char operation, Real a, Real b) {
  if (operation == '+') return a + b;
  if (operation == '-') return a - b;
  if (operation == '*') return a * b;
  return operation == '/' ? a / b : std::fmod(a, b);
}

}  // namespace

mpz_class DecodeVarint(std::string_view bytes) {
  mpz_class number;
  if (bytes.empty()) return number;
  mpz_import(number.get_mpz_t(), bytes.size(), 1, 1, 1, 0, bytes.data());
  if ((bytes.front() & 0x80) != 0) number -= mpz_class(1) << 8 * bytes.size();
  return number;
}

std::string EncodeVarint(const mpz_class& number) {
  const bool negative = number < 0;
  const mpz_class bits = negative ? mpz_class(-number - 1) : number;
  std::string bytes(bits == 0 ? 1 : mpz_sizeinbase(bits.get_mpz_t(), 2) / 8 + 1, '\0');
  const std::size_t used = bits == 0 ? 0 : mpz_sizeinbase(bits.get_mpz_t(), 256);
  mpz_export(bytes.data() + bytes.size() - used, nullptr, 1, 1, 1, 0, bits.get_mpz_t());
  if (negative) {
    for (char& byte : bytes) byte = static_cast<char>(~byte);
  }
  return bytes;
}

Decimal DecodeDecimal(std::string_view bytes) {
  return {DecodeVarint(bytes.substr(4)), DecodeInteger(bytes.substr(0, 4))};
}

std::string EncodeDecimal(const Decimal& number) {
  return EncodeInteger(number.scale, 4) + EncodeVarint(number.unscaled);
}

std::optional<Decimal> ParseDecimal(std::string_view text) {
  std::int32_t exponent = 0;
  if (const std::size_t e = text.find_first_of("eE"); e != std::string_view::npos) {
    std::string_view digits = text.substr(e + 1);
    if (digits.starts_with('+')) digits.remove_prefix(1);
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), exponent);
    if (error != std::errc() || end != digits.end()) return std::nullopt;
    text = text.substr(0, e);
  }
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  const std::size_t point = std::min(text.find('.'), text.size());
  const std::string_view fraction = text.substr(std::min(point + 1, text.size()));
  const std::string digits = std::string(text.substr(0, point)).append(fraction);
  const std::int64_t scale = std::ssize(fraction) - exponent;
  if (digits.empty() || digits.size() > 2 * kNumberBytesMax ||
      !std::in_range<std::int32_t>(scale) ||
      digits.find_first_not_of("0123456789") != std::string::npos) {
    return std::nullopt;
  }
  return Decimal{mpz_class(digits, 10) * (negative ? -1 : 1), scale};
}

std::string ToText(const Decimal& number) {
  std::string digits = mpz_class(abs(number.unscaled)).get_str();
  const std::int64_t exponent = std::ssize(digits) - 1 - number.scale;
  if (number.scale < 0 || exponent < -6) {
    if (digits.size() > 1) digits.insert(1, ".");
    digits += fmt::format("E{:+}", exponent);
  } else if (number.scale > 0) {
    if (exponent < 0) digits.insert(0, static_cast<std::size_t>(-exponent), '0');
    digits.insert(digits.size() - static_cast<std::size_t>(number.scale), ".");
  }
  return number.unscaled < 0 ? "-" + digits : digits;
}

std::string RealToText(std::string_view bytes) {
  const double number = DecodeReal(bytes);
  if (std::isnan(number)) return "NaN";
  if (std::isinf(number)) return number < 0 ? "-Infinity" : "Infinity";
  const bool plain = number == 0 || (std::abs(number) >= 1e-3 && std::abs(number) < 1e7);
  const auto format = plain ? std::chars_format::fixed : std::chars_format::scientific;
  char buffer[64];
  char* const end =
      bytes.size() == 4
          ? std::to_chars(buffer, std::end(buffer), static_cast<float>(number), format).ptr
          : std::to_chars(buffer, std::end(buffer), number, format).ptr;
  const char* const e = std::find(buffer, end, 'e');
  std::string text(static_cast<const char*>(buffer), e);
  if (!text.contains('.')) text += ".0";
  if (plain) return text;
  int exponent = 0;
  std::from_chars(e + 2, end, exponent);
  return fmt::format("{}E{}", text, e[1] == '-' ? -exponent : exponent);
}

Type ArithmeticType(const Type& left, const Type& right) {
  const auto size_of = [](const Type& type) -> std::size_t {
    if (type.id == TypeId::kVarint || type.id == TypeId::kDecimal) return SIZE_MAX;
    return type.id == TypeId::kFloat ? 4 : type.id == TypeId::kDouble ? 8 : type.integer_bytes();
  };
  const std::size_t size = std::max(size_of(left), size_of(right));
  if (IsReal(left) || IsReal(right) || left.id == TypeId::kDecimal ||
      right.id == TypeId::kDecimal) {
    return {size <= 4 ? TypeId::kFloat : size == 8 ? TypeId::kDouble : TypeId::kDecimal};
  }
  if (size <= 2) return {size == 1 ? TypeId::kTinyint : TypeId::kSmallint};
  return {size == 4 ? TypeId::kInt : size == 8 ? TypeId::kBigint : TypeId::kVarint};
}

CqlResult<std::string> ConvertNumber(const Type& from, std::string_view bytes, const Type& to) {
  if (from.id == to.id) return std::string(bytes);
  if (IsReal(from) && IsReal(to)) return EncodeReal(to, DecodeReal(bytes));
  if (IsReal(from) && to.id != TypeId::kDecimal) {
    // As in Java, it saturates at the range of long or int, and is then narrowed.
    const double number = DecodeReal(bytes);
    const std::int64_t most =
        to.id == TypeId::kVarint || to.integer_bytes() == 8 ? INT64_MAX : INT32_MAX;
    const auto limit = static_cast<double>(most);
    const std::int64_t whole = std::isnan(number) ? 0
                               : number >= limit  ? most
                               : number < -limit  ? -most - 1
                                                  : static_cast<std::int64_t>(number);
    return Wrap(mpz_class(whole), to);
  }
  const std::optional<Decimal> exact = IsReal(from) ? ParseDecimal(RealToText(bytes))
                                       : from.id == TypeId::kDecimal ? DecodeDecimal(bytes)
                                                                     : Decimal{DecodeVarint(bytes)};
  if (!exact) return Invalid("{} is not a valid decimal", RealToText(bytes));
  if (to.id == TypeId::kDecimal) return EncodeDecimal(*exact);
  if (to.id == TypeId::kFloat) return EncodeFloat(std::strtof(ToText(*exact).c_str(), nullptr));
  if (to.id == TypeId::kDouble) return EncodeDouble(std::strtod(ToText(*exact).c_str(), nullptr));
  if (std::abs(exact->scale) > kShiftMax) return Invalid("The decimal's exponent is too large");
  const mpz_class power = PowerOfTen(std::abs(exact->scale));
  return Wrap(
      exact->scale < 0 ? mpz_class(exact->unscaled * power) : mpz_class(exact->unscaled / power),
      to);
}

CqlResult<std::string> Calculate(char operation, const Type& type, std::string_view left,
                                 std::string_view right) {
  if (type.id == TypeId::kFloat) {
    return EncodeFloat(CalculateReals(operation, static_cast<float>(DecodeReal(left)),
                                      static_cast<float>(DecodeReal(right))));
  }
  if (type.id == TypeId::kDouble) {
    return EncodeDouble(CalculateReals(operation, DecodeReal(left), DecodeReal(right)));
  }
  Decimal result;
  if (type.id == TypeId::kDecimal) {
    COT_ASSIGN(result, CalculateDecimals(operation, DecodeDecimal(left), DecodeDecimal(right)));
  } else if (operation == '/') {
    const mpz_class divisor = DecodeVarint(right);
    if (divisor == 0) return ArithmeticFailure(operation, "division by zero");
    result.unscaled = DecodeVarint(left) / divisor;
  } else {
    COT_ASSIGN(result, CalculateDecimals(operation, {DecodeVarint(left)}, {DecodeVarint(right)}));
  }
  if (mpz_sizeinbase(result.unscaled.get_mpz_t(), 256) >= kNumberBytesMax ||
      !std::in_range<std::int32_t>(result.scale)) {
    return ArithmeticFailure(operation, "the result is too large");
  }
  return type.id == TypeId::kDecimal ? EncodeDecimal(result) : Wrap(result.unscaled, type);
}

Decimal DivideAtScale(const Decimal& dividend, std::int64_t divisor) {
  Decimal quotient{dividend.unscaled / divisor, dividend.scale};
  const mpz_class twice_rest = 2 * abs(dividend.unscaled % divisor);
  if (twice_rest > divisor || (twice_rest == divisor && quotient.unscaled % 2 != 0)) {
    quotient.unscaled += sgn(dividend.unscaled);
  }
  return quotient;
}

}  // namespace coterie::cql
