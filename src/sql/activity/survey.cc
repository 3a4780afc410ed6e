#include "sql/activity/survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "runtime/network.h"
#include "sql/catalog/secured.h"
#include "sql/state/activity/monitor.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {
constexpr RoleId kMonitorRole = 3373, kSignalBackendRole = 4200;
constexpr Duration kSessionsSharedFor = 100ms;
}  // namespace

Task<SqlResult<activity::Report>> SurveyCluster(SessionState* session, activity::Request request) {
  activity::Report report = co_await session->database.monitor().AskCluster(std::move(request));
  for (const std::string& gap : report.gaps()) {
    session->Notice(
        "WARNING",
        {.state = "01000", .message = gap, .detail = "Its sessions and statistics are left out."});
  }
  COT_CO_TRY(session->CheckRunning());
  co_return report;
}

Task<SqlResult<SessionsPtr>> SurveySessions(SessionState* session) {
  SessionActivity& own = session->activity;
  runtime::World& world = session->database.world();
  // The statements of a routine must see what those before them did.
  if (own.seen_sessions != nullptr && session->depth == 0 &&
      world.Now() < own.seen_at + kSessionsSharedFor) {
    co_return own.seen_sessions;
  }
  activity::Request request;
  request.set_sessions(true);
  request.set_texts(true);
  COT_CO_ASSIGN(activity::Report report, co_await SurveyCluster(session, std::move(request)));
  auto& all = *report.mutable_sessions();
  std::sort(all.pointer_begin(), all.pointer_end(),
            [](const auto* a, const auto* b) { return a->process() < b->process(); });
  own.seen_sessions = std::make_shared<const activity::Report>(std::move(report));
  own.seen_at = world.Now();
  co_return own.seen_sessions;
}

const activity::Session* FindProcess(const activity::Report& sessions, std::int64_t process) {
  const auto& all = sessions.sessions();
  const auto found = std::partition_point(
      all.begin(), all.end(), [process](const auto& one) { return one.process() < process; });
  return found == all.end() || found->process() != process ? nullptr : &*found;
}

bool Observer::reads_all_statistics() const {
  return is_superuser() || actor_->roles.contains(kMonitorRole) ||
         actor_->roles.contains(kReadAllStatisticsRole);
}

bool Observer::ActsAs(RoleId role, std::string_view user) const {
  if (role != 0) return actor_->roles.contains(role);
  return actor_->id == 0 && actor_->name == user;
}

bool Observer::MaySignal(const activity::Session& target) const {
  if (is_superuser() || target.superuser()) return is_superuser();
  return actor_->roles.contains(kSignalBackendRole) || ActsAs(target.role(), target.user());
}

std::vector<std::string> DatabaseNamesFor(const SessionState& session) {
  std::vector<std::string> names = session.database.host.databases();
  if (std::ranges::count(names, session.start.database) == 0)
    names.push_back(session.start.database);
  return names;
}

std::string DatabaseWithOid(const SessionState& session, std::int64_t oid) {
  for (std::string& name : DatabaseNamesFor(session)) {
    if (OidOfDatabase(name, session.start.database) == oid) return std::move(name);
  }
  return "";
}

ClientAddress ParseClientAddress(std::string_view address) {
  const Result<runtime::Address> parsed = runtime::ParseAddress(address);
  const std::string_view host = parsed ? std::string_view(parsed->host) : address;
  return {.host = FromText(type_oid::kInet, -1, host, {}).value_or(Datum()),
          .port = parsed ? Number(parsed->port) : Datum()};
}

}  // namespace coterie::sql
