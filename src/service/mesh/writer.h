#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "mesh/draft.h"
#include "mesh/expiry.h"
#include "runtime/jobs.h"
#include "service/mesh/mirror.h"

namespace coterie::mesh {

/// The nodes that are believed to run, by name.
using LiveNodes = std::function<std::set<std::string>()>;

/// Takes commands to the node that leads the registry's keyspace. There it runs them in batches on
/// the mirror, and writes the changed records in one transaction that compares the index.
class Writer {
 public:
  /// `mirror` outlives it.
  Writer(Mirror& mirror, LiveNodes live_nodes, std::function<Duration()> request_timeout);
  void Start();

  /// On any node. Creates the keyspace if there is none, and usually returns once this node's
  /// mirror has the change. Errors: those of Draft::Apply and KvClient::Propose.
  Task<Result<Reply>> Submit(Command command);
  /// On the leader. Also kNotLeader, kOverloaded.
  Task<Result<Reply>> Enqueue(Command command, Instant deadline);
  bool leads() const;

 private:
  struct Request {
    Command command;
    runtime::Slot<Result<Reply>> reply;
  };
  struct Batch {
    std::uint64_t from = 0;
    std::uint64_t to = 0;
    Changes changes;
    runtime::JobProgress expired;
    std::vector<std::pair<std::shared_ptr<Request>, Result<Reply>>> replies;
  };

  Instant WriteDeadline() const;
  Task<Status> CreateKeyspace(Instant deadline);
  Task<void> Run();
  /// Has the next batch expire what is due, and waits for that batch.
  Task<Result<runtime::JobStep>> ExpiryStep();
  Task<void> WriteBatch();
  Batch Prepare();
  Task<Status> Commit(const Batch* batch, Instant deadline);
  void FailQueued(const Error& error);
  Task<void> Compact();

  Mirror& mirror_;
  runtime::World& world_;
  LiveNodes live_nodes_;
  std::function<Duration()> request_timeout_;
  std::deque<std::weak_ptr<Request>> queue_;  // of a caller that has given up, nothing is written
  Expiry expiry_;
  std::uint64_t written_ = 0;  // while the registry has this index, `expiry_` has seen all renewals
  bool expiry_due_ = false;
  Result<runtime::JobProgress> expired_;  // by the last batch that expired anything
  runtime::Notification expiry_done_;
  Instant next_compaction_;
  kv::Revision compact_to_ = 0;
  std::size_t history_bytes_ = 0;  // written since `compact_to_`
  runtime::Notification queued_;
  runtime::Scope scope_;
};

}  // namespace coterie::mesh
