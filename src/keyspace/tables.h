#pragma once

#include <cstdint>
#include <vector>

#include "keyspace/explain.h"
#include "keyspace/promise.h"

namespace coterie::keyspace {

/// The cluster version from which there are wide-column keyspaces.
inline constexpr std::uint32_t kTablesSince = 10;

constexpr bool HoldsTables(const Promise& promise) {
  return promise.partition == Partition::kByToken;
}

/// A wide-column keyspace, before Complete.
inline Promise TablesPromise(std::string name, std::uint32_t replicas, Durability durability) {
  return {.name = std::move(name),
          .replication = Replication::kLeaderless,
          .replicas = replicas,
          .durability = durability,
          .partition = Partition::kByToken};
}

std::vector<Explanation::Section> ExplainTables(const Promise& promise);

}  // namespace coterie::keyspace
