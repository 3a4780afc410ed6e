#include "sql/expr/expression.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "sql/expr/routine_call.h"
#include "sql/expr/type_checks.h"
#include "sql/types/extensions/passwords.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using Kind = Expr::Kind;

constexpr std::string_view kComparisons[] = {"=", "<>", "<", "<=", ">", ">="};

std::string List(const std::vector<ExprPtr>& arguments, std::string_view between) {
  std::string out;
  for (const ExprPtr& argument : arguments) {
    if (!out.empty()) out += between;
    out += TextOf(*argument);
  }
  return out;
}

std::string TextOfConstant(const Expr& e) {
  if (e.value.is_null()) return fmt::format("NULL::{}", FormatType(e.type, e.modifier));
  const std::string text = ToText(e.type, e.value, {});
  const bool plain = e.type == type_oid::kInt4 || e.type == type_oid::kBool;
  return plain ? text : fmt::format("'{}'::{}", text, FormatType(e.type, e.modifier));
}

/// Of a constant; nullopt: it is NULL.
std::optional<std::string> TextOfValue(const Expr& e) {
  if (e.value.is_null()) return std::nullopt;
  return e.value.is_text() ? e.value.text() : ToText(e.type, e.value, {});
}

std::string TextOfCall(const Expr& e) {
  const std::string_view name = e.session != nullptr ? e.session->name : e.call.function->name;
  const Oid oid = e.routine != nullptr   ? e.routine->function->oid()
                  : e.session != nullptr ? 0
                                         : e.call.function->oid;
  // The number tells functions of one name apart.
  return fmt::format("{}({}){}", name, List(e.arguments, ", "),
                     oid == 0 ? "" : fmt::format("/*{}*/", oid));
}

/// What stands behind the only argument.
std::string_view Suffix(Kind kind) {
  switch (kind) {
    case Kind::kIsNull:
      return " IS NULL";
    case Kind::kIsNotNull:
      return " IS NOT NULL";
    case Kind::kIsTrue:
      return " IS TRUE";
    case Kind::kIsNotTrue:
      return " IS NOT TRUE";
    case Kind::kIsFalse:
      return " IS FALSE";
    case Kind::kIsNotFalse:
      return " IS NOT FALSE";
    default:
      return "";
  }
}

std::string_view Word(Kind kind) {
  switch (kind) {
    case Kind::kCase:
      return "CASE";
    case Kind::kCoalesce:
      return "COALESCE";
    case Kind::kGreatest:
      return "GREATEST";
    case Kind::kLeast:
      return "LEAST";
    case Kind::kArray:
      return "ARRAY";
    case Kind::kSubscript:
      return "ELEMENT";
    case Kind::kLet:
      return "LET";
    default:
      return "";
  }
}

std::string TextOfQuantified(const Expr& e) {
  const std::string_view sign = e.call.function != nullptr
                                    ? e.call.function->name
                                    : kComparisons[static_cast<std::size_t>(e.comparison)];
  return fmt::format("({} {} {} ({}))", TextOf(*e.arguments[0]), sign,
                     e.kind == Kind::kAny ? "ANY" : "ALL", TextOf(*e.arguments[1]));
}

/// Whether it has at most `*nodes` nodes, which it counts down, and gives the same when repeated.
bool IsCheap(const Expr& e, int* nodes) {
  if (--*nodes < 0 || e.kind == Kind::kSubquery || e.kind == Kind::kSession) return false;
  if (e.kind == Kind::kCheck) return false;
  if (e.kind == Kind::kCall && e.call.function->volatility == 'v') return false;
  return std::ranges::all_of(e.arguments, [&](const ExprPtr& a) { return IsCheap(*a, nodes); });
}

bool IsSameSessionFunction(const Expr& a, const Expr& b) {
  if (a.routine == nullptr || b.routine == nullptr) return a.session == b.session;
  return a.routine->function->oid() == b.routine->function->oid();
}

bool IsVolatileRoutineCall(const Expr& e) {
  return e.routine != nullptr && e.routine->function->volatility() == "v";
}

}  // namespace

