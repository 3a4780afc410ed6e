#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "client/resp_connection.h"
#include "runtime/network.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "security/credentials.h"

namespace coterie::cli {

/// A reply to TIME as milliseconds since the epoch; 0 if it is none.
std::uint64_t MillisecondsOfTime(std::string_view reply);
/// Whether an error says that the same may be answered otherwise in a moment.
bool MayPass(std::string_view reply);

/// A keyspace at the Redis doors of some nodes; when a connection breaks, the next one is to the
/// next of them.
class RedisTarget {
 public:
  /// `certs` "": plain text. Requires: a node.
  RedisTarget(runtime::World* world, std::vector<runtime::Address> nodes, std::string certs,
              std::string keyspace)
      : world_(world),
        nodes_(std::move(nodes)),
        certs_(std::move(certs)),
        keyspace_(std::move(keyspace)) {}

  /// The whole replies to so many commands, each with its line's end. Errors: those of the
  /// connection (unknown), kNoKeyspace (not applied) with the node's words.
  runtime::Task<Result<std::vector<std::string>>> Ask(std::string commands, std::size_t replies);
  /// The same until a node has answered all of them for good, a minute of trying at most. For
  /// commands that may be repeated.
  runtime::Task<Result<std::vector<std::string>>> AskForGood(std::string commands,
                                                             std::size_t replies);
  /// As Ask, on the connection that the last replies came by alone: what it watches is watched.
  runtime::Task<Result<std::vector<std::string>>> AskOnward(std::string commands,
                                                            std::size_t replies);

 private:
  runtime::Task<Status> Connect();

  runtime::World* const world_;
  const std::vector<runtime::Address> nodes_;
  std::size_t next_ = 0;  // of them, to connect to
  const std::string certs_;
  const std::string keyspace_;
  std::shared_ptr<security::Credentials> credentials_;
  RespConnection connection_{.peer = "node", .read_bytes_max = 64U << 10};
};

}  // namespace coterie::cli
