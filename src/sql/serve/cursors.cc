#include "sql/serve/cursors.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "sql/serve/cursor_rows.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;
using CommandTask = Task<SqlResult<CommandAnswer>>;

namespace {

// Bits of DeclareCursorStmt.options.
constexpr int kCursorBinary = 0x1, kCursorScroll = 0x2, kCursorNoScroll = 0x4,
              kCursorInsensitive = 0x8, kCursorAsensitive = 0x10, kCursorHold = 0x20;

SqlStatus CheckCursorOptions(int options, const Statement& query) {
  const auto has = [options](int bits) { return (options & bits) == bits; };
  if (has(kCursorScroll | kCursorNoScroll) || has(kCursorInsensitive | kCursorAsensitive))
    return Refuse("42P11", "conflicting cursor options");
  if (has(kCursorBinary)) return Refuse("0A000", "BINARY cursors are not supported");
  if (const PgQuery__WithClause* const with = query.node()->select_stmt->with_clause) {
    for (const Node* node : COT_NODES(with, ctes)) {
      if (node->common_table_expr->ctequery->node_case != COT_NODE(SELECT_STMT))
        return Refuse("0A000", "DECLARE CURSOR must not contain data-modifying statements in WITH");
    }
  }
  if (query.node()->select_stmt->n_locking_clause == 0) return {};
  if (has(kCursorScroll) || has(kCursorHold))
    return Refuse("0A000", "a cursor with SCROLL or HOLD cannot lock rows");
  if (has(kCursorInsensitive)) return Refuse("42P11", "an INSENSITIVE cursor cannot lock rows");
  return {};
}

CursorRows& RowsOfCursor(const SessionState::Cursor& cursor) {
  return static_cast<CursorRows&>(*cursor.portal);
}

std::unexpected<SqlError> NoSuchCursor(std::string_view name) {
  return Refuse("34000", fmt::format("cursor \"{}\" does not exist", name));
}

SqlStatus CheckCursorName(const SessionState& session, std::string_view name) {
  constexpr std::size_t kCursorsMax = 100'000;
  if (session.cursors.size() >= kCursorsMax)
    return Refuse("54000", "a session can have at most 100000 open cursors");
  if (!session.cursors.contains(name)) return {};
  return Refuse("42P03", fmt::format("cursor \"{}\" already exists", name));
}

/// Takes the query's snapshot, and registers `cursor` with its rows.
Task<SqlStatus> AddCursor(SqlSession* session, std::string name, SessionState::Cursor cursor,
                          std::unique_ptr<StatementPortal> source, CursorRows::History history) {
  SessionState& state = session->state();
  COT_CO_TRY(CheckCursorName(state, name));
  COT_CO_TRY(co_await source->Open());
  const StatementPtr query = source->statement();
  auto rows = std::make_shared<CursorRows>(*session, query, std::move(source), history);
  // A write must not happen in the middle of a later statement.
  const bool ends_now = cursor.held && !query->for_cursor;
  if (ends_now || query->writes || !query->has_plan()) COT_CO_TRY(co_await rows->Hold());
  COT_CO_TRY(CheckCursorName(state, name));
  cursor.portal = std::move(rows);
  cursor.statement = query->text;
  cursor.since = TimestampNow(state.database.world());
  cursor.generation = session->generation();
  state.cursors[std::move(name)] = std::move(cursor);
  co_return SqlStatus();
}

/// The table, and those whose partition or child it is, at any height.
void AddWithAncestors(const TablePtr& table, const Catalog& catalog, std::set<Oid>* out) {
  std::vector<TablePtr> left = {table};
  std::set<Oid> seen;
  while (!left.empty()) {
    const TablePtr one = std::move(left.back());
    left.pop_back();
    if (one == nullptr || !seen.insert(one->oid()).second) continue;
    for (const Oid parent : one->stored.parents()) left.push_back(catalog.Find(parent));
  }
  out->merge(seen);
}

/// Whether a plan for the table as it was can go on reading it.
bool HasSameRows(const Table& was, const Table& is) {
  for (int i = 0; i < std::min(was.stored.columns_size(), is.stored.columns_size()); ++i) {
    const catalog::Column& before = was.stored.columns(i);
    const catalog::Column& now = is.stored.columns(i);
    if (!now.dropped() && (now.type() != before.type() || now.modifier() != before.modifier() ||
                           now.collation() != before.collation())) {
      return false;
    }
  }
  return is.prefix == was.prefix;
}

SqlStatus CheckNoneUsed(const TableUses& uses, const std::set<Oid>& tables,
                        const Catalog& catalog) {
  for (const auto& [oid, use] : uses) {
    const TablePtr table = tables.contains(oid) ? catalog.Find(oid) : nullptr;
    if (table == nullptr) continue;
    return Refuse("55006", fmt::format("cannot change \"{}\" because it is being used by active "
                                       "queries in this session",
                                       table->name()));
  }
  return {};
}

}  // namespace

