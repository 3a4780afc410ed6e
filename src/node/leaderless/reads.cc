#include <algorithm>
#include <map>
#include <memory>

#include "node/leaderless/state.h"

// Reading at R > 1: blocking read repair, and digests of all replicas.
namespace coterie::node {

using leaderless::KeyCell;

namespace {
constexpr Duration kEpochPatience = 2s;
constexpr Duration kEpochLook = 5ms;
constexpr Duration kSplitLook = 25ms;
constexpr Duration kPullPoll = 1ms;

/// Whether the history has every mutation of `mine` that `theirs` lacks.
bool HoldsDifference(const leaderless::History& history, ShardId shard, const VersionVector& mine,
                     const VersionVector& theirs) {
  return std::ranges::all_of(mine.entries(), [&](const auto& entry) {
    const auto& [actor, counter] = entry;
    if (counter <= theirs.Get(actor)) return true;
    if (!history.Holds(shard, actor, theirs.Get(actor))) return false;
    // The history ends early if the rest came as cells.
    bool has_last = false;
    history.Visit(shard, actor, counter - 1, [&](std::uint64_t, std::string_view) {
      has_last = true;
      return false;
    });
    return has_last;
  });
}
}  // namespace

std::vector<NodeId> LeaderlessReplicas::State::Others(const Slot& slot) const {
  std::vector<NodeId> others;
  for (const Remote& remote : slot.others) {
    if (remote.phase == placement::Phase::kActive) others.push_back(remote.node);
  }
  std::ranges::sort(others, {}, [&](NodeId n) { return std::pair(host.detector.Cost(n), n); });
  return others;
}

struct LeaderlessReplicas::State::Refreshing {
  Refreshing(runtime::Executor& executor, AgreeWith with)
      : agree(std::move(with)), changed(executor) {}
  const AgreeWith agree;
  std::vector<NodeId> agreed;
  std::map<NodeId, int> pending;  ///< questions, of those who were asked
  bool stale = false;             ///< one of them is in a later epoch
  runtime::Notification changed;

  bool HasAgreed(NodeId node) const { return std::ranges::find(agreed, node) != agreed.end(); }
  /// Asked, and neither agreed nor about to answer.
  std::size_t failed() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        pending, [&](const auto& each) { return each.second == 0 && !HasAgreed(each.first); }));
  }
};

/// Asks the best R - 1 others; one more whenever none of them has answered for a while, or one has
/// failed. When all were asked, those who have not answered are asked again: what was sent to one
/// that has come back since is lost.
Task<Result<std::vector<NodeId>>> LeaderlessReplicas::State::AskQuorum(ShardId id,
                                                                       leaderless::Quorum quorum,
                                                                       AgreeWith agree,
                                                                       Instant deadline) {
  Slot* slot = Find(id);
  if (slot == nullptr || !slot->active())
    co_return coterie::Fail(ErrorCode::kNotReplica, "the shard is not active here");
  COT_CO_TRY(slot->CheckQuorumSize(quorum.replicas));
  const std::uint32_t need =
      std::max(quorum.replicas, 1u) - (slot->acks.IsIn(quorum, host.self) ? 1 : 0);
  std::vector<NodeId> others = Others(*slot);
  std::erase_if(others, [&](NodeId node) { return !slot->acks.IsIn(quorum, node); });
  if (others.size() < need)
    co_return coterie::Fail(ErrorCode::kTooFewReplicas, "R is more than the active replicas");
  const Epoch epoch = slot->epoch;
  Refreshing reading(world.executor(), std::move(agree));
  runtime::Scope asking;  // ends before what it refers to
  const runtime::TraceContext trace = runtime::TraceContextOf(co_await runtime::CurrentWaits());
  const auto ask = [&](NodeId node) {
    asking.Spawn(runtime::Traced(trace, RefreshFrom(&reading, node)));
  };
  std::size_t asked = 0;
  Instant again = world.Now() + options.read_again;
  while (reading.agreed.size() < need) {
    while (asked < others.size() && asked < need + reading.failed()) ask(others[asked++]);
    if (reading.agreed.size() >= need) break;
    if (others.size() - reading.failed() < need) {
      // The cluster map that they have is on its way here, and says who is to be asked.
      const Instant until = std::min(deadline, world.Now() + kEpochPatience);
      while (reading.stale && world.Now() < until && Find(id) != nullptr &&
             Find(id)->epoch == epoch)
        co_await runtime::Sleep(world.executor(), kEpochLook);
      if (reading.stale && Find(id) != nullptr && Find(id)->epoch != epoch)
        co_return co_await AskQuorum(id, quorum, reading.agree, deadline);
      // The others may not have seen yet that the shard was split.
      if (Find(id) != nullptr &&
          world.Now() < std::min(deadline, Find(id)->split_at + kEpochPatience)) {
        co_await runtime::Sleep(world.executor(), kSplitLook);
        co_return co_await AskQuorum(id, quorum, reading.agree, deadline);
      }
      co_return coterie::Fail(ErrorCode::kTooFewReplicas, "too few of the others answered");
    }
    if (world.Now() >= deadline) co_return coterie::Fail(ErrorCode::kTimedOut);
    const Instant late = std::min(deadline, world.Now() + options.read_late);
    const bool in_time = co_await reading.changed.WaitUntil(late);
    if (in_time) continue;
    if (asked < others.size()) {
      for (std::size_t i = 0; i < asked; ++i) {
        if (!reading.HasAgreed(others[i])) host.detector.OnLate(others[i]);
      }
      ask(others[asked++]);
    } else if (world.Now() >= again) {
      again = world.Now() + options.read_again;
      for (const NodeId node : others) {
        if (!reading.HasAgreed(node)) ask(node);
      }
    }
  }
  co_return std::move(reading.agreed);
}

