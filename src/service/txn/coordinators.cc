// Coordinators ask each other about transactions: whom they wait for, and if they still exist.

#include <utility>

#include "service/txn/session.h"
#include "service/txn/snapshot_clock.h"
#include "service/txn/transactions.h"

namespace coterie::node {

namespace {
// A coordinator that does not answer for so long is taken for gone. If it is not, its transactions
// begin anew.
constexpr Duration kSilentFor = 3s;
constexpr Duration kCutOffFor = 500ms;  // without a connection
constexpr Duration kAskedLately = 3s;
constexpr Duration kHolderCheckInterval = 1s;
}  // namespace

Transactions::Transactions(Host host) : host_(std::move(host)), settle_(host_.world.executor()) {
  const auto answer = [this](NodeId, std::string body,
                             Instant deadline) -> runtime::Task<Result<std::string>> {
    txn::Request request;
    if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "range request");
    COT_CO_ASSIGN(const txn::Reply reply, co_await AskOwnCoordinator(request.waits(), deadline));
    co_return reply.SerializeAsString();
  };
  host_.transport.OnShardCall(txn::kCoordinators, Method::kRange, answer);
}

Transactions::~Transactions() {
  host_.transport.RemoveShard(txn::kCoordinators);
  scope_.Cancel();
}

// The lowest bit is set, so that no number is 0. The next eight are the reactor's index.
std::uint64_t Transactions::NewNumber() {
  const ShardLocator* const locator = host_.shards.directory().locator();
  const std::uint64_t reactor = locator == nullptr ? 0 : locator->index();
  return (host_.world.random().Next() * kReactorIndexes + reactor) << 1 | 1;
}

runtime::Task<Result<txn::Reply>> Transactions::AskOwnCoordinator(txn::Waits ask,
                                                                  Instant deadline) {
  const ShardLocator* const locator = host_.shards.directory().locator();
  const auto ask_there = [ask](const Reactor& there) {
    return runtime::Ready<txn::Reply>(there.transactions->OnWaits(ask));
  };
  // Without an owner it asks for any open snapshot of `exported_at` or later, on any reactor.
  if (!ask.has_owner() && locator != nullptr) {
    txn::Reply reply = OnWaits(ask);
    for (std::size_t i = 0; i < locator->count() && reply.at() == 0; ++i) {
      if (i == locator->index() || locator->reactor(i).transactions == nullptr) continue;
      COT_CO_ASSIGN(reply, co_await locator->Ask<txn::Reply>(i, deadline, ask_there));
    }
    co_return reply;
  }
  const std::size_t reactor = (ask.owner().id().number() >> 1) % kReactorIndexes;
  if (locator == nullptr || reactor == locator->index() || reactor >= locator->count()) {
    co_return OnWaits(ask);
  }
  co_return co_await locator->Ask<txn::Reply>(reactor, deadline, ask_there);
}

txn::Reply Transactions::OnWaits(const txn::Waits& ask) {
  if (!ask.has_owner()) {
    txn::Reply reply;
    if (SnapshotClockOf(ask.keyspace())->HasOpenSnapshot(clock::HybridTime(ask.exported_at())))
      reply.set_at(ask.exported_at());
    return reply;
  }
  settle_.NotifyAll();  // somebody waits for that one, and perhaps for others
  const auto found = sessions_.find(ask.owner().id().number());
  if (found != sessions_.end() && ask.exported_at() != 0) return found->second->ConfirmExport(ask);
  if (found != sessions_.end()) return found->second->OnWaits(ask);
  txn::Reply over;
  over.set_state(txn::ABORTED);
  return over;
}

runtime::Task<Result<txn::Reply>> Transactions::AskCoordinator(NodeId node, txn::Request request,
                                                               Instant deadline) {
  if (node == host_.self) co_return co_await AskOwnCoordinator(request.waits(), deadline);
  const auto answer = co_await host_.shards.CallNode(node, txn::kCoordinators, Method::kRange,
                                                     request.SerializeAsString(), deadline);
  txn::Reply reply;
  if (answer) {
    silent_.erase(node);
    if (!reply.ParseFromString(*answer)) co_return Fail(ErrorCode::kMalformed, "range reply");
    co_return reply;
  }
  const Instant now = host_.world.Now();
  Silence& silence = silent_.try_emplace(node, now, now).first->second;
  if (now - silence.last > kAskedLately) silence.since = now;
  silence.last = now;
  const Duration patience = host_.shards.IsConnected(node) ? kSilentFor : kCutOffFor;
  if (now - silence.since < patience) co_return std::unexpected(answer.error());
  reply.set_state(txn::ABORTED);
  co_return reply;
}

runtime::Task<void> Transactions::ReleaseIfOrphaned(ShardId shard, txn::Owner holder) {
  const auto [checked, is_new] = checked_holders_.emplace(shard, holder.id().number());
  if (!is_new) co_return;
  runtime::World& world = host_.world;
  txn::Request request;
  *request.mutable_waits()->mutable_owner() = holder;
  // Enough attempts for AskCoordinator to give up on a silent node.
  for (auto attempts = kSilentFor / kHolderCheckInterval + 2; attempts > 0; --attempts) {
    const Instant next = world.Now() + kHolderCheckInterval;
    const auto reply = co_await AskCoordinator(NodeId(holder.coordinator()), request, next);
    if (reply && reply->state() == txn::ABORTED) {
      txn::Request unlock;
      *unlock.mutable_unlock()->mutable_id() = holder.id();
      // If this fails, the next request that meets the lock starts another check.
      (void)co_await AskLeader(shard, std::move(unlock), world.Now() + kHolderCheckInterval);
    }
    co_await runtime::SleepUntil(world.executor(), next);
    if (reply) break;
  }
  checked_holders_.erase(checked);
}

}  // namespace coterie::node
