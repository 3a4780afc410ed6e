#include "sql/run/scan/pushed_scan.h"

#include <algorithm>
#include <utility>

#include "sql/run/scan/pushed_expression.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/row_fold.h"
#include "sql/types/scan/row_scan.h"
#include "sql/types/scan/scan_expression.h"
#include "sql/types/vectors/nearest_rows.h"

namespace coterie::sql {

namespace {

/// Such a sum is rounded where pages end, which must not depend on which cores are idle.
bool SumsReals(const pushdown::Fold& fold) {
  return std::ranges::any_of(fold.aggregates(), [](const pushdown::Aggregate& one) {
    return one.kind() == pushdown::Aggregate::SUM && one.argument().type() == type_oid::kFloat8;
  });
}

/// Builds a program, and tries each part on the compiler that the shards have.
class ProgramBuilder {
 public:
  ProgramBuilder(const TableScan& scan, Execution& x, const Frame& frame)
      : scan_(scan), x_(x), pusher_(scan, x, frame) {
    const Table& table = *scan.table;
    program_.set_table_columns(static_cast<std::uint32_t>(table.types.size()));
    program_.set_keys(scan.key_place >= 0);
    program_.set_whole_rows(scan.version_place >= 0);
    for (std::size_t i = 0; i < scan.places.size(); ++i) {
      pushdown::Column& column = *program_.add_columns();
      column.set_type(table.types[i]);
      AppendValue(table.types[i], table.missing[i], *column.mutable_missing());
    }
    conjuncts_.set_kind(pushdown::Expression::AND);
    conjuncts_.set_type(type_oid::kBool);
  }

  std::shared_ptr<const PushedScan> Build(const Group* group, const RuntimeFilter::Key* filters) {
    auto out = std::make_shared<PushedScan>();
    if (!checker_.SetColumns(program_)) return out;
    for (const ExprPtr& condition : scan_.condition) AddCondition(condition);
    for (; filters != nullptr; filters = filters->next) AddRuntimeFilter(*filters);
    if (group != nullptr && residual_.empty() && scan_.key_place < 0) AddFold(*group);
    if (scan_.nearest_rows && group == nullptr && residual_.empty())
      AddNearest(*scan_.nearest_rows);
    program_.set_reads_all(!MayStopEarly(scan_, group) && !SumsReals(program_.fold()));
    if (conjuncts_.arguments_size() == 1) {
      program_.mutable_filter()->Swap(conjuncts_.mutable_arguments(0));
    } else if (conjuncts_.arguments_size() > 1) {
      program_.mutable_filter()->Swap(&conjuncts_);
    }
    out->columns = SentColumns();
    for (const std::size_t column : out->columns)
      program_.add_outputs(static_cast<std::uint32_t>(column));
    if (residual_.size() > 1)
      residual_ = {Expr::Make(Expr::Kind::kAnd, type_oid::kBool, std::move(residual_))};
    out->residual = std::move(residual_);
    out->filters = program_.has_filter() || program_.has_fold() || program_.has_nearest();
    out->provisional = pusher_.missed_value();
    if (program_.ByteSizeLong() <= kProgramBytesMax)
      out->program = std::make_shared<const std::string>(program_.SerializeAsString());
    return out;
  }

 private:
  /// Keeps the conjunct if a shard would accept it.
  bool AddConjunct(pushdown::Expression conjunct) {
    const std::size_t bytes = conjunct.ByteSizeLong();
    if (bytes_ + bytes > kProgramBytesMax / 4 * 3) return false;
    // With depth 1, as the AND around them will make it.
    if (checker_.CompileCondition(conjunct, 1) == nullptr) return false;
    bytes_ += bytes;
    *conjuncts_.add_arguments() = std::move(conjunct);
    return true;
  }

  void AddCondition(const ExprPtr& condition) {
    if (condition->kind == Expr::Kind::kAnd) {
      for (const ExprPtr& conjunct : condition->arguments) AddCondition(conjunct);
      return;
    }
    // A volatile conjunct must see the rows that only later ones reject.
    is_behind_volatile_ = is_behind_volatile_ || IsVolatile(*condition);
    pushdown::Expression pushed;
    if (is_behind_volatile_ || !pusher_.Push(*condition, &pushed) ||
        !AddConjunct(std::move(pushed))) {
      residual_.push_back(condition);
    }
  }

