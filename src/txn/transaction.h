#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/finger_map.h"
#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "txn/bulk_writes.h"
#include "txn/key_list.h"
#include "txn/options.h"
#include "txn/routes.h"
#include "txn/writes.h"

namespace coterie::txn {

inline constexpr std::size_t kSpansMax = 1000;        ///< of what it read; then nearby ones merge
inline constexpr std::size_t kLocksMax = 1u << 17;    ///< keys that a transaction locks
inline constexpr std::size_t kLocksAtOnceMax = 1000;  ///< of them by one request

/// The coordinator's side of one transaction over any keys of one keyspace. Pure: it says what is
/// to be asked of which shard's leader, and is told the answers.
///
/// It reads what was there at one time, and keeps what it writes to itself until it commits. Then,
/// if that is all in one shard, one request writes it for good. Otherwise intents are left in all
/// shards in parallel, together with a record in the shard of the first of its keys: once all are
/// there it is committed. If that can be at a later time only, what was read is looked at again,
/// and only if it has changed the transaction must begin anew; then the record says when.
class Transaction {
 public:
  /// `id`: of no other transaction, ever; one that begins anew keeps its `began`, and so its age.
  Transaction(Id id, std::shared_ptr<const Routes> routes, Options options = {});
  Transaction(Id id, Routes routes, Options options = {})
      : Transaction(std::move(id), std::make_shared<const Routes>(std::move(routes)), options) {}

  // What its user wants; not while it is busy, and not after Commit.

  /// At kReadCommitted: what is there from now on is read.
  void BeginStatement();
  /// At kReadCommitted: exchanges the time at which it reads, so that a statement keeps its own.
  void SwapReadTime(ReadTime& other);
  /// Applies to all reads from now on. Locks always return the latest write.
  void SetReadView(ReadView view) { view_ = view; }
  /// Reads at `at` or later from now on. It restarts if what it has read has changed by then.
  void AdvanceTo(clock::HybridTime at);
  /// Reads at that time from now on, and no read moves it. It restarts as for AdvanceTo.
  void FixTime(std::shared_ptr<const FixedTime> time);
  const FixedTime* fixed_time() const { return fixed_.get(); }
  /// A page of each part. `now`, by the coordinator's clock, is what time it reads if it has read
  /// nothing yet, and the parts are in several shards.
  void Read(std::vector<ScanPart> parts, clock::HybridTime now);
  void Read(ScanPart part) { Read(std::vector<ScanPart>(1, std::move(part)), {}); }
  /// Its own writes included, once the read is done.
  std::vector<ScanPage> TakePages();
  ScanPage TakePage() { return std::move(TakePages().front()); }
  /// Whether so many keys are to be read by ReadKeys.
  bool ReadsAsList(std::size_t entries) const { return entries >= options_.sizes.list_entries; }
  /// As Read, of single keys in any order. TakeValues then has a value for each.
  void ReadKeys(std::vector<std::string> keys, clock::HybridTime now);
  std::vector<std::optional<std::string>> TakeValues();
  /// Whether nobody has written in `spans` after `since`, up to what it reads; `same` says so when
  /// that is known. Requires: it has read them.
  void Compare(const std::vector<Span>& spans, clock::HybridTime since);
  bool same() const { return same_; }
  /// Errors: kEmptyKey, kTooManyOperations (over kLocksMax or kLocksAtOnceMax).
  Status Lock(std::vector<std::string> keys, LockMode mode, IfLocked if_locked);
  /// Those that it has now, in key order, with what they hold; nullopt: others have some, and it
  /// was not to wait.
  std::optional<std::vector<LockedKey>> TakeLocked();
  /// Until it is reset, locks are meant for these rows.
  void TrackRows(std::shared_ptr<TrackedRows> rows) { tracked_ = std::move(rows); }
  /// While it is on, leaders may grant locks for writing without confirming that they lead.
  void DeferLockConfirmation(bool defers) { defers_confirmation_ = defers; }
  bool has_unconfirmed_locks() const { return !unconfirmed_.empty(); }
  /// It restarts unless the present leaders hold those locks.
  void ConfirmLocks();
  /// Errors: as Writes::Set; kInvalidArgument: it reads the past.
  Status Put(std::string key, std::string value);
  Status Remove(std::string key);
  /// As Remove, and records what has become of the key's row.
  Status RemoveRow(std::string key, Departure::Kind kind, std::string_view destination);
  /// As Put, but it restarts if the key has a value when the write reaches its shard.
  /// Requires: it does not stream. Errors: as Put; kContended: it has put the key itself.
  Status PutIfAbsent(std::string key, std::string value);
  /// The key for which PutIfAbsent has failed, or has made it restart; else "".
  const std::string& existing_key() const { return existing_key_; }
  void AllowLargeValues() { writes_.AllowLargeValues(); }
  const Writes& writes() const { return writes_; }
  /// Snapshots, as Writes has them.
  std::uint64_t Pin(std::uint64_t pinned = 0) { return writes_.Pin(pinned); }
  void Unpin(std::uint64_t number) { writes_.Unpin(number); }
  /// Names the statement that writes from now on; not 0.
  void SetWriter(std::uint64_t writer) { writer_ = writer; }
  /// The statement that last wrote the key, if that write has the number `from` or a higher one;
  /// else 0. nullopt: only the shard knows. Then FindWriter asks it, and `found_writer` answers.
  std::optional<std::uint64_t> KnownWriterOf(std::string_view key, std::uint64_t from) const;
  void FindWriter(const std::string& key, std::uint64_t from);
  std::uint64_t found_writer() const { return found_writer_; }
  /// Savepoints, as Writes has them.
  std::uint64_t Mark();
  void Release(std::uint64_t savepoint);
  /// Undoes some of what it has written since; false: there is more.
  bool GoBackSome(std::uint64_t savepoint, std::size_t steps) {
    return writes_.GoBackSome(savepoint, steps);
  }
  /// Undoes what it has flushed since. Those keys stay locked until the transaction ends.
  void UndoFlushed(std::uint64_t savepoint);
  /// Releases some of what it has locked since. False: there is more.
  bool UnlockSome(std::uint64_t savepoint);
  /// At any level, its commit fails if another transaction writes in `span` after `upto` and before
  /// that commit. A commit by `upto` costs no more. It has no effect on a transaction without
  /// writes, and must not be followed by Announce or Prepare.
  void Guard(Span span, clock::HybridTime upto);
  /// `now`: by the coordinator's clock.
  void Commit(clock::HybridTime now);
  /// Leaves what it writes in the shards, where others wait for what becomes of it: Commit says
  /// that, and nobody is in its way then, or Abandon. Until then it must Beat, and do nothing else.
  /// `now`: as of Commit. Requires: it writes something.
  void Announce(clock::HybridTime now);

