#include "sql/serve/sql_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/scoped_assign.h"
#include "sql/catalog/building.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/deferred_keys.h"
#include "sql/serve/commands.h"
#include "sql/serve/portal.h"
#include "sql/serve/roles.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/fiber.h"
#include "sql/state/node_memory.h"
#include "sql/state/offloader.h"
#include "sql/stats/statistics_cache.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

SqlSession::~SqlSession() {
  state_.cursors.clear();
  state_.database.channels().Forget(&state_);
  state_.database.locks().Forget(&state_);
  state_.database.Sweep({storages_.begin(), storages_.end()});
}

Task<SqlResult<std::vector<std::string>>> SqlSession::Split(std::string_view text) {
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

constexpr Duration kPatience = 30s;
constexpr std::int64_t kTimestampEpochUs = 946'684'800'000'000;  ///< since when timestamps count

/// All that decides what is written with a table's rows, and where it is looked whether those that
/// they refer to are there.
std::string RulesIn(const Catalog& catalog, Oid oid) {
  const TablePtr table = catalog.Find(oid);
  if (table == nullptr) return "";
  catalog::Relation stored = table->stored;
  for (catalog::Index& index : *stored.mutable_indexes()) index.set_predicate(PredicateOf(index));
  std::string out = stored.SerializeAsString();
  for (const catalog::ForeignKey& key : table->stored.foreign_keys()) {
    if (const TablePtr parent = catalog.Find(key.table())) out += parent->prefix;
  }
  for (const auto& [number, other] : catalog.tables()) {
    for (const catalog::ForeignKey& key : other->stored.foreign_keys()) {
      if (key.table() == oid) out += other->stored.SerializeAsString();
    }
  }
  return out;
}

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

bool NeedsCatalog(const Node* statement) {
  switch (statement->node_case) {
    case COT_NODE(SELECT_STMT):
    case COT_NODE(INSERT_STMT):
    case COT_NODE(UPDATE_STMT):
    case COT_NODE(DELETE_STMT):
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
  const Node* const node = statement->node();
  statement->catalog = state_.catalog;
  statement->search_path = state_.settings.Get("search_path");
  statement->user = state_.CurrentUser();
  if (node == nullptr) return {};
  statement->ends_transaction = EndsTransaction(node);
  switch (node->node_case) {
    case COT_NODE(SELECT_STMT):
      statement->tag = "SELECT";
      statement->selects = true;
      break;
    case COT_NODE(INSERT_STMT):
      statement->tag = "INSERT 0";
      break;
    case COT_NODE(UPDATE_STMT):
      statement->tag = "UPDATE";
      break;
    case COT_NODE(DELETE_STMT):
      statement->tag = "DELETE";
      break;
    case COT_NODE(MERGE_STMT):
      return Refuse("0A000", "MERGE is not supported");
    case COT_NODE(COPY_STMT):
      return PrepareCopy(*this, statement);
    default: {
      statement->parameters = std::move(parameters);
      COT_TRY(PrepareCommand(*this, statement));
      COT_ASSIGN(statement->columns, ColumnsOfCommand(*this, node));
      return {};
    }
  }
  Binder binder(state_, statement->text, std::move(parameters));
  COT_ASSIGN(Query query, binder.BindStatement(node));
  COT_ASSIGN(statement->parameters, binder.Parameters());
  statement->columns = std::move(query.columns);
  statement->plans = std::make_shared<PlanVariants>(std::move(static_cast<logical::Query&>(query)),
                                                    binder.column_ids(), statement->text.size());
  statement->locks = binder.locks();
  statement->uses = binder.uses();
  statement->calls_redis = binder.calls_redis();
  statement->writes =
      node->node_case != COT_NODE(SELECT_STMT) || binder.writes() || binder.calls_redis();
  return {};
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
    COT_CO_ASSIGN(statement->parsed, Parse(text));
  } else {
    COT_CO_TRY(co_await ReserveForParsing(text));
    auto parse = [text] { return Parse(text); };
    COT_CO_ASSIGN(statement->parsed, co_await state_.database.offloader->Run(std::move(parse)));
  }
  const Node* const node = statement->node();
  if (node != nullptr) COT_CO_TRY(CheckFailed(node));
  // What it means is looked up in the transaction that it runs in: nobody changes that in between.
  if (node != nullptr && NeedsCatalog(node)) COT_CO_TRY(co_await EnterToPlan());
  if (found != nullptr && IsCurrent(*found)) co_return found;
  statement->text = std::move(text);
  COT_CO_TRY(co_await PlanInTurns(statement.get(), std::move(parameters)));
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

/// Whether it would be planned so now. What has no plan means the same always.
bool SqlSession::IsCurrent(const Statement& statement) const {
  if (!statement.has_plan() && statement.copy == nullptr) return true;
  return statement.catalog == state_.catalog && statement.user == state_.CurrentUser() &&
         (statement.search_path == state_.settings.Get("search_path") ||
          COT_SQL_MUTANT(kOneSearchPath));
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
  const StatementPtr statement =
      Latest(std::static_pointer_cast<const Statement>(std::move(prepared_statement)));
  COT_CO_TRY(CheckFailed(statement->node()));
  if (values.size() != statement->parameters.size()) {
    co_return Refuse(
        "08P01",
        fmt::format("bind message supplies {} parameters, but prepared statement requires {}",
                    values.size(), statement->parameters.size()));
  }
  alone_ = false;
  co_return std::make_unique<StatementPortal>(*this, statement, std::move(values));
}

void SqlSession::NoteBegin() {
  temporary_before_ = state_.temporary;
  state_.catalog_changed = false;
  state_.transaction_time = TimestampNow(state_.database.world());
  state_.settings.BeginTransaction();
}

SqlResult<clock::HybridTime> SqlSession::AsOf() const {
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
  clock::HybridTime least = state_.wrote_at;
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

Task<SqlStatus> SqlSession::Begin(txn::Isolation isolation, const PlanVariant* plan) {
  COT_CO_ASSIGN(const clock::HybridTime as_of, AsOf());
  auto work = std::make_unique<Work>(state_.database, isolation, as_of);
  work->ChargeTo(state_.memory);
  if (plan != nullptr && plan->begins_by_key && state_.catalog == state_.database.catalog()) {
    work->Assume(state_.catalog);
  } else {
    COT_CO_TRY(co_await SeeCatalog(work.get()));
  }
  for (Savepoint& one : savepoints_) {
    COT_CO_ASSIGN(one.mark, work->Mark());
    one.catalog = state_.catalog;
  }
  if (work_ == nullptr && transaction_ == Transaction::kIdle) NoteBegin();
  if (work_ != nullptr && work_->isolation() == txn::Isolation::kReadCommitted)
    replaced_work_ = std::move(work_);
  work_ = std::move(work);
  co_return SqlStatus();
}

/// At read committed it sees what the tables are now, too. At other levels they are as they were,
/// unless all before it asked for nothing, and so never found out whether its catalog is old.
Task<SqlStatus> SqlSession::BeginStatement(const PlanVariant* plan) {
  if (work_->isolation() != txn::Isolation::kReadCommitted && work_->has_catalog())
    co_return SqlStatus();
  COT_CO_TRY(work_->BeginStatement());
  if (state_.catalog_changed) co_return SqlStatus();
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

Task<SqlStatus> SqlSession::SeeCatalog(Work* work) {
  COT_CO_ASSIGN(CatalogPtr shared, co_await state_.database.CatalogOf(work));
  state_.catalog = state_.WithTemporary(std::move(shared));
  co_return SqlStatus();
}

Task<SqlStatus> SqlSession::ReadCatalog() {
  if (work_ == nullptr) {
    COT_CO_ASSIGN(CatalogPtr shared, co_await state_.database.LatestCatalog());
    state_.catalog = state_.WithTemporary(std::move(shared));
    co_return SqlStatus();
  }
  COT_CO_TRY(co_await SeeCatalog(work_.get()));
  planned_ = true;
  co_return SqlStatus();
}

Task<SqlStatus> SqlSession::EnterToPlan() {
  COT_CO_TRY(CheckFailed(nullptr));
  if (work_ == nullptr) {
    // Without BEGIN it most often stands alone.
    COT_CO_TRY(co_await Begin(transaction_ == Transaction::kIdle
                                  ? txn::Isolation::kSerializable
                                  : IsolationOf(state_.settings.Get("transaction_isolation"))));
    untouched_ = true;
  } else if (!planned_) {
    COT_CO_TRY(co_await BeginStatement());
  }
  planned_ = true;
  co_return SqlStatus();
}

Task<SqlResult<Work*>> SqlSession::Enter(Manner manner, const PlanVariant* plan) {
  COT_CO_TRY(CheckFailed(nullptr));
  if (manner == Manner::kDefines && turn_ == nullptr && !COT_SQL_MUTANT(kNoTurns))
    COT_CO_TRY(co_await AwaitTurn());
  const txn::Isolation wanted = manner == Manner::kAsTold
                                    ? IsolationOf(state_.settings.Get("transaction_isolation"))
                                    : txn::Isolation::kSerializable;
  const bool planned = std::exchange(planned_, false);
  const bool untouched = std::exchange(untouched_, false);
  const bool loose = work_ != nullptr && manner == Manner::kDefines &&
                     work_->isolation() == txn::Isolation::kReadCommitted &&
                     !work_->has_written() && !work_->has_locked();
  if (work_ == nullptr || (work_->isolation() != wanted && (untouched || loose))) {
    COT_CO_TRY(co_await Begin(wanted, plan));
  } else if (!planned) {
    COT_CO_TRY(co_await BeginStatement(plan));
  }
  work_->StandAlone(manner == Manner::kAtOnce);
  work_->PassPrepared(true);
  co_return work_.get();
}

Task<SqlStatus> SqlSession::LockTablesOf(const Statement* statement) {
  COT_CO_TRY(CheckFailed(nullptr));
  planned_ = false;  // it must see what the previous holder has committed
  co_return co_await table_locks_.TakeFor(statement);
}

Task<SqlStatus> SqlSession::CheckTables(Work* work) {
  const Instant until = state_.database.world().Now() + kPatience;
  const bool reads_all = work->isolation() == txn::Isolation::kSerializable;
  if (!work->has_written() && !work->trusts()) co_return SqlStatus();
  if (reads_all && !state_.catalog_changed) co_return SqlStatus();
  // Whoever changes the catalog stands in line for it with those who only write.
  const txn::LockMode mode =
      state_.catalog_changed ? txn::LockMode::kExclusive : txn::LockMode::kShared;
  COT_CO_ASSIGN(const Work::Held held,
                co_await work->Lock({VersionKey()}, mode, txn::IfLocked::kWait, until));
  if (reads_all || state_.catalog_changed) co_return SqlStatus();
  catalog::Version version;
  if (!version.ParseFromString(held.begin()->second.value_or(""))) {
    co_return Refuse("XX001", "the catalog cannot be read");
  }
  const auto is_known = [&version](const auto& table) {
    return table.second->version() == version.number();
  };
  if (std::ranges::all_of(work->written(), is_known)) co_return SqlStatus();
  COT_CO_TRY(work->BeginStatement());
  COT_CO_ASSIGN(CatalogPtr shared, co_await state_.database.CatalogOf(work));
  const CatalogPtr now = state_.WithTemporary(std::move(shared));
  for (const auto& [table, then] : work->written()) {
    if (table >= kFirstTemporaryOid) continue;  // nobody else has changed it
    if (RulesIn(*then, table) == RulesIn(*now, table) || COT_SQL_MUTANT(kTablesChange)) continue;
    co_return Refuse("40001", "could not serialize access due to a concurrent change of a table");
  }
  co_return SqlStatus();
}

void SqlSession::NoteDefinitions(const Catalog& before) {
  StatisticsCache& cache = state_.database.statistics();
  auto old = before.tables().begin();
  for (const auto& [oid, table] : state_.catalog->tables()) {
    while (old != before.tables().end() && old->first < oid) ++old;
    const Table* const was =
        old != before.tables().end() && old->first == oid ? old->second.get() : nullptr;
    if (table.get() == was || !table->is_table() || table->is_system()) continue;
    const std::uint32_t storage = table->stored.storage();
    cache.NoteDefinition(
        table, was != nullptr ? was->stored.storage() != storage : cache.Find(storage) == nullptr);
  }
}

void SqlSession::Close(bool committed) {
  std::erase_if(state_.cursors, [&](const auto& cursor) {
    return !committed && cursor.second.generation == generation_;
  });
  ++generation_;
  EndPortals(0);
  turn_.reset();
  table_locks_.Release();
  replaced_work_.reset();
  savepoints_.clear();
  state_.deferred.clear();
  state_.constraint_modes = {};
  state_.settings.EndTransaction(committed);
  if (committed) {
    state_.database.channels().Obey(&state_);
  } else {
    state_.listening = {};
  }
  const bool own = state_.temporary_changed;
  if (own && !committed) state_.ChangeTemporary(std::exchange(temporary_before_, {}));
  if (own && committed) KeepStorages();
  const bool defined = state_.catalog_changed || own;
  const CatalogPtr before = defined ? state_.database.catalog() : nullptr;
  if (state_.catalog_changed && committed) {
    const bool mixed = own || !state_.temporary.empty();
    state_.database.NoteCatalog(mixed ? state_.catalog->With({}) : state_.catalog);
  }
  if (defined) state_.catalog = state_.WithTemporary(state_.database.catalog());
  if (defined && committed) NoteDefinitions(*before);
  if (committed) {
    state_.statistics.Commit(defined ? state_.catalog.get() : nullptr);
  } else {
    state_.statistics.RollBack();
  }
  state_.catalog_changed = state_.temporary_changed = untouched_ = planned_ = false;
}

Task<SqlStatus> SqlSession::Commit() {
  CloseCursors();
  SqlStatus done;
  if (const std::unique_ptr<Work> work = std::move(work_)) {
    done = co_await CheckDeferredKeys(&state_, work.get(), /*all=*/true);
    if (done && !state_.temporary.empty()) done = co_await SettleTemporary(work.get());
    if (done && work->has_written()) done = co_await table_locks_.PrepareCommit(work.get());
    if (done) done = co_await CheckTables(work.get());
    if (done) done = state_.database.locks().Check(state_);
    if (done) done = co_await work->Commit();
    if (done && work->has_written()) state_.wrote_at = std::max(state_.wrote_at, work->at());
  }
  // Notifications that other reactors have committed before come first.
  if (done && !state_.listening.empty() && state_.database.host.await_siblings)
    co_await state_.database.host.await_siblings();
  std::vector<RoleChange> roles = std::exchange(role_changes, {});
  Close(done.has_value());
  if (!state_.advisory.empty()) co_await LetGoOfLocks();
  if (done && !roles.empty()) {
    done = co_await MakeRoleChanges(&state_, std::move(roles));
    if (!done) done.error().detail = "The transaction is committed, but not its changes of roles.";
  }
  if (done || done.error().state != Work::kOldCatalog) co_return done;
  // Its first question came with the commit, so nothing has happened.
  COT_CO_TRY(co_await ReadCatalog());
  co_return Refuse("40001", "could not serialize access due to a concurrent change of a table");
}

Task<void> SqlSession::LetGoOfLocks() {
  if (!state_.advisory.empty() && !COT_SQL_MUTANT(kKeepsLocks))
    co_await state_.database.locks().GiveAll(&state_, true);
}

void SqlSession::Abandon() {
  CloseCursors();
  work_.reset();
  role_changes.clear();
  Close(false);
}

Task<SqlStatus> SqlSession::EndImplicit() {
  state_.cancelled = false;
  parse_memory_.Resize(0);
  alone_ = planned_ = false;
  const bool failed = std::exchange(failed_, false);
  if (transaction_ != Transaction::kIdle) co_return SqlStatus();
  if (!failed) co_return co_await Commit();
  Abandon();
  co_await LetGoOfLocks();
  co_return SqlStatus();
}

void SqlSession::Fail() {
  if (transaction_ == Transaction::kIdle) {
    failed_ = true;
    return;
  }
  transaction_ = Transaction::kFailed;
  // Nobody waits for what its client does now, unless it can still go back.
  if (!savepoints_.empty()) return;
  if (work_ != nullptr) work_->Abandon();
  turn_.reset();
  table_locks_.Release();
}

SqlStatus SqlSession::Set(std::string_view name, std::string value) {
  return state_.settings.Set(name, std::move(value));
}

Session::Told SqlSession::TakeTold() {
  Told out = std::exchange(state_.told, {});
  state_.told.end = out.end;
  state_.told_bytes = 0;
  state_.told_memory.Resize(0);
  std::erase_if(out.notices, [&](const Told::Notice& notice) {
    const std::string& least = state_.settings.Get("client_min_messages");
    return (notice.severity == "NOTICE" && (least == "warning" || least == "error")) ||
           (notice.severity == "WARNING" && least == "error");
  });
  out.settings = state_.settings.TakeReported();
  return out;
}

}  // namespace coterie::sql
