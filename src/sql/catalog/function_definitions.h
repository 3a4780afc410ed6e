#pragma once

#include <string>

#include "sql/catalog/names.h"

// The parts of a CREATE FUNCTION statement that would create a user's function again.

namespace coterie::sql {

/// How a function declares the columns of its result.
enum class ResultForm : std::uint8_t {
  kType,          ///< RETURNS a type, which may be a table's
  kTable,         ///< RETURNS TABLE (...)
  kOutArguments,  ///< OUT arguments
};
ResultForm ResultFormOf(const catalog::Function& function);

/// "a integer, b text DEFAULT 'x', OUT c date".
std::string FunctionArgumentsText(const catalog::Function& function, bool with_defaults,
                                  const Catalog& catalog, const CatalogNames& names);
/// "SETOF integer", "TABLE(a integer)".
std::string FunctionResultText(const catalog::Function& function, const CatalogNames& names);
/// The whole statement, as pg_get_functiondef returns it.
std::string FunctionDefinitionText(const catalog::Function& function, const Catalog& catalog,
                                   const CatalogNames& names);

}  // namespace coterie::sql
