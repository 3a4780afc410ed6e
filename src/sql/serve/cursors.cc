#include "sql/serve/cursors.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "sql/serve/portal.h"
#include "sql/state/node_memory.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;
using Answer = Task<SqlResult<CommandAnswer>>;

namespace {

// Bits of DeclareCursorStmt.options.
constexpr int kCursorBinary = 0x1, kCursorScroll = 0x2, kCursorNoScroll = 0x4,
              kCursorInsensitive = 0x8, kCursorAsensitive = 0x10, kCursorHold = 0x20;
constexpr std::size_t kReadAheadBytesMax = 64U << 20;

SqlStatus HoldCursorRows(runtime::Reservation& memory, std::size_t bytes) {
  // Like any batch of a statement that runs.
  constexpr std::size_t kUnrefusedBytes = 256U << 10;
  if (bytes <= kUnrefusedBytes) memory.Resize(bytes);
  if (bytes <= memory.bytes() || memory.TryGrow(bytes - memory.bytes())) return {};
  return std::unexpected(OutOfNodeMemory(memory));
}

class DeclaredRows : public Portal {
 public:
  explicit DeclaredRows(StatementPtr query) : query_(std::move(query)) {}

  const Statement& query() const { return *query_; }
  const std::vector<Column>& columns() const override { return query_->columns; }
  Task<SqlStatus> Take(std::vector<Row>) override {
    co_return Refuse("0A000", "a cursor takes no rows");
  }

 private:
  const StatementPtr query_;
};

/// The rows of a cursor that goes forward only, computed as they are fetched.
class StreamedRows final : public DeclaredRows {
 public:
  StreamedRows(StatementPtr query, std::unique_ptr<Portal> source,
               const runtime::MemoryAccount& account)
      : DeclaredRows(std::move(query)), source_(std::move(source)), memory_(account) {}

  Task<SqlResult<Rows>> Fetch(std::size_t limit) override {
    if (ahead_.empty() && error_) co_return std::unexpected(*error_);
    if (ahead_.empty()) {
      SqlResult<Rows> some = co_await source_->Fetch(limit);
      // The cursor may outlive the error by ROLLBACK TO, but its plan cannot go on.
      if (!some) error_ = SqlError{.state = "55000", .message = "the cursor has failed before"};
      co_return some;
    }
    Rows out;
    for (; !ahead_.empty() && out.rows.size() < limit; ahead_.pop_front())
      out.rows.push_back(std::move(ahead_.front()));
    if (ahead_.empty()) memory_.Resize(0);
    co_return out;
  }

  Task<SqlStatus> ReadAhead() {
    // Rows are locked no sooner than they are fetched.
    if (query().locks || error_ || std::exchange(has_read_ahead_, true)) co_return SqlStatus();
    for (std::size_t bytes = 0; bytes < kReadAheadBytesMax;) {
      SqlResult<Rows> some = co_await source_->Fetch(kBatchRows.value());
      if (!some) {
        error_ = some.error();
        // A bad value fails the FETCH that gets that far, not the statement that writes.
        if (error_->state.starts_with("22")) break;
        co_return std::unexpected(*error_);
      }
      for (Row& row : some->rows) bytes += BytesOfRow(ahead_.emplace_back(std::move(row)));
      if (SqlStatus held = HoldCursorRows(memory_, bytes); !held) {
        // It may outlive the error by ROLLBACK TO, and must not see later writes then.
        ahead_.clear();
        memory_.Resize(0);
        error_ = held.error();
        co_return held;
      }
      if (some->done) break;
    }
    co_return SqlStatus();
  }

 private:
  const std::unique_ptr<Portal> source_;
  std::deque<Row> ahead_;
  runtime::Reservation memory_;  // of those
  std::optional<SqlError> error_;
  bool has_read_ahead_ = false;
};

/// The rows of a cursor that may go back, or that needs no transaction any more (WITH HOLD).
class HeldRows final : public DeclaredRows {
 public:
  HeldRows(StatementPtr query, CommandAnswer all, bool scrolls)
      : DeclaredRows(std::move(query)),
        rows_(std::move(all.rows)),
        memory_(std::move(all.memory)),
        scrolls_(scrolls) {}

  /// False: it is declared NO SCROLL, and this would not go forward.
  bool MayGo(PgQuery__FetchDirection direction, std::int64_t count) const {
    if (scrolls_) return true;
    if (direction == PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE) return count > at_;
    return direction == PG_QUERY__FETCH_DIRECTION__FETCH_BACKWARD ? count < 0 : count > 0;
  }

