// How a transaction fixes, exports and imports its snapshot, and how its commit respects those of
// others (txn/README.md, "Snapshots").

#include <algorithm>
#include <utility>

#include "node/host/node_clock.h"
#include "runtime/span.h"
#include "service/txn/session.h"
#include "service/txn/snapshot_clock.h"
#include "txn/two_steps.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr std::size_t kExportedSnapshotsMax = 1000;
constexpr Duration kExporterTimeout = 1s;
/// Longer than the skew of healthy clocks, so that all have then passed the time of a commit.
constexpr Duration kUnannouncedCommitWait = 1s;
}  // namespace

std::shared_ptr<SnapshotClock> Transactions::SnapshotClockOf(const std::string& keyspace) {
  if (const auto known = snapshot_clocks_.find(keyspace); known != snapshot_clocks_.end())
    return known->second;
  const placement::ClusterMapPtr map = host_.control.map();
  std::erase_if(snapshot_clocks_, [&](const auto& one) { return map->Find(one.first) == nullptr; });
  return snapshot_clocks_[keyspace] = std::make_shared<SnapshotClock>(*this, keyspace);
}

Task<Status> Session::FixSnapshot(SnapshotOptions options) {
  COT_CO_TRY(Usable());
  if (has_snapshot()) co_return Ok();
  // It has become read-only after its first reads, which may have changed since.
  if (options.lasting && serializable() && core_.read_bytes() != 0) co_return Ok();
  runtime::World& world = owner_.host_.world;
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span traced(world.executor(), waits, "txn snapshot");
  // An idle transaction at read committed still refers to the time of its last statement.
  const bool holds = options.lasting || core_.isolation() != txn::Isolation::kReadCommitted;
  SnapshotClock::Interrupt interrupt = [this, began = world.Now()]() -> Status {
    if (watcher_ != nullptr) {
      if (std::optional<Error> stop = watcher_->Poll(began).stop) return std::unexpected(*stop);
    }
    if (owner_.host_.world.Now() < deadline_) return Ok();
    return Fail(ErrorCode::kTimedOut, "no shard has a reachable quorum");
  };
  const std::shared_ptr<SnapshotClock> clock = owner_.SnapshotClockOf(keyspace_);
  COT_CO_TRY(owner_.clock_.Observe(core_.at(), world.WallNow()));
  COT_CO_ASSIGN(const auto time, co_await clock->Take(std::move(options), std::move(interrupt)));
  COT_CO_TRY(Usable());
  COT_CO_TRY(owner_.clock_.Observe(clock::HybridTime(time->at), world.WallNow()));
  if (holds) clock->HoldHistory(time);
  core_.FixTime(time);
  co_return co_await Drive(/*watched=*/false);  // a cancelled refresh would leave an earlier time
}

Task<Status> Session::FixSnapshotBefore(const std::string& key) {
  return FixSnapshot({.lasting = core_.isolation() != txn::Isolation::kReadCommitted,
                      .near = snapshot_on_demand_ == SnapshotOnDemand::kNearKey ? key : ""});
}

// -- exported snapshots ------------------------------------------------------------------

Task<Result<ExportedSnapshot>> Session::ExportSnapshot() {
  if (reads_the_past_) co_return Fail(ErrorCode::kUnimplemented, "exporting a historical read");
  if (exported_.size() == kExportedSnapshotsMax) {
    co_return Fail(ErrorCode::kTooManyOperations, "A transaction may export at most " +
                                                      std::to_string(kExportedSnapshotsMax) +
                                                      " snapshots.");
  }
  COT_CO_TRY(co_await FixSnapshot({}));
  if (core_.fixed_time()->covers)
    co_return Fail(ErrorCode::kTooFewReplicas, "The snapshot was taken without some shards.");
  const clock::HybridTime at = core_.at();
  const std::shared_ptr<SnapshotClock> clock = owner_.SnapshotClockOf(keyspace_);
  clock->HoldHistory(exported_[at.value] =
                         std::make_shared<txn::FixedTime>(txn::FixedTime{.at = at.value}));
  co_await clock->AwaitAll(clock->Announce(at, /*lasting=*/true));
  co_return ExportedSnapshot{.at = at, .node = owner_.host_.self, .transaction = id_.number()};
}

txn::Reply Session::ConfirmExport(const txn::Waits& ask) const {
  txn::Reply reply;
  if (Usable() && ask.keyspace() == keyspace_ && exported_.contains(ask.exported_at()))
    reply.set_at(ask.exported_at());
  return reply;
}

