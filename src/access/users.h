#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "access/client_quota.h"
#include "access/grant.h"
#include "access/sql_role.h"

namespace coterie::access {

/// The user and the role that etcd's clients expect: who has the role may do everything.
inline constexpr std::string_view kRoot = "root";

/// What passwords are compared with: SCRAM-SHA-256 verifiers [RFC 5802 §3], made in
/// security/scram.h. All of one user's have the same salt, so that comparing costs the same however
/// many there are.
struct Password {
  struct Keys {
    std::string stored;
    std::string server;
    friend bool operator==(const Keys&, const Keys&) = default;
  };
  std::string salt;
  std::uint32_t iterations = 0;
  std::vector<Keys> keys;  ///< of each password that is taken; empty: none is
  friend bool operator==(const Password&, const Password&) = default;
};

/// A key for Amazon's protocols that was created or imported. Dates are seconds since 1970.
struct StoredAccessKey {
  std::string id;
  std::string secret;
  std::int64_t created_s = 0;
  std::int64_t until_s = 0;  ///< 0: it never expires
  friend bool operator==(const StoredAccessKey&, const StoredAccessKey&) = default;
};

/// The account at an OpenID Connect provider that a user was created for (access/oidc.h).
struct ExternalAccount {
  std::string issuer{};  ///< empty: the user is local
  std::string subject{};
  std::set<std::string> groups{};  ///< those that were mapped to roles
  std::set<std::string> roles{};   ///< the part of User::roles that only its groups give it
  std::int64_t issued_s = 0;       ///< the date of its newest token
  friend bool operator==(const ExternalAccount&, const ExternalAccount&) = default;
};

/// An OpenID Connect provider.
struct OidcSettings {
  std::string issuer{};
  std::string client_id{};
  std::string client_secret{};        ///< empty: a public client
  std::set<std::string> audiences{};  ///< accepted in addition to `client_id`
  std::string user_claim{};
  std::string groups_claim{};
  std::string scopes{};  ///< what the console and `coterie login` request, separated by spaces
  /// How long their logins last; 0: until the ID token expires.
  std::uint32_t session_s = 0;
  std::map<std::string, std::set<std::string>> group_roles{};
  std::string device_client_id{};  ///< the client of `coterie login`; empty: `client_id`
  std::string device_client_secret{};
  std::string program_groups_claim{};  ///< for programs' tokens without `groups_claim`
  friend bool operator==(const OidcSettings&, const OidcSettings&) = default;
};
/// By name. No two have the same issuer.
using OidcProviders = std::map<std::string, OidcSettings, std::less<>>;
inline constexpr std::string_view kDefaultProvider = "default";

struct User {
  std::set<std::string, std::less<>> roles;
  std::vector<Grant> grants;  ///< its own, beside those of its roles
  Password password;
  bool disabled = false;      ///< nobody may log in as it
  bool any_password = false;  ///< whatever password is given is taken
  /// The revision in which it was made, or its password changed: whoever logged in before has to do
  /// so again.
  std::uint64_t since = 0;
  /// What of Redis's commands and channels it may use, as ACL SETUSER says it; "": all. Who has
  /// such a rule is served by that door alone: the others could not heed it.
  std::string redis_rules;
  /// XORed with its derived access key, so that it keeps the key that it had in a backup
  /// (node/access/access_key.h); "": none. In a backup, which has no secret, it is the key itself.
  std::string access_key_mask{};
  // Limits that each node applies by itself; 0: none.
  std::uint32_t connections_max = 0;
  std::uint32_t requests_per_second = 0;
  SqlRole sql{};
  std::vector<StoredAccessKey> access_keys{};
  std::int64_t derived_key_until_s = 0;  ///< when its derived access key expires; 0: never
  /// The tokens that have logged out, by security::TokenId, each with the date until which a node
  /// could otherwise accept it.
  std::map<std::uint64_t, std::int64_t> revoked_tokens{};
  ExternalAccount external{};
  std::int64_t widened_ms = 0;  ///< see widening.h; needs Feature::kWidenedRights
  /// It has had its name since before version 13, so what an earlier release has allowed to that
  /// name is its own. False needs Feature::kNewUserNames.
  bool has_old_name = false;
  friend bool operator==(const User&, const User&) = default;

  bool is_external() const { return !external.issuer.empty(); }
};

struct Role {
  std::vector<Grant> grants;
  SqlRole sql{};
  std::int64_t widened_ms = 0;  ///< as User::widened_ms
  friend bool operator==(const Role&, const Role&) = default;
};

/// Everybody whom a cluster knows, and what they may do. A value; the control keyspace has it.
struct Users {
  std::uint64_t revision = 1;  ///< grows with every change
  bool enabled = false;        ///< users are asked for, at every door
  std::string secret;          ///< signs tokens; a new one makes all of them void
  /// How long a node that reaches no majority goes by the users and grants that it knows.
  std::uint32_t kept_s = 3600;
  bool closed_metrics = false;  ///< figures and health are for users alone
  std::map<std::string, User, std::less<>> users;
  std::map<std::string, Role, std::less<>> roles;
  /// By keyspace: the owner and the privileges of a SQL database, which only SQL interprets
  /// (catalog::DatabaseSecurity).
  std::map<std::string, std::string, std::less<>> databases{};
  OidcProviders oidc{};
  ClientQuotas quotas{};
  friend bool operator==(const Users&, const Users&) = default;

  const User* Find(std::string_view name) const {
    const auto found = users.find(name);
    return found == users.end() ? nullptr : &found->second;
  }
};
using UsersPtr = std::shared_ptr<const Users>;

}  // namespace coterie::access
