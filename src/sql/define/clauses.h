#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/error.h"
#include "sql/parse/tree.h"
#include "sql/types/datum.h"

namespace coterie::sql {

// Clauses that several definitions share. Each is accepted only where it asks for what is done
// anyway.

/// Texts sort by their bytes. `name` empty: there is no COLLATE. Errors: 0A000, 42804.
SqlStatus CheckCollation(Nodes name, Oid type);
/// `name` empty: none is named. Errors: 42704, 42804.
SqlStatus CheckOperatorClass(Nodes name, Oid type);
/// TABLESPACE and USING of a table or an index; "": not given. Errors: 0A000, 42704.
SqlStatus CheckPlacement(std::string_view tablespace, std::string_view table_method = "");
/// WITH (...) of a relation of pg_class's `kind`: 'r', 'v' or 'i'. Errors: 22023, 0A000.
SqlStatus CheckStorageOptions(Nodes options, char kind);
/// Error: 42P16, nothing can be stored as a pseudo-type.
SqlStatus CheckColumnType(std::string_view column, Oid type);

/// "first_second_label", at most 63 bytes: the longer of the two names is cut first, and between
/// characters. `second` may be empty.
std::string GeneratedName(std::string_view first, std::string_view second, std::string_view label);
/// "a_b_expr_expr1": an index's columns as its generated name has them.
std::string IndexColumnNames(const std::vector<std::string>& columns);

}  // namespace coterie::sql
