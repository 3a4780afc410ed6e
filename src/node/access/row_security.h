#pragma once

#include <string>
#include <vector>

#include "access/rights.h"
#include "access/users.h"

// Policies exist only in SQL, so every other way to a database's rows must be closed to the roles
// that they limit. The front ends cannot read catalogs. They go by a mark in the database's record
// among the cluster's users, which sql/serve/row_security_marks.h sets.

namespace coterie::node {

/// Whether row-level security has ever been enabled in the database. The mark stays, because the
/// keyspace's history and change feed keep the rows that a policy hid.
bool HasRowSecurityMark(const access::Users& users, const std::string& keyspace);
void SetRowSecurityMark(access::Users& users, const std::string& keyspace);
/// Removes all marks, and the records that hold nothing else. Returns the databases that had one.
std::vector<std::string> TakeRowSecurityMarks(access::Users& users);

/// Closes SQL's keys in all marked databases, unless the user has BYPASSRLS.
void CloseMarkedDatabases(const access::Users& users, const access::User& user,
                          access::Rights* rights);

}  // namespace coterie::node
