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

constexpr Duration kWaitRetryPause = 50ms;
/// For finding the leader, if the keyspace's guarantee already satisfies the client.
constexpr Duration kWaitLookupTimeout = 200ms;
/// For the leader's count to come back after the wait has ended there.
constexpr Duration kWaitReplyMargin = 500ms;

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
/// as soon as there are `wanted`, or at `until`. Errors: kNotLeader, kNotReplica, and those of
/// ReadBarrier.
Task<Result<std::int64_t>> CountHere(const node::KvClient* here, std::int64_t wanted, bool elected,
                                     Instant until) {
  constexpr Duration kLookAgain = 2ms;
  // The commit index of a new or a deposed leader may be below an acknowledged write.
  if (elected && wanted > 0) COT_CO_TRY(co_await here->ReadBarrier({.deadline = until}));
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

/// The node that can count the copies of the context's shard; 0: none is known.
Task<NodeId> FindCountingNode(DoorState* door, Context context, Instant until) {
  if (keyspace::TraitsOf(context.keyspace->promise).appointed)
    co_return context.keyspace->shards.front().leadership.primary;
  const auto status = [](const node::KvClient& replica) {
    return runtime::Ready(replica.status());
  };
  const auto here = co_await node::RunAtKvReplica<node::KvStatus>(
      &door->world, &door->directory, context.keyspace->promise.name, ShardIdOf(context),
      context.deadline, status);
  if (here || context.forwarded) co_return here ? here->leader : NodeId();
  context.deadline = until;
  co_return co_await door->slot_masters.FindLeader(std::move(context));
}

/// One attempt to have the leader count. Returns the encoded reply; nullopt: no leader responded.
Task<std::optional<std::string>> CountAtLeader(DoorState* door, Context context, OwnedWords words,
                                               std::int64_t wanted, Instant until) {
  const Instant find_by =
      wanted > 0 ? until : std::min(until, door->world.Now() + kWaitLookupTimeout);
  const NodeId leader = co_await FindCountingNode(door, context, find_by);
  if (leader != door->directory.self()) {
    if (leader == NodeId() || context.forwarded) co_return std::nullopt;
    until = std::min(until, context.deadline - kWaitReplyMargin);
    context.deadline = until + kWaitReplyMargin;
    // The leader gets the time that is left. A timeout of 0 would mean none.
    words.back() = std::to_string(std::max<std::int64_t>((until - door->world.Now()) / 1ms, 1));
    std::string told = co_await door->forwarder.RunAt(leader, context, std::move(words));
    if (told.starts_with('-')) co_return std::nullopt;
    co_return told;
  }
  const keyspace::Promise& promise = context.keyspace->promise;
  const bool elected = !keyspace::TraitsOf(promise).appointed;
  const auto count = [wanted, elected, until](const node::KvClient& replica) {
    return CountHere(&replica, wanted, elected, until);
  };
  const auto copies = co_await node::RunAtKvReplica<std::int64_t>(
      &door->world, &door->directory, promise.name, ShardIdOf(context), until, count);
  if (!copies) co_return std::nullopt;
  std::string out;
  Reply reply(out, context.protocol);
  // What is promised is so whoever leads, also when that one has just begun and knows of nobody.
  Tell(context.command->id, context.keyspace, std::max(*copies, CopiesPromised(promise)), reply);
  co_return out;
}

/// Whether the leader of `now` has all writes that were acknowledged in `before`. An elected leader
/// does, but a new primary may not, and its count would then vouch for a lost write.
bool KeepsAcknowledgedWrites(const placement::Keyspace& before, const placement::Keyspace* now) {
  if (now == nullptr || now->shards.front().id != before.shards.front().id) return false;
  const auto& old = before.shards.front().leadership;
  const auto& current = now->shards.front().leadership;
  return current.epoch == old.epoch && current.primary == old.primary;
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
  const std::int64_t promised = CopiesPromised(context.keyspace->promise);
  std::int64_t wanted =
      std::min<std::int64_t>(wish->copies, context.keyspace->promise.replicas - 1);
  if (wanted <= promised) wanted = 0;  // they have it: how many more do is told at once
  const Instant began = door_.world.Now();
  const bool bounded = wish->timeout > Duration::zero();
  const Instant until =
      bounded ? std::min(context.deadline, began + wish->timeout) : context.deadline;
  std::optional<std::string> counted;
  node::View view;  // owns the context's keyspace after the first attempt
  do {
    counted = co_await CountAtLeader(&door_, context, words, wanted, until);
    // The client's own node retries a forwarded command.
    if (counted || wanted == 0 || context.forwarded) break;
    co_await runtime::Sleep(door_.world.executor(), std::clamp(until - door_.world.Now(),
                                                               Duration::zero(), kWaitRetryPause));
    node::View newest = door_.forwarder.CurrentView(context);
    if (!KeepsAcknowledgedWrites(*context.keyspace, newest.keyspace.get())) break;
    view = std::move(newest);
    context.map = view.map;
    context.keyspace = view.keyspace.get();
  } while (door_.world.Now() < until);
  if (context.blocked != nullptr) context.blocked->waited += door_.world.Now() - began;
  if (counted) co_return std::move(*counted);
  if (context.forwarded) {
    reply.Error(Error{ErrorCode::kNotLeader, Outcome::kNotApplied, context.keyspace->promise.name});
  } else {
    Tell(context.command->id, context.keyspace, promised, reply);
  }
  co_return out;
}

}  // namespace coterie::door::redis
