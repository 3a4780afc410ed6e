#pragma once

#include <set>

#include "sql/catalog/catalog.h"

// Which types are made of which: arrays of their elements, domains of their bases, users' ranges
// of their subtypes, and row types of their fields.

namespace coterie::sql {

/// The type and all that it is made of, at any depth.
std::set<Oid> TypesWithin(const Catalog& catalog, Oid type);
/// The type and all that are made of it, at any depth. Requires: it is an enum, a domain, a
/// user's range or a row type.
std::set<Oid> TypesContaining(const Catalog& catalog, Oid type);
/// How many arrays and rows its values nest; more than kTypeDepthMax if they nest deeper.
int DepthOfType(const Catalog& catalog, Oid type);

}  // namespace coterie::sql