Task<Status> LeaderlessReplicas::State::Refresh(ShardId id, std::string key, std::uint32_t read,
                                                Instant deadline) {
  bool received = false;
  const auto agree = [&](NodeId node) { return Agree(id, key, node, &received, deadline); };
  COT_CO_ASSIGN(const std::vector<NodeId> agreed, co_await AskQuorum(id, {read}, agree, deadline));
  if (read < 3 || !received) co_return Ok();
  // What one of them had, the others that agreed before it came may lack.
  for (const NodeId node : agreed) COT_CO_TRY(co_await agree(node));
  co_return Ok();
}

Task<void> LeaderlessReplicas::State::RefreshFrom(Refreshing* reading, NodeId node) {
  ++reading->pending[node];
  const Status agreed = co_await reading->agree(node);
  --reading->pending[node];
  reading->stale = reading->stale || (!agreed && agreed.error().code == ErrorCode::kStaleEpoch);
  if (agreed && !reading->HasAgreed(node)) reading->agreed.push_back(node);
  reading->changed.NotifyAll();
}

/// Afterwards both have of the object what either had. In most cases the vectors say so: nothing
/// that one has applied and the other not is about the object. Otherwise they exchange mutations
/// before cells, because the cells of one object may be only a part of a write to several.
Task<Status> LeaderlessReplicas::State::Agree(ShardId id, std::string key, NodeId node,
                                              bool* received, Instant deadline) {
  Slot* slot = Find(id);
  if (slot == nullptr) co_return coterie::Fail(ErrorCode::kNotReplica);
  const VersionVector mine = slot->tracker.applied();
  COT_CO_ASSIGN(
      const std::string bytes,
      co_await Ask(node, leaderless::ObjectRequest{id, slot->epoch, key, mine}, deadline));
  const auto reply = leaderless::DecodeObjectReply(bytes);
  if (!reply) co_return coterie::Fail(ErrorCode::kMalformed, "an answer of an object");
  slot = Find(id);
  if (slot == nullptr) co_return coterie::Fail(ErrorCode::kNotReplica);
  if (reply->large || !reply->cells.empty()) {
    COT_CO_TRY(co_await PullForRead(id, node, reply->applied, deadline));
    slot = Find(id);
    if (slot == nullptr) co_return coterie::Fail(ErrorCode::kNotReplica);
  }
  std::map<std::string_view, std::string_view> theirs;
  for (const KeyCell& cell : reply->cells) {
    theirs.emplace(cell.key, cell.cell);
    if (!JoinCell(*slot, cell)) co_return coterie::Fail(ErrorCode::kMalformed, "a cell");
    *received = true;
  }
  // What this replica had when it asked, and it alone: a reader will be shown it.
  const bool touched = Touched(*slot, reply->applied, key);
  if (!touched && !reply->large) co_return Ok();
  COT_CO_ASSIGN(ObjectCells object, CellsOfObject(id, key));
  if (reply->large || object.large) {
    if (touched) (void)co_await SpreadForRead(id, node, reply->applied, deadline);
    auto [first, last] = cells::Store::CellsOf(key);
    co_return co_await Reconcile(id, node, {std::move(first), std::move(last)}, true, nullptr,
                                 deadline);
  }
  std::erase_if(object.cells, [&](const KeyCell& cell) {
    const auto other = theirs.find(cell.key);
    return other != theirs.end() && other->second == cell.cell;
  });
  if (object.cells.empty()) co_return Ok();
  const bool spread = co_await SpreadForRead(id, node, reply->applied, deadline);
  if (spread) co_return Ok();
  co_return co_await Give(id, node, std::move(object.cells), deadline);
}

