// Commands on a key-value keyspace that is on another reactor of this node. Transactions and
// blocked clients stay with the connection, as they do when the replica is on another node.

#include <memory>
#include <tuple>
#include <utility>

#include "node/route/client_session.h"
#include "node/route/kv_reactor.h"
#include "runtime/lane.h"
#include "service/redis/commands_state.h"
#include "service/redis/shards/shard_routing.h"
#include "session/seen.h"

namespace coterie::redis {

using runtime::Task;

namespace {

/// Copies what `from` knows about one log.
void CopyLogSession(const node::ClientSession& from, ShardId log, node::ClientSession& to) {
  if (const auto seen = from.seen.find(log); seen != from.seen.end()) to.seen[log] = seen->second;
  if (from.unnoted.contains(log)) {
    to.unnoted.insert(log);
  } else {
    to.unnoted.erase(log);
  }
}

}  // namespace

/// Goes to the replica's reactor and back. It points to nothing of the connection, which may end
/// meanwhile.
struct OrderedCommands::State::ReactorBatch {
  std::vector<Request> requests;
  std::optional<node::ClientSession> session;
  std::vector<std::string> replies;
};

std::optional<std::size_t> OrderedCommands::State::OtherReactorOf(const Context& context) const {
  if (parts.directory == nullptr) return std::nullopt;
  if (KindOf(context.keyspace->promise) == kRegisters) {
    const std::size_t owner = parts.directory->ReactorOf(context.keyspace->shards.front().id);
    if (owner == 0 || owner == parts.directory->locator()->index()) return std::nullopt;
    return owner;
  }
  if (context.shard != ShardId()) return node::OtherKvReactor(*parts.directory, context.shard);
  return node::OtherKvReactor(*parts.directory, context.keyspace->promise.name);
}

Task<std::vector<std::string>> OrderedCommands::State::RunOnReactor(std::size_t reactor,
                                                                    std::vector<Request> requests) {
  node::ClientSession* const session = requests.front().context.session;
  const ShardId log = ShardIdOf(requests.front().context);
  ReactorBatch batch;
  if (session != nullptr) {
    batch.session.emplace().read = session->read;
    CopyLogSession(*session, log, *batch.session);
  }
  std::vector<std::pair<std::shared_ptr<bool>, std::shared_ptr<bool>>> script_reads;
  for (Request& request : requests) {
    Context& context = request.context;
    context.keyspace = context.map->Find(context.keyspace->promise.name);
    context.transaction = nullptr;
    context.blocked = nullptr;
    context.only = nullptr;
    if (context.script_read == nullptr) continue;
    const auto copy = std::make_shared<bool>(*context.script_read);
    script_reads.emplace_back(std::exchange(context.script_read, copy), copy);
  }
  batch.requests = std::move(requests);
  const node::ShardLocator& locator = *parts.directory->locator();
  auto run = [find = parts.on_reactor, reactor, batch = std::move(batch)]() mutable {
    return find(reactor).state_->ServeReactor(std::move(batch));
  };
  Result<ReactorBatch> done = co_await runtime::Ask<ReactorBatch>(
      locator.reactor(locator.index()).lane, locator.reactor(reactor).lane, Instant::max(),
      std::move(run));
  COT_ASSERT(done.has_value());  // only a deadline makes the call fail
  for (const auto& [original, copy] : script_reads) *original = *copy;
  if (session != nullptr && done->session) CopyLogSession(*done->session, log, *session);
  co_return std::move(done->replies);
}

Task<OrderedCommands::State::ReactorBatch> OrderedCommands::State::ServeReactor(
    ReactorBatch batch) {
  std::vector<Request> requests = std::exchange(batch.requests, {});
  const std::string name = requests.front().context.keyspace->promise.name;
  const ShardId shard = requests.front().context.shard;
  const ShardId log = ShardIdOf(requests.front().context);
  node::ClientSession* const session = batch.session ? &*batch.session : nullptr;
  const RequestAccount memory = requests.front().context.memory.On(world);
  for (Request& request : requests) {
    request.context.session = session;
    request.context.memory = memory;
  }
  const node::ShardLocator& locator = *parts.directory->locator();
  if (KindOf(requests.front().context.keyspace->promise) == kRegisters) {
    OrderedCommands& commands = parts.on_reactor(locator.index());
    if (requests.size() == 1) {
      Request& only = requests.front();
      batch.replies.push_back(
          co_await commands.Run(std::move(only.context), std::move(only.words)));
    } else {
      batch.replies = co_await commands.RunTogether(std::move(requests));
    }
    co_return batch;
  }
  co_await node::AwaitKvReplica(&locator.reactor(locator.index()), log);
  if (requests.size() == 1) {
    Request& only = requests.front();
    batch.replies.push_back(co_await RunOnRaft(std::move(only.context), std::move(only.words)));
  } else {
    batch.replies = co_await RunRouted(std::move(requests));
  }
  // The client may choose a read level later, and its reactor cannot ask this replica then.
  node::KvKeyspace* const replica = ReplicaOf(name, shard);
  if (session != nullptr && !session->read && replica != nullptr) {
    const auto revision = static_cast<std::uint64_t>(replica->store().revision());
    session->seen[log].Join(session::AtRevision(revision));
  }
  co_return batch;
}

// The changes are pushed, so that they keep pace with the replies to the commands that made them.
Task<void> OrderedCommands::State::FollowOnReactor(std::size_t reactor, Context context,
                                                   Take take) {
  const auto taker = std::make_shared<Take>(std::move(take));
  const Deliver deliver = [this, weak = std::weak_ptr(taker)](const ordered::Changes& changes,
                                                              Writers writers) {
    const std::shared_ptr<Take> following = weak.lock();
    if (following == nullptr) return;
    relayed_writers = std::move(writers);
    (*following)(changes);
    relayed_writers.clear();
  };
  const node::ShardLocator& locator = *parts.directory->locator();
  context.script_read.reset();
  auto relay = [find = parts.on_reactor, reactor, home = locator.index(), context, deliver] {
    return find(reactor).state_->RelayChanges(home, context, deliver);
  };
  std::ignore =
      co_await runtime::Ask<void>(locator.reactor(locator.index()).lane,
                                  locator.reactor(reactor).lane, Instant::max(), std::move(relay));
}

Task<Status> OrderedCommands::State::RelayChanges(std::size_t reactor, Context context,
                                                  Deliver deliver) {
  const std::string name = context.keyspace->promise.name;
  const ShardId shard = context.shard;
  runtime::Lane* const lane = parts.directory->locator()->reactor(reactor).lane;
  bool dropped = false;
  const auto post = [&](ordered::Changes changes) {
    changes.lost = changes.lost || dropped;
    dropped = lane->full();
    if (dropped) return;
    Writers writers = WritersOf(name, shard, changes);
    lane->Post([deliver, relayed = std::move(changes), writers = std::move(writers)]() mutable {
      deliver(relayed, std::move(writers));
    });
  };
  // This call is ahead of the follower's reads in this reactor's queue, so nothing is lost yet.
  node::KvKeyspace* const replica = ReplicaOf(context);
  const std::int64_t since = replica == nullptr ? 0 : replica->store().revision();
  co_await Follow(std::move(context), since, post);
  co_return Ok();
}

// Clients load a script once for all databases, and each reactor has its own interpreter.
void OrderedCommands::State::ShareScripts() {
  if (parts.directory == nullptr || parts.directory->locator() == nullptr) return;
  scripting.interpreter.ShareCache([this](const scripts::Interpreter::CacheChange& change) {
    parts.directory->locator()->Broadcast(
        [find = parts.on_reactor, change](const node::Reactor& there) {
          change(find(there.locator->index()).state_->scripting.interpreter);
        });
  });
}

}  // namespace coterie::redis
