#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "sql/bind/collation_binder.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/text_rules.h"
#include "sql/bind/user_operators.h"
#include "sql/guard.h"
#include "sql/scoped_assign.h"
#include "sql/types/arrays.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

constexpr std::array<std::string_view, 6> kComparisons = {"=", "<>", "<", "<=", ">", ">="};

bool IsInteger(Oid type) {
  return type == type_oid::kInt2 || type == type_oid::kInt4 || type == type_oid::kInt8;
}

/// The type by whose order two values can be compared at once; 0: an operator's function must.
Oid ComparedAs(Oid left, Oid right, const CatalogNames& names) {
  if (IsInteger(left) && IsInteger(right)) return type_oid::kInt8;
  if (left != right || !names.IsOrdered(left) || left == type_oid::kRecord) return 0;
  return left;
}

/// What an operator turned out to be, put into an expression that applies it.
void SetOperator(std::string_view sign, const FunctionCall& call, const CatalogNames& names,
                 Expr* out) {
  const auto comparison = std::ranges::find(kComparisons, sign);
  const Oid compared = comparison == kComparisons.end() || call.arguments.size() != 2
                           ? 0
                           : ComparedAs(call.arguments[0], call.arguments[1], names);
  if (compared == 0) {
    out->call = call;
    return;
  }
  out->compared = compared;
  out->comparison = static_cast<Comparison>(comparison - kComparisons.begin());
}

/// Two row constructors are compared field by field, where NULL is unknown. The whole row of a
/// table is a value, and in values NULL fields are equal [PG15 §9.24.6].
bool AreRowConstructors(const Expr& a, const Expr& b) {
  return a.kind == Kind::kRecord && b.kind == Kind::kRecord && !a.names && !b.names;
}

/// One type for all those whose values compare alike in any of them.
Oid FamilyOf(Oid type) {
  if (IsInteger(type)) return type_oid::kInt8;
  return type == type_oid::kVarchar ? Oid{type_oid::kText} : type;
}

/// Whether `left = item` means the same after the item is cast to `common`.
bool ComparesAlike(Oid left, Oid item, Oid common) {
  if (!CanCast(item, common, CastContext::kImplicit)) return false;
  if (FamilyOf(item) == FamilyOf(common)) return true;
  const auto direct = ResolveOperator("=", left, item);
  const auto cast = ResolveOperator("=", left, common);
  return direct && cast && FamilyOf(cast->arguments[1]) == FamilyOf(common) &&
         std::ranges::equal(direct->arguments, cast->arguments, {}, FamilyOf, FamilyOf);
}

bool UsesOwnRow(const Expr& expression) {
  bool uses = false;
  ForEachPlace(expression, [&](Place place) { uses = uses || place.depth == 0; });
  return uses;
}

/// (a, b) = (SELECT ...)
bool ComparesRowWithQuery(const PgQuery__AExpr& e) {
  return e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP && e.lexpr != nullptr &&
         e.lexpr->node_case == COT_NODE(ROW_EXPR) && e.rexpr->node_case == COT_NODE(SUB_LINK) &&
         e.rexpr->sub_link->sub_link_type == PG_QUERY__SUB_LINK_TYPE__EXPR_SUBLINK;
}

std::vector<ExprPtr> FieldsOfRow(const ExprPtr& row, std::span<const Oid> types) {
  std::vector<ExprPtr> fields;
  for (const Oid type : types) {
    fields.push_back(Expr::Make(Kind::kField, type, {row}));
    fields.back()->place.slot = static_cast<int>(fields.size()) - 1;
  }
  return fields;
}

/// Empty: the construct only implies its operator, so no schema can be written for that.
Nodes WrittenOperatorOf(const PgQuery__AExpr& e) {
  const bool is_implied = e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_DISTINCT ||
                          e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_NOT_DISTINCT ||
                          e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_NULLIF ||
                          e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_SIMILAR;
  return is_implied ? Nodes() : COT_NODES(&e, name);
}

