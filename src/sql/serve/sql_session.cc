#include "sql/serve/sql_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <tuple>
#include <utility>

#include "sql/mutants.h"
#include "sql/run/scan/point_read.h"
#include "sql/scoped_assign.h"
#include "sql/serve/commands.h"
#include "sql/serve/nested_statements.h"
#include "sql/serve/object_copy.h"
#include "sql/serve/portal.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/activity/transaction_ids.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/fiber.h"
#include "sql/state/node_memory.h"
#include "sql/state/offloader.h"
#include "sql/state/past_reads.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

SqlSession::SqlSession(Database& database, SessionStart start)
    : state_(database, std::move(start)) {
  state_.catalog = database.catalog();
  nested_ = MakeNestedStatements(*this);
  state_.nested = nested_.get();
  state_.activity.prepared_statements = [this] { return ListStatements(); };
  state_.activity.Connect();
  database.monitor().Add(&state_);
}

SqlSession::~SqlSession() {
  state_.background.Cancel();
  state_.database.monitor().Remove(&state_);
  state_.cursors.clear();
  state_.activity.Disconnect(ending_);
  if (const std::uint64_t id = state_.activity.transaction_id; id != 0)
    state_.database.transaction_ids().End(id, /*committed=*/false);
  state_.database.channels().Forget(&state_);
  state_.database.locks().Forget(&state_);
  state_.database.Sweep({storages_.begin(), storages_.end()});
}

Task<SqlResult<std::vector<std::string>>> SqlSession::Split(std::string_view text) {
  state_.activity.BeginQuery(text, /*is_whole=*/true);
  if (text.size() < kLargeStatementBytes.value()) co_return SplitStatements(text);
  COT_CO_TRY(co_await ReserveForParsing(text));
  auto split = [whole = std::string(text)] { return SplitStatements(whole); };
  co_return co_await state_.database.offloader->Run(std::move(split));
}

Task<SqlStatus> SqlSession::ReserveForParsing(std::string_view text) {
  const std::size_t bytes = EstimatePlanBytes(text);
  if (bytes <= parse_memory_.bytes()) co_return SqlStatus();
  co_return co_await AwaitMemory(&state_, &parse_memory_, bytes - parse_memory_.bytes());
}

SqlStatus SqlSession::CheckFailed(const Node* statement) {
  if (SqlStatus exists = state_.database.CheckExists(); !exists)
    state_.End(std::move(exists.error()));
  if (state_.told.end) return std::unexpected(*state_.told.end);
  if (transaction_ != Transaction::kFailed || (statement != nullptr && EndsTransaction(statement)))
    return {};
  return Refuse("25P02",
                "current transaction is aborted, commands ignored until end of transaction block");
}

txn::Isolation IsolationOf(std::string_view level) {
  if (level == "serializable") return txn::Isolation::kSerializable;
  return level == "repeatable read" ? txn::Isolation::kSnapshot : txn::Isolation::kReadCommitted;
}

