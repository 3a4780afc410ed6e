#pragma once

// Statements that run within another one: those of routines, triggers and DO blocks.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/expr/variables.h"
#include "sql/parse/parser.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

class Work;

using PreparedPtr = std::shared_ptr<const Prepared>;

/// Counts one routine or nested statement in SessionState::depth while it lives.
class NestingLevel {
 public:
  /// A routine that recurses through a statement takes two levels for each call.
  static constexpr int kDepthMax = 2000;

  explicit NestingLevel(SessionState& session) : session_(session) { ++session_.depth; }
  NestingLevel(const NestingLevel&) = delete;
  NestingLevel& operator=(const NestingLevel&) = delete;
  ~NestingLevel() { --session_.depth; }

  /// Charges the level's frames to the node. Errors: 54001, 53200.
  SqlStatus Check();

 private:
  SessionState& session_;
  runtime::Reservation memory_;
};

/// What a nested statement is prepared from. All that it points to outlives Prepare.
struct NestedSource {
  std::string_view text;
  /// The parse tree of `text`, or a statement within it. Null: Prepare parses the text.
  const Parsed* parsed = nullptr;
  std::vector<Oid> parameters{};  ///< the types of $1, $2 and so on
  /// A statement for which TakesParameters is false keeps them until it has run. They must then
  /// give constants.
  Variables* variables = nullptr;
  const catalog::Bindings* bindings = nullptr;  ///< null: names are found along search_path
  bool for_cursor = false;  ///< WHERE CURRENT OF may name the cursor that it is opened as
};

/// Whether it is a query, INSERT, UPDATE, DELETE, MERGE or CALL, which is bound once and kept.
bool TakesParameters(const Node* statement);

struct NestedOptions {
  /// As in a stable function: it has the snapshot of the calling statement, and fails with 0A000
  /// unless it only reads. Otherwise it takes a new snapshot.
  bool read_only = false;
  /// False: a CALL or DO may end the transaction.
  bool atomic = true;
  /// Run computes all rows of a query, however few it keeps.
  bool to_the_end = false;
};

struct NestedResult {
  std::vector<Row> rows{};
  std::uint64_t count = 0;        ///< the rows that it has changed, or else those that it has given
  runtime::Reservation memory{};  ///< of a cursor's rows
};

/// As FETCH has it.
struct CursorMove {
  PgQuery__FetchDirection direction = PG_QUERY__FETCH_DIRECTION__FETCH_FORWARD;
  std::int64_t count = 1;  ///< INT64_MAX: all
};

struct CursorOptions {
  /// kDefault goes backward over the last few MiB of rows, unless the query locks rows.
  enum class Scroll : std::uint8_t { kDefault, kScroll, kNoScroll } scroll = Scroll::kDefault;
  bool read_only = false;  ///< see NestedOptions
  /// The cursor of a loop. CLOSE is refused, and COMMIT and ROLLBACK compute its remaining rows.
  bool pinned = false;
};

/// SessionState::nested. Privileges, table locks and read-only transactions are checked as for a
/// client's statement. All calls require that the session is running a statement.
class NestedStatements {
 public:
  virtual ~NestedStatements() = default;

  /// The transaction that is open now. DDL, COMMIT and ROLLBACK may replace it.
  virtual Work& work() = 0;

  /// To be awaited before each statement for which TakesParameters holds is prepared or checked
  /// with IsCurrent. It chooses the read time, and may find a newer catalog.
  virtual runtime::Task<SqlResult<Work*>> Enter(bool read_only) = 0;
  /// Binds a statement of any kind. Errors: those of the statement; 0A000 and 25001, it cannot be
  /// nested (transaction control, COPY, VACUUM and the like).
  virtual runtime::Task<SqlResult<PreparedPtr>> Prepare(NestedSource source) = 0;
  /// Whether it would be bound so in the current catalog, search_path and user. Keep a prepared
  /// statement for as long as this holds. It never does unless TakesParameters. It also takes the
  /// statement's table locks, and is false if Prepare has to wait for one.
  virtual bool IsCurrent(const Prepared& statement) const = 0;

  // Both require that the statement was just prepared, or IsCurrent. A write is done, with its
  // triggers, before its first row is returned.

  /// For rows in batches. Destroy the portal to stop early. Other statements may run between calls
  /// of its Fetch, and it keeps the snapshot that it has taken at the first one.
  virtual std::unique_ptr<Portal> Open(PreparedPtr statement, Row parameters,
                                       NestedOptions options) = 0;
  /// Returns up to `keep` rows. A query that does not write stops there, unless `keep` is 0.
  virtual runtime::Task<SqlResult<NestedResult>> Run(PreparedPtr statement, Row parameters,
                                                     NestedOptions options, std::size_t keep) = 0;

  /// Execution::Compute for expressions that need no row, with a snapshot as a statement has.
  virtual runtime::Task<SqlStatus> Compute(Execution* execution,
                                           const std::vector<ExprPtr>* expressions,
                                           NestedOptions options, Row* out) = 0;

  // The cursors that FETCH and CLOSE see too.

  /// `name` "": it chooses one. Returns the name. Errors: 42P03, 42P11, those of the query.
  virtual runtime::Task<SqlResult<std::string>> OpenCursor(std::string name, PreparedPtr query,
                                                           Row parameters,
                                                           CursorOptions options) = 0;
  /// `keeps_rows` false: it only counts them. Errors: 34000, 55000, those of the query.
  virtual runtime::Task<SqlResult<NestedResult>> FetchCursor(std::string name, CursorMove move,
                                                             bool keeps_rows) = 0;
  /// Errors: 34000; 24000, it is running, or is pinned and `unpins` is false.
  virtual SqlStatus CloseCursor(std::string_view name, bool unpins) = 0;

  // A block with exception handlers. Subtransactions nest, and each call ends the innermost.

  virtual runtime::Task<SqlStatus> BeginSubtransaction() = 0;
  virtual SqlStatus ReleaseSubtransaction() = 0;
  /// After an error the whole transaction has failed.
  virtual runtime::Task<SqlStatus> RollBackSubtransaction() = 0;

  /// COMMIT or ROLLBACK in a procedure. Another transaction is open afterwards, also after an
  /// error. Requires: the procedure is not atomic, and has no subtransaction.
  virtual runtime::Task<SqlStatus> EndTransaction(bool commits, bool chains) = 0;
};

/// Error: 0A000, the session belongs to a background job, which cannot run routines.
SqlResult<NestedStatements*> NestedStatementsOf(SessionState& session);

}  // namespace coterie::sql
