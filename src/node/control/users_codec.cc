#include "node/control/users_codec.h"

#include <algorithm>
#include <string>
#include <utility>

namespace coterie::node {
namespace {

using access::Grant;
using access::Role;
using access::User;

template <class Holder>
void PutGrants(const std::vector<Grant>& grants, Holder& out) {
  for (const Grant& grant : grants) {
    control::Grant* const to = out.add_grants();
    to->set_keyspace(grant.keyspace);
    to->set_begin(grant.keys.begin);
    to->set_end(grant.keys.end);
    to->set_access(grant.access);
  }
}

template <class Holder>
std::vector<Grant> GrantsIn(const Holder& holder) {
  std::vector<Grant> grants;
  for (const control::Grant& grant : holder.grants()) {
    grants.push_back({grant.keyspace(),
                      {grant.begin(), grant.end()},
                      static_cast<std::uint8_t>(grant.access() & access::kEverything)});
  }
  return grants;
}

/// The default is left out, so that nodes of version 10 see the bytes that they know.
template <class Holder>
void PutSqlRole(const access::SqlRole& sql, Holder& out) {
  if (sql == access::SqlRole()) return;
  control::SqlRole* const to = out.mutable_sql();
  to->set_id(sql.id);
  to->set_attributes(sql.attributes);
  to->mutable_member_of()->Add(sql.member_of.begin(), sql.member_of.end());
  to->mutable_admin_of()->Add(sql.admin_of.begin(), sql.admin_of.end());
  to->set_valid_until_s(sql.valid_until_s);
}

access::SqlRole FromProto(const control::SqlRole& from) {
  return {.id = from.id(),
          .attributes = from.attributes(),
          .member_of = {from.member_of().begin(), from.member_of().end()},
          .admin_of = {from.admin_of().begin(), from.admin_of().end()},
          .valid_until_s = from.valid_until_s()};
}

void ToProto(const std::string& keyspace, const std::string& record, control::SqlDatabase* out) {
  out->set_keyspace(keyspace);
  out->set_record(record);
}

void ToProto(const access::QuotaEntity& entity, const access::ClientQuota& quota,
             control::ClientQuota* out) {
  out->set_user(entity.user);
  out->set_client_id(entity.client_id);
  out->set_produce_bytes(quota.produce_bytes);
  out->set_fetch_bytes(quota.fetch_bytes);
}

template <class Holder>
void MergeQuotas(const Holder& from, access::ClientQuotas& quotas) {
  for (const control::ClientQuota& one : from.quotas())
    quotas[{one.user(), one.client_id()}] = {one.produce_bytes(), one.fetch_bytes()};
  std::erase_if(quotas, [](const auto& one) { return one.second == access::ClientQuota(); });
}

void PutLogins(const User& user, control::User& out) {
  for (const access::StoredAccessKey& key : user.access_keys) {
    control::AccessKey* const to = out.add_access_keys();
    to->set_id(key.id);
    to->set_secret(key.secret);
    to->set_created_s(key.created_s);
    to->set_until_s(key.until_s);
  }
  out.set_derived_key_until_s(user.derived_key_until_s);
  for (const auto& [id, until_s] : user.revoked_tokens) {
    control::RevokedToken* const to = out.add_revoked_tokens();
    to->set_id(id);
    to->set_until_s(until_s);
  }
  if (!user.is_external()) return;
  control::ExternalAccount* const to = out.mutable_external();
  to->set_issuer(user.external.issuer);
  to->set_subject(user.external.subject);
  for (const std::string& group : user.external.groups) to->add_groups(group);
  for (const std::string& role : user.external.roles) to->add_roles(role);
  to->set_issued_s(user.external.issued_s);
}

void GetLogins(const control::User& from, User& user) {
  for (const control::AccessKey& key : from.access_keys())
    user.access_keys.push_back({key.id(), key.secret(), key.created_s(), key.until_s()});
  user.derived_key_until_s = from.derived_key_until_s();
  for (const control::RevokedToken& token : from.revoked_tokens())
    user.revoked_tokens[token.id()] = token.until_s();
  const control::ExternalAccount& account = from.external();
  user.external = {.issuer = account.issuer(),
                   .subject = account.subject(),
                   .groups = {account.groups().begin(), account.groups().end()},
                   .roles = {account.roles().begin(), account.roles().end()},
                   .issued_s = account.issued_s()};
}

void PutProvider(const access::OidcSettings& oidc, control::OidcSettings* to) {
  to->set_issuer(oidc.issuer);
  to->set_client_id(oidc.client_id);
  to->set_client_secret(oidc.client_secret);
  for (const std::string& audience : oidc.audiences) to->add_audiences(audience);
  to->set_user_claim(oidc.user_claim);
  to->set_groups_claim(oidc.groups_claim);
  to->set_scopes(oidc.scopes);
  to->set_session_s(oidc.session_s);
  to->set_device_client_id(oidc.device_client_id);
  to->set_device_client_secret(oidc.device_client_secret);
  to->set_program_groups_claim(oidc.program_groups_claim);
  for (const auto& [group, roles] : oidc.group_roles) {
    control::GroupRoles* const mapping = to->add_group_roles();
    mapping->set_name(group);
    for (const std::string& role : roles) mapping->add_roles(role);
  }
}

access::OidcSettings FromProto(const control::OidcSettings& from) {
  access::OidcSettings oidc{.issuer = from.issuer(),
                            .client_id = from.client_id(),
                            .client_secret = from.client_secret(),
                            .audiences = {from.audiences().begin(), from.audiences().end()},
                            .user_claim = from.user_claim(),
                            .groups_claim = from.groups_claim(),
                            .scopes = from.scopes(),
                            .session_s = from.session_s(),
                            .device_client_id = from.device_client_id(),
                            .device_client_secret = from.device_client_secret(),
                            .program_groups_claim = from.program_groups_claim()};
  for (const control::GroupRoles& mapping : from.group_roles())
    oidc.group_roles[mapping.name()].insert(mapping.roles().begin(), mapping.roles().end());
  return oidc;
}

template <class Holder>
void PutOidc(const access::OidcProviders& providers, Holder& out) {
  for (const auto& [name, oidc] : providers) {
    const bool named = name != access::kDefaultProvider;
    control::OidcSettings* const to = named ? out.add_named_oidc() : out.mutable_oidc();
    if (named) to->set_name(name);
    PutProvider(oidc, to);
  }
}

template <class Holder>
access::OidcProviders ProvidersIn(const Holder& from) {
  access::OidcProviders providers;
  if (!from.oidc().issuer().empty())
    providers.emplace(access::kDefaultProvider, FromProto(from.oidc()));
  for (const control::OidcSettings& one : from.named_oidc())
    providers.emplace(one.name(), FromProto(one));
  return providers;
}

void ToProto(const std::string& name, const User& user, control::User* out) {
  out->set_name(name);
  for (const std::string& role : user.roles) out->add_roles(role);
  PutGrants(user.grants, *out);
  out->set_salt(user.password.salt);
  out->set_iterations(user.password.iterations);
  for (const access::Password::Keys& keys : user.password.keys) {
    out->add_stored_keys(keys.stored);
    out->add_server_keys(keys.server);
  }
  out->set_disabled(user.disabled);
  out->set_any_password(user.any_password);
  out->set_since(user.since);
  out->set_redis_rules(user.redis_rules);
  out->set_access_key_mask(user.access_key_mask);
  out->set_connections_max(user.connections_max);
  out->set_requests_per_second(user.requests_per_second);
  PutSqlRole(user.sql, *out);
  out->set_widened_ms(user.widened_ms);
  out->set_has_new_name(!user.has_old_name);
  PutLogins(user, *out);
}

User FromProto(const control::User& from) {
  User user;
  user.roles.insert(from.roles().begin(), from.roles().end());
  user.grants = GrantsIn(from);
  user.password.salt = from.salt();
  user.password.iterations = from.iterations();
  const int keys = std::min(from.stored_keys_size(), from.server_keys_size());
  for (int i = 0; i < keys; ++i) {
    user.password.keys.push_back({from.stored_keys(i), from.server_keys(i)});
  }
  user.disabled = from.disabled();
  user.any_password = from.any_password();
  user.since = from.since();
  user.redis_rules = from.redis_rules();
  user.access_key_mask = from.access_key_mask();
  user.connections_max = from.connections_max();
  user.requests_per_second = from.requests_per_second();
  user.sql = FromProto(from.sql());
  user.widened_ms = from.widened_ms();
  user.has_old_name = !from.has_new_name();
  GetLogins(from, user);
  return user;
}

Role FromProto(const control::Role& from) {
  return {.grants = GrantsIn(from), .sql = FromProto(from.sql()), .widened_ms = from.widened_ms()};
}

void ToProto(const std::string& name, const Role& role, control::Role* out) {
  out->set_name(name);
  PutGrants(role.grants, *out);
  PutSqlRole(role.sql, *out);
  out->set_widened_ms(role.widened_ms);
}

/// Calls `put` for what `next` has anew or otherwise, `remove` for what it has no more.
template <class Map, class Put, class Remove>
void Compare(const Map& from, const Map& next, Put put, Remove remove) {
  for (const auto& [name, value] : next) {
    const auto before = from.find(name);
    if (before == from.end() || before->second != value) put(name, value);
  }
  for (const auto& [name, value] : from) {
    if (!next.contains(name)) remove(name);
  }
}

}  // namespace

void ToProto(const access::Users& users, control::Users* out) {
  out->set_revision(users.revision);
  out->set_enabled(users.enabled);
  out->set_secret(users.secret);
  out->set_kept_s(users.kept_s);
  out->set_closed_metrics(users.closed_metrics);
  PutOidc(users.oidc, *out);
  for (const auto& [entity, quota] : users.quotas) ToProto(entity, quota, out->add_quotas());
  for (const auto& [name, user] : users.users) ToProto(name, user, out->add_users());
  for (const auto& [name, role] : users.roles) ToProto(name, role, out->add_roles());
  for (const auto& [name, record] : users.databases) ToProto(name, record, out->add_databases());
}

access::Users FromProto(const control::Users& from) {
  access::Users users;
  users.revision = from.revision();
  users.enabled = from.enabled();
  users.secret = from.secret();
  users.kept_s = from.kept_s();
  users.closed_metrics = from.closed_metrics();
  users.oidc = ProvidersIn(from);
  MergeQuotas(from, users.quotas);
  for (const control::User& user : from.users()) users.users[user.name()] = FromProto(user);
  for (const control::Role& role : from.roles()) users.roles[role.name()] = FromProto(role);
  for (const control::SqlDatabase& one : from.databases())
    users.databases[one.keyspace()] = one.record();
  return users;
}

void ToProto(const access::Users& from, const access::Users& next, control::ChangeUsers* out) {
  out->set_from_revision(from.revision);
  out->set_enabled(next.enabled);
  out->set_secret(next.secret);
  out->set_kept_s(next.kept_s);
  out->set_closed_metrics(next.closed_metrics);
  PutOidc(next.oidc, *out);
  Compare(
      from.quotas, next.quotas,
      [&](const auto& entity, const auto& quota) { ToProto(entity, quota, out->add_quotas()); },
      [&](const auto& entity) { ToProto(entity, {}, out->add_quotas()); });
  Compare(
      from.users, next.users,
      [&](const auto& name, const User& user) { ToProto(name, user, out->add_put_users()); },
      [&](const auto& name) { out->add_remove_users(name); });
  Compare(
      from.roles, next.roles,
      [&](const auto& name, const Role& role) { ToProto(name, role, out->add_put_roles()); },
      [&](const auto& name) { out->add_remove_roles(name); });
  Compare(
      from.databases, next.databases,
      [&](const auto& name, const auto& record) { ToProto(name, record, out->add_databases()); },
      [&](const auto& name) { out->add_databases()->set_keyspace(name); });
}

access::Users UsersAfter(const access::Users& from, const control::ChangeUsers& change) {
  access::Users next = from;
  ++next.revision;
  next.enabled = change.enabled();
  next.secret = change.secret();
  next.kept_s = change.kept_s();
  next.closed_metrics = change.closed_metrics();
  next.oidc = ProvidersIn(change);
  MergeQuotas(change, next.quotas);
  for (const std::string& name : change.remove_users()) next.users.erase(name);
  for (const std::string& name : change.remove_roles()) next.roles.erase(name);
  for (const control::User& user : change.put_users()) next.users[user.name()] = FromProto(user);
  for (const control::Role& role : change.put_roles()) next.roles[role.name()] = FromProto(role);
  for (const control::SqlDatabase& one : change.databases()) {
    if (one.record().empty()) {
      next.databases.erase(one.keyspace());
    } else {
      next.databases[one.keyspace()] = one.record();
    }
  }
  return next;
}

}  // namespace coterie::node
