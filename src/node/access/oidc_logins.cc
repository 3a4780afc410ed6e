#include "node/access/oidc_logins.h"

#include <fmt/format.h>

#include <memory>
#include <utility>
#include <vector>

#include "access/oidc.h"
#include "node/access/in_flight.h"
#include "node/control/removed_accounts.h"
#include "security/signing.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kProvisionTimeout = 10s;
constexpr Duration kWatchInterval = std::chrono::minutes(4);
constexpr Duration kWatchRetryInterval = 10s;
static_assert(kWatchInterval < OidcProvider::kFreshFor);

/// Work off the reactor owns all that it touches.
struct SignatureCheck {
  OidcMetadataPtr metadata;
  security::Jwt jwt;
  bool good = false;
};

std::vector<std::string> IssuersOf(const UserStore& store) {
  const access::UsersPtr users = store.users();
  std::vector<std::string> issuers;
  issuers.reserve(users->oidc.size());
  for (const auto& [name, oidc] : users->oidc) issuers.push_back(oidc.issuer);
  return issuers;
}

/// Valid until the next suspension.
Result<const access::OidcProviders::value_type*> TrustedProvider(const access::Users& users,
                                                                 const std::string& issuer) {
  if (const auto* const provider = access::FindIssuer(users, issuer)) return provider;
  return Fail(ErrorCode::kPermissionDenied,
              "The token's issuer is not an OpenID Connect provider of this cluster.");
}

}  // namespace

OidcLogins::OidcLogins(runtime::World& world, AccessControl& access)
    : world_(world), access_(access), provider_(world), dates_(world, access) {}

Task<Result<bool>> OidcLogins::VerifySignature(const security::Jwt* jwt, std::string issuer) {
  COT_CO_ASSIGN(OidcMetadataPtr metadata, co_await provider_.Metadata(issuer));
  std::string digest = security::HashOf(jwt->signing_input) + security::HashOf(jwt->signature);
  if (const auto known = verified_.find(digest);
      known != verified_.end() && known->second.lock() == metadata)
    co_return true;
  // The provider may have rotated its keys. Without a key ID, only a failed check shows that.
  for (bool reloaded = false;; reloaded = true) {
    const bool has_key = metadata->keys.HasKeyFor(*jwt);
    const auto check = std::make_shared<SignatureCheck>(SignatureCheck{metadata, *jwt});
    if (has_key)
      co_await world_.Offload(
          [check] { check->good = check->metadata->keys.Verifies(check->jwt); });
    if (check->good) break;
    if (reloaded || (has_key && !jwt->key_id.empty())) {
      co_return Fail(ErrorCode::kPermissionDenied,
                     has_key
                         ? "The token's signature is invalid."
                         : "The token's signature is from a key that the provider does not have.");
    }
    COT_CO_ASSIGN(metadata, co_await provider_.Reload(issuer));
  }
  if (verified_.size() >= kVerifiedMax) verified_.clear();
  verified_[std::move(digest)] = metadata;
  co_return false;
}

Task<Result<access::OidcClaims>> OidcLogins::VerifiedClaims(const security::Jwt* jwt,
                                                            const Options* options,
                                                            Attempt* attempt) {
  COT_CO_ASSIGN(const std::string issuer, security::ReadIssuer(jwt->claims));
  if (!options->issuer.empty() && issuer != options->issuer)
    co_return Fail(ErrorCode::kPermissionDenied, "The provider returned another issuer's token.");
  COT_CO_ASSIGN(const auto* provider, TrustedProvider(access_.users(), issuer));
  const bool incomplete =
      !options->access_token.empty() && security::NeedsUserInfo(jwt->claims, provider->second);
  COT_CO_ASSIGN(attempt->repeated, co_await VerifySignature(jwt, issuer));
  std::string user_info;
  if (incomplete) {
    COT_CO_ASSIGN(user_info, co_await provider_.UserInfo(issuer, options->access_token));
  }
  COT_CO_ASSIGN(provider, TrustedProvider(access_.users(), issuer));
  COT_CO_ASSIGN(
      access::OidcClaims claims,
      security::ReadOidcClaims(jwt->claims, provider->second, access_.DateSeconds(), user_info));
  claims.user = access::ExternalUserName(provider->first, claims.user);
  co_return claims;
}

Status OidcLogins::CheckNotRemoved(const access::Users& users,
                                   const access::OidcClaims& claims) const {
  if (!policy_) return Ok();
  const PolicyPtr policy = policy_();
  const std::int64_t removed_s = RemovalDate(*policy, RemovalMarkOf(claims.issuer, claims.subject));
  if (removed_s != 0 && claims.issued_s <= removed_s) {
    return Fail(ErrorCode::kPermissionDenied,
                claims.issued_s == 0
                    ? "The token's user was removed. To log in again, it needs a token with the "
                      "claim 'iat'."
                    : "The token was issued before its user was removed. Get a new token.");
  }
  // Undated tokens are exempt from the rest, or their provider could never be used again.
  if (claims.issued_s != 0 && claims.issued_s <= RemovalDate(*policy, kRestoredAccountsMark)) {
    return Fail(ErrorCode::kPermissionDenied,
                "The token was issued before this cluster was restored. Get a new token.");
  }
  if (claims.issued_s != 0 && users.Find(claims.user) == nullptr &&
      claims.issued_s <= RemovalDate(*policy, kMergedRemovalMark)) {
    return Fail(ErrorCode::kPermissionDenied,
                "The token is too old to create a user. Get a new token.");
  }
  return Ok();
}

