#pragma once

#include <string_view>

namespace coterie::keyspace {

/// In the description of a salvaged cut, this precedes the list of the shards that it lacks.
inline constexpr std::string_view kWithoutShards = ", without shards ";

}  // namespace coterie::keyspace
