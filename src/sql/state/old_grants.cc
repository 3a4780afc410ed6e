#include "sql/state/old_grants.h"

#include <algorithm>
#include <utility>

#include "access/membership.h"
#include "sql/catalog/secured.h"
#include "sql/state/actor.h"
#include "sql/state/key_grants.h"

namespace coterie::sql {

namespace {

void AddUsageOfWriters(const catalog::Acl& of_table, Privileges writes, catalog::Acl* out) {
  for (const catalog::AclItem& writer : of_table.items()) {
    if ((writer.privileges() & writes) == 0) continue;
    catalog::AclItem& usage = *out->add_items();
    usage.set_grantee(writer.grantee());
    usage.set_privileges(privilege::kUsage);
  }
}

/// For the roles that CheckSequenceRights admits.
void AddImpliedUsage(const SessionState& session, const Table& sequence, const Table& table,
                     catalog::Acl* out) {
  constexpr Privileges kWrites = privilege::kInsert | privilege::kUpdate;
  const catalog::Security& security = sequence.stored.security();
  const access::Users& users = VisibleUsers(session);
  // A restore of the users can bring grants on keys after the sequence was converted.
  if (!security.exact() || security.has_converted())
    AddUsageOfWriters(KeyGrantsOn(users, session.start.database, table), kWrites, out);
  if (security.exact()) return;
  if (table.stored.security().has_acl() || OwnerOf(table.stored.security()) != OwnerOf(security))
    AddUsageOfWriters(Explicit(table.stored.security(), AclKind::kTable).acl(), kWrites, out);
  for (const catalog::Column& column : table.stored.columns()) {
    if (!column.dropped()) AddUsageOfWriters(column.acl(), privilege::kInsert, out);
  }
  const auto writes_all = [](const access::Principal& one) {
    return one.sql().member_of.contains(kWriteAllRole);
  };
  if (std::ranges::none_of(AllPrincipals(users), writes_all)) return;
  catalog::AclItem& usage = *out->add_items();
  usage.set_grantee(kWriteAllRole);
  usage.set_privileges(privilege::kUsage);
}

}  // namespace

catalog::Security WithOldGrants(const SessionState& session, const Catalog& catalog,
                                const Table& relation) {
  catalog::Security out = relation.stored.security();
  catalog::Acl old = KeyGrantsOn(VisibleUsers(session), session.start.database, relation);
  if (relation.kind() == 'S') {
    if (const TablePtr table = catalog.Find(relation.stored.sequence().owner_table()))
      AddImpliedUsage(session, relation, *table, &old);
    if (!out.exact()) {
      out.set_owner(OwnerOf(out));
      out.set_exact(true);
      out.mutable_converted()->Clear();
    }
  }
  for (catalog::AclItem item : old.items()) {
    item.set_grantor(OwnerOf(out));
    const Privileges converted = HeldBy({item.grantee()}, out.converted(), OwnerOf(out)).privileges;
    item.set_privileges(item.privileges() & ~converted);
    if (item.privileges() == 0) continue;
    out = Explicit(std::move(out), AclKindOf(relation));
    MergeAclItem(item, out.mutable_acl());
    MergeAclItem(item, out.mutable_converted());
  }
  return out;
}

}  // namespace coterie::sql