ExprPtr MakeRoutineCall(RoutineCall call, std::vector<ExprPtr> arguments) {
  call.session = {.name = call.function->name(),
                  .arguments = {},
                  .result = call.result,
                  .strict = call.function->strict() && !call.quantified};
  ExprPtr out = Expr::Make(Kind::kSession, call.result, std::move(arguments));
  out->routine = std::make_shared<const RoutineCall>(std::move(call));
  out->session = &out->routine->session;
  return out;
}

bool IsCheapToRepeat(const Expr& e) {
  int nodes = 12;
  return IsCheap(e, &nodes);
}

ExprPtr Let::Share(ExprPtr value) {
  if (IsCheapToRepeat(*value)) return value;
  ExprPtr out = Expr::Make(Kind::kBound, value->type);
  out->modifier = value->modifier;
  out->collation = DerivationOf(*value);
  out->location = value->location;
  out->place.slot = static_cast<int>(values_.size());
  values_.push_back(std::move(value));
  return out;
}

ExprPtr Let::In(ExprPtr body) && {
  if (values_.empty()) return body;
  const Oid type = body->type;
  values_.push_back(std::move(body));
  return Expr::Make(Kind::kLet, type, std::move(values_));
}

ExprPtr Expr::Make(Kind kind, Oid type, std::vector<ExprPtr> arguments) {
  auto out = std::make_shared<Expr>(Expr{.kind = kind, .type = type});
  out->arguments = std::move(arguments);
  return out;
}

ExprPtr Expr::Constant(Oid type, Datum value) {
  ExprPtr out = Make(Kind::kConstant, type);
  out->value = std::move(value);
  return out;
}

ExprPtr Expr::Slot(int slot, Oid type, std::int32_t modifier, std::string name) {
  ExprPtr out = Make(Kind::kSlot, type);
  out->place = {.depth = 0, .slot = slot};
  out->modifier = modifier;
  out->name = std::move(name);
  return out;
}

std::string TextOf(const Expr& e) {
  switch (e.kind) {
    case Kind::kConstant:
      return TextOfConstant(e);
    case Kind::kParameter:
      return fmt::format("${}", e.place.slot + 1);
    case Kind::kBound:
      return fmt::format("@{}", e.place.slot + 1);
    case Kind::kSlot:
      return fmt::format("{}{}.{}", std::string(static_cast<std::size_t>(e.place.depth), '^'),
                         e.name, e.place.slot);
    case Kind::kCall:
    case Kind::kSession:
      return TextOfCall(e);
    case Kind::kCompare:
      return fmt::format(
          "({})", List(e.arguments,
                       fmt::format(" {} ", kComparisons[static_cast<std::size_t>(e.comparison)])));
    case Kind::kCast:
    case Kind::kCheck:
      return fmt::format("({})::{}", TextOf(*e.arguments[0]), FormatType(e.type, e.modifier));
    case Kind::kAnd:
      return fmt::format("({})", List(e.arguments, " AND "));
    case Kind::kOr:
      return fmt::format("({})", List(e.arguments, " OR "));
    case Kind::kNot:
      return fmt::format("(NOT {})", TextOf(*e.arguments[0]));
    case Kind::kIsDistinct:
      return fmt::format("({})", List(e.arguments, " IS DISTINCT FROM "));
    case Kind::kIsNotDistinct:
      return fmt::format("({})", List(e.arguments, " IS NOT DISTINCT FROM "));
    case Kind::kAny:
    case Kind::kAll:
      return TextOfQuantified(e);
    case Kind::kField:
      return fmt::format("({}).{}", TextOf(*e.arguments[0]), e.place.slot + 1);
    case Kind::kRecord: {
      std::string names;
      for (std::size_t i = 0; e.names != nullptr && i < e.names->size(); ++i)
        names += (*e.names)[i] + " ";
      return fmt::format("ROW({}{})", names, List(e.arguments, ", "));
    }
    // Two subqueries are never taken for the same.
    case Kind::kSubquery:
      return fmt::format("(SubPlan {})", static_cast<const void*>(e.query.get()));
    default:
      break;
  }
  if (!Suffix(e.kind).empty())
    return fmt::format("({}{})", TextOf(*e.arguments[0]), Suffix(e.kind));
  return fmt::format("{}({})", Word(e.kind), List(e.arguments, ", "));
}

