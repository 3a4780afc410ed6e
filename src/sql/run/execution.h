#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include <set>
#include "base/knob.h"
#include "runtime/world.h"
#include "sql/plan/plan.h"
#include "sql/run/statement_budget.h"
#include "sql/run/subquery_cache.h"
#include "sql/state/context.h"
#include "sql/state/snapshot.h"
#include "txn/options.h"

namespace coterie::sql {

class AfterEvents;
class Profile;
class RowStore;
class ScanPrefetcher;
class SystemRowCache;
class ValueSet;
class Work;
struct ExternalBounds;
struct SessionState;

/// What a statement may keep in memory at once: rows that it sorts, groups and joins, and the
/// values that it is computing. 53200 beyond.
inline constexpr std::size_t kStatementMemoryMax = 256u << 20;
inline constexpr Knob kBatchRows{"sql.batch_rows", 256};
/// A batch of computed rows ends early once it has this many bytes.
inline constexpr Knob kBatchBytes{"sql.batch_bytes", 4u << 20, 64};

/// The memory that a value takes beside the Datum itself, shared or not. Stops counting above
/// kStatementMemoryMax.
std::size_t BytesOf(const Datum& value);
/// 53200.
SqlError OverBudget();

/// One run of one statement: what its plan and its expressions share.
class Execution {
 public:
  /// All outlive it.
  struct Surroundings {
    runtime::World& world;
    Work& work;
    SessionState& session;
  };
  Execution(Surroundings around, const Row& its_parameters, std::shared_ptr<const Context> context)
      : world(around.world),
        work(around.work),
        session(around.session),
        parameters(its_parameters),
        snapshot(around.work),
        context_(std::move(context)),
        call(context_->call),
        budget_(around.session) {}

  runtime::World& world;
  Work& work;
  SessionState& session;
  const Row& parameters;
  Snapshot snapshot;

 private:
  const std::shared_ptr<const Context> context_;
  std::uint64_t settings_revision_ = context_->settings_revision;
  std::set<std::string> setting_texts_;  // that `call` has pointed to since FollowSettings

 public:
  CallContext call;
  /// Brings `call` up to date after something that may have changed the session's settings.
  void FollowSettings();
  /// Those of `call`, which follow search_path.
  const CatalogNames& names() const { return static_cast<const CatalogNames&>(*call.style.names); }
  /// For an execution within this one.
  const std::shared_ptr<const Context>& context() const { return context_; }

  std::uint64_t changed = 0;   ///< rows, as the statement's tag tells them
  bool yields = true;          ///< false: Compute suspends only for what it must ask for
  std::size_t row_bytes = 32;  ///< of the largest row that was read lately, as it is stored
  Profile* profile = nullptr;  ///< of EXPLAIN ANALYZE, which outlives the cursors; null: none
  /// Collects the AFTER events of its writes; null: each write fires its own.
  AfterEvents* after_events = nullptr;
  /// The scan of a large UPDATE or DELETE that locks the pages that it reads; null: none.
  const Plan* locking_scan = nullptr;
  txn::LockMode scan_lock = txn::LockMode::kExclusive;
  SubqueryCache subqueries;
  ScanPrefetcher* prefetcher = nullptr;  ///< of the innermost ScanPrefetcher::Scope; null: none
  std::uint64_t sample_seed = 0;         ///< of TABLESAMPLE without REPEATABLE; 0: not drawn yet

  /// Forgets what it has kept for all rows, so that it can be used with other parameters.
  void Reset();

  // For cursors.

