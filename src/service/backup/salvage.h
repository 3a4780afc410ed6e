#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/kind/replica.h"
#include "node/route/shard_client.h"

namespace coterie::files {
class Service;
}

// What `coterie recover` reads from a node that has no quorum. No call holds state or changes any.
namespace coterie::node::backup {

/// One keyspace on this node's first reactor. The references outlive the calls.
struct Survivor {
  ShardClient& shards;
  Kind& ordered;
  std::string keyspace;
  Instant deadline{};
};

struct LocalReplica {
  ShardId shard;
  ReplicaStatus status;  ///< all zero if the shard has no log
  std::uint64_t unapplied_commands = 0;
};

/// Asks for ReadLocalRange, or, with a `stripe`, for ReadChunkCells.
struct SalvagePageRequest {
  ShardId shard{};
  std::string chunk{};
  std::optional<std::uint64_t> stripe{};
  std::string body{};
};
/// The keyspace's replicas on all reactors. Error kNoKeyspace.
runtime::Task<Result<std::vector<LocalReplica>>> ListLocalReplicas(Survivor survivor);

/// Answers an encoded txn::Request from the applied state of a range replica. The txn::Reply always
/// has the replica's ShardMeta in `absorbed.last`.
/// - Read: a page of the newest versions in the span, then its intents as items with `own`, whose
///   values are encoded Intents. Versions from `next` on are to be ignored.
/// - Push: the transaction's record; PENDING if there is none.
/// The result is MOVED if the replica does not have the first key or the anchor. Errors:
/// kNotReplica, also if it has applied nothing; kMalformed, kCorruptState, kIo.
runtime::Task<Result<std::string>> ReadLocalRange(Survivor survivor, ShardId shard,
                                                  std::string request);

/// The data cells of the next stripes from `first` on, each behind its length, from the fragments
/// that this node can reach. `row` is an encoded files::Chunk. Errors: kInvalidArgument,
/// kCorruptState; kTooFewReplicas: too few fragments are intact.
runtime::Task<Result<std::string>> ReadChunkCells(files::Service* service, std::string id,
                                                  std::string row, std::uint64_t first);

}  // namespace coterie::node::backup
