#include "sql/run/scan/vector_scan.h"

#include <cmath>
#include <map>
#include <optional>
#include <unordered_set>

#include "sql/catalog/layout.h"
#include "sql/run/scan/row_fetcher.h"
#include "sql/run/scan/vector_search.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Fetches the rows that a search proposes, and gives each once no candidate can be nearer than its
/// exact distance. A filter only makes it ask for more.
class VectorScanCursor final : public Cursor {
 public:
  VectorScanCursor(const TableScan& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        nearest_(plan.nearest.value_or(NearestSearch())),
        fetcher_(plan, x, frame.outer, {}),
        keys_memory_(x),
        rows_memory_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (search_ == nullptr) COT_CO_TRY(co_await Begin());
    Batch rows;
    while (rows.empty() && !(ready_.empty() && evicted_.empty() && search_->done())) {
      if (!IsFirstFinal()) COT_CO_TRY(co_await FetchMore(want));
      while (rows.size() < want && IsFirstFinal()) {
        rows.push_back(std::move(ready_.extract(ready_.begin()).mapped().row));
        ready_bytes_ -= BytesOfWideRow(rows.back());
      }
    }
    co_return rows;
  }

 private:
  using Order = std::pair<double, bool>;
  struct ReadyRow {
    std::string key;
    Row row;
  };

  static std::size_t BytesOfWideRow(const Row& row) {
    std::size_t bytes = 0;
    for (const Datum& value : row) bytes += BytesOf(value);
    return bytes;
  }

  Task<SqlStatus> Begin() {
    const std::vector<ExprPtr> query{nearest_.distance->arguments[nearest_.query_at]};
    Row value;
    COT_CO_TRY(co_await x_.Compute(&query, frame_, &value));
    const VectorMetric metric = MetricOfIndex(*plan_.index).value_or(VectorMetric::kL2);
    std::vector<float> elements = IndexedElementsOf(metric, query[0]->type, value[0]);
    has_no_order_ = elements.empty();  // no row has a distance, so every order is right
    search_ = std::make_unique<VectorSearch>(x_, *plan_.index, metric, std::move(elements));
    // The distance is computed for many rows, and its operand may be costly.
    const ExprPtr distance = distance_.emplace_back(std::make_shared<Expr>(*nearest_.distance));
    distance->arguments[nearest_.query_at] = Expr::Constant(query[0]->type, std::move(value[0]));
    x_.session.database.usage().CountIndexScan(plan_.index->oid(), 1, 0, 0);
    co_return SqlStatus();
  }

  /// Whether the search has no candidate that may be nearer.
  bool IsFinal(Order order) const {
    return has_no_order_ || search_->done() ||
           (order.first <= search_->lower_bound() && !std::isinf(order.first));
  }
  bool IsFirstFinal() const {
    return !ready_.empty() && IsFinal(ready_.begin()->first) &&
           (evicted_.empty() || ready_.begin()->first <= evicted_.begin()->first);
  }

  Task<SqlResult<std::vector<FoundRecord>>> NextRecords(std::size_t count) {
    std::vector<FoundRecord> records;
    while (records.size() < count && !evicted_.empty() && IsFinal(evicted_.begin()->first)) {
      const auto first = evicted_.extract(evicted_.begin());
      records.push_back({.row_key = {}, .value = EncodeEntry(first.mapped(), "")});
    }
    if (!records.empty()) co_return records;
    const std::uint64_t read_before = search_->entries_read();
    COT_CO_ASSIGN(const std::vector<std::string> keys, co_await search_->Next(count));
    for (const std::string& key : keys) {
      if (!seen_.insert(key).second) continue;
      // It may also come to be in evicted_.
      COT_CO_TRY(keys_memory_.Take(2 * ((2 * sizeof(std::string)) + key.size())));
      records.push_back({.row_key = {}, .value = EncodeEntry(key, "")});
    }
    x_.session.database.usage().CountIndexScan(
        plan_.index->oid(), 0, search_->entries_read() - read_before, records.size());
    co_return records;
  }

  void KeepReady(Order order, ReadyRow ready) {
    constexpr std::size_t kReadyRowsMax = 1000;
    ready_bytes_ += BytesOfWideRow(ready.row);
    ready_.emplace(order, std::move(ready));
    if (ready_.size() <= kReadyRowsMax) return;
    const auto last = ready_.extract(std::prev(ready_.end()));
    ready_bytes_ -= BytesOfWideRow(last.mapped().row);
    evicted_.emplace(last.key(), std::move(last.mapped().key));
  }

  Task<SqlStatus> FetchMore(std::size_t want) {
    constexpr std::size_t kSpareRows = 4;
    constexpr std::size_t kFetchedMax = 500;
    const std::size_t count = std::min(std::max(want + kSpareRows, seen_.size() / 2), kFetchedMax);
    COT_CO_ASSIGN(std::vector<FoundRecord> records, co_await NextRecords(count));
    fetcher_.Add(std::move(records));
    while (!fetcher_.done()) {
      RowFetcher::Rows found;
      COT_CO_TRY(co_await fetcher_.Next(std::span(frame_.row, 1), &found));
      for (std::size_t i = 0; Row& row : found.rows) {
        Row distance;
        const Frame frame{.row = &row, .outer = frame_.outer};
        if (!x_.TryInTurn(distance_, frame, &distance))
          COT_CO_TRY(co_await x_.Compute(&distance_, frame, &distance));
        // NaN sorts behind all numbers, and NULL behind that.
        const bool is_null = distance[0].is_null();
        const bool is_number = !is_null && !std::isnan(distance[0].real());
        KeepReady(Order(is_number ? distance[0].real() : INFINITY, is_null),
                  {.key = std::move(found.keys[i++]), .row = std::move(row)});
      }
      if (!rows_memory_.Resize(ready_bytes_)) COT_CO_TRY(co_await x_.Reserve(0));
    }
    co_return SqlStatus();
  }

  const TableScan& plan_;
  Execution& x_;
  const Frame frame_;
  const NearestSearch nearest_;
  RowFetcher fetcher_;
  Memory keys_memory_;
  BufferMemory rows_memory_;
  std::unique_ptr<VectorSearch> search_;
  std::vector<ExprPtr> distance_;
  std::unordered_set<std::string> seen_;
  std::multimap<Order, ReadyRow> ready_;
  std::multimap<Order, std::string>
      evicted_;  // keys of far rows, which are fetched again if needed
  std::size_t ready_bytes_ = 0;
  bool has_no_order_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenVectorScan(const TableScan& plan, Execution& execution,
                                       const Frame& frame) {
  return std::make_unique<VectorScanCursor>(plan, execution, frame);
}

}  // namespace coterie::sql
