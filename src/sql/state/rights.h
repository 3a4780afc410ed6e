#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/rights.h"
#include "access/users.h"
#include "sql/catalog/privileges.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

// What users may do with tables, in the cluster's own model of grants (src/access): the right to a
// table is the right to a key of the database's keyspace, that of its entry in the catalog followed
// by its identity. Reading that key stands for SELECT, and writing it for INSERT, UPDATE and DELETE
// together. Any other privilege is the right to write a key that ends in that key and its letter.
// Who may read and write all of the keyspace has every table, and makes and drops them.

/// Whether this node knows who may change what: one that has been cut off for too long serves who
/// only looks. Error: 57P03.
SqlStatus CheckMayChange(const SessionState& session);

/// The rights of current_user, until the next call; null: it may do everything.
const access::Rights* CurrentRights(const SessionState& session);
/// For SET ROLE. Errors: 22023, 42501.
SqlStatus CheckMaySetRole(const SessionState& session, std::string_view role);

access::Grant GrantOn(const std::string& keyspace, const Table& relation, std::uint8_t access);
/// The grants that stand for exactly these privileges.
std::vector<access::Grant> GrantsFor(const std::string& keyspace, const Table& relation,
                                     Privileges privileges);
/// The inverse; other grants are skipped.
Privileges PrivilegesIn(std::span<const access::Grant> grants, const std::string& keyspace,
                        const Table& relation);
/// The same as an ACL entry shows them: "arw"; "": none.
std::string AclLetters(std::span<const access::Grant> grants, const std::string& keyspace,
                       const Table& relation);
/// ALL on a database: every table, and the right to create and drop them.
access::Grant DatabaseGrant(std::string keyspace);
/// CONNECT: any grant in the keyspace allows that, and this one allows nothing else.
access::Grant ConnectGrant(std::string keyspace);

/// `uses`: Binder::uses. `locks`: it locks rows, which needs UPDATE. Errors: 42501, and as
/// CheckMayChange.
SqlStatus CheckRights(const SessionState& session, const TableUses& uses, bool locks);
/// The same for a statement or cursor that `role` has started. Errors: 42501, 42704.
SqlStatus CheckRightsOf(const SessionState& session, std::string_view role, const TableUses& uses,
                        bool locks);
/// Changes whenever a user, a role or a grant does.
std::uint64_t RightsRevision(const SessionState& session);
/// Whether current_user has at least one of the privileges.
bool HasAnyPrivilege(const SessionState& session, const Table& relation, Privileges privileges);
/// Whether it has one of the privileges on a sequence. INSERT or UPDATE on the table whose column
/// it fills counts as USAGE. Error: 42501.
SqlStatus CheckSequenceRights(const SessionState& session, const Table& sequence,
                              Privileges sufficient);
/// Whether it may change the catalog. Error: 42501.
SqlStatus CheckMayDefine(const SessionState& session);

using RightsPtr = std::shared_ptr<const access::Rights>;
/// The rights of a user, a role or "public", until the next call; null: it may do everything.
/// Error: 42704.
SqlResult<RightsPtr> RightsOf(const SessionState& session, std::string_view role);
/// The same among `users`, which may hold changes that are not committed. Nullopt: there is none.
std::optional<access::Rights> RightsNamed(const access::Users& users, std::string_view name);
/// Whether `rights` has at least one of the privileges.
bool HasAnyPrivilege(const SessionState& session, const access::Rights* rights,
                     const Table& relation, Privileges privileges);
/// Whether it has every table of a database, and may create and drop them.
bool HasAllOfDatabase(const access::Rights& rights, const std::string& keyspace);

}  // namespace coterie::sql
