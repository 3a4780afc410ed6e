#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "sql/plan/expression.h"

// Functions that look at the session, the catalog or the keyspace, and so are not in types/.

namespace coterie::sql {

#define COT_ROW_SOURCES(name)
#define COT_SESSION_FUNCTIONS(name) std::span<const SessionFunction> name();
#include "sql/system/subjects.inc"
#undef COT_SESSION_FUNCTIONS
#undef COT_ROW_SOURCES

/// The functions of all those lists, ordered by name.
std::span<const SessionFunction* const> AllSessionFunctions();
std::span<const SessionFunction* const> SessionFunctionsNamed(std::string_view name);
/// Whether nodes of format version 10 lack it, so that no stored definition may call it before the
/// upgrade.
bool IsFunctionOfVersion11(const SessionFunction& function);

/// A result of a function that has these outputs.
Datum SessionRecord(std::span<const SessionFunction::Output> outputs, Row values);
/// The result of a set-returning function that has these outputs.
Datum SessionRecords(std::span<const SessionFunction::Output> outputs, std::vector<Row> rows);

}  // namespace coterie::sql
