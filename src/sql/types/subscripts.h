#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "sql/types/function.h"

// Slices of arrays, and assignment to their elements and slices [PG15 §8.15.3, §8.15.4].

namespace coterie::sql {

/// One dimension of a slice. An omitted bound is the array's own.
struct SliceBounds {
  std::optional<std::int32_t> lower;
  std::optional<std::int32_t> upper;
};

/// The part of the array within the bounds, with lower bounds of 1.
Datum SliceOf(const Array& array, std::span<const SliceBounds> bounds);

/// The element at the subscripts; null: they are outside of the array.
const Datum* ElementAt(const Array& array, std::span<const std::int32_t> subscripts);

/// Sets an element, in place if no other value shares the array. A NULL array counts as empty, and
/// an array of one dimension grows. After an error it is unchanged. Errors: 2202E, 54000.
SqlStatus SetElement(Datum* array, Oid element_type, std::span<const std::int32_t> subscripts,
                     Datum value, const CallContext& context);
/// The same for a slice, from the first elements of `source`.
SqlStatus SetSlice(Datum* array, Oid element_type, std::span<const SliceBounds> bounds,
                   const Array& source, const CallContext& context);

/// The jsonb `document` with `value` at the path of keys and indexes, whose missing parts are
/// created. Errors: 22023, 22P02, 54000, 54001.
SqlResult<Datum> SetAtJsonbPath(std::string_view document, std::span<const Datum> path,
                                const Datum& value, const CallContext& context);

}  // namespace coterie::sql
