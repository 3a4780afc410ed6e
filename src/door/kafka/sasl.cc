// Who a client is: by a password of the cluster's users, said (PLAIN) or proved (SCRAM-SHA-256).
#include <utility>

#include "door/kafka/call.h"
#include "node/access/access_control.h"

namespace coterie::door::kafka {

using runtime::Task;
using Mechanism = Client::Sasl::Mechanism;

namespace {

constexpr std::string_view kPlain = "PLAIN";
constexpr std::string_view kScram = "SCRAM-SHA-256";

node::Origin OriginOf(const Call& call) { return {"kafka", call.client.address}; }

Status Finish(Call& call, Result<node::Identity> identity) {
  if (!identity) return std::unexpected(std::move(identity.error()));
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

/// The next words of a log-in and what is said to them.
Task<Result<std::string>> GoOn(Call* call, std::string_view words) {
  const Mechanism mechanism = call->client.sasl.mechanism;
  if (mechanism == Mechanism::kScram) co_return Prove(*call, words);
  COT_CO_TRY(co_await LogInPlainly(call, words));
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
  auto answer = co_await GoOn(call, request.auth_bytes);
  if (answer) {
    response.auth_bytes = std::move(*answer);
    co_return response;
  }
  response.error_code = call->Tell(KafkaError::kSaslAuthenticationFailed);
  response.error_message = "Authentication failed: wrong name or password.";
  call->closes = true;
  co_return response;
}

Task<std::optional<Pieces>> AnswerBare(Call* call, std::string_view words) {
  const auto answer = co_await GoOn(call, words);
  if (!answer) co_return std::nullopt;
  Writer out;
  out.Bytes(*answer);
  Pieces pieces = std::move(out).Finish();
  pieces.front().erase(0, sizeof(std::int32_t));  // the words have a length, and no other head
  co_return pieces;
}

}  // namespace coterie::door::kafka