// The exporter confirms the time, or a client could name any time in the past or the future.
Task<Status> Session::ImportSnapshot(ExportedSnapshot snapshot) {
  runtime::World& world = owner_.host_.world;
  const placement::ClusterMapPtr map = owner_.host_.control.map();
  if (reads_the_past_) co_return Fail(ErrorCode::kUnimplemented, "importing in a historical read");
  if (snapshot.at == clock::HybridTime() || !map->nodes.contains(snapshot.node))
    co_return Fail(ErrorCode::kInvalidArgument, "no such snapshot");
  txn::Request request;
  request.mutable_waits()->mutable_owner()->mutable_id()->set_number(snapshot.transaction);
  request.mutable_waits()->set_keyspace(keyspace_);
  request.mutable_waits()->set_exported_at(snapshot.at.value);
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    auto reply =
        co_await owner_.AskCoordinator(snapshot.node, request, world.Now() + kExporterTimeout);
    if (reply && reply->at() == snapshot.at.value) break;
    if (reply) co_return Fail(ErrorCode::kInvalidArgument, "no such snapshot");
    if (world.Now() >= deadline_) co_return Fail(ErrorCode::kTimedOut, "the exporter is silent");
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
  COT_CO_TRY(Usable());
  COT_CO_TRY(owner_.clock_.Observe(snapshot.at, world.WallNow()));
  const auto time = std::make_shared<txn::FixedTime>(txn::FixedTime{.at = snapshot.at.value});
  owner_.SnapshotClockOf(keyspace_)->HoldHistory(time);
  core_.FixTime(time);
  co_return co_await Drive();
}

// -- commits -----------------------------------------------------------------------------

// Other transactions commit at the present time anyway.
Task<Status> Session::CommitAfterSnapshots() {
  if (serializable() && at() != clock::HybridTime() && !writes().empty() && !core_.streams()) {
    const clock::HybridTime snapshot = owner_.host_.clock.LastSnapshotOf(keyspace_);
    if (snapshot >= at()) {
      const std::shared_ptr<SnapshotClock> clock = owner_.SnapshotClockOf(keyspace_);
      const bool is_open = co_await clock->MayHaveOpenSnapshot(at());
      if (is_open) COT_CO_TRY(co_await AdvanceTo(snapshot + 1));
    }
  }
  co_return co_await Commit();
}

// A snapshot of one placement asks only its nodes, and they may not have the record. The same
// holds during an outage, when the versions of a streamed commit do not show that it may be
// earlier.
void Session::AnnounceCommitTime(const txn::Request& request) {
  // Before it is recorded, a streamed commit advances the clock of each shard with its intents.
  if (request.refresh().purpose() == txn::Refresh::ADVANCE)
    commit_spans_.push_back(request.refresh().span());
  const txn::Owner& owner =
      request.has_commit() ? request.commit().owner() : request.write().owner();
  const bool decides =
      request.has_commit() || (request.write().staged_at() != 0 && txn::IsPrepared(owner));
  if (!decides || core_.fate() != txn::Fate::kOpen || !txn::IsSame(owner.id(), id_)) return;
  const std::shared_ptr<SnapshotClock> clock = owner_.SnapshotClockOf(keyspace_);
  const auto quorums = clock->Quorums();
  if (!quorums) return;
  const bool may_be_missed = core_.streams() && (*quorums)->all().size() > 1;
  if (!may_be_missed && !(*quorums)->has_placements()) return;
  const std::size_t of_record = (*quorums)->PlacementOf(owner.anchor());
  for (auto write = writes().begin(); write != writes().end();) {
    const std::size_t placement = (*quorums)->PlacementOf(write->first);
    const std::string end = (*quorums)->routes().EndOf(write->first);
    if (placement != 0 && placement != of_record) {
      txn::Span& span = commit_spans_.emplace_back();
      span.set_begin(write->first);
      span.set_end(end);
    }
    write = end.empty() ? writes().end() : writes().lower_bound(end);
  }
  if (!commit_spans_.empty()) commit_round_ = clock->Announce(owner_.Tick(), /*lasting=*/false);
}

Task<void> Session::AwaitCommitRound() {
  const std::shared_ptr<SnapshotClock> clock = owner_.SnapshotClockOf(keyspace_);
  co_await clock->AwaitAll(commit_round_);
  if (core_.fate() != txn::Fate::kCommitted) co_return;
  if (!clock->HasReachedMajorities(commit_round_, commit_spans_))
    co_await runtime::Sleep(owner_.host_.world.executor(), kUnannouncedCommitWait);
}

}  // namespace coterie::node
