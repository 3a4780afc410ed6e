#pragma once

#include <optional>

#include "runtime/memory_budget.h"
#include "runtime/task.h"
#include "sql/plan/point_read.h"
#include "sql/run/execution.h"

namespace coterie::sql {

struct SessionState;

/// Runs a query that is its whole transaction with one request, under the reactor's lease on the
/// catalog, and returns its rows. `memory` grows by their size. Nullopt: anything was unusual, from
/// an intent to a damaged row, and the caller runs the plan instead; nothing has been counted.
/// Requires: the plan is current in the session's catalog, and the session reads the present. All
/// outlive the call.
runtime::Task<std::optional<Batch>> TryPointRead(SessionState* session, const PointRead* plan,
                                                 const Row* parameters,
                                                 runtime::Reservation* memory);

/// Whether the session's catalog is the leased one, which TryPointRead requires.
bool HasLeasedCatalog(SessionState& session);

}  // namespace coterie::sql
