#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/bind/collation_binder.h"
#include "sql/bind/type_binders.h"
#include "sql/catalog/resolver.h"
#include "sql/parse/parser.h"
#include "sql/state/fiber.h"
#include "sql/state/offloader.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/type.h"
#include "sql/types/value_parts.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

SqlResult<Datum> CallOutput(Arguments a, Types types, const CallContext& context) {
  return Datum(ToText(types[0], a[0], context.style));
}
/// A value's text, which has no type yet.
constexpr Function kOutputFunction = InternalFunction("output", 's', true, CallOutput);

/// The column that `relation.column%TYPE` names. Errors: 42601, 42P01, 42703.
SqlResult<TypeRef> FindColumnType(Nodes names, const SessionState& session) {
  if (names.size() < 2) return Refuse("42601", "improper %TYPE reference (too few dotted names)");
  const std::string_view relation = WordOf(names[names.size() - 2]);
  const DottedName written = DottedNameOf(names.first(names.size() - 1));
  COT_TRY(CheckQualifier(session.names(), written));
  const TablePtr table = LookUpTable(session.names(), written);
  if (table == nullptr)
    return Refuse("42P01", fmt::format("relation \"{}\" does not exist", relation));
  const int column = table->ColumnOf(LastWord(names));
  if (column < 0) {
    return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist",
                                       LastWord(names), relation));
  }
  return TypeRef{table->stored.columns(column).type(), table->stored.columns(column).modifier()};
}

}  // namespace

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
    if (std::exchange(value->type, settled) == type_oid::kUnknown && IsOfCatalog(settled)) {
      COT_ASSIGN(value, CheckInput(std::move(value)));
    }
  }
  if (value->type == type && (modifier == -1 || modifier == value->modifier)) return value;
  const CatalogNames* const names = context_->names.get();
  const bool of_catalog = IsOfCatalog(value->type) || IsOfCatalog(type);
  if (of_catalog && !RowBinder(*this).MayCoerce(value, type, context)) {
    return Refuse("42846", fmt::format("cannot cast type {} to {}", FormatType(value->type, -1),
                                       FormatType(type, -1)));
  }
  if (IsDomain(value->type) || IsDomain(type)) {
    const TypeRef base = BaseType(type, modifier, names);
    COT_ASSIGN(value, Coerce(DomainBinder(*this).ToBase(std::move(value)), base.type, base.modifier,
                             context));
    return IsDomain(type) ? DomainBinder(*this).ToDomain(std::move(value), type) : value;
  }
  if (value->kind == Kind::kConstant && value->type == type_oid::kUnknown)
    return CoerceLiteral(std::move(value), type, modifier, context);
  const bool built_in = CanCast(value->type, type, context, names);
  if (value->type != type && value->type != type_oid::kUnknown && (of_catalog || !built_in)) {
    COT_ASSIGN(ExprPtr own, BindUserCast(value, type, context));
    if (own != nullptr) return Coerce(std::move(own), type, modifier, context);
  }
  if (IsComposite(value->type) && IsComposite(type))
    return RowBinder(*this).CoerceRow(std::move(value), {type, modifier}, context);
  if (!built_in) {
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
  // Without a catalog, as in the planner, only the explicit cast from text is known.
  out->context = type == type_oid::kRegclass ? CastContext::kExplicit : context;
  out->location = value->location;
  return CheckInput(std::move(out));
}

SqlResult<ExprPtr> Binder::CoerceLiteral(ExprPtr value, Oid type, std::int32_t modifier,
                                         CastContext context) {
  // Reading a text refuses one that is too long; an explicit cast cuts it.
  const Oid scalar = CategoryOf(type) == 'A' ? ElementOf(type) : type;
  if (context == CastContext::kExplicit && modifier != -1 &&
      (CategoryOf(scalar) == 'S' || CategoryOf(scalar) == 'V')) {
    COT_ASSIGN(value, CoerceLiteral(std::move(value), type, -1, context));
    return Coerce(std::move(value), type, modifier, context);
  }
  ExprPtr out = Expr::Constant(type, Datum());
  out->modifier = modifier;
  out->collation = value->collation;
  out->location = value->location;
  if (value->value.is_null()) return out;
  auto read = ReadLiteral(value->value, type, modifier);
  if (!read) return std::unexpected(At(std::move(read.error()), value->location));
  out->value = std::move(*read);
  return CheckInput(std::move(out));
}

SqlResult<ExprPtr> Binder::CoerceAssigned(ExprPtr value, Oid type, std::int32_t modifier) {
  constexpr CastContext kContext = CastContext::kAssignment;
  const Oid from = TypeOf(*value);
  const Oid base = BaseType(type, context_->names.get());
  if (IsComposite(from) && IsRowType(base) && BaseType(from, context_->names.get()) != base) {
    if (SqlResult<ExprPtr> exact = Coerce(value, type, modifier, kContext)) return exact;
    ExprPtr fields = Expr::Make(Kind::kCast, base, {std::move(value)});
    fields->compared = type_oid::kRecord;
    fields->context = kContext;
    COT_ASSIGN(value, CheckInput(std::move(fields)));
  } else if (!RowBinder(*this).MayCoerce(value, type, kContext)) {
    value = Expr::Make(Kind::kCall, type_oid::kUnknown, {std::move(value)});
    value->call = {.function = &kOutputFunction, .arguments = {from}, .result = value->type};
  }
  return Coerce(std::move(value), type, modifier, kContext);
}

SqlResult<ExprPtr> Binder::CoerceColumn(ExprPtr value, const catalog::Column& column) {
  const Oid type = TypeOf(*value);
  if (!RowBinder(*this).MayCoerce(value, column.type(), CastContext::kAssignment)) {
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
    RowBinder(*this).NoteFields(*value);
    if (value->type == TypeOf(*value)) return value;
    const Oid settled = TypeOf(*value);
    return Coerce(std::move(value), settled, -1, CastContext::kImplicit);
  }
  return Coerce(std::move(value), type_oid::kText, -1, CastContext::kImplicit);
}

SqlResult<Oid> Binder::Common(std::span<const ExprPtr> values, std::string_view construct) {
  std::vector<Oid> types;
  for (const ExprPtr& value : values) types.push_back(TypeOf(*value));
  auto type = CommonType(types, construct, context_->names.get());
  if (!type) {
    const int location = values.empty() ? -1 : values.back()->location;
    return std::unexpected(At(std::move(type.error()), location));
  }
  if (has_collate_ && IsCollatable(*type)) COT_TRY(CollationBinder(*this).Derive(values));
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
    ExprPtr value = ColumnSlot(query.outputs[i]->place.slot, column);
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
  if (name.setof) return Refuse("0A000", "SETOF is not supported here", name.location);
  if (name.pct_type) {
    SqlResult<TypeRef> found = FindColumnType(names, session_);
    if (!found) return std::unexpected(At(std::move(found.error()), name.location));
    return found;
  }
  const std::string_view word = LastWord(names);
  SqlResult<Oid> found = ResolveType(*context_->names, DottedNameOf(names));
  if (!found) return std::unexpected(At(std::move(found.error()), name.location));
  const Oid type = *found;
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
  if (name.n_array_bounds > 0 && (ElementOf(type) == 0 || ArrayTypeOf(type) != 0))
    out.type = ArrayTypeOf(type);
  if (out.type == 0) {
    return Refuse("42704", fmt::format("type \"{}[]\" does not exist", word), name.location);
  }
  return out;
}

}  // namespace coterie::sql
