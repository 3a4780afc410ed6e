#pragma once

#include <string_view>

#include "access/rights.h"

namespace coterie::access {

/// Kafka's ACLs are grants on these names (door/kafka/acl.h).
inline bool AclAllowsTopic(const Rights& rights, Access access, std::string_view topic) {
  return rights.AllowsKey(access, "kafka:topic:all", topic) ||
         rights.AllowsKey(access, access == kRead ? "kafka:topic:read" : "kafka:topic:write",
                          topic);
}

inline bool AclAllowsGroup(const Rights& rights, std::string_view group) {
  return rights.AllowsKey(kRead, "kafka:group:all", group) ||
         rights.AllowsKey(kRead, "kafka:group:read", group);
}

}  // namespace coterie::access
