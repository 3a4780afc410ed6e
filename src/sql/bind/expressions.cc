#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "sql/bind/collation_binder.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/system_columns.h"
#include "sql/bind/type_binders.h"
#include "sql/guard.h"
#include "sql/types/arrays.h"
#include "sql/types/missing_types.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

constexpr std::size_t kRowFieldsMax = 1664;

/// Unlike a domain over an array, an int2vector or an oidvector, it has no array type of its own.
bool IsTrueArray(Oid type) { return CategoryOf(type) == 'A' && ArrayTypeOf(type) == 0; }

/// No cast leads from an array to an oidvector or an int2vector, but one does from this text. A
/// NULL element makes it invalid.
ExprPtr VectorTextOf(ExprPtr array) {
  constexpr Oid kArrayToString = 384;
  return InternalCall(*FindFunction(kArrayToString), type_oid::kText,
                      {std::move(array), Expr::Constant(type_oid::kText, Datum::Text(" ")),
                       Expr::Constant(type_oid::kText, Datum::Text("NULL"))});
}

}  // namespace

SqlResult<std::vector<ExprPtr>> Binder::BindAll(Nodes nodes) {
  Exprs out;
  for (const Node* node : nodes) {
    COT_ASSIGN(ExprPtr one, Bind(node));
    out.push_back(std::move(one));
  }
  return out;
}

SqlResult<ExprPtr> Binder::BindNode(const Node* node) {
  COT_TRY(CheckStack());
  COT_TRY(Step());
  const bool takes_sets = std::exchange(takes_sets_, false);
  switch (node->node_case) {
    case COT_NODE(A_CONST):
      return BindConstant(*node->a_const);
    case COT_NODE(PARAM_REF):
      return BindParameterOrVariable(*node->param_ref);
    case COT_NODE(COLUMN_REF):
      return BindColumnOrVariable(*node->column_ref);
    case COT_NODE(A_EXPR):
      return BindOperator(*node->a_expr);
    case COT_NODE(BOOL_EXPR):
      return BindLogic(*node->bool_expr);
    case COT_NODE(FUNC_CALL): {
      takes_sets_ = takes_sets;
      return BindCall(*node->func_call);
    }
    case COT_NODE(TYPE_CAST):
      return BindCast(*node->type_cast);
    case COT_NODE(CASE_EXPR):
      return BindCase(*node->case_expr);
    case COT_NODE(COALESCE_EXPR):
      return BindChoice(Kind::kCoalesce, COT_NODES(node->coalesce_expr, args), "COALESCE");
    case COT_NODE(MIN_MAX_EXPR): {
      const bool greatest = node->min_max_expr->op == PG_QUERY__MIN_MAX_OP__IS_GREATEST;
      return BindChoice(greatest ? Kind::kGreatest : Kind::kLeast,
                        COT_NODES(node->min_max_expr, args), greatest ? "GREATEST" : "LEAST");
    }
    case COT_NODE(NULL_TEST): {
      const bool null = node->null_test->nulltesttype == PG_QUERY__NULL_TEST_TYPE__IS_NULL;
      return BindTest(null ? Kind::kIsNull : Kind::kIsNotNull, node->null_test->arg);
    }
    case COT_NODE(BOOLEAN_TEST): {
      static constexpr Kind kTests[] = {Kind::kIsTrue,   Kind::kIsTrue,     Kind::kIsNotTrue,
                                        Kind::kIsFalse,  Kind::kIsNotFalse, Kind::kIsNull,
                                        Kind::kIsNotNull};
      return BindTest(kTests[node->boolean_test->booltesttype], node->boolean_test->arg);
    }
    case COT_NODE(SUB_LINK):
      return BindSubquery(*node->sub_link);
    case COT_NODE(A_ARRAY_EXPR):
      return BindArray(*node->a_array_expr, 0);
    case COT_NODE(A_INDIRECTION):
      return BindIndirection(*node->a_indirection);
    case COT_NODE(SQLVALUE_FUNCTION):
      return BindValueFunction(*node->sqlvalue_function);
    case COT_NODE(GROUPING_FUNC):
      return BindGrouping(*node->grouping_func);
    case COT_NODE(ROW_EXPR):
      return BindRow(*node->row_expr);
    case COT_NODE(COLLATE_CLAUSE):
      return CollationBinder(*this).BindCollate(*node->collate_clause);
    case COT_NODE(SET_TO_DEFAULT):
      return Refuse("42601", "DEFAULT is not allowed in this context",
                    node->set_to_default->location);
    default:
      return Refuse("0A000", "this kind of expression is not supported");
  }
}

