#include "service/txn/snapshot_clock.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "node/host/node_clock.h"
#include "placement/data_centers.h"
#include "resilience/backoff.h"
#include "runtime/at_once.h"
#include "txn/mutants.h"

namespace coterie::node {

using clock::HybridTime;
using runtime::Task;

namespace {
constexpr Duration kClockRequestTimeout = 1s;
constexpr Duration kClockUnreachableAfter = 1s;
/// Longer than an election.
constexpr Duration kLeaderUnreachableAfter = 5s;
/// How long a lasting snapshot waits for a node that no quorum needs.
constexpr Duration kClockStragglerTimeout = 500ms;
constexpr Duration kLeadersAskedFor = 5s;
constexpr Duration kClockInterruptPoll = 100ms;
constexpr Duration kUncertaintyBoundTimeout = 3s;
/// In a larger cluster, snapshots are announced only to the nodes with replicas of the keyspace.
constexpr std::size_t kToldCoordinatorsMax = 32;
/// A leader reports an old reader for 5 s.
constexpr Duration kOldestTimeInterval = 2s;

/// A request that only exchanges clocks with the leader of the span.
txn::Request ClockAdvanceOf(txn::Span span, HybridTime now) {
  txn::Request request;
  request.set_clock(now.value);
  request.mutable_refresh()->set_purpose(txn::Refresh::ADVANCE);
  *request.mutable_refresh()->mutable_span() = std::move(span);
  return request;
}
}  // namespace

SnapshotClock::SnapshotClock(Transactions& owner, std::string keyspace)
    : owner_(owner),
      host_(owner.host_),
      keyspace_(std::move(keyspace)),
      responded_(host_.world.executor()) {}

Result<std::shared_ptr<const ClockQuorums>> SnapshotClock::Quorums() {
  placement::ClusterMapPtr map = host_.control.map();
  const bool asks_nodes = host_.world.Now() >= asks_leaders_until_;
  if (map == map_ && asks_nodes == asks_nodes_) return quorums_;
  COT_ASSIGN(auto routes, owner_.RoutesOf(keyspace_));
  map_ = std::move(map);
  asks_nodes_ = asks_nodes;
  quorums_ = std::make_shared<const ClockQuorums>(std::move(routes), asks_nodes_);
  for (auto& [id, source] : sources_) source.listed = source.distant = false;
  std::set<std::string_view> near = {placement::DataCenterOf(*map_, host_.self)};
  for (const ClockQuorums::Quorum& quorum : quorums_->all()) {
    for (const ClockSource id : quorum.sources) {
      sources_[id].listed = true;
      if (asks_nodes_) near.insert(placement::DataCenterOf(*map_, id.node));
    }
  }
  coordinators_.clear();
  if (map_->nodes.size() <= kToldCoordinatorsMax) {
    for (const auto& [id, node] : map_->nodes) {
      coordinators_.push_back({.node = id});
      Source& source = sources_[coordinators_.back()];
      source.listed = true;
      source.distant = !near.contains(placement::DataCenterOf(*map_, id));
    }
  }
  std::erase_if(sources_,
                [](const auto& one) { return !one.second.listed && !one.second.polling; });
  return quorums_;
}

// -- rounds ------------------------------------------------------------------------------

Task<Result<std::shared_ptr<txn::FixedTime>>> SnapshotClock::Take(SnapshotOptions options,
                                                                  Interrupt interrupt) {
  COT_CO_TRY(owner_.clock_.Observe(host_.clock.latest(), host_.world.WallNow()));
  HybridTime at = owner_.Tick();
  Round round;
  for (bool done = false; !done;) {
    COT_CO_ASSIGN(round, Begin(at, options));
    COT_CO_ASSIGN(done, co_await AwaitQuorums(&round, &interrupt));
  }
  std::uint64_t announcement = round.number;
  if (reported_ > at && !COT_TXN_MUTANT(kSnapshotByOwnClock)) {
    at = reported_;
    // Otherwise a node whose clock is behind would commit into the snapshot.
    if ((options.lasting || asks_nodes_) && !COT_TXN_MUTANT(kSnapshotUnannounced)) {
      COT_CO_ASSIGN(const Round second, Begin(at, options));
      announcement = second.number;
    }
  }
  if (options.lasting && round.placement == 0) co_await AwaitAll(announcement);
  auto time = std::make_shared<txn::FixedTime>(txn::FixedTime{.at = at.value});
  if (std::ranges::count(round.reached, false) == 0) co_return time;
  if (options.lasting && round.placement != 0) scope_.Spawn(BoundUncertainty(time));
  for (std::size_t n = 0; n < round.reached.size(); ++n) {
    if (!round.reached[n] && round.Asks(round.quorums->all()[n]))
      time->has_unreachable_shard = true;
  }
  time->covers = [partial = std::move(round)](const txn::Span& span) {
    return partial.quorums->Covers(partial.reached, span);
  };
  co_return time;
}

std::uint64_t SnapshotClock::Announce(HybridTime at, bool lasting) {
  const Result<Round> round = Begin(at, {.lasting = lasting});
  return round ? round->number : 0;
}

Result<SnapshotClock::Round> SnapshotClock::Begin(HybridTime at, const SnapshotOptions& options) {
  Round round{.number = ++rounds_};
  COT_ASSIGN(round.quorums, Quorums());
  if (!options.near.empty()) round.placement = round.quorums->PlacementOf(options.near);
  announced_ = std::max(announced_, at);
  host_.clock.Announce(at);
  if (options.lasting) {
    last_snapshot_ = std::max(last_snapshot_, at);
    host_.clock.NoteSnapshot(keyspace_, at);
  }
  for (const ClockQuorums::Quorum& quorum : round.quorums->all()) {
    if (!round.Asks(quorum)) continue;
    for (const ClockSource id : quorum.sources) Want(id);
  }
  if (options.lasting && round.placement == 0) {
    for (const ClockSource id : coordinators_) Want(id);
  }
  return round;
}

std::optional<bool> SnapshotClock::IsReached(const ClockQuorums::Quorum& quorum,
                                             std::uint64_t round) const {
  std::size_t answered = 0;
  std::size_t awaited = 0;
  for (const ClockSource id : quorum.sources) {
    const auto found = sources_.find(id);
    if (found == sources_.end()) continue;
    const Source& source = found->second;
    if (source.answered >= round) {
      ++answered;
    } else if (source.polling && !source.unreachable) {
      ++awaited;
    }
  }
  if (answered >= quorum.needed) return true;
  return awaited > 0 ? std::nullopt : std::optional(false);
}

Task<Result<bool>> SnapshotClock::AwaitQuorums(Round* round, const Interrupt* interrupt) {
  for (const ClockQuorums::Quorum& quorum : round->quorums->all()) {
    std::optional<bool> reached = round->Asks(quorum) ? IsReached(quorum, round->number) : false;
    for (; !reached.has_value(); reached = IsReached(quorum, round->number)) {
      COT_CO_TRY((*interrupt)());
      (void)co_await responded_.WaitUntil(host_.world.Now() + kClockInterruptPoll);
    }
    round->reached.push_back(*reached);
  }
  if (std::ranges::count(round->reached, true) == 0) {
    // A leader may have its majority all the same, as when only a joining replica is down.
    asks_leaders_until_ = host_.world.Now() + kLeadersAskedFor;
    COT_CO_TRY((*interrupt)());
    co_await runtime::Sleep(host_.world.executor(), kClockInterruptPoll);
    co_return false;
  }
  if (reported_map_ > std::max(map_->version, missed_map_)) co_await AwaitReportedMap();
  COT_CO_ASSIGN(const auto newest, Quorums());
  if (newest == round->quorums || newest->all() == round->quorums->all()) co_return true;
  COT_CO_TRY((*interrupt)());
  co_return false;
}

Task<void> SnapshotClock::AwaitReportedMap() {
  const Instant deadline = host_.world.Now() + kClockRequestTimeout;
  for (const std::uint64_t version = reported_map_; host_.control.map()->version < version;) {
    const bool changed = co_await host_.control.changed().WaitUntil(deadline);
    if (changed) continue;
    missed_map_ = version;
    break;
  }
}

Task<void> SnapshotClock::AwaitAll(std::uint64_t round) {
  for (auto next = sources_.begin(); next != sources_.end();) {
    const ClockSource id = next->first;
    const Source& source = next->second;
    const Instant deadline = source.sent_at + kClockStragglerTimeout;
    if (source.answered >= round || source.wanted < round || source.failing_since ||
        source.distant || host_.world.Now() >= deadline) {
      ++next;
      continue;
    }
    (void)co_await responded_.WaitUntil(deadline);
    next = sources_.lower_bound(id);
  }
}

bool SnapshotClock::HasReachedMajorities(std::uint64_t round,
                                         const std::vector<txn::Span>& spans) const {
  if (quorums_ == nullptr) return false;  // the keyspace was dropped, and this clock is a new one
  const auto is_silent = [this, round](ClockSource id) {
    const auto found = sources_.find(id);
    return found == sources_.end() || found->second.answered < round;
  };
  std::vector<bool> reached;
  reached.reserve(quorums_->all().size());
  for (const ClockQuorums::Quorum& quorum : quorums_->all()) {
    const auto silent = std::ranges::count_if(quorum.sources, is_silent);
    reached.push_back(std::cmp_less(silent, quorum.needed));
  }
  return std::ranges::all_of(
      spans, [&](const txn::Span& span) { return quorums_->Covers(reached, span); });
}

Task<void> SnapshotClock::BoundUncertainty(std::shared_ptr<txn::FixedTime> time) {
  const Instant deadline = host_.world.Now() + kUncertaintyBoundTimeout;
  const Interrupt interrupt = [this, deadline]() -> Status {
    if (host_.world.Now() < deadline) return Ok();
    return Fail(ErrorCode::kTimedOut);
  };
  Result<Round> round = Begin(HybridTime(time->at), {.lasting = true});
  if (!round) co_return;
  const Result<bool> done = co_await AwaitQuorums(&*round, &interrupt);
  if (done.value_or(false) && std::ranges::count(round->reached, false) == 0)
    time->uncertain_upto = std::max(time->at, reported_.value);
}

// -- requests ----------------------------------------------------------------------------

void SnapshotClock::Want(ClockSource id) {
  Source& source = sources_[id];
  source.wanted = rounds_;
  if (id.node == host_.self) {
    source.answered = rounds_;
    reported_ = std::max(reported_, host_.clock.latest());
  } else if (!std::exchange(source.polling, true)) {
    scope_.Spawn(Poll(id));
  }
}

// It goes on until the source responds, so that one which has come back is waited for again.
Task<void> SnapshotClock::Poll(ClockSource id) {
  runtime::World& world = host_.world;
  Source& source = sources_[id];
  source.sent_at = world.Now();
  co_await runtime::Yield(world.executor());  // this iteration's other callers share the request
  resilience::Backoff backoff(resilience::kPeerRetry);
  while (source.answered < source.wanted && Quorums() && source.listed) {
    const std::uint64_t round = rounds_;
    source.sent_at = world.Now();
    const Result<txn::Reply> reply = co_await Ask(id);
    if (reply) {
      reported_ = std::max(reported_, HybridTime(reply->clock()));
      reported_map_ = std::max(reported_map_, reply->map());
      source.answered = round;
      source.failing_since.reset();
      backoff.Reset();
    } else if (!source.failing_since) {
      source.failing_since = world.Now();
    }
    const Duration timeout = id.node == NodeId() ? kLeaderUnreachableAfter : kClockUnreachableAfter;
    source.unreachable = !reply && world.Now() >= *source.failing_since + timeout;
    responded_.NotifyAll();
    if (!reply) co_await runtime::Sleep(world.executor(), backoff.Next());
  }
  source.polling = false;
  responded_.NotifyAll();
}

Task<Result<txn::Reply>> SnapshotClock::Ask(ClockSource id) {
  const Instant deadline = host_.world.Now() + kClockRequestTimeout;
  if (id.node == NodeId()) {
    txn::Request advance = ClockAdvanceOf(quorums_->routes().SpanOf(id.shard), announced_);
    co_return co_await owner_.AskLeader(id.shard, std::move(advance), deadline);
  }
  txn::ClockExchange request;
  request.set_clock(announced_.value);
  request.set_keyspace(keyspace_);
  request.set_last_snapshot(last_snapshot_.value);
  owner_.counters_.CountClockExchange();
  COT_CO_ASSIGN(const std::string body,
                co_await host_.shards.CallNode(id.node, kNodeClocks, Method::kRange,
                                               request.SerializeAsString(), deadline));
  txn::Reply reply;
  if (!reply.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "a node's clock");
  co_return reply;
}

// -- history -----------------------------------------------------------------------------

void SnapshotClock::HoldHistory(const std::shared_ptr<const txn::FixedTime>& time) {
  const bool is_first = held_.empty();
  while (!held_.empty() && held_.back().expired()) held_.pop_back();
  held_.push_back(time);
  if (is_first) scope_.Spawn(ReportOldestTime());
}

bool SnapshotClock::HasOpenSnapshot(HybridTime at) const {
  return std::ranges::any_of(
      held_, [at](const auto& time) { return !time.expired() && time.lock()->at >= at.value; });
}

Task<bool> SnapshotClock::MayHaveOpenSnapshot(HybridTime at) {
  if (HasOpenSnapshot(at) || !Quorums() || coordinators_.empty()) co_return true;
  const std::vector<ClockSource> nodes = coordinators_;
  bool may_have = std::ranges::any_of(nodes, [this](ClockSource id) {
    return sources_[id].failing_since ||
           placement::DataCenterOf(*map_, id.node) != placement::DataCenterOf(*map_, host_.self);
  });
  if (may_have) co_return true;
  const auto ask = [&](std::size_t n) { return AskForOpenSnapshot(nodes[n].node, at, &may_have); };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), nodes.size(), nodes.size(), &ask);
  co_return may_have;
}

