#pragma once

#include <map>

#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"

namespace coterie::sql {

/// The record's settings as arrays of "name=value", by the OID of their role; 0: of all roles.
std::map<Oid, Datum> ShownSettingsByRole(const catalog::DatabaseSecurity& record,
                                         const SessionState& session);

}  // namespace coterie::sql
