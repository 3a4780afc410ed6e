#include "node/paxos/moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "node/paxos/acceptors.h"
#include "node/paxos/mutants.h"
#include "node/paxos/voters.h"
#include "placement/plan.h"

namespace coterie::node::registers {

using runtime::Task;

namespace {
constexpr Knob kMovedPageKeys("paxos_moved_keys", 256);
constexpr Duration kPatience = 5s;
}  // namespace

/// Keys of one page under way.
struct Moves::Sweep {
  explicit Sweep(runtime::Executor& executor) : wake(executor) {}
  std::size_t under_way = 0;
  std::uint64_t bytes = 0;
  Status status = Ok();  ///< the last failure
  runtime::Notification wake;
};

void Moves::FollowMap() {
  const placement::ClusterMapPtr map = control_.map();
  std::erase_if(moves_, [&](const auto& entry) {
    const placement::Shard* shard = map->FindShard(entry.first);
    return shard == nullptr || shard->epoch != entry.second->epoch;
  });
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!HasRegisters(keyspace)) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      const auto replica = std::ranges::find(shard.replicas, self_, &placement::ShardReplica::node);
      if (replica == shard.replicas.end() || moves_.contains(shard.id)) continue;
      if (!store_.Owns(shard.id) || !placement::IsAsked(*map, shard, *replica)) continue;
      auto& move = moves_[shard.id];
      move = std::make_unique<Move>();
      move->epoch = shard.epoch;
      move->phase = replica->phase;
      move->report = keyspace.promise.replication == keyspace::Replication::kPaxos;
      move->scope.Spawn(Run(shard.id, move.get()));
    }
  }
}

bool Moves::HasFollowed(const placement::Shard& shard) const {
  const auto replica = std::ranges::find(shard.replicas, self_, &placement::ShardReplica::node);
  if (replica == shard.replicas.end()) return false;
  if (!store_.Owns(shard.id) || !placement::IsAsked(*control_.map(), shard, *replica)) return true;
  const auto move = moves_.find(shard.id);
  return move != moves_.end() && move->second->epoch == shard.epoch && move->second->done;
}

Task<void> Moves::Run(ShardId shard, Move* move) {
  // Reports come from a turn of its own: the map's listeners have all heard of it by then.
  co_await runtime::Yield(world_.executor());
  // The shard cannot change again until this ends, so any backlog is urgent.
  std::optional<runtime::Job> job(
      std::in_place, world_,
      runtime::JobSpec{.kind = runtime::JobKind::kMove,
                       .subject = fmt::format("registers of shard {}", shard.value),
                       .urgent_backlog = 1});
  while (!COT_REGISTERS_MUTANT(kNoSweep)) {
    Status carried = co_await CarryAll(shard, move, &*job);
    if (carried) break;
    co_await job->Retry(std::move(carried.error()));
  }
  job.reset();
  move->done = true;
  world_.log().Info("node", "shard {}: registers followed in epoch {}", shard.value,
                    move->epoch.value);
  for (resilience::Backoff backoff(resilience::kPeerRetry); move->report;) {
    const Instant deadline = world_.Now() + kPatience;
    const Status told = co_await control_.ReportReplica(shard, move->epoch, self_, deadline);
    if (told) co_return;
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

Task<Status> Moves::NextKeys(ShardId shard, const Move* move, std::string after, bool from_start,
                             std::vector<std::string>* keys, bool* more, std::string* last) {
  if (move->phase == placement::Phase::kLeaving) {
    const Status visited =
        store_.VisitAll(shard, after, from_start,
                        [keys, more, last](std::string_view key, const paxos::Register& state) {
                          *more = keys->size() >= kMovedPageKeys.value();
                          if (*more) return false;
                          *last = key;
                          if (state.accepted != paxos::Ballot{}) keys->emplace_back(key);
                          return true;
                        });
    if (!visited) store_.OnDamage(visited.error());
    co_return visited;
  }
  const Instant deadline = world_.Now() + kPatience;
  auto listing =
      co_await rounds_.List(shard, std::move(after), from_start, kMovedPageKeys.value(), deadline);
  if (!listing) co_return std::unexpected(std::move(listing.error()));
  if (listing->epoch != move->epoch) co_return Fail(ErrorCode::kStaleEpoch, "the listing of keys");
  for (Rounds::Listed& listed : listing->keys) {
    *last = listed.key;
    // Decided in this epoch already: nothing older can come back.
    if (listed.agreed && listed.accepted.epoch == move->epoch) continue;
    keys->push_back(std::move(listed.key));
  }
  *more = listing->more;
  co_return Ok();
}

Task<Status> Moves::CarryAll(ShardId shard, Move* move, runtime::Job* job) {
  // What it holds is not all that it held.
  if (store_.forgetful(shard))
    co_return Fail(ErrorCode::kTooFewReplicas, "this acceptor is recovering");
  // Nothing of an earlier epoch is accepted here after this.
  const LogIndex fenced = store_.Fence(shard, move->epoch);
  co_await store_.journal().Durable(fenced);
  std::string after = move->carried_through.value_or("");
  bool from_start = !move->carried_through;
  bool more = true;
  while (more) {
    std::vector<std::string> keys;
    more = false;
    COT_CO_TRY(co_await NextKeys(shard, move, after, from_start, &keys, &more, &after));
    from_start = false;
    const auto sweep = std::make_shared<Sweep>(world_.executor());
    runtime::Scope carrying;  // goes first
    for (std::string& key : keys) {
      if (ReplicasOfRegister(*control_.map(), shard, key).voters.empty())
        continue;  // its data center has left
      while (sweep->under_way >= carries_at_once_) co_await sweep->wake.Wait();
      COT_CO_TRY(sweep->status);
      ++sweep->under_way;
      carrying.Spawn(CarryOne(sweep, shard, std::move(key)));
    }
    while (sweep->under_way > 0) co_await sweep->wake.Wait();
    COT_CO_TRY(sweep->status);
    move->carried_through = after;
    move->keys += keys.size();
    // No replica knows how much is left, so one more page stands for it. Even a page that needed no
    // carrying is progress.
    const std::uint64_t bytes = std::max<std::uint64_t>(sweep->bytes, 1);
    runtime::JobProgress progress{
        .done = bytes, .backlog = more ? bytes : 0, .position = fmt::format("{} keys", move->keys)};
    if (more) {
      co_await job->Pace(std::move(progress));
    } else {
      job->Report(std::move(progress));
    }
  }
  co_return Ok();
}

Task<void> Moves::CarryOne(std::shared_ptr<Sweep> sweep, ShardId shard, std::string key) {
  const Instant deadline = world_.Now() + kPatience;
  const std::size_t key_bytes = key.size();
  auto carried = co_await rounds_.Carry(shard, std::move(key), deadline);
  if (carried) {
    ++carried_;
    const std::uint64_t bytes = key_bytes + (*carried ? (*carried)->size() : 0);
    sweep->bytes += bytes;
    const Instant now = world_.Now();
    const Instant allowed = move_rate_ == nullptr ? now : move_rate_->Charge(bytes, now);
    if (allowed > now) co_await runtime::SleepUntil(world_.executor(), allowed);
  } else {
    sweep->status = std::unexpected(std::move(carried.error()));
  }
  --sweep->under_way;
  sweep->wake.NotifyAll();
}

}  // namespace coterie::node::registers
