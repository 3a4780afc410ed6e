#include "cql/binder.h"

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "base/utf8.h"
#include "cql/types/text.h"

namespace coterie::cql {
namespace {

using ast::Term;
using TermKind = Term::Kind;

bool Accepts(const Type& type, TermKind constant) {
  using enum TypeId;
  const bool is_temporal = type.id == kTimestamp || type.id == kDate || type.id == kTime;
  switch (constant) {
    case TermKind::kString:
      return type.is_text() || is_temporal || type.id == kInet || type.id == kDuration;
    case TermKind::kInteger:
      return type.is_number() || is_temporal;
    case TermKind::kFloat:
      return type.id == kDecimal || type.id == kDouble || type.id == kFloat;
    case TermKind::kBoolean:
      return type.id == kBoolean;
    case TermKind::kUuid:
      return type.id == kUuid || type.id == kTimeuuid;
    default:
      return type.id == (constant == TermKind::kHex ? kBlob : kDuration);
  }
}

CqlResult<Expression> BindConstant(const Term& term, const Type* expected,
                                   const std::string& receiver) {
  if (expected == nullptr) {
    using enum TypeId;
    for (const TypeId id :
         {kText, kInt, kBigint, kVarint, kDouble, kBoolean, kUuid, kBlob, kDuration}) {
      const Type type{id};
      if (auto bound = BindConstant(term, &type, receiver)) return bound;
    }
    return Invalid("Invalid constant ({})", utf8::Prefix(term.text, 100));
  }
  if (!Accepts(*expected, term.kind)) {
    return Invalid("Invalid constant ({}) for \"{}\" of type {}", utf8::Prefix(term.text, 100),
                   receiver, ToText(*expected));
  }
  COT_ASSIGN(std::string bytes, ParseScalar(*expected, term.text));
  return Constant(*expected, std::move(bytes));
}

bool Fits(const Type& type, const Term& literal) {
  switch (literal.kind) {
    case TermKind::kList:
      return type.id == TypeId::kList || type.id == TypeId::kVector;
    case TermKind::kSet:
      return type.id == TypeId::kSet || (type.id == TypeId::kMap && literal.terms.empty());
    case TermKind::kMap:
      return type.id == TypeId::kMap;
    case TermKind::kTuple:
      return type.id == TypeId::kTuple && literal.terms.size() <= type.parts.size();
    default:
      return type.id == TypeId::kUser;
  }
}

std::string JoinNames(const std::vector<Term>& terms, std::string_view separator) {
  std::string names;
  for (const Term& term : terms)
    names.append(&term == terms.data() ? "" : separator) += SelectorName(term);
  return names;
}

}  // namespace

CqlResult<Expression> Binder::Bind(const Term& term, const Type& type,
                                   const std::string& receiver) {
  COT_ASSIGN(Expression bound, BindAny(term, &type, receiver));
  if (!IsAssignable(bound.type, type)) {
    return Invalid("Type error: cannot assign a value of type {} to {} of type {}",
                   ToText(bound.type), receiver, ToText(type));
  }
  return bound;
}

CqlResult<Expression> Binder::BindSelector(const Term& term, std::vector<Aggregate>& aggregates) {
  if (term.kind <= TermKind::kMarker) {
    return Invalid(
        "Cannot infer type for term {} in selection clause (try using a cast to force a type)",
        SelectorName(term));
  }
  selects_ = true;
  aggregates_ = &aggregates;
  CqlResult<Expression> bound = BindAny(term, nullptr, "[selection]");
  selects_ = false;
  aggregates_ = nullptr;
  return bound;
}

CqlResult<Expression> Binder::BindAny(const Term& term, const Type* expected,
                                      const std::string& receiver) {
  if (term.kind < TermKind::kNull) return BindConstant(term, expected, receiver);
  switch (term.kind) {
    case TermKind::kNull:
    case TermKind::kMarker:
      if (expected == nullptr)
        return Invalid("Cannot infer the type of {}; use a cast such as (int) ?", receiver);
      if (term.kind == TermKind::kNull) return Constant(*expected, std::nullopt);
      variables_[term.marker] = {keyspace_.name, table_.name,
                                 term.text.empty() ? receiver : term.text, *expected};
      return Expression{.kind = Expression::Kind::kMarker, .type = *expected, .index = term.marker};
    case TermKind::kCall:
      return BindCall(term, expected);
    case TermKind::kCast:
      return BindCast(term);
    case TermKind::kHint: {
      COT_ASSIGN(Type type, ResolveType(keyspace_, term.type.front()));
      COT_ASSIGN(Expression bound, Bind(term.terms.front(), type, receiver));
      bound.type = std::move(type);
      return bound;
    }
    case TermKind::kStar:
      return Constant({TypeId::kInt}, EncodeInteger(1, 4));
    case TermKind::kColumn:
    case TermKind::kField:
    case TermKind::kElement:
    case TermKind::kSlice:
      if (!selects_) return Refuse(Code::kSyntax, "{} is not a value", SelectorName(term));
      return BindAccess(term);
    default:
      return BindComposite(term, expected, receiver);
  }
}

CqlResult<Expression> Binder::BindAccess(const Term& term) {
  if (term.kind == TermKind::kColumn) {
    COT_ASSIGN(const Column* const column, table_.GetColumn(term.text));
    return Expression{.kind = Expression::Kind::kColumn, .type = column->type, .column = column};
  }
  const std::string name = SelectorName(term.terms.front());
  COT_ASSIGN(Expression whole, BindAny(term.terms.front(), nullptr, name));
  if (term.kind == TermKind::kSlice) return BindSlice(term, std::move(whole));
  const Type type = whole.type;
  Expression access{.kind = Expression::Kind::kCall};
  access.arguments.push_back(std::move(whole));
  if (term.kind == TermKind::kField) {
    const std::optional<std::size_t> field = type.FindField(term.text);
    if (!field) return Unknown("{} of type {} has no field {}", name, ToText(type), term.text);
    access.type = type.parts[*field];
    access.function = [type, field](Values& arguments, const Context&) -> CqlResult<Value> {
      const std::optional<Values> parts = arguments[0] ? Split(type, *arguments[0]) : std::nullopt;
      return parts ? (*parts)[*field] : std::nullopt;
    };
    return access;
  }
  if (type.id != TypeId::kMap && type.id != TypeId::kSet) {
    return Invalid("Element selection is only allowed on sets and maps, but {} is a {}", name,
                   ToText(type));
  }
  COT_ASSIGN(Expression key,
             Bind(term.terms.back(), type.parts.front(), fmt::format("key({})", name)));
  access.arguments.push_back(std::move(key));
  access.type = type.parts.back();
  access.function = [type](Values& arguments, const Context&) -> CqlResult<Value> {
    if (!arguments[1]) return Invalid("Invalid null value for element selection");
    return ElementAt(type, arguments[0], *arguments[1]);
  };
  return access;
}

CqlResult<Expression> Binder::BindComposite(const Term& term, const Type* expected,
                                            const std::string& receiver) {
  const bool in_parentheses = term.kind == TermKind::kTuple && term.terms.size() == 1;
  if (in_parentheses && (expected == nullptr || expected->id != TypeId::kTuple)) {
    return BindAny(term.terms.front(), expected, receiver);
  }
  if (expected != nullptr) {
    if (Fits(*expected, term)) return BindParts(term, *expected, receiver);
    return Invalid("Invalid literal for {} of type {}", receiver, ToText(*expected));
  }
  // Binding each part twice would take exponential time for nested literals.
  if (term.terms.empty() || term.kind == TermKind::kUserType ||
      std::ranges::any_of(term.terms, [](const Term& part) {
        return part.kind != TermKind::kColumn && !part.terms.empty();
      })) {
    return Invalid("Cannot infer the type of {}; use a cast", SelectorName(term));
  }
  Type type{.id = term.kind == TermKind::kList  ? TypeId::kList
                  : term.kind == TermKind::kSet ? TypeId::kSet
                  : term.kind == TermKind::kMap ? TypeId::kMap
                                                : TypeId::kTuple,
            .frozen = true};
  const std::size_t width = type.id == TypeId::kTuple ? term.terms.size()
                            : type.id == TypeId::kMap ? 2
                                                      : 1;
  for (std::size_t i = 0; i < width; ++i) {
    COT_ASSIGN(Expression part, BindAny(term.terms[i], nullptr, receiver));
    type.parts.push_back(std::move(part.type));
  }
  return BindParts(term, type, receiver);
}

CqlResult<Expression> Binder::BindParts(const Term& term, const Type& type,
                                        const std::string& receiver) {
  Expression composite{.kind = Expression::Kind::kCall, .type = type};
  if (type.id == TypeId::kUser) composite.arguments.resize(type.parts.size());
  for (std::size_t i = 0; i < term.terms.size(); ++i) {
    const std::optional<std::size_t> place =
        type.id == TypeId::kUser ? type.FindField(term.fields[i]) : i;
    if (!place)
      return Unknown("Unknown field '{}' in value of user defined type {}", term.fields[i],
                     type.name);
    const std::string name =
        type.id == TypeId::kUser ? fmt::format("{}.{}", receiver, term.fields[i])
        : type.id == TypeId::kTuple
            ? fmt::format("{}[{}]", receiver, i)
            : fmt::format("{}({})", type.id == TypeId::kMap && i % 2 == 0 ? "key" : "value",
                          receiver);
    COT_ASSIGN(Expression part, Bind(term.terms[i], PartType(type, *place), name));
    if (type.id != TypeId::kUser) composite.arguments.emplace_back();
    composite.arguments[*place] = std::move(part);
  }
  composite.function = [type](Values& parts, const Context&) -> CqlResult<Value> {
    return JoinChecked(type, std::move(parts));
  };
  const bool is_constant = std::ranges::all_of(composite.arguments, [&](const Expression& part) {
    return part.kind == Expression::Kind::kConstant && (part.constant || !type.forbids_nulls());
  });
  if (!is_constant) return composite;
  COT_ASSIGN(Value value, composite.Evaluate({}));
  return Constant(type, std::move(value));
}

std::string SelectorName(const Term& term) {
  switch (term.kind) {
    case TermKind::kString:
      return QuoteText(term.text);
    case TermKind::kMarker:
      return "?";
    case TermKind::kList:
      return "[" + JoinNames(term.terms, ", ") + "]";
    case TermKind::kSet:
    case TermKind::kMap:
    case TermKind::kUserType:
      return "{" + JoinNames(term.terms, ", ") + "}";
    case TermKind::kTuple:
      return "(" + JoinNames(term.terms, ", ") + ")";
    case TermKind::kHint:
      return fmt::format("({}){}", term.type.front().name.name, SelectorName(term.terms.front()));
    case TermKind::kCast:
      return fmt::format("cast({} as {})", SelectorName(term.terms.front()),
                         term.type.front().name.name);
    case TermKind::kField:
      return SelectorName(term.terms.front()) + "." + term.text;
    case TermKind::kElement:
      return fmt::format("{}[{}]", SelectorName(term.terms.front()),
                         SelectorName(term.terms.back()));
    case TermKind::kSlice:
      return fmt::format("{}[{}..{}]", SelectorName(term.terms.front()),
                         term.fields.front() == "from" ? SelectorName(term.terms[1]) : "",
                         term.fields.back() == "to" ? SelectorName(term.terms.back()) : "");
    case TermKind::kCall:
      break;
    default:
      return term.text;
  }
  if (term.text.size() == 1 && !term.terms.empty() &&
      std::string_view("+-*/%").contains(term.text)) {
    return (term.terms.size() == 1 ? "-" : "") + JoinNames(term.terms, " " + term.text + " ");
  }
  if (!term.terms.empty() && term.terms.front().kind == TermKind::kStar) return "count";
  const bool of_cell =
      term.text == "writetime" || term.text == "maxwritetime" || term.text == "ttl";
  return fmt::format("{}{}({})", of_cell ? "" : "system.", term.text, JoinNames(term.terms, ", "));
}

}  // namespace coterie::cql
