#pragma once

#include <optional>
#include <string>

#include "coterie/sql.pb.h"
#include "sql/catalog/catalog.h"
#include "sql/error.h"

namespace coterie::sql {

/// What finds out whether rows that are there break a constraint, and how that is told.
struct Violation {
  std::string query;  ///< gives a row if one does
  SqlError error;
  std::optional<catalog::Bindings> bindings{};  ///< of the query; nullopt: search_path decides
};

/// Those of a stored check, for a query that also names `table` with its schema.
catalog::Bindings BindingsWithTable(catalog::Bindings bound, const catalog::Relation& table,
                                    const Catalog& catalog);

/// `name`: the table's, with its schema, quoted.
Violation ViolationOf(const catalog::Check& check, const catalog::Relation& table,
                      const std::string& name);
/// `parent`: that the key refers to.
Violation ViolationOf(const catalog::ForeignKey& key, const catalog::Relation& table,
                      const std::string& name, const catalog::Relation& parent,
                      const std::string& parent_name, const Catalog& catalog);
/// Of NOT NULL.
Violation ViolationOf(const catalog::Column& column, const catalog::Relation& table,
                      const std::string& name);

}  // namespace coterie::sql
