#include "sql/run/analyze.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/bind/binder.h"
#include "sql/bind/index_entry.h"
#include "sql/catalog/extended_statistics.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/large_row.h"
#include "sql/catalog/layout.h"
#include "sql/run/execution.h"
#include "sql/run/write/inverted_writer.h"
#include "sql/state/activity/progress.h"
#include "sql/state/binding_scope.h"
#include "sql/state/offloader.h"
#include "sql/state/session_state.h"
#include "sql/state/statistics/statistics_cache.h"
#include "sql/state/work.h"
#include "sql/stats/key_statistics.h"
#include "sql/stats/row_sample.h"
#include "sql/types/scan/scan_page.h"
#include "txn/only_values.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kSampledRowsOfTarget = 300;
constexpr std::size_t kSampledRowsMax = 300'000;
constexpr std::size_t kCountedCombinationsMax = 200;
/// Of the values in one table's record.
constexpr std::size_t kStatisticsBytesMax = 256U << 10;
/// A larger sample is sorted off the reactor.
constexpr Knob kInlineSummaryRows("sql.inline_summary_rows", 1000, 8);

class TableAnalyzer {
 public:
  TableAnalyzer(SessionState& session, AnalysisRequest request)
      : session_(session),
        request_(std::move(request)),
        table_(*request_.table),
        idle_work_(session.database),
        x_({.world = session.database.world(), .work = idle_work_, .session = session},
           no_parameters_, session.MakeContext()),
        // The same rows give the same statistics, and so the same plans.
        sample_(std::make_shared<RowSample>(
            std::min(kSampledRowsMax, request_.target * kSampledRowsOfTarget), /*seed=*/1)) {}

  Task<SqlResult<Analysis>> Run() {
    StatisticsCache& cache = session_.database.statistics();
    Analysis out{.began_ns = cache.NextSampleTime(table_)};
    if (const StatisticsCache::Entry* const entry = cache.Find(table_.stored.storage()))
      out.seen = entry->Current().changes;
    ChooseSubjects();
    Progress progress(session_, Progress::Command::kAnalyze, table_.oid(),
                      request_.job == nullptr ? "ANALYZE" : "");
    progress.expected_rows = static_cast<std::uint64_t>(session_.statistics.Peek(table_).rows);
    for (std::string next = table_.prefix; !next.empty();) {
      const std::int64_t before = rows_;
      COT_CO_ASSIGN(next, co_await SamplePage(std::move(next)));
      COT_CO_TRY(co_await EndPage(static_cast<std::uint64_t>(rows_ - before)));
      progress.rows = static_cast<std::uint64_t>(rows_);
      COT_CO_TRY(co_await x_.Rest());
    }
    out.rows = rows_;
    progress.scanned = true;
    COT_CO_ASSIGN(out.statistics, co_await SummarizeAll());
    co_return out;
  }

 private:
  struct Subject {
    ColumnStatistics statistics;
    std::vector<ExprPtr> expression{};  ///< none: it is a column, or cannot be computed
    std::vector<int> combined{};  ///< the columns whose combinations it counts, by their hashes
  };

  /// A part of an inverted index.
  struct KeyedSubject {
    ColumnStatistics statistics;
    const KeyScheme* scheme;
    std::vector<ExprPtr> expression{};  ///< none: it cannot be computed
    KeySample sample{};
  };

  void ChooseKeyedSubjects(const catalog::Index& index, const SqlResult<TableRules::Entry>& entry) {
    for (int part = 0; part < index.parts_size(); ++part) {
      const KeyScheme* const scheme = SampledKeyScheme(index, part);
      if (scheme == nullptr) continue;
      keyed_.push_back({.statistics = {.index = index.oid(),
                                       .part = KeyStatisticsPart(part),
                                       .type = type_oid::kBytea},
                        .scheme = scheme});
      const ExprPtr value = entry ? entry->parts[static_cast<std::size_t>(part)] : nullptr;
      if (value != nullptr && !HasRoutineCall(*value)) keyed_.back().expression = {value};
    }
  }