bool IsSame(const Expr& a, const Expr& b) {
  if (&a == &b) return true;
  if (a.kind != b.kind || a.kind == Kind::kSubquery || a.place != b.place) return false;
  if (a.kind == Kind::kSlot) return true;
  const bool alike = a.type == b.type && a.call.function == b.call.function &&
                     IsSameSessionFunction(a, b) && a.comparison == b.comparison &&
                     a.compared == b.compared && a.joined == b.joined &&
                     (a.kind != Kind::kCast || a.modifier == b.modifier);
  if (!alike) return false;
  if (a.kind == Kind::kConstant) return TextOfValue(a) == TextOfValue(b);
  return std::ranges::equal(a.arguments, b.arguments,
                            [](const ExprPtr& x, const ExprPtr& y) { return IsSame(*x, *y); });
}

Comparison Commuted(Comparison comparison) {
  using enum Comparison;
  constexpr Comparison kCommuted[] = {kEqual,        kNotEqual, kGreater,
                                      kGreaterEqual, kLess,     kLessEqual};
  return kCommuted[static_cast<std::size_t>(comparison)];
}

bool IsFixed(const Expr& e) {
  if (e.kind == Kind::kSlot || !e.captures.empty()) return false;
  if (e.kind == Kind::kCall && e.call.function->volatility == 'v') return false;
  if (e.kind == Kind::kSession &&
      (e.session->ask != nullptr || e.session->is_volatile || IsVolatileRoutineCall(e)))
    return false;
  return std::ranges::all_of(e.arguments, [](const ExprPtr& a) { return IsFixed(*a); });
}

bool HasSubquery(const Expr& e) {
  return e.kind == Kind::kSubquery ||
         std::ranges::any_of(e.arguments, [](const ExprPtr& a) { return HasSubquery(*a); });
}

bool HasRoutineCall(const Expr& e) {
  if (e.routine != nullptr || (e.kind == Kind::kCheck && e.checks->waits)) return true;
  return std::ranges::any_of(e.arguments, [](const ExprPtr& a) { return HasRoutineCall(*a); });
}

bool IsImmutableRoutineCall(const Expr& e) {
  return e.routine != nullptr && e.routine->function->volatility() == "i";
}

bool ReturnsSet(const Expr& e) {
  if (e.routine != nullptr) return e.routine->function->set();
  if (e.kind == Kind::kSession) return e.session->set;
  return e.kind == Kind::kCall && e.call.function->set;
}

bool IsVolatileCall(const Expr& e) {
  if (e.kind == Kind::kCall) return e.call.function->volatility == 'v';
  if (e.kind != Kind::kSession) return false;
  if (e.routine != nullptr) return IsVolatileRoutineCall(e);
  return e.session->ask != nullptr || e.session->is_volatile || e.session->name == "pg_notify";
}

bool IsVolatile(const Expr& e) {
  if (e.kind == Kind::kSubquery) return e.is_volatile && !e.constant;
  if (IsVolatileCall(e)) return true;
  return std::ranges::any_of(e.arguments, [](const ExprPtr& a) { return IsVolatile(*a); });
}

ExprPtr Shifted(const ExprPtr& expression, int by) {
  auto out = std::make_shared<Expr>(*expression);
  if (out->kind == Kind::kSlot) out->place.slot += by;
  for (ExprPtr& argument : out->arguments) argument = Shifted(argument, by);
  return out;
}

bool IsSlowCall(const Expr& e) {
  return e.kind == Expr::Kind::kCall && e.call.function != nullptr &&
         e.call.function->oid == kCryptFunction;
}

bool HasSlowCall(const Expr& e) {
  return IsSlowCall(e) ||
         std::ranges::any_of(e.arguments, [](const ExprPtr& one) { return HasSlowCall(*one); });
}

}  // namespace coterie::sql