namespace {

constexpr std::int64_t kTimestampEpochUs = 946'684'800'000'000;  ///< since when timestamps count

/// What a plan is found by.
std::string KeyOf(std::string_view text, const std::vector<Oid>& parameters) {
  std::string out(text);
  for (const Oid type : parameters) {
    for (int shift = 32; shift >= 0; shift -= 8) {
      out += static_cast<char>(std::uint64_t{type} >> shift);
    }
  }
  return out;
}

/// The same for a statement that is planned. What PREPARE and DECLARE have inside has their text,
/// and is something else.
std::string KeyOf(const Statement& statement) {
  std::string out = KeyOf(statement.text, statement.parameters);
  if (statement.node() != statement.parsed.tree->stmts[0]->stmt) out += '\0';
  return out;
}

/// 'text' or $$text$$; $1 is a parameter.
bool HasQuotes(std::string_view text) {
  for (std::size_t i = text.find_first_of("'$"); i != text.npos;
       i = text.find_first_of("'$", i + 1)) {
    const bool parameter =
        text[i] == '$' && i + 1 < text.size() && text[i + 1] >= '0' && text[i + 1] <= '9';
    if (!parameter) return true;
  }
  return false;
}

bool HaveSameColumns(const Prepared& a, const Prepared& b) {
  return std::ranges::equal(a.columns, b.columns, [](const Column& one, const Column& other) {
    return one.type == other.type && one.name == other.name;
  });
}

/// The version would be among its reads, so that any schema change would make it fail.
bool MayAssumeCatalog(const Work& work) {
  return !work.relies_on_table_locks || work.isolation() != txn::Isolation::kSerializable;
}

bool NeedsCatalog(const Node* statement) {
  switch (statement->node_case) {
    case COT_NODE(SELECT_STMT):
    case COT_NODE(INSERT_STMT):
    case COT_NODE(UPDATE_STMT):
    case COT_NODE(DELETE_STMT):
    case COT_NODE(MERGE_STMT):
    case COT_NODE(CALL_STMT):
    case COT_NODE(COPY_STMT):
    case COT_NODE(DECLARE_CURSOR_STMT):
    case COT_NODE(EXPLAIN_STMT):
      return true;
    default:
      return false;
  }
}

}  // namespace

SqlStatus SqlSession::Plan(Statement* statement, std::vector<Oid> parameters) {
  return BindStatement(*this, statement, std::move(parameters));
}

Task<SqlStatus> SqlSession::PlanInTurns(Statement* statement, std::vector<Oid> parameters) {
  if (statement->text.size() < kLargeStatementBytes.value())
    co_return Plan(statement, std::move(parameters));
  // The fiber is destroyed first: an unfinished binder must still find it.
  const ScopedAssign<Fiber*> current(state_.fiber, nullptr);
  Fiber fiber(state_.database.world(), [&] { return Plan(statement, std::move(parameters)); });
  state_.fiber = &fiber;
  co_return co_await fiber.Run();
}

Task<SqlResult<std::shared_ptr<const Prepared>>> SqlSession::Prepare(std::string text,
                                                                     std::vector<Oid> parameters) {
  state_.activity.BeginQuery(text);
  // Planning may have to read the catalog. The portal starts the time again.
  state_.StartStatementTimeout();
  co_return co_await PlanOrFind(std::move(text), std::move(parameters));
}

Task<SqlResult<StatementPtr>> SqlSession::PlanOrFind(std::string text,
                                                     std::vector<Oid> parameters) {
  std::string key;
  if (text.size() <= PlanCache::kTextBytesMax) key = KeyOf(text, parameters);
  const StatementPtr found = key.empty() ? nullptr : plans_.Find(key);
  auto statement = std::make_shared<Statement>();
  if (found != nullptr) {
    statement->parsed = found->parsed;
  } else if (text.size() < kLargeStatementBytes.value()) {
    COT_CO_ASSIGN(statement->parsed, trees_ != nullptr ? trees_->FindOrParse(text) : Parse(text));
  } else {
    COT_CO_TRY(co_await ReserveForParsing(text));
    auto parse = [text] { return Parse(text); };
    COT_CO_ASSIGN(statement->parsed, co_await state_.database.offloader->Run(std::move(parse)));
  }
  const Node* const node = statement->node();
  if (node != nullptr) COT_CO_TRY(CheckFailed(node));
  // What it means is looked up in the transaction that it runs in: nobody changes that in between.
  if (node != nullptr && NeedsCatalog(node)) COT_CO_TRY(co_await EnterToPlan());
  if (found != nullptr && IsCurrent(*found) && TryTableLocks(*found)) co_return found;
  statement->text = std::move(text);
  COT_CO_TRY(co_await PlanAndLock(statement.get(), std::move(parameters)));
  KeepPlan(std::move(key), statement);
  co_return statement;
}

