// pg_current_xact_id, txid_current and their relatives.
#include <fmt/format.h>

#include <utility>

#include "sql/run/execution.h"
#include "sql/run/session_functions.h"
#include "sql/state/activity/transaction_ids.h"
#include "sql/state/session_state.h"
#include "sql/state/snapshot_id.h"
#include "sql/state/work.h"
#include "sql/types/transaction_snapshots.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

Task<SqlResult<Datum>> CurrentTransactionId(Row, Execution* x) {
  SessionState& session = x->session;
  std::uint64_t& id = session.activity.transaction_id;
  if (id == 0) {
    COT_CO_ASSIGN(id, co_await session.database.transaction_ids().Assign());
  }
  co_return Datum(static_cast<std::int64_t>(id));
}

/// In PostgreSQL a transaction has one once it has written or locked a row.
Task<SqlResult<Datum>> TransactionIdIfAssigned(Row arguments, Execution* x) {
  if (x->session.activity.transaction_id == 0 && !x->work.has_written() && !x->work.has_locked())
    co_return Datum();
  co_return co_await CurrentTransactionId(std::move(arguments), x);
}

Task<SqlResult<Datum>> TransactionStatus(Row arguments, Execution* x) {
  const auto id = static_cast<std::uint64_t>(arguments[0].integer());
  // PostgreSQL reserves these for rows that all transactions see.
  if (id == 1 || id == 2) co_return Datum::Text("committed");
  COT_CO_ASSIGN(const TransactionIds::Outcome outcome,
                co_await x->session.database.transaction_ids().OutcomeOf(id));
  switch (outcome) {
    case TransactionIds::Outcome::kInProgress:
      co_return Datum::Text("in progress");
    case TransactionIds::Outcome::kCommitted:
      co_return Datum::Text("committed");
    case TransactionIds::Outcome::kAborted:
      co_return Datum::Text("aborted");
    case TransactionIds::Outcome::kForgotten:
      co_return Datum();
    default:
      co_return Refuse("22023", fmt::format("transaction ID {} is in the future", id));
  }
}

Task<SqlResult<Datum>> CurrentTransactionSnapshot(Row, Execution* x) {
  COT_CO_ASSIGN(TransactionIds::Visible visible,
                co_await x->session.database.transaction_ids().Read(&x->work, &x->snapshot));
  const std::uint64_t xmin = visible.in_progress.empty() ? visible.next : visible.in_progress[0];
  co_return Datum(MakeTransactionSnapshot(xmin, visible.next, visible.in_progress));
}

Task<SqlResult<Datum>> ExportTransactionSnapshot(Row, Execution* x) {
  if (x->work.savepoint_depth() > 0)
    co_return Refuse("25001", "cannot export a snapshot from a subtransaction");
  const Settings& settings = x->session.settings;
  SnapshotId id{.serializable = settings.Get("transaction_isolation") == "serializable",
                .read_only = settings.IsOn("transaction_read_only")};
  COT_CO_ASSIGN(id.snapshot, co_await x->work.ExportSnapshot(&x->snapshot));
  co_return Datum::Text(FormatSnapshotId(id));
}

}  // namespace

std::span<const SessionFunction> TransactionIdFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {
      {.name = "pg_current_xact_id", .arguments = {}, .result = kXid8, .ask = CurrentTransactionId},
      {.name = "txid_current", .arguments = {}, .result = kInt8, .ask = CurrentTransactionId},
      {.name = "pg_current_xact_id_if_assigned",
       .arguments = {},
       .result = kXid8,
       .ask = TransactionIdIfAssigned},
      {.name = "txid_current_if_assigned",
       .arguments = {},
       .result = kInt8,
       .ask = TransactionIdIfAssigned},
      {.name = "pg_xact_status", .arguments = {kXid8}, .result = kText, .ask = TransactionStatus},
      {.name = "txid_status", .arguments = {kInt8}, .result = kText, .ask = TransactionStatus},
      {.name = "pg_export_snapshot",
       .since = 12,
       .arguments = {},
       .result = kText,
       .ask = ExportTransactionSnapshot},
      {.name = "pg_current_snapshot",
       .arguments = {},
       .result = kPgSnapshot,
       .ask = CurrentTransactionSnapshot},
      {.name = "txid_current_snapshot",
       .arguments = {},
       .result = kTxidSnapshot,
       .ask = CurrentTransactionSnapshot}};
  return functions;
}

}  // namespace coterie::sql
