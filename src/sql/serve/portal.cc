#include "sql/serve/portal.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/knob.h"
#include "resilience/backoff.h"
#include "sql/define/materialized_views.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_locks.h"
#include "sql/scoped_assign.h"
#include "sql/serve/commands.h"
#include "sql/serve/cursors.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/lock_wait.h"
#include "sql/state/past_reads.h"
#include "sql/state/rights.h"
#include "sql/system/sequence_functions.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kAllRows = std::size_t{1} << 40;
constexpr Duration kRetryFor = 20s;  ///< how long a statement that stands alone is tried

/// REFRESH ... CONCURRENTLY may have replaced the rows just before the query took its snapshot.
bool MayHaveMissedRefresh(const Statement& statement, const Work* work, const SqlError& error) {
  if (statement.writes || statement.locks || statement.calls_routines || work == nullptr ||
      work->isolation() != txn::Isolation::kReadCommitted ||
      error.message != TableHasChanged().error().message) {
    return false;
  }
  return std::ranges::any_of(statement.uses, [&](const auto& use) {
    const TablePtr table = statement.catalog->Find(use.first);
    return table != nullptr && table->stored.materialized();
  });
}

/// A statement that has passed a lost table lock can meet a row with a column that it does not
/// know. It cannot decode that row, but the row is not damaged.
Task<std::unexpected<SqlError>> DiagnoseDamage(SessionState* session, SqlError error) {
  if (!error.Is("XX001")) co_return std::unexpected(std::move(error));
  const CatalogPtr known = session->schema_locks->base();
  const SqlResult<CatalogPtr> latest = co_await session->database.LatestCatalog(session);
  const auto has_new_column = [](const auto& change) {
    const auto& [was, is] = change;
    return was != nullptr && is != nullptr && is->types.size() > was->types.size();
  };
  if (latest && std::ranges::any_of((*latest)->TablesChangedSince(*known), has_new_column))
    co_return TableHasChanged();
  co_return std::unexpected(std::move(error));
}

bool WritesOnlyTemporaryTables(const Statement& statement) {
  return statement.has_plan() && !statement.has_effects &&
         std::ranges::all_of(statement.uses, [&](const auto& use) {
           const Privileges needed = use.second;
           return use.first >= kFirstTemporaryOid ||
                  (!statement.locks && (needed & privilege::kChanges) == 0);
         });
}

SqlStatus CheckMayWrite(const SessionState& session, const Statement& statement) {
  if (!statement.writes && !statement.locks) return {};
  const bool has_as_of = !session.settings.Get("coterie.as_of").empty();
  const bool past = has_as_of || PastReadTime(session) != clock::HybridTime();
  if (!past && !session.settings.IsOn("transaction_read_only")) return {};
  if (!past && session.settings.Get("coterie.max_staleness") == "0" &&
      WritesOnlyTemporaryTables(statement)) {
    return {};
  }
  std::string_view word = std::string_view(statement.tag).substr(0, statement.tag.find(' '));
  if (!statement.writes) word = "SELECT FOR UPDATE";
  SqlError error{.state = "25006"};
  error.message =
      fmt::format("cannot execute {} in a read-only transaction", word.empty() ? "this" : word);
  if (has_as_of) error.hint = "The past is read until RESET coterie.as_of.";
  return std::unexpected(std::move(error));
}

using Locks = decltype(SessionState::advisory);

/// What an attempt has locked, the next one locks again: that counts once. Their names stay, for
/// what is written of them to be given back.
void Uncount(const Locks& before, Locks* now) {
  for (auto& [lock, held] : *now) {
    const auto found = before.find(lock);
    const SessionState::Advisory then =
        found == before.end() ? SessionState::Advisory() : found->second;
    held.in_doubt =
        held.in_doubt || held.session != then.session || held.transaction != then.transaction;
    for (std::size_t i = 0; i < held.session.size(); ++i) {
      held.session[i] = std::min(held.session[i], then.session[i]);
      held.transaction[i] = std::min(held.transaction[i], then.transaction[i]);
    }
  }
}

/// 0: it has none, as COPY of a query.
Oid TargetTableOf(const Statement& statement) {
  if (statement.copy != nullptr) {
    const bool of_table = statement.node()->copy_stmt->relation != nullptr;
    return of_table && !statement.copy->columns.empty() ? statement.copy->columns[0].table : 0;
  }
  for (const auto& [table, needed] : statement.uses) {
    if ((needed & privilege::kChanges) != 0) return table;
  }
  return 0;
}

