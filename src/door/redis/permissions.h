#pragma once

#include <cstdint>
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

/// The keyspace that has the number, or that SELECT would create for it. For any other number it is
/// access::kEveryKeyspace.
std::string KeyspaceOfDatabase(const placement::ClusterMap& map, std::int64_t database);
/// The same for the database that a MOVE or COPY names.
std::string TargetKeyspaceOf(const placement::ClusterMap& map, const Command& command, Words words);

/// Whether a user may run a command: every key that it touches, and what a whole keyspace is asked
/// for. What is not known of a command needs rights to all keys. `keyspace`: the connection's.
/// `channels` is needed for pub/sub and scripts, and `target` for MOVE and COPY.
Denial Judge(const access::Rights& rights, const AclRules& rules, std::string_view keyspace,
             const Command& command, Words words, ChannelAccess channels = {},
             std::string_view target = access::kEveryKeyspace);

}  // namespace coterie::door::redis
