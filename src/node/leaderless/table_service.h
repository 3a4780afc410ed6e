#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/kind/tables.h"
#include "node/leaderless/partition_statistics.h"
#include "node/leaderless/state.h"

namespace coterie::node {

/// Writes, quorum reads and sweeps of the wide-column shards among a reactor's leaderless replicas.
/// README.md, "Tables", has the protocol.
class TableService final : public TableReplicas {
 public:
  explicit TableService(LeaderlessReplicas::State& state) : state_(state), statistics_(state) {}

  // TableReplicas
  std::vector<NotablePartition> NotablePartitions() const override { return statistics_.Notable(); }
  Task<Result<TableWriteReply>> Write(ShardId shard, const tables::WriteRequest* request,
                                      const Quorums* quorums, Instant deadline) override;
  Task<Result<tables::ReadReply>> Read(ShardId shard, const tables::ReadRequest* request,
                                       const Quorums* quorums, Instant deadline) override;

  /// Handles Method::kTables.
  Task<Result<std::string>> OnCall(std::string body, Instant deadline);
  /// One step of the job that sweeps all shards in turn.
  Task<Result<runtime::JobStep>> SweepStep();
  Task<void> StatisticsLoop() { return statistics_.Run(); }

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

  struct Appended {
    std::uint32_t slot = 0;
    std::uint64_t counter = 0;  ///< 0: the request was empty
  };

  /// `salvage`: as in tables::ReadRequest. Errors: kNotReplica, kNotFound.
  Result<Slot*> Coordinating(ShardId shard, std::span<const tables::TableVersion> versions,
                             bool salvage = false) const;
  /// Takes the epoch that ends a call. Error kStaleEpoch.
  Status CheckEpoch(ShardId shard, VarintReader& in) const;
  const placement::TableSchema& SchemaOf(const Slot& slot, const placement::ClusterMap& map) const;
  Result<Appended> Append(ShardId shard, const tables::WriteRequest& request,
                          std::uint32_t replicas, TableWriteReply& reply);
  Task<Status> Exchange(QuorumRead* read, NodeId node);
  Task<Status> WriteBack(QuorumRead* read, VersionVector shown, std::vector<NodeId> nodes);
  /// The mutations of `applied` that these witnesses have too.
  static VersionVector SharedWith(const QuorumRead& read, std::span<const NodeId> nodes,
                                  VersionVector applied);
  Task<Status> AwaitSchema(ShardId shard, std::uint64_t revision, Instant deadline);
  Result<bool> Sweep(ShardId shard);

  LeaderlessReplicas::State& state_;
  PartitionStatistics statistics_;
  ShardId last_swept_;
};

}  // namespace coterie::node
