#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "sql/catalog/resolver.h"
#include "sql/catalog/row_types.h"
#include "sql/session.h"
#include "sql/state/activity/session_activity.h"
#include "sql/state/context.h"
#include "sql/state/database.h"
#include "sql/state/deferred_state.h"
#include "sql/state/planner_options.h"
#include "sql/state/role_state.h"
#include "sql/state/settings.h"
#include "sql/state/statistics/transaction_statistics.h"

namespace coterie::sql {

class ConditionalKeys;
class Fiber;
class NestedStatements;
class PlanVariants;
class PostponedKeys;
class SchemaLocks;
class Snapshot;
class Variables;
struct BindTrace;
struct TriggerData;
namespace plpgsql {
struct SessionCache;
}

/// What the statements of a session share.
struct SessionState {
  SessionState(Database& its_database, SessionStart how);
  SessionState(const SessionState&) = delete;
  SessionState& operator=(const SessionState&) = delete;

  Database& database;
  const SessionStart start;
  /// Of all that the session and its connection reserve.
  const runtime::MemoryAccount memory;
  Settings settings;
  TransactionStatistics statistics;
  SessionActivity activity{database};
  mutable RoleState roles{*this};
  /// That the transaction sees; outside of one: as it was last seen. With its own tables.
  CatalogPtr catalog;
  bool catalog_changed = false;         ///< by the transaction itself
  SchemaLocks* schema_locks = nullptr;  ///< null: this is no client's session
  Session::Told told;
  std::function<void()> on_told;                      ///< see Session::OnTold
  std::function<runtime::Task<bool>()> send_notices;  ///< see Session::OnManyNotices
  std::size_t told_bytes = 0;                         ///< of notifications that nobody has taken
  runtime::Reservation told_memory{memory};

  /// What LISTEN, UNLISTEN and NOTIFY have said: it counts if the transaction is committed.
  struct Listening {
    std::vector<std::pair<std::string, bool>> changes{};  ///< channel "": all
    std::vector<Session::Told::Notification> notifications{};
    std::set<std::pair<std::string, std::string>> said{};  ///< each of them once
    std::size_t bytes = 0;
    runtime::Reservation memory{};
    bool empty() const { return changes.empty() && notifications.empty(); }
  };
  Listening listening;

  /// Advisory locks that it holds, and how often: see advisory_locks.h.
  struct Advisory {
    // By whether they are shared.
    std::array<int, 2> session{};
    std::array<int, 2> transaction{};
    std::array<std::uint64_t, 2> serial{};  ///< AdvisoryLocks::serial when `transaction` left 0
    bool in_doubt = false;  ///< a request that has failed may have left more in the lock's record
  };
  std::map<std::string, Advisory> advisory;
  std::uint64_t number = 0;  ///< among the database's sessions here

  /// Its own tables and sequences.
  struct Temporary {
    TablePtr table;
    enum class AtCommit : std::uint8_t { kKeep, kEmpty, kDrop } at_commit = AtCommit::kKeep;
  };
  using Temporaries = std::map<Oid, Temporary>;
  Temporaries temporary;
  std::map<Oid, FunctionPtr> temporary_functions;
  /// The permanent functions that it has declared to return a temporary table's rows. The catalog
  /// has a copy of the table's columns instead, since other sessions do not know the row type.
  struct TemporaryResult {
    std::string body;  ///< tells whether the function is still the same
    Oid row_type = 0;
  };
  std::map<Oid, TemporaryResult> temporary_results;
  Oid next_temporary = kFirstTemporaryOid;
  bool temporary_changed = false;  ///< by the transaction

  std::map<Oid, std::int64_t> sequence_values;  ///< currval
  Oid last_sequence = 0;                        ///< of lastval; 0: none yet
  /// Numbers of a sequence that this session has taken, and not given out yet. A statement that
  /// wants many takes ever more at once, and hands back what is left (sequences.h).
  struct Drawn {
    std::int64_t next = 0;
    std::int64_t left = 0;
    std::int64_t given = 0;  ///< to the statement that runs
  };
  std::map<Oid, Drawn> drawn;

