#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/kind/ranges.h"
#include "resilience/backoff.h"
#include "runtime/sync.h"
#include "service/txn/session_memory.h"
#include "service/txn/transactions.h"

namespace coterie::node {

/// One try of a transaction: its core, and the calls that it has under way.
class Session final : public RangeTransaction {
 public:
  Session(Transactions& owner, std::string keyspace, const txn::Id& id,
          std::shared_ptr<const txn::Routes> routes, txn::Options options, Instant deadline);
  ~Session() override;

  // RangeTransaction
  runtime::Task<Result<std::optional<std::string>>> Get(std::string key) override;
  runtime::Task<Result<std::vector<std::optional<std::string>>>> GetMany(
      std::vector<std::string> keys) override;
  runtime::Task<Result<ScanPage>> ScanSome(ScanPart part) override;
  runtime::Task<Result<std::vector<ScanPage>>> ScanMany(std::vector<ScanPart> parts) override;
  std::vector<std::string> BordersIn(const std::string& begin,
                                     const std::string& end) const override;
  runtime::Task<Result<std::vector<txn::Item>>> Scan(std::string begin, std::string end,
                                                     std::uint32_t limit) override;
  Status Put(std::string key, std::string value) override;
  Status Remove(std::string key) override;
  runtime::Task<Result<std::vector<Locked>>> Lock(std::vector<std::string> keys, txn::LockMode mode,
                                                  txn::IfLocked if_locked) override;
  void BeginStatement() override;
  Savepoint Mark() override { return core_.Mark(); }
  runtime::Task<Status> RollBackTo(Savepoint savepoint) override;
  void Release(Savepoint savepoint) override {
    if (Usable()) core_.Release(savepoint);
  }
  void AllowLargeValues() override { core_.AllowLargeValues(); }
  runtime::Task<Result<bool>> SameSince(std::vector<txn::Span> spans,
                                        clock::HybridTime since) override;
  void AllowWhenFull(std::string_view prefix) override { reclaiming_.emplace(prefix); }
  void ChargeTo(const runtime::MemoryAccount& account) override { memory_.ChargeTo(account); }
  /// Only its cleanup is left.
  void Detach();

  /// Keys that it has written, 100 at most: who begins anew may lock them first.
  std::vector<std::string> TakeWritten() { return std::move(written_); }
  /// Has nobody else write the keys, and remembers what they hold: they cost nothing any more.
  /// Requires: it sees one moment.
  runtime::Task<Status> LockAhead(std::vector<std::string> keys);

  runtime::Task<Status> Commit();
  void SetDeadline(Instant deadline) { deadline_ = deadline; }
  /// Others were faster: the same may be tried anew.
  bool must_restart() const { return !failed_ && core_.fate() == txn::Fate::kRestart; }
  clock::HybridTime at() const { return core_.at(); }
  clock::HybridTime began() const { return clock::HybridTime(id_.began()); }
  std::uint64_t keys_skipped() const { return keys_skipped_; }

  // As OpenTransaction has them.
  std::uint64_t Pin(std::uint64_t pinned) { return core_.Pin(pinned); }
  void Unpin(std::uint64_t number) { core_.Unpin(number); }
  void SetReadView(txn::ReadView view) { core_.SetReadView(view); }
  void SwapReadTime(txn::ReadTime& other) { core_.SwapReadTime(other); }
  void SetWriter(std::uint64_t writer) { core_.SetWriter(writer); }
  runtime::Task<Result<std::uint64_t>> WriterOf(std::string key, std::uint64_t from);
  runtime::Task<Status> AdvanceTo(clock::HybridTime at);
  void Guard(txn::Span span, clock::HybridTime upto) {
    if (Usable()) core_.Guard(std::move(span), upto);
  }
  void TrackRows(std::shared_ptr<txn::TrackedRows> rows) { core_.TrackRows(std::move(rows)); }
  Status RemoveRow(std::string key, txn::Departure::Kind kind, std::string_view destination);
  bool CanPutIfAbsent() const { return !core_.streams(); }
  Status PutIfAbsent(std::string key, std::string value);
  const std::string& existing_key() const { return core_.existing_key(); }
  void DeferLockConfirmation(bool defers) { core_.DeferLockConfirmation(defers); }
  bool has_unconfirmed_locks() const { return core_.has_unconfirmed_locks(); }
  runtime::Task<Status> ConfirmLocks();
  std::vector<txn::Blocker> Blockers() const { return core_.Blockers(); }
  bool deadlocked() const { return core_.deadlocked(); }

