#include "service/redis/cache/memory_use.h"

#include <charconv>
#include <utility>
#include <vector>

#include "model/redis/types/gather.h"
#include "node/route/client_session.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::redis {
namespace {

using runtime::Task;

constexpr Duration kMeasureTimeout = 200ms;

Task<std::string> MeasureShard(runtime::World* world, Executor* commands, Context context) {
  node::ClientSession stale;
  stale.read = {.level = keyspace::ReadLevel::kEventual};
  std::string reply;
  for (const bool current : {true, false}) {
    context.session = current ? nullptr : &stale;
    context.deadline = world->Now() + kMeasureTimeout;
    OwnedWords words = {"MEMORY", "STATS"};
    reply = co_await commands->Run(context, std::move(words));
    if (!reply.starts_with('-')) break;
  }
  co_return reply;
}

}  // namespace

Task<std::optional<MemoryUse>> MeasureMemory(runtime::World* world, Executor* commands,
                                             Context context) {
  context.command = &RowOf(CommandId::kMemory);
  context.protocol = 2;
  context.transaction = nullptr;
  context.blocked = nullptr;
  std::vector<Task<std::string>> requests;
  for (const ShardId shard : RoutesOf(*context.keyspace)) {
    context.shard = shard;
    requests.push_back(MeasureShard(world, commands, context));
  }
  const std::vector<std::string> replies = co_await All(world->executor(), std::move(requests));
  MemoryUse use;
  for (const std::string& reply : replies) {
    const auto fields = ElementsOf(reply);
    if (!fields || fields->size() < 4) co_return std::nullopt;
    use.used_bytes += static_cast<std::uint64_t>(IntegerOf((*fields)[0]).value_or(0));
    use.evicted_keys += static_cast<std::uint64_t>(IntegerOf((*fields)[1]).value_or(0));
    const std::string_view limit = BytesOf((*fields)[2]);
    std::from_chars(limit.data(), limit.data() + limit.size(), use.maxmemory);
    use.policy = BytesOf((*fields)[3]);
  }
  co_return use;
}

}  // namespace coterie::redis
