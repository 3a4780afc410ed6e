#include "sql/estimate/estimator.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "sql/catalog/extended_statistics.h"
#include "sql/estimate/selectivity.h"
#include "sql/expr/row_tid.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/state/session_state.h"
#include "sql/stats/key_statistics.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// A table that has never been analyzed may be filled at any moment, and elsewhere.
constexpr double kUnanalyzedRowsMin = 1000;
constexpr double kSelectivityMin = 1e-15;

bool HasStoredRows(const Table& table) { return table.is_table() && !table.is_system(); }

/// Whether a cast keeps the order of values, and nearly keeps them apart.
bool KeepsDistribution(const Expr& cast) {
  const char category = CategoryOf(cast.type);
  if (category != CategoryOf(cast.compared)) return false;
  if (category == 'D')
    return cast.compared == type_oid::kDate || cast.type == type_oid::kTimestamptz;
  return category == 'S' ||
         (category == 'N' && CanCast(cast.compared, cast.type, CastContext::kImplicit));
}

bool IsUniqueByOnePart(const catalog::Index& index) {
  return index.unique() && index.parts_size() == 1 && index.predicate().empty();
}

}  // namespace

Estimator::Estimator(SessionState& session, const Row* parameters)
    : session_(session), evaluator_(session, parameters) {}

void Estimator::AddScan(const logical::Scan& scan) {
  auto at = std::ranges::lower_bound(sources_, scan.first, {}, &Source::first);
  if (scan.width() == 0 || (at != sources_.end() && at->first == scan.first)) return;
  at = sources_.insert(at, Source{.first = scan.first, .table = scan.table});
  for (const auto& [index, form] : scan.forms) {
    for (std::size_t part = 0; part < form.parts.size(); ++part) {
      if (form.parts[part] == nullptr) continue;
      at->expressions.push_back(
          {.value = form.parts[part], .index = index, .part = static_cast<int>(part)});
    }
  }
  for (const catalog::Index& index : scan.table->stored.indexes()) {
    const auto form = scan.forms.find(index.oid());
    for (int part = 0; part < index.parts_size(); ++part) {
      KeyedValue value{.scheme = SampledKeyScheme(index, part)};
      const std::uint32_t column = index.parts(part).column();
      if (value.scheme == nullptr || (column == 0 && form == scan.forms.end())) continue;
      // `expressions` keeps it alive.
      if (column == 0) value.expression = form->second.parts[static_cast<std::size_t>(part)].get();
      value.column = scan.first + static_cast<int>(column) - 1;
      value.type = column == 0 ? value.expression->type : scan.table->types[column - 1];
      at->keyed.push_back({.value = value, .index = index.oid(), .part = part});
    }
  }
}

void Estimator::AddColumn(ColumnId column, const ExprPtr& value) {
  computed_.try_emplace(column, value);
}

const Estimator::Source* Estimator::SourceOf(ColumnId column) const {
  const auto after = std::ranges::upper_bound(sources_, column, {}, &Source::first);
  if (after == sources_.begin()) return nullptr;
  const Source& source = after[-1];
  return column - source.first < source.table->stored.columns_size() ? &source : nullptr;
}

const TableEstimate& Estimator::EstimateOf(const Table& table) {
  for (const Assumptions::OfTable& known : assumptions_.tables) {
    if (known.table->stored.storage() == table.stored.storage()) return known.estimate;
  }
  const auto source = std::ranges::find_if(
      sources_, [&table](const Source& one) { return one.table.get() == &table; });
  TablePtr owner = source != sources_.end() ? source->table : session_.catalog->Find(table.oid());
  if (owner.get() != &table) owner = std::make_shared<const Table>(table);
  assumptions_.tables.push_back(
      {.table = std::move(owner), .estimate = session_.statistics.EstimateOf(table)});
  return assumptions_.tables.back().estimate;
}

double Estimator::RowsOf(const Table& table) {
  if (table.is_system()) {
    // Most of them have some rows for each relation.
    return 200 + (5 * static_cast<double>(session_.catalog->tables().size()));
  }
  if (!HasStoredRows(table)) return 1;
  const TableEstimate& estimate = EstimateOf(table);
  return std::max(estimate.rows, estimate.analyzed ? 1 : kUnanalyzedRowsMin);
}

Distribution Estimator::DistributionOf(const Table& table, Oid type,
                                       const ColumnStatistics* statistics) {
  Distribution out{.type = type, .rows = RowsOf(table)};
  if (statistics == nullptr || !statistics->Describes(type) || statistics->sampled == 0) return out;
  out.statistics = statistics;
  out.added_share = std::max(0.0, 1 - (EstimateOf(table).analyzed_rows / out.rows));
  return out;
}

