#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "sql/plan/expression.h"

// Functions that look at the session, the catalog or the keyspace, and so are not in types/.

namespace coterie::sql {

/// A result of a function that has these outputs.
Datum SessionRecord(std::span<const SessionFunction::Output> outputs, Row values);
/// The result of a set-returning function that has these outputs.
Datum SessionRecords(std::span<const SessionFunction::Output> outputs, std::vector<Row> rows);

}  // namespace coterie::sql
