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
        scripting(the_world, parts.publishing) {}

  ordered::RaftJobs& Jobs(const std::string& keyspace);
  ordered::RaftJobs& Jobs(const Context& context) { return Jobs(*context.map, *context.keyspace); }
  ordered::RaftJobs& Jobs(const placement::ClusterMap& map, const placement::Keyspace& served);
  runtime::Task<std::string> RunOnRaft(Context context, OwnedWords words);
  runtime::Task<std::string> Watch(Context context, OwnedWords words);
  runtime::Task<std::string> Exec(Context context, OwnedWords words);
  runtime::Task<std::string> PassOn(Context context, OwnedWords words);
  runtime::Task<std::vector<std::string>> RunTogetherOnRaft(std::vector<Request> requests);
  /// Runs jobs that may write, and notes their revision in the session.
  runtime::Task<std::vector<std::string>> Submit(const Context* context, std::string queue,
                                                 std::vector<ordered::Job> in_order);
  runtime::Task<std::string> Submit(const Context* context, std::string queue, ordered::Job job);
  runtime::Task<Result<std::string>> CallLeader(std::string keyspace, NodeId leader,
                                                std::string request, Instant deadline);
  ordered::RangeJobs& RangesOf(const Context& context);
  void NoteHere(const Context& context);
  using Take = std::function<void(const ordered::Changes&)>;
  /// The changes after `since`; 0: from now on, beginning with a loss.
  runtime::Task<void> Follow(Context context, std::int64_t since, Take take);
  using JobStepOf = runtime::Task<Result<runtime::JobStep>> (ordered::RaftJobs::*)();
  runtime::Task<Result<runtime::JobStep>> RunJobStep(std::string keyspace, JobStepOf step);
  ordered::BlockedClients& Blocked(const std::string& keyspace);

  // other_reactor.cc
  struct ReactorBatch;
  using Writers = std::map<std::int64_t, std::uint64_t>;  ///< clients by revision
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
  ordered::Cursors cursors;
  ordered::Scripting scripting;
  std::map<std::string, std::unique_ptr<ordered::RaftJobs>> jobs;
  std::map<std::string, std::unique_ptr<ordered::BlockedClients>> blocked;  // they use the jobs
  std::map<std::string, std::unique_ptr<ordered::RangeJobs>> range_jobs;
  Writers relayed_writers;  // while another reactor's changes are being taken
  std::map<std::string, runtime::Scope> sweeps;
};

}  // namespace coterie::redis