/// Of static storage.
std::string_view JobNameOf(const Statement& statement) {
  for (const std::string_view word : {"COPY", "INSERT", "UPDATE", "DELETE", "MERGE"}) {
    if (statement.tag.starts_with(word)) return word;
  }
  return "WITH";
}

}  // namespace

std::size_t BytesOfRow(const Row& row) {
  std::size_t bytes = sizeof(Row) + row.size() * sizeof(Datum);
  for (const Datum& value : row) bytes += BytesOf(value);
  return bytes;
}

// A client or a routine may leave rows unread, and the statement has still run.
StatementPortal::~StatementPortal() { EndObserving(); }

void StatementPortal::StartProgress() {
  const Statement& statement = *bound_;
  if (progress_ || (statement.copy == nullptr && !(statement.writes && statement.has_plan())))
    return;
  const Progress::Command command = statement.copy == nullptr     ? Progress::Command::kWrite
                                    : statement.copy->from_client ? Progress::Command::kCopyFrom
                                                                  : Progress::Command::kCopyTo;
  progress_.emplace(session_.state(), command, TargetTableOf(statement), JobNameOf(statement));
}

bool StatementPortal::BeginObserving() {
  if (std::exchange(observed_, true)) return false;
  SessionState& state = session_.state();
  const Statement& statement = *bound_;
  const bool top_level = !nested_ && state.depth == 0;
  StartProgress();
  // The query of DECLARE counts in its FETCH statements.
  if ((nested_ && state.depth == 0) || !tracker_.Begin(state, statement, top_level)) return false;
  if (top_level) state.activity.query_id = statement.identity.id;
  return statement.identity.id == 0;
}

Task<void> StatementPortal::Identify() {
  SessionState& state = session_.state();
  co_await IdentifyStatement(&state, bound_.get());
  if (state.depth == 0) state.activity.query_id = bound_->identity.id;
}

void StatementPortal::EndObserving() {
  progress_.reset();
  if (!tracker_.is_tracking()) return;
  const bool counts = statement_->has_plan() || command_tag_.starts_with("SELECT") ||
                      command_tag_.starts_with("FETCH");
  tracker_.Finish(inserter_ != nullptr ? inserter_->count() : counts ? Count() : 0);
}

SqlStatus StatementPortal::CountCopied(std::size_t bytes) {
  if (!observed_) {
    StartClock();
    StartProgress();
  }
  if (progress_) progress_->bytes += bytes;
  return session_.state().CheckRunning();
}

void StatementPortal::ExpectPartialFetch() {
  // Drivers and loops often fetch all rows after all, which then costs at most three times as much.
  constexpr double kUndeclaredShare = 1.0 / 3;
  const SessionState& state = session_.state();
  if (!statement_->selects || statement_->writes) return;
  // Without a fixed snapshot, only a sort gives a slow client the rows of one moment. A
  // serializable transaction that may write has none.
  if (IsolationOf(state.settings.Get("transaction_isolation")) == txn::Isolation::kSerializable &&
      !state.settings.IsOn("transaction_read_only")) {
    return;
  }
  share_ = kUndeclaredShare;
  if (!statement_->for_cursor) return;
  const std::string& fraction = state.settings.Get("cursor_tuple_fraction");
  std::from_chars(fraction.data(), fraction.data() + fraction.size(), share_);
}

Task<SqlStatus> StatementPortal::MakeVariant() {
  tracker_.BeginPlanning();
  COT_CO_ASSIGN(variant_, co_await statement_->plans->Make(&session_.state(), &values_, share_));
  tracker_.EndPlanning();
  co_return SqlStatus();
}

void StatementPortal::Reset() {
  running_.snapshot = nullptr;
  running_.uses = nullptr;
  cursor_.reset();
  inserter_.reset();
  execution_.reset();
  ready_.clear();
  ready_at_ = 0;
  ended_ = false;
  command_tag_.clear();
}

/// Whatever is run again, and commands too, have the time of one statement.
void StatementPortal::StartClock() {
  SessionState& state = session_.state();
  if (std::exchange(clock_runs_, true) || nested_ || state.depth > 0) return;
  if (state.running == nullptr) session_.NoteStatement(*bound_);
  state.StartStatementTimeout();
}