  /// What DECLARE made; one that is held gets all its rows at the commit, and outlives that.
  struct Cursor {
    std::shared_ptr<Portal> portal;  ///< a FETCH shares it, since its query may close the cursor
    std::string statement;
    std::int64_t since = 0;  ///< as timestamptz
    bool held = false;
    bool scrolls = false;
    std::uint64_t generation = 0;  ///< SqlSession's, when it was declared
    /// A loop of a routine reads it, and closes it however the transaction has ended.
    bool pinned = false;
  };
  std::map<std::string, Cursor, std::less<>> cursors;

  DeferredState deferred;
  RecordTypes record_types;

  /// While a stored definition is bound, how its names are resolved (binding_scope.h). Null: along
  /// search_path.
  std::shared_ptr<const CatalogNames> scoped_names;
  /// Not null while a stored definition is bound to be printed (bind/trace.h).
  BindTrace* bind_trace = nullptr;
  /// It binds only the stored query of an incrementally maintained view. Set it before any lookup.
  bool maintains_view = false;
  bool migrates = false;  ///< it is the migration's, and may bind the rules of outdated objects

  /// That the binder runs in while it binds a large statement; else null.
  Fiber* fiber = nullptr;

  /// Plans of statements of our own (inner.h), as long as the catalog is the one they are of.
  std::map<std::string, std::shared_ptr<PlanVariants>> inner_plans;
  CatalogPtr inner_catalog;

  /// Runs statements within the current one (nested.h). Null: this is no client's session.
  NestedStatements* nested = nullptr;
  /// Routines and nested statements that are running now; 0 in the client's own statement.
  int depth = 0;
  /// A statement that is running now, with those around it.
  struct Running {
    const Running* outer = nullptr;
    const Snapshot* snapshot = nullptr;  ///< for stable functions; null: it has none
    const TableUses* uses = nullptr;     ///< null: none
    /// Not null: the commit may check the unique keys of its rows, which are noted there.
    ConditionalKeys* conditional_keys = nullptr;
  };
  const Running* running = nullptr;
  /// Of the trigger function that is the innermost routine; null: that is none. Its statements see
  /// the transition tables.
  const TriggerData* trigger = nullptr;
  int trigger_depth = 0;                    ///< pg_trigger_depth()
  PostponedKeys* postponed_keys = nullptr;  ///< takes the unique checks of single rows; null: none
  /// While a nested CREATE TABLE AS runs: the variables of its query, which are constants.
  Variables* command_variables = nullptr;
  std::shared_ptr<void> sql_functions;  ///< compiled bodies of SQL functions
  std::shared_ptr<plpgsql::SessionCache> plpgsql_cache;

  /// When it last wrote something: what coterie.token says, for other sessions to see that, too.
  clock::HybridTime wrote_at{};

  runtime::Scope background;  ///< work that ends with the session

  bool cancelled = false;
  bool cancel_requested = false;      ///< as `cancelled`, but WHEN query_canceled may catch it
  std::optional<Instant> deadline;    ///< statement_timeout
  std::int64_t transaction_time = 0;  ///< as timestamptz: now()
  mutable std::int64_t statement_time = 0;  ///< of the client's statement, as timestamptz
  std::uint64_t row_session = 0;            ///< drawn once: rows without a key of their own have it
  std::uint64_t last_row = 0;

  /// What everybody sees, and its own tables: the same object as long as both are the same.
  CatalogPtr WithTemporary(CatalogPtr shared);
  void ChangeTemporary(Temporaries now) {
    temporary = std::move(now);
    temporary_changed = true;
    seen_from_ = nullptr;
  }
  void ChangeTemporaryFunctions(std::map<Oid, FunctionPtr> now) {
    temporary_functions = std::move(now);
    temporary_changed = true;
    seen_from_ = nullptr;
  }
  /// It cannot go on, and its client is told so.
  void End(SqlError why);

