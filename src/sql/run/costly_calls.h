#pragma once

#include <span>

#include "sql/run/execution.h"

// One call of a function cannot yield, so one that may take long runs off the reactor.

namespace coterie::sql {

/// The value of a kCall, kCast, kAny or kAll expression's function or cast for these arguments.
SqlResult<Datum> Apply(const Expr& call, std::span<const Datum> arguments,
                       const CallContext& context);

/// Whether Apply may take more than a few milliseconds, and depends on nothing of the reactor's.
bool IsCostly(const Expr& call, std::span<const Datum> arguments);
/// Requires: IsCostly.
runtime::Task<SqlResult<Datum>> ApplyOffReactor(const Expr* call, Row arguments,
                                                Execution* execution);

}  // namespace coterie::sql