  Task<SqlResult<Rows>> Fetch(std::size_t limit) override {
    Rows out;
    out.rows = Go(PG_QUERY__FETCH_DIRECTION__FETCH_FORWARD,
                  static_cast<std::int64_t>(limit == 0 ? kBatchRows.value() : limit));
    out.done = at_ >= Count();
    co_return out;
  }
  /// Where FETCH goes, and what it finds there or on the way [PG15 FETCH].
  Batch Go(PgQuery__FetchDirection direction, std::int64_t count) {
    if (direction == PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE)
      return GoTo(count < 0 ? Count() + 1 + count : count);
    if (direction == PG_QUERY__FETCH_DIRECTION__FETCH_RELATIVE)
      return GoTo(at_ + std::clamp(count, -Count() - 1, Count() + 1));
    const bool back = (direction == PG_QUERY__FETCH_DIRECTION__FETCH_BACKWARD) != (count < 0);
    if (count == 0) return GoTo(at_);
    Batch out;
    for (std::int64_t left = count < 0 ? -count : count; left > 0; --left) {
      const Batch one = GoTo(at_ + (back ? -1 : 1));
      if (one.empty()) break;
      out.push_back(one[0]);
    }
    return out;
  }

 private:
  std::int64_t Count() const { return static_cast<std::int64_t>(rows_.size()); }
  Batch GoTo(std::int64_t to) {
    at_ = std::clamp<std::int64_t>(to, 0, Count() + 1);
    if (at_ < 1 || at_ > Count()) return {};
    return {rows_[static_cast<std::size_t>(at_) - 1]};
  }

  const Batch rows_;
  const runtime::Reservation memory_;
  const bool scrolls_;
  std::int64_t at_ = 0;  // the row that it stands on, from 1; 0: it is before all
};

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

Task<SqlResult<std::size_t>> SkipRows(Portal* portal, std::size_t most) {
  for (std::size_t count = 0;;) {
    COT_CO_ASSIGN(const Portal::Rows some,
                  co_await portal->Fetch(std::min(most - count, kBatchRows.value())));
    count += some.rows.size();
    if (some.done || count >= most) co_return count;
  }
}

}  // namespace

Answer RunWhole(SessionState* session, Portal* portal, const Statement* statement,
                std::size_t most) {
  CommandAnswer out{.memory = runtime::Reservation(session->memory)};
  for (std::size_t bytes = 0;;) {
    COT_CO_ASSIGN(Portal::Rows some,
                  co_await portal->Fetch(std::min(most - out.rows.size(), kBatchRows.value())));
    for (Row& row : some.rows) bytes += BytesOfRow(out.rows.emplace_back(std::move(row)));
    if (bytes > kStatementMemoryMax) co_return std::unexpected(OverBudget());
    // A statement that writes may have been committed by now.
    if (statement->writes) out.memory.Resize(bytes);
    COT_CO_TRY(HoldCursorRows(out.memory, bytes));
    if (some.done) out.tag = std::move(some.tag);
    if (some.done || out.rows.size() >= most) co_return out;
  }
}

SqlStatus CheckResultTypes(const Statement& statement, const std::vector<Column>& now) {
  if (std::ranges::equal(statement.columns, now, {}, &Column::type, &Column::type)) return {};
  return Refuse("0A000", "cached plan must not change result type");
}

Task<SqlStatus> ReadCursorsAhead(SqlSession* session) {
  for (auto& [name, cursor] : session->state().cursors) {
    if (auto* const rows = dynamic_cast<StreamedRows*>(cursor.portal.get()))
      COT_CO_TRY(co_await rows->ReadAhead());
  }
  co_return SqlStatus();
}

SqlStatus CheckCursorTables(const SessionState& session, const Catalog& before) {
  for (const auto& [name, cursor] : session.cursors) {
    if (cursor.held) continue;
    for (const auto& [oid, writes] : dynamic_cast<DeclaredRows&>(*cursor.portal).query().uses) {
      const TablePtr was = before.Find(oid);
      const TablePtr is = session.catalog->Find(oid);
      if (was == nullptr || (is != nullptr && is->prefix == was->prefix)) continue;
      return Refuse("55006", fmt::format("cannot change \"{}\" because it is being used by active "
                                         "queries in this session",
                                         was->name()));
    }
  }
  return {};
}

