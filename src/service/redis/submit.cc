// How the commands of a connection that may write reach RaftJobs::Submit, and that the leader.
#include <tuple>
#include <utility>

#include "keyspace/redis_database.h"
#include "model/kv/redis_model.h"
#include "node/route/client_session.h"
#include "service/redis/commands_state.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::redis {
namespace {

// A write before the switch would turn it into a conversion, which keeps history for minutes.
bool AwaitsRedisModel(const Context& context, node::KvKeyspace* replica) {
  return replica != nullptr && keyspace::HoldsRedis(context.keyspace->promise) &&
         !kv::HasRedisModel(replica->store()) && replica->store().revision() == 1;
}

// A conversion is only slower, so a failure does not stop the write.
runtime::Task<void> ProposeRedisModel(node::KvKeyspace* replica, Instant deadline) {
  std::ignore = co_await replica->replica().Propose(kv::EncodeSwitchToRedisModel(), deadline);
}

}  // namespace

void OrderedCommands::State::NoteSubmitted(const Context& context, kv::Revision revision) {
  NoteHere(context);
  // This replica may be behind the leader. Noted at any read level, as the client may change it.
  if (context.session != nullptr && revision != 0) {
    context.session->seen[ShardIdOf(context)].Join(
        session::AtRevision(static_cast<std::uint64_t>(revision)));
  }
}

runtime::Task<std::vector<std::string>> OrderedCommands::State::Submit(
    const Context* context, std::string queue, std::vector<ordered::Job> in_order) {
  node::KvKeyspace* const replica = ReplicaOf(*context);
  if (AwaitsRedisModel(*context, replica)) co_await ProposeRedisModel(replica, context->deadline);
  auto done = co_await Jobs(*context).Submit(std::move(queue), std::move(in_order));
  NoteSubmitted(*context, done.revision);
  co_return std::move(done.replies);
}

runtime::Task<std::string> OrderedCommands::State::Submit(const Context* context, std::string queue,
                                                          ordered::Job job) {
  std::vector<ordered::Job> alone;
  alone.push_back(std::move(job));
  auto replies = co_await Submit(context, std::move(queue), std::move(alone));
  co_return std::move(replies.front());
}

runtime::Task<Result<std::string>> OrderedCommands::State::CallLeader(std::string keyspace,
                                                                      ShardId shard, NodeId leader,
                                                                      std::string request,
                                                                      Instant deadline) {
  Context context{.command = &RowOf(CommandId::kExec),
                  .map = parts.map(),
                  .deadline = deadline,
                  .operation = std::move(request),
                  .shard = shard};
  context.keyspace = context.map->Find(keyspace);
  if (context.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, keyspace);
  OwnedWords words = {"EXEC", std::string(ordered::kForwardedJobsWord)};
  auto replies = co_await parts.call_at(leader, std::move(context), std::move(words));
  co_return replies;
}

}  // namespace coterie::redis
