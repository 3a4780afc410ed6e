#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "keyspace/placement.h"
#include "node/control/borders.h"
#include "runtime/task.h"
#include "txn/options.h"

namespace coterie::runtime {
class MemoryAccount;
}

namespace coterie::node {

class LargeTransaction;
class TwoSteps;

/// One replica of a shard of a keyspace that is partitioned by range.
class RangeReplica {
 public:
  virtual ~RangeReplica() = default;
  /// Answered by the replica that leads, wherever that is. Errors: kNoLeader, kNotLeader,
  /// kClockTooFarAhead, kDiskFull, kOverloaded (not applied); kTimedOut, kLeaderChanged,
  /// kConnectionClosed (perhaps unknown).
  virtual runtime::Task<Result<txn::Reply>> Ask(txn::Request request, Instant deadline) = 0;
};

/// How a transaction is run.
struct TransactionOptions {
  txn::Isolation isolation = txn::Isolation::kSerializable;
  /// It only reads, and that as it was then; 0: it reads what is there now.
  clock::HybridTime as_of{};
  /// OpenTransaction::began of an earlier try, which this one is as old as: of those that wait for
  /// each other the youngest ends.
  clock::HybridTime began{};
};

/// How the time of a snapshot is found (txn/README.md, "Snapshots").
struct SnapshotOptions {
  /// It outlasts a statement, so other nodes must know its time before the client can go on.
  bool lasting = false;
  /// If this key's shard has a placement of its own, only the nodes of that placement are asked. A
  /// read elsewhere fails with kContended if it meets a commit that may precede the snapshot.
  std::string near{};
};

/// Whether a read or a lock first fixes the snapshot, if there is none.
enum class SnapshotOnDemand : std::uint8_t {
  kNo,
  kYes,
  kNearKey,  ///< with its first key as SnapshotOptions::near
};

struct ExportedSnapshot {
  clock::HybridTime at{};
  NodeId node{};  ///< the exporter's coordinator
  std::uint64_t transaction = 0;
};

using txn::ScanPage;
using txn::ScanPart;

/// A transaction, as the code that runs in it sees it. It does one thing at a time. Errors of all
/// that is asked of shards: kContended (others were faster, or it waited for one that waited for
/// it: it may be begun anew, and does nothing else any more), ErrorCode::kBeforeHistory, kTimedOut
/// and what the shards' leaders say. None has had an effect.
class RangeTransaction {
 public:
  virtual ~RangeTransaction() = default;

  /// What a key holds, its own writes included; nullopt: nothing.
  virtual runtime::Task<Result<std::optional<std::string>>> Get(std::string key) = 0;
  /// What each of the keys holds, in the order in which they are named. The shards are asked all at
  /// once, each of them once, however many keys it has. Error kTooManyOperations: over 1,000 keys.
  virtual runtime::Task<Result<std::vector<std::optional<std::string>>>> GetMany(
      std::vector<std::string> keys) = 0;
  /// Some of what is in a part, its own writes included: about 256 KiB, or less. There may be more
  /// though it is empty.
  virtual runtime::Task<Result<ScanPage>> ScanSome(ScanPart part) = 0;
  /// The same of several parts, asked for together as by GetMany; each page goes on by itself.
  /// Errors: as ScanSome; kTooManyOperations: over 1,000 parts.
  virtual runtime::Task<Result<std::vector<ScanPage>>> ScanMany(std::vector<ScanPart> parts) = 0;
  /// Where shards begin behind `begin` and before `end` ("": all keys' end), in order: what is
  /// between them can be asked for together.
  virtual std::vector<std::string> BordersIn(const std::string& begin,
                                             const std::string& end) const = 0;
  /// All of that at once, in key order; `limit` 0: no limit. Error kTooLarge: more than 64 MiB.
  virtual runtime::Task<Result<std::vector<txn::Item>>> Scan(std::string begin, std::string end,
                                                             std::uint32_t limit) = 0;

