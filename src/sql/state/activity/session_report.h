#pragma once

#include "coterie/activity.pb.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// What the session says that it waits for, or else what its transactions do.
Wait CurrentWait(SessionState& session);
/// Describes a client's session at any of its suspensions. `with_query`: its text too.
void ReportSession(SessionState& session, bool with_query, activity::Session* out);

}  // namespace coterie::sql