Answer RunDeclare(SqlSession* session, StatementPtr statement, Row parameters) {
  const PgQuery__DeclareCursorStmt& s = *statement->node()->declare_cursor_stmt;
  const bool held = (s.options & kCursorHold) != 0;
  SessionState& state = session->state();
  if (!held && session->transaction() == Session::Transaction::kIdle) {
    co_return Refuse("25P01", "DECLARE CURSOR can only be used in transaction blocks");
  }
  if (state.cursors.contains(std::string_view(s.portalname))) {
    co_return Refuse("42P03", fmt::format("cursor \"{}\" already exists", s.portalname));
  }
  auto inner = std::make_shared<Statement>();
  inner->text = statement->text;
  inner->parsed = {.tree = statement->parsed.tree, .statement = s.query};
  COT_CO_TRY(session->Plan(inner.get(), statement->parameters));
  COT_CO_TRY(CheckCursorOptions(s.options, *inner));
  COT_CO_TRY(CheckRights(state, inner->uses, inner->locks));
  std::unique_ptr<Portal> portal =
      std::make_unique<StatementPortal>(*session, inner, std::move(parameters));
  // A query that calls a function which writes must not run in the middle of a later statement.
  if (held || (s.options & kCursorScroll) != 0 || inner->writes) {
    COT_CO_ASSIGN(CommandAnswer all,
                  co_await RunWhole(&state, portal.get(), inner.get(), ~std::size_t{0}));
    portal = std::make_unique<HeldRows>(inner, std::move(all), (s.options & kCursorNoScroll) == 0);
  } else {
    portal = std::make_unique<StreamedRows>(inner, std::move(portal), state.memory);
  }
  state.cursors[s.portalname] = {.portal = std::move(portal),
                                 .statement = statement->text,
                                 .since = TimestampNow(state.database.world()),
                                 .held = held,
                                 .scrolls = (s.options & kCursorScroll) != 0,
                                 .generation = session->generation()};
  co_return CommandAnswer{.tag = "DECLARE CURSOR"};
}

Answer RunFetch(SqlSession* session, StatementPtr statement) {
  const PgQuery__FetchStmt& s = *statement->node()->fetch_stmt;
  auto& cursors = session->state().cursors;
  const auto found = cursors.find(std::string_view(s.portalname));
  if (found == cursors.end())
    co_return Refuse("34000", fmt::format("cursor \"{}\" does not exist", s.portalname));
  Portal* const portal = found->second.portal.get();
  const Statement& query = dynamic_cast<DeclaredRows&>(*portal).query();
  COT_CO_TRY(CheckRightsOf(session->state(), query.user, query.uses, query.locks));
  if (!s.ismove) COT_CO_TRY(CheckResultTypes(*statement, portal->columns()));
  auto* const kept = dynamic_cast<HeldRows*>(portal);
  const bool forward = s.direction == PG_QUERY__FETCH_DIRECTION__FETCH_FORWARD && s.how_many > 0;
  if (kept != nullptr ? !kept->MayGo(s.direction, s.how_many) : !forward) {
    SqlError error{.state = "55000", .message = "cursor can only scan forward"};
    error.hint = "Declare it with SCROLL option to enable backward scan.";
    co_return std::unexpected(std::move(error));
  }
  CommandAnswer out;
  std::size_t skipped = 0;
  if (kept != nullptr) {
    out.rows = kept->Go(s.direction, s.how_many);
  } else if (s.ismove) {
    COT_CO_ASSIGN(skipped, co_await SkipRows(portal, static_cast<std::size_t>(s.how_many)));
  } else {
    COT_CO_ASSIGN(out, co_await RunWhole(&session->state(), portal, &query,
                                         static_cast<std::size_t>(s.how_many)));
  }
  out.tag = fmt::format("{} {}", s.ismove ? "MOVE" : "FETCH", out.rows.size() + skipped);
  if (s.ismove) out.rows.clear();
  co_return out;
}

SqlResult<CommandAnswer> RunClose(SqlSession& session, std::string_view name) {
  auto& cursors = session.state().cursors;
  if (name.empty()) {
    cursors.clear();
  } else if (cursors.erase(std::string(name)) == 0) {
    return Refuse("34000", fmt::format("cursor \"{}\" does not exist", name));
  }
  return CommandAnswer{.tag = name.empty() ? "CLOSE CURSOR ALL" : "CLOSE CURSOR"};
}

}  // namespace coterie::sql
