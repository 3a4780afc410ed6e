#pragma once

#include "sql/bind/scope.h"

// The columns of a row of NULLs look like those of a row that an outer join did not find. A marker
// is a column that tells the two apart.

namespace coterie::sql {

/// A column of a table within `rows` that is NULL in none of them. Null: there is none.
ExprPtr FindRowMarker(const logical::Node& rows);
/// Gives the source a marker unless it has one.
void AddRowMarker(Source* source, ColumnIds& ids);
/// The source's rows, with its marker if that has to be computed.
logical::NodePtr WithRowMarker(logical::NodePtr rows, const Source& source);

/// `row` where the marker is not NULL, and otherwise NULL.
ExprPtr MakeOptionalRow(ExprPtr marker, ExprPtr row);
/// The `row` of a result of MakeOptionalRow, which has the same fields. Any other value as it is.
ExprPtr WithoutRowMarker(const ExprPtr& value);

}  // namespace coterie::sql
