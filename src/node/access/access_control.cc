#include "node/access/access_control.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/differences.h"
#include "access/membership.h"
#include "access/oidc.h"
#include "access/widening.h"
#include "base/feature.h"
#include "node/access/in_flight.h"
#include "node/access/oidc_logins.h"
#include "node/access/redis_keyspaces.h"
#include "resilience/backoff.h"
#include "security/scram.h"

namespace coterie::node {

using access::Refusal;
using access::Rights;
using access::User;
using runtime::Task;

namespace {

constexpr int kTriesMax = 20;
constexpr Duration kNewestPatience = 5s;
constexpr int kAsksOfPeriod = 4;  // so often what is known is made sure of while it is trusted
/// How long after its expiry a revoked token is remembered. It covers AccessControl::kIdleMax, and
/// nodes whose clocks are behind.
constexpr std::int64_t kRevocationMarginSeconds = 900;
Duration KeptOf(const access::Users& users) { return std::chrono::seconds(users.kept_s); }

/// What runs off the reactor owns all it touches.
struct Comparison {
  access::Password known;
  std::string password;
  bool same = false;
};

void AuditDifferences(security::AuditLog& log, const Author& author, const access::Users& before,
                      const access::Users& after, std::string_view outcome) {
  for (const access::Difference& difference : access::DifferencesBetween(before, after)) {
    log.Note({.door = author.door,
              .client = author.client,
              .user = author.user,
              .action = difference.action,
              .object = difference.object,
              .outcome = outcome});
  }
}

}  // namespace

AccessControl::AccessControl(runtime::World& world, UserStore& store, std::string directory)
    : world_(world),
      store_(store),
      users_(store.users()),
      decoy_(std::to_string(world.random().Next())),
      audit_(world, std::move(directory)),
      oidc_(std::make_unique<OidcLogins>(world, *this)) {
  Refresh();
}

AccessControl::~AccessControl() = default;

void AccessControl::Start() {
  scope_.Spawn(FollowUsers());
  scope_.Spawn(StayCurrent());
}

void AccessControl::WatchProvider() { scope_.Spawn(oidc_->Watch(&store_)); }

void AccessControl::Refresh() {
  access::UsersPtr now = store_.users();
  const placement::ClusterMapPtr map = store_.map();
  access::RedisKeyspaces redis =
      map == nullptr ? RedisKeyspacesOf(placement::ClusterMap()) : RedisKeyspacesOf(*map);
  const bool changed = now != users_ || redis != redis_keyspaces_;
  redis_keyspaces_ = std::move(redis);
  if (changed) {
    rights_.clear();
    key_owners_.reset();
  }
  users_ = std::move(now);
  on_ = users_->enabled;
  if (changed && on_change_) on_change_();
}

Task<void> AccessControl::FollowUsers() {
  for (;;) {
    const bool were_enabled = users_->enabled;
    Refresh();
    // It has just heard of it.
    if (users_->enabled && !were_enabled) current_at_ = world_.Now();
    co_await store_.changed().Wait();
  }
}

Task<void> AccessControl::StayCurrent() {
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    if (!users_->enabled) {
      co_await store_.changed().Wait();
      continue;
    }
    const Instant asked = world_.Now();
    const Result<Duration> newest =
        co_await store_.Recent(KeptOf(*users_) / kAsksOfPeriod, asked + kNewestPatience);
    if (newest) {
      Refresh();
      current_at_ = asked - *newest;
      backoff.Reset();
    }
    co_await runtime::Sleep(world_.executor(),
                            newest ? KeptOf(*users_) / kAsksOfPeriod : backoff.Next());
  }
}

Status AccessControl::Current() const {
  if (!users_->enabled) return Ok();
  if (current_at_ && world_.Now() - *current_at_ <= KeptOf(*users_)) return Ok();
  return Fail(ErrorCode::kNoLeader,
              "This node has been cut off for too long to know who may change what.");
}

const std::shared_ptr<UserUsage>& AccessControl::UsageOf(const std::string& user) {
  return known_usages_.Of(*usages_, user, world_.Now());
}

Result<UserConnection> AccessControl::Connect(const Identity& identity) {
  const User* const user = users_->Find(identity.user);
  if (user == nullptr) return UserConnection();
  const std::shared_ptr<UserUsage>& usage = UsageOf(identity.user);
  const std::uint32_t others = usage->connections++;
  UserConnection connection(usage.get(), [usage](UserUsage*) { --usage->connections; });
  if (user->connections_max == 0 || others < user->connections_max) return connection;
  world_.metrics().counter(Metric::kUserRefusals, {"connections"}).Add();
  return Fail(ErrorCode::kTooManyClients,
              fmt::format("User '{}' has reached its limit of {} connections to this node.",
                          identity.user, user->connections_max));
}

