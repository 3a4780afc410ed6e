// The SQL statements of all nodes: those that are running, and those that have taken the most time.
#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "clock/wall_interval.h"
#include "coterie/activity.pb.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "sql/serve/server.h"

namespace coterie::door::admin {
namespace {

constexpr std::size_t kListedSessionsMax = 500;
constexpr std::size_t kTopStatementsMax = 100;
/// Sessions count their times from the year 2000.
constexpr std::int64_t kSqlEpochUs = 946'684'800'000'000;

runtime::Task<Result<activity::Report>> SurveySql(const Call* call, activity::Request request) {
  for (const auto& door : *call->parts.doors) {
    if (sql::Server* const server = door->sql_server())
      co_return co_await server->monitor().AskCluster(std::move(request));
  }
  co_return Fail(ErrorCode::kUnimplemented,
                 "SQL needs a node with a PostgreSQL listener (postgres_listen).");
}

/// An administrator has access to all statements, and other users to their own.
bool HasAccessToStatementsOf(const Call& call, std::string_view user) {
  const access::Rights* const rights = call.rights();
  return rights == nullptr || rights->administers() || (call.user && call.user->user == user);
}

json::Object SqlSessionJson(const activity::Session& session, std::int64_t now_us,
                            const json::Array& blocked_by) {
  // In the order of SessionActivity::State and of WaitEvent.
  constexpr std::array<std::string_view, 4> kStates = {"idle", "active", "idle in transaction",
                                                       "failed transaction"};
  constexpr std::array<std::string_view, 12> kWaits = {
      "",           "client",      "client",   "sleep",      "memory",        "shard read",
      "shard lock", "shard write", "row lock", "table lock", "advisory lock", "catalog lock"};
  const auto name_at = [](const auto& names, std::size_t i) {
    return json::OrNull(i < names.size() ? names[i] : "");
  };
  const auto age_ms = [now_us](std::int64_t since) {
    if (since == 0) return json::Value();
    return json::Value(std::max<std::int64_t>(now_us - kSqlEpochUs - since, 0) / 1000);
  };
  return {{"process", session.process()},
          {"statement", fmt::to_string(session.query_started())},
          {"database", session.database()},
          {"user", session.user()},
          {"application", session.application()},
          {"client", session.client_address()},
          {"state", name_at(kStates, session.state())},
          {"wait", name_at(kWaits, session.wait())},
          {"blocked_by", blocked_by},
          {"statement_ms", age_ms(session.query_started())},
          {"transaction_ms", age_ms(session.transaction_started())},
          {"query", session.query()}};
}

}  // namespace

AsyncResponse ListStatements(Call* call) {
  activity::Request request;
  request.set_sessions(true);
  request.set_texts(true);
  COT_CO_ASSIGN(const activity::Report report, co_await SurveySql(call, std::move(request)));
  std::vector<const activity::Session*> busy;
  std::map<std::uint64_t, std::int32_t> process_of_transaction;
  std::size_t idle = 0;
  for (const activity::Session& session : report.sessions()) {
    for (const std::uint64_t transaction : session.transactions())
      process_of_transaction[transaction] = session.process();
    if (!HasAccessToStatementsOf(*call, session.user())) continue;
    if (session.state() == 0) {
      ++idle;
    } else {
      busy.push_back(&session);
    }
  }
  std::ranges::sort(busy, {}, &activity::Session::query_started);
  const bool truncated = busy.size() > kListedSessionsMax;
  if (truncated) busy.resize(kListedSessionsMax);
  const std::int64_t now_us = clock::MiddleUs(call->node.world().DateNow());
  json::Array sessions;
  for (const activity::Session* const session : busy) {
    json::Array blocked_by;
    for (const std::uint64_t transaction : session->blockers()) {
      const auto found = process_of_transaction.find(transaction);
      if (found != process_of_transaction.end()) blocked_by.Add(found->second);
    }
    sessions.Add(SqlSessionJson(*session, now_us, blocked_by));
  }
  co_return JsonReply({{"sessions", sessions},
                       {"truncated", truncated},
                       {"idle", idle},
                       {"gaps", json::ArrayOf(report.gaps())}});
}

AsyncResponse ListTopStatements(Call* call) {
  activity::Request request;
  request.set_statements(true);
  request.set_texts(true);
  COT_CO_ASSIGN(const activity::Report report, co_await SurveySql(call, std::move(request)));
  std::vector<const activity::Statement*> top;
  for (const activity::Statement& one : report.statements()) {
    if (one.execution().count() > 0 && HasAccessToStatementsOf(*call, one.user()))
      top.push_back(&one);
  }
  std::ranges::sort(top, std::greater(), [](const auto* one) { return one->execution().total(); });
  top.resize(std::min(top.size(), kTopStatementsMax));
  json::Array statements;
  for (const activity::Statement* const one : top) {
    statements.Add({{"database", one->database()},
                    {"user", one->user()},
                    {"query", one->text()},
                    {"calls", one->execution().count()},
                    {"total_ms", json::Value::Fixed(one->execution().total(), 3)},
                    {"max_ms", json::Value::Fixed(one->execution().max(), 3)},
                    {"rows", one->rows()}});
  }
  co_return JsonReply({{"statements", statements}, {"gaps", json::ArrayOf(report.gaps())}});
}

AsyncResponse SignalStatement(Call* call) {
  const std::uint64_t process = Number(call->name()).value_or(0);
  if (process == 0 || process > INT32_MAX) co_return Bad("The path must have a process ID.");
  COT_CO_ASSIGN(auto texts, ParseTexts(call->request.body));
  const std::string statement = texts["statement"];
  activity::Request request;
  request.set_process(static_cast<std::int32_t>(process));
  request.set_sessions(true);
  COT_CO_ASSIGN(const activity::Report found, co_await SurveySql(call, request));
  if (found.sessions().empty() && !found.gaps().empty())
    co_return Fail(ErrorCode::kConnectFailed, found.gaps(0));
  if (found.sessions().empty()) co_return JsonReply({{"signalled", false}});
  const activity::Session& target = found.sessions(0);
  // As in PostgreSQL, a superuser's session is out of reach of other users with the same name.
  if (!HasAccessToStatementsOf(*call, target.superuser() ? "" : target.user())) {
    co_return Fail(ErrorCode::kPermissionDenied,
                   "Stopping another user's statement needs admin permission on the cluster.");
  }
  const bool terminate = call->request.path.ends_with("/terminate");
  const bool moved_on = !statement.empty() && statement != fmt::to_string(target.query_started());
  constexpr std::uint32_t kActiveState = 1;
  if (moved_on || (!terminate && target.state() != kActiveState))
    co_return JsonReply({{"signalled", false}});
  request.set_sessions(false);
  request.mutable_signal()->set_terminate(terminate);
  request.mutable_signal()->set_started(target.started());
  COT_CO_ASSIGN(const activity::Report sent, co_await SurveySql(call, std::move(request)));
  if (!sent.signalled() && !sent.gaps().empty())
    co_return FailUnknown(ErrorCode::kTimedOut, sent.gaps(0));
  co_return JsonReply({{"signalled", sent.signalled()}});
}

}  // namespace coterie::door::admin
