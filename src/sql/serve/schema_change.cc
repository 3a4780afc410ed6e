#include "sql/serve/schema_change.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "sql/define/definer.h"
#include "sql/define/definition_locks.h"
#include "sql/mutants.h"
#include "sql/parse/fields.h"
#include "sql/scoped_assign.h"
#include "sql/state/locks/catalog_change.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Oid kOidsOfCostlyChange = 8;

/// One run of a schema change.
struct SchemaAttempt {
  SqlStatus result{};
  CatalogPtr before{};
  Oid first_oid = 0;
  Oid oids = 0;  ///< that it has given out
  LockList locks{};
};

Task<SchemaAttempt> AttemptSchemaChange(SqlSession* session, const SchemaChange* change) {
  SessionState& state = session->state();
  SchemaLocks& locks = session->schema_locks();
  SchemaAttempt attempt{.before = state.catalog, .first_oid = locks.NextOid()};
  const bool is_nested = locks.defining;
  const ScopedAssign defining(locks.defining, true);
  Definer definer(state, *session->work(), change->text);
  definer.current().SetNextOid(attempt.first_oid);
  attempt.result = co_await change->run(&definer);
  attempt.oids = definer.current().next_oid() - attempt.first_oid;
  // The outer change has its own copy of the catalog, which would replace this one.
  if (attempt.result && is_nested && !definer.written_entries().empty()) {
    attempt.result =
        Refuse("0A000", "a function that a schema change calls can define only temporary objects");
  }
  if (!attempt.result) co_return attempt;
  for (Oid i = 0; i < attempt.oids; ++i)
    attempt.locks.push_back(ExclusiveLock(LockTag::Kind::kOid, attempt.first_oid + i));
  LockList needed = CompareCatalogs(*attempt.before, *state.catalog).locks;
  // A weaker lock on the same table could deadlock with a session that upgrades its own.
  std::ranges::sort(needed, [](const LockRequest& a, const LockRequest& b) {
    return a.tag != b.tag ? a.tag < b.tag : a.mode > b.mode;
  });
  attempt.locks.insert(attempt.locks.end(), needed.begin(), needed.end());
  for (const Oid entry : definer.written_entries())
    attempt.locks.push_back(ExclusiveLock(LockTag::Kind::kEntry, entry));
  co_return attempt;
}

/// Whether the attempt's result stands.
Task<SqlResult<bool>> LockSchemaAttempt(SchemaLocks* locks, SchemaAttempt* attempt) {
  if (!attempt->result && attempt->result.error().state.starts_with("57")) co_return true;
  COT_CO_ASSIGN(const bool taken, co_await locks->Take(std::move(attempt->locks)));
  COT_CO_ASSIGN(const CatalogPtr newest, co_await locks->Newest());
  co_return taken && (!locks->IsOutdatedBy(*newest) || COT_SQL_MUTANT(kKeepsOutdatedChange));
}

/// A writer that passes a lost lock must not commit rows that an open transaction then discards.
Task<SqlStatus> NoteDiscardedTables(SqlSession* session, const Catalog* before) {
  Work& work = *session->work();
  std::vector<std::uint32_t> storages;
  for (const auto& [was, is] : session->state().catalog->TablesChangedSince(*before)) {
    if (was == nullptr || !was->is_table() || was->is_temporary()) continue;
    const std::uint32_t storage = was->stored.storage();
    if (!work.HasBegun(storage) && (is == nullptr || is->stored.storage() != storage))
      storages.push_back(storage);
  }
  if (storages.empty()) co_return SqlStatus();
  if (work.isolation() == txn::Isolation::kReadCommitted) {
    Snapshot snapshot(work);
    COT_CO_TRY(co_await work.FixSnapshot(&snapshot, {}));
  }
  COT_CO_TRY(co_await work.FixReadTime());
  for (const std::uint32_t storage : storages)
    session->schema_locks().NoteDiscarded(storage, work.at());
  co_return SqlStatus();
}

Task<SqlStatus> RunDefinerStatement(Definer* definer, const Node* statement, std::string* tag) {
  COT_CO_ASSIGN(*tag, co_await definer->Run(statement));
  co_return SqlStatus();
}

/// That function needs a serializable transaction.
bool CreatesFromRedis(const Node& statement) {
  if (statement.node_case != COT_NODE(CREATE_TABLE_AS_STMT)) return false;
  return std::ranges::any_of(NodesBelow(statement), [](const ProtobufCMessage* one) {
    if (one->descriptor != &pg_query__func_call__descriptor) return false;
    const auto* const call = reinterpret_cast<const PgQuery__FuncCall*>(one);
    return WordOf(COT_NODES(call, funcname).back()) == "redis";
  });
}

std::unexpected<SqlError> RefuseLockedRelation(SqlSession& session, const LockList& wanted) {
  const auto missing = std::ranges::find_if(
      wanted, [&](const LockRequest& lock) { return session.schema_locks().IsNeeded(lock); });
  const TablePtr table =
      missing == wanted.end() ? nullptr : session.state().catalog->Find(missing->oid());
  return Refuse("55P03", fmt::format("could not obtain lock on relation \"{}\"",
                                     table == nullptr ? "" : table->name()));
}

}  // namespace

