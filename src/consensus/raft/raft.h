#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/status.h"
#include "base/time.h"
#include "consensus/raft/config.h"
#include "consensus/raft/messages.h"
#include "consensus/raft/output.h"

namespace coterie::raft {

class Core;

enum class Role { kFollower, kPreCandidate, kCandidate, kLeader };

/// What the driver found on disk.
struct Restored {
  HardState hard_state;
  LogIndex compacted;  ///< the state machine's snapshot covers up to here
  Term compacted_term;
  Configuration configuration;    ///< in force at `compacted`
  std::vector<EntryPtr> entries;  ///< (compacted, last]
  LogIndex applied;               ///< >= compacted; entries up to here are not emitted again
  /// The end of the log, or the vote, may be lost after it was promised: the replica recovers. It
  /// takes entries, but neither votes nor campaigns, and no leader counts it, until EndRecovery.
  bool forgotten = false;
};

/// One replica of a Raft group: a value with no I/O, no clock and no randomness of its own
/// [Raft; Raft-thesis]. Every verb mutates state and adds to the pending Output; the driver then
/// takes it. Not thread-safe. See README.md for the messages, invariants and the driver's duties.
class Raft {
 public:
  /// `random` must outlive the core; `now` is the current instant.
  Raft(Config config, Restored restored, Random& random, Instant now);
  ~Raft();
  Raft(Raft&&) noexcept;
  Raft& operator=(Raft&&) noexcept;

  /// A message arrived. Any order, loss, duplication and delay is fine.
  void Step(NodeId from, Message message, Instant now);
  /// Time passed. Call at NextDeadline() or later; calling more often is harmless. `now` was read
  /// after all earlier inputs had arrived.
  void Tick(Instant now);
  /// When Tick next has something to do.
  Instant NextDeadline() const;

  /// Appends a command; its index, if this replica leads. `awaited_elsewhere`: somebody waits at
  /// another replica until it is applied there. Errors (all kNotApplied): kNotLeader, kOverloaded,
  /// kProposalDropped (a leadership transfer is under way).
  Result<LogIndex> Propose(Buffer command, bool awaited_elsewhere = false);
  /// Starts moving to `target`'s voters and learners: joint first, then alone [Raft §6]. Errors:
  /// kNotLeader, kProposalDropped (a change or a leadership transfer is under way, or no entry of
  /// this term is committed yet), kInvalidArgument (no voters, a node named twice, too many).
  Result<LogIndex> ProposeConfiguration(std::vector<NodeId> voters, std::vector<NodeId> learners,
                                        bool leases);
  /// Asks for a read index: answered in Output::reads or reads_failed. Errors: kNotLeader,
  /// kOverloaded.
  Status Read(ReadId id, Instant now);
  /// The next read round goes to `peer` first, if the two are a quorum and it has been heard
  /// lately. Otherwise, and while a round is in flight, it has no effect.
  void PreferForReads(NodeId peer, Instant now);
  /// The one member to which this leader's read rounds go first; 0: there are several, or none.
  NodeId read_follower() const;
  /// Whether it leads, and every successor will wait for its lease to end (read_lease.h).
  bool MayLease() const;
  /// Whether it has won its term, and waits for its predecessor's lease to end before it leads.
  bool AwaitsLeaseEnd() const;
  /// Asks the leader to hand over to `to`. Errors: kNotLeader, kBadTransferee.
  Status TransferLeadership(NodeId to, Instant now);

