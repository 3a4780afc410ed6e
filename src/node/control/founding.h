#pragma once

#include <cstdint>
#include <string>

#include "keyspace/redis_database.h"
#include "node/control/apply.h"

namespace coterie::node {

// From version 10 on, the keyspaces of a Bootstrap command may include an entry for `main`. It sets
// the Redis database of `main` and activates version 10 with the first map. Its replication is a
// value that no protocol has, so an older node stops at the command instead of ignoring the entry
// and building a different map.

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

/// A keyspace of the Redis model in a Bootstrap command activates version 11 with the first map, so
/// that its clients never see the etcd model. An older node stops at the unknown partition.
inline bool DeclaresRedisModel(const control::Promise& entry) {
  return entry.partition() == static_cast<std::uint32_t>(keyspace::Partition::kBySlot);
}

}  // namespace coterie::node
