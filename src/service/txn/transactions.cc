#include "service/txn/transactions.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "keyspace/traits.h"
#include "node/host/node_clock.h"
#include "service/txn/held.h"
#include "service/txn/session.h"

namespace coterie::node {

clock::HybridTime Transactions::Tick() {
  runtime::World& world = host_.world;
  const Instant boot = world.BootNow();
  const WallInterval wall = world.WallNow();
  (void)clock_.Observe(host_.clock.announced(), wall);  // its drift has no bound
  return clock_.Next(source_.Read(boot, wall, world.date().Now(boot, wall), clock_.last()));
}

Result<Transactions::RoutesPtr> Transactions::RoutesOf(const std::string& name) {
  placement::ClusterMapPtr map = host_.control.map();
  if (map != map_) {
    map_ = std::move(map);
    routes_.clear();
  }
  if (const auto known = routes_.find(name); known != routes_.end()) return known->second;
  const placement::Keyspace* const keyspace = map_->Find(name);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, name);
  if (keyspace::TraitsOf(keyspace->promise).model != keyspace::Model::kRanges) {
    return Fail(ErrorCode::kUnimplemented,
                "Keyspace '" + name + "' is not partitioned by range: its own clients serve it.");
  }
  return routes_[name] = std::make_shared<const txn::Routes>(keyspace->shards);
}

std::shared_ptr<Session> Transactions::NewSession(std::string keyspace, std::uint64_t began,
                                                  RoutesPtr routes, txn::Options options,
                                                  Instant deadline) {
  txn::Id id;
  id.set_began(began);
  id.set_number(NewNumber());
  options.coordinator = host_.self.value;
  options.sizes.list_entries = 3;  // two are usually a row and the catalog's version
  static constexpr Knob kBlockKeys("txn.block_keys", txn::Options::Sizes().block_keys, 2);
  options.sizes.block_keys = kBlockKeys.value();
  return std::make_shared<Session>(*this, std::move(keyspace), id, std::move(routes), options,
                                   deadline);
}

Result<std::unique_ptr<OpenTransaction>> Transactions::Begin(const std::string& keyspace,
                                                             TransactionOptions options,
                                                             Instant deadline) {
  COT_ASSIGN(RoutesPtr routes, RoutesOf(keyspace));
  const clock::HybridTime now = Tick();
  if (options.as_of > now) return Fail(ErrorCode::kInvalidArgument, "that time is yet to come");
  const clock::HybridTime began = options.began == clock::HybridTime() ? now : options.began;
  txn::Options how{.isolation = options.isolation, .as_of = options.as_of};
  if (how.as_of == clock::HybridTime()) {
    COT_ASSIGN(how.not_before, NotBefore(keyspace));
  }
  return std::make_unique<Held>(
      *this, NewSession(keyspace, began.value, std::move(routes), how, deadline));
}

void Transactions::LetGo(std::shared_ptr<Session> session) {
  if (session->finished()) return;
  session->Detach();
  scope_.Spawn(CleanUp(std::move(session)));
}

runtime::Task<Result<clock::HybridTime>> Transactions::Run(std::string keyspace, Body body,
                                                           Instant deadline,
                                                           txn::Isolation isolation) {
  COT_ASSERT(isolation != txn::Isolation::kReadCommitted);
  const std::uint64_t began = Tick().value;
  // Where others were faster it stands in line the next time.
  std::vector<std::string> contended;
  resilience::Backoff backoff(resilience::kConflictRetry);
  ShardId identity;
  for (bool first = true;; first = false) {
    COT_CO_ASSIGN(RoutesPtr routes, RoutesOf(keyspace));
    if (first) identity = routes->first_shard();
    const bool replaced = routes->first_shard() != identity;
    txn::Options how{.isolation = isolation};
    COT_CO_ASSIGN(how.not_before, NotBefore(keyspace));
    const auto session = NewSession(keyspace, began, std::move(routes), how, deadline);
    Status done = co_await session->LockAhead(contended);
    if (done) done = co_await body(*session);
    // It may read a keyspace that has replaced its own, but its writes were not meant for that.
    if (done && replaced && !session->writes().empty())
      done = Fail(ErrorCode::kNoKeyspace, "'" + keyspace + "' has been replaced.");
    if (done) done = co_await session->Commit();
    const bool again = session->must_restart();
    if (again) {
      std::vector<std::string> written = session->TakeWritten();
      if (!written.empty()) contended = std::move(written);
    }
    LetGo(session);
    if (done) co_return session->at();
    // The second attempt waits for its locks, and so needs no pause.
    const Instant next =
        host_.world.Now() + (first ? Duration::zero() : backoff.Next(host_.world.random()));
    if (!again || next >= deadline) co_return std::unexpected(std::move(done.error()));
    co_await runtime::SleepUntil(host_.world.executor(), next);
  }
}

runtime::Task<void> Transactions::CleanUp(std::shared_ptr<Session> session) {
  co_await session->CleanUp();
}

runtime::Task<Result<txn::Reply>> Transactions::AskLeader(ShardId shard, txn::Request request,
                                                          Instant deadline) {
  counters_.Count(request);
  request.set_clock(Tick().value);
  const txn::Request& first =
      request.many().requests().empty() ? request : request.many().requests(0);
  const CallOptions options{.deadline = deadline,
                            .target = first.read().past() ? Target::kAnyReplica : Target::kLeader};
  auto reply = co_await host_.shards.Call(shard, std::move(request), options);
  if (!reply) co_return reply;
  if (const clock::HybridTime at(reply->clock()); at > clock_.last())
    (void)clock_.Observe(at, host_.world.WallNow());
  for (const txn::Owner& holder : reply->waits()) scope_.Spawn(ReleaseIfOrphaned(shard, holder));
  co_return reply;
}

}  // namespace coterie::node