/// If it will mean the same later: what is in quotes may say "now", or be read as the session's
/// settings have it.
void SqlSession::KeepPlan(std::string key, const StatementPtr& statement) {
  const Node* const node = statement->node();
  const bool timeless = !HasQuotes(statement->text) || COT_SQL_MUTANT(kNowForEver);
  const bool lasts = statement->plans != nullptr
                         ? timeless && !state_.catalog_changed
                         : node != nullptr && node->node_case == COT_NODE(TRANSACTION_STMT);
  if (lasts && !key.empty()) plans_.Keep(state_.database.world(), std::move(key), statement);
}

bool SqlSession::IsCurrent(const Statement& statement) const {
  return sql::IsCurrent(state_, statement);
}

StatementPtr SqlSession::Latest(StatementPtr statement) {
  if (IsCurrent(*statement)) return statement;
  StatementPtr found = plans_.Find(KeyOf(*statement));
  const bool usable = found != nullptr && IsCurrent(*found) && HaveSameColumns(*found, *statement);
  return usable ? found : statement;
}

Task<SqlResult<StatementPtr>> SqlSession::Renew(StatementPtr statement) {
  statement = Latest(std::move(statement));
  if (IsCurrent(*statement)) co_return statement;
  auto fresh = std::make_shared<Statement>();
  fresh->text = statement->text;
  fresh->parsed = statement->parsed;
  COT_CO_TRY(co_await PlanInTurns(fresh.get(), statement->parameters));
  if (!HaveSameColumns(*fresh, *statement)) {
    co_return Refuse("0A000", "cached plan must not change result type");
  }
  if (fresh->text.size() <= PlanCache::kTextBytesMax) KeepPlan(KeyOf(*fresh), fresh);
  co_return fresh;
}

Task<SqlResult<std::unique_ptr<Portal>>> SqlSession::Bind(
    std::shared_ptr<const Prepared> prepared_statement, Row values) {
  state_.activity.BeginQuery(prepared_statement->text);
  ++prepared_statement->executions;
  const StatementPtr statement =
      Latest(std::static_pointer_cast<const Statement>(std::move(prepared_statement)));
  COT_CO_TRY(CheckFailed(statement->node()));
  // A simple query has no values. The extended protocol has counted its values already.
  if (values.empty() && !statement->parameters.empty()) {
    co_return Refuse("42P02",
                     fmt::format("there is no parameter ${}", statement->parameters.size()));
  }
  if (values.size() != statement->parameters.size()) {
    co_return Refuse(
        "08P01",
        fmt::format("bind message supplies {} parameters, but prepared statement requires {}",
                    values.size(), statement->parameters.size()));
  }
  alone_ = false;
  if (!statement->copy_object.empty()) co_return NewObjectCopyPortal(*this, statement);
  co_return std::make_unique<StatementPortal>(*this, statement, std::move(values));
}

void SqlSession::NoteBegin() {
  temporary_before_ = state_.temporary;
  temporary_functions_before_ = state_.temporary_functions;
  state_.catalog_changed = false;
  state_.transaction_time = TimestampNow(state_.database.world());
  state_.settings.BeginTransaction();
  state_.activity.BeginTransaction(state_.transaction_time);
  state_.activity.transaction_started = state_.transaction_time;
}

std::unique_ptr<Work> SqlSession::NewWork(txn::Isolation isolation, clock::HybridTime as_of) {
  auto work = std::make_unique<Work>(state_.database, isolation, as_of);
  work->ChargeTo(state_.memory);
  work->relies_on_table_locks = true;
  work->watcher().session = &state_;
  state_.activity.works.PushBack(*work);
  return work;
}

