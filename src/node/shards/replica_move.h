#pragma once

#include <memory>
#include <optional>
#include <string>

#include "clock/hybrid.h"
#include "node/shards/raft_groups.h"
#include "storage/snapshot_stream.h"

// The two ends of a replica's move between reactors. ReactorBalancer calls them in turn; README.md
// has the steps.
namespace coterie::node {

/// What a replica needs to go on, beside the copy of its state.
struct MovedReplica {
  storage::WalShard log;
  clock::HybridTime clock;  ///< it may have served reads up to this time
  bool led = false;
};

/// On the reactor that has the replica. Destroying it before Stop gives the move up.
class ReplicaExport {
 public:
  ReplicaExport(RaftGroups& groups, ShardId shard) : groups_(groups), shard_(shard) {}
  ReplicaExport(const ReplicaExport&) = delete;
  ~ReplicaExport();

  /// Fixes the state to copy, and keeps the log from there on. Error kContended: it cannot move
  /// now.
  runtime::Task<Status> Begin();
  /// Of the state, about. Requires: Begin.
  std::uint64_t bytes() const { return engine_ == nullptr ? 0 : engine_->ApproximateBytes({}, {}); }
  runtime::Task<Result<storage::SnapshotChunk>> NextChunk();
  /// Waits for the proposals under way, and stops the replica for good. Requires: its requests are
  /// held. After an error it still serves.
  runtime::Task<Result<MovedReplica>> Stop();
  /// Removes what is left of the replica here. Requires: the stored table names another reactor.
  void Finish();

 private:
  /// Whether the group is still the one that Begin found.
  bool IsCurrent() const { return group_ != nullptr && groups_.Find(shard_) == group_; }
  bool IsDrained() const;
  runtime::Task<Result<MovedReplica>> DrainAndStop();
  void GiveUp();

  RaftGroups& groups_;
  const ShardId shard_;
  ModelGroup* group_ = nullptr;
  LogIndex applied_;
  std::shared_ptr<storage::Engine> engine_;
  std::optional<storage::SnapshotReader> reader_;
  std::string cursor_;           // of the last chunk
  std::shared_ptr<void> calls_;  // from other nodes, which were under way when it stopped
};

/// On the reactor that gets the replica. Until the stored table names this reactor, a restart takes
/// what was written here for a leftover.
class ReplicaImport {
 public:
  ReplicaImport(RaftGroups& groups, ShardId shard) : groups_(groups), shard_(shard) {}
  ReplicaImport(const ReplicaImport&) = delete;
  ~ReplicaImport();

  /// Error kContended: this reactor cannot take it now.
  runtime::Task<Status> Begin();
  /// After the last chunk the state is durable.
  runtime::Task<Status> Write(storage::SnapshotChunk chunk);
  /// Makes the log durable.
  runtime::Task<Status> StoreLog(MovedReplica moved);
  /// Opens the replica, and waits briefly until it can serve. Requires: this reactor's table names
  /// it.
  runtime::Task<Status> Open();
  /// Removes the copy of a move that was given up.
  runtime::Task<Status> Abort();

 private:
  RaftGroups& groups_;
  const ShardId shard_;
  bool begun_ = false;
  std::unique_ptr<storage::Engine> engine_;
  std::optional<storage::SnapshotWriter> writer_;
  MovedReplica moved_;
};

}  // namespace coterie::node
