#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "access/rights.h"
#include "base/status.h"

// Kafka's ACLs. Each is a grant of its user on a name that no keyspace can have, such as
// "kafka:group:read". A grant on the keyspace of streams could not tell a group from a topic, nor
// creating a topic from deleting it.
namespace coterie::door::kafka::acl {

// The numbers are those of the protocol.
enum Resource : std::int8_t { kTopic = 2, kGroup = 3, kCluster = 4, kTransactionalId = 5 };
enum Operation : std::int8_t {
  kAll = 2,
  kRead,
  kWrite,
  kCreate,
  kDelete,
  kAlter,
  kDescribe,
  kDescribeConfigs = 10,
  kAlterConfigs,
  kIdempotentWrite,
};
enum Pattern : std::int8_t { kMatch = 2, kLiteral, kPrefixed };

/// What a request needs: this ACL, or `access` to the same name in the keyspace of streams.
struct Permission {
  Resource resource;
  Operation operation;
  access::Access access;
};
inline constexpr Permission kReadTopic{kTopic, kRead, access::kRead};
inline constexpr Permission kWriteTopic{kTopic, kWrite, access::kWrite};
inline constexpr Permission kCreateTopic{kTopic, kCreate, access::kAdmin};
inline constexpr Permission kDeleteTopic{kTopic, kDelete, access::kAdmin};
inline constexpr Permission kAlterTopic{kTopic, kAlter, access::kAdmin};
inline constexpr Permission kDescribeTopic{kTopic, kDescribe, access::kRead};
inline constexpr Permission kDescribeTopicConfigs{kTopic, kDescribeConfigs, access::kRead};
inline constexpr Permission kAlterTopicConfigs{kTopic, kAlterConfigs, access::kAdmin};
inline constexpr Permission kReadGroup{kGroup, kRead, access::kRead};
inline constexpr Permission kDescribeGroup{kGroup, kDescribe, access::kRead};
inline constexpr Permission kDeleteGroup{kGroup, kDelete, access::kRead};
inline constexpr Permission kWriteTransaction{kTransactionalId, kWrite, access::kWrite};
inline constexpr Permission kDescribeTransaction{kTransactionalId, kDescribe, access::kWrite};
/// For elections and forced aborts. No ACL gives it.
inline constexpr Permission kOperateTopic{kCluster, kAlter, access::kAdmin};

/// Those that an ACL can give. As in Kafka 3, no request needs the last one.
inline constexpr Permission kPermissions[] = {kReadTopic,
                                              kWriteTopic,
                                              kCreateTopic,
                                              kDeleteTopic,
                                              kAlterTopic,
                                              kDescribeTopic,
                                              kDescribeTopicConfigs,
                                              kAlterTopicConfigs,
                                              kReadGroup,
                                              kDescribeGroup,
                                              kDeleteGroup,
                                              kWriteTransaction,
                                              kDescribeTransaction,
                                              {kCluster, kIdempotentWrite, access::kWrite}};

/// An ACL that allows an operation from any host, without its user.
struct Binding {
  std::int8_t resource = 0;
  std::string name;  ///< a literal "*" stands for all
  std::int8_t pattern = 0;
  std::int8_t operation = 0;
};

/// Error kInvalidArgument: it cannot be enforced.
Result<access::Grant> GrantOf(const Binding& binding);
/// nullopt: the grant is not an ACL.
std::optional<Binding> BindingOf(const access::Grant& grant);
bool Allows(const access::Rights& rights, Permission needed, std::string_view name);

}  // namespace coterie::door::kafka::acl