  // lock_waits.cc: see README.md, "Ending a wait".

  /// Applies to the next Lock.
  void SetLockPolicy(LockPolicy policy) { next_policy_ = policy; }
  /// It belongs to a SQL session, and those find the deadlocks among themselves.
  void SetInSession(bool in_session) { in_session_ = in_session; }
  bool is_in_session() const { return in_session_; }
  /// Gives up the read or the Lock that is under way, and stays open. False: it cannot.
  bool Cancel();
  /// Cancel; or else, if it waits for others, restarts unless it has committed. False: it goes on.
  bool Interrupt();
  /// The Lock that is under way no longer waits behind other waiters.
  void PassQueue();
  /// Releases the locks on those of the keys that have no value, and that it has not written.
  void UnlockAbsent(const std::vector<std::string>& keys);
  /// Whether a shard has yet to answer a release of single locks. That does not make it busy.
  bool is_unlocking() const;

  // Large transactions: see README.md.

  /// Sends the writes within `span` to their shards as intents, and forgets them and their locks.
  /// From then on it must Beat, and cannot be prepared.
  void Flush(Span span, clock::HybridTime now);
  /// Begins a flush of so many keys within `span` that its owner sends as sorted blocks, and
  /// returns the intent that each is to become (ingesting.cc). Requires: it has not written those
  /// keys.
  Intent BeginIngest(const Span& span, std::size_t keys, clock::HybridTime now);
  /// A shard has stored some of them at `at`.
  void OnIngested(std::uint64_t at) { commit_at_ = std::max(commit_at_, at); }
  bool streams() const { return owner_.streams(); }
  std::size_t flushed_keys() const { return flushed_keys_; }
  std::size_t locked_keys() const { return locked_.size(); }
  /// Of the spans that it has read, about.
  std::size_t read_bytes() const { return read_bytes_; }

