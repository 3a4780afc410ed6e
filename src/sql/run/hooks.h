#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "sql/hooks.h"
#include "sql/plan/write.h"
#include "sql/run/routine.h"
#include "sql/run/write/row_change.h"
#include "sql/state/trigger_data.h"

namespace coterie::sql {

/// Applies one statement's changes of a table to its inline views.
class ViewMaintainer {
 public:
  virtual ~ViewMaintainer() = default;
  /// A row came, went or changed; `change.key` is behind the table's prefix.
  virtual runtime::Task<SqlStatus> Take(RowChange change) = 0;
  /// Writes what was taken. It waits for others who change the same rows of a view.
  virtual runtime::Task<SqlStatus> Write() = 0;
};

struct RunHooks {
  // See plpgsql/plpgsql.h.
  runtime::Task<SqlResult<Datum>> (&call_plpgsql)(Invocation invocation);
  runtime::Task<SqlResult<Datum>> (&call_trigger)(Execution* caller, FunctionPtr function,
                                                  const TriggerData* trigger);
  /// See system/system_scan.h.
  std::unique_ptr<Cursor> (&open_system_scan)(const SystemScan& plan, Execution& x,
                                              const Frame& frame);
  /// Both arguments outlive the result.
  std::shared_ptr<ViewMaintainer> (&maintain_views)(const std::vector<TableRules::View>& views,
                                                    Execution& x);
  /// See serve/cursors.h.
  SqlResult<std::optional<std::pair<Oid, txn::RowOrigin>>> (&current_row_key)(
      const SessionState& session, std::string_view cursor, const Table& table);
};

}  // namespace coterie::sql
