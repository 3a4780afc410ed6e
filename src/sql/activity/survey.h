#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "coterie/activity.pb.h"
#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/system/system_rows.h"

// What the statistics views and functions share.

namespace coterie::sql {

/// Monitor::AskCluster, with a warning to the client for each node that is missing. Error: 57014.
runtime::Task<SqlResult<activity::Report>> SurveyCluster(SessionState* session,
                                                         activity::Request request);

using SessionsPtr = std::shared_ptr<const activity::Report>;
/// The sessions of all nodes, ordered by process ID. The calls of one statement within 100 ms share
/// a result, so that its views agree and pg_blocking_pids can be called for each row.
runtime::Task<SqlResult<SessionsPtr>> SurveySessions(SessionState* session);
/// Null: there is none.
const activity::Session* FindProcess(const activity::Report& sessions, std::int64_t process);

/// What the current user may see of others, and do to them [PG15 §28.2.2, §9.27.2].
class Observer {
 public:
  explicit Observer(const SessionState& session) : actor_(ClusterActor(session)) {}

  bool is_superuser() const { return actor_->superuser || actor_->unrestricted; }
  bool reads_all_statistics() const;
  /// Whether it has the privileges of that user.
  bool ActsAs(RoleId role, std::string_view user) const;
  bool MaySee(RoleId role, std::string_view user) const {
    return reads_all_statistics() || ActsAs(role, user);
  }
  bool MaySignal(const activity::Session& target) const;

 private:
  const ActorPtr actor_;
};
inline constexpr std::string_view kHiddenQuery = "<insufficient privilege>";

inline Datum Counted(std::uint64_t count) { return Number(static_cast<std::int64_t>(count)); }
/// NULL for 0.
inline Datum NumberOrNull(std::int64_t value) { return value == 0 ? Datum() : Number(value); }
inline Datum DatabaseOidFor(std::string_view name, const Execution& x) {
  return Number(OidOfDatabase(name, x.session.start.database));
}
/// NULL for a user who is no role, as while authentication is disabled.
inline Datum RoleOidFor(RoleId role, const Execution& x) {
  return role == 0 ? Datum() : Number(ShownRoleOid(x.session, role));
}
/// The cluster's, and the session's own.
std::vector<std::string> DatabaseNamesFor(const SessionState& session);
/// "": there is none.
std::string DatabaseWithOid(const SessionState& session, std::int64_t oid);

/// An inet and an integer; NULL for what is missing.
struct ClientAddress {
  Datum host{};
  Datum port{};
};
ClientAddress ParseClientAddress(std::string_view address);

/// The functions of the extension pg_stat_statements.
std::span<const SessionFunction> StatStatementsFunctions();

}  // namespace coterie::sql
