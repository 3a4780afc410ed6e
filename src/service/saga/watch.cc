// What waited for its time, and what other coordinators have left behind, this node's earlier start
// among them.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/knob.h"
#include "resilience/backoff.h"
#include "service/saga/on_reactor.h"
#include "service/saga/rows.h"
#include "service/saga/saga_run.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr Duration kTurn = 250ms;
constexpr Duration kFindAgain = 60s;
// Whoever tells a saga something, and has no room for it, leaves it to its coordinator.
constexpr Duration kLookAnyway = 10s;
constexpr Duration kPurgeInterval = std::chrono::minutes(10);
constexpr Duration kReadWithin = 5s;
constexpr std::uint64_t kKeptMs = 24ull * 3600 * 1000;
// Rows may be written a little later than the time they name.
constexpr std::uint64_t kOverlapMs = 10'000;
constexpr std::uint32_t kRowsMax = 200;
constexpr Knob kForgottenAtOnce("sagas_purged", 50);

/// The nearest node before `self` that is not away, in the circular order of IDs. This node takes
/// over the sagas of all coordinators between the two.
NodeId LivePredecessor(const placement::ClusterMap& map, NodeId self,
                       const std::set<NodeId>& away) {
  const std::size_t count = map.nodes.size();
  const std::size_t own = map.nodes.lower_bound(self).position();
  for (std::size_t back = 1; back <= count; ++back) {
    const auto position = static_cast<std::ptrdiff_t>((own + count - back) % count);
    const NodeId node = (map.nodes.begin() + position)->first;
    if (!away.contains(node)) return node;
  }
  return self;
}

/// Every node reads the same shard. In a large cluster, those that run no saga therefore read it
/// so rarely that their requests together do not grow with the cluster.
Duration PollInterval(runtime::World& world, const placement::ClusterMap& map, bool running,
                      Duration usual) {
  constexpr std::int64_t kNodesPerInterval = 5;
  if (!map.large || running) return usual;
  const auto factor = static_cast<std::int64_t>(map.nodes.size()) / kNodesPerInterval;
  return usual + Duration(world.random().Between(0, 2 * factor * usual.count()));
}

Task<Status> ScanRows(RangeTransaction* transaction, std::string from, std::string to,
                      std::uint32_t max, std::vector<txn::Item>* out) {
  COT_CO_TRY(co_await SettleMoment(transaction));
  COT_CO_ASSIGN(*out, co_await transaction->Scan(std::move(from), std::move(to), max));
  co_return Ok();
}
}  // namespace

/// Who is only suspected most often answers a moment later, and works on its sagas: taken from it,
/// their calls would all be made again. Not so if its connection has ended, too.
std::set<NodeId> SagaCoordinator::Away() const {
  std::set<NodeId> away;
  for (const NodeHealth& node : host_.detector.Unhealthy()) {
    const bool gone = node.health == Health::kSuspected && !host_.peers.connected(node.node);
    if (gone || node.health == Health::kDead) away.insert(node.node);
  }
  return away;
}

void SagaCoordinator::Start() {
  scope_.Spawn(Watch());
  scope_.Spawn(ReportFixedAddresses());
  runtime::JobSpec spec{.kind = runtime::JobKind::kPurge,
                        .subject = fmt::format("sagas of keyspace {}", store_.keyspace())};
  scope_.Spawn(runtime::RunJob(
      &host_.store.world, std::move(spec), [this] { return ForgetOld(); }, kPurgeInterval));
}

Task<void> SagaCoordinator::Watch() {
  runtime::World& world = host_.store.world;
  std::set<NodeId> known;
  NodeId known_predecessor;
  Instant find_at{};
  resilience::Backoff finding(resilience::kBackgroundRetry);
  resilience::Backoff taking(resilience::kBackgroundRetry);
  for (;;) {
    if (host_.directory.control().IsBeingRestored(store_.keyspace())) {
      find_at = look_at_ = Instant{};
      co_await runtime::Sleep(world.executor(), kTurn);
      continue;
    }
    const std::set<NodeId> away = Away();
    const auto interval = [&](Duration usual) {
      return PollInterval(world, *host_.directory.map(), *load_ != 0, usual);
    };
    const bool large = host_.directory.map()->large;
    const NodeId predecessor =
        large ? LivePredecessor(*host_.directory.map(), host_.store.self, away) : NodeId();
    if ((large ? predecessor != known_predecessor : away != known) || world.Now() >= find_at) {
      const Status found = co_await FindLeftBehind(away);
      known = away;
      known_predecessor = predecessor;
      if (found) finding.Reset();
      find_at = world.Now() + (found ? interval(kFindAgain) : finding.Next());
    }
    if (world.Now() >= look_at_) {
      look_at_ = world.Now() + interval(kLookAnyway);
      if (std::exchange(again_, false)) {
        for (auto& [coordinator, looked] : looked_) looked.until_ms = looked.first_ms;
      }
      bool all = true;
      for (const NodeId coordinator : std::set<NodeId>(left_behind_)) {
        const Status taken = co_await TakeDue(coordinator);
        all = all && taken;
      }
      if (all) {
        taking.Reset();
      } else {
        LookAt(world.Now() + taking.Next());
      }
    }
    (void)co_await look_.WaitUntil(std::min(look_at_, world.Now() + kTurn));
  }
}