  /// The expressions' values for a row, if they can be had at once. False: Compute them.
  bool TryCompute(const std::vector<ExprPtr>& expressions, const Frame& frame, Row* out);
  /// The same, but also false if the statement has had the reactor for long enough: Compute yields.
  bool TryInTurn(const std::vector<ExprPtr>& expressions, const Frame& frame, Row* out);
  /// The same, and waits for what has to be waited for. Errors: those of the expressions.
  runtime::Task<SqlStatus> Compute(const std::vector<ExprPtr>* expressions, Frame frame, Row* out);
  /// Like TryInTurn for one expression, without preparing for anything that it cannot do. `out` may
  /// be a parameter, and stays as it is if the result is false. Requires: IsElementary.
  bool TryAssign(const Expr& expression, Datum* out);
  /// Leaves the rows for which the only condition holds, if there is one: NULL is no. `outer`: of
  /// the queries around. `for_subqueries` batches the reads of its subqueries; null: none does.
  runtime::Task<SqlStatus> Filter(const std::vector<ExprPtr>* condition, const Frame* outer,
                                  Batch* rows, ScanPrefetcher* for_subqueries = nullptr);
  /// Bytes of the long texts and arrays in the row that was computed last.
  std::size_t computed_bytes() const { return held; }
  /// Charges a row that is kept until the statement ends. Error: 53200.
  SqlStatus Keep(const Row& row);
  /// Bytes that the statement keeps now.
  std::size_t memory() const { return memory_; }
  /// Whether a batch or a cache of this size should grow no further, because the node is short of
  /// memory.
  bool IsPressed(std::size_t bytes) { return bytes >= kPressedBytes && !HasRoom(kPressedBytes); }
  bool EndsBatch(std::size_t bytes) { return bytes >= kBatchBytes.value() || IsPressed(bytes); }
  /// Reserves optional memory beside what the statement holds.
  bool HasRoom(std::size_t more) { return budget_.TryGrowOptional(used() + more); }
  /// Reserves what it holds and `more`, which it is about to allocate. Errors: 53200, 57014.
  runtime::Task<SqlStatus> Reserve(std::size_t more) { return budget_.Await(used() + more); }
  /// Returns the memory that it does not hold, before it waits for its client or ends.
  void ReleaseSpareMemory() { budget_.ShrinkTo(used()); }
  /// For results that must not depend on the node's free memory.
  void ExemptFromBudget() { budget_.Exempt(); }
  /// Caches a subquery's answer: see SubqueryCache::Add.
  void Remember(const Expr& subquery, const Frame& frame, const Datum& answer);
  /// Says that so many rows have been worked on; true: it is time to Rest.
  bool Count(std::size_t rows) { return (worked_ += rows) >= 2000 || is_tired(); }
  /// Lets others have the reactor. Errors: 57014.
  runtime::Task<SqlStatus> Rest();

  // For Evaluate.

  void Fail(SqlError error) {
    if (!error_) error_ = std::move(error);
  }
  /// What `expression` came to, if it was asked; else asks. `arguments`: of a session's function.
  const Datum* Answer(const Expr& expression, const Frame& frame);
  void Ask(const Expr& expression, const Frame& frame, Row arguments);
  /// An expression that has stopped is evaluated again from its beginning. A volatile call that it
  /// had made must then give the same value, and have no second effect. Null: it had not made it.
  const Datum* Repeated(const Expr& call) const;
  void NoteVolatile(const Expr& call, const Datum& value);
  /// Counts work, in bytes or their like: a step of an expression is kStepWork.
  void Spend(std::size_t amount) { spent_ += amount; }
  static constexpr std::size_t kStepWork = 32;
  /// Charges what an expression gave, from operands of `input_bytes`, to memory and to time. After
  /// much work it remembers the value and stops the evaluation, so that Compute can yield and
  /// resume in the middle of an expression.
  void Account(const Expr& expression, const Datum& value, std::size_t input_bytes);
  /// Whether the evaluation may stop and resume although it needs no answer.
  bool may_pause() const { return may_pause_; }
  /// Returns what may_pause() was.
  bool AllowPause(bool on) { return std::exchange(may_pause_, on); }
  bool should_pause() const { return may_pause_ && spent_ >= kPauseWork.value(); }
  /// Stops the evaluation so that Compute can yield. It resumes with these as the values of the
  /// expression's arguments. Requires: should_pause().
  void Pause(const Expr& expression, Row operands);
  bool is_resumed() const { return !resumed_.empty(); }
  /// What the expression gave before the evaluation yielded; null: it is still to be computed.
  const Datum* Resumed(const Expr& expression) const;
  std::size_t held = 0;          ///< bytes of the operands and results that Evaluate holds now
  const Datum* bound = nullptr;  ///< the operands of the nearest Let
  /// There is an error or a question: whatever Evaluate gives means nothing.
  bool stopped() const { return error_ || asked_.expression != nullptr || paused_; }

  /// Many values that are the same for all rows of a statement, by their keys: each row looks for
  /// one among them. No more than the array holds that they are of.
  struct Values {
    std::unordered_set<std::string> keys{};
    bool has_null = false;
  };
  std::unordered_map<const Expr*, Values> lists;

  /// Rows that a WITH query has given, for those that refer to it.
  std::map<const void*, void*> shared;
  /// The rows of the system tables that the statement has read, by table.
  std::shared_ptr<SystemRowCache> system_rows;

