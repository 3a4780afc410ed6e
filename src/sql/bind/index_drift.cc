#include "sql/bind/index_drift.h"

#include <algorithm>

#include "sql/estimate/constant_evaluator.h"
#include "sql/guard.h"
#include "sql/types/names.h"
#include "sql/types/type.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

namespace {

/// How such a literal is read depends on DateStyle, IntervalStyle or the clock.
bool IsTemporalLiteral(const Expr& e) {
  using namespace type_oid;
  constexpr Oid kTypes[] = {kDate, kTime, kTimetz, kTimestamp, kTimestamptz, kInterval};
  if (e.kind != Expr::Kind::kConstant) return false;
  if (CategoryOf(e.type) == 'R') return true;  // a range, perhaps of such values
  const Oid element = ElementOf(e.type);
  return std::ranges::count(kTypes, element != 0 ? element : e.type) > 0;
}

/// What functions and constants depend on although they count as immutable.
IndexDrift HiddenDriftOf(const Expr& e) {
  // A row gains and loses columns, and hstore() prints them by the session's settings.
  if (!HasStack() || IsComposite(e.type) || IsTemporalLiteral(e)) return IndexDrift::kAnyTime;
  if (e.type == type_oid::kRegconfig || e.type == type_oid::kRegdictionary) {
    const bool is_built_in = e.kind == Expr::Kind::kConstant && e.type == type_oid::kRegconfig &&
                             e.value.is_integer() && e.value.integer() < kFirstUserOid;
    return is_built_in ? IndexDrift::kWithSystem : IndexDrift::kAnyTime;
  }
  const bool uses_zone = e.call.function != nullptr && e.call.function->name == "timezone";
  IndexDrift most = uses_zone ? IndexDrift::kWithSystem : IndexDrift::kNever;
  for (const ExprPtr& argument : e.arguments) most = std::max(most, HiddenDriftOf(*argument));
  return most;
}

}  // namespace

IndexDrift DriftOf(const TableRules::Entry& rule) {
  IndexDrift most = IndexDrift::kNever;
  for (const auto* const list : {&rule.parts, &rule.predicate}) {
    for (const ExprPtr& e : *list) {
      if (e->kind == Expr::Kind::kSlot) continue;
      if (DependenceOf(*e, Dependence::kNothing) != Dependence::kNothing)
        return IndexDrift::kAnyTime;
      most = std::max(most, HiddenDriftOf(*e));
    }
  }
  return most;
}

}  // namespace coterie::sql
