#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/commit_cache.h"
#include "model/ranges/locks.h"
#include "model/ranges/pending_writes.h"
#include "model/ranges/store.h"
#include "model/ranges/timestamp_cache.h"

namespace coterie::ranges {

/// How the replica that leads a range shard answers requests: what it must know beside the state,
/// so that nobody writes into a past that somebody has read. Pure: times are passed in.
class Gate {
 public:
  explicit Gate(const Store& store) : store_(store) {}

  /// It leads anew. `now` is later than every time that was read at here before [README, "A new
  /// leader"]; what was proposed before is applied, or lost for ever, before anything is read.
  void Lead(HybridTime now);

  struct Decision {
    enum class Do : std::uint8_t {
      kAnswer,   ///< with `reply`
      kPropose,  ///< `command`; then Settle(`write`)
      /// Until the first of `reply`'s keys is released, or, if there is none, until some write is
      /// settled; then decide again. Who has waited long enough answers `reply`. Whoever waits for
      /// a lock (reply.locked()) has a place in line.
      kWait,
    };
    Do what = Do::kAnswer;
    txn::Reply reply{};
    txn::Request command{};
    std::uint64_t write = 0;
    std::vector<std::string> released{};  ///< keys that were locked until now
    bool in_line = false;  ///< a Lock that waits for its turn at the first of `reply`'s keys
  };
  /// `now`: later than every time it has given or seen, and than Store::newest(). Reads: what was
  /// committed before they were asked for is applied. Errors: kMalformed, and the store's.
  Result<Decision> Decide(const txn::Request& request, HybridTime now);
  /// Whether neither a holder nor an earlier waiter keeps `who` from locking the key.
  bool IsTurnOf(std::string_view key, const txn::Id& who, txn::LockMode mode, HybridTime now,
                txn::Lock::Queue queue = txn::Lock::BEHIND_ALL) const {
    return locks_.InTheWay(key, who, mode, now, queue) == nullptr;
  }
  bool IsLockedBy(std::string_view key, const txn::Id& who) const {
    return locks_.GrantedAt(key, who).has_value();
  }
  /// A proposed write is applied, or lost for ever.
  void Settle(std::uint64_t write);
  /// A transaction is over here: answers the keys that it had locked.
  std::vector<std::string> Unlock(const txn::Id& id) { return locks_.Release(id); }
  /// It ends here, or goes back to what it had locked before; answers the keys to wake waiters of.
  std::vector<std::string> Unlock(const txn::Unlock& unlock);

  /// Decides to propose a Split or a Freeze. Until that is settled, requests for the keys that it
  /// takes away wait: others may have them already, while it is not applied here. A Lead closes all
  /// keys in the same way, and is settled without being proposed. Requires: none is on its way.
  Decision Close(txn::Request command, HybridTime now);
  bool closed() const { return closing_ != 0; }
  /// The command that hands over the locks on the keys that `closing` takes away; nullopt: there
  /// are none. Requires: `closing` is the command that Close has just decided.
  std::optional<txn::Request> HandOver(const txn::Request& closing) const;
  /// Takes over those locks. Requires: no leader has served the keys since they were handed over.
  void Inherit(const txn::Request& handover) { locks_.Inherit(handover.many()); }
  /// Keys that were another shard's are this one's now; all reads there were earlier than `now`.
  void Widen(const txn::Span& span, HybridTime now) {
    read_.Add(span, now, {});
    locks_.ranges().Clear();  // their grants would vouch for the other shard's ranges too
  }

 private:
  Result<Decision> Decide(const txn::Read& read, HybridTime now);
  Result<Decision> Decide(const txn::Refresh& refresh);
  Result<Decision> Decide(const txn::Write& write, HybridTime now);
  /// Whether what a write's transaction has read and locked here is the same at `at`, and stays so.
  /// nullopt: it is.
  Result<std::optional<Decision>> LookAgain(const txn::Write& write, std::uint64_t at, bool moves);
  /// Somebody has written since what the transaction has read or locked, and is to write: it need
  /// not wait for its turn.
  Result<bool> HasLost(const txn::Write& write) const;
  Result<Decision> Decide(const txn::Lock& lock, HybridTime now);
  /// Adds to `free` the keys that it can have. nullopt: it need neither wait nor fail for the
  /// others.
  Result<std::optional<Decision>> FindFreeKeys(const txn::Lock& lock, HybridTime now,
                                               std::vector<const std::string*>& free,
                                               txn::Reply& reply);
  /// Adds a key to the answer to a Lock.
  Status Grant(const txn::Lock& lock, const std::string& key, HybridTime now, txn::Reply& reply);
  Result<Decision> Decide(const txn::Check& check);
  Result<Decision> Decide(const txn::Prove& prove);
  Decision Decide(const txn::Close& close);
  Decision Decide(const txn::Absorb& page, HybridTime now);
  /// All keys of a span go at once.
  Result<Decision> DecideRemoval(txn::Write write, const txn::Span& span, HybridTime now);
  /// The lock has been held without a break, and its key is as it was.
  Result<bool> Holds(const txn::Item& item, const txn::Id& id) const;
  /// Whether a write that may come to be in the span's past at `at` is on its way.
  bool IsUnsettled(const txn::Span& span, std::uint64_t at) const;
  bool IsUnsettled(std::string_view key, std::uint64_t at) const;
  /// Whoever may take the locks on these keys away writes after `at`.
  void MarkLocked(const std::vector<const std::string*>& keys, HybridTime at, const txn::Id& id);
  Decision Answered(txn::Reply reply, const txn::Span& span, std::uint64_t at,
                    const txn::Id& reader, bool reverse = false);

