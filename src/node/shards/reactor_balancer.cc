#include "node/shards/reactor_balancer.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "node/control/codec.h"
#include "node/host/mutants.h"
#include "node/shards/replica_move.h"
#include "placement/load_mover.h"
#include "runtime/jobs.h"

namespace coterie::node {

using runtime::Ready;
using runtime::Task;

namespace {
constexpr Duration kBalanceInterval = 2s;
constexpr std::size_t kMovesInRound = 8;
// With many shards, the idle ones are measured only this often, for the rounds that a move needs.
constexpr Duration kIdleShardsInterval = std::chrono::minutes(5);
constexpr int kRoundsUntilMove = 3;
// Longer than a reactor keeps a replica that has left it.
constexpr Duration kStayAfterMove = std::chrono::minutes(1);
constexpr Duration kStayAfterFailure = std::chrono::minutes(5);
// The steps of a move end by themselves. One that seemed to fail while it went on would be unsafe.
constexpr Instant kNoDeadline = Instant::max();

/// Those of the first keyspace that needs any.
std::vector<placement::ReactorMove> SpreadMovesOf(const placement::ClusterMap& map,
                                                  const std::vector<placement::ReplicaLoad>& loads,
                                                  std::size_t reactors) {
  std::map<ShardId, placement::ReplicaLoad> large;
  for (const placement::ReplicaLoad& load : loads) {
    if (load.bytes > 0) large.emplace(load.shard, load);
  }
  if (large.size() < 2) return {};
  for (const auto& [name, keyspace] : map.keyspaces) {
    std::vector<placement::ReplicaLoad> in_order;
    for (const placement::Shard& shard : keyspace.shards) {
      if (const auto found = large.find(shard.id); found != large.end())
        in_order.push_back(found->second);
    }
    auto moves = placement::PlanSpreadMoves(std::move(in_order), reactors, kMovesInRound);
    if (!moves.empty() && !placement::LoadWouldUndo(moves, loads, reactors)) return moves;
  }
  return {};
}
}  // namespace

/// Requires: AwaitExclusive has returned in this turn.
class ReactorBalancer::Exclusive {
 public:
  explicit Exclusive(ReactorBalancer& owner) : owner_(owner) { owner_.exclusive_ = true; }
  Exclusive(const Exclusive&) = delete;
  ~Exclusive() {
    owner_.exclusive_ = false;
    owner_.released_.NotifyAll();
  }

