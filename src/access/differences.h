#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "access/users.h"

namespace coterie::access {

/// One change of who may do what, in the words of the audit log.
struct Difference {
  std::string_view action;  ///< "grant"
  std::string object;       ///< "user alice: read main app/*"
  friend bool operator==(const Difference&, const Difference&) = default;
};

/// What turns `before` into `after`: users, roles, passwords, grants, memberships, attributes and
/// authentication itself. It never has a password or another secret. Tokens, access keys, quotas
/// and OpenID Connect providers are not compared.
std::vector<Difference> DifferencesBetween(const Users& before, const Users& after);

}  // namespace coterie::access
