#pragma once

#include <cstdint>
#include <utility>

#include "sql/types/small_numeric.h"
#include "sql/types/type.h"

/// The arithmetic that the evaluator does without calling a function.
namespace coterie::sql {

/// By the OIDs of pg_proc, for all pairs of int4 and int8.
[[gnu::always_inline]] inline Arithmetic IntegerOperationOf(Oid function) {
  switch (function) {
    case 177:
    case 463:
    case 1274:
    case 1278:
      return Arithmetic::kAdd;
    case 181:
    case 464:
    case 1275:
    case 1279:
      return Arithmetic::kSubtract;
    case 141:
    case 465:
    case 1276:
    case 1280:
      return Arithmetic::kMultiply;
    case 154:
    case 466:
    case 1277:
    case 1281:
      return Arithmetic::kDivide;
    case 156:
    case 941:
    case 945:
    case 947:
      return Arithmetic::kModulo;
    default:
      return Arithmetic::kNone;
  }
}

inline bool IsPlainInteger(Oid type) {
  return type == type_oid::kInt4 || type == type_oid::kInt8 || type == type_oid::kInt2;
}

inline bool FitsPlainInteger(Oid type, std::int64_t value) {
  if (type == type_oid::kInt4) return std::in_range<std::int32_t>(value);
  return type == type_oid::kInt8 || std::in_range<std::int16_t>(value);
}

}  // namespace coterie::sql