 private:
  ReactorBalancer& owner_;
};

ReactorBalancer::ReactorBalancer(Host host)
    : host_(std::move(host)),
      released_(host_.world.executor()),
      moves_(host_.world.metrics().counter(Metric::kReactorMoves)) {}

void ReactorBalancer::Start() {
  if (host_.active > 1) scope_.Spawn(BalanceLoop());
}

Task<void> ReactorBalancer::AwaitExclusive() {
  while (exclusive_) co_await released_.Wait();
}

Task<Status> ReactorBalancer::Store(const ShardTable* table) {
  COT_CO_TRY(co_await WriteShardTable(&host_.world.disk(), host_.data_dir, table));
  stored_ = true;
  co_return Ok();
}

Task<void> ReactorBalancer::Distribute(std::shared_ptr<const ControlData> data,
                                       std::shared_ptr<const ShardTable> table) {
  for (std::size_t i = 1; i < host_.locator.count(); ++i) {
    std::ignore =
        co_await host_.locator.Ask<void>(i, kNoDeadline, [data, table](const Reactor& at) {
          at.locator->SetTable(table);
          if (data != nullptr) at.groups->control_state().PublishShared(data);
          return Ready(Ok());
        });
  }
  host_.locator.SetTable(std::move(table));
  if (data != nullptr) host_.state.Publish(std::move(data));
}

Task<void> ReactorBalancer::Publish(std::shared_ptr<const ControlData> data) {
  co_await AwaitExclusive();
  const Exclusive exclusive(*this);
  auto table = std::make_shared<ShardTable>(*host_.locator.table());
  const bool added = table->Follow(*data, host_.self, host_.active, followed_.get());
  followed_ = data;
  if (added && table->ReactorsNeeded() > 1) {
    const Status stored = co_await Store(table.get());
    if (!stored) co_return host_.world.Crash(Describe(stored.error()));
  }
  host_.on_map(data->map, *table);
  co_await Distribute(std::move(data), std::move(table));
}

// ---- one move

Task<Status> ReactorBalancer::Move(ShardId shard, std::size_t to) {
  const ShardLocator& locator = host_.locator;
  const std::size_t from = locator.ReactorOf(shard);
  const bool allowed = locator.table()->Find(shard) != nullptr && to < locator.count();
  if (!allowed || moving_ || paused_)
    co_return Fail(ErrorCode::kContended, "no move is possible now");
  if (from == to) co_return Ok();
  moving_ = true;
  runtime::Lane* const here = locator.reactor(0).lane;
  Export source(here, locator.reactor(from).lane, [groups = locator.reactor(from).groups, shard] {
    return std::make_unique<ReplicaExport>(*groups, shard);
  });
  Import target(here, locator.reactor(to).lane, [groups = locator.reactor(to).groups, shard] {
    return std::make_unique<ReplicaImport>(*groups, shard);
  });
  Status moved = co_await Copy(shard, &source, &target);
  if (moved) moved = co_await Switch(shard, to, &source, &target);
  if (moved) {
    moves_.Add();
    host_.world.log().Info("node", "shard {} has moved from reactor {} to {}", shard.value, from,
                           to);
  } else {
    std::ignore = co_await target.Call<void>(kNoDeadline, [](auto& at) { return at.Abort(); });
  }
  moving_ = false;
  co_return moved;
}

Task<Status> ReactorBalancer::Copy(ShardId shard, Export* source, Import* target) {
  if (!stored_) {  // a start refuses data on another reactor if there is no table
    co_await AwaitExclusive();
    const Exclusive exclusive(*this);
    COT_CO_TRY(co_await Store(host_.locator.table().get()));
  }
  COT_CO_TRY(co_await target->Call<void>(kNoDeadline, [](auto& at) { return at.Begin(); }));
  COT_CO_TRY(co_await source->Call<void>(kNoDeadline, [](auto& at) { return at.Begin(); }));
  COT_CO_ASSIGN(std::uint64_t left_bytes,
                co_await source->Call<std::uint64_t>(
                    kNoDeadline, [](auto& at) { return Ready<std::uint64_t>(at.bytes()); }));
  // The move is given up if the log grows by much meanwhile, so any backlog is urgent.
  runtime::Job job(host_.world, {.kind = runtime::JobKind::kMove,
                                 .subject = fmt::format("shard {} to another reactor", shard.value),
                                 .urgent_backlog = 1});
  for (bool last = false; !last;) {
    COT_CO_ASSIGN(storage::SnapshotChunk chunk,
                  co_await source->Call<storage::SnapshotChunk>(
                      kNoDeadline, [](auto& at) { return at.NextChunk(); }));
    last = chunk.last;
    const std::uint64_t bytes = chunk.bytes.size();
    auto write = [chunk = std::move(chunk)](auto& at) mutable {
      return at.Write(std::move(chunk));
    };
    COT_CO_TRY(co_await target->Call<void>(kNoDeadline, std::move(write)));
    left_bytes -= std::min(left_bytes, bytes);
    if (!last) co_await job.Pace({.done = bytes, .backlog = 1 + left_bytes});
  }
  co_return Ok();
}

// A reactor replies after it has posted the requests that it did not hold, so all of those reach
// the source before the source is asked to stop.
Task<void> ReactorBalancer::SetHeld(ShardId shard, bool held) {
  const auto set = [shard, held](const Reactor& at) {
    held ? at.locator->Hold(shard) : at.locator->Release(shard);
    return Ready(Ok());
  };
  std::ignore = co_await set(host_.locator.reactor(0));
  for (std::size_t i = 1; i < host_.locator.count(); ++i) {
    std::ignore = co_await host_.locator.Ask<void>(i, kNoDeadline, set);
  }
}

// No map is published meanwhile: a split that it announced would be assigned to the old reactor.
Task<Status> ReactorBalancer::Switch(ShardId shard, std::size_t to, Export* source,
                                     Import* target) {
  co_await AwaitExclusive();
  const Exclusive exclusive(*this);
  co_await SetHeld(shard, true);
  Result<MovedReplica> stopped =
      co_await source->Call<MovedReplica>(kNoDeadline, [](auto& at) { return at.Stop(); });
  if (!stopped) {
    co_await SetHeld(shard, false);
    co_return std::unexpected(std::move(stopped.error()));
  }
  auto store = [moved = std::move(*stopped)](auto& at) mutable {
    return at.StoreLog(std::move(moved));
  };
  Status done = co_await target->Call<void>(kNoDeadline, std::move(store));
  auto table = std::make_shared<ShardTable>(*host_.locator.table());
  table->Move(shard, to);
  if (done && !COT_NODE_MUTANT(kMoveWithoutTable)) done = co_await Store(table.get());
  if (done) {
    co_await Distribute(nullptr, std::move(table));
    done = co_await target->Call<void>(kNoDeadline, [](auto& at) { return at.Open(); });
  }
  if (!done) {  // the replica is open nowhere; a restart finds it where the stored table says
    host_.world.Crash(Describe(done.error()));
    co_await runtime::Notification(host_.world.executor()).Wait();
  }
  std::ignore = co_await source->Call<void>(kNoDeadline, [](auto& at) {
    at.Finish();
    return Ready(Ok());
  });
  co_await SetHeld(shard, false);
  co_return Ok();
}

// ---- when to move

Task<std::vector<placement::ReplicaLoad>> ReactorBalancer::MeasureLoads(bool only_active) {
  using Loads = std::vector<placement::ReplicaLoad>;
  const Instant now = host_.world.Now();
  const auto elapsed_ms = static_cast<std::uint64_t>(
      std::chrono::ceil<std::chrono::milliseconds>(now - std::exchange(measured_at_, now)).count());
  std::erase_if(stays_until_, [now](const auto& stay) { return stay.second <= now; });
  const auto before = std::exchange(work_, {});
  Loads loads;
  for (std::size_t i = 0; i < host_.locator.count(); ++i) {
    const auto totals =
        co_await host_.locator.Ask<Loads>(i, kNoDeadline, [only_active](const Reactor& at) {
          return Ready<Loads>(at.groups->TotalLoads(only_active));
        });
    for (placement::ReplicaLoad load : *totals) {
      work_[{load.shard, i}] = load.load;
      const auto earlier = before.find({load.shard, i});
      if (earlier == before.end() || earlier->second > load.load || elapsed_ms == 0) continue;
      load.load = (load.load - earlier->second) * 1000 / elapsed_ms;
      load.reactor = i < host_.active ? i : 0;
      load.movable = load.movable && !stays_until_.contains(load.shard);
      loads.push_back(load);
    }
  }
  co_return loads;
}

Task<void> ReactorBalancer::BalanceLoop() {
  placement::LoadMover mover;
  bool uneven_before = false;
  int full_rounds = 0;  // that are left
  Instant full_at = host_.world.Now() + kIdleShardsInterval;
  while (!paused_) {
    co_await runtime::Sleep(host_.world.executor(), kBalanceInterval);
    if (host_.world.Now() >= full_at) {
      full_at = host_.world.Now() + kIdleShardsInterval;
      full_rounds = kRoundsUntilMove;
    }
    const bool only_active = full_rounds == 0 && host_.locator.reactor(0).groups->sparse();
    if (full_rounds > 0) --full_rounds;
    const std::vector<placement::ReplicaLoad> loads = co_await MeasureLoads(only_active);
    std::vector<placement::ReactorMove> moves =
        mover.Plan(loads, kBalanceInterval, host_.active, kMovesInRound);
    if (moves.empty() && !only_active) {
      moves = SpreadMovesOf(*host_.state.map(), loads, host_.active);
      if (!moves.empty()) full_rounds = kRoundsUntilMove;
    }
    // A short burst is not worth a move.
    if (!std::exchange(uneven_before, !moves.empty()) || moves.empty()) continue;
    for (const placement::ReactorMove& move : moves) {
      const Status moved = co_await Move(move.shard, move.to);
      const bool costly = !moved && moved.error().code != ErrorCode::kContended;
      stays_until_[move.shard] = host_.world.Now() + (costly ? kStayAfterFailure : kStayAfterMove);
      if (moved) continue;
      host_.world.log().Info("node", "shard {} stays on its reactor: {}", move.shard.value,
                             Describe(moved.error()));
    }
    // The moves have disturbed this interval.
    std::ignore = co_await MeasureLoads(only_active);
  }
}

}  // namespace coterie::node
