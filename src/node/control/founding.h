#pragma once

#include <cstdint>
#include <string>

#include "keyspace/redis_database.h"
#include "node/control/apply.h"

namespace coterie::node {

// The keyspaces of a Bootstrap command include an entry for `main`, which sets its Redis database.
// Its replication is a value that no protocol has. In a command without a version, the entry
// activates version 10.

inline constexpr std::uint32_t kMainEntryReplication = 255;
/// The Redis database of `main` without such an entry.
inline constexpr std::uint32_t kLegacyMainDatabase = 1;

inline void AddMainEntry(std::uint32_t redis_database, control::Bootstrap* command) {
  control::Promise* const entry = command->add_keyspaces();
  entry->set_name(std::string(kMainKeyspace));
  entry->set_replication(kMainEntryReplication);
  entry->set_redis_database(redis_database);
}

inline bool IsMainEntry(const control::Promise& entry) {
  return entry.name() == kMainKeyspace && entry.replication() == kMainEntryReplication;
}

/// In a Bootstrap command without a version, a keyspace of the Redis model activates version 11.
inline bool DeclaresRedisModel(const control::Promise& entry) {
  return entry.partition() == static_cast<std::uint32_t>(keyspace::Partition::kBySlot);
}

}  // namespace coterie::node
