#include "sql/system/system_prepared.h"
#include <utility>
#include "sql/run/execution.h"
#include "sql/state/prepared.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"

namespace coterie::sql {

using runtime::Task;

Task<SqlResult<Batch>> PreparedRows(const Table* table, Execution* execution) {
  COT_CO_ASSIGN(const std::vector<PreparedTransaction> all,
                co_await ListPrepared(&execution->work, nullptr));
  Rows rows(*table);
  for (const PreparedTransaction& one : all) {
    rows.Add({{"transaction", Number(one.number)},
              {"gid", Text(one.gid)},
              {"prepared", Number(one.since)},
              {"owner", Text(one.owner)},
              {"database", Text(execution->session.database.keyspace())}});
  }
  co_return std::move(rows.all);
}

}  // namespace coterie::sql
