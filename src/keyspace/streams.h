#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "keyspace/explain.h"
#include "keyspace/promise.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {

/// The one that streams are in which were made without naming any. It has the list of all streams,
/// and the groups that consume them.
inline constexpr std::string_view kStreamKeyspace = "streams";

constexpr bool HoldsStreams(const Promise& promise) {
  return promise.partition == Partition::kByStream;
}

/// The sections on a keyspace of streams.
std::vector<Explanation::Section> ExplainStreams(const Promise& promise);

}  // namespace coterie::keyspace
