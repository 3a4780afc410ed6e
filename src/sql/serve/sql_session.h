#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/change_stream.h"
#include "sql/serve/plan_cache.h"
#include "sql/serve/shared_trees.h"
#include "sql/serve/table_fences.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

class StatementPortal;

/// What a value of transaction_isolation means.
txn::Isolation IsolationOf(std::string_view level);

/// A session as doors ask it: see session.h. What its statements share is in SessionState.
class SqlSession final : public Session {
 public:
  SqlSession(Database& database, SessionStart start);
  /// It keeps the database for as long as it lives.
  SqlSession(std::shared_ptr<Database> database, SessionStart start)
      : SqlSession(*database, std::move(start)) {
    kept_database_ = std::move(database);
  }
  ~SqlSession() override;
  /// `trees` outlives the session.
  void ShareTrees(SharedTrees& trees) { trees_ = &trees; }

  // Session
  runtime::Task<SqlResult<std::vector<std::string>>> Split(std::string_view text) override;
  runtime::Task<SqlResult<std::shared_ptr<const Prepared>>> Prepare(
      std::string text, std::vector<Oid> parameters) override;
  runtime::Task<SqlResult<std::unique_ptr<Portal>>> Bind(std::shared_ptr<const Prepared> statement,
                                                         Row values) override;
  void Alone() override { alone_ = true; }
  /// Takes that back: the statement is committed by EndImplicit.
  void CommitLater() { alone_ = false; }
  runtime::Task<SqlStatus> EndImplicit() override;
  void Fail() override;
  SqlStatus CheckRunnable(const Prepared& statement) override {
    return CheckFailed(static_cast<const Statement&>(statement).node());
  }
  bool has_ended() const override { return state_.told.end.has_value(); }
  Transaction transaction() const override { return transaction_; }
  void Cancel() override { state_.cancelled = true; }
  void RequestCancel() override { state_.cancel_requested = true; }
  std::string Setting(std::string_view name) const override { return state_.settings.Get(name); }
  SqlStatus Set(std::string_view name, std::string value) override;
  Told TakeTold() override { return state_.TakeTold(); }
  void OnManyNotices(std::function<runtime::Task<bool>()> send) override {
    state_.send_notices = std::move(send);
  }
  void OnTold(std::function<void()> told) override { state_.on_told = std::move(told); }
  const Encoding* ClientEncoding() const override;
  void WaitForClient(ClientWait wait) override;
  void OnListStatements(std::function<NamedStatements()> list) override {
    list_statements_ = std::move(list);
  }
  SqlStatus CheckMayReplicate() const override;
  runtime::Task<SqlResult<ReplicationReply>> RunReplicationCommand(std::string text) override;
  void SetEnding(Ending ending) override { ending_ = ending; }

  // For portals and commands.

  SessionState& state() { return state_; }
  /// The client's statement begins or goes on.
  void NoteStatement(const Statement& statement);
  /// Binds a statement in the catalog that the session sees. Each execution chooses its plan.
  SqlStatus Plan(Statement* statement, std::vector<Oid> parameters);
  /// Plan, which yields if the statement is large.
  runtime::Task<SqlStatus> PlanInTurns(Statement* statement, std::vector<Oid> parameters);
  /// The same with its table locks. It binds again if their previous holder has changed the
  /// catalog.
  runtime::Task<SqlStatus> PlanAndLock(Statement* statement, std::vector<Oid> parameters);
  PlanCache& plans() { return plans_; }
  /// The statement as it is planned now. Error: 0A000, its rows would be of other types.
  runtime::Task<SqlResult<StatementPtr>> Renew(StatementPtr statement);
  /// How a statement wants to be run.
  enum class Manner : std::uint8_t {
    kAsTold,   ///< at the transaction's level
    kAtOnce,   ///< it is all there is: serializable, which needs no locks and does for all levels
    kDefines,  ///< it changes the catalog
  };
  /// The transaction that a statement which begins now is part of; begins one if there is none.
  /// Outlives the call. `plan`: of a statement that IsCurrent, which may turn out to be bound in an
  /// old catalog only when it runs (Work::kOldCatalog): then ReadCatalog, and Enter again. Null:
  /// its catalog is certain. Within another statement it is EnterNested, with the turn for
  /// kDefines.
  runtime::Task<SqlResult<Work*>> Enter(Manner manner = Manner::kAsTold,
                                        const PlanVariant* plan = nullptr);
  /// The same for a routine's statement, before it is bound and before its Execution is made. It
  /// never replaces the Work. Unless it is `read_only`, at read committed it gets a new read time,
  /// and the latest catalog if the transaction has not begun to write rows.
  runtime::Task<SqlResult<Work*>> EnterNested(bool read_only) {
    return EnterWithin(read_only, /*defines=*/false);
  }
  /// Instead of Enter, for a point read (run/scan/point_read.h). False: it is not the whole
  /// transaction, may read the past, or has no leased catalog. Enter may still follow.
  bool EnterWithoutWork();
  /// Null: no transaction is open.
  Work* work() const { return work_.get(); }
  /// Whether it would be bound so in the catalog that the session has last seen.
  bool IsCurrent(const Statement& statement) const;
  SchemaLocks& schema_locks() { return schema_locks_; }
  /// Takes the table locks of a statement, and of its plan if it has one yet, without a request.
  /// False: AwaitTableLocks has to follow.
  bool TryTableLocks(const Statement& statement, const PlanVariant* variant = nullptr);
  /// Returns what CatchUp does. Errors: as SchemaLocks::Take and CatchUp.
  runtime::Task<SqlResult<bool>> AwaitTableLocks(const Statement* statement,
                                                 const PlanVariant* variant = nullptr);
  /// As SchemaLocks::CatchUp. If no statement has run yet, the next Enter takes a new snapshot.
  runtime::Task<SqlResult<bool>> CatchUp(bool between_statements);
  TableFences& fences() { return fences_; }
  /// The statement that is entered next goes by the catalog as it is now.
  runtime::Task<SqlStatus> ReadCatalog();
  /// Whether its level can still be chosen: no statement has run in it.
  bool is_untouched() const { return work_ == nullptr || untouched_; }
  /// Sets transaction_isolation or its like for the open transaction. Error: 25001, it is too late.
  SqlStatus SetMode(const std::string& name, std::string value);
  /// SET TRANSACTION SNAPSHOT. Errors: 25001, 0A000, 22023.
  runtime::Task<SqlStatus> ImportSnapshot(std::string identifier);
  bool has_savepoints() const { return !savepoints_.empty(); }
  /// Ends it, whoever began it. Errors: see Work::Commit.
  runtime::Task<SqlStatus> Commit();
  void Abandon();
  /// Grows when a transaction ends: nothing of before can go on.
  std::uint64_t generation() const { return generation_; }
  /// Portals are numbered from 1, in the order in which they are created.
  std::uint64_t NextPortal() { return ++portals_; }
  /// See Portal::is_gone.
  bool IsGone(std::uint64_t portal) const;
  bool is_alone() const {
    return alone_ && transaction_ == Transaction::kIdle && state_.depth == 0;
  }
  /// BEGIN and its like; they answer a tag.
  runtime::Task<SqlResult<std::string>> Transact(const PgQuery__TransactionStmt* statement);

