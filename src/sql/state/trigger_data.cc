#include "sql/state/trigger_data.h"
#include <string>
#include <utility>
#include "sql/state/session_state.h"

namespace coterie::sql {

TablePtr FindTransitionTable(const SessionState& session, std::string_view name) {
  const TriggerData* const data = session.trigger;
  if (data == nullptr) return nullptr;
  const bool is_old = data->trigger->old_table() == name;
  if (!is_old && data->trigger->new_table() != name) return nullptr;
  catalog::Relation relation;
  relation.set_oid(is_old ? kOldTransitionTable : kNewTransitionTable);
  relation.set_name(std::string(name));
  relation.set_schema(kPgCatalog);
  relation.set_kind("r");
  *relation.mutable_columns() = data->table->stored.columns();
  return std::make_shared<const Table>(std::move(relation));
}

bool IsTransitionTable(const Table& table) {
  return table.oid() == kOldTransitionTable || table.oid() == kNewTransitionTable;
}

}  // namespace coterie::sql
