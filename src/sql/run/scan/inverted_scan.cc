#include "sql/run/scan/inverted_scan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/prefix_end.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/plan/key_intervals.h"
#include "sql/run/scan/posting_reader.h"
#include "sql/run/scan/row_fetcher.h"
#include "sql/run/scan/stream_scan.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Turns the tests of a scan into a query over stored keys.
class InvertedQueryBuilder {
 public:
  InvertedQueryBuilder(const TableScan& plan, const Row& values, const CallContext& context)
      : plan_(plan), values_(values), context_(context) {}

  KeyQuery QueryOf(const InvertedTest& node) const {
    if (node.operation.indexed != nullptr) {
      return StoredKeyQuery(node.operation.QueryFor(values_[node.test.value], context_),
                            node.test.part);
    }
    if (node.kind == InvertedTest::Kind::kLeaf) return QueryOf(IntervalsOf(node), node.test.part);
    const bool is_and = node.kind == InvertedTest::Kind::kAnd;
    std::vector<KeyQuery> children;
    // A scalar has one key, so two bounds on it are one span.
    std::map<std::size_t, std::vector<KeyInterval>> bounds;
    for (const InvertedTest& child : node.children) {
      if (!is_and || child.kind != InvertedTest::Kind::kLeaf ||
          child.operation.indexed != nullptr) {
        children.push_back(QueryOf(child));
        continue;
      }
      std::vector<KeyInterval> intervals = IntervalsOf(child);
      const auto [known, is_new] = bounds.try_emplace(child.test.part);
      known->second = is_new ? std::move(intervals) : IntersectIntervals(known->second, intervals);
    }
    for (auto& [part, intervals] : bounds) children.push_back(QueryOf(std::move(intervals), part));
    return is_and ? KeyQuery::And(std::move(children)) : KeyQuery::Or(std::move(children));
  }

 private:
  std::vector<KeyInterval> IntervalsOf(const InvertedTest& leaf) const {
    const Datum none;
    const KeyTest& test = leaf.test;
    return IntervalsOfTest(test, plan_.parts[test.part],
                           test.kind >= KeyTest::Kind::kIsNull ? none : values_[test.value],
                           context_.style.time_zone);
  }

  static KeyQuery QueryOf(std::vector<KeyInterval> intervals, std::size_t part) {
    std::vector<KeyQuery> each;
    each.reserve(intervals.size());
    for (KeyInterval& one : intervals) {
      each.push_back(one.point ? KeyQuery::Key(std::move(one.begin))
                               : KeyQuery::Span(std::move(one.begin), std::move(one.end)));
    }
    return StoredKeyQuery(KeyQuery::Or(std::move(each)).Exact(), part);
  }

  const TableScan& plan_;
  const Row& values_;
  const CallContext& context_;
};

class InvertedScanCursor final : public Cursor {
 public:
  InvertedScanCursor(const TableScan& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        pages_(plan.limited, /*filtered=*/true),
        fetcher_(plan, x, frame.outer, {}) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Begin());
    if (table_scan_ != nullptr) co_return co_await table_scan_->Next(want);
    RowFetcher::Rows found;
    while (found.rows.empty() && reader_) {
      if (!fetcher_.done()) {
        COT_CO_TRY(co_await fetcher_.Next(std::span(frame_.row, 1), &found));
      } else if (next_ < candidates_.keys.size()) {
        COT_CO_TRY(TakeCandidates(pages_.Next(want), &found.rows));
      } else if (reader_->done()) {
        reader_.reset();
      } else {
        COT_CO_ASSIGN(candidates_, co_await reader_->Next());
        next_ = 0;
      }
    }
    co_return std::move(found.rows);
  }

 private:
  Task<SqlStatus> Begin() {
    Row values;
    if (!x_.TryCompute(plan_.bounds.values, frame_, &values))
      COT_CO_TRY(co_await x_.Compute(&plan_.bounds.values, frame_, &values));
    KeyQuery query = InvertedQueryBuilder(plan_, values, x_.call).QueryOf(plan_.inverted->root);
    if (query.kind == KeyQuery::Kind::kAll) {
      OpenTableScan();
    } else if (query.kind != KeyQuery::Kind::kNone) {
      Count(/*scans=*/1, /*entries=*/0, /*rows=*/0);
      reader_.emplace(x_, *plan_.index, std::move(query), plan_.limited);
    }
    co_return SqlStatus();
  }

  /// The operands give no keys, as in `@> '{}'`, and rows without keys have no entries.
  void OpenTableScan() {
    table_plan_ = std::make_unique<TableScan>(plan_);
    table_plan_->condition = plan_.inverted->whole_condition;
    table_plan_->index = nullptr;
    table_plan_->inverted.reset();
    table_plan_->parts.clear();
    table_plan_->bounds = {};
    table_plan_->recheck.clear();
    table_scan_ = OpenStreamScan(*table_plan_, x_, frame_);
  }

  /// Gives their rows at once if their keys hold all that is wanted, and otherwise to the fetcher.
  SqlStatus TakeCandidates(std::size_t count, Batch* rows) {
    const std::size_t end = std::min(candidates_.keys.size(), next_ + count);
    const bool are_certain = end <= candidates_.certain;
    if (plan_.inverted->needs_only_keys && are_certain) {
      Count(/*scans=*/0, end - next_, /*rows=*/0);
      for (; next_ < end; ++next_)
        COT_TRY(DecodeRowKey(candidates_.keys[next_], &rows->emplace_back(*frame_.row)));
      return {};
    }
    std::vector<FoundRecord> records;
    records.reserve(end - next_);
    Count(/*scans=*/0, end - next_, end - next_);
    for (; next_ < end; ++next_)
      records.push_back({.row_key = {}, .value = EncodeEntry(candidates_.keys[next_], "")});
    std::string_view last_certain;
    if (candidates_.certain > 0) last_certain = candidates_.keys[candidates_.certain - 1];
    fetcher_.Add(std::move(records), last_certain);
    return {};
  }

  void Count(std::uint64_t scans, std::uint64_t entries, std::uint64_t rows) {
    x_.session.database.usage().CountIndexScan(plan_.index->oid(), scans, entries, rows);
  }

  SqlStatus DecodeRowKey(std::string_view key, Row* row) const {
    for (const TableScan::EntryValue& part : plan_.row_key_values) {
      COT_ASSIGN(Datum value, TakeKey(part.type, /*descending=*/false, key));
      if (part.place >= 0) (*row)[static_cast<std::size_t>(part.place)] = std::move(value);
    }
    return {};
  }

  const TableScan& plan_;
  Execution& x_;
  const Frame frame_;
  PageSizes pages_;
  RowFetcher fetcher_;
  std::optional<PostingReader> reader_;
  PostingReader::Candidates candidates_;
  std::size_t next_ = 0;  // of the candidates
  std::unique_ptr<TableScan> table_plan_;
  std::unique_ptr<Cursor> table_scan_;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenInvertedScan(const TableScan& plan, Execution& execution,
                                         const Frame& frame) {
  return std::make_unique<InvertedScanCursor>(plan, execution, frame);
}

std::vector<KeySpan> SpansOfOneKey(const TableScan& plan, const Row& values) {
  const CallContext unused;
  const KeyQuery query = InvertedQueryBuilder(plan, values, unused).QueryOf(plan.inverted->root);
  if (query.kind != KeyQuery::Kind::kKey) return {};
  const std::string prefix = PostingPrefix(*plan.index, query.key);
  return {{.begin = prefix, .end = PrefixEnd(prefix)}};
}

}  // namespace coterie::sql