  void AddRuntimeFilter(const RuntimeFilter::Key& key) {
    pushdown::Expression test;
    test.set_kind(pushdown::Expression::IN_FILTER);
    test.set_type(type_oid::kBool);
    test.set_value(key.filter);
    pushdown::Expression& column = *test.add_arguments();
    column.set_kind(pushdown::Expression::COLUMN);
    column.set_type(scan_.table->types[key.column]);
    column.set_number(static_cast<std::uint32_t>(key.column));
    AddConjunct(std::move(test));
  }

  bool AddAggregate(const AggregateCall& call, pushdown::Aggregate& out) {
    if (call.distinct || !call.order.empty() || call.arguments.size() > 1) return false;
    const auto kind =
        FoldingOf(*call.call.aggregate, call.arguments.empty() ? 0 : call.arguments[0]->type);
    if (!kind) return false;
    out.set_kind(*kind);
    return (call.arguments.empty() || pusher_.Push(*call.arguments[0], out.mutable_argument())) &&
           (call.filter.empty() || pusher_.Push(*call.filter[0], out.mutable_filter()));
  }

  void AddFold(const Group& group) {
    pushdown::Fold fold;
    fold.set_sorted(group.sorted);
    for (const ExprPtr& key : group.keys) {
      if (!pusher_.Push(*key, fold.add_keys())) return;
    }
    for (const AggregateCall& call : group.aggregates) {
      if (!AddAggregate(call, *fold.add_aggregates())) return;
    }
    const bool fits = bytes_ + fold.ByteSizeLong() <= kProgramBytesMax / 4 * 3;
    if (fits && RowFold::Open(fold, checker_) != nullptr) program_.mutable_fold()->Swap(&fold);
  }

  // A shard would count rows among the nearest that the transaction has changed or removed.
  void AddNearest(const NearestRowsHint& hint) {
    const Oid type = scan_.table->types[hint.column];
    const std::optional<Datum> query = pusher_.FixedValueOf(*hint.query);
    if (x_.work.has_written() || !query || query->is_null() || !IsDenseVector(type)) return;
    std::int64_t rows = 0;
    for (const ExprPtr& count : {hint.count, hint.offset}) {
      if (count == nullptr) continue;
      const std::optional<Datum> value = pusher_.FixedValueOf(*count);
      if (!value || value->is_null() || value->integer() < 0) return;
      rows += std::min<std::int64_t>(value->integer(), NearestRows::kRowsMax + 1);
    }
    if (rows == 0 || rows > NearestRows::kRowsMax) return;
    pushdown::Nearest& nearest = *program_.mutable_nearest();
    nearest.set_column(static_cast<std::uint32_t>(hint.column));
    nearest.set_metric(static_cast<std::uint32_t>(hint.metric));
    nearest.set_query(query->text());
    nearest.set_rows(static_cast<std::uint32_t>(rows));
  }

  std::vector<std::size_t> SentColumns() const {
    std::vector<bool> sent = scan_.outputs;
    sent.resize(scan_.places.size(), true);
    for (const ExprPtr& conjunct : residual_) {
      ForEachPlace(*conjunct, [&](Place place) {
        if (const auto column = pusher_.ColumnAt(place)) sent[*column] = true;
      });
    }
    std::vector<std::size_t> columns;
    for (std::size_t i = 0; i < sent.size(); ++i) {
      if (sent[i] && scan_.places[i] >= 0) columns.push_back(i);
    }
    return columns;
  }

  const TableScan& scan_;
  Execution& x_;
  ExpressionPusher pusher_;
  pushdown::Program program_;
  pushdown::Expression conjuncts_;
  ScanEvaluator checker_;  // evaluates nothing, so what it has compiled need not stay
  std::vector<ExprPtr> residual_;
  std::size_t bytes_ = 0;
  bool is_behind_volatile_ = false;
};

}  // namespace

// Hash aggregation reads all, whatever becomes of its groups.
bool MayStopEarly(const TableScan& scan, const Group* group) {
  return scan.limited && (group == nullptr || group->sorted);
}

std::shared_ptr<const PushedScan> PushScan(const TableScan& scan, const Group* group,
                                           const RuntimeFilter::Key* filters, Execution& x,
                                           const Frame& frame) {
  return ProgramBuilder(scan, x, frame).Build(group, filters);
}

}  // namespace coterie::sql