CommandTask RunWhole(SessionState* session, Portal* portal, const Statement* statement) {
  CommandAnswer out{.memory = runtime::Reservation(session->memory)};
  for (std::size_t bytes = 0;;) {
    COT_CO_ASSIGN(Portal::Rows some, co_await portal->Fetch(0));
    for (Row& row : some.rows) bytes += BytesOfRow(out.rows.emplace_back(std::move(row)));
    if (bytes > kStatementMemoryMax) co_return std::unexpected(OverBudget());
    // A statement that writes may have been committed by now.
    if (statement->writes || statement->may_write) out.memory.Resize(bytes);
    COT_CO_TRY(ChargeGatheredRows(out.memory, bytes));
    if (!some.done) continue;
    out.tag = std::move(some.tag);
    co_return out;
  }
}

SqlStatus CheckResultTypes(const Statement& statement, const std::vector<Column>& now) {
  if (std::ranges::equal(statement.columns, now, {}, &Column::type, &Column::type)) return {};
  return Refuse("0A000", "cached plan must not change result type");
}

SqlStatus CheckTablesInUse(const SessionState& session, const Catalog& before,
                           const Node& definition) {
  if (session.cursors.empty() && session.depth == 0) return {};
  const bool alters = definition.node_case == COT_NODE(ALTER_TABLE_STMT) ||
                      definition.node_case == COT_NODE(INDEX_STMT);
  std::set<Oid> replaced;
  std::set<Oid> altered;
  for (const auto& [was, is] : session.catalog->TablesChangedSince(before)) {
    const bool same_rows = was != nullptr && is != nullptr && HasSameRows(*was, *is);
    if (!same_rows) AddWithAncestors(was, before, &replaced);
    if (same_rows && !alters) continue;
    AddWithAncestors(was, before, &altered);
    AddWithAncestors(is, *session.catalog, &altered);
  }
  for (const auto& [name, cursor] : session.cursors) {
    const CursorRows& rows = RowsOfCursor(cursor);
    if (rows.is_reading()) COT_TRY(CheckNoneUsed(rows.query().uses, replaced, before));
  }
  for (const auto* outer = session.running; outer != nullptr; outer = outer->outer) {
    if (outer->uses != nullptr) COT_TRY(CheckNoneUsed(*outer->uses, altered, before));
  }
  return {};
}

