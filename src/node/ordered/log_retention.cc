// Which compacted entries are archived, and for how long. A leader knows what each member has. A
// follower, which may lead when a member returns, archives from the time that it cannot reach a
// member until all of them say that they have caught up.

#include <algorithm>
#include <vector>

#include "consensus/raft/configuration.h"
#include "node/host/mutants.h"
#include "node/ordered/log_replay.h"
#include "node/ordered/raft_replica.h"
#include "resilience/backoff.h"

namespace coterie::node {

void LogReplay::Enable(LogArchive& archive) {
  if (enabled()) return;
  archive_ = &archive;
  const raft::Raft& core = replica_.core_;
  archive.Attach(replica_.options_.shard, {core.compacted_index(), core.compacted_term()});
}

void LogReplay::Stop() {
  polling_.Cancel();
  if (enabled()) archive_->Drop(replica_.options_.shard);
}

void LogReplay::OnUnreachable(NodeId peer) {
  const std::vector<NodeId> members = raft::MembersOf(replica_.core_.configuration());
  if (std::ranges::binary_search(members, peer)) member_absent_ = true;
}

void LogReplay::OnSnapshotBegun() {
  const ShardId shard = replica_.options_.shard;
  if (enabled() && archive_->Overflowed(shard)) archive_->Drop(shard);
}

LogIndex LogReplay::LowestMatch() const {
  const raft::Raft& core = replica_.core_;
  LogIndex lowest = core.last_index();
  for (const NodeId member : raft::MembersOf(core.configuration())) {
    if (member != core.self()) lowest = std::min(lowest, core.MatchIndex(member));
  }
  return lowest;
}

bool LogReplay::AllConnected() const {
  const raft::Raft& core = replica_.core_;
  return std::ranges::all_of(raft::MembersOf(core.configuration()), [&](NodeId member) {
    return member == core.self() || replica_.transport_.connected(member);
  });
}

std::optional<LogIndex> LogReplay::WantedAfter() {
  if (!enabled()) return std::nullopt;
  if (!member_absent_) member_absent_ = !AllConnected();
  if (replica_.leading()) return LowestMatch();
  if (COT_NODE_MUTANT(kOnlyLeaderArchives)) return std::nullopt;
  if (!*member_absent_ && !archive_->Tracks(replica_.options_.shard)) return std::nullopt;
  const raft::Raft& core = replica_.core_;
  if (!raft::IsVoter(core.configuration(), core.self())) return std::nullopt;
  return LogIndex();
}

void LogReplay::Compact(LogIndex upto, std::optional<LogIndex> wanted_after) {
  raft::Raft& core = replica_.core_;
  for (LogIndex i = std::max(wanted_after.value_or(upto), core.compacted_index()); i < upto; ++i) {
    archive_->Add(replica_.options_.shard, *core.TermAt(i), core.EntryAt(i + 1));
  }
  core.Compact(upto);
}

runtime::Task<void> LogReplay::Flush() {
  if (!enabled() || COT_NODE_MUTANT(kCompactBeforeArchive)) co_return;
  co_await archive_->Flush(replica_.options_.shard);
}

void LogReplay::Trim() {
  const ShardId shard = replica_.options_.shard;
  if (!enabled() || !archive_->Tracks(shard)) return;
  if (!replica_.leading()) {
    if (polling_.empty()) polling_.Spawn(PollMembers());
    return;
  }
  const LogIndex lowest = LowestMatch();
  if (lowest >= replica_.core_.compacted_index()) {
    archive_->Drop(shard);
  } else {
    archive_->Release(shard, lowest);
  }
}

runtime::Task<std::optional<LogIndex>> LogReplay::LowestCommit() {
  if (!AllConnected()) co_return std::nullopt;
  const std::vector<NodeId> members = raft::MembersOf(replica_.core_.configuration());
  const LogRun probe;
  LogIndex lowest = replica_.core_.last_index();
  for (const NodeId member : members) {
    if (member == replica_.core_.self()) continue;
    const auto reply = co_await Call(member, &probe);
    if (!reply) co_return std::nullopt;
    lowest = std::min(lowest, reply->match_index);
  }
  co_return lowest;
}

runtime::Task<void> LogReplay::PollMembers() {
  const ShardId shard = replica_.options_.shard;
  for (resilience::Backoff backoff(resilience::kBackgroundRetry);;) {
    co_await runtime::Sleep(replica_.world_.executor(), backoff.Next());
    if (replica_.leading() || !archive_->Tracks(shard)) co_return;
    // Entries that are compacted while the members respond are at most a round trip newer.
    const LogIndex compacted = replica_.core_.compacted_index();
    member_absent_ = false;
    const std::optional<LogIndex> lowest = co_await LowestCommit();
    if (!lowest) member_absent_ = true;
    if (*member_absent_ || replica_.leading()) continue;
    if (*lowest >= compacted) co_return archive_->Drop(shard);
    archive_->Release(shard, *lowest);
  }
}

}  // namespace coterie::node