  // waiting.cc: as OpenTransaction has them.
  void SetWatcher(WaitWatcher* watcher, bool in_session);
  void SetLockPolicy(txn::LockPolicy policy) { core_.SetLockPolicy(policy); }
  void UnlockAbsent(const std::vector<std::string>& keys);

  // snapshots.cc: as OpenTransaction has them.
  runtime::Task<Status> FixSnapshot(SnapshotOptions options);
  void SetSnapshotOnDemand(SnapshotOnDemand when) { snapshot_on_demand_ = when; }
  runtime::Task<Result<ExportedSnapshot>> ExportSnapshot();
  runtime::Task<Status> ImportSnapshot(ExportedSnapshot snapshot);
  /// The response to an importer.
  txn::Reply ConfirmExport(const txn::Waits& ask) const;
  /// Commit, at a later time than the lasting snapshots that this node knows of.
  runtime::Task<Status> CommitAfterSnapshots();

  // large.cc: as LargeTransaction has them.
  bool IsFull(std::size_t bytes_max) const;
  runtime::Task<Status> Flush(txn::Span span);
  bool streams() const { return core_.streams(); }

  // bulk_writes.cc: as LargeTransaction has them.
  bool CanDeleteSpans(const std::vector<txn::Span>& spans) const;
  runtime::Task<Result<bool>> DeleteSpans(std::vector<txn::Span> spans);
  void BeginLargeWrite(txn::Isolation isolation) {
    if (Usable()) core_.BeginLargeWrite(isolation);
  }
  bool UsePageLock(std::string_view key) { return core_.UsePageLock(key); }

  // ingesting.cc
  runtime::Task<Result<std::vector<std::string>>> Ingest(std::vector<std::string> blocks);

  // two_steps.cc
  /// What it has locked for itself is among what it writes from now on.
  runtime::Task<Status> KeepLocked();
  /// As txn::Transaction has them, and until that is done.
  runtime::Task<Status> Announce();
  runtime::Task<Status> Prepare(std::string anchor, clock::HybridTime after);
  void Leave();
  /// Errors: those of TwoSteps::CommitPrepared.
  runtime::Task<Status> CommitPrepared(std::string anchor);
  void DropPrepared(const std::string& anchor, const std::vector<std::string>& keys);
  void PassPrepared(bool passes) { core_.PassPrepared(passes); }
  std::size_t late_commits() const { return core_.late_commits(); }
  bool incomplete() const { return core_.incomplete(); }
  bool serializable() const { return core_.isolation() == txn::Isolation::kSerializable; }
  const txn::Writes::Map& writes() const { return core_.writes().all(); }
  const txn::Id& id() const { return id_; }
  const std::string& keyspace() const { return keyspace_; }

  /// Another coordinator asks whom it waits for.
  txn::Reply OnWaits(const txn::Waits& ask);

  /// Ends it if it is not decided yet, and waits until nothing of it is left, or some time has
  /// passed.
  runtime::Task<void> CleanUp();
  bool finished() const { return core_.finished(); }

