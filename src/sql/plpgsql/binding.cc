#include "sql/plpgsql/binding.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/bind/binder.h"
#include "sql/catalog/collations.h"
#include "sql/guard.h"
#include "sql/run/execution.h"
#include "sql/state/offloader.h"

namespace coterie::sql::plpgsql {

namespace {

ExprPtr VariableParameter(int slot, TypeRef type) {
  ExprPtr out = Expr::Make(Expr::Kind::kParameter, type.type);
  out->modifier = type.modifier;
  out->place.slot = slot;
  return out;
}

/// The expression of a SELECT that has nothing else; null: it is more than that.
const Node* OnlyExpressionOf(const Node& statement) {
  if (statement.node_case != COT_NODE(SELECT_STMT)) return nullptr;
  const PgQuery__SelectStmt& s = *statement.select_stmt;
  const std::size_t lists = s.n_distinct_clause + s.n_from_clause + s.n_group_clause +
                            s.n_window_clause + s.n_sort_clause + s.n_locking_clause;
  if (s.n_target_list != 1 || lists != 0 || s.into_clause != nullptr || s.where_clause != nullptr ||
      s.having_clause != nullptr || s.limit_count != nullptr || s.limit_offset != nullptr) {
    return nullptr;
  }
  const Node* const value = s.target_list[0]->res_target->val;
  Nodes steps;
  if (value->node_case == COT_NODE(COLUMN_REF)) steps = COT_NODES(value->column_ref, fields);
  if (value->node_case == COT_NODE(A_INDIRECTION))
    steps = COT_NODES(value->a_indirection, indirection);
  return !steps.empty() && steps.back()->node_case == COT_NODE(A_STAR) ? nullptr : value;
}

template <class Function>
SqlResult<ExprPtr> BindGuarded(Function bind) {
  SqlResult<ExprPtr> bound;
  COT_TRY(Contain([&] { bound = bind(); }));
  return bound;
}

BindingPtr SimpleBinding(Binding binding, ExprPtr value, EnvironmentPtr environment) {
  binding.environment = std::move(environment);
  binding.type = {.type = value->type, .modifier = value->modifier};
  binding.waits = HasRoutineCall(*value);
  constexpr Oid kArrayAppend = 378;
  if (value->kind == Expr::Kind::kCall && value->call.function->oid == kArrayAppend &&
      value->arguments[0]->kind == Expr::Kind::kParameter) {
    binding.array = value->arguments[0]->place.slot;
    const ExprPtr& element = value->arguments[1];
    binding.element =
        std::make_shared<const Binding>(Binding{.value = {element},
                                                .waits = HasRoutineCall(*element),
                                                .elementary = IsElementary(*element)});
  }
  binding.elementary = IsElementary(*value);
  binding.value.push_back(std::move(value));
  return std::make_shared<const Binding>(std::move(binding));
}

}  // namespace

RowShapePtr FieldsOfType(SessionState& session, TypeRef type) {
  if (type.type == type_oid::kRecord) return session.record_types.ShapeOf(type.modifier);
  return session.NestedContext()->names->ShapeOf(type.type);
}

SqlResult<std::pair<int, TypeRef>> FindField(SessionState& session, const Variable& variable,
                                             TypeRef type, std::string_view field) {
  const RowShapePtr shape = FieldsOfType(session, type);
  if (shape == nullptr) {
    return std::unexpected(
        SqlError{.state = "55000",
                 .message = fmt::format("record \"{}\" is not assigned yet", variable.name),
                 .detail = "The tuple structure of a not-yet-assigned record is indeterminate."});
  }
  const int position = shape->Find(field);
  if (position < 0) {
    constexpr std::string_view kSystem[] = {"tableoid", "ctid", "xmin", "xmax", "cmin", "cmax"};
    if (std::ranges::count(kSystem, field) > 0) {
      return Refuse("0A000",
                    fmt::format("the system column \"{}\" of a record is not supported", field));
    }
    return Refuse("42703", fmt::format("record \"{}\" has no field \"{}\"", variable.name, field));
  }
  const Field& found = shape->fields()[static_cast<std::size_t>(position)];
  if (found.type == type_oid::kUnknown) return std::pair(position, TypeRef{type_oid::kText});
  return std::pair(position, TypeRef{.type = found.type, .modifier = found.modifier});
}

Datum ValueAt(const Row& values, const Reference& reference) {
  const Datum& value = values[static_cast<std::size_t>(reference.variable)];
  if (reference.field == kNone || value.is_null()) return value;
  // A row type may have got more fields since the value was made.
  const Row& fields = value.array().elements;
  const auto field = static_cast<std::size_t>(reference.field);
  return field < fields.size() ? fields[field] : Datum();
}

SqlResult<Variables::Found> Resolver::Find(std::span<const std::string_view> words) {
  if (fragment_ == nullptr) return Found();
  const Program::Match match = call_.program.Find(fragment_->scope, words);
  if (match.variable == kNone || words.size() > match.words + 1) return Found();
  COT_ASSIGN(ExprPtr value,
             ValueOf(match.variable, words.size() > match.words ? words.back() : ""));
  return Found{.value = std::move(value), .words = words.size()};
}

SqlResult<ExprPtr> Resolver::FindNumbered(int number) {
  int variable = kNone;
  if (arguments_ != nullptr) {
    if (number >= 1 && number <= std::ssize(*arguments_))
      variable = (*arguments_)[static_cast<std::size_t>(number) - 1];
  } else if (fragment_->kind == Fragment::Kind::kPath) {
    variable = number - 1;
  } else {
    const std::string name = fmt::format("${}", number);
    const std::string_view word = name;
    variable = call_.program.Find(fragment_->scope, {&word, 1}).variable;
  }
  if (variable == kNone) return ExprPtr();
  return ValueOf(variable, "");
}

SqlResult<ExprPtr> Resolver::ValueOf(int variable, std::string_view field) {
  const Variable& declared = call_.program.variable(variable);
  const TypeRef whole = call_.slots[static_cast<std::size_t>(variable)].type;
  const std::pair assumption(variable, whole);
  if (declared.is_dynamic() && std::ranges::count(binding_.assumed, assumption) == 0)
    binding_.assumed.push_back(assumption);
  if (field.empty()) {
    ExprPtr out = ExpressionOf({.variable = variable, .name = declared.name}, whole, whole);
    Oid collation = call_.program.signature.collation;
    if (collation == 0) collation = CollationOfType(*call_.session.catalog, whole.type);
    out->collation = Derivation::Implicit(declared.collation.value_or(collation));
    return out;
  }
  COT_ASSIGN(const auto found, FindField(call_.session, declared, whole, field));
  Reference reference{.variable = variable,
                      .field = found.first,
                      .name = fmt::format("{}.{}", declared.name, field)};
  ExprPtr out = ExpressionOf(std::move(reference), whole, found.second);
  out->collation = Derivation::Implicit(FieldsOfType(call_.session, whole)
                                            ->fields()[static_cast<std::size_t>(found.first)]
                                            .collation);
  return out;
}

ExprPtr Resolver::ExpressionOf(Reference reference, TypeRef whole, TypeRef type) {
  ExprPtr out;
  if (mode_ == Mode::kConstants) {
    out = Expr::Constant(type.type, ValueAt(call_.values, reference));
  } else if (mode_ == Mode::kInPlace) {
    out = VariableParameter(reference.variable, whole);
    if (reference.field == kNone) return out;
    out = Expr::Make(Expr::Kind::kField, type.type, {std::move(out)});
    out->place.slot = reference.field;
  } else {
    std::vector<Reference>& known = binding_.parameters;
    const auto same = std::ranges::find_if(known, [&](const Reference& one) {
      return one.variable == reference.variable && one.field == reference.field;
    });
    out = VariableParameter(static_cast<int>(same - known.begin()), type);
    if (same == known.end()) known.push_back(std::move(reference));
  }
  out->modifier = type.modifier;
  return out;
}

SqlResult<BindingPtr> BindSimple(Resolver::Call call, const Fragment& fragment,
                                 EnvironmentPtr environment, TypeRef wanted) {
  const Node* const expression = OnlyExpressionOf(*fragment.parsed.statement);
  // Only a statement is bound in turns.
  if (expression == nullptr || fragment.text.size() >= kLargeStatementBytes.value())
    return BindingPtr();
  Resolver resolver(call, Resolver::Mode::kInPlace, fragment);
  Binder binder(call.session, fragment.text, {});
  binder.SetVariables(&resolver);
  SqlResult<ExprPtr> bound = binder.BindExpression(expression);
  if (!bound || HasSubquery(**bound) || binder.has_effects() || !binder.uses().empty())
    return BindingPtr();
  TypeRef type = wanted;
  if (type.type == 0 && (*bound)->type == type_oid::kUnknown) type.type = type_oid::kText;
  if (type.type != 0) {
    bound = BindGuarded([&] { return binder.CoerceAssigned(*bound, type.type, type.modifier); });
    if (!bound) return std::unexpected(std::move(bound.error()));
  }
  resolver.binding().wanted = wanted;
  if (wanted.type == 0 || (*bound)->type == wanted.type)
    return SimpleBinding(std::move(resolver.binding()), std::move(*bound), std::move(environment));
  return BindingPtr();
}

SqlResult<BindingPtr> BindPart(Resolver::Call call, const op::AssignPart& assignment,
                               EnvironmentPtr environment) {
  const Fragment& path = *assignment.path;
  Resolver resolver(call, Resolver::Mode::kInPlace, path);
  COT_ASSIGN(const ExprPtr whole,
             resolver.ValueOf(assignment.base.variable, assignment.base.field));
  COT_ASSIGN(ExprPtr value, resolver.ValueOf(assignment.value, ""));
  std::vector<Oid> types;
  types.reserve(call.slots.size());
  for (const Slot& slot : call.slots) types.push_back(slot.type.type);
  Binder binder(call.session, path.text, std::move(types));
  binder.SetVariables(&resolver);
  const PgQuery__ResTarget& target =
      *path.parsed.statement->update_stmt->target_list[0]->res_target;
  const Binder::AssignedPart part{.indirection = COT_NODES(&target, indirection),
                                  .value = std::move(value)};
  const std::string& name = call.program.variable(assignment.base.variable).name;
  SqlResult<ExprPtr> bound =
      BindGuarded([&] { return binder.AssignParts(whole, name, {&part, 1}, /*loose=*/true); });
  if (bound)
    return SimpleBinding(std::move(resolver.binding()), std::move(*bound), std::move(environment));
  bound.error().position = 0;  // the text is not the user's
  return std::unexpected(std::move(bound.error()));
}

SqlResult<const std::vector<ExprPtr>*> BindConversion(SessionState& session,
                                                      const Environment& environment, TypeRef from,
                                                      TypeRef to) {
  const std::pair key(from, to);
  if (const auto known = environment.conversions.find(key); known != environment.conversions.end())
    return &known->second;
  Binder binder(session, "", {});
  const auto convert = [&] {
    return binder.CoerceAssigned(Expr::Slot(0, from.type, from.modifier), to.type, to.modifier);
  };
  COT_ASSIGN(ExprPtr value, BindGuarded(convert));
  return &(environment.conversions[key] = {std::move(value)});
}

}  // namespace coterie::sql::plpgsql