SqlStatus StatementPortal::CheckAllowed() const {
  COT_TRY(CheckMayWrite(session_.state(), *statement_));
  return CheckRights(session_.state(), statement_->uses, statement_->locks);
}

SqlStatus StatementPortal::RecheckRights() {
  const std::uint64_t revision = RightsRevision(session_.state());
  if (revision == rights_revision_) return {};
  COT_TRY(CheckRightsOf(session_.state(), statement_->user, statement_->uses, statement_->locks));
  rights_revision_ = revision;
  return {};
}

Task<SqlStatus> StatementPortal::Start() {
  SessionState& state = session_.state();
  if (AreRightsStale(state)) COT_CO_TRY(co_await RefreshRights(&state));
  // Who copies has rows only once, and who locks them wants no others to: they wait rather than
  // begin anew, as who has already had to begin anew does.
  // A volatile routine may lock too, and each of its statements must see the latest rows.
  const bool waits =
      statement_->locks || statement_->may_write || (contended_ && statement_->writes);
  const bool at_once = session_.is_alone() && statement_->copy_plan == nullptr &&
                       (!waits || statement_->calls_redis);  // which needs it to be serializable
  // The plan decides how the catalog's version is checked, so it is chosen first if it can be.
  variant_ = nullptr;
  if (statement_->plans != nullptr && session_.IsCurrent(*statement_)) {
    variant_ = statement_->plans->Find(state, values_, share_);
    if (variant_ == nullptr) COT_CO_TRY(co_await MakeVariant());
  }
  if (!session_.TryTableLocks(*statement_, variant_.get())) {
    COT_CO_TRY(co_await session_.AwaitTableLocks(statement_.get(), variant_.get()));
    if (!session_.IsCurrent(*statement_)) variant_ = nullptr;
  }
  if (at_once && BeginPointRead()) {
    co_await RunPointRead();
    if (ended_) co_return SqlStatus();
  }
  COT_CO_ASSIGN(
      Work* const work,
      co_await session_.Enter(at_once ? SqlSession::Manner::kAtOnce : SqlSession::Manner::kAsTold,
                              statement_->calls_routines ? nullptr : variant_.get()));
  generation_ = session_.generation();
  COT_CO_TRY(co_await ChooseLockedVariant());
  session_.schema_locks().BeginUse(work);
  rights_revision_ = RightsRevision(state);
  COT_CO_TRY(CheckPopulated(*state.catalog, statement_->uses));
  if (statement_->copy_plan != nullptr && session_.is_alone()) work->NoteSingleStatement();
  ChooseShortcuts(*work);
  if (!defers_confirmation_ && HasLocksToConfirm() && MayReachWrittenTable(*work))
    COT_CO_TRY(co_await work->ConfirmLocks());
  OpenPlan(*work, state.MakeContext());
  co_return co_await FixSnapshot();
}

void StatementPortal::OpenPlan(Work& work, std::shared_ptr<const Context> context) {
  SessionState& state = session_.state();
  execution_.emplace(
      Execution::Surroundings{.world = state.database.world(), .work = work, .session = state},
      values_, std::move(context));
  const Snapshot* const outer = running_.outer != nullptr ? running_.outer->snapshot : nullptr;
  if (nested_ && nested_->read_only && outer != nullptr) execution_->snapshot.Share(*outer);
  running_.snapshot = &execution_->snapshot;
  running_.uses = &statement_->uses;
  const Frame frame{.row = &nothing_};
  if (statement_->copy_plan != nullptr) {
    inserter_ = std::make_unique<Inserter>(*statement_->copy_plan, *execution_, frame);
  } else if (statement_->has_plan()) {
    cursor_ = sql::OpenPlan(*(variant_ != nullptr ? variant_->plan : statement_->plan), *execution_,
                            frame);
  }
}

SqlStatus StatementPortal::CheckReadOnly() const {
  const Statement& statement = *statement_;
  if (!nested_ || !nested_->read_only) return {};
  if (statement.has_plan() && !statement.writes && !statement.locks) return {};
  std::string_view what = std::string_view(statement.tag).substr(0, statement.tag.find(' '));
  if (what.empty() || (statement.selects && statement.writes)) what = "this statement";
  if (statement.selects && !statement.writes) what = "SELECT FOR UPDATE";
  return Refuse("0A000", fmt::format("{} is not allowed in a non-volatile function", what));
}