CommandTask RunDeclare(SqlSession* session, StatementPtr statement, Row parameters) {
  const PgQuery__DeclareCursorStmt& s = *statement->node()->declare_cursor_stmt;
  const bool held = (s.options & kCursorHold) != 0;
  const bool scrolls = (s.options & kCursorScroll) != 0;
  SessionState& state = session->state();
  if (!held && session->transaction() == Session::Transaction::kIdle && state.depth == 0) {
    co_return Refuse("25P01", "DECLARE CURSOR can only be used in transaction blocks");
  }
  if (held) COT_CO_TRY(CheckNotRestricted(state, "create a cursor WITH HOLD"));
  COT_CO_TRY(CheckCursorName(state, s.portalname));
  COT_CO_TRY(co_await session->Enter());
  auto inner = std::make_shared<Statement>();
  inner->text = statement->text;
  inner->parsed = {.tree = statement->parsed.tree, .statement = s.query};
  inner->variables = statement->variables;
  // A DECLARE that is its whole transaction computes its rows at once, so that it can be retried.
  inner->for_cursor = !held || !session->is_alone();
  COT_CO_TRY(co_await session->PlanInTurns(inner.get(), statement->parameters));
  COT_CO_TRY(CheckCursorOptions(s.options, *inner));
  const bool goes_back = scrolls || ((held || inner->writes) && (s.options & kCursorNoScroll) == 0);
  auto source =
      std::make_unique<StatementPortal>(*session, inner, std::move(parameters), NestedOptions());
  SessionState::Cursor cursor{.held = held, .scrolls = scrolls};
  COT_CO_TRY(
      co_await AddCursor(session, s.portalname, std::move(cursor), std::move(source),
                         goes_back ? CursorRows::History::kAll : CursorRows::History::kNone));
  co_return CommandAnswer{.tag = "DECLARE CURSOR"};
}

Task<SqlStatus> OpenRoutineCursor(SqlSession* session, std::string name, StatementPtr query,
                                  Row parameters, CursorOptions options) {
  const bool scrolls = options.scroll == CursorOptions::Scroll::kScroll;
  if (scrolls && query->locks)
    co_return Refuse("0A000", "DECLARE SCROLL CURSOR ... FOR UPDATE/SHARE is not supported");
  CursorRows::History history = scrolls ? CursorRows::History::kAll : CursorRows::History::kNone;
  if (options.scroll == CursorOptions::Scroll::kDefault && !query->locks)
    history = CursorRows::History::kRecent;
  auto source = std::make_unique<StatementPortal>(*session, std::move(query), std::move(parameters),
                                                  NestedOptions{.read_only = options.read_only});
  SessionState::Cursor cursor{.scrolls = scrolls, .pinned = options.pinned};
  co_return co_await AddCursor(session, std::move(name), std::move(cursor), std::move(source),
                               history);
}

Task<SqlResult<NestedResult>> MoveCursor(SessionState* session, std::string name, CursorMove move,
                                         bool keeps_rows) {
  if (AreRightsStale(*session)) COT_CO_TRY(co_await RefreshRights(session));
  const auto found = session->cursors.find(name);
  if (found == session->cursors.end()) co_return NoSuchCursor(name);
  const auto rows = std::static_pointer_cast<CursorRows>(found->second.portal);
  const Statement& query = rows->query();
  COT_CO_TRY(CheckRightsOf(*session, query.user, query.uses, query.locks));
  co_return co_await rows->Move(move, keeps_rows);
}

CommandTask RunFetch(SqlSession* session, StatementPtr statement) {
  const PgQuery__FetchStmt& s = *statement->node()->fetch_stmt;
  SessionState& state = session->state();
  const auto found = state.cursors.find(std::string_view(s.portalname));
  if (found == state.cursors.end()) co_return NoSuchCursor(s.portalname);
  if (!s.ismove) COT_CO_TRY(CheckResultTypes(*statement, found->second.portal->columns()));
  const CursorMove move{.direction = s.direction, .count = s.how_many};
  COT_CO_ASSIGN(NestedResult result, co_await MoveCursor(&state, s.portalname, move, !s.ismove));
  co_return CommandAnswer{.rows = std::move(result.rows),
                          .tag = fmt::format("{} {}", s.ismove ? "MOVE" : "FETCH", result.count),
                          .memory = std::move(result.memory)};
}