Task<Result<Identity>> OidcLogins::ByJwt(std::string token, const Options* options,
                                         Attempt* attempt) {
  if (access_.users().oidc.empty())
    co_return Fail(ErrorCode::kPermissionDenied, "No OpenID Connect provider is configured.");
  if (pending_ >= kPendingMax) co_return Fail(ErrorCode::kOverloaded, "Too many logins at once.");
  const InFlight counted(pending_);
  COT_CO_ASSIGN(const security::Jwt jwt, security::ParseJwt(token));
  COT_CO_ASSIGN(const access::OidcClaims claims, co_await VerifiedClaims(&jwt, options, attempt));
  attempt->user = claims.user;
  if (!options->nonce.empty() && claims.nonce != options->nonce)
    co_return Fail(ErrorCode::kPermissionDenied, "The token belongs to another login attempt.");
  // Without the signature, because ECDSA has a second valid one for each.
  const std::uint64_t id = security::TokenId(jwt.signing_input);
  const access::User* user = access_.users().Find(claims.user);
  if (user != nullptr && user->revoked_tokens.contains(id))
    co_return Fail(ErrorCode::kPermissionDenied, "The token was revoked by a logout.");
  COT_CO_TRY(CheckNotRemoved(access_.users(), claims));
  const access::Provisioning needed = access::NeededProvisioning(access_.users(), claims);
  if (needed == access::Provisioning::kTokenDate) co_await dates_.Store(claims);
  if (needed == access::Provisioning::kUser) {
    attempt->repeated = false;
    const auto provision = [&](access::Users& users) -> Status {
      COT_TRY(CheckNotRemoved(users, claims));  // this node may only now know of the removal
      dates_.ApplyPending(users, claims);
      access::ProvisionExternalUser(users, claims);
      return Ok();
    };
    const Author author{.door = "oidc"};
    Status stored = co_await access_.TryChange(provision, world_.Now() + kProvisionTimeout, author);
    if (!stored) {
      stored.error().outcome = Outcome::kNotApplied;  // the client's request has not run
      co_return std::unexpected(std::move(stored.error()));
    }
  }
  COT_CO_TRY(access::CheckExternalUser(access_.users(), claims));
  user = access_.users().Find(claims.user);
  Identity identity{.user = claims.user,
                    .since = user->since,
                    .passing = true,
                    .token_id = id,
                    .token_until_s = claims.until_s};
  if (access_.RightsOf(identity) == nullptr)
    co_return Fail(ErrorCode::kPermissionDenied, "The token has expired or was revoked.");
  co_return identity;
}

Result<Identity> OidcLogins::ByClusterToken(const std::string& token) {
  std::optional<Identity> identity = access_.ByToken(token);
  if (identity && access_.users().Find(identity->user)->is_external()) return std::move(*identity);
  return Fail(ErrorCode::kPermissionDenied,
              "The token is not a valid token of the OpenID Connect provider or `coterie login`.");
}

Task<Result<Identity>> OidcLogins::LogIn(std::string token, Origin origin, Options options) {
  Attempt attempt{.user = options.user};
  Result<Identity> identity;
  if (security::LooksLikeJwt(token)) {
    identity = co_await ByJwt(std::move(token), &options, &attempt);
  } else {
    identity = ByClusterToken(token);
  }
  if (identity && !options.user.empty() && identity->user != options.user) {
    identity = Fail(ErrorCode::kPermissionDenied,
                    fmt::format("The token belongs to user '{}'.", identity->user));
  }
  if (identity && options.per_request && attempt.repeated) co_return identity;
  const bool refused = !identity && identity.error().code == ErrorCode::kPermissionDenied;
  const std::string_view failure = refused ? "refused" : "failed";
  world_.metrics().counter(Metric::kOidcLogins, {identity ? "ok" : failure}).Add();
  access_.audit().Note({.door = origin.door,
                        .client = origin.client,
                        .user = identity ? identity->user : attempt.user,
                        .action = "log in",
                        .object = "OpenID Connect",
                        .outcome = identity ? std::string_view("ok") : identity.error().message,
                        .refused = !identity});
  co_return identity;
}

Task<void> OidcLogins::Watch(UserStore* store) {
  for (;;) {
    const std::vector<std::string> issuers = IssuersOf(*store);
    if (issuers.empty()) {
      world_.Clear(ConditionKind::kOidcProvider);
      co_await store->changed().Wait();
      continue;
    }
    std::string failures;
    for (const std::string& issuer : issuers) {
      const Result<OidcMetadataPtr> loaded = co_await provider_.Reload(issuer);
      if (!loaded) failures += (failures.empty() ? "" : " ") + loaded.error().message;
    }
    if (failures.empty()) {
      world_.Clear(ConditionKind::kOidcProvider);
    } else {
      world_.Raise(ConditionKind::kOidcProvider, "", failures);
    }
    const Instant next = world_.Now() + (failures.empty() ? kWatchInterval : kWatchRetryInterval);
    while (world_.Now() < next && IssuersOf(*store) == issuers)
      co_await store->changed().WaitUntil(next);
  }
}

}  // namespace coterie::node
