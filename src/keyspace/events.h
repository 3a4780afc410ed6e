#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "keyspace/explain.h"
#include "keyspace/promise.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {

/// The one that clients use whose protocol has no word for keyspaces.
inline constexpr std::string_view kEventKeyspace = "eventstore";
/// Holds the keys of all streams that are encrypted, each as a stream of one event.
inline constexpr std::string_view kEventKeys = "event-keys";

constexpr bool HoldsEvents(const Promise& promise) {
  return promise.partition == Partition::kByAggregate;
}

/// The sections on a keyspace of events.
std::vector<Explanation::Section> ExplainEvents(const Promise& promise);

}  // namespace coterie::keyspace