Nodes ItemsOf(const Node* node) {
  return node->node_case == COT_NODE(LIST) ? COT_NODES(node->list, items) : Nodes();
}

}  // namespace

SqlResult<ExprPtr> Binder::Operate(std::string_view sign, ExprPtr left, ExprPtr right,
                                   int location) {
  COT_ASSIGN(ExprPtr own, BindUserOperator(sign, &left, &right, location));
  if (own != nullptr) return own;
  const Oid left_type = left == nullptr ? 0 : TypeOf(*left);
  auto call = FindOperator(sign, left_type, TypeOf(*right), location);
  if (!call) return std::unexpected(At(std::move(call.error()), location));
  Exprs arguments;
  if (left != nullptr) arguments.push_back(std::move(left));
  arguments.push_back(std::move(right));
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    COT_ASSIGN(arguments[i],
               Coerce(std::move(arguments[i]), call->arguments[i], -1, CastContext::kImplicit));
  }
  ExprPtr out = Expr::Make(Kind::kCall, call->result, std::move(arguments));
  out->location = location;
  SetOperator(sign, *call, *context_->names, out.get());
  AddOperandTextCast(out.get(), context_->names.get());
  if (out->compared != 0) out->kind = Kind::kCompare;
  return CollationBinder(*this).Apply(std::move(out), sign);
}

SqlResult<ExprPtr> Binder::OperateByType(std::string_view sign, ExprPtr left, ExprPtr right,
                                         int location) {
  const ScopedAssign by_type(operates_by_type_, true);
  return Operate(sign, std::move(left), std::move(right), location);
}

SqlResult<ExprPtr> Binder::BindOperator(const PgQuery__AExpr& e) {
  const std::string_view sign = LastWord(COT_NODES(&e, name));
  switch (e.kind) {
    case PG_QUERY__A__EXPR__KIND__AEXPR_IN:
      return BindIn(e);
    case PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN:
    case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN:
    case PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM:
    case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN_SYM:
      return BindBetween(e);
    default:
      break;
  }
  ExprPtr left;
  if (e.lexpr != nullptr) {
    COT_ASSIGN(left, Bind(e.lexpr));
  }
  if (ComparesRowWithQuery(e) && left->arguments.size() > 1) {
    COT_ASSIGN(const ExprPtr row, BindAssignedRow(*e.rexpr->sub_link, left->arguments.size()));
    // With all operands shared here, CompareRows needs no Let of its own.
    Let let;
    Exprs fields = FieldsOfRow(let.Share(row), row->call.arguments);
    for (std::size_t i = 0; i < fields.size(); ++i)
      fields[i]->collation = Derivation::Implicit(DerivationOf(*row->query->outputs[i]).stored());
    for (ExprPtr& one : left->arguments) one = let.Share(std::move(one));
    const ScopedAssign written(operator_name_, WrittenOperatorOf(e));
    if (context_->names->has_old_bindings()) operator_name_ = {};
    COT_ASSIGN(ExprPtr test, CompareRows(sign, left->arguments, std::move(fields), e.location));
    return std::move(let).In(std::move(test));
  }
  COT_ASSIGN(ExprPtr right, Bind(e.rexpr));
  const ScopedAssign written(operator_name_, WrittenOperatorOf(e));
  switch (e.kind) {
    case PG_QUERY__A__EXPR__KIND__AEXPR_OP_ANY:
    case PG_QUERY__A__EXPR__KIND__AEXPR_OP_ALL:
      return BindQuantified(sign, std::move(left), std::move(right),
                            e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP_ANY, e.location);
    case PG_QUERY__A__EXPR__KIND__AEXPR_DISTINCT:
    case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_DISTINCT:
      return BindDistinct(std::move(left), std::move(right),
                          e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_DISTINCT, e.location);
    case PG_QUERY__A__EXPR__KIND__AEXPR_NULLIF:
      return BindNullIf(std::move(left), std::move(right), e.location);
    default:
      break;
  }
  const bool rows = left != nullptr && AreRowConstructors(*left, *right);
  if (rows) return CompareRows(sign, left->arguments, right->arguments, e.location);
  return Operate(sign, std::move(left), std::move(right), e.location);
}