  // span_deletion.cc and page_locking.cc: see README.md.

  /// False: it has written in one of the spans, or has deleted too many.
  bool CanDeleteSpans(const std::vector<Span>& spans) const;
  /// Deletes the values that the disjoint spans have at its read time, and streams from then on.
  /// Nothing is deleted if another transaction has locked or changed one of those keys;
  /// has_deleted_spans tells. Requires: CanDeleteSpans, and it has a read time.
  void DeleteSpans(const std::vector<Span>& spans, clock::HybridTime now);
  bool has_deleted_spans() const { return !deletions_.refused; }
  /// As UndoFlushed, of those deletions. Their keys are free again.
  void UndoSpanDeletions(std::uint64_t savepoint);
  /// Forgets the last locked page, and goes on at `isolation`. If that is another level, it must be
  /// serializable, and have neither written nor locked.
  void BeginLargeWrite(Isolation isolation);
  /// Whether a key of the last page (ScanPart::lock) is locked, and is as it was read. If so, it
  /// must be the next one that is used or written.
  bool UsePageLock(std::string_view key);
  /// The pages that it has locked since its last flush, about.
  std::uint64_t unflushed_pages() const {
    return pages_.flushes == flushes_ ? pages_.asked - pages_.unlock_before : 0;
  }

  // Commit in two steps: see two_steps.h.

  /// The first step, of one that is less than serializable: leaves what it writes, later than
  /// `after`. Then Leave, once `anchor` holds something for good; or Abandon.
  void Prepare(std::string anchor, clock::HybridTime after);
  void Leave();
  /// What it has locked, does not write, and is to keep when it is prepared: it must write it.
  std::vector<std::string> LockedAlone() const;
  /// The second step, of a transaction with the id of the one that was prepared. Requires: it has
  /// locked `anchor`, and done nothing else; `keys` are all that was written.
  void CommitPrepared(const std::string& anchor, const std::vector<std::string>& keys,
                      clock::HybridTime now);
  /// Some of that is not there, and this one has committed nothing. If the anchor still is, another
  /// has not either.
  bool incomplete() const { return incomplete_; }
  /// The other second step: `anchor` is removed already, and what was left goes.
  void DropPrepared(const std::string& anchor, const std::vector<std::string>& keys);
  /// Whether it reads what others have prepared as if they had not: that takes place later. Else it
  /// waits for what becomes of it.
  void PassPrepared(bool passes) { passes_ = passes; }
  std::size_t late_commits() const { return late_commits_; }  ///< as OpenTransaction has it

  /// Finds out what has become of the owner of some intents, as a reader would that met them. It
  /// neither pushes nor waits for an owner that lives. Requires: it has done nothing else.
  void Inquire(Owner owner);
  /// Once Inquire is done. COMMITTED and ABORTED are final. ABORTED is also the verdict on a
  /// committed transaction whose intents were all resolved before the answer came.
  struct Verdict {
    State state = PENDING;
    std::uint64_t at = 0;  ///< of the commit
  };
  Verdict verdict() const { return verdict_; }

  /// Ends it, unless that cannot be had any more. It may take an answer until that is so.
  void Abandon();
  /// It is committed, and nobody waits for the rest: its intents are to become values. Others wait
  /// who meet them until then.
  void Settle();
  /// It lives. To be said every second while it commits, or others take it for dead.
  void Beat();

  // Between it and the leaders, and other coordinators.

  struct Call {
    std::uint64_t number;
    ShardId shard;              ///< whose leader is asked,
    std::uint64_t coordinator;  ///< unless it is not 0: then that node is
    Request request;
    bool read_ahead = false;  ///< a Read whose next page will be asked for in the same way
  };
  std::vector<Call> TakeCalls();
  /// What a call asks for, as long as its answer is waited for; else null.
  const Request* RequestOf(std::uint64_t call) const {
    const auto job = jobs_.find(call);
    return job == jobs_.end() ? nullptr : &job->second.request;
  }
  void Step(std::uint64_t call, const Reply& reply);
  /// No answer to it will come. After a pause of the caller's it is sent again, unless it must not.
  void Lost(std::uint64_t call, Outcome outcome);
  /// The answer to Waits about it.
  Reply OnWaits(const Waits& ask);
  /// The transactions that shards have reported to be in its way, and that it still waits for.
  std::vector<Blocker> Blockers() const;
  /// Whether it was aborted to break a deadlock.
  bool deadlocked() const { return deadlocked_; }