Task<SqlStatus> StatementPortal::StartNested(bool as_cursor) {
  SessionState& state = session_.state();
  Work& work = *session_.work();
  COT_CO_TRY(CheckReadOnly());
  if (AreRightsStale(state)) COT_CO_TRY(co_await RefreshRights(&state));
  COT_CO_TRY(CheckAllowed());
  rights_revision_ = RightsRevision(state);
  COT_CO_TRY(CheckPopulated(*state.catalog, statement_->uses));
  variant_ = statement_->plans->Find(state, values_, share_);
  if (variant_ == nullptr) COT_CO_TRY(co_await MakeVariant());
  if (!session_.TryTableLocks(*statement_, variant_.get())) {
    COT_CO_ASSIGN(const bool changed,
                  co_await session_.AwaitTableLocks(statement_.get(), variant_.get()));
    if (changed) co_return TableHasChanged();
  }
  session_.schema_locks().Use(&work);
  generation_ = session_.generation();
  OpenPlan(work, state.depth > 0 ? state.NestedContext() : state.MakeContext());
  co_return co_await FixSnapshot(as_cursor);
}

Task<SqlStatus> StatementPortal::Open() {
  if (!statement_->has_plan()) co_return SqlStatus();
  started_ = true;
  ExpectPartialFetch();
  running_.outer = session_.state().running;
  co_return co_await StartNested(/*as_cursor=*/true);
}

Task<SqlStatus> StatementPortal::RunCommandOnce() {
  COT_CO_TRY(CheckReadOnly());
  COT_CO_TRY(CheckMayWrite(session_.state(), *statement_));
  const bool atomic = nested_ ? nested_->atomic : !session_.is_alone();
  if (!session_.TryTableLocks(*statement_))
    COT_CO_TRY(co_await session_.AwaitTableLocks(statement_.get()));
  if (!statement_->table_locks.named.empty()) session_.schema_locks().Use(nullptr);
  SqlResult<CommandAnswer> answer = co_await RunCommand(&session_, statement_, values_, atomic);
  if (!answer) co_return co_await DiagnoseDamage(&session_.state(), std::move(answer.error()));
  ready_ = std::move(answer->rows);
  command_memory_ = std::move(answer->memory);
  command_tag_ = std::move(answer->tag);
  ended_ = true;
  co_return SqlStatus();
}

