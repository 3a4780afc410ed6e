#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/kind/tables.h"
#include "node/leaderless/state.h"

namespace coterie::node {

/// Writes, quorum reads and sweeps of the wide-column shards among a reactor's leaderless replicas.
/// README.md, "Tables", has the protocol.
class TableService final : public TableReplicas {
 public:
  explicit TableService(LeaderlessReplicas::State& state) : state_(state) {}

  // TableReplicas
  Task<Result<TableWriteReply>> Write(ShardId shard, const tables::WriteRequest* request,
                                      std::uint32_t replicas, Instant deadline) override;
  Task<Result<tables::ReadReply>> Read(ShardId shard, const tables::ReadRequest* request,
                                       std::uint32_t replicas, Instant deadline) override;

  /// Handles Method::kTables.
  Task<Result<std::string>> OnCall(std::string body, Instant deadline);
  Task<void> SweepLoop();

 private:
  /// Another replica that takes part in a read.
  struct Witness {
    NodeId node;
    VersionVector has;    ///< of the range that is read, it has what these mutations wrote
    bool behind = false;  ///< one of the two lacks mutations that the other no longer keeps
  };
  struct QuorumRead {
    ShardId shard;
    leaderless::KeyRange range;
    bool single = false;
    Instant deadline;
    std::vector<Witness> witnesses;
  };

  /// Errors: kNotReplica, kNotFound.
  Result<Slot*> Coordinating(ShardId shard, std::span<const tables::TableVersion> versions) const;
  const placement::TableSchema& SchemaOf(const Slot& slot, const placement::ClusterMap& map) const;
  Result<WriteTicket> Append(ShardId shard, const tables::WriteRequest& request,
                             std::uint32_t replicas, TableWriteReply& reply);
  Task<Status> Exchange(QuorumRead* read, NodeId node);
  Task<Status> WriteBack(QuorumRead* read, VersionVector shown, std::vector<NodeId> nodes);
  Task<Status> AwaitSchema(ShardId shard, std::uint64_t revision, Instant deadline);
  Result<bool> Sweep(ShardId shard);

  LeaderlessReplicas::State& state_;
};

}  // namespace coterie::node
