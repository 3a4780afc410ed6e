#pragma once

// How sessions use the node's memory budget (runtime/memory_budget.h).

#include <cstddef>
#include <string_view>

#include "runtime/memory_budget.h"
#include "runtime/task.h"
#include "sql/error.h"
#include "sql/session.h"

namespace coterie::sql {

struct SessionState;

/// Counts a refusal, and returns 53200.
SqlError OutOfNodeMemory(const runtime::Reservation& refused);

/// Whether the session holds so little beside `own` bytes that it can wait for memory without
/// keeping others from finishing.
bool MayWaitForMemory(const SessionState& session, std::size_t own = 0);
/// Grows a reservation of the session's account, and waits if MayWaitForMemory. Errors: 53200,
/// 57014.
runtime::Task<SqlStatus> AwaitMemory(SessionState* session, runtime::Reservation* memory,
                                     std::size_t more);

/// Estimates the memory of a statement's parse tree and plan from its text.
std::size_t EstimatePlanBytes(std::string_view text);
/// Charges a prepared statement to the node for as long as it exists. `kept`: how many the session
/// has already. Error: 53200, the node's prepared statements and catalogs take too much.
SqlStatus ChargePrepared(runtime::World& world, const Prepared& statement, std::size_t kept);
/// The same for a cache, which gives up sooner. False: do not keep it.
bool TryChargeCached(runtime::World& world, const Prepared& statement);

}  // namespace coterie::sql