std::optional<Estimator::Subject> Estimator::SubjectOfColumn(const Source& source,
                                                             const Expr& column) {
  const Table& table = *source.table;
  const int number = column.place.slot - source.first;
  const catalog::Column& stored = table.stored.columns(number);
  const TableStatistics* const all =
      HasStoredRows(table) ? EstimateOf(table).statistics.get() : nullptr;
  const Oid type = table.types[static_cast<std::size_t>(number)];
  Distribution distribution =
      DistributionOf(table, type, all == nullptr ? nullptr : all->OfColumn(number, type));
  distribution.not_null = stored.not_null();
  distribution.unique =
      (table.is_system() && stored.name() == "oid") ||
      std::ranges::any_of(table.stored.indexes(), [number](const catalog::Index& index) {
        return IsUniqueByOnePart(index) && std::cmp_equal(index.parts(0).column(), number + 1);
      });
  return Subject{.distribution = distribution,
                 .table = &table,
                 .source = source.first,
                 .column = number,
                 .bare = &column};
}

std::optional<Estimator::Subject> Estimator::SubjectOfExpression(const Expr& value) {
  for (const Source& source : sources_) {
    for (const Source::IndexExpression& one : source.expressions) {
      if (one.value->kind != value.kind || !IsSame(*one.value, value)) continue;
      const Table& table = *source.table;
      const TableStatistics* const all = EstimateOf(table).statistics.get();
      Distribution distribution = DistributionOf(
          table, value.type, all == nullptr ? nullptr : all->OfExpression(one.index, one.part));
      distribution.unique =
          std::ranges::any_of(table.stored.indexes(), [&one](const catalog::Index& index) {
            return index.oid() == one.index && IsUniqueByOnePart(index);
          });
      return Subject{.distribution = distribution,
                     .table = &table,
                     .source = source.first,
                     .column = -1,
                     .bare = &value};
    }
  }
  return std::nullopt;
}

std::optional<Estimator::Subject> Estimator::SubjectOfTid(const Expr& tid) {
  const Expr& key = *tid.arguments[0];
  // The id of a stored key follows those of its table's columns.
  const ExprPtr column =
      key.arguments.empty() ? Expr::Slot(key.place.slot - 1, 0) : key.arguments[0];
  std::optional<Subject> out = SubjectOf(*column);
  if (!out) return out;
  out->distribution = DistributionOf(*out->table, tid.type, nullptr);
  out->distribution.not_null = out->distribution.unique = true;
  out->column = -1;
  out->bare = &tid;
  return out;
}

std::optional<Estimator::Subject> Estimator::SubjectOf(const Expr& value) {
  if (value.kind == Expr::Kind::kConstant || value.kind == Expr::Kind::kParameter || !HasStack())
    return std::nullopt;
  if (IsRowTid(value)) return SubjectOfTid(value);
  if (value.kind != Expr::Kind::kSlot) {
    std::optional<Subject> indexed = SubjectOfExpression(value);
    if (indexed || value.kind != Expr::Kind::kCast || !KeepsDistribution(value)) return indexed;
    return SubjectOf(*value.arguments.front());
  }
  if (const Source* const source = SourceOf(value.place.slot))
    return SubjectOfColumn(*source, value);
  const auto computed = computed_.find(value.place.slot);
  if (computed == computed_.end()) return std::nullopt;
  std::optional<Subject> subject = SubjectOf(*computed->second);
  if (subject) subject->bare = &value;
  return subject;
}

double Estimator::Measure(const Probe& probe, const ExprPtr& identity) {
  ProbeKey key{
      probe.kind,
      probe.of.statistics,
      probe.of.rows,
      identity != nullptr ? identity : probe.value,
      probe.high,
      (probe.low_inclusive ? 1 : 0) + (probe.high_inclusive ? 2 : 0) + (probe.of.unique ? 4 : 0)};
  if (const auto known = measured_.find(key); known != measured_.end()) return known->second;
  const double result = probe.Measure(evaluator_);
  measured_.emplace(std::move(key), result);
  const auto varies = [](const ExprPtr& e) {
    return e != nullptr && DependenceOf(*e, Dependence::kNothing) != Dependence::kNothing;
  };
  if (varies(probe.value) || varies(probe.high))
    assumptions_.estimates.push_back({.probe = probe, .result = result});
  return result;
}

double Estimator::Selectivity(std::span<const ExprPtr> conjuncts, const ColumnSet& own) {
  return std::clamp(Conditions(*this, &own).ShareOfAll(conjuncts), kSelectivityMin, 1.0);
}

double Estimator::JoinSelectivity(const ExprPtr& condition) {
  return std::clamp(Conditions(*this, nullptr).ShareOf(condition), kSelectivityMin, 1.0);
}

