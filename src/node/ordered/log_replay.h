#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "consensus/raft/messages.h"
#include "node/ordered/log_archive.h"
#include "node/ordered/snapshot_transfer.h"
#include "runtime/scope.h"

namespace coterie::node {

/// Catches a member up with entries that the log has compacted, so that it needs no snapshot.
///
/// While a member may lack them, compacted entries go to the node's LogArchive. The leader sends
/// them from there as ordinary AppendEntries on the bulk connection. The member's Raft core checks,
/// persists and acknowledges them like any others, so an interrupted replay needs no recovery.
class SnapshotTransfer::LogReplay {
 public:
  explicit LogReplay(RaftReplica& replica) : replica_(replica) {}

  /// Registers its call with the transport.
  void Start();
  /// The replica has left its group: its archived entries go.
  void Stop();
  /// Attaches the log to the archive, which must outlive this. May be repeated.
  void Enable(LogArchive& archive);
  bool enabled() const { return archive_ != nullptr; }
  std::uint64_t entries_taken() const { return entries_taken_; }

  /// Entries after the result are to be archived when they are compacted; nullopt: none.
  std::optional<LogIndex> WantedAfter();
  /// Compacts the log up to `upto`, and archives the entries after `wanted_after`.
  void Compact(LogIndex upto, std::optional<LogIndex> wanted_after);
  /// Returns when the archived entries would survive the end of this process.
  runtime::Task<void> Flush();
  /// Releases the archived entries that no member lacks any more.
  void Trim();
  void OnUnreachable(NodeId peer);
  /// A member is sent a snapshot, and will need the entries after it.
  void OnSnapshotBegun();

  /// Leader only: sends `to` what it lacks until the core can take over, and returns the last index
  /// sent. Error kNotFound: the entries are gone, or a snapshot is about as small. Other errors are
  /// worth a retry.
  runtime::Task<Result<LogIndex>> Send(NodeId to);

 private:
  /// One call. In the reply, `success` says that the member's log has `run.previous`,
  /// `match_index` is its commit index and `hint_index` its last index.
  runtime::Task<Result<raft::AppendEntriesReply>> Call(NodeId to, const LogRun* run);
  /// Retries for a while, as long as this replica leads in `term`.
  runtime::Task<Result<raft::AppendEntriesReply>> CallWithRetry(NodeId to, Term term, LogRun run);
  runtime::Task<Result<BufferChain>> OnEntries(NodeId from, Buffer body, Instant deadline);
  /// From the archive or the log in memory. Error kNotFound.
  runtime::Task<Result<LogRun>> ReadAfter(LogIndex index);
  /// Whether the member's log agrees with this one up to `index`.
  runtime::Task<Result<bool>> Agrees(NodeId to, Term term, LogIndex index);
  /// The last index up to which it does. Error kNotFound: that is before the archive's beginning.
  runtime::Task<Result<LogIndex>> FindMatch(NodeId to, Term term);
  /// Whether a snapshot would have at most `bytes`.
  runtime::Task<bool> SnapshotFits(std::uint64_t bytes);
  /// As a follower: asks the members how far they are, until none lacks an archived entry.
  runtime::Task<void> PollMembers();
  /// The lowest commit index of the other members; nullopt if one does not respond.
  runtime::Task<std::optional<LogIndex>> LowestCommit();
  LogIndex LowestMatch() const;
  bool AllConnected() const;

  RaftReplica& replica_;
  LogArchive* archive_ = nullptr;
  /// A member was unreachable, and has not been asked since. nullopt until the first compaction:
  /// the transport does not report a member that was down already when this node started.
  std::optional<bool> member_absent_;
  std::uint64_t entries_taken_ = 0;
  runtime::Scope polling_;
};
using LogReplay = SnapshotTransfer::LogReplay;

}  // namespace coterie::node
