#include "sql/serve/roles.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "access/change.h"
#include "access/public_role.h"
#include "access/rights.h"
#include "node/access/access_control.h"
#include "security/saslprep.h"
#include "security/scram.h"
#include "sql/bind/binder.h"
#include "sql/serve/grant_checks.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using access::Refusal;
using access::User;
using access::Users;
using runtime::Task;

namespace {

constexpr Duration kPatience = 10s;

using Edit = decltype(RoleChange::make);
using Names = std::vector<std::string>;

std::unexpected<SqlError> NotSupported(std::string_view what) {
  return Refuse("0A000", fmt::format("{} not supported", what));
}

SqlResult<Names> NamesOf(Nodes roles, const SessionState& session) {
  Names out;
  for (const Node* node : roles) {
    COT_ASSIGN(std::string name, RoleNameOf(*node->role_spec, session));
    out.push_back(std::move(name));
  }
  return out;
}

SqlStatus CheckGrantor(const PgQuery__RoleSpec* grantor, const SessionState& session) {
  if (grantor == nullptr) return {};
  COT_ASSIGN(const std::string name, RoleNameOf(*grantor, session));
  if (name == session.CurrentUser()) return {};
  return NotSupported("GRANTED BY another role is");
}

struct Options {
  std::optional<std::string> password{};  ///< "": none is taken
  std::optional<bool> login{};
  std::optional<bool> super{};
  std::optional<std::uint32_t> connections_max{};  ///< 0: no limit
  Names in{};                                      ///< roles that it gets
  Names members{};                                 ///< users that get it
};

SqlResult<std::uint32_t> ConnectionLimitOf(int limit, const SessionState& session) {
  if (limit == -1) return 0U;
  if (limit < 0) return Refuse("22023", fmt::format("invalid connection limit: {}", limit));
  if (limit == 0) return Refuse("0A000", "CONNECTION LIMIT 0 is not supported: use NOLOGIN");
  if (!session.database.host.knows_user_limits())
    return NotSupported("before all nodes are upgraded, CONNECTION LIMIT is");
  return static_cast<std::uint32_t>(limit);
}

SqlResult<Options> ReadOptions(Nodes options, const SessionState& session) {
  Options out;
  for (const Node* node : options) {
    const PgQuery__DefElem& option = *node->def_elem;
    const std::string_view name = option.defname;
    const Node* const value = option.arg;
    const bool on =
        value != nullptr && value->node_case == COT_NODE(BOOLEAN) && value->boolean->boolval != 0;
    if (name == "password") {
      out.password = std::string(WordOf(value));
    } else if (name == "canlogin") {
      out.login = on;
    } else if (name == "superuser") {
      out.super = on;
    } else if (name == "connectionlimit") {
      COT_ASSIGN(out.connections_max, ConnectionLimitOf(value->integer->ival, session));
    } else if (name == "addroleto" || name == "rolemembers") {
      COT_ASSIGN((name == "addroleto" ? out.in : out.members),
                 NamesOf(COT_NODES(value->list, items), session));
    } else if (name == "inherit" ? !on : on) {
      return Refuse("0A000", fmt::format("this option of roles is not supported: {}", name));
    } else if (name == "validUntil" || name == "adminmembers") {
      return Refuse("0A000", fmt::format("this option of roles is not supported: {}", name));
    }
  }
  return out;
}

access::Password PasswordOf(const std::string& text) {
  if (text.empty()) return {};
  if (auto made = security::ParsePassword(text)) return *made;
  return security::MakeSaslPassword(text);
}

Refusal First(std::initializer_list<Refusal> all) {
  const auto found = std::ranges::find_if(all, [](Refusal r) { return r != Refusal::kNone; });
  return found == all.end() ? Refusal::kNone : *found;
}

Refusal Join(Users& users, const Options& options, const std::string& name) {
  for (const std::string& role : options.in) {
    if (const Refusal refusal = GrantRole(users, name, role); refusal != Refusal::kNone)
      return refusal;
  }
  for (const std::string& member : options.members) {
    if (const Refusal refusal = GrantRole(users, member, name); refusal != Refusal::kNone)
      return refusal;
  }
  return Refusal::kNone;
}

SqlResult<Edit> EditOf(const PgQuery__CreateRoleStmt& s, const SessionState& session) {
  COT_ASSIGN(const Options options, ReadOptions(COT_NODES(&s, options), session));
  const std::string name = s.role;
  if (name == access::kPublicRole)
    return Refuse("42939", fmt::format("role name \"{}\" is reserved", name));
  const bool logs_in =
      options.login.value_or(s.stmt_type == PG_QUERY__ROLE_STMT_TYPE__ROLESTMT_USER);
  if (!logs_in) {
    if (options.password || options.super.value_or(false) || !options.in.empty())
      return NotSupported("passwords, SUPERUSER and IN ROLE of who cannot log in are");
    if (options.connections_max.value_or(0) != 0)
      return NotSupported("CONNECTION LIMIT without LOGIN is");
    return [=](Users& users) {
      if (users.Find(name) != nullptr) return Refusal::kUserExists;
      return First({AddRole(users, name), Join(users, options, name)});
    };
  }
  if (!options.members.empty()) return NotSupported("members of who can log in are");
  return [=, password = PasswordOf(options.password.value_or(""))](Users& users) {
    if (users.roles.contains(name)) return Refusal::kRoleExists;
    const Refusal added = AddUser(users, name, password);
    if (added != Refusal::kNone) return added;
    users.users.find(name)->second.connections_max = options.connections_max.value_or(0);
    if (options.super.value_or(false) || name == access::kRoot)
      GrantRole(users, name, access::kRoot);
    return Join(users, options, name);
  };
}

SqlResult<Edit> EditOf(const PgQuery__AlterRoleStmt& s, const SessionState& session) {
  COT_ASSIGN(const std::string name, RoleNameOf(*s.role, session));
  COT_ASSIGN(const Options options, ReadOptions(COT_NODES(&s, options), session));
  std::optional<access::Password> password;
  if (options.password) password = PasswordOf(*options.password);
  const bool adds = s.action >= 0;  // ALTER GROUP ... ADD USER, or DROP
  return [=](Users& users) {
    if (!options.members.empty()) {
      for (const std::string& member : options.members) {
        const Refusal refusal =
            adds ? GrantRole(users, member, name) : RevokeRole(users, member, name);
        if (refusal != Refusal::kNone) return refusal;
      }
      return Refusal::kNone;
    }
    const auto found = users.users.find(name);
    if (found == users.users.end()) return Refusal::kNoUser;
    if (password) SetPassword(users, name, *password);
    if (options.login) found->second.disabled = !*options.login;
    if (options.connections_max) found->second.connections_max = *options.connections_max;
    const bool is_super = found->second.roles.contains(access::kRoot);
    if (!options.super || *options.super == is_super) return Refusal::kNone;
    return *options.super ? GrantRole(users, name, access::kRoot)
                          : RevokeRole(users, name, access::kRoot);
  };
}

SqlResult<Edit> EditOf(const PgQuery__DropRoleStmt& s, SessionState* session) {
  COT_ASSIGN(Names names, NamesOf(COT_NODES(&s, roles), *session));
  if (s.missing_ok) {
    const Users& users = session->database.host.access->users();
    std::erase_if(names, [&](const std::string& name) {
      if (users.Find(name) != nullptr || users.roles.contains(name)) return false;
      session->Notice(
          "NOTICE",
          {.state = "00000", .message = fmt::format("role \"{}\" does not exist, skipping", name)});
      return true;
    });
  }
  return [=](Users& users) {
    for (const std::string& name : names) {
      const bool role = users.roles.contains(name);
      const Refusal refusal = role ? RemoveRole(users, name) : RemoveUser(users, name);
      if (refusal != Refusal::kNone) return refusal;
    }
    return Refusal::kNone;
  };
}

SqlResult<Edit> EditOf(const PgQuery__GrantRoleStmt& s, const SessionState& session) {
  if (s.admin_opt) return NotSupported("WITH ADMIN OPTION is");
  COT_TRY(CheckGrantor(s.grantor, session));
  COT_ASSIGN(const Names grantees, NamesOf(COT_NODES(&s, grantee_roles), session));
  Names roles;
  for (const Node* node : COT_NODES(&s, granted_roles))
    roles.emplace_back(node->access_priv->priv_name);
  const bool grants = s.is_grant;
  return [=](Users& users) {
    for (const std::string& user : grantees) {
      for (const std::string& role : roles) {
        const User* const known = users.Find(user);
        const bool has = known != nullptr && known->roles.contains(role);
        if (known != nullptr && has == grants) continue;
        const Refusal refusal =
            grants ? GrantRole(users, user, role) : RevokeRole(users, user, role);
        if (refusal != Refusal::kNone) return refusal;
      }
    }
    return Refusal::kNone;
  };
}

/// What a GRANT or REVOKE does to the grants of one user or role.
using HolderEdit = std::function<Refusal(Users&, const access::Holder&)>;

SqlResult<HolderEdit> EditOfRelations(const PgQuery__GrantStmt& s, const SessionState& session) {
  COT_ASSIGN(std::vector<GrantTarget> targets, GrantTargetsOf(s, session));
  return [targets = std::move(targets), keyspace = session.database.keyspace(),
          grants = s.is_grant != 0](Users& users, const access::Holder& holder) {
    for (const auto& [relation, named] : targets) {
      const std::vector<access::Grant>& held = holder.role
                                                   ? users.roles.find(holder.name)->second.grants
                                                   : users.Find(holder.name)->grants;
      const Privileges had = PrivilegesIn(held, keyspace, *relation);
      const bool sequence = relation->kind() == 'S';
      Privileges has = sequence ? privilege::DecodeForSequence(had) : had;
      has = static_cast<Privileges>(grants ? has | named : has & ~named);
      if (sequence) has = privilege::EncodeForSequence(has);
      for (const access::Grant& grant : GrantsFor(keyspace, *relation, had))
        RemoveGrant(users, holder, grant);
      for (access::Grant& grant : GrantsFor(keyspace, *relation, has)) {
        const Refusal refusal = AddGrant(users, holder, std::move(grant));
        if (refusal != Refusal::kNone) return refusal;
      }
    }
    return Refusal::kNone;
  };
}

/// Only those on a database are recorded; CheckGrantEffect decides about the others.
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
  return [grants, is_grant = s.is_grant != 0](Users& users, const access::Holder& holder) {
    for (const access::Grant& grant : grants) {
      const Refusal refusal =
          is_grant ? AddGrant(users, holder, grant) : RemoveGrant(users, holder, grant);
      if (refusal != Refusal::kNone && refusal != Refusal::kNotGranted) return refusal;
    }
    return Refusal::kNone;
  };
}

