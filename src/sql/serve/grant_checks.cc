#include "sql/serve/grant_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "access/public_role.h"
#include "access/rights.h"
#include "sql/define/security/access_changes.h"
#include "sql/define/security/grant_clause.h"
#include "sql/state/key_grants.h"

namespace coterie::sql {

namespace {

/// The privileges on other objects than relations, between commas.
constexpr std::pair<PgQuery__ObjectType, std::string_view> kObjectPrivileges[] = {
    {PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE, ",connect,create,temp,temporary,"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA, ",usage,create,"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION, ",execute,"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE, ",execute,"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE, ",execute,"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_TYPE, ",usage,"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_DOMAIN, ",usage,"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_LANGUAGE, ",usage,"},
};

struct GrantTarget {
  TablePtr relation;
  Privileges privileges;
};

struct Grantee {
  std::string name;
  RoleId id = kPublicRoleId;
  bool is_public = false;
  access::Rights own;  ///< without those of its roles and of PUBLIC
};

std::unexpected<SqlError> RefuseGrant(std::string message, std::string hint) {
  SqlError error{.state = "0A000", .message = std::move(message)};
  error.hint = std::move(hint);
  return std::unexpected(std::move(error));
}

void WarnOfEarlyRevoke(SessionState& session, std::string_view privilege) {
  SqlError warning{.state = "01006"};
  warning.message = fmt::format("{} is not revoked before all nodes are upgraded", privilege);
  warning.hint = "Repeat the statement after the upgrade.";
  session.Notice("WARNING", std::move(warning));
}

/// `name`: in lower case. ALL lists none.
bool NamesPrivilege(const PgQuery__GrantStmt& statement, std::string_view name) {
  return std::ranges::any_of(COT_NODES(&statement, privileges), [name](const Node* node) {
    return node->access_priv->priv_name == name;
  });
}

SqlResult<Privileges> PrivilegesNamed(const PgQuery__GrantStmt& s, bool sequence) {
  if (s.n_privileges == 0) return sequence ? privilege::kOfSequence : privilege::kAll;
  Privileges out = 0;
  for (const Node* node : COT_NODES(&s, privileges)) {
    if (node->access_priv->n_cols > 0)
      return Refuse("0A000", "before all nodes are upgraded, column privileges are not supported");
    const std::string_view name = node->access_priv->priv_name;
    const Privileges of_table = privilege::Named(name) & privilege::kAll;
    if (sequence && name == "usage") {
      out |= privilege::kUsage;
    } else if (of_table != 0 && (!sequence || name == "select" || name == "update")) {
      out |= of_table;
    } else if (of_table == 0 || s.objtype != PG_QUERY__OBJECT_TYPE__OBJECT_TABLE) {
      // As in PostgreSQL, one list for tables and sequences may have what a sequence lacks.
      return Refuse("0LP01", fmt::format("invalid privilege type {} for {}", name,
                                         sequence ? "sequence" : "table"));
    }
  }
  return out;
}

/// The tables or sequences that are named, or all of schemas.
SqlResult<std::vector<Oid>> ObjectsOf(const PgQuery__GrantStmt& s, const SessionState& session) {
  const bool table = s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE;
  std::vector<Oid> out;
  for (const Node* node : COT_NODES(&s, objects)) {
    if (s.targtype == PG_QUERY__GRANT_TARGET_TYPE__ACL_TARGET_ALL_IN_SCHEMA) {
      const Oid schema = session.catalog->SchemaOf(WordOf(node));
      if (schema == 0)
        return Refuse("3F000", fmt::format("schema \"{}\" does not exist", WordOf(node)));
      for (const Oid oid : session.catalog->MembersOf(schema)) {
        const TablePtr relation = session.catalog->Find(oid);
        if (relation != nullptr && (relation->kind() != 'S') == table) out.push_back(oid);
      }
      continue;
    }
    const PgQuery__RangeVar& name = *node->range_var;
    const TablePtr found = session.FindTable(name.schemaname, name.relname);
    if (found == nullptr || found->oid() < kFirstUserOid)
      return Refuse("42P01", fmt::format("relation \"{}\" does not exist", name.relname));
    if (found->is_temporary())
      return Refuse("0A000", "grants on temporary tables are not supported");
    out.push_back(found->oid());
  }
  return out;
}

SqlResult<std::vector<GrantTarget>> GrantTargetsOf(const PgQuery__GrantStmt& statement,
                                                   const SessionState& session) {
  COT_ASSIGN(const std::vector<Oid> objects, ObjectsOf(statement, session));
  std::vector<GrantTarget> out;
  for (const Oid oid : objects) {
    TablePtr relation = session.catalog->Find(oid);
    const bool sequence = relation->kind() == 'S';
    if (!sequence && statement.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE)
      return Refuse("42809", fmt::format("\"{}\" is not a sequence", relation->name()));
    COT_ASSIGN(Privileges named, PrivilegesNamed(statement, sequence));
    if (!session.database.host.knows_bindings()) {
      // Older nodes know only SELECT, and the three changes together.
      named &= privilege::kSelect | privilege::kChanges | privilege::kUsage;
      const Privileges changes = named & ~privilege::kSelect;
      if (sequence && changes != 0) named |= privilege::kUsage | privilege::kUpdate;
      if (named == 0 || (!sequence && changes != 0 && changes != privilege::kChanges))
        return Refuse("0A000",
                      "before all nodes are upgraded, single privileges are not supported");
    }
    out.push_back({.relation = std::move(relation), .privileges = named});
  }
  return out;
}

SqlResult<std::vector<Grantee>> GranteesOf(const PgQuery__GrantStmt& s, const access::Users& users,
                                           const SessionState& session) {
  std::vector<Grantee> out;
  for (const Node* node : COT_NODES(&s, grantees)) {
    Grantee& one = out.emplace_back();
    one.is_public = node->role_spec->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC;
    one.name = "PUBLIC";
    if (!one.is_public) {
      COT_ASSIGN(one.name, RoleNameOf(*node->role_spec, session));
      COT_ASSIGN(one.id, RoleIdOf(session, one.name));
    }
    const std::string_view key = one.is_public ? access::kPublicRole : std::string_view(one.name);
    access::User alone;
    if (const access::User* const user = users.Find(key)) {
      alone.grants = user->grants;
    } else if (const auto role = users.roles.find(key); role != users.roles.end()) {
      alone.grants = role->second.grants;
    }
    one.own = access::Rights(access::Users(), alone);
  }
  return out;
}

SqlStatus CheckRevokedOnRelations(const PgQuery__GrantStmt& s, const std::vector<Grantee>& grantees,
                                  SessionState& session) {
  COT_ASSIGN(const std::vector<GrantTarget> targets, GrantTargetsOf(s, session));
  for (const Grantee& grantee : grantees) {
    for (const GrantTarget& target : targets) {
      const Privileges kept =
          PrivilegesByKeys(grantee.own, session.start.database, *target.relation);
      if ((kept & target.privileges) != 0)
        return RefuseOverriddenRevoke(session, grantee.id, session.start.database,
                                      target.relation->name());
    }
  }
  return {};
}

/// A privilege on a table from before format version 11 is a grant on a key, which lets its holder
/// connect.
SqlStatus CheckNoImpliedConnect(const access::Users& users, const std::string& database,
                                RoleId grantee) {
  const access::Grant connect = ConnectGrant(database);
  const auto is_on_table = [&](const access::Grant& grant) {
    return grant.keyspace == database && IsSqlOnlyGrant(grant) && grant != connect &&
           grant != GuestGrant(database);
  };
  for (const access::Principal& one : AllPrincipals(users)) {
    if ((grantee != kPublicRoleId && grantee != one.id()) ||
        std::ranges::none_of(one.grants(), is_on_table) ||
        RightsOf(users, one).AllowsKey(access::kRead, database, connect.keys.begin)) {
      continue;
    }
    SqlError error{.state = "2BP01"};
    error.message = fmt::format(
        R"(role "{}" would keep CONNECT on database "{}" through its privileges on tables)",
        one.name, database);
    error.hint = "Grant CONNECT to the role first, or revoke those privileges.";
    return std::unexpected(std::move(error));
  }
  return {};
}

SqlStatus CheckRevokedOnDatabase(const PgQuery__GrantStmt& s, const std::string& database,
                                 const Grantee& grantee, const SessionState& session) {
  if (HasAllOfDatabase(grantee.own, database))
    return RefuseOverriddenRevoke(session, grantee.id, database, database);
  const access::Users& users = VisibleUsers(session);
  const HeldPrivileges listed =
      HeldBy({grantee.id, kPublicRoleId}, DatabaseSecurityIn(users, database).security(),
             AclKind::kDatabase);
  // In PostgreSQL too, it keeps the CONNECT of PUBLIC or of another grantor.
  if ((s.n_privileges > 0 && !NamesPrivilege(s, "connect")) ||
      (HasOwnership(session) && (listed.privileges & privilege::kConnect) != 0)) {
    return {};
  }
  COT_TRY(CheckNoImpliedConnect(users, database, grantee.id));
  if (!grantee.own.AllowsSome(database)) return {};
  return RefuseOverriddenRevoke(session, grantee.id, database, database);
}

/// CREATE comes only with ALL on the database.
SqlStatus CheckMayCreate(const PgQuery__GrantStmt& s, const std::string& database,
                         const Grantee& grantee, const access::Users& users,
                         SessionState* session) {
  const bool named = NamesPrivilege(s, "create");
  if (!named && (s.n_privileges > 0 || s.objtype != PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA))
    return {};
  const std::optional<access::Principal> principal = FindPrincipal(users, grantee.name);
  if (!grantee.is_public && principal && HasAllOfDatabase(RightsOf(users, *principal), database))
    return {};
  const std::string message =
      fmt::format("GRANT CREATE is not supported: {} needs ALL on the database", grantee.name);
  if (named) return Refuse("0A000", message);
  // Dumps have GRANT ALL ON SCHEMA, and granting less than it says opens nothing.
  session->Notice("WARNING",
                  {.state = "01007", .message = "not all privileges were granted; " + message});
  return {};
}

SqlStatus CheckOtherObjects(const PgQuery__GrantStmt& s, const Grantee& grantee,
                            const access::Users& users, SessionState* session) {
  if (s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE) {
    for (const Node* node : COT_NODES(&s, objects)) {
      const std::string database(WordOf(node));
      if (s.is_grant) {
        COT_TRY(CheckMayCreate(s, database, grantee, users, session));
      } else {
        COT_TRY(CheckRevokedOnDatabase(s, database, grantee, *session));
      }
    }
    return {};
  }
  const bool schema = s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA;
  for (const Node* node : COT_NODES(&s, objects)) {
    if (schema && session->catalog->SchemaOf(WordOf(node)) == 0)
      return Refuse("3F000", fmt::format("schema \"{}\" does not exist", WordOf(node)));
  }
  const std::string& database = session->database.keyspace();
  if (s.is_grant) return CheckMayCreate(s, database, grantee, users, session);
  if (schema && grantee.is_public && s.n_privileges == 0) {
    WarnOfEarlyRevoke(*session, "USAGE");
  } else if (!schema || s.n_privileges == 0 || NamesPrivilege(s, "usage")) {
    return RefuseGrant(
        schema ? "REVOKE USAGE ON SCHEMA is not supported"
               : "REVOKE on functions, types and languages is not supported",
        "Every user who may connect may use them. Revoke the privileges on tables instead.");
  }
  if (!HasAllOfDatabase(grantee.own, database)) return {};
  return RefuseOverriddenRevoke(*session, grantee.id, database, WordOf(s.objects[0]));
}

SqlStatus CheckPrivilegeNames(const PgQuery__GrantStmt& s) {
  const auto* const known = std::ranges::find_if(
      kObjectPrivileges, [&](const auto& one) { return one.first == s.objtype; });
  if (known == std::end(kObjectPrivileges))
    return Refuse("0A000", "privileges on this kind of object are not supported");
  for (const Node* node : COT_NODES(&s, privileges)) {
    const std::string_view name = node->access_priv->priv_name;
    if (node->access_priv->n_cols > 0 || !known->second.contains(fmt::format(",{},", name)))
      return Refuse("0LP01",
                    fmt::format("invalid privilege type {} for this kind of object", name));
  }
  return {};
}

HolderEdit EditOfRelations(std::vector<GrantTarget> targets, std::string keyspace, bool is_grant) {
  return [targets = std::move(targets), keyspace = std::move(keyspace), is_grant](
             access::Users& users, const access::Holder& holder) {
    for (const auto& [relation, named] : targets) {
      const access::Refusal refusal =
          EditKeyGrants(users, holder, keyspace, *relation, named, is_grant);
      if (refusal != access::Refusal::kNone) return refusal;
    }
    return access::Refusal::kNone;
  };
}

/// Only those on a database are recorded; CheckOtherObjects decides about the others.
HolderEdit EditOfOthers(const PgQuery__GrantStmt& s) {
  std::vector<access::Grant> grants;
  const bool all = s.n_privileges == 0;
  if (s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE &&
      (all || NamesPrivilege(s, "connect"))) {
    for (const Node* node : COT_NODES(&s, objects)) {
      const std::string name(WordOf(node));
      if (!all || !s.is_grant) grants.push_back(ConnectGrant(name));
      if (all) grants.push_back(DatabaseGrant(name));
    }
  }
  return [grants, is_grant = s.is_grant != 0](access::Users& users, const access::Holder& holder) {
    for (const access::Grant& grant : grants) {
      const access::Refusal refusal =
          is_grant ? AddGrant(users, holder, grant) : RemoveGrant(users, holder, grant);
      if (refusal != access::Refusal::kNone && refusal != access::Refusal::kNotGranted)
        return refusal;
    }
    return access::Refusal::kNone;
  };
}

SqlResult<std::vector<RoleId>> GranteeIdsOf(const PgQuery__GrantStmt& s,
                                            const SessionState& session) {
  if (s.grant_option) COT_TRY(CheckHasOwnership(session, "WITH GRANT OPTION"));
  if (s.grantor != nullptr) {
    COT_ASSIGN(const std::string grantor, RoleNameOf(*s.grantor, session));
    if (grantor != session.CurrentUser()) return Refuse("0A000", "grantor must be current user");
  }
  std::vector<RoleId> out;
  for (const Node* node : COT_NODES(&s, grantees)) {
    if (node->role_spec->roletype != PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC) {
      COT_ASSIGN(const std::string name, RoleNameOf(*node->role_spec, session));
      const auto principal = FindPrincipal(VisibleUsers(session), name);
      if (!principal) return Refuse("42704", fmt::format("role \"{}\" does not exist", name));
      out.push_back(principal->id());
      continue;
    }
    // Here ALL on a database is the right to all tables; in PostgreSQL it is much less.
    const bool everything =
        s.is_grant && s.n_privileges == 0 && s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE;
    if (everything || !session.database.host.knows_bindings())
      COT_TRY(CheckHasOwnership(session, "this grant to PUBLIC"));
    out.push_back(kPublicRoleId);
  }
  return out;
}

}  // namespace

SqlStatus CheckRevokedOnDatabases(const PgQuery__GrantStmt& statement,
                                  const SessionState& session) {
  const access::Users& users = VisibleUsers(session);
  COT_ASSIGN(const std::vector<Grantee> grantees, GranteesOf(statement, users, session));
  for (const Grantee& grantee : grantees) {
    for (const Node* node : COT_NODES(&statement, objects))
      COT_TRY(CheckRevokedOnDatabase(statement, std::string(WordOf(node)), grantee, session));
  }
  return {};
}

SqlStatus GrantByKeys(const PgQuery__GrantStmt& statement, SessionState* session) {
  const PgQuery__GrantStmt& s = statement;
  COT_ASSIGN(const std::vector<RoleId> ids, GranteeIdsOf(s, *session));
  if (IgnoreGrantWithoutAcl(s, *session)) return {};
  const bool relations = s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE ||
                         s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE;
  HolderEdit edit = EditOfOthers(s);
  if (relations) {
    COT_ASSIGN(std::vector<GrantTarget> targets, GrantTargetsOf(s, *session));
    edit = EditOfRelations(std::move(targets), session->start.database, s.is_grant != 0);
  }
  const auto make = [ids, edit](access::Users& users) {
    for (const RoleId id : ids) {
      const access::Refusal refusal = EditHolder(users, id, edit);
      if (refusal != access::Refusal::kNone) return refusal;
    }
    return access::Refusal::kNone;
  };
  AddRoleChange(*session, {.what = "", .make = make});
  const access::Users& after = VisibleUsers(*session);
  COT_ASSIGN(const std::vector<Grantee> grantees, GranteesOf(s, after, *session));
  if (relations) return s.is_grant ? SqlStatus() : CheckRevokedOnRelations(s, grantees, *session);
  COT_TRY(CheckPrivilegeNames(s));
  if (!s.is_grant && (NamesPrivilege(s, "temp") || NamesPrivilege(s, "temporary")))
    WarnOfEarlyRevoke(*session, "TEMPORARY");
  for (const Grantee& grantee : grantees) COT_TRY(CheckOtherObjects(s, grantee, after, session));
  return {};
}

}  // namespace coterie::sql