/// This node's own sagas, and those of each that is away and comes right before it among those that
/// are not.
Task<Status> SagaCoordinator::FindLeftBehind(std::set<NodeId> away) {
  const placement::ClusterMapPtr map = host_.directory.map();
  std::set<NodeId> there;
  for (const auto& [node, info] : map->nodes) {
    if (!away.contains(node)) there.insert(node);
  }
  const NodeId self = host_.store.self;
  there.insert(self);
  std::set<NodeId> mine = {self};
  for (std::string from = saga_rows::DueFrom(NodeId(0));;) {
    std::vector<txn::Item> first;
    const auto body = [&](RangeTransaction& t) {
      return ScanRows(&t, from, saga_rows::DueFrom(NodeId(UINT64_MAX)), 1, &first);
    };
    COT_CO_TRY(co_await store_.Run(body, host_.store.world.Now() + kReadWithin));
    if (first.empty()) break;
    const NodeId coordinator = saga_rows::ParseDue(first.front().key()).coordinator;
    const auto next = there.upper_bound(coordinator);
    const NodeId heir = next == there.end() ? *there.begin() : *next;
    if (!there.contains(coordinator) && heir == self) mine.insert(coordinator);
    from = saga_rows::DueFrom(NodeId(coordinator.value + 1));
  }
  left_behind_ = std::move(mine);
  looked_.clear();
  LookAt(host_.store.world.Now());
  co_return Ok();
}

Task<Status> SagaCoordinator::TakeDue(NodeId coordinator) {
  const std::uint64_t now_ms = store_.NowMs();
  const std::uint64_t settled_ms = now_ms - kOverlapMs;
  const Looked before = looked_[coordinator];
  const bool all = before.until_ms == before.first_ms;
  std::uint64_t first_ms = all ? settled_ms : before.first_ms;
  std::string from = saga_rows::DueFrom(coordinator, before.until_ms);
  const std::string to = saga_rows::DueFrom(NodeId(coordinator.value + 1));
  for (;;) {
    std::vector<txn::Item> rows;
    const auto body = [&](RangeTransaction& t) { return ScanRows(&t, from, to, kRowsMax, &rows); };
    COT_CO_TRY(co_await store_.Run(body, host_.store.world.Now() + kReadWithin));
    std::vector<saga_rows::DueParts> due;
    std::optional<std::uint64_t> next_ms;
    for (const txn::Item& row : rows) {
      saga_rows::DueParts one = saga_rows::ParseDue(row.key());
      if (all) first_ms = std::min(first_ms, one.ms);
      if (one.ms > now_ms) {
        next_ms = one.ms;
        break;
      }
      due.push_back(std::move(one));
    }
    COT_CO_ASSIGN(const std::uint64_t left_ms, co_await Distribute(std::move(due)));
    if (left_ms != UINT64_MAX) {
      looked_[coordinator] = {.first_ms = first_ms, .until_ms = left_ms};
      LookAt(host_.store.world.Now() + 50ms);
      co_return Ok();
    }
    if (next_ms) {
      LookAt(InstantOf(*next_ms));
      break;
    }
    if (rows.size() < kRowsMax) break;
    from = rows.back().key() + '\0';
  }
  looked_[coordinator] = {.first_ms = first_ms, .until_ms = settled_ms};
  co_return Ok();
}

Task<Result<std::uint64_t>> SagaCoordinator::Distribute(std::vector<saga_rows::DueParts> due) {
  std::vector<std::vector<saga_rows::DueParts>> parts(share().count);
  for (saga_rows::DueParts& one : due) parts[share().OwnerOf(one.id)].push_back(std::move(one));
  std::uint64_t left_ms = TakeUpAll(parts.front());
  Status all = Ok();  // a reactor that is stuck must not keep the others from their sagas
  for (std::size_t reactor = 1; reactor < parts.size(); ++reactor) {
    if (parts[reactor].empty()) continue;
    auto take = [part = std::move(parts[reactor])](SagaCoordinator& owner) {
      return runtime::Ready<std::uint64_t>(owner.TakeUpAll(part));
    };
    const Result<std::uint64_t> left =
        co_await AskReactor<std::uint64_t>(reactor, host_.store.world.Now(), std::move(take));
    if (left) {
      left_ms = std::min(left_ms, *left);
    } else {
      all = std::unexpected(left.error());
    }
  }
  COT_CO_TRY(all);
  co_return left_ms;
}

std::uint64_t SagaCoordinator::TakeUpAll(const std::vector<saga_rows::DueParts>& due) {
  for (const saga_rows::DueParts& one : due) {
    if (runs_.contains(one.id) || beginning_.contains(one.id)) continue;
    if (!HasRoom()) return one.ms;
    scope_.Spawn(TakeUp(one.id, one.ms));
  }
  return UINT64_MAX;
}