  /// A read, a lock or the commit is under way.
  bool busy() const { return stage_ != Stage::kOpen && stage_ != Stage::kOver; }
  Fate fate() const { return fate_; }
  /// Its fate is settled, and nothing of it is left that others could meet, or here.
  bool finished() const {
    return stage_ == Stage::kOver && jobs_.empty() && writes_.empty() && !unsettled_;
  }
  /// It is over: forgets some of what it did not write, as much as one turn takes. True: there is
  /// more.
  bool DropSome();
  /// It may be committed, though no answer says so yet.
  bool deciding() const;
  /// Abandon will say what has become of it: nothing was sent that its end could not overtake.
  bool may_end() const;
  /// Settle is still to be called; soon, if it is `wanted`.
  bool unsettled() const { return unsettled_; }
  bool wanted() const { return wanted_; }
  const Id& id() const { return id_; }
  Isolation isolation() const { return options_.isolation; }
  /// Where it looks for its keys.
  const Routes& routes() const { return routes_; }
  /// When it takes place, as far as is known.
  clock::HybridTime at() const { return clock::HybridTime(at_); }

 private:
  enum class Stage : std::uint8_t {
    kOpen,
    kMeeting,  ///< the shards of a long scan tell what time it is there
    kReading,
    kComparing,
    kInquiring,
    kLocking,
    kConfirming,
    kRefreshing,
    kFinal,     ///< all writes are in one shard, and were sent there
    kPlacing,   ///< intents
    kFlushing,  ///< intents of one that streams
    kUndoing,   ///< some of those, back to a savepoint
    kDeletingSpans,
    kFindingWriter,
    kSealing,     ///< its commit time is fixed, and told to the shards
    kChecking,    ///< nobody was faster with what it has only locked
    kRecording,   ///< the record says what becomes of them
    kRetracting,  ///< it is to say that it is aborted, unless others found it committed
    kFinding,     ///< whether all that was prepared is there
    kDeciding,    ///< one write commits it
    kOver,
  };
  /// Who waits for whom, from one on that is in the way.
  struct Search {
    std::vector<Owner> found;     // all are waited for, and are asked in this order
    std::vector<std::size_t> by;  // by which of them; the first is by this transaction
    std::size_t next = 0;
  };
  /// Whether another transaction is committed, which has promised something.
  struct Doubt {
    Owner owner;
    std::uint64_t at;
    std::vector<std::string> promised;
    bool refutes;          // what is not there is not to come any more
    std::size_t next = 0;  // of what is promised: to be looked for
  };
  /// What is read together.
  struct Asked {
    ScanPart part;  // what is left of it
    ScanPage page{};
    bool open = true;
  };
  struct Job {
    ShardId shard{};
    std::uint64_t coordinator = 0;
    Request request{};
    /// What waits for it: the job that met an intent or a lock, and the keys where it did.
    std::unique_ptr<Job> then{};
    std::vector<std::string> keys{};
    std::optional<Owner> blocker{};  ///< whom it waits for, as far as is known
    Blocker reported{};              ///< by the shard's last reply
    std::optional<Blocker> shown{};  ///< the same, once the wait is known to last
    bool probes = false;             ///< the key of that wait is only to be read
    std::unique_ptr<Search> search{};
    std::unique_ptr<Doubt> doubt{};
    std::size_t part = 0;  // of what is read together
    /// It looks for the anchor of this one, which is prepared, or was.
    std::optional<Owner> prepared{};
    bool over = false;  // the anchor is gone
    bool reports_late_commits = false;
    bool read_ahead = false;
  };
  /// What was found in a key when it was locked: when that was written, and whether it is a value.
  struct Found {
    std::uint64_t since;
    bool held;
    LockMode mode;
    std::uint64_t at;   ///< it was so then
    std::string grant;  ///< differs if the lock was lost and granted again
    bool upgraded = false;
    bool IsAs(const Found& other) const { return since == other.since && held == other.held; }
  };

