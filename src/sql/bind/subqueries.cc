// Queries as values: (SELECT ...), EXISTS, IN, ANY and ALL.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/collation_binder.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/user_operators.h"
#include "sql/scoped_assign.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

/// Whether an inlined operator is a plain `=` that at most casts its right operand, slot 0.
bool IsEqualityWithColumn(const Expr& test) {
  if (test.kind != Kind::kCompare || test.comparison != Comparison::kEqual) return false;
  const Expr* right = test.arguments[1].get();
  if (right->kind == Kind::kCast && right->modifier < 0) right = right->arguments[0].get();
  return right->kind == Kind::kSlot && right->place.slot == 0 && right->name.empty();
}

}  // namespace

std::shared_ptr<const logical::Query> Binder::AsSubquery(logical::Query query) {
  query.id = NewPlace();
  return std::make_shared<const logical::Query>(std::move(query));
}

SqlResult<ExprPtr> Binder::BindInnerQuery(const PgQuery__SubLink& link, Query* query) {
  const std::size_t volatiles = volatiles_;
  ++sublinks_;
  COT_ASSIGN(*query, BindSelect(*link.subselect->select_stmt, level_));
  --sublinks_;
  ExprPtr out = Expr::Make(Kind::kSubquery, type_oid::kBool);
  out->location = link.location;
  out->query = AsSubquery(*query);
  out->captures.assign(query->captures.begin(), query->captures.end());
  out->constant = query->captures.empty() && !in_step_;
  out->is_volatile = volatiles_ != volatiles;
  for (const Column& column : query->columns) out->call.arguments.push_back(column.type);
  return out;
}

SqlResult<ExprPtr> Binder::BindSubquery(const PgQuery__SubLink& link) {
  ExprPtr left;
  if (link.testexpr != nullptr) {
    COT_ASSIGN(left, Bind(link.testexpr));
  }
  Query query;
  COT_ASSIGN(ExprPtr out, BindInnerQuery(link, &query));
  if (link.sub_link_type == PG_QUERY__SUB_LINK_TYPE__EXISTS_SUBLINK) {
    out->subquery = Expr::Subquery::kExists;
    out->query = AsSubquery({.root = query.root});
    return out;
  }
  if (left != nullptr && query.columns.size() == 1 && IsDomain(query.columns[0].type)) {
    out->call.arguments = {BaseType(query.columns[0].type, context_->names.get())};
    COT_ASSIGN(query, CoerceQuery(std::move(query), out->call.arguments, CastContext::kImplicit));
    out->query = AsSubquery(query);
  }
  const ScopedAssign written_name(
      operator_name_, context_->names->has_old_bindings() ? Nodes() : COT_NODES(&link, oper_name));
  // There are no arrays of arrays, so an array is compared as a row of one field.
  if (left != nullptr && left->kind != Kind::kRecord && query.columns.size() == 1 &&
      CategoryOf(query.columns[0].type) == 'A') {
    left = Expr::Make(Kind::kRecord, type_oid::kRecord, {left});
  }
  const bool of_fields =
      left != nullptr && left->kind == Kind::kRecord &&
      (left->names == nullptr || query.columns.size() != 1 || !IsComposite(query.columns[0].type));
  if (of_fields) return CompareWithRows(link, std::move(left), std::move(out), std::move(query));
  if (query.columns.size() != 1)
    return Refuse("42601", "subquery must return only one column", link.location);
  const std::string_view written = LastWord(COT_NODES(&link, oper_name));
  const std::string_view sign = written.empty() ? "=" : written;
  if (left != nullptr && !UserOperatorBinder(*this, sign, link.location)
                              .Applies(TypeOf(*left), query.columns[0].type)) {
    COT_ASSIGN(const bool by_keys,
               CollationBinder(*this).ApplyToSubquery(sign, {&left, 1}, &query, link.location));
    if (by_keys) out->query = AsSubquery(query);
    if (by_keys) out->call.arguments = {query.columns[0].type};
  }
  out->collation = Derivation::Implicit(query.columns[0].collation);
  Oid type = query.columns[0].type;
  if (type == type_oid::kUnknown) type = type_oid::kText;
  if (link.sub_link_type == PG_QUERY__SUB_LINK_TYPE__EXPR_SUBLINK) {
    out->type = type;
    out->modifier = query.columns[0].modifier;
    out->name = query.columns[0].name;
    return out;
  }
  out->joined = CategoryOf(type) == 'A' && ArrayTypeOf(type) == 0;
  const Oid whole = out->joined ? type : ArrayTypeOf(type);
  if (whole == 0) {
    return Refuse("0A000", fmt::format("there are no arrays of type {}", FormatType(type, -1)),
                  link.location);
  }
  out->subquery = Expr::Subquery::kArray;
  out->type = whole;
  out->compared = type;
  if (left == nullptr) return out;
  return CompareWithValues(link, sign, std::move(left), std::move(out), std::move(query));
}