Task<void> SagaCoordinator::TakeUp(std::string id, std::uint64_t due_ms) {
  std::optional<Beginning> here(std::in_place, *this, id);
  SagaChange change{.id = id, .hand = SagaChange::Hand::kTake, .due_ms = due_ms};
  auto changed = co_await store_.Change(std::move(change), host_.store.world.Now() + kReadWithin);
  here.reset();
  if (!changed) {
    LookAgain();
    co_return;
  }
  Follow(std::move(*changed));
}

namespace {
/// It is a step of another saga, or of a step of one, which is still open and may have it undone.
Task<Result<bool>> IsWanted(RangeTransaction* transaction, std::string id) {
  const std::size_t outermost = id.find(':');
  if (outermost == std::string::npos) co_return false;
  const std::string key = saga_rows::Instance(id.substr(0, outermost));
  COT_CO_ASSIGN(const auto text, co_await transaction->Get(key));
  saga::Instance instance;
  const bool open = text && instance.ParseFromString(*text) && instance.ended_ms() == 0;
  co_return open;
}

/// As if it had ended at that time.
Task<Status> KeepOn(RangeTransaction* transaction, std::string id, std::uint64_t ended_ms) {
  COT_CO_ASSIGN(const auto text, co_await transaction->Get(saga_rows::Instance(id)));
  saga::Instance instance;
  if (!text || !instance.ParseFromString(*text)) co_return Ok();
  instance.set_ended_ms(ended_ms);
  COT_CO_TRY(transaction->Put(saga_rows::Ended(ended_ms, id), "1"));
  co_return transaction->Put(saga_rows::Instance(id), instance.SerializeAsString());
}

Task<Status> ForgetSome(RangeTransaction* transaction, std::uint64_t before_ms, std::size_t* seen) {
  COT_CO_ASSIGN(const auto rows,
                co_await transaction->Scan(saga_rows::Ended(0, ""), saga_rows::Ended(before_ms, ""),
                                           static_cast<std::uint32_t>(kForgottenAtOnce.value())));
  *seen = rows.size();
  const std::size_t prefix = saga_rows::Ended(0, "").size();
  for (const txn::Item& row : rows) {
    const std::string id = row.key().substr(prefix);
    COT_CO_TRY(transaction->Remove(row.key()));
    COT_CO_ASSIGN(const bool wanted, co_await IsWanted(transaction, id));
    if (wanted) {
      COT_CO_TRY(co_await KeepOn(transaction, id, before_ms + kKeptMs));
    } else {
      COT_CO_TRY(transaction->Remove(saga_rows::Instance(id)));
    }
  }
  co_return Ok();
}
}  // namespace

bool SagaCoordinator::MaintainsKeyspace() const {
  const placement::ClusterMapPtr map = host_.directory.map();
  const placement::Keyspace* const keyspace = map->Find(store_.keyspace());
  return keyspace != nullptr && host_.directory.IsOpen(*keyspace, keyspace->shards.front()) &&
         !host_.directory.control().IsBeingRestored(store_.keyspace());
}

Task<void> SagaCoordinator::ReportFixedAddresses() {
  constexpr std::size_t kNamesMax = 10;
  runtime::World& world = host_.store.world;
  for (Duration pause = kLookAnyway;;) {
    co_await runtime::Sleep(world.executor(), pause);
    pause = kLookAnyway;
    if (!MaintainsKeyspace()) {
      world.Clear(ConditionKind::kSagaFixedAddress, store_.keyspace());
      continue;
    }
    auto names = co_await store_.UnconfirmedAddresses(world.Now() + kReadWithin);
    if (!names) continue;
    if (names->empty()) {
      world.Clear(ConditionKind::kSagaFixedAddress, store_.keyspace());
      pause = kPurgeInterval;  // only a restore can bring one
      continue;
    }
    names->resize(std::min(names->size(), kNamesMax));
    world.Raise(ConditionKind::kSagaFixedAddress, store_.keyspace(),
                fmt::format("definitions to apply again: {}", fmt::join(*names, ", ")));
  }
}

Task<Result<runtime::JobStep>> SagaCoordinator::ForgetOld() {
  if (!MaintainsKeyspace()) co_return runtime::JobStep::IdleFor(kPurgeInterval);
  const std::uint64_t before_ms = store_.NowMs() - kKeptMs;
  std::size_t seen = 0;
  const auto body = [&](RangeTransaction& t) { return ForgetSome(&t, before_ms, &seen); };
  COT_CO_TRY(co_await store_.Run(body, host_.store.world.Now() + kReadWithin));
  if (seen < kForgottenAtOnce.value())
    co_return runtime::JobStep::IdleFor(kPurgeInterval, {.done = seen});
  // Counting the rest would cost as much as removing it, so one more batch stands for it.
  co_return runtime::JobStep::Continue({.done = seen, .backlog = seen});
}

}  // namespace coterie::node
