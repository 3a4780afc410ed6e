#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "access/rights.h"
#include "sql/catalog/privileges.h"
#include "sql/state/session_state.h"

// What the current user may do. Denials are 42501. Owners and ACLs are in the catalog, and roles in
// the cluster's users (src/access/README.md).

namespace coterie::sql {

// The current user.

const std::string& CurrentUserOf(const SessionState& session);
const std::string& SessionUserOf(const SessionState& session);

/// Makes an object's owner the current user while it lives. It may live across suspensions, but
/// must end before its caller's statement goes on.
class UserSwitch {
 public:
  /// `restricted`: as for maintenance [PG15 CREATE MATERIALIZED VIEW], see CheckNotRestricted.
  UserSwitch(SessionState& session, const catalog::Security& of_object, bool restricted = false);
  UserSwitch(const UserSwitch&) = delete;
  UserSwitch& operator=(const UserSwitch&) = delete;
  ~UserSwitch() { roles_.switched = std::move(outer_); }

 private:
  RoleState& roles_;
  std::optional<RoleState::Switched> outer_;
};
/// For what would outlast a restricted switch. `action`: "create temporary table", "create a cursor
/// WITH HOLD", "fire deferred trigger", "execute PREPARE" and so on.
SqlStatus CheckNotRestricted(const SessionState& session, std::string_view action);

/// For every change of `role`, `session_authorization`, `session_replication_role` and
/// `coterie.backlog_limit`. Errors: 22023, 42501.
SqlStatus CheckSettingChange(const SessionState& session, std::string_view name,
                             std::string_view value);

/// A plan is valid only for the CurrentUser and the stamp that it was bound with. The stamp changes
/// with roles, memberships, row_security, UserSwitch and RefreshRights.
std::uint64_t PlanStamp(const SessionState& session);

// Statements.

/// Whether this node knows who may change what: one that has been cut off for too long serves only
/// readers. Error: 57P03.
SqlStatus CheckMayChange(const SessionState& session);

/// Whether privileges have changed in a catalog that this reactor may not have seen. A statement
/// with an older snapshot must notice that, so call RefreshRights before CheckRights if it holds.
bool AreRightsStale(const SessionState& session);
runtime::Task<SqlStatus> RefreshRights(SessionState* session);
/// The newest known catalog, since privileges do not follow snapshots. Null: it is not newer than
/// the session's, or the transaction has changed the entry itself. Valid until the next suspension.
const Catalog* NewerCatalogFor(const SessionState& session, Oid entry);
/// Whether other policies limit the current user on a relation in `newest` than in its own catalog.
bool HasNewPolicies(const SessionState& session, const Catalog& newest, Oid relation);
/// Changes whenever the result of CheckRightsOf may.
std::uint64_t RightsRevision(const SessionState& session);

/// `uses`: Binder::uses. `locks`: it locks rows. Errors: 42501, and as CheckMayChange.
SqlStatus CheckRights(const SessionState& session, const TableUses& uses, bool locks);
/// The same for a statement or cursor that `role` has started. Errors: 42501, 42704.
SqlStatus CheckRightsOf(const SessionState& session, std::string_view role, const TableUses& uses,
                        bool locks);

// Objects.

/// Whether it has at least one of the privileges on the relation as a whole.
bool HasAnyPrivilege(const SessionState& session, const Table& relation, Privileges privileges);
/// The same as an error.
SqlStatus CheckAnyPrivilege(const SessionState& session, const Table& relation,
                            Privileges privileges);
/// The same on a sequence. Without Security.exact, INSERT or UPDATE on its table counts as USAGE.
SqlStatus CheckSequenceRights(const SessionState& session, const Table& sequence,
                              Privileges sufficient);
/// Whether it owns the object, or counts as the owner of everything in the database.
bool IsOwner(const SessionState& session, const catalog::Security& of_object);
SqlStatus CheckOwner(const SessionState& session, const Table& relation);
SqlStatus CheckMayExecute(const SessionState& session, const catalog::Function& function);
/// Whether it counts as the owner of everything in the database. That stands for a superuser in
/// whatever affects only this database.
SqlStatus CheckMayDefine(const SessionState& session);

/// Whether policies limit the rows that it sees.
bool IsRowSecurityActive(const SessionState& session, const Table& table);
/// Whether an error's detail or pg_stats may show stored values of a column, from 0.
bool MayShowColumn(const SessionState& session, const Table& table, int column);

/// Its grants in the cluster, until the next suspension; null: it may do everything.
const access::Rights* CurrentRights(const SessionState& session);

}  // namespace coterie::sql