SqlResult<ExprPtr> Binder::CompareWithValues(const PgQuery__SubLink& link, std::string_view sign,
                                             ExprPtr left, ExprPtr out, Query query) {
  const bool any = link.sub_link_type == PG_QUERY__SUB_LINK_TYPE__ANY_SUBLINK;
  const ScopedAssign written(operator_name_, COT_NODES(&link, oper_name));
  COT_ASSIGN(ExprPtr test, BindQuantified(sign, std::move(left), out, any, link.location));
  const bool looks_up = test->routine == nullptr && test->call.function == nullptr &&
                        test->compared != type_oid::kRecord &&
                        test->comparison == (any ? Comparison::kEqual : Comparison::kNotEqual);
  if (!looks_up || !out->constant) return test;
  if (ExprPtr& list = test->arguments[1]; list != out) {
    // The subquery casts each value once, instead of each test casting the whole array.
    out->type = list->type;
    out->compared = ElementOf(list->type);
    out->call.arguments = {out->compared};
    COT_ASSIGN(query, CoerceQuery(std::move(query), out->call.arguments, CastContext::kImplicit));
    out->query = AsSubquery(query);
    list = out;
  }
  out->lookup_type = test->compared;
  return test;
}

SqlResult<ExprPtr> Binder::CompareWithRows(const PgQuery__SubLink& link, ExprPtr row,
                                           ExprPtr subquery, Query query) {
  const bool any = link.sub_link_type == PG_QUERY__SUB_LINK_TYPE__ANY_SUBLINK;
  const std::string_view sign = LastWord(COT_NODES(&link, oper_name));
  if (row->arguments.size() != query.columns.size()) {
    return Refuse("42601",
                  fmt::format("subquery has too {} columns",
                              row->arguments.size() < query.columns.size() ? "many" : "few"),
                  link.location);
  }
  constexpr std::string_view kSigns[] = {"=", "<>", "<", "<=", ">", ">="};  // as Comparison
  const auto* const comparison = std::ranges::find(kSigns, sign.empty() ? "=" : sign);
  if (comparison == std::end(kSigns)) {
    return Refuse("0A000", fmt::format("operator {} is not supported for rows of a subquery", sign),
                  link.location);
  }
  const ScopedAssign implied(operator_name_, operator_name_.size() > 1 ? operator_name_ : Nodes());
  const UserOperatorBinder users(*this, *comparison, link.location);
  COT_TRY(
      CollationBinder(*this).ApplyToSubquery(*comparison, row->arguments, &query, link.location));
  std::vector<Oid> types;
  for (std::size_t i = 0; i < query.columns.size(); ++i) {
    ExprPtr& field = row->arguments[i];
    // The operator decides in which types a pair is compared: int4 = float4 in float8.
    const ExprPtr column = Expr::Slot(0, query.columns[i].type);
    const bool is_users = users.Applies(TypeOf(*field), column->type);
    COT_ASSIGN(const ExprPtr equal, is_users ? Operate("=", field, column, link.location)
                                             : OperateByType("=", field, column, link.location));
    if (is_users ? *comparison != "=" || !IsEqualityWithColumn(*equal)
                 : equal->kind != Kind::kCompare && equal->kind != Kind::kCall) {
      return Refuse("0A000", "this user-defined operator is not supported for rows of a subquery",
                    link.location);
    }
    COT_ASSIGN(Oid type, Common(equal->arguments, "IN"));
    if (type == type_oid::kName) type = type_oid::kText;  // a name would cut a long text
    COT_ASSIGN(field, Coerce(equal->arguments[0], type, -1, CastContext::kImplicit));
    types.push_back(type);
  }
  COT_ASSIGN(query, CoerceQuery(std::move(query), types, CastContext::kImplicit));
  subquery->query = AsSubquery(query);
  subquery->call.arguments = std::move(types);
  subquery->subquery = Expr::Subquery::kArray;
  subquery->type = subquery->compared = type_oid::kRecord;
  ExprPtr out = Expr::Make(any ? Kind::kAny : Kind::kAll, type_oid::kBool,
                           {std::move(row), std::move(subquery)});
  out->comparison = static_cast<Comparison>(comparison - std::begin(kSigns));
  out->compared = type_oid::kRecord;
  out->location = link.location;
  return out;
}

SqlResult<ExprPtr> Binder::BindAssignedRow(const PgQuery__SubLink& link, std::size_t count) {
  Query query;
  COT_ASSIGN(ExprPtr out, BindInnerQuery(link, &query));
  if (query.columns.size() != count)
    return Refuse("42601", "number of columns does not match number of values", link.location);
  out->type = type_oid::kRecord;
  return out;
}

}  // namespace coterie::sql