  // A savepoint within one statement, also outside a transaction block. Subtransactions nest, and
  // each call ends the innermost, whatever it returns.

  runtime::Task<SqlStatus> BeginSubtransaction();
  SqlStatus ReleaseSubtransaction();
  /// After an error the whole transaction has failed.
  runtime::Task<SqlStatus> RollBackSubtransaction();
  bool has_subtransaction() const {
    return !savepoints_.empty() && savepoints_.back().name.empty();
  }

  /// COMMIT or ROLLBACK within CALL or DO. It destroys the Work, and another one is open
  /// afterwards, also after an error. Errors: those of Commit; 2D000, in a block or a
  /// subtransaction.
  runtime::Task<SqlStatus> EndNestedTransaction(bool commits, bool chains);
  /// Whether that may have committed something since the last EndImplicit. Then the statement must
  /// not be run again.
  bool has_committed() const { return has_committed_; }

  std::map<std::string, StatementPtr, std::less<>> prepared;  ///< PREPARE

 private:
  /// Begins the transaction, or begins it anew at another level: nothing was done in it.
  runtime::Task<SqlStatus> Begin(txn::Isolation isolation, const PlanVariant* plan = nullptr,
                                 bool may_retry = false);
  runtime::Task<SqlStatus> BeginStatement(const PlanVariant* plan = nullptr);
  /// What coterie.as_of means now, or coterie.max_staleness; 0: what is there now is read. Error:
  /// 22023.
  SqlResult<clock::HybridTime> AsOf() const;
  /// Parses and plans it, unless that was done lately.
  runtime::Task<SqlResult<StatementPtr>> PlanOrFind(std::string text, std::vector<Oid> parameters);
  /// Errors: 53200, 57014.
  runtime::Task<SqlStatus> ReserveForParsing(std::string_view text);
  runtime::Task<SqlStatus> EnterToPlan();
  /// `defines`: it has the turn to change the catalog.
  runtime::Task<SqlResult<Work*>> EnterWithin(bool read_only, bool defines);
  void NoteBegin();
  txn::Isolation IsolationFor(Manner manner);
  /// Follows the schema changes that the reactor has heard of, at read committed.
  runtime::Task<SqlStatus> FollowCatalog();
  /// The session's next Work, which shows in pg_locks.
  std::unique_ptr<Work> NewWork(txn::Isolation isolation, clock::HybridTime as_of = {});
  std::vector<SessionActivity::NamedStatement> ListStatements() const;
  /// The catalog as it is now, with the session's own tables.
  runtime::Task<SqlStatus> SeeCatalog(Work* work);
  /// The same without a request. False: the reactor has no lease.
  bool SeeLeasedCatalog(Work* work);
  // commit.cc
  /// Deferred constraints and triggers, and ON COMMIT.
  runtime::Task<SqlStatus> RunBeforeCommit();
  /// Makes sure that the tables that were written are still what they were then when it commits.
  runtime::Task<SqlStatus> CheckTables(Work* work, bool may_lease);
  /// It is over, whoever began it.
  void Close(bool committed);
  /// Tells the statistics of the tables that the committed transaction has defined.
  void NoteDefinitions(const Catalog& before);
  /// Gives back what was locked until the transaction ends, which it has, and its ID.
  runtime::Task<void> LetGoOfLocks();
  // temporary.cc
  /// ON COMMIT, for its own tables; their storages stay noted.
  runtime::Task<SqlStatus> SettleTemporary(Work* work);
  /// What its own tables have from now on, or have no more.
  void KeepStorages();
  /// Those that do not outlive a transaction.
  void CloseCursors();
  /// Those with a number above `last_kept`.
  void EndPortals(std::uint64_t last_kept);
  SqlStatus CheckFailed(const Node* statement);
  /// The same as it was planned since, if that is current and gives the same columns.
  StatementPtr Latest(StatementPtr statement);
  void KeepPlan(std::string key, const StatementPtr& statement);
  // savepoints.cc
  runtime::Task<SqlResult<std::string>> MoveSavepoint(const PgQuery__TransactionStmt* statement);
  runtime::Task<SqlStatus> PushSavepoint(std::string name);
  SqlStatus ReleaseSavepoint(std::size_t at);
  runtime::Task<SqlStatus> RollBackToSavepoint(std::size_t at);
  /// An error has failed the block: releases the locks that no ROLLBACK TO could keep.
  runtime::Task<void> ReleaseAfterError();
  // transact.cc
  SqlStatus SetModes(Nodes options);
  /// What AND CHAIN keeps.
  using TransactionModes = std::array<std::string, 3>;
  TransactionModes ModesNow() const;
  SqlStatus RestoreModes(const TransactionModes& modes);
  runtime::Task<SqlResult<std::string>> Chain(PgQuery__TransactionStmt statement);
  /// Shares TurnKey, which keeps a drain from releasing the placement of a new table. It goes on
  /// without the key after a while. Error: 57014.
  runtime::Task<SqlStatus> AwaitTurn();
  // prepared.cc
  runtime::Task<SqlResult<std::string>> PrepareTransaction(std::string gid);
  runtime::Task<SqlStatus> PrepareWork(std::string gid);
  /// Errors: 0A000, it has done what does not outlive its session; 22023.
  SqlStatus MayPrepare(std::string_view gid) const;
  runtime::Task<SqlResult<std::string>> FinishPrepared(std::string gid, bool commits);