SqlResult<ExprPtr> Binder::BindNullIf(ExprPtr left, ExprPtr right, int location) {
  COT_ASSIGN(ExprPtr own, UserOperatorBinder(*this, "=", location).BindNullIf(left, right));
  if (own != nullptr) return own;
  Let let;
  COT_ASSIGN(ExprPtr equal, Operate("=", let.Share(std::move(left)), std::move(right), location));
  if (equal->arguments.size() != 2 || equal->type != type_oid::kBool)
    return Refuse("0A000", "NULLIF is not supported with this = operator", location);
  // As the operator takes it: NULLIF(1, 2.5) is numeric.
  left = WithoutSortKey(equal->arguments[0]);
  if (left->type == type_oid::kVarchar && IsSortKey(*equal->arguments[0])) {
    COT_ASSIGN(left, Coerce(std::move(left), type_oid::kText, -1, CastContext::kImplicit));
  }
  if (equal->collation.is_set) left = WithCollation(std::move(left), equal->collation);
  const Oid type = left->type;
  ExprPtr out = std::move(let).In(
      Expr::Make(Kind::kCase, type, {std::move(equal), Expr::Constant(type, Datum()), left}));
  out->modifier = left->modifier;
  return out;
}

SqlResult<ExprPtr> Binder::BindDistinct(ExprPtr left, ExprPtr right, bool distinct, int location) {
  const auto is_null = [](const Expr& e) {
    return e.kind == Kind::kConstant && e.type == type_oid::kUnknown && e.value.is_null();
  };
  if (is_null(*left)) std::swap(left, right);
  if (is_null(*right)) {  // of any type, also one without equality
    COT_ASSIGN(left, Settle(std::move(left)));
    return Expr::Make(distinct ? Kind::kIsNotNull : Kind::kIsNull, type_oid::kBool, {left});
  }
  if (AreRowConstructors(*left, *right)) {
    if (left->arguments.size() != right->arguments.size())
      return Refuse("42601", "unequal number of entries in row expressions", location);
    COT_TRY(CheckStack());
    Exprs each;
    for (std::size_t i = 0; i < left->arguments.size(); ++i) {
      COT_ASSIGN(each.emplace_back(),
                 BindDistinct(left->arguments[i], right->arguments[i], distinct, location));
    }
    return Expr::Make(distinct ? Kind::kOr : Kind::kAnd, type_oid::kBool, std::move(each));
  }
  COT_ASSIGN(ExprPtr own,
             UserOperatorBinder(*this, "=", location).BindDistinct(left, right, distinct));
  if (own != nullptr) return own;
  Let let;
  COT_ASSIGN(ExprPtr equal, Operate("=", std::move(left), std::move(right), location));
  if (equal->kind == Kind::kCompare) {
    equal->kind = distinct ? Kind::kIsDistinct : Kind::kIsNotDistinct;
    return equal;
  }
  if (equal->arguments.size() != 2 || equal->type != type_oid::kBool)
    return Refuse("0A000", "IS DISTINCT FROM is not supported with this = operator", location);
  // Two types that an operator compares: COALESCE(a = b, a IS NULL AND b IS NULL).
  Exprs nulls;
  for (ExprPtr& side : equal->arguments) {
    side = let.Share(std::move(side));
    nulls.push_back(Expr::Make(Kind::kIsNull, type_oid::kBool, {side}));
  }
  ExprPtr same = Expr::Make(Kind::kCoalesce, type_oid::kBool,
                            {equal, Expr::Make(Kind::kAnd, type_oid::kBool, std::move(nulls))});
  return std::move(let).In(distinct ? Expr::Make(Kind::kNot, type_oid::kBool, {same}) : same);
}

