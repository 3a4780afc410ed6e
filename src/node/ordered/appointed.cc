// A replica whose leader the cluster map names (node/kind/appointed.h): what it is told, the lease
// by which it answers, and how it lets go of what no successor had.

#include <algorithm>

#include "base/assert.h"
#include "consensus/raft/configuration.h"
#include "node/host/mutants.h"
#include "node/ordered/raft_replica.h"
#include "node/ordered/snapshot_transfer.h"

namespace coterie::node {

namespace {
constexpr Duration kCutOffAfter = 1s;  // without a lease
constexpr Duration kLook = 1ms;

raft::Counted CountedOf(const AppointedReplica::Quorum& quorum) {
  return {quorum.members, quorum.needed};
}
}  // namespace

void RaftReplica::CheckLease() {
  if (options_.raft.appointed) core_.SetLeased(world_.BootNow() < lease_until_);
}

bool RaftReplica::IsCutOff() const {
  return options_.raft.appointed && leading() && world_.BootNow() >= lease_until_ + kCutOffAfter;
}

AppointedReplica::State RaftReplica::state() const {
  const bool follows = core_.role() == raft::Role::kFollower;
  const bool quiet = writes_.empty() && written_.empty() && !core_.HasOutput();
  return {
      .epoch = core_.term(),
      .leader = damaged_ ? NodeId() : core_.leader(),
      .leads = !follows && !damaged_,
      .spent = damaged_ || core_.recovering() || (follows && core_.vote() == options_.raft.self),
      .settled = quiet && !frozen_ && !core_.recovering(),
      .idle = core_.quiesced(),
      .heir = core_.heir(),
      .last = core_.last_index(),
      .last_epoch = *core_.TermAt(core_.last_index()),
      .commit = core_.commit_index(),
      .begun = core_.first_index()};
}

void RaftReplica::Appoint(Term epoch, NodeId leader) {
  if (frozen_) return;
  if (epoch > core_.term() || leader == options_.raft.self) lease_until_ = world_.BootNow();
  core_.Appoint(epoch, leader, world_.Now());
  Schedule();
}

void RaftReplica::SetQuorums(const std::vector<Quorum>& all) {
  std::vector<raft::Counted> counted;
  for (const Quorum& quorum : all) counted.push_back(CountedOf(quorum));
  if (frozen_ || counted == quorums_) return;
  quorums_ = counted;
  CheckLease();
  core_.SetCounted(std::move(counted));
  Schedule();
}

bool RaftReplica::AwaitsOthers() const {
  return !leading() || quorums_.empty() ||
         std::ranges::any_of(quorums_, [](const raft::Counted& of) { return of.needed > 1; });
}

LogIndex RaftReplica::AgreedBy(const Quorum& quorum) const {
  return core_.AgreedBy(CountedOf(quorum));
}

void RaftReplica::SetLease(Instant until) {
  if (frozen_) return;
  lease_until_ = std::max(lease_until_, until);
  CheckLease();
  Schedule();
}

std::vector<AppointedReplica::Copy> RaftReplica::copies() const {
  std::vector<Copy> all;
  for (const NodeId node : raft::MembersOf(core_.configuration())) {
    const Instant heard = core_.HeardFrom(node);
    if (node == options_.raft.self) continue;
    all.push_back({.node = node,
                   .silent_for = heard == Instant::min() ? Duration::max() : world_.Now() - heard,
                   .match = core_.MatchIndex(node),
                   .replicating = core_.IsReplicating(node)});
  }
  return all;
}

void RaftReplica::SetRelays(const std::map<NodeId, NodeId>& relays) {
  if (frozen_) return;
  core_.SetRelays(relays);
  if (core_.HasOutput()) Schedule();
}

runtime::Task<Status> RaftReplica::Rewind(LogIndex last, Keep keep) {
  std::vector<Dropped> dropped;
  const LogIndex first = std::max(last, core_.compacted_index()) + 1;
  for (LogIndex i = first; i <= core_.last_index(); ++i) {
    const raft::EntryPtr entry = core_.EntryAt(i);
    if (entry->kind != raft::EntryKind::kCommand) continue;
    const auto split = Split(entry->payload);
    COT_ASSERT(split.has_value());
    dropped.push_back({entry->term, entry->index, std::string(split->command)});
  }
  COT_CO_TRY(co_await keep(std::move(dropped)));
  if (frozen_ || core_.leader() != NodeId()) co_return Ok();  // to be looked at anew
  if (last >= core_.commit_index() && last >= machine_.applied()) {
    // On disk it stays until the next entry takes its place: a restart drops it once more.
    core_.Truncate(last);
    Schedule();
    co_return Ok();
  }
  Status begun = co_await BeginAnew(core_.configuration());
  if (!begun) OnDamage(begun.error());
  co_return begun;
}

// First the log is forgotten, then the state: a restart in between finds a state behind the end of
// its log, and begins anew as well (RaftGroup::Open).
runtime::Task<Status> RaftReplica::BeginAnew(raft::Configuration configuration) {
  frozen_ = true;
  while (!writes_.empty() || snapshots_->busy()) {
    co_await runtime::Sleep(world_.executor(), kLook);
  }
  written_.clear();
  snapshots_->DropIncoming();
  COT_CO_ASSIGN(auto fresh, co_await home_.BeginNew());
  const std::weak_ptr<storage::Engine> before = engine_;
  auto replaced = std::exchange(engine_, std::move(fresh));
  COT_CO_TRY(machine_.Load(*engine_));
  replaced.reset();  // the state machine may have had views of it
  log_begin_ = {{}, {}, std::move(configuration)};
  hard_state_.commit = LogIndex();
  storage::WalBatch batch;
  batch.PutReset(options_.shard);
  PutHardState(batch);
  COT_CO_TRY(co_await wal_.Append(std::move(batch)));
  COT_CO_TRY(co_await home_.Commit(engine_.get()));
  core_ = raft::Raft(options_.raft,
                     {.hard_state = hard_state_, .configuration = log_begin_.configuration},
                     random_, world_.Now());
  to_apply_.clear();
  flushed_ = old_ = LogIndex();
  unflushed_bytes_ = 0;
  quorums_.clear();
  proposals_.BeginAnew();
  for (auto& [id, slot] : reads_) slot->Set(Fail(ErrorCode::kNotLeader));
  frozen_ = false;
  applied_changed_.NotifyAll();
  leadership_changed_.NotifyAll();
  world_.log().Info("raft", "shard {}: what was applied here is no longer so: it begins anew",
                    options_.shard.value);
  Schedule();
  if (before.expired()) COT_CO_TRY(co_await home_.RemoveOthers());
  co_return Ok();
}

}  // namespace coterie::node
