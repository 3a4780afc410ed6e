#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/access/access_control.h"

namespace coterie::node {

/// What a user signs requests to Amazon's protocols with.
struct AccessKey {
  Identity identity;
  std::string id;
  std::string secret;
};

/// A stored key, or the derived key of the user named `id`. A derived secret changes with the
/// user's password, and when all tokens are revoked. nullopt: there is no such key, it has expired,
/// or its user is disabled.
std::optional<AccessKey> FindAccessKey(AccessControl& access, const std::string& id);
/// The user's key that is valid the longest; the derived one if it has no expiry.
std::optional<AccessKey> PreferredAccessKey(AccessControl& access, const std::string& user);

/// Adds the users' access keys to `copy`, which is from access::CopyFor, for an encrypted backup.
void ExportAccessKeys(const access::Users& users, access::Users& copy);
/// Gives the `restored` users the access keys that `copy` has of them, and returns the names of
/// those.
std::vector<std::string> ImportAccessKeys(const access::Users& copy,
                                          const std::vector<std::string>& restored,
                                          access::Users& users);

}  // namespace coterie::node
