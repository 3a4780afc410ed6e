#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "access/change.h"
#include "access/rights.h"
#include "access/users.h"
#include "base/status.h"
#include "node/access/author.h"
#include "node/access/user_limits.h"
#include "node/control/user_store.h"
#include "runtime/scope.h"
#include "runtime/world.h"
#include "security/audit_log.h"
#include "security/token.h"

namespace coterie::node {

class OidcLogins;

/// As whom a client is served.
struct Identity {
  std::string user;
  std::uint64_t since = 0;     ///< access::User::since, when it was shown
  bool passing = false;        ///< by a token with an end: it may not make others
  std::uint64_t token_id = 0;  ///< security::TokenId of the token that it showed; 0: none
  /// When that token expires, in seconds since 1970. An external user's login ends then.
  std::int64_t token_until_s = 0;
  friend bool operator==(const Identity&, const Identity&) = default;
};

/// Where somebody comes from.
struct Origin {
  std::string door;
  std::string client;  ///< its address
};

/// Finds out who a client is, and knows what each user may do: for the doors, which ask it for
/// every request while users are asked for. What it knows is the control keyspace's, as of this
/// node's newest map. A node that has not reached a majority of it for Users::kept_s, or since its
/// start, goes by what it knows for whoever only looks, and lets nobody change anything.
class AccessControl {
 public:
  /// All outlive it. `directory`: of the audit log; "": none is written.
  AccessControl(runtime::World& world, UserStore& store, std::string directory);
  AccessControl(const AccessControl&) = delete;
  ~AccessControl();
  void Start();
  /// Watches the OpenID Connect provider's health. Call it after Start, on one reactor of a node.
  void WatchProvider();

  /// Whether users are asked for: all that this costs a request while they are not. The
  /// only call that may be made on another reactor.
  bool on() const { return on_.load(std::memory_order_relaxed); }
  const access::Users& users() const { return *users_; }
  const access::RedisKeyspaces& redis_keyspaces() const { return redis_keyspaces_; }
  /// Has `changed` called whenever what is known of users has changed, before who has changed them
  /// is told so. One at a time; it outlives this, or is replaced.
  void OnChange(std::function<void()> changed) { on_change_ = std::move(changed); }

  // Who it is.

  /// By a password; it takes some milliseconds, and as long whether there is such a user or not.
  /// Errors: kPermissionDenied, kOverloaded.
  runtime::Task<Result<Identity>> LogIn(std::string user, std::string password, Origin origin);
  /// The beginning of the same by SCRAM [RFC 5802]: what the user's password is compared with.
  access::Password PasswordOf(std::string_view user) const;
  /// Its end; false: it failed.
  Result<Identity> LoggedIn(const std::string& user, bool proved, const Origin& origin);
  /// By a token; nullopt: it is none, or void by now.
  std::optional<Identity> ByToken(std::string_view token);
  /// By the certificate that it showed, if there is a user of that name.
  std::optional<Identity> ByCertificate(std::string_view name) const;
  /// By a token of the OpenID Connect provider (node/access/oidc_logins.h).
  OidcLogins& oidc() { return *oidc_; }
  /// The user that has a stored access key with this ID; null: none. Until the next suspension.
  const std::string* OwnerOfAccessKey(std::string_view id);

  /// What stands for that identity at every node. Without `valid_for` it is for one program's use,
  /// and lasts as long as that goes on.
  std::string MakeToken(const Identity& identity, std::optional<Duration> valid_for = {});
  /// Revokes the token that `identity` showed, on every node. Errors: kInvalidArgument (it showed
  /// none), and those of TryChange.
  runtime::Task<Status> LogOut(Identity identity, Instant deadline);

  // What it may do.

  /// Null: the user is gone or has another password, its token has logged out, or an external
  /// user's token has expired. Until the next suspension.
  const access::Rights* RightsOf(const Identity& identity);
  /// What Redis's rules say of the user; "": nothing, and only then other doors may serve it.
  std::string_view RedisRulesOf(const Identity& identity) const;
  /// To be asked before anything is changed; not by who only looks. Error kNoLeader: this node has
  /// been cut off for too long to know.
  Status Current() const;

  /// For a protocol whose connections log in: call it after the login, and keep the result with the
  /// connection. Error kTooManyClients: the user is at its limit on this node.
  Result<UserConnection> Connect(const Identity& identity);
  /// Call it once for each request of a user, before the request has any effect. Error kOverloaded:
  /// the user exceeds its rate on this node.
  Status AdmitRequest(const Identity& identity);
  /// UserUsage::ChargeBytes for an account that is no user's name.
  Duration ChargeBytes(const std::string& account, std::uint64_t bytes, std::uint64_t per_second) {
    return UsageOf(account)->ChargeBytes(bytes, per_second, world_.Now());
  }
  /// Counts the users' usage together with the other reactors'. Before the first client.
  void ShareUsages(std::shared_ptr<UserUsages> usages) { usages_ = std::move(usages); }
  const std::shared_ptr<UserUsages>& usages() const { return usages_; }

  /// Changes users by `edit`, made on the newest of them, again if somebody else was faster. It is
  /// in force on this node when this answers, and the audit log has each difference under the name
  /// of `author`. Errors: of UserStore::ReplaceUsers.
  using Edit = std::function<access::Refusal(access::Users&)>;
  runtime::Task<Result<access::Refusal>> Change(Edit edit, Instant deadline, Author author = {});
  /// The same for an edit that fails with an error of its own. A Refusal is kInvalidArgument.
  using CheckedEdit = std::function<Status(access::Users&)>;
  runtime::Task<Status> TryChange(CheckedEdit edit, Instant deadline, Author author = {});

  security::AuditLog& audit() { return audit_; }
  std::int64_t DateSeconds() const;

  static constexpr Duration kIdleMax = std::chrono::minutes(5);
  static constexpr Duration kTokenLife = std::chrono::minutes(10);
  static constexpr std::size_t kTokensKept = 20'000;
  static constexpr std::size_t kLoginsMax = 64;           ///< at once
  static constexpr std::size_t kRevokedTokensMax = 1000;  ///< of one user

 private:
  struct KnownToken {
    security::Token token;
    std::uint64_t id = 0;
    Instant idle_until{};
  };

  void Refresh();
  runtime::Task<void> FollowUsers();
  runtime::Task<void> StayCurrent();
  const access::User* Find(const Identity& identity) const;
  const std::shared_ptr<UserUsage>& UsageOf(const std::string& user);

  runtime::World& world_;
  UserStore& store_;
  access::UsersPtr users_;  // never null
  access::RedisKeyspaces redis_keyspaces_;
  std::atomic<bool> on_ = false;
  std::function<void()> on_change_;
  std::optional<Instant> current_at_;  // what is known is all that there was then
  std::map<std::string, access::Rights, std::less<>> rights_;
  std::map<std::string, KnownToken, std::less<>> tokens_;  // that were shown here
  /// The users' names by the IDs of their stored access keys; built on first use.
  std::optional<std::map<std::string, std::string, std::less<>>> key_owners_;
  std::size_t logins_ = 0;
  std::shared_ptr<UserUsages> usages_ = std::make_shared<UserUsages>();
  UserUsageCache known_usages_;
  const std::string decoy_;  // of what unknown users are compared with
  security::AuditLog audit_;
  const std::unique_ptr<OidcLogins> oidc_;
  runtime::Scope scope_;  // last
};

}  // namespace coterie::node