  /// Take effect when it commits: until then they are kept here, and no shard is asked. Errors:
  /// kEmptyKey, kTooLarge (64 MiB together),
  /// kTooManyOperations (262,144 keys), kOverloaded (the node's request_memory is used up),
  /// kInvalidArgument (it reads the past).
  virtual Status Put(std::string key, std::string value) = 0;
  virtual Status Remove(std::string key) = 0;

  using Locked = txn::LockedKey;
  /// Has nobody else write the keys, or lock them otherwise than `mode` allows, until it ends; they
  /// need not hold anything. Answers those that it has now, in key order, with what they hold now,
  /// its own writes included: at kReadCommitted that may be newer than what the statement reads.
  /// Waiters are served in order. Splits and balancing hand locks over; a leader's failure or a
  /// merge loses them, and then Commit fails with kContended. Errors: ErrorCode::kLocked
  /// (`if_locked` is kFail; it may go on, though some of them may be locked by it now),
  /// kTooManyOperations (1,000 keys at once), kEmptyKey.
  virtual runtime::Task<Result<std::vector<Locked>>> Lock(std::vector<std::string> keys,
                                                          txn::LockMode mode,
                                                          txn::IfLocked if_locked) = 0;

  /// A statement begins: at kReadCommitted it reads what is there now. Otherwise without effect.
  virtual void BeginStatement() = 0;

  /// A state of its own writes; they lie upon each other.
  using Savepoint = std::uint64_t;
  virtual Savepoint Mark() = 0;
  /// What was written after it is forgotten, and the savepoints after it; it stays itself. Keys
  /// are locked as they were then.
  virtual runtime::Task<Status> RollBackTo(Savepoint savepoint) = 0;
  /// Nobody goes back to it any more, or to those after it.
  virtual void Release(Savepoint savepoint) = 0;