Task<SqlStatus> StatementPortal::Gather(std::size_t count) {
  static constexpr Knob kRowsAtOnce("sql.portal_rows", 10'000);
  std::size_t bytes = 0;
  while (!ended_ && ready_.size() - ready_at_ < count) {
    if (count != kAllRows && execution_->EndsBatch(bytes)) break;
    const std::size_t want = std::min(count - (ready_.size() - ready_at_), kRowsAtOnce.value());
    execution_->FollowSettings();  // a SET may have come between two fetches
    SqlResult<Batch> next = co_await cursor_->Next(want);
    if (!next) {
      next.error().message =
          execution_->context()->names->WithNames(std::move(next.error().message));
      co_return co_await DiagnoseDamage(&session_.state(), std::move(next.error()));
    }
    Batch rows = std::move(*next);
    if (AreRightsStale(session_.state())) COT_CO_TRY(co_await RefreshRights(&session_.state()));
    COT_CO_TRY(RecheckRights());
    for (const Row& row : rows) bytes += BytesOfRow(row);
    if (count == kAllRows && bytes > kStatementMemoryMax) co_return std::unexpected(OverBudget());
    // The caller encodes them. This is the last moment at which a write can be refused.
    if (bytes > runtime::kSmallAccountBytes && bytes <= kStatementMemoryMax + kBatchBytes.value())
      COT_CO_TRY(co_await execution_->Reserve(bytes));
    ended_ = rows.empty();
    if (ended_) execution_->snapshot.Release();
    if (ready_at_ == ready_.size()) {
      ready_ = std::move(rows);
      ready_at_ = 0;
    } else {
      ready_.erase(ready_.begin(),
                   ready_.begin() + static_cast<std::ptrdiff_t>(std::exchange(ready_at_, 0)));
      std::ranges::move(rows, std::back_inserter(ready_));
    }
  }
  co_return SqlStatus();
}

Task<SqlStatus> StatementPortal::RunOnce() {
  if (!statement_->has_plan()) co_return co_await RunCommandOnce();
  for (;;) {
    COT_CO_TRY(co_await Start());
    if (ended_) co_return SqlStatus();
    // What writes has done so when its first row comes; what only reads sees one moment.
    SqlStatus done = co_await Gather(1);
    if (defers_confirmation_ && EndDeferring(done))
      COT_CO_TRY(co_await session_.work()->ConfirmLocks());
    if (!done && session_.schema_locks().is_behind() &&
        MayHaveMissedRefresh(*statement_, session_.work(), done.error())) {
      Reset();
      COT_CO_TRY(co_await session_.CatchUp(/*between_statements=*/true));
      if (!session_.IsCurrent(*statement_)) continue;
    }
    if (done || !done.error().Is(Work::kOldCatalog) || session_.state().depth > 0) co_return done;
    Reset();
    session_.state().RetractNotices();
    COT_CO_TRY(co_await session_.ReadCatalog());
  }
}

Task<SqlStatus> StatementPortal::RunAlone() {
  runtime::World& world = session_.state().database.world();
  const Instant until = world.Now() + kRetryFor;
  const Locks locks = session_.state().advisory;
  const ScopedAssign retries(session_.state().activity.may_retry, true);
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    SqlStatus done = co_await RunOnce();
    if (done && (statement_->writes || statement_->may_write)) {
      // A query that gives more than a batch is committed later, and cannot be retried.
      if (statement_->has_plan())
        done = co_await Gather(statement_->writes ? kAllRows : kAllRows - 1);
      if (done && ended_) done = co_await session_.Commit();
    }
    if (!done && !conditional_keys_.empty()) {
      SqlError error =
          co_await conditional_keys_.Explain(&session_.state(), std::move(done.error()));
      done = std::unexpected(std::move(error));
    }
    if (done || !IsRetryableConflict(done.error()) || session_.has_committed() ||
        (world.Now() > until && (contended_ || !statement_->has_plan())))
      co_return done;
    // With a new snapshot the statement could miss the row without an error.
    if (IsPartitionMove(done.error())) co_return done;
    session_.state().RetractNotices();
    Reset();
    contended_ = true;
    session_.state().activity.DiscardWrites();
    session_.Abandon();
    Uncount(locks, &session_.state().advisory);
    co_await session_.state().database.locks().GiveAll(&session_.state(), /*transaction=*/true);
    co_await runtime::Sleep(world.executor(), backoff.Next(world.random()));
    COT_CO_TRY(session_.state().CheckRunning());
  }
}

Task<SqlStatus> StatementPortal::RunFirst() {
  if (nested_) return statement_->has_plan() ? StartNested() : RunCommandOnce();
  if (session_.state().depth == 0) session_.state().BeginNotices();
  // A COPY without rows has not been started by Take.
  if (statement_->copy_plan != nullptr) return Start();
  return session_.is_alone() ? RunAlone() : RunOnce();
}

Task<SqlStatus> StatementPortal::FinishCopy() {
  SqlStatus finished = co_await inserter_->Finish();
  if (!finished) co_return co_await DiagnoseDamage(&session_.state(), std::move(finished.error()));
  COT_CO_TRY(RecheckRights());
  if (session_.is_alone()) COT_CO_TRY(co_await session_.Commit());
  ended_ = true;
  co_return SqlStatus();
}

