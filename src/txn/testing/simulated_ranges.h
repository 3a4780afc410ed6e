#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "check/serializable.h"
#include "clock/hybrid.h"
#include "model/kv/test_support.h"
#include "model/ranges/gate.h"
#include "txn/transaction.h"

namespace coterie::txn::testing {

/// The leaders of some range shards, and clients whose transactions go over them, on one line of
/// time. Messages are late, lost and doubled, clocks differ, leaders change, shards split and
/// merge, and coordinators die at any step. A seed gives the same run.
class SimulatedRanges {
 public:
  static constexpr std::uint64_t kKeys = 6;

  enum class Workload : std::uint8_t {
    kMixed,
    kLocking,     ///< every step locks, and leaders and borders change, but nothing else goes wrong
    kStreaming,   ///< as kMixed, and transactions flush their writes early and lock spans;
                  ///< with most seeds they also roll flushed writes back
    kCancelling,  ///< as kMixed, with lock policies, and reads and locks are cancelled
    kDeleting,    ///< amounts move between keys, also by span deletions, and keep their sum
    kGuarded,     ///< as kMixed at kSnapshot, where guards on all reads must make it serializable
  };
  explicit SimulatedRanges(std::uint64_t seed, Workload workload = Workload::kMixed);
  /// Keys and spans are read as lists, and with kLocking the shared locks are range locks.
  SimulatedRanges& UseKeyLists();
  std::size_t lists() const { return lists_; }
  /// Before Run: each flush is sent as blocks, and runs are also converted by file.
  SimulatedRanges& WithBlocks();
  std::size_t blocks() const { return blocks_; }  ///< that were proposed
  std::size_t refused_blocks() const { return refused_blocks_; }
  /// Runs clients for so long, then reads everything once more. What is wrong with what they saw;
  /// "": nothing.
  std::string Run(std::int64_t ms);
  std::size_t committed() const { return committed_; }
  std::size_t cancelled() const { return cancelled_; }
  std::size_t prepared() const { return prepared_; }        ///< and decided later
  std::size_t streamed() const { return streamed_; }        ///< and committed
  std::size_t rolled_back() const { return rolled_back_; }  ///< savepoints, after a flush
  /// Splits and merges that began with a committed run that was not converted yet.
  std::size_t outcomes_carried() const { return outcomes_carried_; }
  /// Resolves that went with the next write of their key.
  std::size_t early_resolves() const { return early_resolves_; }
  std::size_t refused_conditions() const { return refused_conditions_; }
  std::size_t deleted_spans() const { return deleted_spans_; }  ///< and committed
  std::size_t restarted() const { return restarted_; }
  std::size_t splits() const { return splits_; }
  std::size_t merges() const { return merges_; }
  Isolation isolation() const { return options_.isolation; }

