// Follows the changes of a Raft keyspace, on each of its shards, wherever their replicas are.
#include <string>
#include <utility>
#include <vector>

#include "model/redis/types/gather.h"
#include "node/route/directory.h"
#include "resilience/backoff.h"
#include "runtime/scope.h"
#include "service/redis/commands_state.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::redis {

using runtime::Task;

namespace {

/// How long one request for changes may wait.
constexpr Duration kFollowPoll = 8s;

}  // namespace

Task<void> OrderedCommands::Follow(Context context,
                                   std::function<void(const ordered::Changes&)> take) {
  context.keyspace = context.map->Find(context.keyspace->promise.name);  // that of the map lasts
  context.command = &RowOf(CommandId::kType);
  context.transaction = nullptr;
  context.blocked = nullptr;
  context.session = nullptr;
  context.protocol = 2;
  context.listens = true;
  return state_->FollowShards(std::move(context), std::move(take));
}

Task<void> OrderedCommands::State::FollowShards(Context context, Take take) {
  const std::string name = context.keyspace->promise.name;
  runtime::Notification never(world.executor());
  runtime::Notification& changed = parts.directory != nullptr ? parts.directory->changed() : never;
  for (bool replaced = false;; replaced = true) {
    const std::vector<ShardId> shards = RoutesOf(*context.keyspace);
    runtime::Scope followers;
    for (const ShardId shard : shards) {
      context.shard = shard;
      followers.Spawn(FollowShard(context, take));
    }
    if (replaced) take({.revision = 0, .lost = true, .keys = {}});
    // A keyspace that is dropped and created again may have other shards.
    do {
      co_await changed.Wait();
      context.map = parts.directory->map();
      context.keyspace = context.map->Find(name);
    } while (context.keyspace == nullptr || RoutesOf(*context.keyspace) == shards);
  }
}

Task<void> OrderedCommands::State::FollowShard(Context context, Take take) {
  if (const auto other = OtherReactorOf(context)) {
    return FollowOnReactor(*other, std::move(context), std::move(take));
  }
  if (context.shard == ShardId()) return Follow(std::move(context), 0, std::move(take));
  // Each shard counts its own revisions, so WriterOf could not tell which one it is asked about.
  Take with_writers = [this, name = context.keyspace->promise.name, shard = context.shard,
                       take = std::move(take)](const ordered::Changes& changes) {
    relayed_writers = WritersOf(name, shard, changes);
    take(changes);
    relayed_writers.clear();
  };
  return Follow(std::move(context), 0, std::move(with_writers));
}

Task<void> OrderedCommands::State::Follow(Context context, std::int64_t since, Take take) {
  resilience::Backoff backoff(resilience::kBackgroundRetry);
  for (;;) {
    context.operation = ordered::EncodeFollows(since);
    context.deadline = world.Now() + kFollowPoll;
    OwnedWords words = {"TYPE", ""};
    const std::string reply = co_await RunOnRaft(context, std::move(words));
    const auto changes = ordered::DecodeChanges(BytesOf(reply));
    if (!changes) {
      take({.revision = 0, .lost = true, .keys = {}});
      co_await runtime::Sleep(world.executor(), backoff.Next());
      since = 0;
      continue;
    }
    backoff.Reset();
    since = changes->revision;
    co_await runtime::Yield(world.executor());  // their local writer is recorded by then
    take(*changes);
  }
}

OrderedCommands::State::Writers OrderedCommands::State::WritersOf(const std::string& keyspace,
                                                                  ShardId shard,
                                                                  const ordered::Changes& changes) {
  Writers writers;
  for (const ordered::Changes::Change& change : changes.keys) {
    writers[change.revision] = Jobs(keyspace, shard).WriterOf(change.revision);
  }
  return writers;
}

std::uint64_t OrderedCommands::WriterOf(const std::string& keyspace, std::int64_t revision) const {
  const auto relayed = state_->relayed_writers.find(revision);
  if (relayed != state_->relayed_writers.end()) return relayed->second;
  const auto found = state_->jobs.find(keyspace);
  return found == state_->jobs.end() ? 0 : found->second->WriterOf(revision);
}

}  // namespace coterie::redis