Task<void> SnapshotClock::AskForOpenSnapshot(NodeId node, HybridTime at, bool* may_have) {
  txn::Request request;
  request.mutable_waits()->set_keyspace(keyspace_);
  request.mutable_waits()->set_exported_at(at.value);
  const auto reply = co_await owner_.AskCoordinator(node, std::move(request),
                                                    host_.world.Now() + kClockRequestTimeout);
  const bool responded = reply && reply->state() != txn::ABORTED;
  if (!responded || reply->at() != 0) *may_have = true;
  if (responded) co_return;
  // A poll marks it as failing until it is back, so that later commits do not wait for it.
  ++rounds_;
  Want({.node = node});
}

// A leader that hears of an old reader has the history of the whole keyspace held.
Task<void> SnapshotClock::ReportOldestTime() {
  for (std::size_t turn = 0;; ++turn) {
    const HybridTime old = owner_.Tick();
    co_await runtime::Sleep(host_.world.executor(), kOldestTimeInterval);
    std::erase_if(held_, [](const auto& time) { return time.expired(); });
    if (held_.empty()) co_return;
    std::uint64_t oldest = old.value;
    for (const auto& time : held_) oldest = std::min(oldest, time.lock()->at);
    // The oldest may have lost its history during an outage, and then leaders ignore it.
    if (turn % 2 == 1) oldest = held_[turn / 2 % held_.size()].lock()->at;
    if (oldest >= old.value || !Quorums()) continue;
    const ShardId shard = quorums_->routes().first_shard();
    txn::Request request = ClockAdvanceOf(quorums_->routes().SpanOf(shard), old);
    request.mutable_refresh()->set_after(oldest);
    // If it fails, the next one comes long before the history ends.
    (void)co_await host_.shards.Call(shard, std::move(request),
                                     {.deadline = host_.world.Now() + kClockRequestTimeout});
  }
}

}  // namespace coterie::node
