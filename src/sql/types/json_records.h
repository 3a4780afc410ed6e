#pragma once

#include <string_view>

#include "sql/types/calls.h"

namespace coterie::sql {

/// `base`, which may be NULL, with the fields that the JSON object has. The constraints of domains
/// are not checked. Errors: 22023, 22P02, 54001, and those of the fields' input.
SqlResult<Datum> PopulateRecord(const RowShape& shape, const Datum& base, std::string_view json,
                                const CallContext& context);
/// The same for each object of a JSON array, as the rows of the set-returning `function`.
SqlResult<Datum> PopulateRecords(std::string_view function, const RowShape& shape,
                                 const Datum& base, std::string_view json,
                                 const CallContext& context);

/// The fields that an anonymous record has, without modifiers.
RowShapePtr ShapeOfValue(const Array& record, const TextStyle& style);

}  // namespace coterie::sql