Task<SqlResult<Portal::Rows>> StatementPortal::Fetch(std::size_t limit) {
  Rows out{.done = statement_->node() == nullptr};
  if (out.done) co_return out;
  SessionState& state = session_.state();
  StartClock();
  if (BeginObserving()) co_await Identify();
  tracker_.Resume();
  std::optional<NestingLevel> level;
  if (nested_) {
    COT_CO_TRY(level.emplace(state).Check());
    if (state.CountSteps(SessionState::kCallSteps)) COT_CO_TRY(co_await state.Rest());
  }
  running_.outer = state.running;
  const ScopedAssign running(state.running, &running_);
  // A plan that starts now decides this itself, and a commit checks all locks.
  const bool resumes =
      started_ ? !ended_ : !statement_->has_plan() && !statement_->ends_transaction;
  if (resumes && !nested_ && HasLocksToConfirm())
    COT_CO_TRY(co_await session_.work()->ConfirmLocks());
  if (!std::exchange(started_, true)) {
    // A routine that asks for a whole batch goes on to the end.
    if (limit > 0 && (!nested_ || limit < kBatchRows.value())) ExpectPartialFetch();
    COT_CO_TRY(co_await RunFirst());
  }
  if (!ended_ && generation_ != session_.generation())
    co_return Refuse("34000", "the portal's transaction has ended");
  if (inserter_ != nullptr && !ended_) COT_CO_TRY(co_await FinishCopy());
  const std::size_t want = limit == 0 ? kBatchRows.value() : limit;
  // The caller encodes all that it gets, shared values each time, so it gets a bounded amount.
  std::size_t end = ready_at_;
  std::size_t bytes = 0;
  for (bool gathered = cursor_ == nullptr; end - ready_at_ < want && bytes < kBatchBytes.value();) {
    if (end < ready_.size()) {
      bytes += BytesOfRow(ready_[end++]);
      continue;
    }
    if (std::exchange(gathered, true)) break;
    const std::size_t counted = end - ready_at_;
    COT_CO_TRY(co_await Gather(want));
    end = ready_at_ + counted;
  }
  if (bytes > kStatementMemoryMax + kBatchBytes.value()) co_return std::unexpected(OverBudget());
  out.rows.assign(std::make_move_iterator(ready_.begin() + static_cast<std::ptrdiff_t>(ready_at_)),
                  std::make_move_iterator(ready_.begin() + static_cast<std::ptrdiff_t>(end)));
  ready_at_ = end;
  given_ += out.rows.size();
  out.done = ended_ && ready_at_ == ready_.size();
  // The client may take its time before it wants more.
  clock_runs_ = !out.done && (limit == 0 || out.rows.size() < limit);
  if (out.done) {
    cursor_.reset();
    command_memory_ = {};
    if (!nested_) out.tag = Tag();
    if (state.depth == 0) co_await ReturnSequenceNumbers(&state);
  }
  if (execution_ && !clock_runs_) execution_->ReleaseSpareMemory();
  tracker_.Pause();
  if (progress_ && progress_->command == Progress::Command::kCopyTo) progress_->rows = given_;
  if (out.done) EndObserving();
  co_return out;
}

std::uint64_t StatementPortal::Count() const {
  if (statement_->has_plan())
    return statement_->selects || !execution_ ? given_ : execution_->changed;
  // CREATE TABLE AS and MOVE have theirs only in the tag.
  std::uint64_t count = given_;
  const char* const end = command_tag_.data() + command_tag_.size();
  std::from_chars(command_tag_.data() + (command_tag_.rfind(' ') + 1), end, count);
  return count;
}

std::string StatementPortal::Tag() const {
  if (!statement_->has_plan() && statement_->copy_plan == nullptr) return command_tag_;
  if (inserter_ != nullptr) return fmt::format("COPY {}", inserter_->count());
  const bool counted = statement_->tag == "SELECT" || statement_->tag == "COPY";
  return fmt::format("{} {}", statement_->tag, counted ? given_ : execution_->changed);
}

Task<SqlStatus> StatementPortal::Take(std::vector<Row> rows) {
  StartClock();
  if (BeginObserving()) co_await Identify();
  tracker_.Resume();
  const ScopedAssign running(session_.state().running, &running_);
  if (!std::exchange(started_, true)) {
    session_.state().BeginNotices();
    COT_CO_TRY(co_await Start());
  }
  if (generation_ != session_.generation())
    co_return Refuse("34000", "the portal's transaction has ended");
  if (AreRightsStale(session_.state())) COT_CO_TRY(co_await RefreshRights(&session_.state()));
  COT_CO_TRY(RecheckRights());
  Batch unused;
  const std::size_t count = rows.size();
  SqlStatus added = co_await inserter_->Add(std::move(rows), &unused);
  if (!added) co_return co_await DiagnoseDamage(&session_.state(), std::move(added.error()));
  if (progress_) progress_->rows += count;
  tracker_.Pause();
  co_return SqlStatus();
}

}  // namespace coterie::sql
