#pragma once

#include <string>

#include "cql/schema/schema.h"

// The statements that create a schema, as DESCRIBE shows them.
namespace coterie::cql {

std::string CreateStatement(const Keyspace& keyspace);
std::string CreateStatement(const Type& type);
std::string CreateStatement(const Table& table);
std::string CreateStatement(const Table& base, const View& view);
std::string CreateStatement(const Table& table, const Index& index);
/// "keys(m)".
std::string TargetText(const Table& table, const Index& index);

}  // namespace coterie::cql
