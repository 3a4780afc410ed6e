#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/access/access_control.h"

namespace coterie::node {

/// What a user signs requests to Amazon's protocols with. Its ID is the user's name.
struct AccessKey {
  Identity identity;
  std::string secret;
};

/// The secret is derived and not stored, so it changes with the user's password, and when all
/// tokens are revoked. nullopt: there is no such user, or it is disabled.
std::optional<AccessKey> AccessKeyOf(const access::Users& users, const std::string& name);

/// Adds the users' access keys to `copy`, which is from access::CopyFor, for an encrypted backup.
void ExportAccessKeys(const access::Users& users, access::Users& copy);
/// Gives the `restored` users the access keys that `copy` has of them, and returns the names of
/// those. Requires: Feature::kRestoredAccessKeys.
std::vector<std::string> ImportAccessKeys(const access::Users& copy,
                                          const std::vector<std::string>& restored,
                                          access::Users& users);

}  // namespace coterie::node
