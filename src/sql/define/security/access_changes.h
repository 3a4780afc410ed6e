#pragma once

#include <functional>
#include <string>

#include "sql/catalog/secured.h"
#include "sql/state/actor.h"

// What the statements about owners, ACLs and policies share: their changes of the catalog, and what
// those mean for the cluster's users.

namespace coterie::sql {

class Definer;

/// Replaces the owner and the ACL of any entry.
SqlStatus StoreSecurity(Definer& definer, Oid entry, catalog::Security security);

/// Stores WithOldGrants for a relation and its sequences. Their grants on keys are removed after
/// the commit, so the privileges are in force throughout.
SqlStatus ConvertOldGrants(Definer& definer, Oid relation);

/// Whether the current user may give an object to the role. Warns if the cluster cannot store
/// owners yet. Error: 42501.
SqlStatus CheckMayBecomeOwner(SessionState& session, RoleId role);

/// Edits the grants of a role in the cluster, if it still exists when the transaction commits.
/// kPublicRoleId: those of PUBLIC.
using HolderEdit = std::function<access::Refusal(access::Users&, const access::Holder&)>;
access::Refusal EditHolder(access::Users& users, RoleId role, const HolderEdit& edit);
/// Adds or removes one grant when the transaction commits.
void EditGrantOnKeys(SessionState& session, RoleId role, const access::Grant& grant, bool is_grant);
/// Null: it has none.
const std::vector<access::Grant>* GrantsOfHolder(const access::Users& users, RoleId role);

/// Lets a role connect to the database, because it gets a privilege in it.
void AdmitGuest(SessionState& session, RoleId role);
/// Ends that for those of `roles` that have nothing in the catalog any more.
void DismissGuests(SessionState& session, const Catalog& catalog, RoleSet roles);
/// The transaction changes who may use a relation, which statements with older snapshots must
/// notice.
void NoteAccessChange(SessionState& session);
/// Has the audit log record the statement when its transaction commits.
void AuditAtCommit(SessionState& session, std::string_view text, std::string_view tag);

/// Makes the role the owner of a database at the commit.
void SetDatabaseOwner(SessionState& session, const std::string& database, RoleId to);
/// Unless PUBLIC has CONNECT, a privilege in the database no longer lets these roles connect.
/// kPublicRoleId stands for all roles.
void CloseDatabaseToGuests(SessionState& session, const std::string& database,
                           const RoleSet& roles);
/// Does to the ACL of a database what has made `after` of `before`.
void ChangeDatabaseAcl(SessionState& session, const std::string& database,
                       const catalog::Acl& before, const catalog::Acl& after);

}  // namespace coterie::sql
