#pragma once

#include <string>
#include <string_view>

#include "sql/types/calls.h"

namespace coterie::sql {

inline constexpr std::size_t kDimensionsMax = 6;
/// Elements of an array at most, as PostgreSQL bounds them.
inline constexpr std::size_t kElementsMax = 134'217'727;

/// Errors: 22P02, and those of the elements.
SqlResult<Datum> ArrayFromText(Oid element, std::int32_t modifier, std::string_view text,
                               const TextStyle& style);
std::string ArrayToText(const Array& array, const TextStyle& style);
/// "1 2 3": an int2vector, or an oidvector.
SqlResult<Datum> VectorFromText(Oid element, std::string_view text);
std::string VectorToText(const Array& array);
/// The fields of a row type, to read a value of it. Errors: 0A000, it is `record`; 42704.
SqlResult<RowShapePtr> RequireShape(Oid type, const TextStyle& style);
/// What the fields of a value of `type` are called; null: f1, f2 and so on.
std::shared_ptr<const std::vector<std::string>> FieldNamesOf(Oid type, const Array& record,
                                                             const TextStyle& style);
/// Errors: 22P02, and those of the fields.
SqlResult<Datum> RecordFromText(const RowShape& shape, std::string_view text,
                                const TextStyle& style);
/// "(1,"a b",)"
std::string RecordToText(const Array& record, const TextStyle& style);

/// An array of one dimension from 1 on; none of no elements.
Datum ArrayOf(Oid element, std::vector<Datum> elements);
/// The arrays as one of a dimension more. Errors: 22004, 2202E, 54000.
SqlResult<Datum> StackArrays(Oid element, std::vector<Datum> arrays);
/// The type of arrays of that; 0: there is none.
Oid ArrayTypeOf(Oid element);

}  // namespace coterie::sql
