// pg_locks and pg_blocking_pids.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include "sql/activity/survey.h"
#include "sql/state/activity/wait_graph.h"
#include "sql/types/type.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::array<std::string_view, 9> kLockModeNames = {"",
                                                            "AccessShareLock",
                                                            "RowShareLock",
                                                            "RowExclusiveLock",
                                                            "ShareUpdateExclusiveLock",
                                                            "ShareLock",
                                                            "ShareRowExclusiveLock",
                                                            "ExclusiveLock",
                                                            "AccessExclusiveLock"};

/// Most transactions have no ID. Queries that find a blocker join two rows of pg_locks on one, so
/// those get a number from the upper half.
Datum LockedTransactionId(const activity::Session& session) {
  if (session.transaction_id() != 0)
    return Number(static_cast<std::uint32_t>(session.transaction_id()));
  constexpr std::uint32_t kGoldenRatio = 0x9e37'79b1;
  const auto spread = static_cast<std::uint32_t>(session.process()) * kGoldenRatio;
  return Number((spread + static_cast<std::uint32_t>(session.transaction_count())) | 0x8000'0000U);
}

class LockRowWriter {
 public:
  LockRowWriter(const activity::Report& all, const Execution& x, Rows& rows) : x_(x), rows_(rows) {
    for (const activity::Session& session : all.sessions()) {
      for (const std::uint64_t number : session.transactions()) owners_[number] = &session;
    }
  }

  void AddLocksOf(const activity::Session& session) {
    if (session.transaction_started() != 0) {
      Add(session, "virtualxid", TableLockMode::kExclusive, /*waits=*/false);
      rows_.Set({{"virtualxid", Text(VirtualIdOf(session))}});
    }
    if (session.locks_rows() || session.transaction_id() != 0) {
      Add(session, "transactionid", TableLockMode::kExclusive, /*waits=*/false);
      rows_.Set({{"transactionid", LockedTransactionId(session)}});
    }
    for (const activity::Lock& lock : session.locks()) {
      if (lock.mode() < kLockModeNames.size()) AddLock(session, lock);
    }
  }

 private:
  static std::string VirtualIdOf(const activity::Session& session) {
    return fmt::format("{}/{}", session.process(),
                       session.transaction_started() == 0 ? 0 : session.transaction_count());
  }

  void Add(const activity::Session& session, std::string_view type, TableLockMode mode,
           bool waits) {
    rows_.Add({{"locktype", Text(type)},
               {"virtualtransaction", Text(VirtualIdOf(session))},
               {"pid", Number(session.process())},
               {"mode", Text(kLockModeNames[static_cast<std::size_t>(mode)])},
               {"granted", Datum(!waits)},
               {"fastpath", Datum(false)},
               {"waitstart", waits ? Number(session.wait_started()) : Datum()}});
  }

  void AddLock(const activity::Session& session, const activity::Lock& lock) {
    constexpr Oid kPgDatabase = 1262;
    const auto mode = static_cast<TableLockMode>(lock.mode());
    const Datum database = DatabaseOidFor(session.database(), x_);
    switch (lock.kind()) {
      case activity::Lock::RELATION:
        Add(session, "relation", mode, lock.waits());
        rows_.Set({{"database", database}, {"relation", Number(lock.relation())}});
        break;
      case activity::Lock::ADVISORY:
        Add(session, "advisory", mode, lock.waits());
        rows_.Set({{"database", database}});
        SetAdvisoryKey(lock.advisory());
        break;
      case activity::Lock::CATALOG:
        Add(session, "object", mode, lock.waits());
        rows_.Set({{"database", database},
                   {"classid", Number(kPgDatabase)},
                   {"objid", database},
                   {"objsubid", Number(0)}});
        break;
      case activity::Lock::ROW:
        AddRowWait(session, lock, database);
        break;
      default:
        break;
    }
  }

  /// As in PostgreSQL, it holds the row's place and waits for the transaction that has the row.
  void AddRowWait(const activity::Session& session, const activity::Lock& lock,
                  const Datum& database) {
    if (lock.relation() != 0) {
      Add(session, "tuple", TableLockMode::kExclusive, /*waits=*/false);
      rows_.Set({{"database", database}, {"relation", Number(lock.relation())}});
    }
    Add(session, "transactionid", TableLockMode::kShare, /*waits=*/true);
    const auto owner =
        session.blockers().empty() ? owners_.end() : owners_.find(session.blockers(0));
    if (owner != owners_.end()) rows_.Set({{"transactionid", LockedTransactionId(*owner->second)}});
  }

  /// The key is the number of the function's arguments as a digit, and their eight bytes.
  void SetAdvisoryKey(std::string_view key) {
    WireReader reader(key);
    const auto arguments = static_cast<std::int64_t>(reader.BigEndian(1)) - '0';
    rows_.Set({{"classid", Counted(reader.BigEndian(4))},
               {"objid", Counted(reader.BigEndian(4))},
               {"objsubid", Number(arguments)}});
  }

  const Execution& x_;
  Rows& rows_;
  std::map<std::uint64_t, const activity::Session*> owners_;  // by transaction number
};

Task<SqlStatus> LoadLocks(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const SessionsPtr all, co_await SurveySessions(&x->session));
  LockRowWriter writer(*all, *x, *rows);
  for (const activity::Session& session : all->sessions()) {
    writer.AddLocksOf(session);
    if (x->Count(4 * static_cast<std::size_t>(session.locks_size() + 2)))
      COT_CO_TRY(co_await x->Rest());
  }
  co_return SqlStatus();
}

/// 0 stands for a transaction without a session, such as a prepared one.
std::set<std::int32_t> BlockersOfSession(const activity::Report& all,
                                         const activity::Session& waiter) {
  std::set<std::int32_t> processes;
  if (AwaitedLockOf(waiter) == nullptr) return processes;
  int index = 0;
  while (&all.sessions(index) != &waiter) ++index;
  const WaitGraph::Edges edges = WaitGraph(all).EdgesOf(index);
  for (const int other : edges.holders) processes.insert(all.sessions(other).process());
  for (const int other : edges.queued) processes.insert(all.sessions(other).process());
  // A session's transaction that no node reports has just ended.
  const bool has_ended = waiter.blocked_by_session() && all.gaps().empty();
  if (edges.has_unknown && processes.empty() && !has_ended) processes.insert(0);
  return processes;
}

Task<SqlResult<Datum>> BlockingProcesses(Row arguments, Execution* x) {
  COT_CO_ASSIGN(const SessionsPtr all, co_await SurveySessions(&x->session));
  const activity::Session* const waiter = FindProcess(*all, arguments[0].integer());
  std::set<std::int32_t> processes;
  if (waiter != nullptr) processes = BlockersOfSession(*all, *waiter);
  if (processes.empty()) co_return Datum(Array{.element = type_oid::kInt4});
  x->Spend(Execution::kStepWork * static_cast<std::size_t>(all->sessions_size()));
  co_return NumberArray(type_oid::kInt4, processes);
}

}  // namespace

std::span<const SystemRowSource> LockRowSources() {
  static constexpr SystemRowSource kSources[] = {{.table = "pg_locks", .load = LoadLocks}};
  return kSources;
}

std::span<const SessionFunction> LockFunctions() {
  static const std::vector<SessionFunction> functions = {{.name = "pg_blocking_pids",
                                                          .arguments = {type_oid::kInt4},
                                                          .result = type_oid::kInt4Array,
                                                          .ask = BlockingProcesses}};
  return functions;
}

}  // namespace coterie::sql