SqlResult<clock::HybridTime> SqlSession::AsOf() const {
  if (!state_.settings.frequent().may_read_past) return clock::HybridTime();
  std::string text = state_.settings.Get("coterie.as_of");
  const std::string& staleness = state_.settings.Get("coterie.max_staleness");
  if (text.empty() && staleness != "0" && state_.settings.IsOn("transaction_read_only"))
    text = "-" + staleness;
  if (text.empty()) return clock::HybridTime();
  const std::int64_t now = TimestampNow(state_.database.world());
  std::int64_t then = now;
  if (text[0] == '-') {
    then -= 1000 * Milliseconds(std::string_view(text).substr(1)).value_or(0);
  } else {
    const std::string& zone = state_.settings.Get("TimeZone");
    COT_ASSIGN(const Datum at,
               FromText(type_oid::kTimestamptz, -1, text, TextStyle{.time_zone = zone}));
    then = at.integer();
  }
  if (then > now || then <= -kTimestampEpochUs) {
    return Refuse("22023", fmt::format("there is nothing to be read as of \"{}\"", text));
  }
  const clock::HybridTime at = clock::MakeHybridTime(
      static_cast<std::uint64_t>((then + kTimestampEpochUs) / 1000), UINT16_MAX);
  if (!state_.settings.Get("coterie.as_of").empty()) return at;
  // However old it may be, it has what the session wrote, and what it was told of.
  const std::string& token = state_.settings.Get("coterie.token");
  clock::HybridTime least = std::max(state_.wrote_at, EarliestStaleReadTime(state_));
  if (!token.empty()) {
    std::uint64_t value = 0;
    const auto read = std::from_chars(token.data(), token.data() + token.size(), value);
    if (read.ec != std::errc() || read.ptr != token.data() + token.size())
      return Refuse("22023", fmt::format("invalid value for \"coterie.token\": \"{}\"", token));
    least = std::max(least, clock::HybridTime(value));
  }
  if (at >= least) return at;
  const auto now_ms = static_cast<std::uint64_t>((now + kTimestampEpochUs) / 1000);
  return clock::PhysicalMs(least) < now_ms ? least : clock::HybridTime();
}

Task<SqlStatus> SqlSession::Begin(txn::Isolation isolation, const PlanVariant* plan,
                                  bool may_retry) {
  COT_CO_ASSIGN(const clock::HybridTime as_of, AsOf());
  if (as_of != clock::HybridTime()) COT_CO_TRY(co_await PreparePastRead(&state_, as_of));
  std::unique_ptr<Work> work = NewWork(isolation, as_of);
  // It saves the lock on the version, and runs again after any schema change.
  if (may_retry) work->relies_on_table_locks = false;
  schema_locks_.NoteNewWork();
  if (!SeeLeasedCatalog(work.get())) {
    if (!MayAssumeCatalog(*work)) plan = nullptr;
    if (plan != nullptr && plan->begins_by_key && state_.catalog == state_.database.catalog()) {
      work->Assume(state_.catalog);
    } else {
      COT_CO_TRY(co_await SeeCatalog(work.get()));
    }
  }
  for (Savepoint& one : savepoints_) {
    COT_CO_ASSIGN(one.mark, co_await work->Mark());
    one.catalog = state_.catalog;
    one.locks.base = schema_locks_.base();
  }
  has_old_snapshot_ = false;
  if (work_ == nullptr && transaction_ == Transaction::kIdle) NoteBegin();
  work_ = std::move(work);
  co_return SqlStatus();
}

/// At read committed it sees what the tables are now, too. At other levels they are as they were,
/// unless all before it asked for nothing, and so never found out whether its catalog is old.
Task<SqlStatus> SqlSession::BeginStatement(const PlanVariant* plan) {
  if (work_->is_unsettled()) COT_CO_TRY(co_await work_->Settle());
  if (work_->isolation() != txn::Isolation::kReadCommitted && work_->has_catalog())
    co_return SqlStatus();
  COT_CO_TRY(work_->BeginStatement());
  schema_locks_.NoteNewReadTime();
  if (state_.catalog_changed) co_return co_await FollowCatalog();
  if (SeeLeasedCatalog(work_.get())) co_return SqlStatus();
  if (!MayAssumeCatalog(*work_) || schema_locks_.is_behind()) plan = nullptr;
  if (plan != nullptr && plan->changes_one_table && work_->has_catalog()) {
    work_->Trust();
    co_return SqlStatus();
  }
  if (plan != nullptr && plan->begins_by_key) {
    work_->Assume(state_.catalog);
    co_return SqlStatus();
  }
  co_return co_await SeeCatalog(work_.get());
}

