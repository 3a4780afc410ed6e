// Who a client is: by a password of the cluster's users, said (PLAIN) or proved (SCRAM-SHA-256), or
// by a token of the OpenID Connect provider (OAUTHBEARER).
#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/user_text.h"
#include "clock/wall_interval.h"
#include "door/kafka/call.h"
#include "node/access/access_control.h"
#include "node/access/oidc_logins.h"

namespace coterie::door::kafka {

using runtime::Task;
using Mechanism = Client::Sasl::Mechanism;

namespace {

constexpr std::string_view kPlain = "PLAIN";
constexpr std::string_view kScram = "SCRAM-SHA-256";
constexpr std::string_view kOAuthBearer = "OAUTHBEARER";

node::Origin OriginOf(const Call& call) { return {"kafka", call.client.address}; }

Status Finish(Call& call, Result<node::Identity> identity) {
  if (!identity) return std::unexpected(std::move(identity.error()));
  // The connection is counted again, for the user that has logged in.
  if (!call.client.identity || call.client.identity->user != identity->user)
    call.client.connection.reset();
  call.client.identity = std::move(*identity);
  call.client.sasl = {};
  return Ok();
}

/// "authorize-as NUL name NUL password" [RFC 4616 §2].
Task<Status> LogInPlainly(Call* call, std::string_view words) {
  const std::size_t name = words.find('\0');
  const std::size_t password = name == words.npos ? name : words.find('\0', name + 1);
  if (password == words.npos) co_return Fail(ErrorCode::kMalformed, "PLAIN");
  const std::string_view as = words.substr(0, name);
  const std::string user(words.substr(name + 1, password - name - 1));
  if (!as.empty() && as != user)
    co_return Fail(ErrorCode::kPermissionDenied, "The authorization id must be the user name.");
  auto identity = co_await call->door.options.access->LogIn(
      user, std::string(words.substr(password + 1)), OriginOf(*call));
  co_return Finish(*call, std::move(identity));
}

/// Both steps of the exchange [RFC 5802 §3]; answers what the client is to be told.
Result<std::string> Prove(Call& call, std::string_view words) {
  node::AccessControl& access = *call.door.options.access;
  std::optional<security::ScramServer>& scram = call.client.sasl.scram;
  if (!scram) {
    COT_ASSIGN(scram, security::ScramServer::Begin(words));
    return scram->Challenge(access.PasswordOf(scram->user()));
  }
  auto proof = scram->Finish(words);
  const std::string user = scram->user();
  COT_TRY(Finish(call, access.LoggedIn(user, proof.has_value(), OriginOf(call))));
  return proof;
}

/// "n,a=USER,\1auth=Bearer TOKEN\1\1", where the user is optional [RFC 7628 §3.1].
Task<Status> LogInByToken(Call* call, std::string_view message) {
  constexpr std::string_view kScheme = "auth=bearer ";
  std::string_view header = text::Cut(message, '\1');
  std::string_view token;
  while (token.empty() && !message.empty()) {
    const std::string_view pair = text::Cut(message, '\1');
    if (user_text::Lowercase(pair.substr(0, kScheme.size())) == kScheme)
      token = user_text::Trimmed(pair.substr(kScheme.size()));
  }
  const std::string_view binding = text::Cut(header, ',');
  if ((binding != "n" && binding != "y") || token.empty())
    co_return Fail(ErrorCode::kPermissionDenied, "The OAUTHBEARER message has no bearer token.");
  node::OidcLogins::Options options;
  if (header.starts_with("a=")) options.user = text::Cut(header, ',').substr(2);
  // As in Kafka, reauthentication cannot change the user.
  if (call->client.identity) options.user = call->client.identity->user;
  auto identity = co_await call->door.options.access->oidc().LogIn(
      std::string(token), OriginOf(*call), std::move(options));
  co_return Finish(*call, std::move(identity));
}

/// Clients reauthenticate shortly before this time has passed. 0: the session does not expire.
std::int64_t SessionLifetimeMs(const Call& call) {
  const std::optional<node::Identity>& identity = call.client.identity;
  if (!identity || identity->token_id == 0) return 0;
  const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(call.door.world.DateNow()));
  return std::max<std::int64_t>((identity->token_until_s * 1000) - now_ms, 1);
}

/// The next words of a log-in and what is said to them.
Task<Result<std::string>> GoOn(Call* call, std::string_view words) {
  const Mechanism mechanism = call->client.sasl.mechanism;
  if (mechanism == Mechanism::kScram) co_return Prove(*call, words);
  const auto log_in = mechanism == Mechanism::kOAuthBearer ? LogInByToken : LogInPlainly;
  COT_CO_TRY(co_await log_in(call, words));
  co_return std::string();
}

}  // namespace

Task<SaslHandshakeResponse> Handle(Call* call, SaslHandshakeRequest request) {
  SaslHandshakeResponse response;
  response.mechanisms = {std::string(kPlain), std::string(kScram)};
  node::AccessControl* const access = call->door.options.access;
  if (access == nullptr || !access->on()) {
    response.error_code = call->Tell(KafkaError::kIllegalSaslState);
    co_return response;
  }
  Client::Sasl sasl;
  if (request.mechanism == kPlain) sasl.mechanism = Mechanism::kPlain;
  if (request.mechanism == kScram) sasl.mechanism = Mechanism::kScram;
  if (!access->users().oidc.empty()) {
    response.mechanisms.emplace_back(kOAuthBearer);
    if (request.mechanism == kOAuthBearer) sasl.mechanism = Mechanism::kOAuthBearer;
  }
  if (sasl.mechanism == Mechanism::kNone) {
    response.error_code = call->Tell(KafkaError::kUnsupportedSaslMechanism);
    co_return response;
  }
  sasl.bare = call->version == 0;
  call->client.sasl = std::move(sasl);
  co_return response;
}

Task<SaslAuthenticateResponse> Handle(Call* call, SaslAuthenticateRequest request) {
  SaslAuthenticateResponse response;
  if (call->client.sasl.mechanism == Mechanism::kNone) {
    response.error_code = call->Tell(KafkaError::kIllegalSaslState);
    response.error_message = "A handshake comes first.";
    co_return response;
  }
  const bool by_token = call->client.sasl.mechanism == Mechanism::kOAuthBearer;
  auto answer = co_await GoOn(call, request.auth_bytes);
  if (answer) {
    response.auth_bytes = std::move(*answer);
    response.session_lifetime_ms = SessionLifetimeMs(*call);
    co_return response;
  }
  response.error_code = call->Tell(KafkaError::kSaslAuthenticationFailed);
  response.error_message =
      "Authentication failed: " + (by_token ? answer.error().message : "wrong name or password.");
  // Clients take an authentication error as final, but retry after a closed connection.
  call->silent = by_token && answer.error().code != ErrorCode::kPermissionDenied;
  call->closes = true;
  co_return response;
}

Task<std::optional<BufferChain>> AnswerBare(Call* call, std::string_view words) {
  const auto answer = co_await GoOn(call, words);
  if (!answer) co_return std::nullopt;
  Writer out;
  out.Bytes(*answer);
  // The words have a length, and no other head.
  co_return BufferChain(std::move(out).Finish().ToString().substr(sizeof(std::int32_t)));
}

}  // namespace coterie::door::kafka
