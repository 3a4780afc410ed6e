#include "sql/run/write/logged_changes.h"

#include <span>
#include <utility>

#include "sql/catalog/change_log.h"
#include "sql/run/write/logged_inserts.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

ActionSet ActionsToLog(const Execution& x, const TablePtr& table) {
  const ActionSet now = LoggedActionsOf(*x.session.catalog, table);
  // The commit compares the publications only with those of the transaction's first write.
  const auto first = x.work.written().find(table->oid());
  if (first == x.work.written().end() || first->second == x.session.catalog) return now;
  return now | LoggedActionsOf(*first->second, table);
}

ChangeLogger::ChangeLogger(Execution& execution, const TablePtr& table)
    : x_(execution), table_(*table), actions_(ActionsToLog(execution, table)) {}

runtime::Task<SqlStatus> ChangeLogger::Add(const Row* before, const Row* after) {
  ActionSet action = kUpdateActions;
  if (before == nullptr) action = kInsertActions;
  if (after == nullptr) action = kDeleteActions;
  const bool is_wanted = (actions_ & action) != 0;
  // Any record keeps a slot from sending the net effect.
  if (std::exchange(has_record_, true) && !is_wanted) co_return SqlStatus();
  const auto encoded = [&](const Row* row) {
    if (row == nullptr || !is_wanted) return Datum();
    return Datum(EncodeValues(table_.types, std::span(*row).first(table_.types.size())));
  };
  Row record(2);
  record[0] = encoded(before);
  record[1] = encoded(after);
  co_return co_await PutLogRecord(&x_, ChangeLogKey(table_, x_.session.NewRowKey()), &record);
}

}  // namespace coterie::sql