  /// Flushed writes that a savepoint may take back.
  struct Undoable {
    Span span{};
    std::uint64_t newest = 0;  ///< none of their numbers is higher
  };
  struct Guarded {
    Span span;
    std::uint64_t upto;
  };

  void Send(Job job);
  /// Sends a job that the stage waits for.
  void Need(Job job);
  bool IsLast() { return --needed_ == 0; }
  void End(Fate fate);
  /// Releases its locks, and announces its commit.
  void UnlockAll();

  // reading.cc
  bool Meet();
  void OnMet(const Job& job, const Reply& reply);
  ShardId FirstShardOf(const ScanPart& part) const;
  void ReadOn();
  void AskFor(std::size_t part);
  /// Names the transaction, and which of its intents count.
  void SetReader(txn::Read& read) const;
  /// Sets the times of the job's Read, and sends it.
  void SendRead(Job job);
  void OnRead(const Job& job, const Reply& reply);
  void TakeIn(Asked& asked, Span covered, const Reply& reply);
  void Overlay(Asked& asked, Span& covered, const google::protobuf::RepeatedPtrField<Item>& found);
  bool RemembersReads() const;
  void Remember(const Span& span);
  bool KeepsSnapshot() const { return fixed_ && options_.isolation == Isolation::kSnapshot; }
  void MoveTo(std::uint64_t at, Stage next);
  void LookAgain(const Span& span, std::uint64_t after, std::uint64_t upto,
                 Refresh::Purpose purpose = Refresh::COMPARE);
  void OnRefreshed(Job job, const Reply& reply);
  void GoOn();

  // list_reading.cc
  /// Chooses the parts that are read as a list.
  void ListParts();
  ListEntry EntryOf(std::size_t number) const;
  void AskForLists();
  /// `first`: the place of the request's first entry in ListRead::pending.
  void TakeInList(std::size_t first, const Reply& reply);
  /// False: the entry is left to an ordinary read.
  bool TakeListedKey(std::size_t number, const ListResult& result);
  static bool TakeListedPage(Asked& asked, const ListResult& result);

  // locking.cc
  void NoteRangeLock(const std::string& key, std::string_view grant);
  bool HoldsLocks() const { return !locked_.empty() || !range_locks_.empty(); }
  void LockOn();
  void OnLocked(const Reply& reply);
  void AskOn(Job blocked, std::unique_ptr<Search> search);
  void OnTold(Job job, const Reply& reply);
  void BreakCircle(Job job, std::size_t last);
  std::vector<Owner> WaitsFor() const;
  bool Note(const Item& item, std::string grant, std::uint64_t at);
  /// Others may be in its way for as long as somebody thinks. It had better begin anew, and lock:
  /// who does that says how long to wait, and may give up.
  bool LocksNothing() const {
    return options_.isolation == Isolation::kSerializable && !HoldsLocks() && !streams();
  }
  /// Whether nobody else changes what the key holds.
  bool Keeps(std::string_view key) const;
  static Item ItemOf(const std::string& key, const Found& found);
  void Check();
  void CheckSome();
  Job CheckJob();
  void OnChecked(const Reply& reply);

  // departures.cc
  void AddOrigins(txn::Lock& lock) const;
  void NoteDepartures(const Reply& reply);

  // lock_waits.cc
  /// By shard and key, the mode that is to remain; nullopt: none.
  using KeptLocks = std::map<ShardId, std::map<std::string, std::optional<LockMode>>>;
  void ApplyPolicy(txn::Lock& lock) const;
  static void NoteBlocked(Job& job, const Reply& reply);
  /// Takes the answer of the first blocker's coordinator. False: there is no need to search on.
  bool OnBlockerLives(Job& blocked, const Reply& reply) const;
  /// Notes a value that no lock keeps as it is.
  void RememberUnlocked(const std::string& key);
  void SendUnlocks(const KeptLocks& kept);

  // confirming.cc
  bool MayDeferConfirmation(const txn::Lock& lock) const;

