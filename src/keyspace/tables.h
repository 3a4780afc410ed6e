#pragma once

#include <cstdint>
#include <vector>

#include "keyspace/explain.h"
#include "keyspace/promise.h"

namespace coterie::keyspace {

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

/// The key of a Paxos register whose acceptors are a shard's replicas in one data center; "": in
/// all.
inline std::string TableRegisterKey(std::string name, std::string_view data_center) {
  return std::move(name.append(1, '/').append(data_center));
}
inline std::string_view DataCenterOfRegister(std::string_view key) {
  return key.substr(key.rfind('/') + 1);
}

std::vector<Explanation::Section> ExplainTables(const Promise& promise);

}  // namespace coterie::keyspace
