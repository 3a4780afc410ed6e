#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "clock/hybrid.h"
#include "clock/hybrid_source.h"
#include "model/ranges/gate.h"
#include "model/ranges/load.h"
#include "model/ranges/lock_table.h"
#include "model/ranges/old_intents.h"
#include "model/ranges/store.h"
#include "node/kind/ranges.h"
#include "node/shards/model_group.h"
#include "node/shards/scan_pacer.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::feed {
class Wanted;
}
namespace coterie::ranges {
class Changes;
struct PinnedRows;
}  // namespace coterie::ranges

namespace coterie::node {

/// How a range shard stands among the others of its node.
struct RangeStart {
  /// Its keys, until its log says otherwise: all from `begin` to `end`, "" being no end.
  std::string begin;
  std::string end;
  /// The one of all range shards of this reactor; it outlives the group.
  clock::HybridClock* clock = nullptr;
  /// Shared by all range shards of this reactor; it outlives the group.
  ScanPacer* scans = nullptr;
  /// The same: the memory of the one file that the reactor's shards convert at a time.
  std::weak_ptr<runtime::MemoryCharge>* converted_file = nullptr;
  ranges::Store::NewEngine new_engine;
  std::function<void()> moved;  ///< its log has changed its bounds
  /// Asks for the verdict on a transaction of its keyspace (RangeBorders::Inquire).
  std::function<runtime::Task<Result<txn::Transaction::Verdict>>(txn::Owner owner)> inquire;
  /// See RangeBorders::Push.
  std::function<runtime::Task<Result<std::uint64_t>>(txn::Owner owner, std::uint64_t after)> push;
  /// The locks that the split which created the shard has handed over, if this node saw it.
  std::optional<txn::Request> first_locks{};
};

/// This node's replica of a shard of a keyspace that is partitioned by range: a range store on one
/// Raft group, and, while it leads, what requests of transactions are answered by.
class RangeGroup final : public RangeReplica, public ModelGroup {
 public:
  /// As RaftGroup::Open.
  static runtime::Task<Result<std::unique_ptr<RangeGroup>>> Open(
      const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
      storage::WalShard recovered, GroupStart start, RangeStart among);

  // ModelGroup
  void Start() override;
  void Stop() override;
  RaftGroup& group() override { return *group_; }
  RangeGroup* range() override { return this; }
  std::uint64_t bytes() override { return store_.bytes(); }
  runtime::Task<Status> Suspend(Instant deadline) override;
  void Resume() override;

  // RangeReplica
  runtime::Task<Result<txn::Reply>> Ask(txn::Request request, Instant deadline) override;

  const ranges::Store& store() const { return store_; }
  bool leading() const { return group_->replica().status().leading; }
  /// What it has to do, if it leads.
  txn::ShardLoad load() const;
  /// How long what is replaced can be read; 0: as long as usual. Before `held_until_ms` nothing is
  /// forgotten that can be read now.
  /// History from `held_from_ms` on is kept in any case.
  void SetHistory(std::uint64_t history_ms, std::uint64_t held_until_ms,
                  std::optional<std::uint64_t> held_from_ms);
  /// Whether a transaction has lately read here at a time that is older than half of the history.
  bool has_old_reader() const { return world_.Now() < old_reader_until_; }
  /// As Store::PrepareSplit. Error kStaleEpoch: the key is not its own any more.
  Result<bool> PrepareSplit(const txn::Split& split);
  /// The locks that its last split has handed over, if that split created `right`.
  std::optional<txn::Request> TakeLocksFor(ShardId right);

 private:
  using Decision = ranges::Gate::Decision;
  /// What a request waits for; the log may go on with it after the request was given up.
  struct Proposal {
    explicit Proposal(runtime::Executor& executor) : reply(executor) {}
    runtime::Slot<Result<txn::Reply>> reply;
  };
  static constexpr int kManyAtOnce = 64;  // requests that are answered in one turn

