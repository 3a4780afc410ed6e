#pragma once

#include <string_view>

#include "access/rights.h"
#include "door/redis/acl_rules.h"
#include "placement/cluster_map.h"

// Who may use pub/sub. Channels belong to no keyspace, so no grant names them.
namespace coterie::door::redis {

/// What a user's grants imply for channels.
struct ChannelAccess {
  bool subscribe = false;
  bool publish = false;
};

/// Reading any key of a Redis database allows subscribing, and writing one allows publishing. So
/// does reading and writing all of `keyspace`, the connection's. Keyspaces with the data of other
/// protocols do not count, so that their users get no channels.
ChannelAccess ChannelAccessOf(const access::Rights& rights, const placement::ClusterMap& map,
                              std::string_view keyspace);

/// `pattern`: it is an argument of PSUBSCRIBE.
bool MaySubscribe(const AclRules& rules, ChannelAccess granted, std::string_view channel,
                  bool pattern);
bool MayPublish(const AclRules& rules, ChannelAccess granted, std::string_view channel);

/// False if the message is a keyspace notification about a key that the user may not read.
bool MaySeeMessage(const access::Rights& rights, const placement::ClusterMap& map,
                   std::string_view channel, std::string_view message);

/// Whether it is a channel of Sentinel or of client-side caching.
bool IsServerChannel(std::string_view channel);

}  // namespace coterie::door::redis