 private:
  using Answer = std::function<void(std::optional<Reply> reply, Outcome outcome)>;
  struct Entry {
    std::string command;
    std::uint64_t write = 0;
    std::function<void(std::optional<Reply>)> done;
  };
  struct Waiting {
    Request request;
    std::int64_t until;
    Answer answer;
  };
  struct Shard {
    Shard(std::string begin, std::string end)
        : first_begin(std::move(begin)),
          first_end(std::move(end)),
          store(8, first_begin, first_end) {
      // The replicas that replay its log have no cache, and must give the same replies.
      store.CacheBlocksIn(storage::NewPackedMemory(metrics, /*bytes_max=*/16U << 10));
    }
    Metrics metrics;
    const std::string first_begin, first_end;
    kv::testing::MapEngine engine;
    ranges::Store store;
    ranges::Gate gate{store};
    std::size_t node = 0;  // that leads it
    std::deque<Entry> log;
    std::list<Waiting> waiting;
    std::int64_t wakes_us = 0;  // when the first that waits for an intent has waited enough
    /// What a replica needs that lags: the first state, and what was applied since.
    kv::testing::MapEngine::Map first;
    std::vector<std::string> applied;
    std::vector<std::string> replies;  ///< to those commands
    /// Another replica has applied the split that is next in the log here, which waits until then.
    std::int64_t split_until = 0;
    /// Of a shard that a split makes: its first state, as far as it is there.
    std::shared_ptr<kv::testing::MapEngine> made;
    bool led = false;
  };
  /// A lock as its client saw it: from the answer that granted it until the client said to commit.
  struct HeldLock {
    std::uint64_t holder;
    std::string key;
    LockMode mode;
    std::int64_t from_us;
    std::int64_t until_us = 0;
  };
  /// A write under a savepoint, which is flushed and then rolled back.
  struct Detour {
    std::string key;
    std::uint64_t pin;
    std::uint64_t savepoint;
    int step;
  };
  struct Running {
    Transaction transaction;
    check::ListTransaction record;
    std::optional<ScanPart> scan{};  ///< all is read page by page
    std::map<std::string, std::string> scanned{};
    /// What keys held when they were first shown to it.
    std::map<std::string, std::vector<std::int64_t>> shown{};
    std::vector<HeldLock> locks{};
    std::map<std::string, std::string> own{};  ///< what it has written and not rolled back
    std::optional<Detour> detour{};
    std::size_t client = 0;
    std::size_t node = 0;
    std::size_t step = 0;
    LockMode asked_mode{};
    bool reads_keys = false;
    enum class Doing : std::uint8_t { kNothing, kReading, kLocking };
    Doing doing = Doing::kNothing;
    bool told = false;  // its client knows what became of it
    bool settling = false;
    bool dead = false;
    /// It is committed in two steps, or is a part of that: what follows once it has done one thing.
    bool in_steps = false;
    std::function<void()> next{};
  };
  using RunningPtr = std::shared_ptr<Running>;

  void At(std::int64_t delay_us, std::function<void()> what);
  void RunUntil(std::int64_t us);
  clock::HybridTime Tick(std::size_t node);
  void Hear(std::size_t node, clock::HybridTime seen);

  void Serve(Shard& shard, Request request, std::int64_t until, Answer answer);
  void Propose(Shard& shard, const ranges::Gate::Decision& decision, Request request,
               std::int64_t until, Answer answer);
  void ApplyOne(Shard& shard);
  void Wake(Shard& shard);
  void ChangeLeader(Shard& shard);
  Reply Apply(Shard& shard, const std::string& command);
  /// As the next one of its log.
  static Reply ApplyTo(ranges::Store& store, const std::string& command);

  // simulated_borders.cc
  struct Merging;
  struct Asking;
  void SetNeighbours(ranges::Store& store, std::function<void(const Request&)> moved);
  void ChangeBorders();
  void OnMoved(Shard& shard, const Request& command);
  void BeginRight(ranges::Store& left, const Request& command);
  /// Whether the log stands still here while a split is applied elsewhere.
  bool SplitsElsewhere(Shard& shard);
  void Split(Shard& shard, const Request& request);
  void Merge(std::size_t right);
  void TakeIn(std::shared_ptr<Merging> merging);
  /// Proposes what is not about keys.
  void Govern(Shard& shard, ranges::Gate::Decision decision, std::function<void(bool)> done);
  void AskAgain(const Request& request, std::int64_t until, Answer answer);
  /// Each shard that has some of the span by now.
  void AskAllOf(const Span& span, const Request& request, std::int64_t until, Answer answer);
  void AskPart(const std::shared_ptr<Asking>& asking);

  // simulated_deletions.cc
  struct Transfer;
  using TransferPtr = std::shared_ptr<Transfer>;
  void BeginTransfer(std::size_t client);
  void ScanForTransfer(Running& running, const TransferPtr& transfer, ScanPart part);
  void MoveAmounts(Running& running, const TransferPtr& transfer);
  void DeleteForTransfer(Running& running, const TransferPtr& transfer);
  /// What is wrong with the sum of all keys; "": nothing.
  static std::string CheckSum(const std::map<std::string, std::string>& amounts);

  // simulated_runs.cc
  /// Sometimes converts a few records, or restarts the replica.
  void ConvertAtRandom(ranges::Store& store, storage::Engine& engine);
  /// Replays each log on a replica that converts at other times. Where its replies differ; "":
  /// nowhere.
  std::string CheckReplay();

