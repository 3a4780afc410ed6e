#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "access/users.h"

namespace coterie::access {

/// Removes the grants that name `keyspace` from all users and roles, and returns their number.
/// Its record as a SQL database counts as one. Grants on every keyspace stay.
inline std::size_t RemoveGrantsOn(Users& users, std::string_view keyspace) {
  const auto names_it = [keyspace](const Grant& grant) { return grant.keyspace == keyspace; };
  std::size_t removed = 0;
  for (auto& [name, user] : users.users) removed += std::erase_if(user.grants, names_it);
  for (auto& [name, role] : users.roles) removed += std::erase_if(role.grants, names_it);
  if (const auto found = users.databases.find(keyspace); found != users.databases.end()) {
    users.databases.erase(found);
    ++removed;
  }
  return removed;
}

}  // namespace coterie::access
