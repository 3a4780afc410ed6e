#include "sql/run/write/range_delete.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/prefix_end.h"
#include "coterie/pushdown.pb.h"
#include "sql/catalog/building.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/vector_layout.h"
#include "sql/run/key_spans.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/run/scan/table_pager.h"
#include "sql/run/table_stream.h"
#include "sql/run/write/logged_changes.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "txn/writes.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kDeletedRangesMax = 16;
/// A transaction with span intents streams, which rules out PREPARE TRANSACTION. With so many
/// writes it streams in any case.
constexpr std::uint64_t kUnpreparableRows = txn::kMutationsMax / 8 * 7;

txn::Span SpanBehindPrefix(std::string prefix) {
  txn::Span span;
  span.set_end(PrefixEnd(prefix));
  span.set_begin(std::move(prefix));
  return span;
}

bool DeletesRanges(const Modify& plan, const TableScan& scan) {
  const TableRules& rules = *plan.rules;
  // An index build writes entries for rows that it has not written itself, and so does the job of a
  // vector index.
  const auto has_other_writer = [](const catalog::Index& index) {
    return IsBuilding(index) || MetricOfIndex(index);
  };
  return plan.remove && plan.returning.empty() && rules.children.empty() && rules.views.empty() &&
         TableStream::Takes(scan) && scan.condition.empty() &&
         (scan.bounds.empty() || rules.entries.empty()) &&
         std::ranges::none_of(rules.table->stored.indexes(), has_other_writer);
}

/// The rows, and for a whole table its index entries and the chunks of its large rows.
std::vector<txn::Span> SpansToDelete(const TableScan& scan, const std::vector<KeySpan>& rows) {
  std::vector<txn::Span> spans;
  if (scan.bounds.empty()) {
    for (const std::uint32_t storage : scan.table->Storages())
      spans.push_back(SpanBehindPrefix(StorageKey(storage)));
    spans.push_back(SpanBehindPrefix(ChunksKey(scan.table->stored.storage())));
    return spans;
  }
  for (const KeySpan& one : rows) {
    txn::Span& span = spans.emplace_back();
    span.set_begin(one.begin);
    span.set_end(one.end);
  }
  return spans;
}

Task<SqlResult<bool>> HasChunks(Execution* x, const Table* table) {
  std::vector<txn::ScanPart> parts(1);
  parts[0].begin = ChunksKey(table->stored.storage());
  parts[0].end = PrefixEnd(parts[0].begin);
  parts[0].limit = 1;
  COT_CO_ASSIGN(const auto pages, co_await x->work.ScanMany(std::move(parts), &x->snapshot));
  co_return !pages[0].items.empty() || !pages[0].next.empty();
}

Task<SqlResult<std::uint64_t>> CountRowsAtShards(Execution* x, const Table* table,
                                                 std::vector<KeySpan> rows) {
  pushdown::Program program;
  program.set_table_columns(static_cast<std::uint32_t>(table->types.size()));
  program.mutable_fold()->add_aggregates()->set_kind(pushdown::Aggregate::ROWS);
  const auto pushed = std::make_shared<PushedScan>();
  pushed->program = std::make_shared<const std::string>(program.SerializeAsString());
  pushed->filters = true;
  TablePager pager(*x, std::move(rows), {});
  for (;;) {
    while (pager.Take()) {
    }
    if (pager.done()) co_return pager.rows_read();
    COT_CO_TRY(co_await pager.Read(kBatchRows.value(), pushed));
    COT_CO_TRY(co_await x->Rest());
  }
}

}  // namespace

Task<SqlResult<std::optional<std::uint64_t>>> DeleteByRange(const Modify* plan,
                                                            const TableScan* scan, Execution* x,
                                                            Frame frame, std::uint64_t rows_min) {
  Work& work = x->work;
  if (!DeletesRanges(*plan, *scan) || ActionsToLog(*x, plan->rules->table) != 0)
    co_return std::nullopt;
  COT_CO_ASSIGN(std::vector<KeySpan> rows, co_await SpansOf(scan, x, frame));
  if (rows.empty() || rows.size() > kDeletedRangesMax) co_return std::nullopt;
  std::ranges::sort(rows, {}, &KeySpan::begin);
  std::vector<txn::Span> spans = SpansToDelete(*scan, rows);
  const auto is_own = [&work](const txn::Span& one) {
    return work.HasBegun(StorageOf(one.begin()));
  };
  if (!work.CanDeleteSpans(spans) || std::ranges::any_of(spans, is_own)) co_return std::nullopt;
  // Chunks are not in the order of their rows.
  if (!scan->bounds.empty()) {
    COT_CO_ASSIGN(const bool has_chunks, co_await HasChunks(x, scan->table.get()));
    if (has_chunks) co_return std::nullopt;
  }
  COT_CO_ASSIGN(const std::uint64_t count,
                co_await CountRowsAtShards(x, scan->table.get(), std::move(rows)));
  const bool may_be_prepared =
      !work.stands_alone() && !work.streams() && work.isolation() != txn::Isolation::kSerializable;
  if (count < (may_be_prepared ? kUnpreparableRows : rows_min)) co_return std::nullopt;
  COT_CO_ASSIGN(const bool deleted, co_await work.DeleteSpans(std::move(spans), &x->snapshot));
  if (!deleted) co_return std::nullopt;
  const auto removed = static_cast<std::int64_t>(count);
  CountScan(x->session, *scan, /*scans=*/0, count);
  x->session.statistics.NoteWrite(plan->rules->table, removed, -removed);
  x->session.activity.CountWrites(plan->rules->table->oid(), {.deleted = count});
  co_return count;
}

}  // namespace coterie::sql
