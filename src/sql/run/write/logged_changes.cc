#include "sql/run/write/logged_changes.h"

#include <span>

#include "sql/catalog/change_log.h"
#include "sql/catalog/publications.h"
#include "sql/run/write/logged_inserts.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

bool LogsChanges(const Execution& x, const TablePtr& table) {
  const auto first = x.work.written().find(table->oid());
  return IsPublishedInPart(first == x.work.written().end() ? *x.session.catalog : *first->second,
                           table);
}

runtime::Task<SqlStatus> LogChange(Execution* x, const Table* table, const Row* before,
                                   const Row* after) {
  const auto encoded = [table](const Row* row) {
    if (row == nullptr) return Datum();
    return Datum(EncodeValues(table->types, std::span(*row).first(table->types.size())));
  };
  Row record(2);
  record[0] = encoded(before);
  record[1] = encoded(after);
  co_return co_await PutLogRecord(x, ChangeLogKey(*table, x->session.NewRowKey()), &record);
}

}  // namespace coterie::sql
