#pragma once

#include <string>

#include "coterie/sql.pb.h"
#include "sql/error.h"

namespace coterie::sql {

// An index that is built while others write: they put their rows into it, and nobody reads by it,
// nor counts on it, before it has all. Its predicate says so, by a condition that always holds.

bool IsBuilding(const catalog::Index& index);
void BeginBuilding(catalog::Index* index);
/// Which rows it has, or is to have; "": all.
std::string PredicateOf(const catalog::Index& index);
/// Whether it has an expression or a predicate of its own.
bool IsComputedIndex(const catalog::Index& index);

}  // namespace coterie::sql
