// WAIT and WAITAOF: how many copies have what was answered.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "door/redis/door_state.h"
#include "door/redis/waiting_commands.h"
#include "keyspace/traits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "node/kind/kv_keyspace.h"
#include "node/route/kv_reactor.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::door::redis {
namespace {

using runtime::Task;

struct Wish {
  std::int64_t copies = 0;
  Duration timeout{};  ///< 0: none
};

/// nullopt, and the error in `reply`: they are no such words.
std::optional<Wish> WishOf(Words words, Reply& reply) {
  constexpr std::int64_t kMsMax = 86'400'000;
  Wish wish;
  for (std::size_t i = 1; i + 1 < words.size(); ++i) {
    const auto number = ParseInteger(words[i]);
    if (!number) {
      reply.Error("ERR value is not an integer or out of range");
      return std::nullopt;
    }
    wish.copies = *number;  // of WAITAOF the second one
  }
  const auto timeout = ParseInteger(words.back());
  if (!timeout || *timeout < 0) {
    reply.Error(timeout ? "ERR timeout is negative"
                        : "ERR timeout is not an integer or out of range");
    return std::nullopt;
  }
  wish.timeout = std::chrono::milliseconds(std::min(*timeout, kMsMax));
  return wish;
}

/// Copies besides the one that decided that have every write before its answer.
std::int64_t CopiesPromised(const keyspace::Promise& promise) {
  if ((KindOf(promise) & kCells) != 0) return static_cast<std::int64_t>(promise.write) - 1;
  if (keyspace::TraitsOf(promise).appointed)
    return static_cast<std::int64_t>(primary::LeastInSync(promise)) - 1;
  return static_cast<std::int64_t>(promise.replicas) / 2;
}

void Tell(CommandId id, const placement::Keyspace* keyspace, std::int64_t copies, Reply& reply) {
  if (id == CommandId::kWait) return reply.Integer(copies);
  using enum keyspace::Durability;
  const auto durability = keyspace == nullptr ? kMemory : keyspace->promise.durability;
  reply.Array(2);
  reply.Integer(durability == kQuorumFsync || durability == kOneFsync ? 1 : 0);
  reply.Integer(durability == kQuorumFsync ? copies : 0);
}

/// Copies that have on disk all that was answered before this call, as who leads is told by each:
/// as soon as there are `wanted`, or at `until`. Errors: kNotLeader, kNotReplica.
Task<Result<std::int64_t>> CountHere(const node::KvClient* here, std::int64_t wanted,
                                     Instant until) {
  constexpr Duration kLookAgain = 2ms;
  std::optional<LogIndex> answered;
  for (;;) {
    COT_CO_ASSIGN(const node::KvStatus status, here->status());
    if (!status.leading) co_return Fail(ErrorCode::kNotLeader);
    if (!answered) answered = status.commit;
    const node::GroupView group = here->details()->group;
    const std::int64_t copies = std::ranges::count_if(group.match, [&](const auto& copy) {
      return copy.first != status.self && copy.second >= *answered;
    });
    if (copies >= wanted || here->world().Now() >= until) co_return copies;
    co_await runtime::Sleep(here->world().executor(), kLookAgain);
  }
}

}  // namespace

// Nothing is waited for: what was answered has what its keyspace promises, and no more is known.
void RunWait(Connection& connection, Words words, Reply& reply) {
  if (!WishOf(words, reply)) return;
  connection.RefreshKeyspace();
  const placement::Keyspace* const keyspace = connection.context().keyspace;
  const std::int64_t copies = keyspace == nullptr ? 0 : CopiesPromised(keyspace->promise);
  Tell(connection.last_command->id, keyspace, copies, reply);
}

bool WaitingCommands::CountsCopies(const Command& command) {
  return command.id == CommandId::kWait || command.id == CommandId::kWaitaof;
}

Task<std::string> WaitingCommands::CountCopiesOfShards(Context context, OwnedWords words) {
  BlockedClient* const blocked = std::exchange(context.blocked, nullptr);
  const Instant began = door_.world.Now();
  // Only a leader can count, and this node may have no replica that would know it.
  co_await door_.slot_masters.AwaitLeaders(context, began + Duration(200ms));
  std::vector<Task<std::string>> counts;
  for (const ShardId shard : RoutesOf(*context.keyspace)) {
    context.shard = shard;
    counts.push_back(CountCopies(context, words));
  }
  const std::vector<std::string> replies = co_await All(door_.world.executor(), std::move(counts));
  if (blocked != nullptr) blocked->waited += door_.world.Now() - began;
  co_return std::ranges::min(replies, {}, [](std::string_view reply) {
    const auto both = ElementsOf(reply);  // of WAITAOF
    return IntegerOf(both && !both->empty() ? both->back() : reply).value_or(-1);
  });
}

Task<std::string> WaitingCommands::CountCopies(Context context, OwnedWords words) {
  std::string out;
  Reply reply(out, context.protocol);
  const auto wish = WishOf(std::vector<std::string_view>(words.begin(), words.end()), reply);
  if (!wish) co_return out;
  if (IsUnrouted(context))
    co_return co_await CountCopiesOfShards(std::move(context), std::move(words));
  const ShardId shard = ShardIdOf(context);
  const placement::Keyspace& keyspace = *context.keyspace;
  const std::string& name = keyspace.promise.name;
  const std::int64_t promised = CopiesPromised(keyspace.promise);
  std::int64_t wanted = std::min<std::int64_t>(wish->copies, keyspace.promise.replicas - 1);
  if (wanted <= promised) wanted = 0;  // they have it: how many more do is told at once
  const auto status = [](const node::KvClient& replica) {
    return runtime::Ready(replica.status());
  };
  const auto here = co_await node::RunAtKvReplica<node::KvStatus>(
      &door_.world, &door_.directory, name, shard, context.deadline, status);
  NodeId leader = here ? here->leader : keyspace.shards.front().leadership.primary;
  if (!here && IsSharded(keyspace)) {
    leader = door_.slot_masters.LeaderOf(keyspace.shards[ShardIndexOf(keyspace, shard)]).node;
  }
  const Instant began = door_.world.Now();
  const bool bounded = wish->timeout > Duration::zero();
  const Instant until =
      bounded ? std::min(context.deadline, began + wish->timeout) : context.deadline;
  std::optional<std::int64_t> copies;
  if (leader == door_.directory.self()) {
    const auto count = [wanted, until](const node::KvClient& replica) {
      return CountHere(&replica, wanted, until);
    };
    const auto counted = co_await node::RunAtKvReplica<std::int64_t>(&door_.world, &door_.directory,
                                                                     name, shard, until, count);
    if (counted) copies = *counted;
  } else if (leader != NodeId() && !context.forwarded) {
    std::string told = co_await door_.forwarder.RunAt(leader, context, std::move(words));
    if (!told.starts_with('-')) co_return told;
  }
  if (context.blocked != nullptr) context.blocked->waited += door_.world.Now() - began;
  if (!copies && context.forwarded) {
    reply.Error(Error{ErrorCode::kNotLeader, Outcome::kNotApplied, name});
    co_return out;
  }
  // What is promised is so whoever leads, also when that one has just begun and knows of nobody.
  Tell(context.command->id, &keyspace, std::max(copies.value_or(0), promised), reply);
  co_return out;
}

}  // namespace coterie::door::redis