  /// The owner of a SECURITY DEFINER function, the role of SET ROLE, or the session's user.
  const std::string& CurrentUser() const;

  /// What the settings say of planning.
  struct Planning {
    PlannerOptions options{};
    // By plan_cache_mode.
    bool always_generic = false;
    bool always_custom = false;
  };
  const Planning& planning() const;
  const PlannerOptions& planner_options() const { return planning().options; }

  /// As of now; it stays as it is.
  std::shared_ptr<const Context> MakeContext() const;
  /// The same, shared by nested statements for as long as nothing in it changes.
  const std::shared_ptr<const Context>& NestedContext();
  /// Sets `deadline` from now on.
  void StartStatementTimeout();
  /// Error: 57014.
  SqlStatus CheckRunning();
  /// Counts the steps of routines, whose executions are each too short to yield. True: await Rest.
  bool CountSteps(std::size_t steps) { return (steps_ += steps) >= kTurnSteps.value(); }
  /// What a call or a nested statement counts as.
  static constexpr std::size_t kCallSteps = 128;
  /// Lets others have the reactor. Error: 57014.
  runtime::Task<SqlStatus> Rest();
  /// Resolves names along search_path, for the current user. Valid until either or the catalog
  /// changes.
  const CatalogNames& names() const { return *PathNow().names; }
  /// The schemas in which a name without one is looked up.
  const std::vector<Oid>& SearchPath() const { return names().path(); }
  /// Those of them that search_path lists.
  const std::vector<Oid>& ListedSchemas() const { return PathNow().listed; }
  /// Whether relations and routines without a schema are created in pg_temp.
  bool CreatesInTemporary() const;
  /// As LookUpTable, which does not check USAGE. `schema` "": by the search path.
  TablePtr FindTable(std::string_view schema, std::string_view name) const;
  /// Where what has no schema is made. Error: 3F000.
  SqlResult<Oid> CreationSchema(std::string_view schema) const;
  /// A key that no other row ever has, later ones behind earlier ones.
  std::string NewRowKey();
  /// Queues a message for the client, unless client_min_messages hides it.
  void Notice(std::string_view severity, SqlError what);
  bool ShowsNotices(std::string_view severity) const;
  /// Whether so many wait that a routine is to await SendNotices.
  bool has_many_notices() const { return notice_bytes_ >= kNoticeBytes.value(); }
  /// Error: 57014, the client has gone.
  runtime::Task<SqlStatus> SendNotices();
  /// To be called when the client's statement begins, and before it is retried. A retry drops the
  /// statement's notices that wait, and leaves out as many as the client has got.
  void BeginNotices();
  void RetractNotices();
  /// See Session::TakeTold.
  Session::Told TakeTold();

 private:
  /// What search_path means, as long as it and the catalog are the same: each statement asks.
  struct Path {
    CatalogPtr catalog;
    std::string text;
    std::string user;
    std::uint64_t stamp = 0;
    bool temporary = false;
    std::vector<Oid> listed;
    std::shared_ptr<const CatalogNames> names;
  };
  const Path& PathNow() const;
  static constexpr Knob kTurnSteps{"sql.routine_steps", 16384, 16};
  static constexpr Knob kNoticeBytes{"sql.notice_bytes", 256U << 10, 256};

  mutable Path path_;
  mutable Planning planning_;
  mutable std::uint64_t planning_revision_ = 0;  // of the settings
  CatalogPtr seen_from_, seen_;                  // of WithTemporary
  std::shared_ptr<const Context> nested_context_;
  std::uint64_t nested_context_revision_ = 0;  // of the settings
  std::size_t steps_ = 0;
  std::size_t notice_bytes_ = 0;       // of those that wait
  std::size_t statement_notices_ = 0;  // that wait or were sent
  std::size_t skipped_notices_ = 0;    // still to be left out
};

/// Now, as timestamptz has it.
std::int64_t TimestampNow(runtime::World& world);

}  // namespace coterie::sql
