#pragma once

#include <set>

#include "sql/catalog/catalog.h"

// The ACLs that pg_catalog shows for open schemas (state/object_rights.h). A restored schema checks
// USAGE, so a dump must say with grants what the open one allowed: all roles may look up names, but
// only those with a grant of USAGE may call its SECURITY DEFINER routines.

namespace coterie::sql {

struct SessionState;

class OpenSchemas {
 public:
  explicit OpenSchemas(const Catalog& catalog);

  /// For nspacl. It has USAGE for PUBLIC if the schema is open, unless that would expose a routine.
  catalog::Security ShownSecurity(const catalog::Schema& schema) const;

 private:
  /// Those with a SECURITY DEFINER routine that a view, a policy or the like uses. Its EXECUTE must
  /// stay as it is, so only USAGE can prevent direct calls.
  std::set<Oid> guarding_;
};

/// For proacl. Any other SECURITY DEFINER routine of an open schema has EXECUTE only for the roles
/// that can call it.
catalog::Security ShownRoutineSecurity(const catalog::Function& routine,
                                       const SessionState& session);

}  // namespace coterie::sql