SqlResult<ExprPtr> Binder::BindQuantified(std::string_view sign, ExprPtr left, ExprPtr array,
                                          bool any, int location) {
  COT_ASSIGN(ExprPtr own,
             UserOperatorBinder(*this, sign, location).BindQuantified(left, array, any));
  if (own != nullptr) return own;
  const CatalogNames* const names = context_->names.get();
  Oid type = BaseType(TypeOf(*array), names);
  if (type == type_oid::kUnknown) {
    // '{1,2}' or $1: an array of what is on the left.
    Oid other = BaseType(TypeOf(*left), names);
    // The operator may have another type on its right: ltree ~ lquery, tsvector @@ tsquery.
    if (IsExtensionMember(other) || (other != type_oid::kUnknown && sign != "=" &&
                                     !FindOperator(sign, other, other, location))) {
      const auto meant = FindOperator(sign, other, type_oid::kUnknown, location);
      if (meant) other = meant->arguments[1];
    }
    type = ArrayTypeOf(other == type_oid::kUnknown ? Oid{type_oid::kText} : other);
    if (type != 0) {
      COT_ASSIGN(array, Coerce(std::move(array), type, -1, CastContext::kImplicit));
    }
  }
  const Oid element = CategoryOf(type) == 'A' ? ElementOf(type) : 0;
  if (element == 0) {
    return Refuse("42809", "op ANY/ALL (array) requires array on right side", location);
  }
  auto call = FindOperator(sign, TypeOf(*left), element, location);
  if (!call) return std::unexpected(At(std::move(call.error()), location));
  if (call->result != type_oid::kBool) {
    return Refuse("42809", "op ANY/ALL (array) requires operator to yield boolean", location);
  }
  COT_ASSIGN(left, Coerce(std::move(left), call->arguments[0], -1, CastContext::kImplicit));
  if (call->arguments[1] != element) {
    const Oid wanted = ArrayTypeOf(call->arguments[1]);
    if (wanted == 0) return Refuse("0A000", "there is no such array", location);
    COT_ASSIGN(array, Coerce(std::move(array), wanted, -1, CastContext::kImplicit));
  }
  ExprPtr out = Expr::Make(any ? Kind::kAny : Kind::kAll, type_oid::kBool,
                           {std::move(left), std::move(array)});
  out->location = location;
  SetOperator(sign, *call, *context_->names, out.get());
  return CollationBinder(*this).Apply(std::move(out), sign);
}

SqlResult<ExprPtr> Binder::BindIn(const PgQuery__AExpr& e) {
  COT_ASSIGN(ExprPtr left, Bind(e.lexpr));
  COT_ASSIGN(Exprs list, BindAll(ItemsOf(e.rexpr)));
  Exprs together;
  const Oid type = TypeOf(*left) == type_oid::kRecord ? 0 : SplitInList(e, left, &list, &together);
  if (list.empty()) return CompareWithArray(e, std::move(left), std::move(together), type);
  return CompareWithEach(e, std::move(left), std::move(list), std::move(together), type);
}