  // unblocking.cc
  void Unblock(Job job, const Reply& reply);
  void OnPushed(Job job, const Reply& reply);
  void WaitOn(std::unique_ptr<Job> blocked, const Id& pending);
  /// What waits for the record of another transaction is Inquire, and not a request.
  static bool IsInquiry(const Job& job) { return job.request.ask_case() == Request::ASK_NOT_SET; }
  void EndInquiry(Verdict verdict);
  void ProveOn(Job job);
  void OnProved(Job job, const Reply& reply);

  // committing.cc
  /// It can take place later than it has read, without another look at that.
  bool MayMove() const { return options_.isolation != Isolation::kSerializable || read_.empty(); }
  /// The latest commit time at which no guarded span has to be checked.
  std::uint64_t GuardedUpto() const;
  /// False: there is nothing to wait for.
  bool CheckGuards();
  void SendFinal();
  bool AddRead(Write& write) const;
  void LookElsewhere();
  void Place();
  bool MayStage() const;
  void PlaceAll();
  void PlaceSome();
  void OnWritten(Job job, const Reply& reply);
  /// As Mutation has them.
  struct Condition {
    std::uint64_t since = 0;
    bool held = false;
  };
  Condition ConditionOf(const Writes::Map::value_type& write) const;
  Mutation MutationOf(const Writes::Map::value_type& write) const;
  /// Adds the mutation, and the lock on its key for the leader to check.
  void AddMutation(const Writes::Map::value_type& one, Write& write) const;
  void Record();
  Job CommitJob(bool proven) const;
  void OnRecorded(const Job& job, const Reply& reply);
  void Retract();
  void OnRetracted(Job job, const Reply& reply);
  void ResolveAll();
  void ResolveSome();
  void Forget();
  void OnResolved(Job job, const Reply& reply);

  // streaming.cc
  void BeginStream(const std::string& anchor, clock::HybridTime now);
  /// Whether a transaction that has not flushed is large enough to commit like one that has.
  bool StreamsAtCommit() const;
  void BeginFlush(Span span, Stage next);
  void FlushSome();
  using WriteIterator = Writes::Map::const_iterator;
  /// Adds the mutations of one piece, from `first` on and before the key `end`. Returns its end.
  WriteIterator FillPiece(WriteIterator first, std::string_view end, Write& write);
  /// Forgets those writes and their locks, and notes where their intents will be.
  WriteIterator DropFlushed(WriteIterator first, WriteIterator last);
  void OnFlushed(const Job& job, const Reply& reply);
  void Seal();
  void OnSealed(const Reply& reply);
  void OnAdvanced();
  void PassOrSearch(std::unique_ptr<Job> blocked, const Owner& owner, std::uint64_t earliest);
  void EndStream();
  void SweepSome();
  void OnListed(Job job, const Reply& reply);

  // block_flush.cc
  bool FitsInBlock(const Writes::Map::value_type& write) const;
  /// As FillPiece, of a block. Returns `first` if the next writes are not worth one.
  WriteIterator FillBlock(WriteIterator first, std::string_view end, Write& write);
  void OnBlockReply(Job job, const Reply& reply);
  void FollowUpBlocks();

  // span_deletion.cc
  void SendSpanDeletion(const DeleteSpan& deletion);
  void UndoSpanDeletionsFrom(std::uint64_t number);
  void OnSpanDeletionReply(Job job, const Reply& reply);
  /// As KnownWriterOf, of span deletions.
  std::uint64_t DeleterOf(std::string_view key, std::uint64_t from) const;

  // page_locking.cc
  void AddPageLock(LockMode mode, Job& job);
  void NoteLockedPage(const txn::Read& read, const Reply& reply);
  /// For Writes::Value::since.
  std::uint64_t SinceOf(std::string_view key);

  // undoing.cc
  void NoteUndoable(WriteIterator first, WriteIterator last);

  // two_steps.cc
  void PlaceToStay(clock::HybridTime alive);
  void LookForAnchor(Owner owner, Job job);
  void OnAnchor(Job job, const Reply& reply);
  void PassOrWait(std::unique_ptr<Job> blocked, const Id& id, std::uint64_t now);
  void FindPrepared();
  void OnFound(const Reply& reply);
  void Decide();
  void OnDecided(Job job, const Reply& reply);
  void AskWhatBecame();
  void OnBecame(const Reply& reply);