  RangeGroup(const GroupHost& host, ShardId shard, RangeStart among);
  RaftReplica& replica() { return group_->replica(); }
  runtime::Task<Result<std::string>> OnAsk(NodeId from, std::string body, Instant deadline);
  /// Await it at once.
  runtime::Task<Result<txn::Reply>> Serve(NodeId from, txn::Request&& request, Instant deadline);
  /// Adds this leader's ID and clock.
  void Stamp(txn::Reply& reply);
  runtime::Task<Result<txn::Reply>> Stamped(runtime::Task<Result<txn::Reply>> answer);
  runtime::Task<Result<txn::Reply>> Lead(txn::Request request, Term term, Instant deadline);
  runtime::Task<Result<txn::Reply>> LeadMany(txn::Request together, Term term, Instant deadline);
  /// Of what is asked together: after so many bytes of answers it is to be asked for again.
  static bool PutOff(const txn::Request& one, std::size_t bytes, txn::Reply& all);
  /// Of the same: whether others get the reactor before it is answered.
  static bool YieldsBefore(const txn::Request& one, const txn::Reply& all);
  /// The part of Lead that follows once it is known to lead still. `came`: the request.
  /// `pinned`: see ranges::PinRowsIn.
  runtime::Task<Result<txn::Reply>> Answer(txn::Request request, Term term, Instant came,
                                           Instant deadline, ranges::PinnedRows* pinned = nullptr);
  /// The same for a long scan, whose reply may join several pages (parallel_scan.h).
  runtime::Task<Result<txn::Reply>> AnswerScan(txn::Request request, Term term, Instant came,
                                               Instant deadline);
  /// Until the first key of `blocked` may be free for `request`, or `until` comes.
  runtime::Task<void> AwaitKey(const txn::Request* request, const Decision* blocked, Instant until);
  // range_past.cc
  static bool IsPast(const txn::Request& request);
  /// Answers by this replica's state, if nobody writes then any more; else who leads does.
  runtime::Task<Result<txn::Reply>> ReadPast(txn::Request request, Instant deadline);
  runtime::Task<Result<txn::Reply>> AskLeading(txn::Request request, Instant deadline);
  runtime::Task<Status> CloseUpTo(clock::HybridTime at, Instant deadline);
  void NoteOldReader(const txn::Request& request);
  /// Has the log say how long its history is.
  runtime::Task<void> KeepLoop();
  // range_changes.cc
  runtime::Task<Result<std::string>> OnChanges(std::string body, Instant deadline);
  /// Whether all that is wanted is here, and nothing of it is still to be written.
  bool HasWritten(const feed::Wanted& wanted) const;
  /// Whether all keys that are wanted are here.
  bool HasKeys(const feed::Wanted& wanted) const;
  /// The answer to a Wanted with `wait_ms`.
  runtime::Task<std::string> AwaitWrite(feed::Wanted wanted, Instant deadline);
  /// True: `owner` cannot commit before `before`, and `changes` passes its intents up to then.
  runtime::Task<bool> PassByPush(ranges::Changes* changes, txn::Owner owner, std::uint64_t before,
                                 Instant deadline);
  /// The same, or it has aborted. After a failure it does not ask again for a while.
  runtime::Task<bool> TryToPass(ranges::Changes* changes, txn::Owner owner, std::uint64_t before,
                                Instant deadline);
  /// Until nobody has asked for some time.
  std::shared_ptr<ranges::Changes> FollowChanges();
  runtime::Task<void> ForgetChanges();
  void NoteIntentWait(const txn::Request& request);
  /// Whether the next writer is to clean up at once, and not in a batch (Reply.wanted).
  bool TakeWanted();
  /// Tells who coordinates a transaction that somebody waits for its intents.
  runtime::Task<void> Hurry(txn::Owner owner);
  /// What is not about keys: its bounds, and who leads it (range_bounds.cc).
  runtime::Task<Result<txn::Reply>> Govern(txn::Request request, Term term, Instant deadline);
  /// Transfers leadership together with the locks, and reopens the gate if that fails. A
  /// transfer to this node only logs the locks, and keeps the gate closed until Resume.
  runtime::Task<void> TransferWithLocks(Decision closing, Term term, Instant deadline,
                                        std::shared_ptr<runtime::Slot<Status>> done);
  /// Waits until all that earlier leaders committed is applied. The first time in a term it then
  /// takes over the locks that were handed to this leader.
  runtime::Task<Status> CatchUp(Term term, Instant deadline);
  void InheritLocks(Term term);
  /// The key in the middle of what it holds, as `next`; "": it is not known yet, or there is none.
  runtime::Task<txn::Reply> Halve(Instant deadline);
  runtime::Task<void> Survey();
  /// The answer to a Measure.
  runtime::Task<Result<txn::Reply>> Measure(txn::Span span);
  void OnMoved(const txn::Request& command);
  /// The log of the right side's group begins behind that state.
  static void CompleteRightSide(const txn::Split& split, storage::Batch& batch);
  runtime::Task<Result<txn::Reply>> Propose(Decision decision, Term term, Instant deadline);
  /// `command` has headroom, as RaftReplica::ProposeInTerm takes it.
  runtime::Task<void> Settle(MutableBuffer command, Term term, std::uint64_t write,
                             std::shared_ptr<Proposal> proposal);
  /// Whether it leads in `term`, and is ready to decide as its leader.
  bool Leads(Term term);
  /// Later than all times that this node has given or heard of, and than all that is written here.
  clock::HybridTime Tick();
  // range_purge.cc
  runtime::Task<Result<runtime::JobStep>> PurgeStep();
  /// Asks the engine for the space of what was purged, if that is much.
  runtime::Task<Status> ReclaimPurged();
  /// For a shard without commands. False: it has no garbage that would need the clock.
  runtime::Task<Result<bool>> AdvanceClockForGarbage();
  // range_intents.cc
  runtime::Task<Result<runtime::JobStep>> IntentStep();
  runtime::Task<Result<runtime::JobStep>> InquireSome();
  runtime::Task<Result<runtime::JobStep>> ResolveSome(Term term);
  void StartConversion();
  runtime::Task<Result<runtime::JobStep>> ConvertStep();
  /// Whether the next step of the conversion goes into a file.
  bool ConvertsByFile();