// PostgreSQL casts the items that use no column to a common type, if there are several, and finds
// an operator for each other item. Those join the array where that changes nothing, so that an
// index can serve the whole list.
Oid Binder::SplitInList(const PgQuery__AExpr& e, const ExprPtr& left, Exprs* list,
                        Exprs* together) {
  Exprs typed;
  std::ranges::copy_if(*list, std::back_inserter(typed),
                       [](const ExprPtr& one) { return !UsesOwnRow(*one); });
  const bool several = typed.size() > 1;
  if (!several) typed = *list;
  typed.insert(typed.begin(), left);
  const Oid type = Common(typed, "IN").value_or(0);
  if (type == 0 || type == type_oid::kRecord || ArrayTypeOf(type) == 0) return 0;
  const bool takes_type = TypeOf(*left) == type ||
                          (left->kind == Kind::kParameter && TypeOf(*left) == type_oid::kUnknown);
  const UserOperatorBinder users(*this, LastWord(COT_NODES(&e, name)), e.location);
  const auto is_alike = [&](Oid item) {
    const Oid own = TypeOf(*left);
    return ((item == type_oid::kUnknown && takes_type) || ComparesAlike(own, item, type)) &&
           (context_->names->has_old_bindings() ||  // then a user's operator is refused
            (!users.Applies(own, item) && !users.Applies(own, type)));
  };
  for (ExprPtr& one : std::exchange(*list, {})) {
    const bool joins = (several && !UsesOwnRow(*one)) || is_alike(TypeOf(*one));
    (joins ? together : list)->push_back(std::move(one));
  }
  return type;
}

SqlResult<ExprPtr> Binder::CompareWithArray(const PgQuery__AExpr& e, ExprPtr left, Exprs list,
                                            Oid type) {
  const bool in = LastWord(COT_NODES(&e, name)) == "=";
  const Oid whole = ArrayTypeOf(type);
  for (ExprPtr& one : list) {
    COT_ASSIGN(one, Coerce(std::move(one), type, -1, CastContext::kImplicit));
  }
  ExprPtr array = Expr::Make(Kind::kArray, whole, std::move(list));
  const bool fixed = std::ranges::all_of(
      array->arguments, [](const ExprPtr& one) { return one->kind == Kind::kConstant; });
  if (fixed) {
    Array values{.element = type};
    for (const ExprPtr& one : array->arguments) values.elements.push_back(one->value);
    values.dimensions.push_back({.length = static_cast<std::int32_t>(values.elements.size())});
    const Derivation collation = DerivationOf(*array);
    array = Expr::Constant(whole, Datum(std::move(values)));
    array->collation = collation;
  }
  return BindQuantified(in ? "=" : "<>", std::move(left), std::move(array), in, e.location);
}

SqlResult<ExprPtr> Binder::CompareWithEach(const PgQuery__AExpr& e, ExprPtr left, Exprs list,
                                           Exprs together, Oid type) {
  const std::string_view sign = LastWord(COT_NODES(&e, name));
  Let let;
  if (left->kind == Kind::kRecord) {
    left = std::make_shared<Expr>(*left);
    for (ExprPtr& field : left->arguments) field = let.Share(std::move(field));
  } else {
    left = let.Share(std::move(left));
  }
  for (ExprPtr& one : list) {
    const bool rows = AreRowConstructors(*left, *one);
    COT_ASSIGN(one, rows ? CompareRows(sign, left->arguments, one->arguments, e.location)
                         : Operate(sign, left, one, e.location));
  }
  if (!together.empty()) {
    COT_ASSIGN(ExprPtr any, CompareWithArray(e, left, std::move(together), type));
    list.push_back(std::move(any));
  }
  const Kind joined = sign == "=" ? Kind::kOr : Kind::kAnd;
  return std::move(let).In(Expr::Make(joined, type_oid::kBool, std::move(list)));
}

