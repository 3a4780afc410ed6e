#include "sql/run/write/logged_inserts.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "sql/catalog/insert_log.h"
#include "sql/catalog/layout.h"
#include "sql/run/large_rows.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

namespace {

/// The rows are logged all the same: this node may not have heard of a new view yet, and a restore
/// may bring an old one back.
void WarnIfOutboxIsGone(SessionState& session, const Table& outbox, const std::string& view) {
  // A view's keyspace has a suffix while it is built.
  const auto holds_view = [&view](std::string_view name) {
    return name.starts_with(view) && (name == view || name.substr(view.size()) == "--next");
  };
  const std::string mark = OutboxMark(view, session.database.keyspace());
  if (std::ranges::count(outbox.stored.options(), mark) > 0 &&
      std::ranges::any_of(session.database.host.databases(), holds_view))
    return;
  SqlError warning{.state = "01000"};
  warning.message =
      fmt::format(R"(the insert log of "{}" keeps growing, because no outbox "{}" reads it)",
                  outbox.name(), view);
  warning.hint = fmt::format(
      R"(Create the view, or stop the log: ALTER TABLE ... RESET (coterie_outbox."{}").)", view);
  const auto same = [&warning](const auto& one) { return one.what.message == warning.message; };
  if (std::ranges::none_of(session.told.notices, same))
    session.Notice("WARNING", std::move(warning));
}

runtime::Task<SqlStatus> LogInsertsFor(Execution* x, const std::string* view, const Table* outbox,
                                       const Table* table, std::span<const Row> rows) {
  WarnIfOutboxIsGone(x->session, *outbox, *view);
  const std::string prefix = InsertLogPrefix(table->stored.storage(), *view);
  Row record(2);
  record[0] = Datum(DescribeLoggedRows(*x->session.catalog, *outbox, *table));
  for (const Row& row : rows) {
    record[1] = Datum(EncodeValues(table->types, std::span(row).first(table->types.size())));
    // These keys ascend within a session.
    COT_CO_TRY(co_await PutLogRecord(x, prefix + x->session.NewRowKey(), &record));
  }
  co_return SqlStatus();
}

}  // namespace

runtime::Task<SqlStatus> PutLogRecord(Execution* x, std::string key, const Row* record) {
  const Table* const log = InsertLogTable().get();
  if (MayBeLarge(*record)) co_return co_await PutLargeRow(x, log, std::move(key), record);
  COT_CO_TRY(x->work.Put(std::move(key), EncodeValues(log->types, *record)));
  if (x->work.IsFull()) COT_CO_TRY(co_await x->work.Flush());
  co_return SqlStatus();
}

bool LogsInserts(const Execution& x, const TablePtr& table) {
  if (!table->is_partition()) return HasOutboxMark(table->stored);
  return !OutboxTablesOf(*x.session.catalog, table).empty();
}

runtime::Task<SqlStatus> LogInserts(Execution* x, TablePtr table, std::span<const Row> rows) {
  const std::vector<TablePtr> outboxes = OutboxTablesOf(*x->session.catalog, table);
  for (const TablePtr& outbox : outboxes) {
    const std::vector<std::string> views = OutboxesOf(outbox->stored);
    for (const std::string& view : views)
      COT_CO_TRY(co_await LogInsertsFor(x, &view, outbox.get(), table.get(), rows));
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