  // gate_lists.cc
  Result<Decision> DecideList(txn::Read read, HybridTime now);
  Decision CheckRangeLocks(const txn::Refresh& check);

  // gate_lock_policy.cc
  /// Decides on locks of single keys, with their epoch and their txn::LockPolicy.
  Result<Decision> DecideKeyLocks(const txn::Lock& lock, HybridTime now);
  Result<Decision> DecideOnlyAbsent(const txn::Lock& lock, HybridTime now);
  /// nullopt: the key has no value, or a write of it is not decided yet.
  Result<std::optional<txn::Item>> SettledValueOf(const std::string& key) const;
  /// The wait for a holder that may be changing a key with a value; nullopt: there is none.
  std::optional<Decision> WaitForWriter(const txn::Lock& lock, const std::string& key,
                                        HybridTime now) const;
  /// Releases the locks that `decision` has taken on those of the sorted keys that have a value.
  Status ReleasePresent(const txn::Id& id, const std::vector<std::string>& keys,
                        Decision& decision);
  /// Releases the key before the blocked one, if the two are a row and its reference key.
  void ReleaseHalfOfRow(const txn::Lock& lock, HybridTime now, Decision& decision);

  // ingestion.cc
  Result<Decision> DecideIngest(const txn::Request& request, HybridTime now);
  Decision ProposeIngest(txn::Ingest ingest, std::uint64_t at, HybridTime now);

  // gate_blocks.cc
  /// A Write with a block.
  Result<Decision> DecideBlock(const txn::Write& write, HybridTime now);
  /// What keeps the block from being proposed, apart from intents; nullopt: nothing. Sets
  /// `unchecked` if only a key's versions can tell whether its condition holds.
  Result<std::optional<Decision>> InspectBlock(const txn::Write& write, bool& unchecked) const;
  Result<Decision> CheckFlushed(const txn::Check& check) const;

  // gate_bulk.cc
  Result<Decision> DecideSpanDeletion(const txn::Request& request, HybridTime now);
  /// Whether another transaction may have locked a key that the deletion would cover.
  Result<bool> HasLockOnCoveredKey(const txn::DeleteSpan& deletion) const;
  /// Locks the keys that the store has listed in `reply`, and leaves there those that fail.
  Status LockPage(const txn::Read& read, HybridTime now, txn::Reply& reply);
  Result<bool> IsFreeForPage(const std::string& key, const txn::PageLock& lock,
                             HybridTime now) const;

  // gate_rows.cc
  /// A Lock with origins.
  Result<Decision> DecideRowLock(const txn::Lock& lock, HybridTime now);
  struct RowTrace {
    std::optional<txn::Departure> departure{};
    std::uint64_t version = 0;  ///< the row is that of the newest version, of this time; 0: unknown
  };
  /// Takes the versions that it reads from `budget`.
  Result<RowTrace> TraceRow(const txn::Lock& lock, const txn::RowOrigin& origin,
                            std::size_t& budget) const;

  // gate_commits.cc
  /// As Store::Newest, where an intent that is known to be committed counts as a version.
  Result<txn::Item> NewestCommitted(const std::string& key) const;
  /// As Store::ReadOne, of a key whose intent is known to be committed by `at`.
  Result<bool> ReadCommittedIntent(const txn::Read& read, std::uint64_t at,
                                   txn::Reply& reply) const;
  /// The write with Resolves for the other transactions' intents on its keys. nullopt: there are
  /// none, or one is not known to be committed.
  Result<std::optional<txn::Write>> WithResolves(const txn::Write& write) const;
  Result<bool> HasCommitMarker(const std::string& key, const txn::Id& id) const;
  /// nullopt: each key that is to be absent is, or has an intent that blocks the write.
  Result<std::optional<Decision>> CheckConditions(const txn::Write& write) const;
  static Result<Decision> DecideBatch(const txn::Request& request, HybridTime now);

  const Store& store_;
  TimestampCache read_;
  Locks locks_;
  PendingWrites pending_;
  CommitCache commits_;
  std::map<std::uint64_t, std::uint64_t> finals_;  // of those writes: the transactions they end
  std::uint64_t next_write_ = 1;
  std::uint64_t closing_ = 0;  // the write that takes the keys from closed_from_ on away; 0: none
  std::string closed_from_;
  std::uint64_t absorbing_ = 0;  // the write of a merge's page; 0: none
};

}  // namespace coterie::ranges