SqlResult<Edit> EditOf(const PgQuery__GrantStmt& s, const SessionState& session) {
  if (s.grant_option) return NotSupported("WITH GRANT OPTION is");
  COT_TRY(CheckGrantor(s.grantor, session));
  Names grantees;
  bool to_public = false;
  for (const Node* node : COT_NODES(&s, grantees)) {
    if (node->role_spec->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC) {
      to_public = true;
      continue;
    }
    COT_ASSIGN(std::string name, RoleNameOf(*node->role_spec, session));
    grantees.push_back(std::move(name));
  }
  if (to_public && !session.database.host.knows_bindings())
    return NotSupported("before all nodes are upgraded, grants to PUBLIC are");
  // Here that is the right to all tables; in PostgreSQL it is much less.
  if (to_public && s.is_grant && s.n_privileges == 0 &&
      s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE) {
    return NotSupported("GRANT ALL ON DATABASE to PUBLIC is");
  }
  const bool relations = s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE ||
                         s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE;
  COT_ASSIGN(const HolderEdit edit,
             relations ? EditOfRelations(s, session) : SqlResult<HolderEdit>(EditOfOthers(s)));
  return [=](Users& users) {
    for (const std::string& name : grantees) {
      const access::Holder holder{.role = users.Find(name) == nullptr, .name = name};
      if (holder.role && !users.roles.contains(name)) return Refusal::kNoRole;
      if (const Refusal refusal = edit(users, holder); refusal != Refusal::kNone) return refusal;
    }
    if (!to_public) return Refusal::kNone;
    const std::string everybody(access::kPublicRole);
    const access::Role& role = users.roles[everybody];
    const Refusal refusal = edit(users, {.role = true, .name = everybody});
    if (role.grants.empty()) RemoveRole(users, everybody);
    return refusal;
  };
}

