#pragma once

#include "sql/catalog/catalog.h"

namespace coterie::sql {

struct SessionState;

/// The relation's owner and ACL, with an entry for each privilege that an earlier release has left
/// outside the ACL: the grants on its keys (key_grants.h), and the USAGE that a sequence without
/// Security.exact gives the writers of its table. Each becomes an entry only once, so a later
/// REVOKE is final.
catalog::Security WithOldGrants(const SessionState& session, const Catalog& catalog,
                                const Table& relation);

}  // namespace coterie::sql
