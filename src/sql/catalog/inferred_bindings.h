#pragma once

#include <string>

#include "sql/catalog/names.h"
#include "sql/parse/tree.h"

namespace coterie::sql {

/// Bindings for a stored expression that has none: a definition from before format version 10,
/// or the default of a function's argument. A name means what `names` finds, or else an object of
/// `schema` or of public, because pg_dump reads definitions with an empty search_path.
catalog::Bindings InferBindings(const std::string& expression, Oid schema, const Catalog& catalog,
                                const CatalogNames& names);

/// Adds each function and operator along the path, or in `schema` or public, that the text below
/// `root` may mean, so that the binder can replay inferred bindings. `root` may be null.
void AddPossibleOverloads(const Node* root, Oid schema, const CatalogNames& names,
                          catalog::Bindings* out);

/// Those of a view's or a materialized view's query, whether stored or inferred.
catalog::Bindings QueryBindings(const Table& view, const Catalog& catalog,
                                const CatalogNames& names);

/// The same of an expression that belongs to a column, a check or an index.
template <class Definition>
catalog::Bindings ExpressionBindings(const Definition& definition, const std::string& text,
                                     const Table& table, const Catalog& catalog,
                                     const CatalogNames& names) {
  if (definition.has_bindings()) return definition.bindings();
  return InferBindings(text, table.stored.schema(), catalog, names);
}

}  // namespace coterie::sql
