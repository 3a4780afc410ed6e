#include "sql/run/write/triggers.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/row_types.h"
#include "sql/run/hooks.h"
#include "sql/run/spill/spill_file.h"
#include "sql/run/text_search.h"
#include "sql/scoped_assign.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Whether an UPDATE of these columns writes `column`. A generated column is written with those
/// that it reads, and always if a BEFORE trigger may change them.
bool UpdateWritesColumn(const TableRules& rules, std::span<const int> updated, int column) {
  if (std::ranges::count(updated, column) > 0) return true;
  const auto generated =
      std::ranges::find(rules.generated, column, &std::pair<int, ExprPtr>::first);
  if (generated == rules.generated.end()) return false;
  bool writes = std::ranges::any_of(rules.triggers, [](const TableRules::Trigger& trigger) {
    return FiresAt(*trigger.stored, trigger_type::kRow | trigger_type::kBefore,
                   TriggerEvent::kUpdate);
  });
  ForEachPlace(*generated->second, [&](Place place) {
    writes = writes || std::ranges::count(updated, place.slot) > 0;
  });
  return writes;
}

SqlResult<Datum> SuppressRedundantUpdate(const TriggerData& data) {
  const auto misused = [](std::string_view how) {
    return Refuse("39P01",
                  "suppress_redundant_updates_trigger: must be called " + std::string(how));
  };
  if (data.event != TriggerEvent::kUpdate) return misused("on update");
  if ((data.trigger->type() & trigger_type::kBefore) == 0) return misused("before update");
  if (!IsForRows(*data.trigger)) return misused("for each row");
  for (int i = 0; i < data.table->stored.columns_size(); ++i) {
    const catalog::Column& column = data.table->stored.columns(i);
    if (column.generated() || column.dropped()) continue;
    std::string was, is;
    AppendSpilled((*data.old_row)[static_cast<std::size_t>(i)], was);
    AppendSpilled((*data.new_row)[static_cast<std::size_t>(i)], is);
    if (was != is) return RecordOfRow(*data.table, *data.new_row);
  }
  return Datum();
}

}  // namespace

bool IsReplica(const SessionState& session) {
  return session.settings.Get("session_replication_role") == "replica";
}

TriggerList TriggersFor(const TableRules& rules, std::uint32_t timing, TriggerEvent event,
                        std::span<const int> updated, const SessionState& session) {
  TriggerList out;
  for (const TableRules::Trigger& trigger : rules.triggers) {
    const catalog::Trigger& stored = *trigger.stored;
    if (!FiresAt(stored, timing, event)) continue;
    // An INSTEAD OF trigger cannot be disabled, but a replica does not fire it.
    if (!IsEnabled(stored.enabled(), IsReplica(session))) continue;
    const auto is_written = [&](std::uint32_t number) {
      return UpdateWritesColumn(rules, updated, static_cast<int>(number) - 1);
    };
    if (event != TriggerEvent::kUpdate || stored.columns().empty() ||
        std::ranges::any_of(stored.columns(), is_written)) {
      out.push_back(&trigger);
    }
  }
  return out;
}

Task<SqlResult<bool>> PassesWhen(Execution* execution, const TableRules::Trigger* trigger,
                                 const Row* old_row, const Row* new_row) {
  Row both;
  if (old_row != nullptr) both = *old_row;
  if (new_row != nullptr) {
    both.resize(new_row->size());
    both.insert(both.end(), new_row->begin(), new_row->end());
  }
  const Frame frame{.row = &both};
  Row holds;
  if (!execution->TryInTurn(trigger->when, frame, &holds))
    COT_CO_TRY(co_await execution->Compute(&trigger->when, frame, &holds));
  co_return !holds[0].is_null() && holds[0].boolean();
}

Task<SqlResult<Datum>> FireTrigger(Execution* execution, FunctionPtr function,
                                   const TriggerData* data) {
  if (execution->Count(8)) COT_CO_TRY(co_await execution->Rest());
  if (data->trigger->function() == kSuppressRedundantUpdates)
    co_return SuppressRedundantUpdate(*data);
  if (function == nullptr) co_return co_await UpdateTsvectorColumn(execution, data);
  int& depth = execution->session.trigger_depth;
  const ScopedAssign deeper(depth, depth + 1);
  co_return co_await Hooks<RunHooks>().call_trigger(execution, std::move(function), data);
}

Task<SqlResult<bool>> FireTriggers(Execution* execution, const TriggerList* triggers,
                                   TriggerData data, Row* new_row) {
  data.new_row = new_row;
  for (const TableRules::Trigger* trigger : *triggers) {
    if (!trigger->when.empty()) {
      COT_CO_ASSIGN(const bool passes,
                    co_await PassesWhen(execution, trigger, data.old_row, new_row));
      if (!passes) continue;
    }
    data.trigger = trigger->stored;
    COT_CO_ASSIGN(const Datum result, co_await FireTrigger(execution, trigger->function, &data));
    execution->FollowSettings();
    if (!IsForRows(*trigger->stored)) continue;
    if (result.is_null()) co_return false;
    if (new_row != nullptr) {
      COT_CO_ASSIGN(*new_row, RowOfRecord(*data.table, result.array()));
    }
  }
  co_return true;
}

}  // namespace coterie::sql