Status AccessControl::AdmitRequest(const Identity& identity) {
  const User* const user = users_->Find(identity.user);
  if (user == nullptr || user->requests_per_second == 0) return Ok();
  if (UsageOf(identity.user)->TakeRequest(user->requests_per_second, world_.Now())) return Ok();
  world_.metrics().counter(Metric::kUserRefusals, {"requests_per_second"}).Add();
  return Fail(ErrorCode::kOverloaded,
              fmt::format("User '{}' has reached its limit of {} requests a second on this node.",
                          identity.user, user->requests_per_second));
}

std::int64_t AccessControl::DateSeconds() const {
  const WallInterval date = world_.DateNow();
  return (date.earliest_ns / 2 + date.latest_ns / 2) / 1'000'000'000;
}

// ---- who it is

const User* AccessControl::Find(const Identity& identity) const {
  const User* const user = users_->Find(identity.user);
  if (user == nullptr || access::IsLockedOut(*users_, *user) || user->since != identity.since)
    return nullptr;
  if (identity.token_id == 0) return user;
  const bool expired = user->is_external() && identity.token_until_s <= DateSeconds();
  return expired || user->revoked_tokens.contains(identity.token_id) ? nullptr : user;
}

access::Password AccessControl::PasswordOf(std::string_view name) const {
  const User* const user = users_->Find(name);
  if (user != nullptr && !user->password.keys.empty()) return user->password;
  // The same for a name each time and at every node, as a user's would be.
  const std::string seed = security::Sign(users_->secret.empty() ? decoy_ : users_->secret, name);
  return {.salt = seed.substr(0, 16), .iterations = security::kIterations, .keys = {{seed, seed}}};
}

Result<Identity> AccessControl::LoggedIn(const std::string& name, bool proved,
                                         const Origin& origin) {
  const User* const user = users_->Find(name);
  const bool expired =
      user != nullptr && user->sql.valid_until_s != 0 && user->sql.valid_until_s <= DateSeconds();
  const bool good = user != nullptr && !user->disabled && !user->is_external() && !expired &&
                    (proved || user->any_password);
  audit_.Note({.door = origin.door,
               .client = origin.client,
               .user = name,
               .action = "log in",
               .outcome = good ? "ok" : "wrong name or password",
               .refused = !good});
  if (!good) return Fail(ErrorCode::kPermissionDenied, "Wrong name or password.");
  return Identity{name, user->since};
}

Task<Result<Identity>> AccessControl::LogIn(std::string name, std::string password, Origin origin) {
  if (logins_ >= kLoginsMax) co_return Fail(ErrorCode::kOverloaded, "log-ins");
  const InFlight counted(logins_);
  const auto work = std::make_shared<Comparison>(Comparison{PasswordOf(name), std::move(password)});
  co_await world_.Offload(
      [work] { work->same = security::FindPassword(work->known, work->password).has_value(); });
  // Whatever it was compared with must be the user's still.
  const User* const user = users_->Find(name);
  const bool same = work->same && user != nullptr && user->password == work->known;
  co_return LoggedIn(name, same, origin);
}

std::optional<Identity> AccessControl::ByToken(std::string_view text) {
  const Instant now = world_.Now();
  auto known = tokens_.find(text);
  if (known == tokens_.end()) {
    auto token = security::ReadToken(text, users_->secret);
    if (!token || token->until_s <= DateSeconds()) return std::nullopt;
    if (tokens_.size() >= kTokensKept) {
      std::erase_if(tokens_, [&](const auto& one) { return one.second.idle_until <= now; });
    }
    if (tokens_.size() >= kTokensKept) tokens_.clear();  // they are read again
    known = tokens_.emplace(text, KnownToken{std::move(*token), security::TokenId(text)}).first;
  }
  const security::Token& token = known->second.token;
  const bool in_use = token.prolonged && now < known->second.idle_until;
  Identity identity{token.user, token.since, !token.prolonged, known->second.id, token.until_s};
  const bool good =
      (in_use || token.until_s > DateSeconds()) && Find(identity) != nullptr && users_->enabled;
  if (!good) {
    tokens_.erase(known);
    return std::nullopt;
  }
  known->second.idle_until = now + kIdleMax;
  return identity;
}

std::optional<Identity> AccessControl::ByCertificate(std::string_view name) const {
  const User* const user = name.empty() ? nullptr : users_->Find(name);
  if (user == nullptr || access::IsLockedOut(*users_, *user)) return std::nullopt;
  return Identity{std::string(name), user->since};
}

const std::string* AccessControl::OwnerOfAccessKey(std::string_view id) {
  if (!key_owners_) {
    key_owners_.emplace();
    for (const auto& [name, user] : users_->users) {
      for (const access::StoredAccessKey& key : user.access_keys)
        key_owners_->emplace(key.id, name);
    }
  }
  const auto found = key_owners_->find(id);
  return found == key_owners_->end() ? nullptr : &found->second;
}

