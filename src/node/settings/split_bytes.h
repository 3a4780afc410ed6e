#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "keyspace/promise.h"
#include "node/control/policy.h"
#include "node/settings/setting_text.h"

namespace coterie::node {

inline constexpr std::string_view kSplitBytesSetting = "split_bytes";
inline constexpr std::string_view kSplitBytesHelp = "size at which a shard splits in two; 0: never";
inline constexpr std::uint64_t kSplitBytesDefault = 4 * kGiB;
inline constexpr std::uint64_t kSplitBytesMin = 16 * kKiB;

/// The size at which a shard of this leaderless keyspace splits; 0: never. A keyspace of one shard
/// runs commands on any keys atomically, so it splits only if the setting says so.
std::uint64_t SplitBytesOf(const Policy& policy, const keyspace::Promise& promise);

/// The stored form of `value`; "" is the default. Errors: kInvalidConfig; kUnimplemented: the
/// keyspace's shards do not split by this setting.
Result<std::string> CheckedSplitBytes(const keyspace::Promise& promise, std::string_view value);

}  // namespace coterie::node
