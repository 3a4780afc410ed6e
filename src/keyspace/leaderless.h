#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include "keyspace/promise.h"

namespace coterie::keyspace {

/// Any replica coordinates a request, with the read and write quorums that the owner has chosen.
constexpr bool IsLeaderless(const Promise& promise) {
  return promise.replication == Replication::kLeaderless;
}

/// A leaderless keyspace in which the last writer wins, before Complete.
inline Promise LastWriterWinsPromise(std::string name, std::uint32_t replicas) {
  return {.name = std::move(name),
          .replication = Replication::kLeaderless,
          .replicas = replicas,
          .conflict = Conflict::kLww};
}

}  // namespace coterie::keyspace