Task<SqlStatus> SqlSession::FollowCatalog() {
  if (schema_locks_.is_behind() && !schema_locks_.defining &&
      work_->isolation() == txn::Isolation::kReadCommitted) {
    COT_CO_TRY(co_await schema_locks_.CatchUp(work_.get(), /*between_statements=*/true));
  }
  co_return SqlStatus();
}

bool SqlSession::SeeLeasedCatalog(Work* work) {
  CatalogPtr shared = work->TakeLeasedCatalog();
  if (shared == nullptr) return false;
  schema_locks_.Adopt(work, std::move(shared));
  return true;
}

Task<SqlStatus> SqlSession::SeeCatalog(Work* work) {
  COT_CO_ASSIGN(CatalogPtr shared, co_await state_.database.CatalogOf(work));
  schema_locks_.Adopt(work, std::move(shared));
  co_return SqlStatus();
}

Task<SqlStatus> SqlSession::ReadCatalog() {
  schema_locks_.RetractUse();
  if (work_ == nullptr) {
    COT_CO_ASSIGN(CatalogPtr shared, co_await state_.database.LatestCatalog(&state_));
    schema_locks_.Adopt(nullptr, std::move(shared));
    co_return SqlStatus();
  }
  COT_CO_TRY(co_await SeeCatalog(work_.get()));
  planned_ = true;
  co_return SqlStatus();
}

Task<SqlStatus> SqlSession::EnterToPlan() {
  COT_CO_TRY(CheckFailed(nullptr));
  if (work_ == nullptr || (untouched_ && has_old_snapshot_)) {
    // Without BEGIN it most often stands alone.
    COT_CO_TRY(co_await Begin(transaction_ == Transaction::kIdle
                                  ? txn::Isolation::kSerializable
                                  : IsolationOf(state_.settings.Get("transaction_isolation")),
                              nullptr, /*may_retry=*/transaction_ == Transaction::kIdle));
    untouched_ = true;
  } else if (!planned_) {
    COT_CO_TRY(co_await BeginStatement());
  }
  planned_ = true;
  co_return schema_locks_.Check();
}

txn::Isolation SqlSession::IsolationFor(Manner manner) {
  if (manner == Manner::kAtOnce) return txn::Isolation::kSerializable;
  if (manner == Manner::kDefines && is_alone()) return txn::Isolation::kReadCommitted;
  return IsolationOf(state_.settings.Get("transaction_isolation"));
}

Task<SqlResult<Work*>> SqlSession::Enter(Manner manner, const PlanVariant* plan) {
  COT_CO_TRY(CheckFailed(nullptr));
  if (manner == Manner::kDefines && turn_ == nullptr) COT_CO_TRY(co_await AwaitTurn());
  if (state_.depth > 0) co_return co_await EnterWithin(false, manner == Manner::kDefines);
  const txn::Isolation wanted = IsolationFor(manner);
  const bool planned = std::exchange(planned_, false);
  const bool untouched = std::exchange(untouched_, false);
  const bool may_retry = manner == Manner::kAtOnce;
  const bool lacks_locks = work_ != nullptr && !may_retry && !work_->relies_on_table_locks;
  if (work_ == nullptr ||
      (untouched && (has_old_snapshot_ || lacks_locks || work_->isolation() != wanted))) {
    COT_CO_TRY(co_await Begin(wanted, plan, may_retry));
  } else if (!planned) {
    COT_CO_TRY(co_await BeginStatement(plan));
  }
  COT_CO_TRY(schema_locks_.Check());
  work_->StandAlone(manner == Manner::kAtOnce);
  work_->PassPrepared(true);
  co_return work_.get();
}