std::string AccessControl::MakeToken(const Identity& identity, std::optional<Duration> valid_for) {
  const auto seconds =
      std::chrono::duration_cast<std::chrono::seconds>(valid_for.value_or(kTokenLife)).count();
  return security::ToText({.user = identity.user,
                           .since = identity.since,
                           .until_s = DateSeconds() + seconds,
                           .prolonged = !valid_for.has_value(),
                           .nonce = world_.random().Next()},
                          users_->secret);
}

Task<Status> AccessControl::LogOut(Identity identity, Instant deadline) {
  if (identity.token_id == 0)
    co_return Fail(ErrorCode::kInvalidArgument, "Only a login with a token can log out.");
  const auto revoke = [&](access::Users& users) -> Status {
    const std::int64_t now_s = DateSeconds();
    for (auto& [name, user] : users.users)
      std::erase_if(user.revoked_tokens, [&](const auto& one) { return one.second <= now_s; });
    const auto found = users.users.find(identity.user);
    if (found == users.users.end()) return Ok();
    auto& revoked = found->second.revoked_tokens;
    revoked[identity.token_id] = std::max(identity.token_until_s, now_s) + kRevocationMarginSeconds;
    if (revoked.size() <= kRevokedTokensMax) return Ok();
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("User '{}' has reached the limit of {} revoked tokens that have not "
                            "expired. Changing the password ends all of its tokens.",
                            identity.user, kRevokedTokensMax));
  };
  co_return co_await TryChange(revoke, deadline);
}

// ---- what it may do

const Rights* AccessControl::RightsOf(const Identity& identity) {
  const User* const user = Find(identity);
  if (user == nullptr) return nullptr;
  auto found = rights_.find(identity.user);
  if (found == rights_.end())
    found = rights_.emplace(identity.user, Rights(*users_, *user, redis_keyspaces_)).first;
  return &found->second;
}

std::string_view AccessControl::RedisRulesOf(const Identity& identity) const {
  const User* const user = Find(identity);
  const std::string_view rules = user == nullptr ? std::string_view() : user->redis_rules;
  // Of channels other doors have none.
  return rules.starts_with('+') || rules.starts_with('-') ? rules : std::string_view();
}

Task<Result<Refusal>> AccessControl::Change(Edit edit, Instant deadline, Author author) {
  for (int tries = 0;; ++tries) {
    COT_CO_TRY(co_await store_.Newest(deadline));
    const access::UsersPtr from = store_.users();
    auto next = std::make_shared<access::Users>(*from);
    const Refusal refusal = edit(*next);
    if (refusal != Refusal::kNone) co_return refusal;
    const WallInterval date = world_.DateNow();
    const std::int64_t now_ms = (date.earliest_ns / 2 + date.latest_ns / 2) / 1'000'000;
    access::NoteWidenedRights(*from, *next, store_.stores_widened_rights() ? now_ms : 0);
    if (const auto map = store_.map();
        map != nullptr && !HasFeature(map->active_version, Feature::kNewUserNames)) {
      for (auto& [name, user] : next->users) user.has_old_name = true;
    }
    if (*next == *from) break;
    access::AssignRoleIds(*from, *next, [this] { return world_.random().Next(); });
    if (const Refusal too_much = access::Check(*next); too_much != Refusal::kNone)
      co_return too_much;
    const Status replaced = co_await store_.ReplaceUsers(next, deadline);
    if (replaced || replaced.error().outcome == Outcome::kUnknown)
      AuditDifferences(audit_, author, *from, *next, replaced ? "ok" : "outcome unknown");
    if (replaced) break;
    const bool again = replaced.error().code == ErrorCode::kStaleEpoch && tries < kTriesMax;
    if (!again) co_return std::unexpected(replaced.error());
  }
  const bool were_enabled = users_->enabled;
  Refresh();
  if (users_->enabled && !were_enabled) current_at_ = world_.Now();
  co_return Refusal::kNone;
}

Task<Status> AccessControl::TryChange(CheckedEdit edit, Instant deadline, Author author) {
  Status edited = Ok();
  const auto apply = [&](access::Users& users) {
    edited = edit(users);
    return edited ? Refusal::kNone : Refusal::kNoUser;  // any refusal discards the edit
  };
  COT_CO_ASSIGN(const Refusal refusal, co_await Change(apply, deadline, std::move(author)));
  if (!edited || refusal == Refusal::kNone) co_return edited;
  co_return Fail(ErrorCode::kInvalidArgument, std::string(access::TextOf(refusal)));
}

}  // namespace coterie::node