  struct Savepoint {
    std::string name;  // "": a subtransaction's, which no client can write
    Work::Savepoint mark;
    SchemaLocks::Savepoint locks;
    CatalogPtr catalog;
    bool catalog_changed;
    SessionState::Temporaries temporary;
    std::map<Oid, FunctionPtr> temporary_functions;
    std::size_t changes;  // of what it listens to,
    std::size_t notifications;
    std::size_t role_changes;
    std::uint64_t advisory_serial;
    DeferredState deferred;
    std::shared_ptr<const Settings> settings;
    std::set<std::string> cursors;
    std::uint64_t portals;
  };
  std::shared_ptr<Database> kept_database_;  // before all that uses it
  std::vector<Savepoint> savepoints_;
  SessionState::Temporaries temporary_before_;  // the transaction
  std::map<Oid, FunctionPtr> temporary_functions_before_;
  std::shared_ptr<const Settings> saved_settings_;  // savepoints share it while nothing is set
  std::set<std::uint32_t> storages_;                // of its own tables, as they were committed

  SessionState state_;
  /// For the largest statement that was parsed since the last EndImplicit.
  runtime::Reservation parse_memory_{state_.memory};
  PlanCache plans_;
  SharedTrees* trees_ = nullptr;  // null: it parses every text itself
  std::unique_ptr<NestedStatements> nested_;
  SchemaLocks schema_locks_{state_};
  TableFences fences_{state_};
  std::unique_ptr<Work> work_;
  /// Has locked TurnKey, or tried to. Apart from `work_`, which is to see what was committed while
  /// this one waited.
  std::unique_ptr<Work> turn_;
  Transaction transaction_ = Transaction::kIdle;
  std::uint64_t generation_ = 0;
  std::uint64_t portals_ = 0;
  /// The portals that are gone: those above `first` up to `second`. Ascending and disjoint.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> gone_portals_;
  bool failed_ = false;            // of a transaction without BEGIN
  bool untouched_ = false;         // nothing but the catalog was read in it
  bool planned_ = false;           // the next statement was planned as it is to be run
  bool has_old_snapshot_ = false;  // the untouched Work began before a table lock was granted
  bool alone_ = false;
  bool has_committed_ = false;
  bool ends_id_ = false;  // LetGoOfLocks is to wait until other nodes can see that
  Ending ending_ = Ending::kByClient;
  std::function<NamedStatements()> list_statements_;
  mutable const Encoding* encoding_ = nullptr;
  mutable std::uint64_t encoding_revision_ = 0;  // of the settings
};

}  // namespace coterie::sql