Task<Status> LeaderlessReplicas::State::PullForRead(ShardId id, NodeId node, VersionVector theirs,
                                                    Instant deadline) {
  Slot* slot = Find(id);
  if (slot->tracker.applied().Covers(theirs)) co_return Ok();
  std::shared_ptr<Slot::ReadPull>& shared = slot->read_pulls[node];
  if (shared == nullptr) shared = std::make_shared<Slot::ReadPull>();
  const std::shared_ptr<Slot::ReadPull> pull = shared;
  // A pull that is already running may have asked before the other replica had `theirs`.
  const std::uint64_t enough = pull->finished + (pull->running ? 2 : 1);
  while (pull->running) {
    if (world.Now() >= deadline) co_return coterie::Fail(ErrorCode::kTimedOut);
    co_await runtime::Sleep(world.executor(), kPullPoll);
    slot = Find(id);
    if (slot == nullptr || pull->finished >= enough || slot->tracker.applied().Covers(theirs))
      co_return Ok();
  }
  pull->running = true;
  struct Running {  // ends also when the read is cancelled
    Slot::ReadPull& pull;
    ~Running() { pull.running = false; }
  } const running{*pull};
  COT_CO_TRY(co_await PullDots(id, node, nullptr));
  ++pull->finished;
  co_return Ok();
}

Task<bool> LeaderlessReplicas::State::SpreadForRead(ShardId id, NodeId node, VersionVector theirs,
                                                    Instant deadline) {
  const Slot& slot = *Find(id);
  const VersionVector& mine = slot.tracker.applied();
  if (theirs.Covers(mine) || !HoldsDifference(history, id, mine, theirs)) co_return false;
  const bool only_mutations = !slot.unsure && mine.Covers(slot.joined);
  leaderless::CoverRequest cover{id, slot.epoch, mine};
  // The cells get the other half of the time, in case that replica cannot take mutations now.
  const Instant until = deadline - ((deadline - world.Now()) / 2);
  const Result<std::string> covered = co_await Ask(node, std::move(cover), until);
  co_return covered.has_value() && only_mutations;
}

Task<Result<std::vector<ShardDigest>>> LeaderlessReplicas::State::Digests(Where where,
                                                                          Instant deadline) {
  std::vector<ShardDigest> all;
  for (auto& [node, of] : where) {
    // Each lane of a node answers for its own shards: the one that has the first.
    for (std::vector<ShardId> rest = std::move(of); !rest.empty();) {
      const ShardId one = rest.front();
      const bool here = node == host.self && (!host.takes || Find(one) != nullptr);
      leaderless::DigestsRequest request{rest};
      Result<std::string> bytes = std::string();
      if (here) {
        bytes = AnswerDigests(request);
      } else {
        bytes = co_await Ask(node, std::move(request), deadline);
      }
      if (!bytes) break;  // a node that cannot be asked is missing in the answer
      const auto reply = leaderless::DecodeDigestsReply(*bytes);
      if (!reply) break;
      for (const auto& digest : reply->digests) {
        all.push_back({digest.shard, node, digest.digest, digest.applied});
        std::erase(rest, digest.shard);
      }
      std::erase(rest, one);
    }
  }
  std::ranges::sort(all, {}, [](const ShardDigest& of) { return std::pair(of.shard, of.node); });
  co_return all;
}

}  // namespace coterie::node