  const GroupHost& host_;
  runtime::World& world_;
  const ShardId shard_;
  RangeStart among_;
  clock::HybridClock& clock_;
  clock::HybridSource source_;
  ranges::Store store_;
  ranges::Gate gate_;
  ranges::LockTable locks_;
  ranges::Load load_;
  Term gate_term_;     // that the gate decides in
  Term caught_up_;     // leading in it, and everything of earlier terms is applied
  ShardId split_off_;  // by its last split
  std::optional<txn::Request> split_off_locks_;
  runtime::Notification settled_;
  // The flushed blocks that it has proposed and not yet applied, by term and clock.
  std::map<std::pair<Term, std::uint64_t>, std::shared_ptr<Proposal>> blocks_;
  /// A scan that locks its pages.
  struct LockingScan {
    Term term;
    std::uint64_t transaction = 0;
    std::uint64_t at = 0;
    bool operator==(const LockingScan&) const = default;
  };
  LockingScan confirmed_scan_{};     // the last one that has passed a barrier
  Instant waited_ = Instant::min();  // somebody, for another's intent
  std::size_t wanted_writes_ = 0;    // writes that must still resolve their intents at once
  clock::HybridTime closed_;         // nobody writes by then any more, and what was written is here
  bool suspended_ = false;
  bool stopped_ = false;
  bool surveying_ = false;
  std::string middle_;  // as the last survey found it
  Instant surveyed_at_{};
  std::uint64_t history_ms_ = ranges::kHistoryMs;
  std::uint64_t held_until_ms_ = 0;
  std::optional<std::uint64_t> held_from_ms_;
  Instant old_reader_until_ = Instant::min();
  std::shared_ptr<ranges::Changes> changes_;  // null: nobody follows them
  Instant changes_asked_{};
  Instant feed_inquiry_due_ = Instant::min();
  struct Purging {
    std::uint64_t backlog = 0;
    std::uint64_t steps = 0;            // since it was idle
    std::uint64_t reclaimed_bytes = 0;  // of Store::purged
    LogIndex applied;                   // when it became idle last,
    Instant applied_since;              // and since when that is so
  } purging_;
  struct {
    std::shared_ptr<runtime::MemoryCharge> file;  // while the store has one
    LogIndex applied;                             // when commands were last counted
    Instant counted_at;
    Instant busy_until;
  } converting_{};
  /// One round of the job that resolves old intents.
  struct IntentRound {
    enum class Stage : std::uint8_t { kCounting, kInquiring, kResolving };
    ranges::OldIntents intents;
    Term term;
    Stage stage = Stage::kCounting;
    std::optional<ranges::OwnerKey> asked{};  // the last one, while it inquires
    std::optional<Error> error{};             // of an inquiry
    Instant recount_at{};
  };
  std::optional<IntentRound> round_;
  // The transaction whose coordinator has listed its intents here last, to resolve them itself.
  std::uint64_t swept_by_ = 0;
  Instant swept_at_ = Instant::min();
  std::unique_ptr<RaftGroup> group_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