SqlError ErrorOf(Refusal refusal) {
  SqlError error{.state = "0A000", .message = std::string(TextOf(refusal))};
  if (refusal == Refusal::kUserExists || refusal == Refusal::kRoleExists) error.state = "42710";
  if (refusal == Refusal::kNoUser || refusal == Refusal::kNoRole) error.state = "42704";
  if (refusal == Refusal::kTooMuch) error.state = "54000";
  return error;
}

SqlResult<std::pair<Edit, std::string>> Read(const Node* node, SessionState* session) {
  const auto with = [](SqlResult<Edit> edit,
                       std::string tag) -> SqlResult<std::pair<Edit, std::string>> {
    if (!edit) return std::unexpected(edit.error());
    return std::pair(std::move(*edit), std::move(tag));
  };
  switch (node->node_case) {
    case COT_NODE(CREATE_ROLE_STMT):
      return with(EditOf(*node->create_role_stmt, *session), "CREATE ROLE");
    case COT_NODE(ALTER_ROLE_STMT):
      return with(EditOf(*node->alter_role_stmt, *session), "ALTER ROLE");
    case COT_NODE(DROP_ROLE_STMT):
      return with(EditOf(*node->drop_role_stmt, session), "DROP ROLE");
    case COT_NODE(GRANT_ROLE_STMT):
      return with(EditOf(*node->grant_role_stmt, *session),
                  node->grant_role_stmt->is_grant ? "GRANT ROLE" : "REVOKE ROLE");
    default:
      return with(EditOf(*node->grant_stmt, *session),
                  node->grant_stmt->is_grant ? "GRANT" : "REVOKE");
  }
}

