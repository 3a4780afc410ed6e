// What a client may do, by the users and grants of the cluster.
#include "access/file_grants.h"
#include "access/rights.h"
#include "door/kafka/call.h"
#include "keyspace/streams.h"
#include "node/access/access_control.h"
#include "node/kind/change_topics.h"
#include "service/files/caller.h"

namespace coterie::door::kafka {
namespace {

constexpr std::int32_t BitOf(acl::Operation operation) { return 1 << operation; }

std::optional<node::Identity> Who(const Call& call) {
  if (call.client.identity) return call.client.identity;
  return call.door.options.access->ByCertificate(call.client.certificate);
}

/// Null: none.
const access::Rights* RightsOf(const Call& call) {
  node::AccessControl& access = *call.door.options.access;
  const auto identity = Who(call);
  // Who may use some of Redis's commands only is known to that door.
  if (!identity || !access.RedisRulesOf(*identity).empty()) return nullptr;
  return access.RightsOf(*identity);
}

bool IsAsked(const Call& call) {
  return call.door.options.access != nullptr && call.door.options.access->on();
}

}  // namespace

bool Call::IsStranger() const {
  if (!IsAsked(*this)) return false;
  // A session ends with its token. The client then connects again, with a new one.
  if (client.identity && client.identity->token_id != 0)
    return door.options.access->RightsOf(*client.identity) == nullptr;
  return !Who(*this);
}

std::string Call::User() const {
  const auto identity = IsAsked(*this) ? Who(*this) : std::nullopt;
  return identity ? identity->user : "";
}

files::Caller Call::FileCaller() const {
  return {*door.options.access, "kafka", client.host, Who(*this), {.encrypted = client.encrypted}};
}

std::uint64_t Call::UsersVersion() const {
  return IsAsked(*this) ? door.options.access->users().revision : 0;
}

bool Call::CountConnection() {
  if (!IsAsked(*this)) return true;
  if (client.connection != nullptr) return true;
  const auto identity = Who(*this);
  if (!identity) return true;
  auto connection = door.options.access->Connect(*identity);
  if (connection) client.connection = std::move(*connection);
  return connection.has_value();
}

bool Call::AdmitRequest() const {
  const auto identity = IsAsked(*this) ? Who(*this) : std::nullopt;
  return !identity || door.options.access->AdmitRequest(*identity).has_value();
}

bool Call::IsCutOff() const { return IsAsked(*this) && !door.options.access->Current(); }

bool Call::May(acl::Permission needed, std::string_view name) const {
  if (!IsAsked(*this)) return true;
  const access::Rights* const rights = RightsOf(*this);
  if (rights == nullptr) return false;
  // What changes in a keyspace is told to who may read all of it.
  const std::string_view changing = node::KeyspaceOfChanges(name);
  if (!changing.empty())
    return needed.access == access::kRead && access::MayFollowChanges(*rights, changing);
  return rights->AllowsKey(needed.access, keyspace::kStreamKeyspace, name) ||
         acl::Allows(*rights, needed, name);
}

bool Call::BypassesPolicies(std::string_view keyspace) const {
  if (!IsAsked(*this)) return true;
  const access::Rights* const rights = RightsOf(*this);
  return rights != nullptr && rights->BypassesPolicies(keyspace);
}

KafkaError Call::CheckGroup(std::string_view group, acl::Permission needed) const {
  if (group.empty() || group.front() == kOwnRows) return KafkaError::kInvalidGroupId;
  return May(needed, group) ? KafkaError::kNone : KafkaError::kGroupAuthorizationFailed;
}

bool Call::Administers() const {
  if (!IsAsked(*this)) return true;
  const access::Rights* const rights = RightsOf(*this);
  return rights != nullptr && rights->administers();
}

bool Call::MayAll(access::Access access) const {
  if (!IsAsked(*this)) return true;
  const access::Rights* const rights = RightsOf(*this);
  return rights != nullptr && rights->AllowsAll(access, keyspace::kStreamKeyspace);
}

std::int32_t Call::OperationsOn(std::string_view topic) const {
  std::int32_t operations = 0;
  for (const acl::Permission& permission : acl::kPermissions) {
    if (permission.resource == acl::kTopic && May(permission, topic))
      operations |= BitOf(permission.operation);
  }
  if (operations != 0) operations |= BitOf(acl::kDescribe);
  if (May(acl::kAlterTopicConfigs, topic)) operations |= BitOf(acl::kDescribeConfigs);
  return operations;
}

std::int32_t Call::ClusterOperations() const {
  std::int32_t operations = BitOf(acl::kDescribe);
  if (MayAll(access::kWrite)) operations |= BitOf(acl::kIdempotentWrite);
  if (MayAll(access::kAdmin))
    operations |= BitOf(acl::kCreate) | BitOf(acl::kAlter) | BitOf(acl::kAlterConfigs) |
                  BitOf(acl::kDescribeConfigs);
  return operations;
}

void Call::Note(std::string_view action, std::string_view topic, std::int16_t error) const {
  if (!IsAsked(*this)) return;
  const auto identity = Who(*this);
  const std::string user = identity ? identity->user : "";
  const bool refused = error == Code(KafkaError::kTopicAuthorizationFailed) ||
                       error == Code(KafkaError::kClusterAuthorizationFailed) ||
                       error == Code(KafkaError::kGroupAuthorizationFailed);
  door.options.access->audit().Note({.door = "kafka",
                                     .client = client.address,
                                     .user = user,
                                     .action = action,
                                     .object = topic,
                                     .outcome = error == 0 ? "ok" : NameOf(KafkaError(error)),
                                     .refused = refused});
}

}  // namespace coterie::door::kafka