  bool HasOutput() const;
  Output TakeOutput();
  /// Everything of the Output with this id, and of earlier ones, is durable.
  void OnPersisted(std::uint64_t persist_id, Instant now);
  /// The snapshot up to `index` was taken over by `to`'s driver (`ok`), or failed.
  void OnSnapshotSent(NodeId to, LogIndex index, bool ok, Instant now);
  /// The driver cannot reach `peer`: go back to probing it; if it leads, and is not heard soon,
  /// campaign without waiting for an election timeout.
  void OnUnreachable(NodeId peer, Instant now);
  /// Whether the group may quiesce; at first, as Config::quiesce_after says.
  void SetQuiesceAfter(Duration quiesce_after);
  /// As Config::sparse_heartbeat_interval. It may only grow.
  void SetSparseHeartbeats(Duration interval);
  /// A quiesced replica that has reason to doubt its leader, or its followers, wakes up: followers
  /// campaign unless they hear of a leader in time.
  void Wake(Instant now);
  /// A follower campaigns at once, as if its leader had transferred leadership to it. For a replica
  /// that led until it was reopened a moment ago.
  void Campaign(Instant now);
  bool quiesced() const;
  /// The state up to `index` (applied, durable in the state machine) lets the log forget its
  /// entries. Requires: index <= emitted_index().
  void Compact(LogIndex index);

  // Only where Config::appointed.

  /// `term` has begun, and `leader` leads it (0: nobody does yet). What terms before it say counts
  /// for nothing from now on. A replica leads at most once in a term: see vote().
  void Appoint(Term term, NodeId leader, Instant now);
  /// Whom commits count: each of `all` must have an entry.
  void SetCounted(std::vector<Counted> all);
  /// Whether this leader may commit and answer reads now. At first it may not.
  void SetLeased(bool leased);
  /// Leader only: which members get its words by way of which other one; the rest get them from it
  /// at once, and so does who is being looked for. Who refuses what came so is left out from then
  /// on.
  void SetRelays(std::map<NodeId, NodeId> relays);
  /// Leader only: who is left of them.
  std::map<NodeId, NodeId> relays() const;
  /// Leader only: the last entry that `counted` allows to commit.
  LogIndex AgreedBy(const Counted& counted) const;
  /// Leader only: the entry that opened the term.
  LogIndex first_index() const;
  /// Leader only: when `peer` last answered; what it was not asked counts for nothing.
  Instant HeardFrom(NodeId peer) const;
  /// This term's vote: itself, if it leads it or has led it.
  NodeId vote() const;
  /// Whom the leader gave its term up for; 0: nobody.
  NodeId heir() const;
  /// Drops the entries after `last`. Requires: no leader is known; last >= commit_index().
  void Truncate(LogIndex last);

  bool recovering() const;
  /// Leader only: `member` says by another way that it recovers.
  void NoteRecovering(NodeId member);
  /// The log is known to agree with this term's leader's, and is durable, up to here.
  LogIndex agreed_index() const;
  /// Ends the recovery. Requires: this term's leader was confirmed, after the replica was made, by
  /// a majority that did not count it, and agreed_index() is that leader's last index then or
  /// later.
  void EndRecovery(Instant now);

  NodeId self() const;
  Role role() const;
  Term term() const;
  /// 0 when unknown.
  NodeId leader() const;
  LogIndex commit_index() const;
  LogIndex last_index() const;
  /// The last entry the log has forgotten, and its term.
  LogIndex compacted_index() const;
  LogIndex emitted_index() const;  ///< entries up to here were given out as committed
  Term compacted_term() const;
  /// The term of an entry still in the log or at compacted_index().
  std::optional<Term> TermAt(LogIndex index) const;
  /// The entry at `index`, or nullptr if the log does not hold it.
  EntryPtr EntryAt(LogIndex index) const;
  /// The newest configuration in the log, and the one in force at `index` (for snapshots).
  const Configuration& configuration() const;
  Configuration ConfigurationAt(LogIndex index) const;
  /// Leader only: how far `peer`'s log is known to agree; 0 if unknown.
  LogIndex MatchIndex(NodeId peer) const;
  /// Leader only: `peer` takes entries as they come; what it has is not being looked for.
  bool IsReplicating(NodeId peer) const;
  std::size_t log_bytes() const;

 private:
  friend std::string CheckInvariants(const Raft& raft);
  std::unique_ptr<Core> core_;
};

/// Checks every numbered invariant of README.md on one replica; "" or a sentence on the first
/// broken one.
std::string CheckInvariants(const Raft& raft);

}  // namespace coterie::raft
