#pragma once

#include <string>

#include "sql/catalog/dependencies.h"
#include "sql/catalog/names.h"

namespace coterie::sql {

/// Whether the catalog has a relation, index, function or type of a user with that OID.
bool HasObject(const Catalog& catalog, Oid object);

/// Such an object, or an extension, as messages name it: "table t", "function f(integer)". A row
/// type is described as its relation. "": there is none.
std::string DescribeObject(Oid object, const Catalog& catalog, const CatalogNames& names);
/// "column a of table t", "trigger audit on table t". Requires: the entry has the part.
std::string DescribePart(Oid entry, PartKind kind, int at, const Catalog& catalog,
                         const CatalogNames& names);

}  // namespace coterie::sql
