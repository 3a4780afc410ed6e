#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "sql/types/function.h"
#include "sql/types/scan/scan_value.h"

// Which functions and casts shard leaders compute, and on which values. They must not depend on the
// session, must be cheap for short arguments, and must get only values that SQL can produce.

namespace coterie::sql {

inline constexpr std::size_t kScanArgumentsMax = 8;

bool IsCalledInScans(const Function& function);
bool IsCastInScans(Oid from, Oid to, std::int32_t modifier, CastContext context);

/// A value as the argument of such a function; nullopt: it is no valid value of the type.
std::optional<Datum> ScanArgumentOf(Oid type, ScanValue value);

/// What the function does with two integers; kNone: something else.
Arithmetic IntegerArithmeticOf(const Function& function);
/// Nullopt: it is an error, or may be one.
inline std::optional<std::int64_t> CombineIntegers(Arithmetic arithmetic, std::int64_t a,
                                                   std::int64_t b) {
  std::int64_t out = 0;
  switch (arithmetic) {
    case Arithmetic::kAdd:
      return __builtin_add_overflow(a, b, &out) ? std::nullopt : std::optional(out);
    case Arithmetic::kSubtract:
      return __builtin_sub_overflow(a, b, &out) ? std::nullopt : std::optional(out);
    case Arithmetic::kMultiply:
      return __builtin_mul_overflow(a, b, &out) ? std::nullopt : std::optional(out);
    default:
      if (b <= 0) return std::nullopt;
      return arithmetic == Arithmetic::kDivide ? a / b : a % b;
  }
}

/// If the function compares a date with a timestamp: the orders that pass, as a COMPARE of
/// pushdown.proto has them. Else 0.
std::uint32_t DateComparisonOf(const Function& function);

/// A LIKE pattern whose only wildcard is %.
class PlainLikePattern {
 public:
  /// Nullopt: it is another pattern. `pattern` outlives the result.
  static std::optional<PlainLikePattern> Of(std::string_view pattern);
  bool Matches(std::string_view text) const;

 private:
  std::vector<std::string_view> sections_;  // between the wildcards
};

}  // namespace coterie::sql