SqlResult<ExprPtr> Binder::BindBool(const Node* node, std::string_view clause) {
  const std::string_view before = std::exchange(level_->clause, clause);
  SqlResult<ExprPtr> bound = Bind(node);
  level_->clause = before;
  COT_ASSIGN(ExprPtr value, std::move(bound));
  const Oid type = TypeOf(*value);
  if (PlainType(type) != type_oid::kBool && type != type_oid::kUnknown) {
    return Refuse("42804", fmt::format("argument of {} must be type boolean, not type {}", clause,
                                       FormatType(type, -1)));
  }
  return Coerce(std::move(value), type_oid::kBool, -1, CastContext::kImplicit);
}

SqlResult<ExprPtr> Binder::BindConstant(const PgQuery__AConst& constant) {
  ExprPtr out = Expr::Constant(type_oid::kUnknown, Datum());
  out->location = constant.location;
  if (constant.isnull) return out;
  switch (constant.val_case) {
    case PG_QUERY__A__CONST__VAL_IVAL:
      out->type = type_oid::kInt4;
      out->value = Datum(std::int64_t{constant.ival->ival});
      break;
    case PG_QUERY__A__CONST__VAL_FVAL: {
      const std::string_view text = constant.fval->fval;
      std::int64_t whole = 0;
      const auto read = std::from_chars(text.data(), text.data() + text.size(), whole);
      const bool fits = read.ec == std::errc() && read.ptr == text.data() + text.size();
      out->type = fits ? type_oid::kInt8 : type_oid::kNumeric;
      if (fits && std::in_range<std::int32_t>(whole)) out->type = type_oid::kInt4;  // -2147483648
      out->value = Datum(whole);
      if (!fits) {
        COT_ASSIGN(out->value, FromText(out->type, -1, text, context_->call.style));
      }
      break;
    }
    case PG_QUERY__A__CONST__VAL_BOOLVAL:
      out->type = type_oid::kBool;
      out->value = Datum(constant.boolval->boolval != 0);
      break;
    case PG_QUERY__A__CONST__VAL_SVAL:
      out->value = Datum::Text(constant.sval->sval);
      break;
    default: {
      out->type = type_oid::kBit;
      auto bits = FromText(out->type, -1, constant.bsval->bsval, context_->call.style);
      if (!bits) return std::unexpected(At(std::move(bits.error()), constant.location));
      out->value = std::move(*bits);
    }
  }
  return out;
}

SqlResult<ExprPtr> Binder::BindParameter(const PgQuery__ParamRef& parameter) {
  constexpr int kParametersMax = 65535;
  if (parameter.number < 1 || parameter.number > kParametersMax) {
    return Refuse("42P02", fmt::format("there is no parameter ${}", parameter.number),
                  parameter.location);
  }
  const auto number = static_cast<std::size_t>(parameter.number);
  if (parameters_.size() < number) parameters_.resize(number);
  const Oid known = parameters_[number - 1];
  ExprPtr out = Expr::Make(Kind::kParameter, known == 0 ? type_oid::kUnknown : known);
  out->place.slot = parameter.number - 1;
  out->collation = Derivation::Implicit(CollationOfType(*session_.catalog, known));
  out->location = parameter.location;
  return CheckInput(std::move(out));
}

SqlResult<ExprPtr> Binder::BindLogic(const PgQuery__BoolExpr& logic) {
  const bool negates = logic.boolop == PG_QUERY__BOOL_EXPR_TYPE__NOT_EXPR;
  const bool all = logic.boolop == PG_QUERY__BOOL_EXPR_TYPE__AND_EXPR;
  const std::string_view word = negates ? "NOT" : all ? "AND" : "OR";
  const std::string_view clause = level_->clause;
  Exprs arguments;
  for (const Node* node : COT_NODES(&logic, args)) {
    COT_ASSIGN(ExprPtr one, Bind(node));
    const Oid type = TypeOf(*one);
    if (PlainType(type) != type_oid::kBool && type != type_oid::kUnknown) {
      return Refuse("42804",
                    fmt::format("argument of {} must be type boolean, not type {}", word,
                                FormatType(type, -1)),
                    logic.location);
    }
    COT_ASSIGN(one, Coerce(std::move(one), type_oid::kBool, -1, CastContext::kImplicit));
    arguments.push_back(std::move(one));
  }
  level_->clause = clause;
  COT_TRY(CheckNoSets(arguments, word));
  return Expr::Make(negates ? Kind::kNot
                    : all   ? Kind::kAnd
                            : Kind::kOr,
                    type_oid::kBool, std::move(arguments));
}

