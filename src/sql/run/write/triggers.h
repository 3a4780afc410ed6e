#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"
#include "sql/state/trigger_data.h"

/// Which triggers fire, and the call of one. run/write/after_events.h decides when AFTER triggers
/// do.
namespace coterie::sql {

using TriggerList = std::vector<const TableRules::Trigger*>;

/// Whether session_replication_role is `replica`.
bool IsReplica(const SessionState& session);
/// `mode`: as catalog::Trigger::enabled; "" is the default.
inline bool IsEnabled(std::string_view mode, bool replica) {
  return mode == "A" || (replica ? mode == "R" : mode.empty() || mode == "O");
}

/// The enabled triggers with that timing (trigger_type::kTiming), in the order of firing.
/// `updated`: the columns that an UPDATE assigns, from 0.
TriggerList TriggersFor(const TableRules& rules, std::uint32_t timing, TriggerEvent event,
                        std::span<const int> updated, const SessionState& session);

/// Tests a trigger's WHEN. Either row may be null.
runtime::Task<SqlResult<bool>> PassesWhen(Execution* execution, const TableRules::Trigger* trigger,
                                          const Row* old_row, const Row* new_row);

/// Calls a trigger's function; `function` null: the built-in one. Returns NULL or a record.
runtime::Task<SqlResult<Datum>> FireTrigger(Execution* execution, FunctionPtr function,
                                            const TriggerData* data);

/// Fires statement triggers, or BEFORE or INSTEAD OF triggers for a row. Each may replace
/// `*new_row`. False: one has returned NULL, so the row is skipped.
runtime::Task<SqlResult<bool>> FireTriggers(Execution* execution, const TriggerList* triggers,
                                            TriggerData data, Row* new_row);

}  // namespace coterie::sql