  const Id id_;
  const std::shared_ptr<const Routes> held_routes_;
  const Routes& routes_;
  Options options_;
  Stage stage_ = Stage::kOpen;
  Fate fate_ = Fate::kOpen;
  std::uint64_t at_ = 0;            // what it reads was there then; 0: it has not read
  std::uint64_t floor_ = 0;         // it takes place later than all that its statements have seen
  std::uint64_t statement_at_ = 0;  // the statement's first time; 0: as at_
  std::map<ShardId, std::uint64_t> seen_;
  std::shared_ptr<const FixedTime> fixed_;
  std::vector<Span> read_;
  std::size_t read_bytes_ = 0;
  Writes writes_;
  ReadView view_;
  std::uint64_t writer_ = 1;
  std::uint64_t found_writer_ = 0;
  std::string existing_key_;
  std::vector<Guarded> guards_;
  Verdict verdict_;

  std::vector<Asked> asked_;
  ListRead list_;
  std::uint64_t later_ = 0;  // some of that can be read then, or later
  std::size_t late_commits_ = 0;
  std::uint64_t met_ = 0;
  bool same_ = true;             // comparing: nothing else has been found yet
  std::uint64_t refreshed_ = 0;  // refreshing: the time to move to
  Stage next_ = Stage::kOpen;    // and what it is for

  struct Locking {
    std::vector<std::string> keys;
    std::size_t next = 0;
    LockMode mode{};
    IfLocked if_locked{};
    bool refused = false;
    bool as_ranges = false;
    LockPolicy policy{};
    std::vector<std::string> unlocked{};  // read by the last request
    std::vector<LockedKey> taken;
  };
  Locking locking_;
  LockPolicy next_policy_;
  std::uint64_t lock_epoch_ = 0;  // see Unlock.epoch
  bool in_session_ = false;
  FingerMap<Found> locked_;
  // By shard and grant: from the first key to the last.
  std::map<std::pair<ShardId, std::uint64_t>, Span> range_locks_;
  struct LockUndo {
    std::string key;
    std::optional<Found> before;  // nullopt: it was not locked
  };
  std::vector<LockUndo> lock_undo_;      // since the first savepoint
  std::vector<std::size_t> lock_marks_;  // of each, how many there were
  std::set<ShardId> lock_shards_;
  std::shared_ptr<TrackedRows> tracked_;
  std::vector<std::string> unconfirmed_;  // locked keys
  bool defers_confirmation_ = false;
  std::string check_from_;  // the first of them that is still to be looked at
  bool checked_all_ = false;
  bool doomed_ = false;  // it is the youngest of a circle
  bool passes_ = true;   // over what is prepared
  bool deadlocked_ = false;

  Owner owner_;  // of its intents
  bool placed_ = false;
  std::string place_from_;  // the first key of the next piece of intents
  bool placed_all_ = false;
  std::uint64_t commit_at_ = 0;
  std::uint64_t looked_at_ = 0;  // before one write: what is locked in other shards; 0: it need not
  std::uint64_t staged_at_ = 0;  // its record may be STAGED then; 0: it is not
  bool recorded_ = false;        // its record says that it is committed
  bool stays_ = false;           // once its intents are there it is for its owner to go on
  bool incomplete_ = false;
  bool unsettled_ = false;
  bool wanted_ = false;

  std::uint64_t flushes_ = 0;
  Span flushing_;              // what is left of the flush that is under way
  std::vector<Span> flushed_;  // all its intents are within these
  std::size_t flushed_keys_ = 0;
  bool numbered_ = false;                      // the flush that is under way
  std::uint64_t oldest_flushed_ = UINT64_MAX;  // the bounds of the numbers in its intents
  std::uint64_t newest_flushed_ = 0;
  std::vector<Undoable> undoable_;
  std::vector<Span> undoing_;  // what is left of the rollback that is under way
  std::uint64_t undo_from_ = 0;
  SpanDeletions deletions_;
  LockedPages pages_;
  FlushedBlocks blocks_;

  std::uint64_t next_call_ = 1;
  std::size_t needed_ = 0;
  std::map<std::uint64_t, Job> jobs_;
  std::vector<Call> calls_;
};

}  // namespace coterie::txn
