#pragma once

#include <string>

#include "sql/catalog/names.h"

// The parts of a CREATE FUNCTION statement that would create a user's routine again. Defaults
// and bodies are taken as they are, so callers pass what ShownFunction (print/) returns.

namespace coterie::sql {

inline constexpr float kDefaultRoutineCost = 100, kDefaultRoutineRows = 1000;

/// "a integer, b text DEFAULT 'x', OUT c date".
std::string FunctionArgumentsText(const catalog::Function& function, bool with_defaults,
                                  const CatalogNames& names);
/// "SETOF integer", "TABLE(a integer)".
std::string FunctionResultText(const catalog::Function& function, const CatalogNames& names);
/// "RETURN a + b", or "BEGIN ATOMIC ... END". Requires: it has a standard_body().
std::string StandardBodyText(const catalog::Function& function);
/// The whole statement, as pg_get_functiondef returns it. Requires: it is no aggregate.
std::string FunctionDefinitionText(const catalog::Function& function, const Catalog& catalog,
                                   const CatalogNames& names);

}  // namespace coterie::sql