/// Without passwords.
std::string WhatOf(const Statement& statement, const std::string& tag) {
  constexpr std::size_t kTextBytesMax = 256;
  const Node* const node = statement.node();
  if (node->node_case == COT_NODE(CREATE_ROLE_STMT))
    return fmt::format("{} {}", tag, node->create_role_stmt->role);
  if (node->node_case == COT_NODE(ALTER_ROLE_STMT))
    return fmt::format("{} {}", tag, node->alter_role_stmt->role->rolename);
  return statement.text.size() <= kTextBytesMax ? statement.text : tag;
}

}  // namespace

SqlResult<std::string> RoleNameOf(const PgQuery__RoleSpec& role, const SessionState& session) {
  switch (role.roletype) {
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_CSTRING:
      return std::string(role.rolename);
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC:
      return Refuse("42704", "role \"public\" does not exist");
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_SESSION_USER:
      return session.start.user;
    default:
      return session.CurrentUser();
  }
}

Users PendingUsers(SqlSession& session) {
  Users users = session.state().database.host.access->users();
  for (const RoleChange& change : session.role_changes) change.make(users);
  return users;
}

Task<SqlResult<std::string>> ChangeRoles(SqlSession* session, StatementPtr statement) {
  SessionState& state = session->state();
  node::AccessControl* const access = state.database.host.access;
  if (access == nullptr) co_return NotSupported("without the other nodes, users are");
  const access::Rights* const rights = CurrentRights(state);
  if (rights != nullptr && !rights->administers()) {
    SqlError error{.state = "42501", .message = "permission denied to change roles"};
    error.detail = "Whoever does so needs the right to administer the cluster.";
    co_return std::unexpected(std::move(error));
  }
  COT_CO_TRY(co_await session->Enter());
  COT_CO_ASSIGN(auto read, Read(statement->node(), &state));
  // What is refused is refused now, as far as that can be told.
  Users would_be = PendingUsers(*session);
  const Refusal refusal = read.first(would_be);
  if (refusal != Refusal::kNone) co_return std::unexpected(ErrorOf(refusal));
  COT_CO_TRY(CheckGrantEffect(*statement->node(), would_be, &state));
  session->role_changes.push_back(
      {.what = WhatOf(*statement, read.second), .make = std::move(read.first)});
  co_return std::move(read.second);
}

Task<SqlStatus> MakeRoleChanges(const SessionState* session, std::vector<RoleChange> changes) {
  const auto all = [changes](Users& users) {
    for (const RoleChange& change : changes) {
      if (const Refusal refusal = change.make(users); refusal != Refusal::kNone) return refusal;
    }
    return Refusal::kNone;
  };
  node::AccessControl& access = *session->database.host.access;
  const auto changed = co_await access.Change(all, session->database.world().Now() + kPatience);
  SqlStatus done;
  if (!changed) {
    done = std::unexpected(ErrorOf(changed.error()));
  } else if (*changed != Refusal::kNone) {
    done = std::unexpected(ErrorOf(*changed));
  }
  for (const RoleChange& change : changes) {
    access.audit().Note({.door = "postgres",
                         .client = session->start.client_address,
                         .user = session->start.user,
                         .action = change.what,
                         .object = "",
                         .outcome = done ? std::string_view("ok") : done.error().message});
  }
  co_return done;
}

}  // namespace coterie::sql