  // simulated_savepoints.cc
  /// False: not this time.
  bool BeginDetour(Running& running);
  void GoOnWithDetour(Running& running);
  void CheckDetourRead(Running& running);
  void GuardReads(Running& running);

  // simulated_two_steps.cc
  struct Prepared;
  using PreparedPtr = std::shared_ptr<Prepared>;
  bool GoesInSteps(const Running& running);
  void PrepareFirst(const RunningPtr& running);
  void PrepareRest(const PreparedPtr& prepared);
  void OnPrepared(const PreparedPtr& prepared);
  void DecideLater(const PreparedPtr& prepared);
  void Decide(const PreparedPtr& prepared);
  void OnAnchorLocked(const PreparedPtr& prepared, const RunningPtr& decider);
  void OnDecided(const PreparedPtr& prepared, const RunningPtr& decider);
  /// A transaction that does what it is told; it ends by itself.
  RunningPtr NewPart(std::size_t node, Id id);
  Id NewId(std::size_t node);

  void Begin(std::size_t client);
  void Start(RunningPtr running);
  void Go(const RunningPtr& running);
  /// Plans what a client wants to do.
  check::ListTransaction Planned(std::size_t client);
  void DoNext(Running& running);
  /// Sometimes flushes or locks a span instead of the next step. False: it has done neither.
  bool DoLarge(Running& running);
  bool MustLock(const check::ListTransaction::Step& step) const;
  void ReadNext(Running& running);
  void SettleLater(const RunningPtr& running);
  void TakePage(Running& running);
  void TakeLocked(Running& running);
  void CancelSoon(const RunningPtr& running);
  void TakeList(Running& running, const std::string& list);
  /// One coordinator asks another.
  void AskCoordinator(const Request& request, const Answer& answer);
  void Deliver(const RunningPtr& running, Transaction::Call call);
  void Tell(Running& running, check::Operation::Outcome outcome);
  void NoteShown(const Running& running);
  /// Which two committed transactions held conflicting locks at once; "": none.
  std::string CheckLockExclusion() const;
  void Beat(const RunningPtr& running);
  std::string KeyAt(std::uint64_t n) const { return std::string(1, static_cast<char>('a' + n)); }

  Random random_;
  std::int64_t now_us_ = 0;
  std::multimap<std::int64_t, std::function<void()>> events_;
  struct Node {
    clock::HybridClock clock{std::chrono::hours(1)};
    std::int64_t skew_ms = 0;
  };
  std::vector<Node> nodes_;
  Routes routes_;
  std::vector<std::unique_ptr<Shard>> shards_;
  double loss_ = 0;
  bool stopping_ = false;
  /// Nothing is lost, nobody dies, and all want what they want in the same order: so nobody has to
  /// wait for long.
  bool calm_ = false;
  Options options_;
  std::map<std::uint64_t, std::weak_ptr<Running>> running_;  // by their numbers
  std::map<std::uint64_t, std::int64_t> unanswered_;         // since when
  std::size_t happened_ = 0;
  std::string too_long_;  // what went wrong before the end; nothing happens any more
  std::vector<check::ListTransaction> history_;
  std::vector<HeldLock> committed_locks_;
  std::size_t cancelled_ = 0;
  std::size_t lists_ = 0;
  const bool hands_over_locks_;  // at splits; a leader with too many does not
  const bool all_lock_;
  const bool streams_;
  const bool cancels_;
  const bool guards_reads_;
  const bool deletes_;
  bool uses_lists_ = false;
  bool uses_blocks_ = false;
  std::size_t deleted_spans_ = 0;
  std::size_t rolled_back_ = 0;
  std::size_t outcomes_carried_ = 0;
  std::size_t early_resolves_ = 0;
  std::size_t blocks_ = 0;
  std::size_t refused_blocks_ = 0;
  std::size_t refused_conditions_ = 0;
  std::int64_t next_element_ = 1;
  std::size_t committed_ = 0, restarted_ = 0, prepared_ = 0, streamed_ = 0;
  std::vector<std::weak_ptr<Running>> parts_;
  bool borders_change_ = false;
  bool changing_ = false;  // a split or a merge is under way
  std::size_t splits_ = 0, merges_ = 0;
};

}  // namespace coterie::txn::testing
