// pg_cancel_backend and pg_terminate_backend.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "resilience/backoff.h"
#include "sql/activity/survey.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Asks only the node that the process ID names.
Task<SqlResult<activity::Report>> SurveyProcess(SessionState* session, std::int32_t process) {
  if (process <= 0) co_return activity::Report();
  activity::Request request;
  request.set_process(process);
  request.set_sessions(true);
  co_return co_await SurveyCluster(session, std::move(request));
}

std::unexpected<SqlError> DenySignal(const activity::Session& target, bool terminates) {
  if (target.superuser()) {
    return Refuse("42501", terminates ? "must be a superuser to terminate superuser process"
                                      : "must be a superuser to cancel superuser query");
  }
  return Refuse(
      "42501", fmt::format("must be a member of the role whose {} or member of "
                           "pg_signal_backend",
                           terminates ? "process is being terminated" : "query is being canceled"));
}

/// Returns when the session that got the signal began; nullopt: none did.
Task<SqlResult<std::optional<std::int64_t>>> SendSignal(SessionState* session, std::int32_t process,
                                                        bool terminates) {
  COT_CO_ASSIGN(const activity::Report found, co_await SurveyProcess(session, process));
  if (found.sessions().empty()) {
    if (found.gaps().empty()) {
      session->Notice("WARNING", {.state = "01000",
                                  .message = fmt::format(
                                      "PID {} is not a PostgreSQL backend process", process)});
    }
    co_return std::nullopt;
  }
  const activity::Session& target = found.sessions(0);
  if (!Observer(*session).MaySignal(target)) co_return DenySignal(target, terminates);
  activity::Request request;
  request.set_process(process);
  request.mutable_signal()->set_terminate(terminates);
  request.mutable_signal()->set_started(target.started());
  if (terminates) {
    session->database.world().log().Info("sql", "process {} terminates process {}",
                                         session->start.process, process);
  }
  session->activity.seen_sessions.reset();
  COT_CO_ASSIGN(const activity::Report sent, co_await SurveyCluster(session, std::move(request)));
  co_return sent.signalled() ? std::optional(target.started()) : std::nullopt;
}

Task<SqlResult<Datum>> CancelBackend(Row arguments, Execution* x) {
  const auto process = static_cast<std::int32_t>(arguments[0].integer());
  COT_CO_ASSIGN(const auto started,
                co_await SendSignal(&x->session, process, /*terminates=*/false));
  co_return Datum(started.has_value());
}

Task<SqlResult<Datum>> TerminateBackend(Row arguments, Execution* x) {
  const auto process = static_cast<std::int32_t>(arguments[0].integer());
  const std::int64_t timeout_ms = arguments.size() > 1 ? arguments[1].integer() : 0;
  if (timeout_ms < 0) co_return Refuse("22003", "\"timeout\" must not be negative");
  COT_CO_ASSIGN(const auto started, co_await SendSignal(&x->session, process, /*terminates=*/true));
  if (!started || timeout_ms == 0) co_return Datum(started.has_value());
  const Instant until =
      x->world.Now() + std::chrono::milliseconds(std::min<std::int64_t>(timeout_ms, INT32_MAX));
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    COT_CO_ASSIGN(const activity::Report found, co_await SurveyProcess(&x->session, process));
    const bool remains = !found.sessions().empty() && found.sessions(0).started() == *started;
    if (!remains) co_return Datum(found.gaps().empty());
    if (x->world.Now() >= until) break;
    co_await runtime::SleepUntil(x->world.executor(),
                                 std::min(until, x->world.Now() + backoff.Next()));
  }
  x->session.Notice("WARNING",
                    {.state = "01000",
                     .message = fmt::format("backend with PID {} did not terminate within {} "
                                            "milliseconds",
                                            process, timeout_ms)});
  co_return Datum(false);
}

}  // namespace

std::span<const SessionFunction> SignalFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {
      {.name = "pg_cancel_backend", .arguments = {kInt4}, .result = kBool, .ask = CancelBackend},
      {.name = "pg_terminate_backend",
       .arguments = {kInt4, kInt8},
       .result = kBool,
       .defaults = 1,
       .ask = TerminateBackend}};
  return functions;
}

}  // namespace coterie::sql
