#pragma once

#include <gmpxx.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cql/types/error.h"
#include "cql/types/type.h"

// Varints and decimals, and arithmetic on all numeric types.
namespace coterie::cql {

/// Of a varint, and of a decimal's digits: about 150,000 of them.
inline constexpr std::size_t kNumberBytesMax = 1u << 16;

mpz_class DecodeVarint(std::string_view bytes);
/// Two's complement in as few bytes as possible.
std::string EncodeVarint(const mpz_class& number);

/// unscaled * 10^-scale.
struct Decimal {
  mpz_class unscaled;
  std::int64_t scale = 0;
};
/// Requires: `bytes` is a decimal, and not empty.
Decimal DecodeDecimal(std::string_view bytes);
/// Requires: the scale fits 32 bits.
std::string EncodeDecimal(const Decimal& number);
/// As in "-12.5e3". nullopt: it is no number, or too large.
std::optional<Decimal> ParseDecimal(std::string_view text);
/// As Java's BigDecimal prints it.
std::string ToText(const Decimal& number);
/// As Java prints a float or a double, by the size of `bytes`.
std::string RealToText(std::string_view bytes);

/// The type of `left operation right`. Both must be numbers.
Type ArithmeticType(const Type& left, const Type& right);
/// As CAST: integers wrap around, and fractions are cut off. `bytes` is not empty.
CqlResult<std::string> ConvertNumber(const Type& from, std::string_view bytes, const Type& to);
/// `operation` is one of + - * / %. Both operands are of `type`, and not empty.
CqlResult<std::string> Calculate(char operation, const Type& type, std::string_view left,
                                 std::string_view right);
/// Rounds half to even at the scale of `dividend`, as the average of decimals does.
Decimal DivideAtScale(const Decimal& dividend, std::int64_t divisor);

}  // namespace coterie::cql
