// What the log forgets: in memory what no member lacks, as soon as it is applied; on disk what a
// restart does not need, once the engine is durable that far. What is not applied cannot be
// forgotten, so a replica that applies slowly has its leader wait. What a member may still lack
// goes to the log archive (log_replay.h).

#include <algorithm>
#include <chrono>

#include "base/assert.h"
#include "consensus/raft/configuration.h"
#include "node/host/disk_watch.h"
#include "node/host/mutants.h"
#include "node/ordered/log_replay.h"
#include "node/ordered/raft_codec.h"
#include "node/ordered/raft_replica.h"
#include "node/ordered/snapshot_transfer.h"

namespace coterie::node {

namespace {
constexpr Duration kQuietGroupLooks = 10s;
constexpr Duration kSparseHeartbeatInterval = std::chrono::hours(1);
// Frequent checkpoints are written unasked, in steps. One that is later is made at once.
constexpr Duration kCheckpointWaitMax = 15s;
constexpr int kForgottenMax = 4096;  // entries in one turn
}  // namespace

/// A leader sends a window beyond what it was told, and no more. It is always safe to tell of fewer
/// entries than there are, and unlike silence it deposes nobody and holds up no read.
std::optional<raft::Message> RaftReplica::Understated(const raft::Message& message) const {
  const auto* reply = std::get_if<raft::AppendEntriesReply>(&message);
  if (reply == nullptr || !reply->success || !IsSwamped()) return std::nullopt;
  if (COT_NODE_MUTANT(kTakeAllEntries)) return std::nullopt;
  raft::AppendEntriesReply less = *reply;
  less.match_index = std::min(less.match_index, machine_.applied());
  return less;
}

/// Entries after it are to be sent to members that lag, as far as is known here. One that lacks
/// what is forgotten already gets it from the archive or as a whole state, and needs what follows.
LogIndex RaftReplica::LackedAfter() const {
  LogIndex after = snapshots_->OldestSent().value_or(core_.last_index());
  after = std::min(after, kept_after_.value_or(after));
  if (!leading()) return after;
  for (const NodeId member : raft::MembersOf(core_.configuration())) {
    const LogIndex match = core_.MatchIndex(member);
    if (match == LogIndex()) return core_.compacted_index();  // nobody knows yet
    if (match >= core_.compacted_index()) after = std::min(after, match);
  }
  return after;
}

/// What is applied; of an appointed group, where it may yet turn out to be lost, only what others
/// have as well: the entry is all that tells what it was.
LogIndex RaftReplica::MayForget() const {
  // A state that was taken over may be ahead of what the core has given out.
  LogIndex most = std::min(machine_.applied(), core_.emitted_index());
  if (!options_.raft.appointed) return most;
  if (!leading()) return std::min(most, core_.agreed_index());
  for (const raft::Counted& quorum : quorums_) {
    for (const NodeId member : quorum.members) most = std::min(most, core_.MatchIndex(member));
  }
  return most;
}

void RaftReplica::ForgetEntries() {
  LogMemory& all = *options_.log_memory;
  const auto count = [&] {
    if (core_.log_bytes() != log_bytes_) all.bytes += core_.log_bytes() - log_bytes_;
    log_bytes_ = core_.log_bytes();
  };
  count();
  if (log_bytes_ <= options_.log_bytes_kept && all.bytes <= all.bytes_max) return;
  const LogIndex applied = MayForget();
  const LogIndex lacked_after = std::min(applied, LackedAfter());
  const std::optional<LogIndex> archive_after = snapshots_->replay().WantedAfter();
  for (int budget = kForgottenMax; budget > 0 && core_.compacted_index() < applied; --budget) {
    const bool needless =
        core_.compacted_index() < lacked_after && log_bytes_ > options_.log_bytes_kept;
    if (!needless && all.bytes <= all.bytes_max) break;
    // A new leader inherits locks only if it can see which entry its first one follows.
    const bool begins_term = core_.compacted_term() < core_.term();
    if (leading() && begins_term && core_.compacted_index() + 1 == core_.last_index()) break;
    snapshots_->replay().Compact(core_.compacted_index() + 1, archive_after);
    count();
  }
}

/// Whether this group keeps segments of the WAL that others have long let go.
bool RaftReplica::HoldsOldSegments() const {
  const bool old = wal_.stats().bytes - old_wal_bytes_ >= options_.wal_bytes_behind_max;
  return old && log_begin_.index < core_.last_index();
}

/// Whether the disk is full, and this group keeps a part of the log there without need.
bool RaftReplica::HoldsFullDisk(LogIndex applied) const {
  constexpr std::uint64_t kOnFullDiskMax = 4u << 20;
  if (log_begin_.index >= applied || CheckDiskSpace(world_)) return false;
  return !emptied_at_ || wal_.stats().bytes - *emptied_at_ >= kOnFullDiskMax;
}

/// Rare checkpoints normally follow HoldsOldSegments alone, since a second trigger would double
/// them. On a nearly full disk they stay small, so that the last one fits in the reserve.
std::size_t RaftReplica::UnflushedBytesMax() const {
  const std::size_t usual = options_.snapshot_every_bytes;
  if (!machine_.checkpoints_rarely()) return usual;
  if (world_.conditions().Holds(ConditionKind::kDiskNearlyFull)) return usual / 4;
  // A restart reads the log into memory. A small node writes checkpoints more often anyway.
  return std::clamp(3 * options_.log_memory->bytes_max, usual, usual / 2 * 5);
}

bool RaftReplica::SnapshotDue(LogIndex applied) const {
  return applied - flushed_ >= options_.snapshot_every_entries ||
         unflushed_bytes_ >= UnflushedBytesMax() || HoldsOldSegments() || HoldsFullDisk(applied);
}

/// Where the disk's space asks for it, members that lag are not waited for.
void RaftReplica::LetSegmentsGo(LogIndex applied) {
  const LogIndex most = std::min(applied, MayForget());
  if (HoldsFullDisk(applied)) {
    core_.Compact(most);
    emptied_at_ = wal_.stats().bytes;
  }
  if (HoldsOldSegments()) {
    snapshots_->replay().Compact(std::min(most, old_), snapshots_->replay().WantedAfter());
    old_ = core_.last_index();
    old_wal_bytes_ = wal_.stats().bytes;
  }
}

void RaftReplica::UseSparseTimers() {
  sparse_ = true;
  core_.SetSparseHeartbeats(kSparseHeartbeatInterval);
}

void RaftReplica::CheckLog() {
  if (!sparse_ || frozen_) return;
  ForgetEntries();
  snapshots_->replay().Trim();
  if (SnapshotDue(machine_.applied())) applied_changed_.NotifyAll();
}

void RaftReplica::OnWalGrowth() {
  if (HoldsOldSegments()) applied_changed_.NotifyAll();
}

LogIndex RaftReplica::RequestStoredState() {
  if (machine_.checkpoints_rarely()) machine_.RequestCheckpoint();
  return machine_.applied();
}

Result<std::optional<LogIndex>> RaftReplica::PollStoredState(LogIndex requested) {
  if (frozen_ || machine_.applied() < requested) {
    return Fail(ErrorCode::kContended, "the replica has stopped, or its state is being replaced");
  }
  if (machine_.checkpoint_in_flight()) return std::nullopt;
  if (machine_.checkpoints_rarely()) {
    if (machine_.checkpointed() < requested) return std::nullopt;
    // Writing what has changed since would block the reactor, so the log supplies it if it can.
    if (machine_.checkpointed() >= core_.compacted_index()) return machine_.checkpointed();
  }
  const Status written = machine_.Checkpoint();
  if (!written) OnDamage(written.error());
  COT_TRY(written);
  return machine_.applied();
}

runtime::Task<Status> RaftReplica::AwaitCheckpoint(LogIndex index) {
  const std::shared_ptr<storage::Engine> engine = engine_;
  const Instant latest = world_.Now() + kCheckpointWaitMax;
  bool requested = false;
  while (engine == engine_ && !damaged_ && machine_.checkpointed() < index) {
    if (machine_.checkpoints_rarely() && !std::exchange(requested, true)) {
      machine_.RequestCheckpoint();
    } else if (machine_.checkpoints_rarely() || machine_.checkpoint_in_flight()) {
      co_await applied_changed_.WaitUntil(world_.Now() + kQuietGroupLooks);
    } else if (world_.Now() < latest && CheckDiskSpace(world_)) {
      co_await applied_changed_.WaitUntil(latest);
    } else {
      co_return machine_.Checkpoint();
    }
  }
  co_return Ok();
}

runtime::Task<void> RaftReplica::CompactionLoop() {
  for (;;) {
    const LogIndex applied = machine_.applied();
    if (!frozen_) ForgetEntries();  // what a member that lagged has by now
    snapshots_->replay().Trim();
    if (frozen_ || !SnapshotDue(applied)) {
      if (sparse_) {
        co_await applied_changed_.Wait();
      } else {
        co_await applied_changed_.WaitUntil(world_.Now() + kQuietGroupLooks);
      }
      continue;
    }
    LetSegmentsGo(applied);
    // What the core still has is kept on disk, too: a restart must not make members that lag take a
    // whole state. All before it is applied.
    LogBegin begin{core_.compacted_index(), core_.compacted_term(),
                   core_.ConfigurationAt(core_.compacted_index())};
    unflushed_bytes_ = 0;
    // A snapshot may replace the engine meanwhile: it must outlive its flush.
    std::shared_ptr<storage::Engine> engine = engine_;
    Status durable = co_await AwaitCheckpoint(begin.index);
    if (damaged_) co_return;
    co_await snapshots_->replay().Flush();
    if (durable && !COT_NODE_MUTANT(kCompactBeforeFlush)) durable = co_await engine->Flush();
    const bool replaced = engine != engine_;
    engine.reset();
    if (replaced) continue;
    if (!durable) co_return OnDamage(durable.error());
    flushed_ = applied;
    if (begin.index <= log_begin_.index) continue;
    log_begin_ = std::move(begin);
    storage::WalBatch batch;
    batch.PutCompaction(options_.shard, log_begin_.index, log_begin_.term);
    if (COT_NODE_MUTANT(kForgetVoteOnCompaction)) {
      batch.PutHardState(options_.shard, EncodeHardState({{}, log_begin_.configuration}));
    } else {
      PutHardState(batch);
    }
    auto written = co_await wal_.Append(std::move(batch));
    COT_ASSERT(written.has_value());
  }
}

}  // namespace coterie::node