SqlResult<ExprPtr> Binder::BindTest(Kind kind, const Node* argument) {
  COT_ASSIGN(ExprPtr value, Bind(argument));
  const bool of_null = kind == Kind::kIsNull || kind == Kind::kIsNotNull;
  if (of_null && value->kind == Kind::kRecord) {  // each of its fields is [PG15 §9.2]
    Exprs tests;
    for (const ExprPtr& field : value->arguments) {
      COT_ASSIGN(ExprPtr one, Settle(field));
      tests.push_back(Expr::Make(kind, type_oid::kBool, {std::move(one)}));
    }
    return Expr::Make(Kind::kAnd, type_oid::kBool, std::move(tests));
  }
  if (!of_null) {
    COT_ASSIGN(value, Coerce(std::move(value), type_oid::kBool, -1, CastContext::kImplicit));
  } else {
    COT_ASSIGN(value, Settle(std::move(value)));
  }
  const bool of_fields = of_null && IsComposite(value->type);
  ExprPtr out = Expr::Make(kind, type_oid::kBool, {std::move(value)});
  out->joined = of_fields;
  return out;
}

SqlResult<ExprPtr> Binder::BindCase(const PgQuery__CaseExpr& expression) {
  Let let;
  ExprPtr subject;
  if (expression.arg != nullptr) {
    COT_ASSIGN(subject, Bind(expression.arg));
    if (subject->kind == Kind::kConstant) {
      COT_ASSIGN(subject, Settle(std::move(subject)));
    }
    subject = let.Share(std::move(subject));
  }
  Exprs conditions, values;
  for (const Node* node : COT_NODES(&expression, args)) {
    COT_ASSIGN(ExprPtr condition, Bind(node->case_when->expr));
    if (subject != nullptr) {
      COT_ASSIGN(condition, Operate("=", subject, std::move(condition), expression.location));
    } else {
      COT_ASSIGN(condition,
                 Coerce(std::move(condition), type_oid::kBool, -1, CastContext::kImplicit));
    }
    conditions.push_back(std::move(condition));
    COT_ASSIGN(ExprPtr value, Bind(node->case_when->result));
    values.push_back(std::move(value));
  }
  ExprPtr otherwise = Expr::Constant(type_oid::kUnknown, Datum());
  if (expression.defresult != nullptr) {
    COT_ASSIGN(otherwise, Bind(expression.defresult));
  }
  // ELSE comes first in choosing the type [PG15 §10.5].
  values.insert(values.begin(), std::move(otherwise));
  COT_ASSIGN(const Oid type, Common(values, "CASE"));
  std::rotate(values.begin(), values.begin() + 1, values.end());
  Exprs arguments;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (i < conditions.size()) arguments.push_back(std::move(conditions[i]));
    COT_ASSIGN(values[i], Coerce(std::move(values[i]), type, -1, CastContext::kImplicit));
    arguments.push_back(values[i]);
  }
  ExprPtr out = std::move(let).In(Expr::Make(Kind::kCase, type, std::move(arguments)));
  out->modifier = CommonModifier(values);
  COT_TRY(CheckNoSets(out->arguments, "CASE"));
  return out;
}

SqlResult<ExprPtr> Binder::BindChoice(Kind kind, Nodes arguments, std::string_view construct) {
  COT_ASSIGN(Exprs values, BindAll(arguments));
  if (kind == Kind::kCoalesce) COT_TRY(CheckNoSets(values, construct));
  COT_ASSIGN(const Oid type, Common(values, construct));
  if (kind != Kind::kCoalesce) COT_TRY(EqualityOf(0, type));
  for (ExprPtr& value : values) {
    COT_ASSIGN(value, Coerce(std::move(value), type, -1, CastContext::kImplicit));
  }
  ExprPtr out = Expr::Make(kind, type, std::move(values));
  out->modifier = CommonModifier(out->arguments);
  return CollationBinder(*this).Apply(std::move(out));
}

