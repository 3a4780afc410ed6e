#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// A keyspace must opt in, because programs of earlier releases rely on FLUSHALL sparing it.
inline constexpr std::string_view kRedisFlushallSetting = "redis_flushall";
inline constexpr std::string_view kRedisFlushallHelp =
    "let FLUSHALL in another database of the Redis model empty this one too";

/// The stored form of `value`; "" is the default. Errors: kInvalidConfig; kUnimplemented: the
/// keyspace has another model, or not all nodes are upgraded.
Result<std::string> CheckedRedisFlushall(const placement::ClusterMap& map,
                                         const keyspace::Promise& promise, std::string_view value);

}  // namespace coterie::node
