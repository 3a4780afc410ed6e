#pragma once

#include <cstdint>
#include <utility>

#include "sql/types/type.h"

/// The arithmetic that the evaluator does without calling a function.
namespace coterie::sql {

enum class IntegerOperation : std::uint8_t { kNone, kAdd, kSubtract, kMultiply, kDivide, kModulo };

/// By the OIDs of pg_proc, for all pairs of int4 and int8.
inline IntegerOperation IntegerOperationOf(Oid function) {
  switch (function) {
    case 177:
    case 463:
    case 1274:
    case 1278:
      return IntegerOperation::kAdd;
    case 181:
    case 464:
    case 1275:
    case 1279:
      return IntegerOperation::kSubtract;
    case 141:
    case 465:
    case 1276:
    case 1280:
      return IntegerOperation::kMultiply;
    case 154:
    case 466:
    case 1277:
    case 1281:
      return IntegerOperation::kDivide;
    case 156:
    case 941:
    case 945:
    case 947:
      return IntegerOperation::kModulo;
    default:
      return IntegerOperation::kNone;
  }
}

inline bool IsPlainInteger(Oid type) {
  return type == type_oid::kInt4 || type == type_oid::kInt8 || type == type_oid::kInt2;
}

inline bool FitsPlainInteger(Oid type, std::int64_t value) {
  if (type == type_oid::kInt4) return std::in_range<std::int32_t>(value);
  return type == type_oid::kInt8 || std::in_range<std::int16_t>(value);
}

/// False: the function itself must decide, as after an overflow.
inline bool TryIntegerOperation(IntegerOperation operation, std::int64_t a, std::int64_t b,
                                std::int64_t* out) {
  if (operation == IntegerOperation::kAdd) return !__builtin_add_overflow(a, b, out);
  if (operation == IntegerOperation::kSubtract) return !__builtin_sub_overflow(a, b, out);
  if (operation == IntegerOperation::kMultiply) return !__builtin_mul_overflow(a, b, out);
  if (b == 0 || b == -1) return false;
  *out = operation == IntegerOperation::kDivide ? a / b : a % b;
  return true;
}

}  // namespace coterie::sql
