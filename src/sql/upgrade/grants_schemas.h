#pragma once

#include <map>
#include <optional>

#include "sql/catalog/catalog.h"

namespace coterie::sql {

struct SessionState;

/// What replaces an open schema (state/object_rights.h).
struct ClosedSchema {
  /// It grants USAGE to the roles that have a privilege in it.
  catalog::Schema schema{};
  /// The SECURITY DEFINER routines that this would expose, with EXECUTE only for the roles that
  /// could call them.
  std::map<Oid, catalog::Security> routines{};
};

/// Nullopt: no ACLs allow the same. A view or policy uses such a routine, so it must keep its ACL.
std::optional<ClosedSchema> CloseSchema(const SessionState& session, const Catalog& catalog,
                                        const catalog::Schema& schema);

}  // namespace coterie::sql
