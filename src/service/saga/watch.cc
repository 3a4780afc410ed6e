// What waited for its time, and what other coordinators have left behind, this node's earlier start
// among them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "resilience/backoff.h"
#include "service/saga/rows.h"
#include "service/saga/saga_coordinator.h"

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
  for (const NodeHealth& node : host_.detector.view()) {
    const bool gone = node.health == Health::kSuspected && !host_.peers.connected(node.node);
    if (gone || node.health == Health::kDead) away.insert(node.node);
  }
  return away;
}

void SagaCoordinator::Start() {
  scope_.Spawn(Watch());
  runtime::JobSpec spec{.kind = runtime::JobKind::kPurge,
                        .subject = fmt::format("sagas of keyspace {}", store_.keyspace())};
  scope_.Spawn(runtime::RunJob(
      &host_.store.world, std::move(spec), [this] { return ForgetOld(); }, kPurgeInterval));
}

Task<void> SagaCoordinator::Watch() {
  runtime::World& world = host_.store.world;
  std::set<NodeId> known;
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
    if (away != known || world.Now() >= find_at) {
      const Status found = co_await FindLeftBehind(away);
      known = away;
      if (found) finding.Reset();
      find_at = world.Now() + (found ? kFindAgain : finding.Next());
    }
    if (world.Now() >= look_at_) {
      look_at_ = world.Now() + kLookAnyway;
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
    for (const txn::Item& row : rows) {
      const saga_rows::DueParts due = saga_rows::ParseDue(row.key());
      if (all) first_ms = std::min(first_ms, due.ms);
      if (due.ms > now_ms) {
        LookAt(InstantOf(due.ms));
        looked_[coordinator] = {.first_ms = first_ms, .until_ms = settled_ms};
        co_return Ok();
      }
      if (runs_.contains(due.id) || beginning_.contains(due.id)) continue;
      if (!HasRoom()) {
        looked_[coordinator] = {.first_ms = first_ms, .until_ms = due.ms};
        LookAt(host_.store.world.Now() + 50ms);
        co_return Ok();
      }
      scope_.Spawn(TakeUp(due.id, due.ms));
    }
    if (rows.size() < kRowsMax) break;
    from = rows.back().key() + '\0';
  }
  looked_[coordinator] = {.first_ms = first_ms, .until_ms = settled_ms};
  co_return Ok();
}

Task<void> SagaCoordinator::TakeUp(std::string id, std::uint64_t due_ms) {
  const auto place = beginning_.insert(id);
  SagaChange change{.id = id, .hand = SagaChange::Hand::kTake, .due_ms = due_ms};
  auto changed = co_await store_.Change(std::move(change), host_.store.world.Now() + kReadWithin);
  beginning_.erase(place);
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

Task<Result<runtime::JobStep>> SagaCoordinator::ForgetOld() {
  const placement::ClusterMapPtr map = host_.directory.map();
  const placement::Keyspace* const keyspace = map->Find(store_.keyspace());
  if (keyspace == nullptr || !host_.directory.IsOpen(*keyspace, keyspace->shards.front()) ||
      host_.directory.control().IsBeingRestored(store_.keyspace())) {
    co_return runtime::JobStep::IdleFor(kPurgeInterval);
  }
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