std::optional<double> Estimator::DistinctValues(const ExprPtr& value) {
  if (const std::optional<Subject> subject = SubjectOf(*value))
    return subject->distribution.Distinct();
  if (!HasStack()) return std::nullopt;
  if (value->kind == Expr::Kind::kSlot) {
    const auto computed = computed_.find(value->place.slot);
    if (computed != computed_.end()) return DistinctValues(computed->second);
  }
  if (DependenceOf(*value) != Dependence::kRows) return 1;
  if (value->type == type_oid::kBool) return 2;
  if (value->arguments.empty() || IsVolatile(*value)) return std::nullopt;
  // A function has no more results than it has combinations of arguments.
  double product = 1;
  for (const ExprPtr& argument : value->arguments) {
    const std::optional<double> distinct = DistinctValues(argument);
    if (!distinct) return std::nullopt;
    product = std::min(product * *distinct, 1 / kSelectivityMin);
  }
  return product;
}

std::vector<Estimator::Correlated> Estimator::CorrelatedAmong(std::span<const Subject> subjects) {
  constexpr std::size_t kSubjectsMax = 64;
  std::vector<Correlated> groups;
  if (subjects.size() < 2 || subjects.size() > kSubjectsMax) return groups;
  for (const Subject& first : subjects) {
    if (first.distribution.statistics == nullptr) continue;
    const StatisticsPtr all = EstimateOf(*first.table).statistics;
    for (const ColumnStatistics& counted : all->columns) {
      const ObjectPtr object =
          counted.index == 0 ? nullptr : session_.catalog->FindObject(counted.index);
      if (object == nullptr || counted.distinct == 0) continue;
      const std::vector<int> columns = ColumnsOfCombination(object->statistics(), counted.part);
      if (columns.empty() || columns.front() != first.column) continue;
      const auto distinct = [](const Distribution& of) {
        return std::max(1.0, of.Distinct().value_or(1));
      };
      Correlated group{.redundancy =
                           1 / distinct(DistributionOf(*first.table, counted.type, &counted))};
      for (const int column : columns) {
        const auto found = std::ranges::find_if(subjects, [&](const Subject& one) {
          return one.source == first.source && one.column == column;
        });
        if (found == subjects.end()) break;
        group.members.push_back(static_cast<std::size_t>(found - subjects.begin()));
        group.redundancy *= distinct(found->distribution);
      }
      if (group.members.size() == columns.size() && group.redundancy > 1)
        groups.push_back(std::move(group));
    }
  }
  std::ranges::sort(groups, std::greater(), &Correlated::redundancy);
  std::vector<Correlated> disjoint;
  std::uint64_t taken = 0;
  for (Correlated& group : groups) {
    std::uint64_t bits = 0;
    for (const std::size_t member : group.members) bits |= std::uint64_t{1} << member;
    if ((bits & taken) != 0) continue;
    taken |= bits;
    disjoint.push_back(std::move(group));
  }
  return disjoint;
}

double Estimator::RedundancyOf(std::span<const ExprPtr> values) {
  if (values.size() < 2) return 1;
  std::vector<Subject> subjects;
  for (const ExprPtr& value : values) {
    if (const std::optional<Subject> subject = SubjectOf(*value)) subjects.push_back(*subject);
  }
  double product = 1;
  for (const Correlated& group : CorrelatedAmong(subjects)) product *= group.redundancy;
  return product;
}

std::optional<double> Estimator::Magnitude(const ExprPtr& value) {
  if (value == nullptr) return std::nullopt;
  if (value->kind == Expr::Kind::kArray && !value->joined)
    return static_cast<double>(value->arguments.size());
  if (DependenceOf(*value) == Dependence::kRows) return std::nullopt;
  const double magnitude = Measure({.kind = Probe::Kind::kMagnitude,
                                    .value = value,
                                    .fallback = std::numeric_limits<double>::infinity()});
  return std::isfinite(magnitude) ? std::optional(magnitude) : std::nullopt;
}

std::optional<Datum> Estimator::Fold(const ExprPtr& expression) {
  if (DependenceOf(*expression) != Dependence::kNothing) return std::nullopt;
  return evaluator_.ValueOf(expression);
}

std::optional<Datum> Estimator::Decide(const ExprPtr& condition) {
  const Dependence dependence = DependenceOf(*condition);
  if (dependence > Dependence::kParameters) return std::nullopt;
  std::optional<Datum> value = evaluator_.ValueOf(condition);
  if (!value || !(value->is_null() || value->is_boolean())) return std::nullopt;
  if (dependence == Dependence::kParameters &&
      std::ranges::count(assumptions_.conditions, condition,
                         &Assumptions::OfCondition::condition) == 0)
    assumptions_.conditions.push_back({.condition = condition, .value = *value});
  return value;
}

}  // namespace coterie::sql
