#pragma once

#include <cstdint>
#include <span>

#include "sql/types/function.h"

// The functions that subscripts and assignments to parts of a value are bound to. They have no row
// in pg_proc, so each call lists its own argument types.

namespace coterie::sql {

/// Stands for a bound that a slice omits.
inline constexpr std::int64_t kOmittedBound = INT64_MIN;

/// One step from a value to a part of it.
struct PartStep {
  /// A NULL jsonb counts as an empty array for kJsonbIndex, and as an empty object for kJsonbKey.
  enum class Kind : std::uint8_t { kField, kElement, kSlice, kJsonbIndex, kJsonbKey, kHstoreKey };
  Kind kind;
  int number;     ///< the position of the field, or the number of subscripts
  Oid container;  ///< the type of the array or the record, which is no domain
};
/// As an int8[].
Datum EncodeSteps(std::span<const PartStep> steps);

/// (name, subscript): a name is an array of "char" from 0, padded with zeros.
extern const Function kByteOfName;
/// (array, lower, upper, lower, upper ...)
extern const Function kSliceOfArray;
/// (whole, value, steps, the subscripts of all steps): `whole` with the part replaced. A slice has
/// two for each dimension. Errors: 22004, 2202E, 54000.
extern const Function kAssignPart;

/// A Function that only the binder calls.
constexpr Function InternalFunction(std::string_view name, char volatility, bool strict,
                                    decltype(Function::call) call, bool set = false) {
  return {.oid = 0,
          .name = name,
          .arguments = {},
          .result = 0,
          .defaults = 0,
          .variadic = false,
          .strict = strict,
          .set = set,
          .volatility = volatility,
          .call = call};
}

}  // namespace coterie::sql