  /// From now on its buffered writes, read set, locks and pages in flight count in `account`, which
  /// belongs to this reactor, and not in one of its own. What it returns is the caller's to count.
  virtual void ChargeTo(const runtime::MemoryAccount& /*account*/) {}
  /// Raises the limit on a key with its value from 1 MiB to 3 MiB.
  virtual void AllowLargeValues() {}
  /// Its puts of keys with this prefix ("": all keys) are part of a deletion, so neither a full
  /// disk nor a quota refuses them. Its other puts are refused as usual, and the transaction with
  /// them. For small records only, since they use up the disk's reserve.
  virtual void AllowWhenFull(std::string_view /*prefix*/) {}
  /// Whether nobody has written in these spans since `since`, not even the same value. Also false
  /// if the history does not reach back that far. Requires: it has read all of the spans. Error
  /// kUnimplemented: this kind of transaction cannot tell.
  virtual runtime::Task<Result<bool>> SameSince(std::vector<txn::Span> /*spans*/,
                                                clock::HybridTime /*since*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
};

/// Lets the owner of a transaction end its waits.
class WaitWatcher {
 public:
  struct Verdict {
    /// The operation is to fail with this. After a read or a Lock, the transaction stays usable.
    /// Any other operation fails only if it has Blockers, and ends it.
    std::optional<Error> stop{};
    bool passes_queue = false;  ///< a Lock is no longer to wait behind other waiters
  };

  virtual ~WaitWatcher() = default;
  /// Called at least every 100 ms during the operation that `began` then.
  virtual Verdict Poll(Instant began) = 0;
  /// The error of an operation that another coordinator has cancelled to break a deadlock.
  virtual Error OnDeadlock() = 0;
};

/// A transaction that its owner leads step by step, as a client does who thinks in between.
/// Destroying it ends it without effect, unless it was committed.
class OpenTransaction : public RangeTransaction {
 public:
  /// Nothing of it is shown to its owner any more after an error. Errors: kContended (others were
  /// faster: it may be begun anew); kTimedOut and kLeaderChanged may be unknown.
  virtual runtime::Task<Status> Commit() = 0;
  /// When it took place, by the clocks of the cluster; before the commit, its read time.
  virtual clock::HybridTime at() const = 0;
  /// Its age.
  virtual clock::HybridTime began() const = 0;
  /// How many keys without a value the shards have stepped over for its reads.
  virtual std::uint64_t keys_skipped() const { return 0; }
  /// What is asked of it from now on must be done by then.
  virtual void SetDeadline(Instant deadline) = 0;

  // Snapshots: see txn/README.md.

  /// Fixes the read time, at kReadCommitted until BeginStatement. It includes all commits that were
  /// acknowledged before. At kSnapshot, a lock on a key that has changed since fails with
  /// kContended. At kSerializable, locks and the commit may still move it. No effect if it is
  /// fixed.
  virtual runtime::Task<Status> FixSnapshot(SnapshotOptions options) = 0;
  virtual void SetSnapshotOnDemand(SnapshotOnDemand /*when*/) {}
  /// Fixes the snapshot, which others can then import until this transaction ends. Errors:
  /// kUnimplemented (it reads the past), kTooManyOperations (over 1,000),
  /// kTooFewReplicas (the snapshot does not cover all shards).
  virtual runtime::Task<Result<ExportedSnapshot>> ExportSnapshot() {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// Requires: it has done nothing yet. Errors: kUnimplemented, as above; kInvalidArgument (no open
  /// transaction of the keyspace has exported it).
  virtual runtime::Task<Status> ImportSnapshot(ExportedSnapshot /*snapshot*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }

  // Statements within statements: see "Numbered writes" in txn/README.md.

  /// Returns a number above those of all its writes so far, which it can read at (ReadView::before)
  /// until Unpin. `pinned` not 0: pins that number once more.
  virtual std::uint64_t Pin(std::uint64_t pinned) = 0;
  virtual void Unpin(std::uint64_t number) = 0;
  /// Applies to all reads from now on, but not to locks.
  virtual void SetReadView(txn::ReadView view) = 0;
  /// Exchanges the time at which it reads. Requires: it is at kReadCommitted.
  virtual void SwapReadTime(txn::ReadTime& other) = 0;
  /// Names the statement that writes from now on; not 0.
  virtual void SetWriter(std::uint64_t writer) = 0;
  /// The statement that last wrote the key, if that was after the pin `from`; else 0.
  virtual runtime::Task<Result<std::uint64_t>> WriterOf(std::string key, std::uint64_t from) = 0;

  /// Reads at `at` or later from now on. Error kContended: what it has read has changed by then.
  virtual runtime::Task<Status> AdvanceTo(clock::HybridTime at) = 0;
  /// At any level, Commit fails with kContended if another transaction has written in `span` after
  /// `upto`, and before the commit's time. It is free if the commit is no later than `upto`.
  /// Requires: it writes, and will not be prepared.
  virtual void Guard(txn::Span span, clock::HybridTime upto) = 0;

  /// How often a fixed snapshot at kReadCommitted has lacked a commit whose intents were written
  /// before it. It counts only while the transaction waits for prepared ones (TwoSteps).
  virtual std::size_t late_commits() const { return 0; }

  // Moved rows: see txn/README.md.

  /// As Remove, and records what has become of the key's row.
  virtual Status RemoveRow(std::string key, txn::Departure::Kind kind,
                           std::string_view destination) = 0;
  /// Until it is reset, Lock leaves out the keys that these rows have left, and notes why in
  /// `rows`.
  virtual void TrackRows(std::shared_ptr<txn::TrackedRows> rows) = 0;
  /// The list (txn/departures.h) of its buffered write of the key, until its next write.
  virtual std::string_view BufferedDepartures(const std::string& key) const = 0;

  // Conditional writes and unconfirmed locks: see txn/README.md.

  /// Whether PutIfAbsent may be called: until the first flush.
  virtual bool CanPutIfAbsent() const { return false; }
  /// As Put, without a read or a lock. If the key has a value when the write reaches its shard,
  /// Commit or the flush fails with kContended, which ends the transaction. Errors: those of Put;
  /// kContended (the transaction itself has put the key, and may go on); kUnimplemented.
  virtual Status PutIfAbsent(std::string /*key*/, std::string /*value*/) {
    return Fail(ErrorCode::kUnimplemented);
  }
  /// After kContended: a key of PutIfAbsent that has a value; "": the error had another cause.
  virtual std::string existing_key() const { return {}; }
  /// While this is on, a leader may grant a lock for writing without a round of heartbeats. It
  /// applies to locks that wait, at kReadCommitted. A deposed leader may then return an outdated
  /// value, in which case ConfirmLocks and Commit fail with kContended.
  virtual void DeferLockConfirmation(bool /*defers*/) {}
  virtual bool has_unconfirmed_locks() const { return false; }
  /// To be called before a client is shown what depends on the values of such locks. One round.
  virtual runtime::Task<Status> ConfirmLocks() { co_return Ok(); }

  /// `watcher` may be null. `in_session`: it also finds the deadlocks among such transactions.
  virtual void SetWatcher(WaitWatcher* /*watcher*/, bool /*in_session*/) {}
  /// Applies to the next Lock.
  virtual void SetLockPolicy(txn::LockPolicy /*policy*/) {}
  /// Releases in the background its locks on those of the keys that have no value, and that it
  /// has not written.
  virtual void UnlockAbsent(const std::vector<std::string>& /*keys*/) {}

  /// What other transactions' Blockers call it; 0: it has no such name.
  virtual std::uint64_t number() const { return 0; }
  /// Whom it waits for. A shard reports a blocker after a wait of up to 200 ms. Unlike the other
  /// methods, it may be called while an operation is under way.
  virtual std::vector<txn::Blocker> Blockers() const { return {}; }
  /// Whether it was aborted to break a deadlock.
  virtual bool deadlocked() const { return false; }

  /// Its operations for work on whole tables; null: it has none.
  virtual LargeTransaction* large() { return nullptr; }
};

/// Transactions over any keys of a keyspace that is partitioned by range, from any node.
class Ranges {
 public:
  using Body = std::function<runtime::Task<Status>(RangeTransaction& transaction)>;

