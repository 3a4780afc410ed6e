#pragma once

#include <string_view>

#include "cql/call.h"

// Cassandra's roles and permissions on Coterie's users. A role that can log in is a user, and any
// other is a role.
namespace coterie::cql {

/// In place of a table's name: all tables and types of a keyspace, but not the keyspace itself. A
/// grant on them has the keys from this one on, which include every table's name.
inline constexpr std::string_view kAllTables = "*";

/// Cassandra's names for a set of access::Access bits.
std::vector<std::string> PermissionNames(unsigned granted);

/// Both outlive the task.
runtime::Task<CqlResult<Response>> RunAccess(const Call* call, const ast::Access* statement);

}  // namespace coterie::cql
