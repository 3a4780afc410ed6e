#pragma once

#include <string>
#include <string_view>

#include "access/rights.h"
#include "door/redis/acl_rules.h"
#include "door/redis/channel_access.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

/// Why a command may not be run.
struct Denial {
  enum class Reason : std::uint8_t { kNone, kCommand, kKey, kChannel };
  Reason reason = Reason::kNone;
  std::string object;  ///< the command, the key, the channel
  /// As Redis says it to the client, and of another user (ACL DRYRUN).
  std::string ErrorText() const;
  std::string DryRunText() const;
};

/// Whether a user may run a command: every key that it touches, and what a whole keyspace is asked
/// for. What is not known of a command needs rights to all keys. `keyspace`: the connection's.
Denial Judge(const access::Rights& rights, const AclRules& rules, std::string_view keyspace,
             const Command& command, Words words, ChannelAccess channels = {});

}  // namespace coterie::door::redis