SqlResult<ExprPtr> Binder::BindBetween(const PgQuery__AExpr& e) {
  const bool inside = e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN ||
                      e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM;
  const bool symmetric = e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM ||
                         e.kind == PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN_SYM;
  COT_ASSIGN(ExprPtr value, Bind(e.lexpr));
  COT_ASSIGN(Exprs ends, BindAll(ItemsOf(e.rexpr)));
  Let let;
  value = let.Share(std::move(value));
  for (ExprPtr& end : ends) {
    if (symmetric) end = let.Share(std::move(end));
  }
  // NOT BETWEEN means < and >, which users may have defined unlike >= and <=.
  const auto is_users = [&](std::string_view sign) {
    const UserOperatorBinder users(*this, sign, e.location);
    return std::ranges::any_of(
        ends, [&](const ExprPtr& end) { return users.Applies(TypeOf(*value), TypeOf(*end)); });
  };
  const bool outside = !inside && std::ranges::any_of(std::span(kComparisons).subspan(2), is_users);
  const auto between = [&](const ExprPtr& low, const ExprPtr& high) -> SqlResult<ExprPtr> {
    COT_ASSIGN(ExprPtr first, Operate(outside ? "<" : ">=", value, low, e.location));
    COT_ASSIGN(ExprPtr second, Operate(outside ? ">" : "<=", value, high, e.location));
    return Expr::Make(outside ? Kind::kOr : Kind::kAnd, type_oid::kBool,
                      {std::move(first), std::move(second)});
  };
  COT_ASSIGN(ExprPtr out, between(ends[0], ends[1]));
  if (symmetric) {
    COT_ASSIGN(ExprPtr turned, between(ends[1], ends[0]));
    out = Expr::Make(outside ? Kind::kAnd : Kind::kOr, type_oid::kBool,
                     {std::move(out), std::move(turned)});
  }
  return std::move(let).In(inside || outside ? out
                                             : Expr::Make(Kind::kNot, type_oid::kBool, {out}));
}

/// [PG15 §9.24.5]: the first pair of fields that is not equal decides (a, b) < (c, d).
SqlResult<ExprPtr> Binder::CompareRows(std::string_view sign, Exprs left, Exprs right,
                                       int location) {
  if (left.size() != right.size())
    return Refuse("42601", "unequal number of entries in row expressions", location);
  const bool by_bytes = sign == "~<~" || sign == "~<=~" || sign == "~>~" || sign == "~>=~";
  if ((std::ranges::find(kComparisons, sign) == kComparisons.end() && !by_bytes) || left.empty()) {
    return Refuse("0A000", fmt::format("operator {} is not supported for rows", sign), location);
  }
  // The fields' operators may be in several schemas, so a bare sign only implies them.
  const ScopedAssign implied(operator_name_, operator_name_.size() > 1 ? operator_name_ : Nodes());
  const auto compare = [&](const ExprPtr& a, const ExprPtr& b) -> SqlResult<ExprPtr> {
    COT_ASSIGN(ExprPtr test, Operate(sign, a, b, location));
    if (test->type == type_oid::kBool) return test;
    return Refuse("42804", "row comparison operator must yield type boolean", location);
  };
  if (sign == "=" || sign == "<>") {
    Exprs each;
    for (std::size_t i = 0; i < left.size(); ++i) {
      COT_ASSIGN(ExprPtr one, compare(left[i], right[i]));
      each.push_back(std::move(one));
    }
    return Expr::Make(sign == "=" ? Kind::kAnd : Kind::kOr, type_oid::kBool, std::move(each));
  }
  // A field may stand for an operand of IN's Let, but IN compares only by = and <>.
  Let let;
  Exprs cases;
  for (std::size_t i = 0; i + 1 < left.size(); ++i) {
    const ExprPtr a = let.Share(left[i]);
    const ExprPtr b = let.Share(right[i]);
    const bool is_users = UserOperatorBinder(*this, sign, location).Applies(TypeOf(*a), TypeOf(*b));
    COT_ASSIGN(ExprPtr equal,
               is_users ? Operate("=", a, b, location) : OperateByType("=", a, b, location));
    cases.push_back(Expr::Make(Kind::kIsNotTrue, type_oid::kBool, {std::move(equal)}));
    COT_ASSIGN(cases.emplace_back(), compare(a, b));
  }
  COT_ASSIGN(cases.emplace_back(), compare(left.back(), right.back()));
  return std::move(let).In(Expr::Make(Kind::kCase, type_oid::kBool, std::move(cases)));
}

}  // namespace coterie::sql
