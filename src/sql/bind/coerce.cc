#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/parse/parser.h"
#include "sql/state/fiber.h"
#include "sql/state/offloader.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

Binder::Binder(SessionState& session, std::string_view text, std::vector<Oid> parameters)
    : session_(session),
      context_(session.MakeContext()),
      text_(text),
      parameters_(std::move(parameters)) {}

SqlStatus Binder::Step() {
  return session_.fiber == nullptr ? SqlStatus() : session_.fiber->Step();
}

SqlResult<Datum> Binder::ReadLiteral(const Datum& text, Oid type, std::int32_t modifier) {
  if (session_.fiber == nullptr || text.text().size() < kCostlyValueBytes.value())
    return FromText(type, modifier, text.text(), context_->call.style);
  const auto value = std::make_shared<Datum>(text);
  const auto read = [value, type, modifier, context = context_]() -> SqlStatus {
    COT_ASSIGN(*value, FromText(type, modifier, value->text(), context->call.style));
    return {};
  };
  COT_TRY(session_.fiber->Await([&] { return session_.database.offloader->Run(read); }));
  return std::move(*value);
}

SqlError Binder::At(SqlError error, int location) const {
  if (error.position == 0) error.position = PositionOf(text_, location);
  error.message = context_->names->WithNames(std::move(error.message));
  return error;
}

SqlResult<std::vector<Oid>> Binder::Parameters() const {
  for (std::size_t i = 0; i < parameters_.size(); ++i) {
    if (parameters_[i] == 0 || parameters_[i] == type_oid::kUnknown) {
      return Refuse("42P18", fmt::format("could not determine data type of parameter ${}", i + 1));
    }
  }
  return parameters_;
}

/// A parameter has the type that its first use settled, whichever use asks.
Oid Binder::TypeOf(const Expr& expression) const {
  if (expression.kind != Kind::kParameter) return expression.type;
  const Oid settled = parameters_[static_cast<std::size_t>(expression.place.slot)];
  return settled == 0 ? type_oid::kUnknown : settled;
}

SqlResult<ExprPtr> Binder::Coerce(ExprPtr value, Oid type, std::int32_t modifier,
                                  CastContext context) {
  COT_TRY(Step());
  if (value->kind == Kind::kParameter) {
    Oid& settled = parameters_[static_cast<std::size_t>(value->place.slot)];
    if (settled == 0 || settled == type_oid::kUnknown) settled = type;
    value->type = settled;
  }
  if (value->type == type && (modifier == -1 || modifier == value->modifier)) return value;
  if (value->kind == Kind::kConstant && value->type == type_oid::kUnknown) {
    // Reading a text refuses one that is too long; an explicit cast cuts it.
    const Oid scalar = CategoryOf(type) == 'A' ? ElementOf(type) : type;
    if (context == CastContext::kExplicit && modifier != -1 && CategoryOf(scalar) == 'S') {
      COT_ASSIGN(value, Coerce(std::move(value), type, -1, context));
      return Coerce(std::move(value), type, modifier, context);
    }
    ExprPtr out = Expr::Constant(type, Datum());
    out->modifier = modifier;
    out->location = value->location;
    if (value->value.is_null()) return out;
    auto read = ReadLiteral(value->value, type, modifier);
    if (!read) return std::unexpected(At(std::move(read.error()), value->location));
    out->value = std::move(*read);
    return out;
  }
  if (value->type != type && value->type != type_oid::kUnknown &&
      !CanCast(value->type, type, context)) {
    return Refuse("42846", fmt::format("cannot cast type {} to {}", FormatType(value->type, -1),
                                       FormatType(type, -1)));
  }
  // int8 = 5: a constant is turned once.
  if (value->kind == Kind::kConstant && !value->value.is_null() && type != value->type &&
      CategoryOf(type) == 'N') {
    auto turned = Cast(value->value, value->type, type, modifier, context, context_->call);
    if (!turned) return std::unexpected(At(std::move(turned.error()), value->location));
    ExprPtr out = Expr::Constant(type, std::move(*turned));
    out->modifier = modifier;
    out->location = value->location;
    return out;
  }
  ExprPtr out = Expr::Make(Kind::kCast, type, {value});
  out->modifier = modifier;
  out->compared = value->type;
  out->context = context;
  out->location = value->location;
  return out;
}

