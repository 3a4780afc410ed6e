#pragma once

#include <memory>
#include <string_view>

#include "sql/plan/nodes.h"

namespace coterie::sql {

struct SessionState;

/// The transition table of that name of the trigger that is firing; null: there is none. It is a
/// table without storage, which a SystemScan reads.
TablePtr FindTransitionTable(const SessionState& session, std::string_view name);
bool IsTransitionTable(const Table& table);
/// Requires: IsTransitionTable(*plan.table).
std::unique_ptr<Cursor> OpenTransitionTable(const SystemScan& plan, Execution& execution,
                                            const Frame& frame);

}  // namespace coterie::sql
