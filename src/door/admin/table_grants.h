#pragma once

#include <map>
#include <string>
#include <vector>

#include "access/membership.h"
#include "access/sql_role.h"
#include "door/admin/call.h"
#include "json/writer.h"
#include "runtime/task.h"

namespace coterie::door::admin {

/// SQL's privileges on tables, views and sequences. They are stored in the databases' catalogs.
struct TableGrants {
  std::map<access::RoleId, std::vector<json::Object>> by_role;
  /// The tables of the grants that are stored with the users, by database and sql::GrantKey. A name
  /// is empty if no table has the key.
  std::map<std::string, std::map<std::string, std::string>> names;
  std::vector<std::string> incomplete_databases;
};

/// Gives up on the remaining databases after a few seconds, so that users can be listed in an
/// outage.
runtime::Task<TableGrants> ReadTableGrants(const Call* call);

/// The holder's grants on keys, followed by those among `tables`.
json::Array GrantsJson(const access::Principal& holder, const TableGrants& tables);

}  // namespace coterie::door::admin
