#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include "keyspace/promise.h"

// What a request may cost, by a keyspace's explanation. Pure.
namespace coterie::verify {

/// The fsyncs of all nodes' logs while one client made writes one after another.
struct SyncCount {
  std::int64_t writes = 0;
  std::int64_t syncs = 0;
};

/// The round trips at the best node, with which a statement such as "1 round trip between nodes at
/// the leader, 2 elsewhere" begins. nullopt: it begins with no such number.
std::optional<std::int64_t> StatedRoundTrips(std::string_view statement);

/// Whether a replica reads a key from other replicas before it writes it, in one more round trip.
bool ReadsBeforeWriting(const keyspace::Promise& promise);

/// The fewest fsyncs that a write waits for, on all nodes together.
std::int64_t SyncsPerWrite(const keyspace::Promise& promise);

}  // namespace coterie::verify
