#include "sql/expr/indexed_call.h"

#include <utility>

#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// Without the casts that leave a value's keys as they are.
const Expr& WithoutKeylessCasts(const Expr& expression) {
  const auto common = [](Oid type) {
    type = RepresentationOf(type);
    if (type == type_oid::kVarchar || type == type_oid::kCitext) return type_oid::kText;
    return type == type_oid::kCidr ? type_oid::kInet : type;
  };
  const Expr* e = &expression;
  while (e->kind == Expr::Kind::kCast && e->modifier < 0 &&
         common(e->type) == common(e->compared) && e->type != type_oid::kCidr &&
         (!IsOfCatalog(e->type) || IsDomain(e->compared))) {
    e = e->arguments[0].get();
  }
  return *e;
}

bool IsKeyedValue(const Expr& argument, const KeyedValue& value) {
  const Expr& bare = WithoutKeylessCasts(argument);
  if (value.expression != nullptr) return IsSame(WithoutKeylessCasts(*value.expression), bare);
  return bare.kind == Expr::Kind::kSlot && bare.place.slot == value.column;
}

std::size_t NodesOfKeyQuery(const KeyQuery& query) {
  std::size_t nodes = 1;
  for (const KeyQuery& child : query.children) nodes += NodesOfKeyQuery(child);
  return nodes;
}

/// As IndexedOperator::function; "": it has none.
std::string_view OperatorFunctionOf(const Expr& e) {
  using enum Expr::Kind;
  if ((e.kind != kCall && e.kind != kCompare && e.kind != kAny) || e.arguments.size() != 2)
    return "";
  if (e.kind != kCompare && e.call.function != nullptr) return e.call.function->name;
  return e.compared != 0 && e.comparison == Comparison::kEqual ? "=" : "";
}

}  // namespace

KeyQuery KeyOperation::QueryFor(const Datum& operand, const CallContext& context) const {
  const auto query_for = [&](const Datum& value, Oid type) {
    if (value.is_null()) return KeyQuery::None();
    return indexed->query({.value = value,
                           .type = RepresentationOf(type),
                           .indexed_type = RepresentationOf(indexed_type),
                           .context = context});
  };
  if (!is_any || operand.is_null()) return query_for(operand, operand_type);
  if (!operand.is_array()) return KeyQuery::All();
  // A larger tree takes more memory and time than a scan of most tables.
  constexpr std::size_t kNodesMax = 50'000;
  std::vector<KeyQuery> each;
  std::size_t nodes = 0;
  for (const Datum& element : operand.array().elements) {
    nodes += NodesOfKeyQuery(each.emplace_back(query_for(element, ElementOf(operand_type))));
    if (nodes > kNodesMax) return KeyQuery::All();
  }
  return KeyQuery::Or(std::move(each));
}

std::optional<IndexedCall> MatchIndexedCall(const Expr& condition, const KeyedValue& value) {
  const std::string_view function = OperatorFunctionOf(condition);
  const bool is_any = condition.kind == Expr::Kind::kAny;
  for (const IndexedOperator& one : value.scheme->operators) {
    if (one.function != function || (is_any && one.indexed_argument != 0)) continue;
    if (!IsKeyedValue(*condition.arguments[one.indexed_argument], value)) continue;
    const ExprPtr& operand = condition.arguments[1 - one.indexed_argument];
    return IndexedCall{.operation = {.indexed = &one,
                                     .is_any = is_any,
                                     .operand_type = operand->type,
                                     .indexed_type = value.type},
                       .operand = operand};
  }
  return std::nullopt;
}

}  // namespace coterie::sql