SqlResult<ExprPtr> Binder::BindCast(const PgQuery__TypeCast& cast) {
  COT_ASSIGN(const TypeRef to, RefuseIfUnimplemented(FindTypeOf(*cast.type_name),
                                                     LastWord(COT_NODES(cast.type_name, names))));
  const Oid base = BaseType(to.type, context_->names.get());
  const bool of_array = cast.arg->node_case == COT_NODE(A_ARRAY_EXPR) && CategoryOf(base) == 'A';
  COT_ASSIGN(ExprPtr value,
             of_array ? BindArray(*cast.arg->a_array_expr, ElementOf(base)) : Bind(cast.arg));
  if (of_array && !IsTrueArray(base)) {
    value = VectorTextOf(std::move(value));
  }
  if (to.type == type_oid::kRecord && IsComposite(value->type)) return value;
  SystemColumnBinder(*this).WarnOfVersionAsNumber(*value, base);
  const int location = cast.location >= 0 ? cast.location : value->location;
  SqlResult<ExprPtr> done = Coerce(std::move(value), to.type, to.modifier, CastContext::kExplicit);
  if (!done && done.error().position == 0 && done.error().state == "42846") {
    return std::unexpected(At(std::move(done.error()), location));
  }
  const Oid collation = CollationOfType(*session_.catalog, to.type);
  if (!done || collation == 0) return done;
  return WithCollation(std::move(*done), Derivation::Implicit(collation));
}

/// `element`: that the elements are to be turned into; 0: what they have in common.
SqlResult<ExprPtr> Binder::BindArray(const PgQuery__AArrayExpr& array, Oid element) {
  COT_TRY(CheckStack());
  Exprs elements;
  bool joined = false;
  for (const Node* node : COT_NODES(&array, elements)) {
    const bool nested = node->node_case == COT_NODE(A_ARRAY_EXPR);
    COT_ASSIGN(ExprPtr one, nested ? BindArray(*node->a_array_expr, element) : Bind(node));
    RowBinder(*this).NoteFields(*one);
    joined = joined || IsTrueArray(TypeOf(*one));
    elements.push_back(std::move(one));
  }
  if (elements.empty() && element == 0) {
    SqlError error{.state = "42P18", .message = "cannot determine type of empty array"};
    error.hint = "Explicitly cast to the desired type, for example ARRAY[]::integer[].";
    return std::unexpected(At(std::move(error), array.location));
  }
  Oid type = joined && element != 0 ? ArrayTypeOf(element) : element;
  if (type == 0) {
    COT_ASSIGN(type, Common(elements, "ARRAY"));
  }
  for (ExprPtr& one : elements) {
    COT_ASSIGN(one, Coerce(std::move(one), type, -1, CastContext::kExplicit));
  }
  // An array of arrays is of the same type as each of them.
  const bool nests = joined || IsTrueArray(type);
  const Oid whole = nests ? type : ArrayTypeOf(type);
  if (whole == 0) {
    return Refuse("42704",
                  fmt::format("could not find array type for data type {}", FormatType(type, -1)),
                  array.location);
  }
  ExprPtr out = Expr::Make(Kind::kArray, whole, std::move(elements));
  out->joined = nests;
  if (element == 0) out->modifier = CommonModifier(out->arguments);
  return out;
}

/// ROW (a, t.*): a star stands for its columns.
SqlResult<ExprPtr> Binder::BindRow(const PgQuery__RowExpr& row) {
  COT_ASSIGN(Exprs fields, RowBinder(*this).BindList(COT_NODES(&row, args)));
  if (fields.size() > kRowFieldsMax)
    return Refuse("54011", "ROW expressions can have at most 1664 entries", row.location);
  ExprPtr out = Expr::Make(Kind::kRecord, type_oid::kRecord, std::move(fields));
  out->location = row.location;
  return out;
}

SqlResult<ExprPtr> Binder::BindIndirection(const PgQuery__AIndirection& indirection) {
  COT_ASSIGN(ExprPtr value, Bind(indirection.arg));
  return SubscriptBinder(*this).BindSteps(std::move(value), COT_NODES(&indirection, indirection));
}

SqlResult<ExprPtr> Binder::BindValueFunction(const PgQuery__SQLValueFunction& function) {
  const auto now = [&](Oid type) -> SqlResult<ExprPtr> {
    COT_ASSIGN(ExprPtr value, BindFunction("now", {}, function.location));
    return Coerce(std::move(value), type, function.typmod, CastContext::kExplicit);
  };
  switch (function.op) {
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_DATE:
      return now(type_oid::kDate);
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIME:
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIME_N:
      return now(type_oid::kTimetz);
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIMESTAMP:
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIMESTAMP_N:
      return now(type_oid::kTimestamptz);
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIME:
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIME_N:
      return now(type_oid::kTime);
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIMESTAMP:
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIMESTAMP_N:
      return now(type_oid::kTimestamp);
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_CATALOG:
      return BindFunction("current_database", {}, function.location);
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_SCHEMA:
      return BindFunction("current_schema", {}, function.location);
    case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_SESSION_USER:
      return BindFunction("session_user", {}, function.location);
    default:
      return BindFunction("current_user", {}, function.location);
  }
}

}  // namespace coterie::sql