SqlStatus CloseCursor(SessionState& session, std::string_view name, bool unpins) {
  const auto found = session.cursors.find(name);
  if (found == session.cursors.end()) return NoSuchCursor(name);
  if (RowsOfCursor(found->second).is_running() || (found->second.pinned && !unpins))
    return Refuse("24000", fmt::format("cannot close cursor \"{}\" while it is in use", name));
  session.cursors.erase(found);
  return {};
}

SqlResult<CommandAnswer> RunClose(SessionState& session, std::string_view name) {
  if (!name.empty()) {
    COT_TRY(CloseCursor(session, name, /*unpins=*/false));
    return CommandAnswer{.tag = "CLOSE CURSOR"};
  }
  if (std::ranges::any_of(session.cursors, [](const auto& one) { return one.second.pinned; }))
    return Refuse("24000", "cannot close the cursor of a loop that is running");
  std::erase_if(session.cursors,
                [](const auto& one) { return !RowsOfCursor(one.second).is_running(); });
  return CommandAnswer{.tag = "CLOSE CURSOR ALL"};
}

bool OutlivesTransaction(const SessionState::Cursor& cursor) {
  return cursor.pinned || (cursor.held && !RowsOfCursor(cursor).is_reading());
}

Task<SqlResult<bool>> HoldDeclaredCursors(SessionState* session) {
  std::vector<std::shared_ptr<CursorRows>> open;
  for (const auto& [name, cursor] : session->cursors) {
    if (cursor.held && !OutlivesTransaction(cursor) && RowsOfCursor(cursor).CheckUsable())
      open.push_back(std::static_pointer_cast<CursorRows>(cursor.portal));
  }
  for (const std::shared_ptr<CursorRows>& rows : open) COT_CO_TRY(co_await rows->Hold());
  co_return !open.empty();
}

Task<SqlStatus> HoldPinnedCursors(SessionState* session) {
  // Their queries may open and close cursors.
  std::vector<std::shared_ptr<CursorRows>> pinned;
  for (const auto& [name, cursor] : session->cursors) {
    if (cursor.pinned) pinned.push_back(std::static_pointer_cast<CursorRows>(cursor.portal));
  }
  for (const std::shared_ptr<CursorRows>& rows : pinned) {
    if (rows->query().writes) {
      co_return Refuse(
          "55000",
          "cannot perform transaction commands inside a cursor loop that is not read-only");
    }
    COT_CO_TRY(co_await rows->Hold());
  }
  co_return SqlStatus();
}

SqlResult<std::optional<std::pair<Oid, txn::RowOrigin>>> CurrentRowKey(const SessionState& session,
                                                                       std::string_view cursor,
                                                                       const Table& table) {
  const auto found = session.cursors.find(cursor);
  if (found == session.cursors.end()) return NoSuchCursor(cursor);
  const CursorRows& rows = RowsOfCursor(found->second);
  const std::vector<Oid>& tables = rows.query().row_tables;
  if (std::ranges::count(tables, table.oid()) != 1 || !rows.is_reading()) {
    return Refuse(
        "24000", fmt::format("cursor \"{}\" is not a simply updatable scan of table \"{}\"", cursor,
                             table.name()));
  }
  const Row* const keys = rows.row_keys();
  if (keys == nullptr)
    return Refuse("24000", fmt::format("cursor \"{}\" is not positioned on a row", cursor));
  const auto at =
      2 * static_cast<std::size_t>(std::ranges::find(tables, table.oid()) - tables.begin());
  if ((*keys)[at].is_null()) return std::nullopt;
  txn::RowOrigin origin = rows.origin();
  origin.set_key((*keys)[at].text());
  // FOR UPDATE has followed the row beyond the snapshot, and no other transaction moves it now.
  if (rows.query().locks) origin.clear_at();
  return std::pair(static_cast<Oid>((*keys)[at + 1].integer()), std::move(origin));
}

}  // namespace coterie::sql
