#pragma once

#include <string>
#include <vector>

#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "service/tables/table_client.h"

// Logged batches over several shards. The batch is stored on two replicas before any part is
// written, and those replicas complete it if its coordinator does not.
namespace coterie::node {

struct LoggedBatchError {
  Error error;
  bool logged = false;  ///< the batch is in the log, so it will be completed
};

/// Both outlive the task. The writes must be idempotent.
runtime::Task<std::expected<TableWriteReply, LoggedBatchError>> WriteLogged(
    TableClient* client, const std::vector<TableWrite>* writes, Instant deadline);

/// Completes the batches that stay in the log of this node's shards. One for each node.
class BatchReplayer {
 public:
  /// Both outlive it.
  BatchReplayer(runtime::World& world, ShardClient& shards) : client_(world, shards) {}
  void Start() { scope_.Spawn(Loop()); }

 private:
  runtime::Task<void> Loop();
  runtime::Task<Status> ReplayShard(std::string keyspace, std::string shard_bound,
                                    runtime::Job* job);
  runtime::Task<Status> Replay(std::string entry);

  TableClient client_;
  std::uint64_t failed_ = 0;  // entries that this round could not complete
  runtime::Scope scope_;
};

}  // namespace coterie::node
