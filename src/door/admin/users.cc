// Users, roles and grants as operators see and change them; how `coterie` logs in; the audit log.
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "access/membership.h"
#include "access/public_role.h"
#include "access/restore.h"
#include "base/text.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/admin/logins.h"
#include "door/admin/table_grants.h"
#include "node/access/access_key.h"
#include "node/control/operator_control.h"
#include "node/control/removed_accounts.h"
#include "node/control/users_codec.h"
#include "node/node.h"
#include "security/base64.h"
#include "sql/catalog/common_database_record.h"
#include "sql/catalog/privileges.h"
#include "sql/state/key_grants.h"

namespace coterie::door::admin {
namespace {

using access::Users;
using Edit = node::AccessControl::Edit;
using Texts = std::map<std::string, std::string, std::less<>>;

constexpr Duration kExchangePatience = 10s;
constexpr std::size_t kExchangesMax = 256;
constexpr std::size_t kLinesMax = 10'000;
constexpr std::int64_t kTokenMax = 366 * 86'400;
/// A restore sends all users in one request, in base64.
constexpr std::size_t kUsersBodyBytesMax = 4 * access::kBytesMax;
constexpr std::size_t kSecretBytes = 32;
/// Of the token with which a restore goes on, which only that command's memory has.
constexpr Duration kRestoreTokenLife = std::chrono::days(7);
constexpr std::int64_t kUserLimitMax = 100'000'000;

std::string Get(const Texts& texts, std::string_view name, std::string_view otherwise = "") {
  const auto found = texts.find(name);
  return found == texts.end() ? std::string(otherwise) : found->second;
}

Result<std::int64_t> NumberOf(const Texts& texts, std::string_view name, std::int64_t otherwise,
                              std::int64_t least, std::int64_t most) {
  const std::string text = Get(texts, name);
  if (text.empty()) return otherwise;
  const auto number = text::ParseInt<std::int64_t>(text);
  if (number && *number >= least && *number <= most) return *number;
  return Bad(fmt::format("'{}' is a number from {} to {}.", name, least, most));
}

/// The user's own, or the role's if one is named.
access::Holder HolderOf(const Texts& texts) {
  const bool role = texts.contains("role");
  return {.role = role, .name = Get(texts, role ? "role" : "name")};
}

Result<access::Grant> GrantOf(const Texts& texts) {
  const auto access = access::ParseAccess(Get(texts, "access"));
  if (!access) return Bad("'access' is read, write, admin, some of them with commas, or all.");
  const auto begin = security::FromBase64(Get(texts, "begin"));
  const auto end = security::FromBase64(Get(texts, "end"));
  if (!begin || !end) return Bad("'begin' and 'end' are keys in base64.");
  return access::Grant{Get(texts, "keyspace"), {*begin, *end}, *access};
}

Result<access::Password> PasswordOf(const Texts& texts) {
  const std::string verifier = Get(texts, "verifier");
  if (verifier.empty()) return access::Password{};
  if (const auto password = security::ParsePassword(verifier)) return *password;
  return Bad("'verifier' is SCRAM-SHA-256$ITERATIONS:SALT$STORED:SERVER.");
}

Result<Edit> EnablingOf(const Texts& texts) {
  COT_ASSIGN(const std::int64_t kept,
             NumberOf(texts, "kept_s", 0, access::kKeptMin, access::kKeptMax));
  const std::string metrics = Get(texts, "metrics");
  return [=, secret = security::RandomBytes(kSecretBytes)](Users& users) {
    if (kept != 0) users.kept_s = static_cast<std::uint32_t>(kept);
    if (!metrics.empty()) users.closed_metrics = metrics == "users";
    return access::Enable(users, secret);
  };
}

/// A limit that is not named keeps its value.
Result<Edit> LimitingOf(const Texts& texts) {
  COT_ASSIGN(const std::int64_t connections,
             NumberOf(texts, "connections_max", -1, 0, kUserLimitMax));
  COT_ASSIGN(const std::int64_t requests,
             NumberOf(texts, "requests_per_second", -1, 0, kUserLimitMax));
  if (connections < 0 && requests < 0)
    return Bad("Give 'connections_max' or 'requests_per_second'.");
  return [=, name = Get(texts, "name")](Users& users) {
    const auto found = users.users.find(name);
    if (found == users.users.end()) return access::Refusal::kNoUser;
    if (connections >= 0) found->second.connections_max = static_cast<std::uint32_t>(connections);
    if (requests >= 0) found->second.requests_per_second = static_cast<std::uint32_t>(requests);
    return access::Refusal::kNone;
  };
}

/// What a request's words ask for.
Result<Edit> EditOf(const Texts& texts) {
  const std::string what = Get(texts, "do");
  const std::string name = Get(texts, "name");
  const std::string role = Get(texts, "role");
  if (what == "add_user" || what == "set_password") {
    COT_ASSIGN(const access::Password password, PasswordOf(texts));
    if (what == "set_password")
      return [=](Users& users) { return access::SetPassword(users, name, password); };
    return [=](Users& users) {
      const access::Refusal refusal = access::AddUser(users, name, password);
      if (refusal != access::Refusal::kNone || name != access::kRoot) return refusal;
      return access::GrantRole(users, name, access::kRoot);  // who else would be called that
    };
  }
  if (what == "grant" || what == "revoke") {
    COT_ASSIGN(const access::Grant grant, GrantOf(texts));
    const access::Holder holder = HolderOf(texts);
    if (what == "grant")
      return [=](Users& users) { return access::AddGrant(users, holder, grant); };
    return [=](Users& users) { return access::RemoveGrant(users, holder, grant); };
  }
  if (what == "remove_user") return [=](Users& users) { return access::RemoveUser(users, name); };
  if (what == "add_role") return [=](Users& users) { return access::AddRole(users, role); };
  if (what == "remove_role") return [=](Users& users) { return access::RemoveRole(users, role); };
  if (what == "grant_role")
    return [=](Users& users) { return access::GrantRole(users, name, role); };
  if (what == "revoke_role")
    return [=](Users& users) { return access::RevokeRole(users, name, role); };
  if (what == "set_limits") return LimitingOf(texts);
  if (what == "enable") return EnablingOf(texts);
  if (what == "disable") return Edit(access::Disable);
  return Bad(
      "'do' is add_user, remove_user, set_password, set_limits, grant, revoke, add_role, "
      "remove_role, "
      "grant_role, revoke_role, enable, disable, copy, check_restore, restore or "
      "restore_database.");
}

json::Value ExternalAccountJson(const access::User& user) {
  if (!user.is_external()) return {};
  return json::Object{{"issuer", user.external.issuer},
                      {"subject", user.external.subject},
                      {"token_issued_s", user.external.issued_s},
                      {"groups", json::ArrayOf(user.external.groups)}};
}

runtime::Task<Status> ApplyEdit(Call* call, Edit edit) {
  COT_CO_ASSIGN(
      const access::Refusal refusal,
      co_await call->parts.access->Change(std::move(edit), call->deadline, call->author()));
  if (refusal == access::Refusal::kNone) co_return Ok();
  co_return Bad(std::string(access::TextOf(refusal)));
}

bool IsRemovalDate(const node::SettingName& setting) {
  return node::IsRemovalMark(setting) || setting == node::SettingName{"", node::kMergedRemovalMark};
}

/// All users and roles, for a backup. `removals` has a line "DATE:MARK" for each removed account.
net::HttpResponse CopyUsers(Call* call, bool passwords) {
  const Users& users = call->parts.access->users();
  std::string removals;
  const node::PolicyPtr policy = call->node.operators().policy();
  for (const auto& [setting, date] : policy->settings) {
    if (IsRemovalDate(setting)) removals += fmt::format("{}:{}\n", date, setting.name);
  }
  Users saved = access::CopyFor(users, passwords);
  if (passwords) node::ExportAccessKeys(users, saved);
  control::Users copy;
  node::ToProto(saved, &copy);
  return JsonReply({{"users", users.users.size()},
                    {"roles", users.roles.size()},
                    {"passwords", passwords},
                    {"removals", removals},
                    {"copy", security::ToBase64(copy.SerializeAsString())}});
}

/// Refuses the providers' tokens that were issued until now. `removals`, from CopyUsers, covers
/// the tokens without a date.
runtime::Task<Status> EndEarlierTokens(Call* call, std::string removals) {
  std::map<std::string, std::int64_t> marks;
  for (std::string_view rest = removals; !rest.empty();) {
    std::string_view line = text::Cut(rest, '\n');
    const std::int64_t date_s = node::ParseRemovalDate(text::Cut(line, ':'));
    if (IsRemovalDate({"", std::string(line)})) marks[std::string(line)] = date_s;
  }
  marks[node::kRestoredAccountsMark] = call->parts.access->DateSeconds();
  for (const auto& [mark, date_s] : marks) {
    if (node::RemovalDate(*call->node.operators().policy(), mark) >= date_s) continue;
    const node::SettingName setting{"", mark};
    const Instant deadline = call->Now() + call->node.config().request_timeout;
    COT_CO_TRY(co_await call->node.operators().Set(setting, std::to_string(date_s), deadline));
  }
  // Tokens are dated in seconds, and one that is issued after the response must be accepted.
  co_await runtime::Sleep(call->node.world().executor(), 1s);
  call->deadline = call->Now() + call->node.config().request_timeout;
  co_return Ok();
}

access::RestoreOptions RestoreOptionsOf(const Call& call, const Texts& texts) {
  return {.everything = Get(texts, "everything") == "yes",
          .replace = Get(texts, "replace") == "yes",
          .same_cluster = Get(texts, "same_cluster") == "yes",
          .caller = call.user ? call.user->user : ""};
}

Result<Users> CopiedUsersIn(const Texts& texts) {
  const auto bytes = security::FromBase64(Get(texts, "copy"));
  control::Users message;
  if (!bytes || !message.ParseFromString(*bytes))
    return Bad("'copy' is what a backup has of users.");
  return node::FromProto(message);
}

std::string DatabaseRecordIn(const Users& users, const std::string& database) {
  const auto found = users.databases.find(database);
  return found == users.databases.end() ? "" : found->second;
}

/// Gives a database the record that it has in `from`, and the grants that stand for its SQL
/// privileges. With `narrow`, it only loses what `from` denies.
void CopyDatabaseAccess(const Users& from, const std::string& database, bool narrow, Users& users) {
  std::string record = DatabaseRecordIn(from, database);
  if (narrow) record = sql::CommonDatabaseRecord(record, DatabaseRecordIn(users, database));
  users.databases.erase(database);
  if (!record.empty()) users.databases[database] = std::move(record);
  for (const access::Principal& one : AllPrincipals(users)) {
    const std::optional<access::Principal> saved = FindPrincipal(from, one.id());
    const access::Holder holder{.role = one.role != nullptr, .name = std::string(one.name)};
    for (const access::Grant& grant : {sql::ConnectGrant(database), sql::GuestGrant(database)}) {
      if (!saved || !std::ranges::contains(saved->grants(), grant)) {
        std::ignore = access::RemoveGrant(users, holder, grant);
      } else if (!narrow) {
        std::ignore = access::AddGrant(users, holder, grant);
      }
    }
    if (!saved || narrow) continue;
    // An old catalog has no ACL entries for the grants on its tables.
    for (const access::Grant& grant : saved->grants()) {
      if (grant.keyspace == database && sql::IsSqlOnlyGrant(grant))
        std::ignore = access::AddGrant(users, holder, grant);
    }
  }
}

/// An old catalog needs its grants on tables, which the migration has since replaced by GuestGrant.
/// They would also let a role connect, so only a role that still has that grant gets them.
void CopyOldTableGrants(const Users& from, const std::string& database, Users& users) {
  for (const access::Principal& one : AllPrincipals(users)) {
    const std::optional<access::Principal> saved = FindPrincipal(from, one.id());
    if (!saved || !std::ranges::contains(one.grants(), sql::GuestGrant(database))) continue;
    const access::Holder holder{.role = one.role != nullptr, .name = std::string(one.name)};
    for (const access::Grant& grant : saved->grants()) {
      if (grant.keyspace == database && sql::IsSqlOnlyGrant(grant) &&
          grant != sql::ConnectGrant(database))
        std::ignore = access::AddGrant(users, holder, grant);
    }
  }
}

/// After access::Restore has made `users` of `before`. `keyspaces`, one on a line, are about to be
/// restored. Those that exist still hold their own data, and wait for RestoreDatabaseAccess.
void PrepareDatabaseAccess(const Call& call, const Users& before, const Users& from,
                           std::string_view keyspaces, Users& users) {
  const auto exists = [&call](const std::string& name) {
    return call.parts.control != nullptr && call.parts.control->map()->Find(name) != nullptr;
  };
  for (const auto& [name, record] : from.databases) {
    if (!name.empty() && !before.databases.contains(name) && !exists(name))
      CopyDatabaseAccess(from, name, /*narrow=*/false, users);
  }
  while (!keyspaces.empty()) {
    const std::string name(text::Cut(keyspaces, '\n'));
    CopyDatabaseAccess(exists(name) ? before : from, name, /*narrow=*/false, users);
  }
}

/// A restore sends it with "narrow" before clients can see the data of "keyspace", and without
/// once the earlier data is gone. One that leaves the users alone sends "only_tables".
AsyncResponse RestoreDatabaseAccess(Call* call, Texts texts) {
  COT_CO_ASSIGN(const Users from, CopiedUsersIn(texts));
  const std::string keyspace = Get(texts, "keyspace");
  if (keyspace.empty()) co_return Bad("'keyspace' is required.");
  bool changed = false;
  const auto copy = [&](Users& users) -> Status {
    const Users before = users;
    if (Get(texts, "only_tables") == "yes") {
      CopyOldTableGrants(from, keyspace, users);
    } else {
      CopyDatabaseAccess(from, keyspace, Get(texts, "narrow") == "yes", users);
    }
    changed = users != before;
    return Ok();
  };
  COT_CO_TRY(co_await call->parts.access->TryChange(copy, call->deadline, call->author()));
  co_return JsonReply({{"changed", changed}, {"enabled", call->parts.access->users().enabled}});
}

json::Object RestoredJson(const access::Restored& done) {
  return {{"users", json::ArrayOf(done.users)},
          {"roles", json::ArrayOf(done.roles)},
          {"kept", json::ArrayOf(done.kept)},
          {"replaced", json::ArrayOf(done.replaced)},
          {"removed", json::ArrayOf(done.removed)},
          {"withheld", json::ArrayOf(done.withheld)},
          {"skipped_access_keys", json::ArrayOf(done.skipped_access_keys)},
          {"enabled", done.enabled}};
}

/// "copy" and "removals" are from CopyUsers. With `check`, it changes nothing.
AsyncResponse RestoreUsers(Call* call, Texts texts, bool check) {
  COT_CO_ASSIGN(const Users from, CopiedUsersIn(texts));
  const std::string secret = security::RandomBytes(kSecretBytes);
  const access::RestoreOptions options = RestoreOptionsOf(*call, texts);
  node::AccessControl& control = *call->parts.access;
  access::Restored done;
  const auto try_out = [&](Users& users) -> Status {
    Users trial = users;
    COT_ASSIGN(done, access::Restore(trial, from, secret, options));
    return Ok();
  };
  COT_CO_TRY(co_await control.TryChange(try_out, call->deadline));
  if (check) co_return JsonReply(RestoredJson(done));
  const bool ends_tokens = !from.oidc.empty() && !options.same_cluster;
  if (ends_tokens) COT_CO_TRY(co_await EndEarlierTokens(call, Get(texts, "removals")));
  std::vector<std::string> with_keys;
  const auto restore = [&](Users& users) -> Status {
    const Users before = users;
    COT_ASSIGN(done, access::Restore(users, from, secret, options));
    PrepareDatabaseAccess(*call, before, from, Get(texts, "keyspaces"), users);
    with_keys = node::ImportAccessKeys(from, done.with_saved_keys, users);
    return Ok();
  };
  COT_CO_TRY(co_await control.TryChange(restore, call->deadline, call->author()));
  json::Object reply = RestoredJson(done);
  reply.Add("access_keys", json::ArrayOf(with_keys));
  const access::User* const caller = control.users().Find(options.caller);
  if (done.administrator.empty() && ends_tokens && caller != nullptr && caller->is_external())
    done.administrator = options.caller;
  if (const access::User* const user = control.users().Find(done.administrator)) {
    const node::Identity identity{done.administrator, user->since};
    reply.Add("token", control.MakeToken(identity, kRestoreTokenLife));
  }
  co_return JsonReply(reply);
}

}  // namespace

AsyncResponse ListUsers(Call* call) {
  const TableGrants tables = co_await ReadTableGrants(call);
  const Users& all = call->parts.access->users();
  const std::int64_t now_s = call->parts.access->DateSeconds();
  json::Array users, roles;
  for (const auto& [name, user] : all.users) {
    users.Add({{"name", name},
               {"roles", json::ArrayOf(user.roles)},
               {"grants", GrantsJson({.name = name, .user = &user}, tables)},
               {"password", !user.password.keys.empty() || user.any_password},
               {"disabled", user.disabled},
               {"redis_rules", user.redis_rules},
               {"connections_max", user.connections_max},
               {"requests_per_second", user.requests_per_second},
               {"access_keys", AccessKeysJson(name, user, now_s)},
               {"external", ExternalAccountJson(user)}});
  }
  for (const auto& [name, role] : all.roles) {
    roles.Add({{"name", name}, {"grants", GrantsJson({.name = name, .role = &role}, tables)}});
  }
  if (!all.roles.contains(access::kPublicRole) && tables.by_role.contains(sql::kPublicRoleId)) {
    const access::Role none{};
    roles.Add({{"name", access::kPublicRole},
               {"grants", GrantsJson({.name = access::kPublicRole, .role = &none}, tables)}});
  }
  co_return JsonReply({{"version", all.revision},
                       {"enabled", all.enabled},
                       {"kept_s", all.kept_s},
                       {"metrics", all.closed_metrics ? "users" : "everybody"},
                       {"users", users},
                       {"roles", roles},
                       {"incomplete_databases", json::ArrayOf(tables.incomplete_databases)}});
}

AsyncResponse ChangeUsers(Call* call) {
  COT_CO_ASSIGN(const Texts texts, ParseTexts(call->request.body, kUsersBodyBytesMax));
  const std::string what = Get(texts, "do");
  if (what == "copy") {
    co_return CopyUsers(call, Get(texts, "passwords") == "yes");
  }
  if (what == "restore" || what == "check_restore")
    co_return co_await RestoreUsers(call, texts, /*check=*/what != "restore");
  if (what == "restore_database") co_return co_await RestoreDatabaseAccess(call, texts);
  COT_CO_ASSIGN(Edit edit, EditOf(texts));
  COT_CO_TRY(co_await ApplyEdit(call, std::move(edit)));
  co_return JsonReply({{"version", call->parts.access->users().revision}});
}

// Two requests: each has the client's next SCRAM message as its body [RFC 5802 §5]. The password
// does not travel, and a token comes back.
AsyncResponse LogIn(Call* call) {
  node::AccessControl& access = *call->parts.access;
  if (!access.on()) co_return Fail(ErrorCode::kUnimplemented, "Users are not asked for.");
  const std::string& message = call->request.body;
  auto& logins = call->state.logins;
  const Instant now = call->Now();
  std::erase_if(logins, [&](const auto& one) { return one.second.until <= now; });
  if (!message.starts_with("c=")) {
    auto server = security::ScramServer::Begin(message);
    if (!server) co_return Bad(server.error().message);
    const std::string challenge = server->Challenge(access.PasswordOf(server->user()));
    if (logins.size() >= kExchangesMax) {  // the oldest gives way
      logins.erase(
          std::ranges::min_element(logins, {}, [](const auto& one) { return one.second.until; }));
    }
    logins.emplace(server->nonce(), AdminState::PendingLogin{*server, now + kExchangePatience});
    co_return JsonReply({{"challenge", challenge}});
  }
  const auto found = logins.find(security::ScramServer::NonceOf(message));
  if (found == logins.end()) co_return Bad("No such log-in is under way.");
  const security::ScramServer server = std::move(found->second.server);
  logins.erase(found);
  const auto proof = server.Finish(message);
  COT_CO_ASSIGN(const node::Identity identity,
                access.LoggedIn(server.user(), proof.has_value(), {"admin", call->request.client}));
  co_return JsonReply({{"proof", proof.value_or("")}, {"token", access.MakeToken(identity)}});
}

AsyncResponse CreateToken(Call* call) {
  if (!call->user) co_return Fail(ErrorCode::kUnimplemented, "Users are not asked for.");
  COT_CO_ASSIGN(const Texts texts, ParseTexts(call->request.body));
  COT_CO_ASSIGN(const std::int64_t valid_for, NumberOf(texts, "valid_for_s", 86'400, 1, kTokenMax));
  if (call->user->passing) {
    co_return Fail(ErrorCode::kPermissionDenied, "A token makes no other: log in.");
  }
  const Duration life = std::chrono::seconds(valid_for);
  co_return JsonReply({{"token", call->parts.access->MakeToken(*call->user, life)}});
}

AsyncResponse GetAccessKey(Call* call) {
  if (!call->user)
    co_return Fail(ErrorCode::kUnimplemented,
                   "Authentication is disabled, so any access key works.");
  if (call->user->passing)
    co_return Fail(ErrorCode::kPermissionDenied,
                   "A token cannot be exchanged for an access key; log in.");
  const auto key = node::PreferredAccessKey(*call->parts.access, call->user->user);
  if (!key) co_return Bad("The user has no valid access key; run `coterie user key create`.");
  co_return JsonReply({{"access_key_id", key->id}, {"secret_access_key", key->secret}});
}

AsyncResponse GetAudit(Call* call) {
  const std::size_t lines = std::min(call->QueryNumber("lines").value_or(100), kLinesMax);
  COT_CO_ASSIGN(std::string newest, co_await call->parts.access->audit().Newest(lines));
  // Each line of the log is a JSON object.
  if (newest.ends_with('\n')) newest.pop_back();
  std::ranges::replace(newest, '\n', ',');
  co_return JsonReply(
      {{"node", call->node.config().name}, {"entries", json::Value::Raw("[" + newest + "]")}});
}

}  // namespace coterie::door::admin
