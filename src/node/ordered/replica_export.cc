// What a replica takes along when it moves to another reactor of its node.

#include <algorithm>

#include "node/ordered/raft_codec.h"
#include "node/ordered/raft_replica.h"
#include "node/ordered/snapshot_transfer.h"

namespace coterie::node {

namespace {
// Requests wait while this much is written and applied again on the other reactor.
constexpr std::size_t kExportedBytesMax = std::size_t{16} << 20;
constexpr std::uint64_t kExportedEntriesMax = 50'000;
}  // namespace

bool RaftReplica::CanMove() const {
  return !frozen_ && !core_.recovering() && ConfigurationSettled() && snapshots_->idle() &&
         machine_.applied() > LogIndex();
}

Result<storage::WalShard> RaftReplica::ExportLog(LogIndex applied) {
  Pump();  // the hard state then covers every entry
  if (!CanMove()) return Fail(ErrorCode::kContended, "the replica is busy with its group");
  const LogIndex last = core_.last_index();
  const auto size_at = [this](LogIndex index) { return core_.EntryAt(index)->payload.size(); };
  std::size_t bytes = 0;
  const bool kept = applied >= core_.compacted_index() && last - applied <= kExportedEntriesMax;
  for (LogIndex index = applied + 1; kept && index <= last; ++index) bytes += size_at(index);
  if (!kept || bytes > kExportedBytesMax) {
    return Fail(ErrorCode::kOverloaded, "too much was written while its state was copied");
  }
  // Without the entries that a follower lacks, it would need a snapshot.
  const LogIndex lacked_after = std::max(core_.compacted_index(), LackedAfter());
  LogIndex begin = applied;
  for (; begin > lacked_after && bytes <= kExportedBytesMax; begin = LogIndex(begin.value - 1)) {
    bytes += size_at(begin);
  }
  raft::HardState hard_state = hard_state_;
  hard_state.commit = core_.commit_index();
  storage::WalShard log{.hard_state = EncodeHardState({hard_state, core_.ConfigurationAt(begin)}),
                        .compacted = begin,
                        .compacted_term = *core_.TermAt(begin),
                        .entries = {}};
  for (LogIndex index = begin + 1; index <= last; ++index) {
    const raft::EntryPtr entry = core_.EntryAt(index);
    log.entries.push_back(
        {index, entry->term, static_cast<std::uint8_t>(entry->kind), std::string(entry->payload)});
  }
  return log;
}

void RaftReplica::Campaign() {
  core_.Campaign(world_.Now());
  Schedule();
}

}  // namespace coterie::node