SqlResult<ExprPtr> Binder::CoerceColumn(ExprPtr value, const catalog::Column& column) {
  const Oid type = TypeOf(*value);
  if (type != column.type() && type != type_oid::kUnknown &&
      !CanCast(type, column.type(), CastContext::kAssignment)) {
    SqlError error{.state = "42804"};
    error.message =
        fmt::format("column \"{}\" is of type {} but expression is of type {}", column.name(),
                    FormatType(column.type(), column.modifier()), FormatType(type, -1));
    error.hint = "You will need to rewrite or cast the expression.";
    return std::unexpected(At(std::move(error), value->location));
  }
  return Coerce(std::move(value), column.type(), column.modifier(), CastContext::kAssignment);
}

SqlResult<ExprPtr> Binder::Settle(ExprPtr value) {
  if (TypeOf(*value) != type_oid::kUnknown) {
    value->type = TypeOf(*value);
    return value;
  }
  return Coerce(std::move(value), type_oid::kText, -1, CastContext::kImplicit);
}

SqlResult<Oid> Binder::Common(std::span<const ExprPtr> values, std::string_view construct) {
  std::vector<Oid> types;
  for (const ExprPtr& value : values) types.push_back(TypeOf(*value));
  auto type = CommonType(types, construct);
  if (!type) {
    const int location = values.empty() ? -1 : values.back()->location;
    return std::unexpected(At(std::move(type.error()), location));
  }
  return *type == type_oid::kUnknown ? Oid{type_oid::kText} : *type;
}

std::int32_t Binder::CommonModifier(std::span<const ExprPtr> values) {
  const auto is_like_first = [&](const ExprPtr& one) {
    return one->modifier == values[0]->modifier;
  };
  return !values.empty() && std::ranges::all_of(values, is_like_first) ? values[0]->modifier : -1;
}

SqlResult<Query> Binder::CoerceQuery(Query query, std::span<const Oid> types, CastContext context) {
  const auto same = [](const Column& column, Oid type) { return column.type == type; };
  if (std::ranges::equal(query.columns, types, same)) return query;
  Exprs values;
  for (std::size_t i = 0; i < types.size(); ++i) {
    Column& column = query.columns[i];
    ExprPtr value =
        Expr::Slot(query.outputs[i]->place.slot, column.type, column.modifier, column.name);
    COT_ASSIGN(value, Coerce(std::move(value), types[i], -1, context));
    if (column.type != types[i]) column.modifier = -1;
    column.type = types[i];
    values.push_back(std::move(value));
  }
  static_cast<logical::Query&>(query) = WithValues(std::move(query.root), std::move(values));
  return query;
}

SqlResult<Binder::TypeRef> Binder::FindTypeOf(const PgQuery__TypeName& name) {
  const Nodes names = COT_NODES(&name, names);
  if (name.setof || name.pct_type)
    return Refuse("0A000", "SETOF and %TYPE are not supported", name.location);
  const std::string_view word = LastWord(names);
  const Type* const known =
      names.size() > 1 && WordOf(names[0]) != "pg_catalog" ? nullptr : FindType(word);
  Oid type = known == nullptr ? 0 : known->oid;
  if (known == nullptr) {
    std::vector<std::string> words;
    for (const Node* node : names) words.emplace_back(WordOf(node));
    type = context_->names->FindType(words);
  }
  if (type == 0) {
    return Refuse("42704", fmt::format("type \"{}\" does not exist", word), name.location);
  }
  std::vector<std::int32_t> written;
  for (const Node* node : COT_NODES(&name, typmods)) {
    const bool number = node->node_case == COT_NODE(A_CONST) &&
                        node->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL;
    if (!number) return Refuse("42601", "type modifiers must be simple constants", name.location);
    written.push_back(node->a_const->ival->ival);
  }
  TypeRef out{.type = type, .modifier = -1};
  if (!written.empty()) {
    auto modifier = TypeModifier(type, written);
    if (!modifier) return std::unexpected(At(std::move(modifier.error()), name.location));
    out.modifier = *modifier;
  }
  if (name.n_array_bounds > 0 && (ElementOf(type) == 0 || type == type_oid::kName))
    out.type = ArrayTypeOf(type);
  if (out.type == 0) {
    return Refuse("42704", fmt::format("type \"{}[]\" does not exist", word), name.location);
  }
  return out;
}

}  // namespace coterie::sql
