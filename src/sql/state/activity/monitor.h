#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "base/metrics.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "sql/state/activity/deadlock_detector.h"
#include "sql/state/activity/statement_table.h"

namespace coterie::activity {
class Report;
class Request;
}  // namespace coterie::activity

namespace coterie::sql {

class Database;
struct SessionState;

/// The sessions, databases and statements of one reactor, as the statistics views see them.
class Monitor {
 public:
  /// `world` outlives it.
  explicit Monitor(runtime::World& world);
  Monitor(const Monitor&) = delete;
  Monitor& operator=(const Monitor&) = delete;

  // Each is removed before it is destroyed.
  void Add(SessionState* session);
  void Remove(SessionState* session);
  void Add(Database* database) { databases_.insert(database); }
  void Remove(Database* database) { databases_.erase(database); }
  bool HasProcess(std::int32_t process) const { return sessions_.contains(process); }
  /// Null: it is not on this reactor.
  SessionState* FindProcess(std::int32_t process) const;

  DeadlockDetector& deadlocks() { return deadlocks_; }
  StatementTable& statements() { return statements_; }
  void CountTransaction(bool committed) { transactions_[committed ? 1 : 0]->Add(); }
  /// As timestamptz.
  std::int64_t started() const { return started_; }

  /// Obeys the request on this reactor alone.
  activity::Report Answer(const activity::Request& request);
  /// Has all reactors of all nodes obey it, within a few seconds. The report's `gaps` name those
  /// that have not.
  runtime::Task<activity::Report> AskCluster(activity::Request request);
  /// How that is done; empty: there is only this reactor.
  std::function<runtime::Task<activity::Report>(activity::Request)> ask_cluster;

 private:
  void AnswerForSessions(const activity::Request& request, activity::Report* report);
  void CollectMetrics(MetricSamples& out) const;

  runtime::World& world_;
  const std::int64_t started_;
  std::multimap<std::int32_t, SessionState*> sessions_;  // by process ID
  std::set<Database*> databases_;
  StatementTable statements_;
  const std::array<Counter*, 2> transactions_;  // rollbacks, commits
  const std::shared_ptr<const Metrics::Source> metrics_;
  DeadlockDetector deadlocks_{world_, *this};
};

}  // namespace coterie::sql
