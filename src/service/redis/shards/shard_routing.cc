#include "service/redis/shards/shard_routing.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/command_slot.h"
#include "placement/hash_slot.h"
#include "service/redis/commands_state.h"
#include "service/redis/shards/across_shards.h"

namespace coterie::redis {

using runtime::Task;

namespace {

std::string RoutingError(std::string_view text) {
  std::string out;
  Reply(out).Error(text);
  return out;
}

}  // namespace

const placement::Shard* RoutedShardOf(const Context& context) {
  const placement::ShardList& shards = context.keyspace->shards;
  if (context.shard == ShardId()) return IsSharded(*context.keyspace) ? nullptr : &shards.front();
  const std::size_t index = ShardIndexOf(*context.keyspace, context.shard);
  return index < shards.size() && shards[index].id == context.shard ? &shards[index] : nullptr;
}

std::vector<ShardId> RoutesOf(const placement::Keyspace& keyspace) {
  if (!IsSharded(keyspace)) return {ShardId()};
  std::vector<ShardId> routes;
  routes.reserve(keyspace.shards.size());
  for (const placement::Shard& shard : keyspace.shards) routes.push_back(shard.id);
  return routes;
}

ShardId ShardOfSlot(const placement::Keyspace& keyspace, std::uint32_t slot) {
  return keyspace.shards[placement::ShardIndexOfSlot(slot, keyspace.shards.size())].id;
}

std::string RouteByKeys(Context& context, const OwnedWords& words) {
  const CommandSlot found = SlotOfCommand(*context.command, words);
  if (!found.error.empty()) return RoutingError(found.error);
  context.shard = ShardOfSlot(*context.keyspace, found.slot.value_or(0));
  return "";
}

Task<std::string> OrderedCommands::State::RunUnrouted(Context context, OwnedWords words) {
  if (SpansShards(*context.command)) {
    std::vector<ShardId> shards = RoutesOf(*context.keyspace);
    co_return co_await RunAcrossShards(&world, std::bind_front(&State::RunOnRaft, this),
                                       std::move(context), std::move(words), std::move(shards));
  }
  std::string error = RouteByKeys(context, words);
  if (!error.empty()) co_return error;
  co_return co_await RunOnRaft(std::move(context), std::move(words));
}

Task<std::string> OrderedCommands::State::RouteExec(Context* context, const ordered::Job* job) {
  constexpr std::size_t kCommandsPerStep = 10'000;
  std::optional<std::uint32_t> slot;
  const auto agrees = [&slot](std::uint32_t next) {
    return std::exchange(slot, next).value_or(next) == next;
  };
  for (const ordered::Watched& watched : job->watched) {
    if (!agrees(placement::HashSlot(watched.key))) co_return RoutingError(kCrossSlotError);
  }
  for (std::size_t i = 0; i < job->commands.size(); ++i) {
    const ordered::QueuedCommand& queued = job->commands[i];
    if (SpansShards(*queued.command)) {
      co_return RoutingError(fmt::format(
          "EXECABORT Transaction discarded because {} uses all shards of this database. Send it "
          "outside MULTI.",
          ToUpper(queued.command->name)));
    }
    const CommandSlot found = SlotOfCommand(*queued.command, queued.words);
    if (!found.error.empty()) co_return RoutingError(found.error);
    if (found.slot && !agrees(*found.slot)) co_return RoutingError(kCrossSlotError);
    if ((i + 1) % kCommandsPerStep == 0) co_await runtime::Yield(world.executor());
  }
  context->shard = ShardOfSlot(*context->keyspace, slot.value_or(0));
  co_return "";
}

// Running the commands in their overall order would cost a round of Raft for each change of shard.
Task<std::vector<std::string>> OrderedCommands::State::RunTogetherOnShards(
    std::vector<Request> requests) {
  struct Part {
    std::vector<Request> requests;
    std::vector<std::size_t> positions;
  };
  std::vector<std::string> replies(requests.size());
  std::map<ShardId, Part> by_shard;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    Request& request = requests[i];
    if (IsUnrouted(request.context)) replies[i] = RouteByKeys(request.context, request.words);
    if (!replies[i].empty()) continue;
    Part& part = by_shard[request.context.shard];
    part.positions.push_back(i);
    part.requests.push_back(std::move(request));
  }
  std::vector<Task<std::vector<std::string>>> runs;
  runs.reserve(by_shard.size());
  for (auto& [shard, part] : by_shard) runs.push_back(RunRouted(std::move(part.requests)));
  auto done = co_await All(world.executor(), std::move(runs));
  auto of_shard = done.begin();
  for (const auto& [shard, part] : by_shard) {
    for (std::size_t i = 0; i < part.positions.size(); ++i) {
      replies[part.positions[i]] = std::move((*of_shard)[i]);
    }
    ++of_shard;
  }
  co_return replies;
}

}  // namespace coterie::redis
