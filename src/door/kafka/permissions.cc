// What a client may do, by the users and grants of the cluster.
#include "access/rights.h"
#include "door/kafka/call.h"
#include "keyspace/streams.h"
#include "node/access/access_control.h"
#include "node/kind/change_topics.h"

namespace coterie::door::kafka {
namespace {

/// Kafka's numbers of operations, as bits.
enum Operation : std::int32_t {
  kRead = 1 << 3,
  kWrite = 1 << 4,
  kCreate = 1 << 5,
  kDelete = 1 << 6,
  kAlter = 1 << 7,
  kDescribe = 1 << 8,
  kDescribeConfigs = 1 << 10,
  kAlterConfigs = 1 << 11,
  kIdempotentWrite = 1 << 12,
};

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

std::uint64_t Call::UsersVersion() const {
  return IsAsked(*this) ? door.options.access->users().revision : 0;
}

bool Call::CountConnection() {
  if (!IsAsked(*this)) return true;
  const bool counted = client.connection != nullptr &&
                       (!client.identity || client.identity->user == client.connection->user);
  if (counted) return true;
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

bool Call::May(access::Access access, std::string_view name) const {
  if (!IsAsked(*this)) return true;
  const access::Rights* const rights = RightsOf(*this);
  if (rights == nullptr) return false;
  // What changes in a keyspace is told to who may read all of it.
  const std::string_view changing = node::KeyspaceOfChanges(name);
  if (!changing.empty()) return access == access::kRead && rights->AllowsAll(access, changing);
  return rights->AllowsKey(access, keyspace::kStreamKeyspace, name);
}

KafkaError Call::CheckGroup(std::string_view group) const {
  if (group.empty() || group.front() == kOwnRows) return KafkaError::kInvalidGroupId;
  return May(access::kRead, group) ? KafkaError::kNone : KafkaError::kGroupAuthorizationFailed;
}

bool Call::MayAll(access::Access access) const {
  if (!IsAsked(*this)) return true;
  const access::Rights* const rights = RightsOf(*this);
  return rights != nullptr && rights->AllowsAll(access, keyspace::kStreamKeyspace);
}

std::int32_t Call::OperationsOn(std::string_view topic) const {
  std::int32_t operations = 0;
  if (May(access::kRead, topic)) operations |= kRead | kDescribe | kDescribeConfigs;
  if (May(access::kWrite, topic)) operations |= kWrite | kDescribe;
  if (May(access::kAdmin, topic))
    operations |= kCreate | kDelete | kAlter | kAlterConfigs | kDescribe | kDescribeConfigs;
  return operations;
}

std::int32_t Call::ClusterOperations() const {
  std::int32_t operations = kDescribe;
  if (MayAll(access::kWrite)) operations |= kIdempotentWrite;
  if (MayAll(access::kAdmin)) operations |= kCreate | kAlter | kAlterConfigs | kDescribeConfigs;
  return operations;
}

void Call::Note(std::string_view action, std::string_view topic, std::int16_t error) const {
  if (!IsAsked(*this)) return;
  const auto identity = Who(*this);
  const std::string user = identity ? identity->user : "";
  const bool refused = error == Code(KafkaError::kTopicAuthorizationFailed) ||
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
