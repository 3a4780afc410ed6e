#include "sql/run/constraints/type_checks.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "sql/expr/type_checks.h"
#include "sql/run/execution.h"

namespace coterie::sql {

namespace {

/// A larger value is checked by ResolveCheck, which can yield between its elements.
constexpr std::size_t kCheckedAtOnceBytes = 64U << 10;

struct DomainValue {
  const TypeChecks* domain;
  const Datum* value;
};

/// The parts of `value` that have constraints of their own, inner ones first.
void CollectDomainValues(const TypeChecks& checks, const Datum& value,
                         std::vector<DomainValue>* out) {
  if (value.is_array()) {
    const Row& parts = value.array().elements;
    for (std::size_t i = 0; checks.elements != nullptr && i < parts.size(); ++i)
      CollectDomainValues(*checks.elements, parts[i], out);
    for (const auto& [position, field] : checks.fields) {
      if (position < parts.size()) CollectDomainValues(*field, parts[position], out);
    }
  }
  if (checks.not_null || !checks.constraints.empty()) out->push_back({&checks, &value});
}

/// `constraint` null: NOT NULL.
SqlError DomainViolation(const TypeChecks& domain, const TypeChecks::Constraint* constraint) {
  SqlError error{.state = constraint == nullptr ? "23502" : "23514"};
  error.message = constraint == nullptr
                      ? fmt::format("domain {} does not allow null values", domain.shown_name)
                      : fmt::format("value for domain {} violates check constraint \"{}\"",
                                    domain.shown_name, constraint->name);
  error.schema = domain.schema;
  error.datatype = domain.name;
  if (constraint != nullptr) error.constraint = constraint->name;
  return error;
}

bool IsViolation(const Datum& holds) { return !holds.is_null() && !holds.boolean(); }

void CheckDomainValue(const TypeChecks& domain, const Datum& value, Execution& x) {
  if (domain.not_null && value.is_null()) return x.Fail(DomainViolation(domain, nullptr));
  if (domain.constraints.empty()) return;
  const Row row = {value};
  const std::size_t held = x.held;
  for (const TypeChecks::Constraint& constraint : domain.constraints) {
    const Datum holds = Evaluate(*constraint.holds[0], Frame{.row = &row}, x);
    if (x.stopped()) return;
    if (IsViolation(holds)) return x.Fail(DomainViolation(domain, &constraint));
  }
  x.held = held;
}

}  // namespace

Datum EvaluateCheck(const Expr& check, const Frame& frame, Execution& x) {
  if (const Datum* const answer = x.Answer(check, frame)) return *answer;
  Datum value = Evaluate(*check.arguments[0], frame, x);
  if (x.stopped()) return {};
  const TypeChecks& checks = *check.checks;
  if (checks.waits || (x.may_pause() && BytesOf(value) > kCheckedAtOnceBytes)) {
    x.Ask(check, frame, {std::move(value)});
    return {};
  }
  // All values of a domain share its conditions, so an evaluation cannot resume within one.
  const bool may_pause = x.AllowPause(false);
  if (checks.elements == nullptr && checks.fields.empty()) {
    CheckDomainValue(checks, value, x);
  } else {
    std::vector<DomainValue> parts;
    CollectDomainValues(checks, value, &parts);
    for (std::size_t i = 0; i < parts.size() && !x.stopped(); ++i)
      CheckDomainValue(*parts[i].domain, *parts[i].value, x);
  }
  x.AllowPause(may_pause);
  return value;
}

runtime::Task<SqlResult<Datum>> ResolveCheck(const Expr* check, Datum value, Execution* x) {
  std::vector<DomainValue> parts;
  CollectDomainValues(*check->checks, value, &parts);
  Row row(1), holds;
  for (const DomainValue& part : parts) {
    if (part.domain->not_null && part.value->is_null())
      co_return std::unexpected(DomainViolation(*part.domain, nullptr));
    row[0] = *part.value;
    for (const TypeChecks::Constraint& constraint : part.domain->constraints) {
      COT_CO_TRY(co_await x->Compute(&constraint.holds, Frame{.row = &row}, &holds));
      if (IsViolation(holds[0]))
        co_return std::unexpected(DomainViolation(*part.domain, &constraint));
    }
  }
  co_return value;
}

}  // namespace coterie::sql
