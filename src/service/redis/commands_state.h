#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "runtime/scope.h"
#include "service/redis/blocked_clients.h"
#include "service/redis/commands.h"
#include "service/redis/raft.h"
#include "service/redis/range_jobs.h"

namespace coterie::redis {

struct OrderedCommands::State {
  State(runtime::World& the_world, Parts the_parts)
      : world(the_world),
        parts(std::move(the_parts)),
        cursors(the_world.random()),
        scripting(the_world, parts.publishing) {
    scripting.flush_refusal = parts.flush_refusal;
  }

  // Wherever a function takes a `shard`, it is as Context::shard: 0 for a keyspace of one shard.
  using ShardName = std::pair<std::string, ShardId>;
  node::KvKeyspace* ReplicaOf(std::string_view keyspace, ShardId shard) const {
    return shard == ShardId() ? parts.kv(keyspace) : parts.kv_shard(shard);
  }
  node::KvKeyspace* ReplicaOf(const Context& context) const {
    return ReplicaOf(context.keyspace->promise.name, context.shard);
  }
  ordered::RaftJobs& Jobs(const std::string& keyspace, ShardId shard);
  ordered::RaftJobs& Jobs(const Context& context) {
    return Jobs(*context.map, *context.keyspace, context.shard);
  }
  ordered::RaftJobs& Jobs(const placement::ClusterMap& map, const placement::Keyspace& served,
                          ShardId shard);
  runtime::Task<std::string> RunOnRaft(Context context, OwnedWords words);
  runtime::Task<std::string> Watch(Context context, OwnedWords words);
  runtime::Task<std::string> Exec(Context context, OwnedWords words);
  runtime::Task<std::string> PassOn(Context context, OwnedWords words);
  runtime::Task<std::vector<std::string>> RunTogetherOnRaft(std::vector<Request> requests);
  /// Runs jobs that may write, and notes their revision in the session.
  runtime::Task<std::vector<std::string>> Submit(const Context* context, std::string queue,
                                                 std::vector<ordered::Job> in_order);
  runtime::Task<std::string> Submit(const Context* context, std::string queue, ordered::Job job);
  runtime::Task<Result<std::string>> CallLeader(std::string keyspace, ShardId shard, NodeId leader,
                                                std::string request, Instant deadline);
  ordered::RangeJobs& RangesOf(const Context& context);
  void NoteHere(const Context& context);
  /// `revision`: see RaftJobs::Submitted.
  void NoteSubmitted(const Context& context, kv::Revision revision);
  using JobStepOf = runtime::Task<Result<runtime::JobStep>> (ordered::RaftJobs::*)();
  runtime::Task<Result<runtime::JobStep>> RunJobStep(std::string keyspace, ShardId shard,
                                                     JobStepOf step);
  ordered::BlockedClients& Blocked(const Context& context);

  // pipeline_routing.cc
  runtime::Task<void> RunPipeline(const std::shared_ptr<Pipeline>& pipeline);
  runtime::Task<void> SubmitPipeline(std::shared_ptr<Pipeline> pipeline);
  /// RunTogetherOnRaft for requests that have just reached their shard or reactor. They form a
  /// Pipeline again if they can.
  runtime::Task<std::vector<std::string>> RunRouted(std::vector<Request> requests);

  // shard_routing.cc. All require: IsUnrouted.
  runtime::Task<std::string> RunUnrouted(Context context, OwnedWords words);
  /// Sets the shard of an EXEC by all its keys. Returns the encoded error, or "".
  runtime::Task<std::string> RouteExec(Context* context, const ordered::Job* job);
  /// The requests of each shard run in order, and the shards in parallel.
  runtime::Task<std::vector<std::string>> RunTogetherOnShards(std::vector<Request> requests);

  // followed_keyspace.cc
  using Take = std::function<void(const ordered::Changes&)>;
  using Writers = std::map<std::int64_t, std::uint64_t>;  ///< clients by revision
  runtime::Task<void> FollowShards(Context context, Take take);
  runtime::Task<void> FollowShard(Context context, Take take);
  /// The changes of one shard after `since`; 0: from now on, beginning with a loss.
  runtime::Task<void> Follow(Context context, std::int64_t since, Take take);
  Writers WritersOf(const std::string& keyspace, ShardId shard, const ordered::Changes& changes);

  // other_reactor.cc
  struct ReactorBatch;
  std::optional<std::size_t> OtherReactorOf(const Context& context) const;
  /// Runs requests of one client and keyspace there, in order.
  runtime::Task<std::vector<std::string>> RunOnReactor(std::size_t reactor,
                                                       std::vector<Request> requests);
  runtime::Task<ReactorBatch> ServeReactor(ReactorBatch batch);
  runtime::Task<void> FollowOnReactor(std::size_t reactor, Context context, Take take);
  /// Posts the changes to `deliver` on that reactor.
  using Deliver = std::function<void(const ordered::Changes&, Writers)>;
  runtime::Task<Status> RelayChanges(std::size_t reactor, Context context, Deliver deliver);
  void ShareScripts();

  runtime::World& world;
  const Parts parts;
  PipelinePool routed_pipelines;
  ordered::Cursors cursors;
  ordered::Scripting scripting;
  std::map<std::string, std::unique_ptr<ordered::RaftJobs>> jobs;
  std::map<ShardId, std::unique_ptr<ordered::RaftJobs>> shard_jobs;       // of sharded keyspaces
  std::map<ShardName, std::unique_ptr<ordered::BlockedClients>> blocked;  // they use the jobs
  std::map<std::string, std::unique_ptr<ordered::RangeJobs>> range_jobs;
  Writers relayed_writers;  // while the changes of another reactor or of a shard are being taken
  std::map<ShardName, runtime::Scope> sweeps;
};

}  // namespace coterie::redis
