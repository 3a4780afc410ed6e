#include "sql/plan/tid_scan.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sql/expr/row_tid.h"
#include "sql/logical/expressions.h"
#include "sql/plan/costs.h"
#include "sql/types/type.h"

namespace coterie::sql::indexing {

namespace {

constexpr double kUsualTidListLength = 10;

bool IsTidOfScan(const Expr& value, const logical::Scan& scan) {
  if (!IsRowTid(value)) return false;
  const Expr& key = *value.arguments[0];
  if (key.kind == Expr::Kind::kSlot) return key.place.slot == scan.key;
  const auto is_part = [&](const ExprPtr& field, const catalog::IndexPart& part) {
    return ColumnOf(*field) == scan.first + static_cast<int>(part.column()) - 1;
  };
  const catalog::Index* const primary = scan.table->primary();
  return primary != nullptr && std::ranges::equal(key.arguments, primary->parts(), is_part);
}

void AddTidBox(KeyTest test, ExprPtr value, Bounds* out) {
  test.value = out->values.size();
  out->boxes.push_back({test});
  out->values.push_back(std::move(value));
}

/// Adds the ctids of `(tableoid, ctid) IN (SELECT ...)`. False: it is another condition.
bool AddTidsOfRows(const Expr& e, const logical::Scan& scan, Bounds* out) {
  if (e.kind != Expr::Kind::kAny || e.compared != type_oid::kRecord ||
      e.comparison != Comparison::kEqual || e.arguments[0]->kind != Expr::Kind::kRecord ||
      e.arguments[1]->kind != Expr::Kind::kSubquery || !e.arguments[1]->constant ||
      e.arguments[1]->query->outputs.size() != e.arguments[0]->arguments.size()) {
    return false;
  }
  const logical::Exprs& fields = e.arguments[0]->arguments;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (!IsTidOfScan(*fields[i], scan) || e.arguments[1]->query->outputs[i]->type != type_oid::kTid)
      continue;
    AddTidBox({.kind = KeyTest::Kind::kAny, .part = i}, e.arguments[1], out);
    return true;
  }
  return false;
}

/// Adds ctids of which each row that passes has one. False: there are no such, and it adds none.
bool AddTids(const Restriction& one, const logical::Scan& scan, Bounds* out) {
  const auto add = [&](const Restriction& child) { return AddTids(child, scan, out); };
  switch (one.shape) {
    case Restriction::Shape::kOther:
      return AddTidsOfRows(*one.condition, scan, out);
    case Restriction::Shape::kAnd:
      return std::ranges::any_of(one.children, add);
    case Restriction::Shape::kOr: {
      const std::size_t before = out->boxes.size();
      if (std::ranges::all_of(one.children, add)) return !one.children.empty();
      out->boxes.resize(before);
      out->values.resize(before);
      return false;
    }
    case Restriction::Shape::kTest:
      break;
  }
  if (one.value == nullptr || one.test.comparison != Comparison::kEqual ||
      !IsTidOfScan(*one.subject, scan)) {
    return false;
  }
  AddTidBox(one.test, one.value, out);
  return true;
}

double CountOfTids(const Bounds& bounds, Estimator& estimator) {
  double count = 0;
  for (const Bounds::Box& box : bounds.boxes) {
    count += box[0].kind == KeyTest::Kind::kAny
                 ? estimator.Magnitude(bounds.values[box[0].value]).value_or(kUsualTidListLength)
                 : 1;
  }
  return std::max(count, 1.0);
}

}  // namespace

std::shared_ptr<TableScan> DraftTidScan(const AccessContext& context,
                                        const TableConditions& conditions) {
  const ScanRequest& request = context.request;
  Bounds bounds;
  const auto used = std::ranges::find_if(conditions.restrictions, [&](const Restriction& one) {
    return AddTids(one, request.scan, &bounds);
  });
  for (const ExprPtr& one : request.tested_above) {
    if (bounds.empty()) AddTidsOfRows(*one, request.scan, &bounds);
  }
  if (bounds.empty()) return nullptr;
  const double rows = CountOfTids(bounds, context.estimator);
  const double each = cost::kLookup * (request.batch > 1 ? cost::kJoinLookupFactor : 1);
  auto scan = MakeStep<TableScan>(
      rows, (cost::kRequest / request.batch) + (std::min(rows, request.goal.wanted) * each));
  scan->table = request.scan.table;
  scan->alias = request.scan.alias;
  scan->bounds = std::move(bounds);
  scan->by_tid = scan->unique = true;
  scan->limited = std::isfinite(request.goal.wanted);
  scan->condition = conditions.given;
  if (used != conditions.restrictions.end() && used->shape == Restriction::Shape::kTest &&
      used->exact) {
    const std::size_t origin = conditions.origins[used->conjunct];
    if (std::ranges::count(conditions.origins, origin) == 1)
      scan->condition.erase(scan->condition.begin() + static_cast<std::ptrdiff_t>(origin));
  }
  return scan;
}

void BoundByTidRange(const AccessContext& context, const TableConditions& conditions,
                     TableScan* scan) {
  Bounds::Box box;
  for (const Restriction& one : conditions.restrictions) {
    if (one.shape != Restriction::Shape::kTest || one.test.kind != KeyTest::Kind::kCompare ||
        one.test.comparison == Comparison::kEqual || one.test.comparison == Comparison::kNotEqual ||
        !IsTidOfScan(*one.subject, context.request.scan)) {
      continue;
    }
    box.push_back({.comparison = one.test.comparison, .value = scan->bounds.values.size()});
    scan->bounds.values.push_back(one.value);
  }
  if (box.empty()) return;
  scan->bounds.boxes = {std::move(box)};
  scan->by_tid = true;
}

}  // namespace coterie::sql::indexing
