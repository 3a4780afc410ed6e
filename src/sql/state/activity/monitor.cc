#include "sql/state/activity/monitor.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "coterie/activity.pb.h"
#include "sql/state/activity/session_report.h"
#include "sql/state/session_state.h"
#include "sql/state/statistics/statistics_cache.h"

namespace coterie::sql {

namespace {

/// Whether the session was the one that was meant.
bool DeliverSignal(const activity::Signal& signal, SessionState& session) {
  const bool meant = signal.has_key() ? session.start.cancel_key == signal.key()
                                      : session.activity.started() == signal.started();
  if (!meant) return false;
  const bool terminates = signal.terminate() && !signal.has_key();
  session.database.world()
      .metrics()
      .counter(Metric::kSqlSignals, {terminates ? "terminate" : "cancel"})
      .Add();
  if (terminates) {
    session.activity.terminated = true;
    session.End(
        {.state = "57P01", .message = "terminating connection due to administrator command"});
  } else if (session.activity.state() == SessionActivity::State::kActive) {
    session.cancel_requested = true;
  }
  return true;
}

void ReportRelations(Database& database, activity::Report* report) {
  for (const auto& [oid, relation] : database.usage().relations()) {
    activity::RelationUsage& out = *report->add_relations();
    out.set_relation(oid);
    out.mutable_counters()->Add(relation.counters.values.begin(), relation.counters.values.end());
    out.set_analyzed(relation.analyzed);
    out.set_auto_analyzed(relation.auto_analyzed);
  }
  for (const auto& [oid, table] : database.catalog()->tables()) {
    const StatisticsCache::Entry* const entry =
        table->is_table() ? database.statistics().Find(table->stored.storage()) : nullptr;
    if (entry == nullptr) continue;
    activity::RowEstimate& out = *report->add_estimates();
    out.set_storage(table->stored.storage());
    out.set_sampled_ns(entry->record.sampled_ns);
    out.set_revision(entry->record.revision);
    out.set_rows(entry->record.rows + entry->record.changes.added);
    out.set_changed(entry->record.changes.changed);
    if (entry->unreported.last_ns <= entry->record.sampled_ns) continue;
    out.set_unreported_rows(entry->unreported.added);
    out.set_unreported_changed(entry->unreported.changed);
    out.set_unreported_ns(entry->unreported.last_ns);
  }
}

}  // namespace

Monitor::Monitor(runtime::World& world)
    : world_(world),
      started_(TimestampNow(world)),
      statements_(world, started_),
      transactions_{&world.metrics().counter(Metric::kSqlTransactions, {"rollback"}),
                    &world.metrics().counter(Metric::kSqlTransactions, {"commit"})},
      metrics_(world.metrics().AddSource([this](MetricSamples& out) { CollectMetrics(out); })) {}

void Monitor::Add(SessionState* session) { sessions_.emplace(session->start.process, session); }

void Monitor::Remove(SessionState* session) {
  const auto [begin, end] = sessions_.equal_range(session->start.process);
  const auto found =
      std::find_if(begin, end, [session](const auto& one) { return one.second == session; });
  if (found != end) sessions_.erase(found);
  // The server that `ask_cluster` uses may be stopping.
  if (sessions_.empty()) deadlocks_.Stop();
}

SessionState* Monitor::FindProcess(std::int32_t process) const {
  const auto found = sessions_.find(process);
  return found == sessions_.end() ? nullptr : found->second;
}

void Monitor::AnswerForSessions(const activity::Request& request, activity::Report* report) {
  const auto [begin, end] = request.process() == 0 ? std::pair(sessions_.begin(), sessions_.end())
                                                   : sessions_.equal_range(request.process());
  for (const auto& [process, session] : std::ranges::subrange(begin, end)) {
    if (request.only_waiting() && !IsLockWait(CurrentWait(*session).event)) continue;
    if (request.sessions()) ReportSession(*session, request.texts(), report->add_sessions());
    if (request.has_signal() && request.process() != 0 && DeliverSignal(request.signal(), *session))
      report->set_signalled(true);
  }
}

activity::Report Monitor::Answer(const activity::Request& request) {
  activity::Report report;
  if (request.sessions() || request.has_signal()) AnswerForSessions(request, &report);
  std::map<const Database*, std::uint32_t> sessions_in;
  if (request.databases()) {
    for (const auto& [process, session] : sessions_) ++sessions_in[&session->database];
  }
  const std::int64_t now = TimestampNow(world_);
  for (Database* const database : databases_) {
    const std::string& name = database->keyspace();
    if (name.empty()) continue;
    if (request.reset_counters().database() == name)
      database->usage().Reset(request.reset_counters().relation(), now);
    if (request.relations_of() == name) ReportRelations(*database, &report);
    if (!request.databases()) continue;
    activity::DatabaseUsage& out = *report.add_databases();
    const auto& counters = database->usage().database().values;
    out.set_name(name);
    out.mutable_counters()->Add(counters.begin(), counters.end());
    out.set_sessions(sessions_in[database]);
    out.set_reset(database->usage().reset_time());
  }
  if (request.has_reset_statements()) statements_.Reset(request.reset_statements(), now);
  if (request.statements()) statements_.AddTo(&report, request.texts());
  return report;
}

runtime::Task<activity::Report> Monitor::AskCluster(activity::Request request) {
  if (!ask_cluster) co_return Answer(request);
  co_return co_await ask_cluster(std::move(request));
}

void Monitor::CollectMetrics(MetricSamples& out) const {
  constexpr std::array<std::string_view, 4> kStates = {"idle", "active", "idle_in_transaction",
                                                       "failed_transaction"};
  constexpr std::int64_t kLongTransactionUs = 300'000'000;
  const std::int64_t now = TimestampNow(world_);
  std::array<double, kStates.size()> in_state{};
  double waiting = 0;
  double long_transactions = 0;
  for (const auto& [process, session] : sessions_) {
    const SessionActivity& activity = session->activity;
    ++in_state[static_cast<std::size_t>(activity.state())];
    if (IsLockWait(CurrentWait(*session).event)) ++waiting;
    if (activity.transaction_started != 0 &&
        now - activity.transaction_started > kLongTransactionUs) {
      ++long_transactions;
    }
  }
  for (std::size_t i = 0; i < kStates.size(); ++i)
    out.Add(Metric::kSqlSessions, in_state[i], {kStates[i]});
  out.Add(Metric::kSqlLockWaits, waiting);
  out.Add(Metric::kSqlLongTransactions, long_transactions);
}

}  // namespace coterie::sql