  void ChooseSubjects() {
    for (int i = 0; i < table_.stored.columns_size(); ++i) {
      const catalog::Column& column = table_.stored.columns(i);
      const bool wanted = request_.columns.empty() || std::ranges::count(request_.columns, i) > 0;
      if (wanted && !column.dropped())
        subjects_.push_back({.statistics = {.column = i, .type = PlainType(column.type())}});
    }
    if (!request_.columns.empty()) return;
    for (const ObjectPtr& object : StatisticsObjectsOf(*session_.catalog, table_.oid())) {
      for (const int bits : CountedCombinations(object->statistics())) {
        if (subjects_.size() >= table_.types.size() + kCountedCombinationsMax) break;
        subjects_.push_back(
            {.statistics = {.index = object->oid(), .part = bits, .type = type_oid::kInt8},
             .combined = ColumnsOfCombination(object->statistics(), bits)});
      }
    }
    for (const catalog::Index& index : table_.stored.indexes()) {
      const bool has_expressions =
          std::ranges::count(index.parts(), 0U, &catalog::IndexPart::column) > 0;
      if (!has_expressions && !IsInverted(index)) continue;
      const BindingScope scope(session_, BindingsOf(index));
      Binder binder(session_, "", {});
      const SqlResult<TableRules::Entry> entry = EntryOf(binder, request_.table, index);
      ChooseKeyedSubjects(index, entry);
      for (int part = 0; part < index.parts_size(); ++part) {
        if (index.parts(part).column() != 0) continue;
        Subject subject{.statistics = {.index = index.oid(), .part = part}};
        if (entry) subject.expression.push_back(entry->parts[static_cast<std::size_t>(part)]);
        if (entry) subject.statistics.type = subject.expression.front()->type;
        // An analysis has no transaction in which a user's function could run.
        if (entry && HasRoutineCall(*subject.expression.front())) subject.expression.clear();
        subjects_.push_back(std::move(subject));
      }
    }
  }

  Task<SqlStatus> EndPage(std::uint64_t rows) {
    std::size_t bytes = sample_->bytes();
    for (const KeyedSubject& subject : keyed_) bytes += subject.sample.bytes();
    if (request_.job == nullptr) {
      if (!memory_.Resize(bytes)) co_return co_await x_.Reserve(0);
      co_return SqlStatus();
    }
    // A reservation would keep a statement that needs the whole budget from running meanwhile.
    charge_ = x_.world.memory().Charge(runtime::MemoryConsumer::kBackground, bytes);
    const double left = session_.statistics.Peek(table_).rows - static_cast<double>(rows_);
    co_await request_.job->Pace(
        {.done = rows,
         .backlog = static_cast<std::uint64_t>(std::max(left, 0.0)),
         .position = fmt::format("table {}, row {}", table_.name(), rows_)});
    co_return SqlStatus();
  }