Task<SqlStatus> LockByName(SqlSession* session, std::function<SqlResult<LockList>()> list,
                           bool waits) {
  SchemaLocks& locks = session->schema_locks();
  const std::size_t held = locks.held().size();
  for (;;) {
    COT_CO_ASSIGN(const LockList wanted, list());
    const std::set<LockRequest> listed(wanted.begin(), wanted.end());
    const auto is_listed = [&listed](const LockRequest& lock) { return listed.contains(lock); };
    if (!std::ranges::all_of(std::span(locks.held()).subspan(held), is_listed)) locks.Release(held);
    if (locks.TryTake(wanted)) co_return SqlStatus();
    COT_CO_ASSIGN(const bool taken, co_await locks.Take(wanted, waits));
    if (!taken) co_return RefuseLockedRelation(*session, wanted);
    COT_CO_TRY(co_await session->CatchUp(/*between_statements=*/true));
  }
}

Task<SqlResult<Work*>> EnterSchemaChange(SqlSession* session, const Node* statement) {
  SchemaLocks& locks = session->schema_locks();
  const auto manner = statement != nullptr && Definer::MakesTemporary(statement)
                          ? SqlSession::Manner::kAsTold
                          : SqlSession::Manner::kDefines;
  if (statement == nullptr) co_return co_await session->Enter(manner);
  if (manner == SqlSession::Manner::kDefines && session->is_alone() && CreatesFromRedis(*statement))
    co_return co_await session->Enter(SqlSession::Manner::kAtOnce);
  const auto list = [session, statement] {
    return LocksOfDefinition(session->state(), *statement);
  };
  // A snapshot must begin after the writers that it waits for have committed.
  if (session->is_untouched() && session->state().depth == 0) {
    COT_CO_TRY(co_await session->CatchUp(/*between_statements=*/true));
    COT_CO_TRY(co_await LockByName(session, list));
  }
  COT_CO_ASSIGN(Work* const work, co_await session->Enter(manner));
  COT_CO_TRY(co_await LockByName(session, list));
  locks.Use(work);
  co_return work;
}

Task<SqlStatus> RunSchemaChange(SqlSession* session, SchemaChange change) {
  SessionState& state = session->state();
  SchemaLocks& locks = session->schema_locks();
  Work* const work = session->work();
  for (Oid reserved = change.is_costly ? kOidsOfCostlyChange : 0;;) {
    if (reserved > 0) COT_CO_TRY(co_await locks.ReserveOids(work, reserved));
    locks.Use(work);
    const std::size_t notices = state.told.notices.size();
    COT_CO_TRY(co_await session->BeginSubtransaction());
    SchemaAttempt attempt = co_await AttemptSchemaChange(session, &change);
    const SqlResult<bool> stands = co_await LockSchemaAttempt(&locks, &attempt);
    if (stands.value_or(true) || work->transaction() == nullptr) {
      COT_CO_TRY(session->ReleaseSubtransaction());
      COT_CO_TRY(std::move(attempt.result));
      COT_CO_TRY(stands);
      if (attempt.oids > 0) locks.NoteOids(attempt.first_oid + attempt.oids);
      COT_CO_ASSIGN(const bool outdated,
                    co_await locks.CatchUp(work, /*between_statements=*/false));
      if (outdated && !COT_SQL_MUTANT(kKeepsOutdatedChange)) co_return TableHasChanged();
      locks.Use(work);
      if (session->is_alone()) co_return SqlStatus();
      co_return co_await NoteDiscardedTables(session, attempt.before.get());
    }
    const ScopedAssign keeps_locks(locks.pinned, locks.held().size());
    COT_CO_TRY(co_await session->RollBackSubtransaction());
    state.told.notices.resize(std::min(notices, state.told.notices.size()));
    COT_CO_TRY(co_await locks.CatchUp(work, /*between_statements=*/true));
    COT_CO_TRY(state.CheckRunning());
    reserved = std::max(reserved, attempt.oids);
  }
}

Task<SqlResult<std::string>> RunSchemaStatement(SqlSession* session, const Statement* statement,
                                                CatalogPtr* before) {
  const Node* const node = statement->node();
  const auto kind = node->node_case;
  std::string tag;
  SchemaChange change{
      .text = statement->text,
      .is_costly = ((kind == COT_NODE(INDEX_STMT) || kind == COT_NODE(ALTER_TABLE_STMT)) &&
                    session->schema_locks().holds_strong()) ||
                   (kind == COT_NODE(CREATE_TABLE_AS_STMT) && !Definer::MakesTemporary(node)),
      .run = [node, before, &tag](Definer* definer) {
        *before = definer->before();
        return RunDefinerStatement(definer, node, &tag);
      }};
  COT_CO_TRY(co_await RunSchemaChange(session, std::move(change)));
  co_return tag;
}

}  // namespace coterie::sql