 private:
  friend class BufferMemory;
  friend class Memory;
  static constexpr std::size_t kPressedBytes = 256U << 10;
  std::size_t used() const { return memory_ + buffered_ + subqueries.bytes(); }
  /// Checks what it keeps and `more` against its own limit and the node's budget. Error: 53200.
  SqlStatus CheckMemory(std::size_t more) {
    if (memory_ + more <= kStatementMemoryMax && budget_.Covers(used() + more)) return {};
    return GrowMemory(more);
  }
  SqlStatus GrowMemory(std::size_t more);
  /// Work between two yields: some milliseconds.
  static constexpr Knob kTurnWork{"sql.turn_work", 4u << 20, 8192};
  /// Work within one row before it yields. Less is left to the yields between rows.
  static constexpr Knob kPauseWork{"sql.pause_work", 64U << 20, 64};
  bool is_tired() const { return yields && spent_ >= kTurnWork.value(); }
  /// Evaluates the expressions from `*next` on into `out`, until one stops. `*bytes`: of those
  /// before it.
  void EvaluateFrom(const std::vector<ExprPtr>& expressions, const Frame& frame, Row* out,
                    std::size_t* next, std::size_t* bytes);
  void Forget();
  runtime::Task<SqlResult<Datum>> Resolve(const Expr* expression, Frame frame, Row arguments);
  runtime::Task<SqlResult<Datum>> ResolveRoutine(const RoutineCall& routine, Row arguments);
  /// Whether the expression is a subquery whose answers may be taken from `subqueries`.
  bool IsCached(const Expr& expression) const;
  runtime::Task<SqlResult<Datum>> Collect(const Expr* subquery, Cursor* cursor);

  std::optional<SqlError> error_;
  struct Question {
    const Expr* expression = nullptr;
    Frame frame{};
    Row arguments{};
  };
  Question asked_;
  std::map<const Expr*, Datum> answers_;  // for one row
  std::map<const Expr*, Datum> resumed_;  // for one expression
  std::map<const Expr*, Datum> kept_;     // for all
  /// The volatile calls that the current row has made. The first takes no allocation.
  struct VolatileCalls {
    using Call = std::pair<const Expr*, Datum>;
    const std::vector<ExprPtr>* expressions = nullptr;  // that stopped in TryCompute
    std::size_t count = 0;
    std::size_t earlier = 0;  // so many are from before the evaluation last stopped
    Call first{};
    std::vector<Call> more{};
  };
  VolatileCalls made_;
  bool may_pause_ = false;
  bool paused_ = false;
  std::size_t worked_ = 0;
  std::size_t spent_ = 0;
  std::size_t memory_ = 0;
  std::size_t buffered_ = 0;  // see BufferMemory
  StatementBudget budget_;

 public:
  /// By subquery: see Expr::lookup_type. They give back memory, so they are destroyed first.
  std::unordered_map<const Expr*, std::shared_ptr<ValueSet>> value_sets;
  /// The rows of users' functions in FROM whose arguments are the same for the whole statement.
  std::map<const Expr*, std::shared_ptr<RowStore>> function_rows;
  /// The same of the functions of schema `coterie` that write.
  std::map<const Expr*, Row> consumed_rows;
  /// Which records and objects the statement reads, so that all its scans agree (sql/external/).
  std::shared_ptr<ExternalBounds> external_bounds;
};

/// What a cursor holds in memory, as long as it does.
class Memory {
 public:
  explicit Memory(Execution& execution) : execution_(execution) {}
  Memory(const Memory&) = delete;
  ~Memory() { GiveAll(); }
  /// Error: 53200.
  SqlStatus Take(std::size_t bytes);
  /// Requires: the value is kept until GiveAll. What values share is charged once.
  SqlStatus Take(const Datum& value);
  SqlStatus Take(const Row& row);
  void GiveAll() {
    execution_.memory_ -= std::exchange(bytes_, 0);
    execution_.budget_.Trim(execution_.used());
    shared_.clear();
  }
  std::size_t bytes() const { return bytes_; }

 private:
  Execution& execution_;
  std::size_t bytes_ = 0;
  std::set<const void*> shared_;
};

/// The size of a buffer or cache that has a bound of its own. It counts in the node's budget, but
/// not against kStatementMemoryMax.
class BufferMemory {
 public:
  explicit BufferMemory(Execution& execution) : execution_(execution) {}
  BufferMemory(const BufferMemory&) = delete;
  BufferMemory& operator=(const BufferMemory&) = delete;
  ~BufferMemory() { execution_.buffered_ -= bytes_; }

  /// Always records the size. False: await Execution::Reserve.
  bool Resize(std::size_t bytes) {
    execution_.buffered_ += bytes - std::exchange(bytes_, bytes);
    return execution_.budget_.Covers(execution_.used()) ||
           execution_.budget_.TryGrow(execution_.used());
  }

 private:
  Execution& execution_;
  std::size_t bytes_ = 0;
};

/// Its value for a row. Does not suspend: what cannot be had so (a subquery's answer, the next of a
/// sequence) it asks `execution` for, and is to be called again; see Execution::Compute.
Datum Evaluate(const Expr& expression, const Frame& frame, Execution& execution);

/// Whether it only reads, compares and does integer arithmetic on parameters and constants, so that
/// it has no effects and never waits.
bool IsElementary(const Expr& expression);

}  // namespace coterie::sql