  virtual ~Ranges() = default;
  /// Runs `body` in a transaction and commits it, anew as often as others were faster: only what it
  /// did last counts. An error of its own ends it without effect. `isolation`: kSerializable or
  /// kSnapshot. Returns when it took place, by the clocks of the cluster. Errors: kNoKeyspace,
  /// kUnimplemented (it is no such keyspace), kContended (until the deadline), those of
  /// RangeTransaction (not applied); kTimedOut and kLeaderChanged may be unknown.
  virtual runtime::Task<Result<clock::HybridTime>> Run(std::string keyspace, Body body,
                                                       Instant deadline,
                                                       txn::Isolation isolation) = 0;
  /// The same, serializable.
  runtime::Task<Result<clock::HybridTime>> Run(std::string keyspace, Body body, Instant deadline) {
    return Run(std::move(keyspace), std::move(body), deadline, txn::Isolation::kSerializable);
  }
  /// Asks nobody: the first thing that is read finds out what time it is. Errors: kNoKeyspace;
  /// kUnimplemented (it is no such keyspace).
  virtual Result<std::unique_ptr<OpenTransaction>> Begin(const std::string& keyspace,
                                                         TransactionOptions options,
                                                         Instant deadline) = 0;
  /// Has a shard begin at a key (a split), or one not begin there any more (`merge`: the one before
  /// takes it in), and answers when it is done; nobody's request fails for it. Errors: kNoKeyspace,
  /// kUnimplemented, kInvalidArgument, kStaleEpoch (the shards are moved, split or merged all the
  /// time); kTimedOut may be unknown: it goes on.
  virtual runtime::Task<Status> ChangeBorder(std::string keyspace, std::string at, bool merge,
                                             Instant deadline) = 0;
  /// When its shards split and merge by themselves. Errors: kNoKeyspace, kUnimplemented.
  virtual runtime::Task<Status> SetLimits(std::string keyspace, RangeLimits limits,
                                          Instant deadline) = 0;
  struct Heat {
    RangeLimits limits;
    std::map<ShardId, txn::ShardLoad> loads;  ///< of the shards whose leaders answered
  };
  /// What its shards hold and have to do. Errors: kNoKeyspace, kUnimplemented.
  virtual runtime::Task<Result<Heat>> HeatOf(std::string keyspace, Instant deadline) = 0;
  /// Spreads the leaders of a keyspace's shards evenly over its nodes. Waits for replicas that are
  /// moving, while there is time. No request fails for it. Errors: kNoKeyspace, kUnimplemented (it
  /// is not partitioned by range); kTimedOut (unknown): some shards are still led as before.
  virtual runtime::Task<Status> Scatter(std::string /*keyspace*/, Instant /*deadline*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// Removes all keys in [begin, end) with one record in each shard, outside any transaction.
  /// Historical reads still see them and feeds do not report it, so it is for keys that nobody
  /// reads any more. May be repeated. Requires: `end` is not empty. Errors: kNoKeyspace,
  /// kUnimplemented (not partitioned by range); kTimedOut may be unknown.
  virtual runtime::Task<Status> DeleteRange(std::string /*keyspace*/, std::string /*begin*/,
                                            std::string /*end*/, Instant /*deadline*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// About how many bytes one replica stores for the keys in [begin, end), old versions included.
  /// It costs one request for each shard, however much they hold. `end` "": all from `begin` on.
  /// Errors: kNoKeyspace, kTimedOut.
  virtual runtime::Task<Result<std::uint64_t>> SizeOf(std::string /*keyspace*/,
                                                      std::string /*begin*/, std::string /*end*/,
                                                      Instant /*deadline*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// Whether it implements Ingest and SplitBeforeLoad.
  virtual bool CanIngest() const { return false; }
  /// Stores sorted blocks (txn/sorted_block.h) with disjoint spans, outside any transaction and not
  /// atomically, so it is for keys that nobody else uses yet. Returns the parts whose spans are not
  /// vacant; an earlier attempt may have stored them. Errors: kNoKeyspace, kDiskFull, kQuota,
  /// kTimedOut; after each, some of the blocks may be stored.
  virtual runtime::Task<Result<std::vector<std::string>>> Ingest(
      std::string /*keyspace*/, std::vector<std::string> /*blocks*/, Instant /*deadline*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// The size at which its shards split by themselves; 0: they do not. Errors: as HeatOf.
  virtual runtime::Task<Result<std::uint64_t>> SplitBytesOf(std::string /*keyspace*/,
                                                            Instant /*deadline*/) {
    co_return std::uint64_t{0};
  }
  /// As ChangeBorder, for keys that are about to be loaded: the shards may merge again soon.
  virtual runtime::Task<Status> SplitBeforeLoad(std::string /*keyspace*/, std::string /*at*/,
                                                Instant /*deadline*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// Gives the spans shards of their own with that placement, and returns when no replica of those
  /// is outside its data centers. The default placement stands for the keyspace's. It sends no
  /// request if this node's map shows the result already. Without spans, it only validates the
  /// placement. Requires: each span has both ends. Errors: kNoKeyspace, kUnimplemented,
  /// kPromiseContradiction, kTooFewNodes, kTimedOut; after each, some of the spans may be placed.
  virtual runtime::Task<Status> PlaceSpans(std::string /*keyspace*/,
                                           std::vector<txn::Span> /*spans*/,
                                           keyspace::Placement /*placement*/,
                                           Instant /*deadline*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  struct SingleRead {
    std::optional<std::string> value;
    clock::HybridTime at;
  };
  /// The latest value of one key, as a serializable transaction of this one read would see it, in
  /// one request and without a coordinator. It neither retries nor resolves intents, so after any
  /// error the caller reads in a transaction. `keyspace` outlives the call.
  virtual runtime::Task<Result<SingleRead>> ReadSingle(const std::string* /*keyspace*/,
                                                       std::string /*key*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// Prepared transactions; null: there are none.
  virtual TwoSteps* two_steps() { return nullptr; }
};

}  // namespace coterie::node
