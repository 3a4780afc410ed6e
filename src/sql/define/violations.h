#pragma once

#include <string>

#include "coterie/sql.pb.h"
#include "sql/catalog/catalog.h"
#include "sql/error.h"

namespace coterie::sql {

/// What finds out whether rows that are there break a constraint, and how that is told.
struct Violation {
  std::string query;  ///< gives a row if one does
  SqlError error;
};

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
