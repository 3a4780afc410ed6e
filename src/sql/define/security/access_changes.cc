#include "sql/define/security/access_changes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "access/public_role.h"
#include "base/utf8.h"
#include "sql/define/definer.h"
#include "sql/state/key_grants.h"
#include "sql/state/object_rights.h"
#include "sql/state/old_grants.h"

namespace coterie::sql {

namespace {

template <class Object>
SqlStatus StoreWithSecurity(Definer& definer, Object object, catalog::Security security) {
  *object.mutable_security() = std::move(security);
  return definer.Store(std::move(object));
}

void StoreDatabaseSecurity(const std::string& database, const catalog::DatabaseSecurity& security,
                           access::Users* users) {
  users->databases[database] = security.SerializeAsString();
}

bool IsGuest(const SessionState& session, RoleId role) {
  const std::vector<access::Grant>* const grants = GrantsOfHolder(VisibleUsers(session), role);
  return grants != nullptr && std::ranges::count(*grants, GuestGrant(session.start.database)) > 0;
}

bool IsConnectListed(const access::Users& users, const std::string& database, RoleId role) {
  const catalog::Security security = DatabaseSecurityIn(users, database).security();
  return (HeldBy({role}, security, AclKind::kDatabase).privileges & privilege::kConnect) != 0;
}

/// The owner's CONNECT has passed on with the database. Like any guest, it keeps that of PUBLIC.
access::Refusal DemoteFormerOwner(access::Users& users, const std::string& database, RoleId role) {
  return EditHolder(users, role, [&](access::Users& all, const access::Holder& holder) {
    const bool had = RemoveGrant(all, holder, ConnectGrant(database)) == access::Refusal::kNone;
    if (!had || !IsConnectListed(all, database, kPublicRoleId)) return access::Refusal::kNone;
    return AddGrant(all, holder, GuestGrant(database));
  });
}

}  // namespace

SqlStatus StoreSecurity(Definer& definer, Oid entry, catalog::Security security) {
  const Catalog& catalog = definer.current();
  if (const auto schema = catalog.schemas().find(entry); schema != catalog.schemas().end())
    return StoreWithSecurity(definer, schema->second, std::move(security));
  if (const TablePtr table = catalog.Find(entry)) {
    catalog::Relation relation = table->stored;
    *relation.mutable_security() = std::move(security);
    return definer.Save(std::move(relation));
  }
  if (const FunctionPtr routine = catalog.FindFunction(entry))
    return StoreWithSecurity(definer, *routine, std::move(security));
  if (const EnumPtr type = catalog.FindEnum(entry))
    return StoreWithSecurity(definer, *type, std::move(security));
  if (const DomainPtr type = catalog.FindDomain(entry))
    return StoreWithSecurity(definer, *type, std::move(security));
  if (const ObjectPtr object = catalog.FindObject(entry))
    return StoreWithSecurity(definer, *object, std::move(security));
  return StoreWithSecurity(definer, catalog.extensions().find(entry)->second, std::move(security));
}

SqlStatus ConvertOldGrants(Definer& definer, Oid relation) {
  SessionState& session = definer.session();
  const std::string& keyspace = session.start.database;
  // The table comes last, because its grants on keys decide who may use the sequences.
  std::vector<TablePtr> all = definer.current().OwnedSequences(relation);
  all.push_back(definer.current().Find(relation));
  for (const TablePtr& one : all) {
    if (one->is_temporary()) continue;
    catalog::Security security = WithOldGrants(session, definer.current(), *one);
    if (security.SerializeAsString() != one->stored.security().SerializeAsString())
      COT_TRY(StoreSecurity(definer, one->oid(), std::move(security)));
    if (KeyGrantsOn(VisibleUsers(session), keyspace, *one).items().empty()) continue;
    // A session that misses the grants must not go by a catalog without the entries.
    NoteAccessChange(session);
    const auto remove = [keyspace, key = GrantKey(*one)](access::Users& users) {
      return RemoveKeyGrants(users, keyspace, key);
    };
    AddRoleChange(session, {.what = "", .make = remove});
  }
  return {};
}

SqlStatus CheckMayBecomeOwner(SessionState& session, RoleId role) {
  const ActorPtr actor = CurrentActor(session);
  return actor->owns_all() ? SqlStatus() : CheckMemberOf(session, *actor, role);
}

access::Refusal EditHolder(access::Users& users, RoleId role, const HolderEdit& edit) {
  if (role != kPublicRoleId) {
    const std::optional<access::Principal> principal = FindPrincipal(users, role);
    if (!principal) return access::Refusal::kNone;
    return edit(users, {.role = principal->role != nullptr, .name = std::string(principal->name)});
  }
  const std::string everybody(access::kPublicRole);
  const access::Role& all = users.roles[everybody];
  const access::Refusal refusal = edit(users, {.role = true, .name = everybody});
  if (all.grants.empty()) RemoveRole(users, everybody);
  return refusal;
}

const std::vector<access::Grant>* GrantsOfHolder(const access::Users& users, RoleId role) {
  const std::optional<access::Principal> principal = role == kPublicRoleId
                                                         ? FindPrincipal(users, access::kPublicRole)
                                                         : FindPrincipal(users, role);
  return principal ? &principal->grants() : nullptr;
}

void EditGrantOnKeys(SessionState& session, RoleId role, const access::Grant& grant,
                     bool is_grant) {
  const HolderEdit edit = [grant, is_grant](access::Users& users, const access::Holder& holder) {
    if (is_grant) return AddGrant(users, holder, grant);
    RemoveGrant(users, holder, grant);
    return access::Refusal::kNone;
  };
  AddRoleChange(session, {.what = "", .make = [role, edit](access::Users& users) {
                            return EditHolder(users, role, edit);
                          }});
}

void AdmitGuest(SessionState& session, RoleId role) {
  const access::Users& users = VisibleUsers(session);
  if (IsGuest(session, role)) return;
  if (role != kPublicRoleId && !FindPrincipal(users, role)) return;
  // After REVOKE CONNECT FROM PUBLIC, the owner of a table no longer decides who connects.
  const std::string& database = session.start.database;
  if (!IsConnectListed(users, database, kPublicRoleId)) return;
  EditGrantOnKeys(session, role, GuestGrant(database), /*is_grant=*/true);
}

void DismissGuests(SessionState& session, const Catalog& catalog, RoleSet roles) {
  std::erase_if(roles, [&](RoleId role) { return !IsGuest(session, role); });
  if (roles.empty()) return;
  ForEachRoleReference(catalog, [&](const RoleReference& reference) {
    // PUBLIC has some privileges on schemas, routines and types without any GRANT.
    const bool counts = reference.role != kPublicRoleId ||
                        reference.system_table == kPgDefaultAcl ||
                        (catalog.Find(reference.object) != nullptr && reference.word != "type");
    if (counts && reference.type != RoleReference::Type::kPolicy) roles.erase(reference.role);
  });
  for (const RoleId role : roles)
    EditGrantOnKeys(session, role, GuestGrant(session.start.database), /*is_grant=*/false);
}

void NoteAccessChange(SessionState& session) {
  const std::string& database = session.start.database;
  if (DatabaseSecurityIn(VisibleUsers(session), database).revocations() !=
      CurrentRoles(session).revocations) {
    return;  // the transaction has noted one
  }
  AddRoleChange(session, {.what = "", .make = [database](access::Users& users) {
                            catalog::DatabaseSecurity security =
                                DatabaseSecurityIn(users, database);
                            security.set_revocations(security.revocations() + 1);
                            StoreDatabaseSecurity(database, security, &users);
                            return access::Refusal::kNone;
                          }});
}

void AuditAtCommit(SessionState& session, std::string_view text, std::string_view tag) {
  // An entry has at most 512 bytes, and the roles that a statement concerns are at its end.
  constexpr std::size_t kHeadBytes = 120;
  constexpr std::size_t kTailBytes = 340;
  std::string what(text);
  if (text.size() > kHeadBytes + kTailBytes) {
    const std::size_t tail = utf8::Prefix(text, text.size() - kTailBytes).size();
    what = fmt::format("{}: {} ... {}", tag, utf8::Prefix(text, kHeadBytes), text.substr(tail));
  }
  AddRoleChange(session, {.what = std::move(what)});
}

void SetDatabaseOwner(SessionState& session, const std::string& database, RoleId to) {
  const auto make = [database, to](access::Users& users) {
    catalog::DatabaseSecurity record = DatabaseSecurityIn(users, database);
    const RoleId from = OwnerOf(record.security());
    if (from != to) {
      catalog::Security& security = *record.mutable_security();
      if (security.has_acl()) ReplaceAclRole(from, to, security.mutable_acl());
      security.set_owner(to);
      StoreDatabaseSecurity(database, record, &users);
      const access::Refusal refusal = DemoteFormerOwner(users, database, from);
      if (refusal != access::Refusal::kNone) return refusal;
    }
    // What was revoked from the former owner stays revoked.
    if (!IsConnectListed(users, database, to)) return access::Refusal::kNone;
    return EditHolder(users, to, [&](access::Users& all, const access::Holder& holder) {
      return AddGrant(all, holder, ConnectGrant(database));
    });
  };
  AddRoleChange(session, {.what = fmt::format("ALTER DATABASE {} OWNER TO {}", database,
                                              RoleNameOf(session, to)),
                          .make = make});
}

void CloseDatabaseToGuests(SessionState& session, const std::string& database,
                           const RoleSet& roles) {
  if (IsConnectListed(VisibleUsers(session), database, kPublicRoleId)) return;
  const HolderEdit edit = [database](access::Users& users, const access::Holder& holder) {
    RemoveGrant(users, holder, GuestGrant(database));
    return access::Refusal::kNone;
  };
  const auto make = [roles, edit](access::Users& users) {
    RoleSet dismissed = roles;
    if (roles.contains(kPublicRoleId)) {
      for (const access::Principal& one : AllPrincipals(users)) dismissed.insert(one.id());
    }
    for (const RoleId role : dismissed) EditHolder(users, role, edit);
    return access::Refusal::kNone;
  };
  AddRoleChange(session, {.what = "", .make = make});
}

void ChangeDatabaseAcl(SessionState& session, const std::string& database,
                       const catalog::Acl& before, const catalog::Acl& after) {
  if (IsSameAcl(before, after)) return;
  const auto make = [database, before, after](access::Users& users) {
    catalog::DatabaseSecurity record = DatabaseSecurityIn(users, database);
    *record.mutable_security() = Explicit(record.security(), AclKind::kDatabase);
    ReplayAclChange(before, after, record.mutable_security()->mutable_acl());
    StoreDatabaseSecurity(database, record, &users);
    return access::Refusal::kNone;
  };
  AddRoleChange(session, {.what = "", .make = make});
}

}  // namespace coterie::sql