  /// Returns where the next page begins; "": there is none.
  Task<SqlResult<std::string>> SamplePage(std::string begin) {
    const double rate = sample_->rate();
    std::vector<txn::ScanPart> parts(1);
    parts[0].begin = std::move(begin);
    parts[0].end = PrefixEnd(table_.prefix);
    parts[0].limit = txn::kOnlyValues;
    if (rate < 1) parts[0].program = SampleProgram(rate, /*seed=*/1);
    Work latest(session_.database, txn::Isolation::kReadCommitted);
    latest.ChargeTo(session_.memory);
    Work& work = request_.work != nullptr ? *request_.work : latest;
    COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await work.ScanMany(std::move(parts)));
    for (const txn::Item& item : pages.front().items) COT_CO_TRY(co_await TakeItem(&item, rate));
    co_return std::move(pages.front().next);
  }

  Task<SqlStatus> TakeItem(const txn::Item* item, double rate) {
    std::vector<std::string_view> rows;
    const bool sampled = item->key() == txn::kScanned;
    if (sampled) {
      COT_CO_ASSIGN(const SampledRows page, ReadSample(item->value()));
      rows.assign(page.rows.begin(), page.rows.end());
      rows_ += static_cast<std::int64_t>(page.visited);
    } else if (item->key().empty()) {
      for (std::string_view rest = item->value(); !rest.empty(); ++rows_) {
        const std::optional<std::string_view> row = GetLengthPrefixed(rest);
        if (!row) co_return Refuse("XX001", "a page of a table cannot be read");
        rows.push_back(*row);
      }
    } else {
      rows.emplace_back(item->value());
      ++rows_;
    }
    for (const std::string_view row : rows) {
      const std::optional<double> priority = sample_->Draw(sampled ? rate : 1);
      if (!priority) continue;
      COT_CO_TRY(co_await TakeRow(row, *priority));
      x_.Spend(row.size());
      if (x_.Count(1 + (subjects_.size() / 8))) COT_CO_TRY(co_await x_.Rest());
    }
    co_return SqlStatus();
  }

  /// Of a row that is stored in chunks, only the columns in its head count.
  Task<SqlStatus> TakeRow(std::string_view stored, double priority) {
    std::optional<LargeRow> large;
    if (IsLargeRow(stored)) large = LargeRow::Decode(stored);
    if (large) stored = large->head;
    row_.resize(table_.types.size());
    COT_CO_ASSIGN(std::size_t known, DecodeValues(table_.types, stored, row_));
    for (; !large && known < row_.size(); ++known) row_[known] = table_.missing[known];
    const double key_rate =
        std::min(sample_->rate(), KeySample::RateAfter(static_cast<double>(rows_)));
    if (!keyed_.empty() && !large && priority < key_rate) COT_CO_TRY(co_await TakeKeys(key_rate));
    std::string cells;
    for (Subject& subject : subjects_) {
      const ColumnStatistics& of = subject.statistics;
      const Datum* value = nullptr;
      if (of.column >= 0 && std::cmp_less(of.column, known))
        value = &row_[static_cast<std::size_t>(of.column)];
      if (!subject.expression.empty() && !large) {
        // It may fail for rows that a partial index leaves out.
        const SqlStatus computed =
            co_await x_.Compute(&subject.expression, Frame{.row = &row_}, &computed_);
        if (computed) value = computed_.data();
        if (!computed) COT_CO_TRY(session_.CheckRunning());
      }
      if (!subject.combined.empty() && std::cmp_less(subject.combined.back(), known)) {
        computed_.assign(1, HashOfColumns(subject.combined));
        value = computed_.data();
      }
      if (value != nullptr) {
        RowSample::AppendCell(of.type, *value, &cells);
      } else {
        RowSample::AppendUnknownCell(&cells);
      }
    }
    sample_->Add(priority, std::move(cells));
    co_return SqlStatus();
  }

  Datum HashOfColumns(const std::vector<int>& columns) const {
    std::string bytes;
    for (const std::size_t column : columns)
      AppendValues({&table_.types[column], 1}, {&row_[column], 1}, bytes);
    return Datum(static_cast<std::int64_t>(std::hash<std::string>()(bytes)));
  }

  Task<SqlStatus> TakeKeys(double rate) {
    for (KeyedSubject& subject : keyed_) {
      if (subject.expression.empty()) continue;
      const SqlStatus computed =
          co_await x_.Compute(&subject.expression, Frame{.row = &row_}, &computed_);
      COT_CO_TRY(session_.CheckRunning());
      if (!computed) continue;
      const SqlResult<std::vector<std::string>> keys =
          co_await KeysOfValue(&x_, subject.scheme, subject.expression[0]->type, computed_[0]);
      if (!keys) continue;
      subject.sample.Add(*keys, rate);
      if (x_.Count(keys->size())) COT_CO_TRY(co_await x_.Rest());
    }
    co_return SqlStatus();
  }

  Task<SqlResult<StatisticsPtr>> SummarizeAll() {
    auto out = std::make_shared<TableStatistics>();
    const StatisticsPtr before = session_.statistics.EstimateOf(table_).statistics;
    if (!request_.columns.empty() && before != nullptr) {
      for (const ColumnStatistics& kept : before->columns) {
        if (std::ranges::count(request_.columns, kept.column) == 0) out->columns.push_back(kept);
      }
    }
    const SummaryLimits limits{
        .target = request_.target,
        .bytes = kStatisticsBytesMax /
                 std::max<std::size_t>({1, subjects_.size(), table_.types.size()})};
    for (const Subject& subject : subjects_) {
      auto summarize = [sample = sample_, rows = static_cast<double>(rows_), limits,
                        column = subject.statistics]() mutable -> SqlResult<ColumnStatistics> {
        Summarize(sample->TakeColumn(column.type), rows, limits, &column);
        return std::move(column);
      };
      SqlResult<ColumnStatistics> column;
      if (sample_->size() <= kInlineSummaryRows.value()) {
        column = summarize();
      } else {
        column = co_await session_.database.offloader->Run(std::move(summarize));
      }
      COT_CO_ASSIGN(out->columns.emplace_back(), std::move(column));
      COT_CO_TRY(co_await x_.Rest());
    }
    for (const KeyedSubject& subject : keyed_) {
      const SummaryLimits of_keys{.target = request_.target,
                                  .bytes = kStatisticsBytesMax / (2 + keyed_.size())};
      subject.sample.Summarize(of_keys, &out->columns.emplace_back(subject.statistics));
      COT_CO_TRY(co_await x_.Rest());
    }
    co_return StatisticsPtr(std::move(out));
  }

  SessionState& session_;
  const AnalysisRequest request_;
  const Table& table_;
  Work idle_work_;  // index expressions read nothing
  const Row no_parameters_;
  Execution x_;
  BufferMemory memory_{x_};       // of the sample, for a client
  runtime::MemoryCharge charge_;  // the same for a job
  std::vector<Subject> subjects_;
  std::vector<KeyedSubject> keyed_;
  const std::shared_ptr<RowSample> sample_;  // shared with the thread that sorts it
  std::int64_t rows_ = 0;
  Row row_;
  Row computed_;
};

}  // namespace

Task<SqlResult<Analysis>> AnalyzeTable(SessionState* session, AnalysisRequest request) {
  TableAnalyzer analyzer(*session, std::move(request));
  co_return co_await analyzer.Run();
}

}  // namespace coterie::sql
