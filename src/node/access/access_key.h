#pragma once

#include <fmt/format.h>

#include <optional>
#include <string>

#include "base/coding.h"
#include "node/access/access_control.h"
#include "security/scram.h"

namespace coterie::node {

/// What a user signs requests to Amazon's protocols with. Its ID is the user's name.
struct AccessKey {
  Identity identity;
  std::string secret;
};

/// The secret is derived and not stored, so it changes with the user's password, and when all
/// tokens are revoked. nullopt: there is no such user, or it is disabled.
inline std::optional<AccessKey> AccessKeyOf(const access::Users& users, const std::string& name) {
  const access::User* const user = users.Find(name);
  if (user == nullptr || user->disabled || users.secret.empty()) return std::nullopt;
  // With a key of its own, since SCRAM shows part of the cluster's signature of any unknown name.
  const std::string secret =
      security::Sign(users.secret + "access key", fmt::format("{} {}", user->since, name));
  return AccessKey{{name, user->since}, Hex(secret).substr(0, 40)};
}

}  // namespace coterie::node
