#pragma once

#include <string>
#include <string_view>

#include "sql/catalog/names.h"

namespace coterie::sql {

/// The stored text of a view, a default, a check or an index expression, as pg_get_viewdef and its
/// like show it: with the names by which `names` finds now what it was bound to.
std::string ShownText(const std::string& text, const catalog::Bindings& bound,
                      const Catalog& catalog, const CatalogNames& names);

/// Adds to `name` where `text` uses it. `location`: of the call's or the operator's parse node.
void NotePlaceOfUse(std::string_view text, int location, catalog::Bindings::Name* name);

/// ShownText of a column's default or generation expression, as it can follow DEFAULT.
std::string ShownDefault(const Table& table, const catalog::Column& column, const Catalog& catalog,
                         const CatalogNames& names);

/// The same of all texts of an index. A build in progress does not show in its predicate.
catalog::Index ShownIndex(const Table& table, catalog::Index index, const Catalog& catalog,
                          const CatalogNames& names);

}  // namespace coterie::sql
