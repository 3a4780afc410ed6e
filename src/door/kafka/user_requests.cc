// SCRAM credentials, which are the passwords of the cluster's users.
#include <map>
#include <set>
#include <utility>

#include "door/kafka/user_admin.h"
#include "security/scram.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

constexpr std::int8_t kScramSha256 = 1;
constexpr std::int32_t kScramIterationsMin = 4096;
constexpr std::int32_t kScramIterationsMax = 16'384;
constexpr std::size_t kSaltedPasswordBytes = 32;
constexpr std::size_t kScramSaltBytesMax = 256;

using Upsertion = AlterUserScramCredentialsRequest::ScramCredentialUpsertion;

AdminOutcome NoCredential() {
  return {KafkaError::kResourceNotFound, "The user has no such credential."};
}

AdminOutcome CredentialOutcome(access::Refusal refusal) {
  if (refusal == access::Refusal::kNone) return {};
  return {KafkaError::kUnacceptableCredential, std::string(access::TextOf(refusal))};
}

AdminOutcome UpsertCredential(access::Users& users, const Upsertion& given) {
  if (given.mechanism != kScramSha256)
    return {KafkaError::kUnsupportedSaslMechanism, "Only SCRAM-SHA-256 is supported."};
  if (given.iterations < kScramIterationsMin || given.iterations > kScramIterationsMax ||
      given.salt.empty() || given.salt.size() > kScramSaltBytesMax ||
      given.salted_password.size() != kSaltedPasswordBytes) {
    return {KafkaError::kUnacceptableCredential,
            "A credential needs 4096 to 16384 iterations, a salt of up to 256 bytes, and a salted "
            "password of 32 bytes."};
  }
  access::Password password{std::string(given.salt),
                            static_cast<std::uint32_t>(given.iterations),
                            {security::KeysOfSalted(given.salted_password)}};
  const auto change = users.Find(given.name) == nullptr ? access::AddUser : access::SetPassword;
  return CredentialOutcome(change(users, given.name, std::move(password)));
}

/// The user stays, with its grants.
AdminOutcome DeleteCredential(access::Users& users, std::string_view name, std::int8_t mechanism) {
  const access::User* const user = users.Find(name);
  if (user == nullptr || user->password.keys.empty() || mechanism != kScramSha256)
    return NoCredential();
  if (users.enabled && name == access::kRoot)
    return CredentialOutcome(access::Refusal::kRootNeeded);
  return CredentialOutcome(access::SetPassword(users, name, {}));
}

}  // namespace

AdminOutcome CheckAdministrator(const Call& call) {
  if (call.door.options.access == nullptr)
    return {KafkaError::kSecurityDisabled, "This node has no users."};
  if (call.Administers()) return {};
  return {KafkaError::kClusterAuthorizationFailed, "Managing users needs admin on all keyspaces."};
}

Task<AdminOutcome> ChangeUsers(const Call* call, std::function<void(access::Users&)> edit) {
  const auto unchecked = [&edit](access::Users& users) {
    edit(users);
    return Ok();
  };
  const node::Author author{"kafka", call->client.address, call->User()};
  const Status changed =
      co_await call->door.options.access->TryChange(unchecked, call->Until(), author);
  if (changed) co_return AdminOutcome();
  const bool refused = changed.error().code == ErrorCode::kInvalidArgument;
  co_return AdminOutcome{refused ? KafkaError::kInvalidRequest : KafkaError::kRequestTimedOut,
                         Describe(changed.error())};
}

Task<DescribeUserScramCredentialsResponse> Handle(Call* call,
                                                  DescribeUserScramCredentialsRequest request) {
  const AdminOutcome allowed = CheckAdministrator(*call);
  DescribeUserScramCredentialsResponse response{.error_code = call->Tell(allowed.error),
                                                .error_message = allowed.message};
  if (!allowed.ok()) co_return response;
  const access::Users& users = call->door.options.access->users();
  std::set<std::string_view> names;
  if (request.users && !request.users->empty()) {
    for (const auto& user : *request.users) names.insert(user.name);
  } else {
    for (const auto& [name, user] : users.users) {
      if (!user.password.keys.empty()) names.insert(name);
    }
  }
  for (const std::string_view name : names) {
    auto& result = response.results.emplace_back(std::string(name));
    const access::User* const user = users.Find(name);
    if (user == nullptr || user->password.keys.empty()) {
      result.error_code = call->Tell(NoCredential().error);
      result.error_message = NoCredential().message;
    } else {
      result.credential_infos.push_back(
          {kScramSha256, static_cast<std::int32_t>(user->password.iterations)});
    }
  }
  co_return response;
}

Task<AlterUserScramCredentialsResponse> Handle(Call* call,
                                               AlterUserScramCredentialsRequest request) {
  std::map<std::string_view, AdminOutcome> outcomes;
  const auto add = [&outcomes](std::string_view name) {
    if (!outcomes.try_emplace(name).second)
      outcomes[name] = {KafkaError::kDuplicateResource,
                        "A user has one credential, of SCRAM-SHA-256."};
  };
  for (const auto& deletion : request.deletions) add(deletion.name);
  for (const Upsertion& upsertion : request.upsertions) add(upsertion.name);
  const auto edit = [&](access::Users& users) {
    const auto once = [&](std::string_view name) {
      return outcomes[name].error != KafkaError::kDuplicateResource;
    };
    for (const auto& one : request.deletions) {
      if (once(one.name)) outcomes[one.name] = DeleteCredential(users, one.name, one.mechanism);
    }
    for (const Upsertion& one : request.upsertions) {
      if (once(one.name)) outcomes[one.name] = UpsertCredential(users, one);
    }
  };
  AdminOutcome whole = CheckAdministrator(*call);
  if (whole.ok()) whole = co_await ChangeUsers(call, edit);
  AlterUserScramCredentialsResponse response;
  for (const auto& [name, own] : outcomes) {
    const AdminOutcome& outcome = whole.ok() ? own : whole;
    response.results.push_back({std::string(name), call->Tell(outcome.error), outcome.message});
    call->Note("alter credential", name, Code(outcome.error));
  }
  co_return response;
}

}  // namespace coterie::door::kafka