 private:
  /// Whether anything more may be asked of it.
  Status Usable() const;
  /// Whether the request is cleanup after a commit, which may share a log entry with others.
  bool GoesInBatch(const txn::Request& request) const;
  /// Gives the core a reply, unless there is no memory for it. Then the transaction fails.
  void Step(std::uint64_t call, const txn::Reply& reply);
  /// What LockAhead has found, if it has not written the key since; else null.
  const std::optional<std::string>* KnownOf(const std::string& key);
  /// Until the core has done what it was asked for. `watched`: the watcher may end that.
  runtime::Task<Status> Drive(bool watched = true);
  /// The same, of a commit: whether it took place.
  runtime::Task<Status> Decided();
  void Dispatch();
  /// Marks a write whose puts are all allowed by AllowWhenFull.
  void MarkIfReclaiming(txn::Request& request) const;
  /// When a request that is sent now counts as lost. One to a coordinator has no shard.
  Instant AttemptDeadline(std::optional<ShardId> shard) const;
  void NoteFailure(std::optional<ShardId> shard, const Error& error, Instant sent);
  bool IsLedHere(std::optional<ShardId> shard) const;
  runtime::Task<void> Deliver(txn::Transaction::Call call);
  /// Reads of one shard, in one request.
  runtime::Task<void> DeliverTogether(std::vector<txn::Transaction::Call> calls);

  // waiting.cc
  /// Lets the watcher end the operation that `began` then.
  void PollWatcher(Instant began);
  /// Until the shards have released the locks that it has given up, but no longer than a second.
  /// False: they have not.
  runtime::Task<bool> AwaitUnlocks();

  // snapshots.cc
  bool has_snapshot() const { return reads_the_past_ || core_.fixed_time() != nullptr; }
  bool needs_snapshot() const {
    return snapshot_on_demand_ != SnapshotOnDemand::kNo && !has_snapshot();
  }
  runtime::Task<Status> FixSnapshotBefore(const std::string& key);
  /// Begins `commit_round_` if the request sets a commit time that a partial snapshot could miss.
  void AnnounceCommitTime(const txn::Request& request);
  runtime::Task<void> AwaitCommitRound();

  // read_ahead.cc
  /// The answer to a Read that was sent before the core asked for it.
  struct EarlyPage {
    explicit EarlyPage(runtime::Executor& executor) : arrived(executor) {}
    ShardId shard{};
    txn::Read read{};
    bool done = false;
    std::optional<txn::Reply> reply{};  // nullopt: it is to be asked for again
    runtime::Notification arrived;
    runtime::Reservation memory{};
  };
  /// As Deliver, but takes the page that was fetched early if there is one.
  runtime::Task<void> DeliverEarly(txn::Transaction::Call call);
  /// Sends the Read that will follow the call's, if `reply` says that there is more.
  void ReadAheadOf(std::uint64_t call, ShardId shard, const txn::Reply& reply);
  runtime::Task<void> FetchEarly(std::shared_ptr<EarlyPage> page);

  /// Has its intents become values, once its client has its answer.
  runtime::Task<void> SettleSoon();
  runtime::Task<void> BeatLoop();

  Transactions& owner_;
  const std::string keyspace_;
  const txn::Id id_;
  const bool reads_the_past_;
  const bool strict_;
  txn::Transaction core_;
  SessionMemory memory_;
  std::optional<Error> out_of_memory_;
  WaitWatcher* watcher_ = nullptr;
  std::optional<Error> interrupted_;  // why the operation that is under way was ended
  Instant deadline_;
  Duration local_timeout_;  // of a request to a leader on this node
  bool failed_ = false;     // for another reason than that others were faster
  bool settling_ = false;
  bool beats_ = false;
  SnapshotOnDemand snapshot_on_demand_ = SnapshotOnDemand::kNo;
  std::map<std::uint64_t, std::shared_ptr<const txn::FixedTime>> exported_;  // by time
  std::uint64_t commit_round_ = 0;
  std::uint64_t keys_skipped_ = 0;
  std::vector<txn::Span> commit_spans_;  // that round must reach the majorities of their shards
  std::vector<std::string> written_;
  std::set<std::string> reclaiming_;  // prefixes
  std::map<std::string, std::optional<std::string>> known_;
  std::vector<std::shared_ptr<EarlyPage>> early_pages_;  // the oldest first
  runtime::Notification changed_;
  resilience::Backoff backoff_{resilience::kRoutingRetry};
  std::optional<Error> last_error_;
  Instant failed_at_{};          // that
  runtime::TraceContext trace_;  // of the request that is in Drive
  runtime::Scope scope_;
};

}  // namespace coterie::node
