// writetime(), maxwritetime() and ttl().
#include <algorithm>
#include <utility>

#include "cql/binder.h"
#include "cql/types/key.h"

namespace coterie::cql {
namespace {

struct CellProperty {
  const Column* column = nullptr;
  bool is_ttl = false;

  std::span<const tables::Cell> CellsIn(const Context& context) const {
    return context.row == nullptr ? std::span<const tables::Cell>() : context.row->CellsOf(*column);
  }

  Value Of(const tables::Cell& cell, const Context& context) const {
    if (!is_ttl) return EncodeInteger(cell.timestamp, 8);
    if (cell.expires_s == 0) return std::nullopt;
    return EncodeInteger(static_cast<std::int64_t>(cell.expires_s - context.now_s), 4);
  }

  Value OfNewest(const Context& context) const {
    const auto cells = CellsIn(context);
    if (cells.empty()) return std::nullopt;
    return Of(*std::ranges::max_element(cells, {}, &tables::Cell::timestamp), context);
  }

  Value AtPath(const std::string& path, const Context& context) const {
    for (const tables::Cell& cell : CellsIn(context)) {
      if (cell.path == path) return Of(cell, context);
    }
    return std::nullopt;
  }

  /// One for each element of a collection, or for each field of a user type.
  Value OfEach(const Type& list, const Context& context) const {
    if (CellsIn(context).empty()) return std::nullopt;
    Values properties;
    if (column->type.id == TypeId::kUser) {
      for (std::size_t i = 0; i < column->type.parts.size(); ++i)
        properties.push_back(AtPath(FieldPath(i), context));
    } else {
      for (const tables::Cell& cell : CellsIn(context)) properties.push_back(Of(cell, context));
    }
    return Join(list, properties);
  }
};

}  // namespace

CqlResult<Expression> Binder::BindCellProperty(const ast::Term& call, const std::string& name) {
  using Kind = ast::Term::Kind;
  const ast::Term& argument = call.terms.front();
  const bool of_part = argument.kind == Kind::kField || argument.kind == Kind::kElement;
  const ast::Term& whole = of_part ? argument.terms.front() : argument;
  if (!selects_ || whole.kind != Kind::kColumn)
    return Invalid(
        "Coterie supports {}() only on a column, an element or a field, in the selection", name);
  COT_ASSIGN(const Column* const column, table_.GetColumn(whole.text));
  if (column->is_key())
    return Invalid("Cannot use selection function {} on PRIMARY KEY part {}", name, column->name);
  const CellProperty property{column, name == "ttl"};
  const Type& type = column->type;
  Expression bound{.kind = Expression::Kind::kCall,
                   .type = {property.is_ttl ? TypeId::kInt : TypeId::kBigint},
                   .column = column};
  if (!of_part) {
    const bool each = type.is_multi_cell() && name != "maxwritetime";
    if (each) bound.type = ListOf(bound.type);
    bound.function = [property, each, list = bound.type](Values&, const Context& context) {
      return each ? property.OfEach(list, context) : property.OfNewest(context);
    };
    return bound;
  }
  // The arguments are the part's value, and the key if it is an element.
  COT_ASSIGN(const Expression part, BindAccess(argument));
  bound.arguments.push_back(part);
  if (argument.kind == Kind::kElement) bound.arguments.push_back(part.arguments.back());
  bound.function = [property, &type, field = type.FindField(argument.text)](
                       Values& arguments, const Context& context) -> Value {
    if (!arguments[0]) return std::nullopt;
    if (!type.is_multi_cell()) return property.OfNewest(context);
    return property.AtPath(field ? FieldPath(*field) : KeyOf(type.parts.front(), *arguments[1]),
                           context);
  };
  return bound;
}

}  // namespace coterie::cql