bool SqlSession::EnterWithoutWork() {
  if (!is_alone() || !is_untouched() || state_.settings.frequent().may_read_past ||
      !HasLeasedCatalog(state_) || !CheckFailed(nullptr)) {
    return false;
  }
  if (work_ == nullptr) NoteBegin();
  return true;
}

Task<SqlResult<Work*>> SqlSession::EnterWithin(bool read_only, bool defines) {
  const auto level = [this] { return IsolationOf(state_.settings.Get("transaction_isolation")); };
  if (work_ == nullptr) {
    COT_CO_TRY(co_await Begin(level()));
    co_return work_.get();
  }
  Work& work = *work_;
  const bool first = std::exchange(untouched_, false);
  if (first && savepoints_.empty() && !work.has_written() && !work.has_locked())
    work.Restart(level());
  if (work.assumes()) COT_CO_TRY(co_await work.LookUpCatalog());
  if (read_only && !first) co_return &work;
  if (work.is_unsettled()) COT_CO_TRY(co_await work.Settle());
  const bool renews = work.isolation() == txn::Isolation::kReadCommitted;
  if (renews) COT_CO_TRY(work.BeginStatement());
  if (renews) schema_locks_.NoteNewReadTime();
  if (schema_locks_.is_behind()) COT_CO_TRY(co_await FollowCatalog());
  if (state_.catalog_changed || schema_locks_.defining) co_return &work;
  // A statement that writes rows may still be running, and needs the tables that it was bound to.
  const bool refreshes =
      renews ? defines || work.written().empty() : !work.has_catalog() && (first || defines);
  if (refreshes && !SeeLeasedCatalog(&work)) COT_CO_TRY(co_await SeeCatalog(&work));
  COT_CO_TRY(schema_locks_.Check());
  co_return &work;
}

Task<SqlStatus> SqlSession::EndImplicit() {
  state_.cancelled = state_.cancel_requested = false;
  state_.deadline.reset();
  parse_memory_.Resize(0);
  alone_ = planned_ = has_committed_ = false;
  const bool failed = std::exchange(failed_, false);
  // The first statement fixes the snapshot, also if it has read nothing. After an error here, the
  // next statement's read does that, or fails in the same way.
  if (transaction_ == Transaction::kOpen && !is_untouched() && work_->has_leased_catalog() &&
      work_->at() == clock::HybridTime()) {
    std::ignore = co_await work_->FixReadTime();
  }
  SqlStatus done;
  if (transaction_ == Transaction::kIdle && !failed) {
    done = co_await Commit();
  } else if (transaction_ == Transaction::kIdle) {
    Abandon();
    co_await LetGoOfLocks();
  } else if (transaction_ == Transaction::kFailed) {
    co_await ReleaseAfterError();
  }
  if (schema_locks_.is_releasing()) co_await schema_locks_.AwaitRelease();
  // A request that came during the commit must not hit the next statement.
  state_.cancelled = state_.cancel_requested = false;
  state_.activity.EndQuery(transaction_);
  co_return done;
}

void SqlSession::Fail() {
  state_.activity.BeginTransaction(TimestampNow(state_.database.world()));
  if (transaction_ == Transaction::kIdle) {
    failed_ = true;
    return;
  }
  transaction_ = Transaction::kFailed;
  // Nobody waits for what its client does now, unless it can still go back.
  if (!savepoints_.empty()) return;
  if (work_ != nullptr) work_->Abandon();
  turn_.reset();
  fences_.Release(0);
  schema_locks_.Release(0);
}

SqlStatus SqlSession::Set(std::string_view name, std::string value) {
  return state_.settings.Set(name, std::move(value));
}

}  // namespace coterie::sql
