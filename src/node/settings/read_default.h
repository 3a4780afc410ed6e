#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "keyspace/read_consistency.h"
#include "node/control/policy.h"

namespace coterie::node {

/// The setting of a keyspace that says what reads ask for whose client does not say.
inline constexpr char kReadLevelSetting[] = "read_level";

/// nullopt: what the keyspace's kind does by itself.
std::optional<keyspace::ReadConsistency> ReadDefaultOf(const Policy& policy,
                                                       const std::string& keyspace);

/// The one form of a level that `promise` keeps; "" for "" and "default", which end it. Errors:
/// kInvalidArgument, ErrorCode::kReadLevel.
Result<std::string> CheckedReadLevel(const keyspace::Promise& promise, std::string_view level);

}  // namespace coterie::node
