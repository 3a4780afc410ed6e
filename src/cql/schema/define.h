#pragma once

#include <string>
#include <string_view>

#include "cql/schema/schema.h"

namespace coterie::cql {

/// What a client is told of a change of the schema.
struct SchemaChange {
  std::string change;  ///< CREATED, UPDATED or DROPPED; "": nothing has changed
  std::string target;  ///< KEYSPACE, TABLE or TYPE
  std::string keyspace;
  std::string name;
};

/// Carries out a statement about a table, view, type or index of `keyspace`. The tables that it
/// changes get the next revision. After an error `keyspace` must not be used.
CqlResult<SchemaChange> Define(Keyspace& keyspace, const ast::Definition& definition);

/// A table without columns, with the next ID. Errors: kAlreadyExists, kConfiguration.
CqlResult<Table> NewTable(Keyspace& keyspace, const std::string& name);
/// Moves the key's columns to the front, in the key's order.
CqlStatus SetPrimaryKey(Table& table, const ast::Definition& definition);

/// Error kInvalid: it is not a valid name of a keyspace, table or index.
CqlStatus CheckName(std::string_view what, std::string_view name, std::size_t bytes_max);

}  // namespace coterie::cql
