// Slices of sets and maps, and the functions on collections.
#include <utility>

#include "cql/binder.h"
#include "cql/types/key.h"

namespace coterie::cql {

CqlResult<Expression> Binder::BindSlice(const ast::Term& slice, Expression whole) {
  const Type type = whole.type;
  const std::string name = SelectorName(slice.terms.front());
  if (type.id != TypeId::kMap && type.id != TypeId::kSet)
    return Invalid("Slice selection is only allowed on sets and maps, but {} is a {}", name,
                   ToText(type));
  const bool has_from = slice.fields.front() == "from";
  const bool has_to = slice.fields.back() == "to";
  const auto select = [type, has_from, has_to](Values& arguments,
                                               const Context&) -> CqlResult<Value> {
    if (!arguments[1] || !arguments.back())
      return Invalid("Invalid null value for slice selection");
    if (!arguments[0]) return Value();
    Values parts = Split(type, *arguments[0]).value_or(Values());
    Values kept;
    for (std::size_t i = 0; i < parts.size(); i += type.parts.size()) {
      if (has_from && Compare(type.parts.front(), *parts[i], *arguments[1]) < 0) continue;
      if (has_to && Compare(type.parts.front(), *parts[i], *arguments.back()) > 0) break;
      for (std::size_t j = 0; j < type.parts.size(); ++j) kept.push_back(std::move(parts[i + j]));
    }
    return kept.empty() && type.is_multi_cell() ? Value() : Join(type, kept);
  };
  Expression bound = CallOf(type, select, std::move(whole));
  for (const ast::Term& end : std::span(slice.terms).subspan(1)) {
    COT_ASSIGN(bound.arguments.emplace_back(),
               Bind(end, type.parts.front(), fmt::format("key({})", name)));
  }
  return bound;
}

CqlResult<Expression> Binder::BindCollectionAggregate(const ast::Term& call, Aggregate::Kind kind) {
  COT_ASSIGN(Expression argument, BindAny(call.terms.front(), nullptr, call.text));
  const Type type = argument.type;
  const bool counts = kind == Aggregate::Kind::kCount;
  if (!type.is_collection() || (!counts && type.id == TypeId::kMap) ||
      (kind >= Aggregate::Kind::kSum && !type.parts.front().is_number())) {
    return Invalid("Function system.{} does not take a {}", call.text, ToText(type));
  }
  const auto compute = [type, kind, counts](Values& arguments) -> CqlResult<Value> {
    Values parts = Split(type, *arguments[0]).value_or(Values());
    if (counts) return EncodeInteger(std::ssize(parts) / std::ssize(type.parts), 4);
    Aggregate aggregate{kind, Constant(type.parts.front(), std::nullopt)};
    Accumulator accumulator(aggregate);
    for (Value& part : parts) {
      aggregate.argument.constant = std::move(part);
      COT_TRY(accumulator.Add({}));
    }
    return accumulator.Finish();
  };
  return CallOf(counts ? Type{TypeId::kInt} : type.parts.front(), Strict(compute),
                std::move(argument));
}

CqlResult<Expression> Binder::BindMapParts(const ast::Term& call, bool keys) {
  COT_ASSIGN(Expression argument, BindAny(call.terms.front(), nullptr, call.text));
  const Type type = argument.type;
  if (type.id != TypeId::kMap)
    return Invalid("Function system.{} does not take a {}", call.text, ToText(type));
  const Type result = keys ? SetOf(type.parts.front()) : ListOf(type.parts.back());
  const auto select = [type, result, keys](Values& arguments) {
    Values parts = Split(type, *arguments[0]).value_or(Values());
    Values kept;
    for (std::size_t i = keys ? 0 : 1; i < parts.size(); i += 2)
      kept.push_back(std::move(parts[i]));
    return Value(Join(result, kept));
  };
  return CallOf(result, Strict(select), std::move(argument));
}

}  // namespace coterie::cql
