// The cluster's OpenID Connect providers, and the mapping of their groups to roles.
#include <fmt/format.h>

#include <utility>

#include "access/oidc.h"
#include "door/admin/cluster_json.h"
#include "door/admin/logins.h"
#include "node/access/oidc_logins.h"

namespace coterie::door::admin {
namespace {

using OidcFields = std::map<std::string, std::string, std::less<>>;

constexpr std::size_t kOidcSettingBytesMax = 2048;
constexpr std::uint64_t kOidcSessionMax = 30ULL * 86'400;

Status CheckServesOidc(const Call& call) {
  if (call.parts.access != nullptr) return Ok();
  return Fail(ErrorCode::kUnimplemented, "This node does not serve /oidc.");
}

std::set<std::string> SplitAtSpaces(std::string_view list) {
  const std::vector<std::string_view> items = text::SplitAtSpaces(list);
  return std::set<std::string>(items.begin(), items.end());
}

Result<access::OidcSettings> ParseOidcSettings(OidcFields fields) {
  for (const auto& [name, value] : fields) {
    if (value.size() > kOidcSettingBytesMax)
      return Bad(fmt::format("'{}' is longer than {} bytes.", name, kOidcSettingBytesMax));
  }
  const auto field = [&](const char* name, const char* absent = "") {
    return fields[name].empty() ? std::string(absent) : fields[name];
  };
  access::OidcSettings settings{.issuer = field("issuer"),
                                .client_id = field("client_id"),
                                .client_secret = field("client_secret"),
                                .audiences = SplitAtSpaces(field("audiences")),
                                .user_claim = field("user_claim", "sub"),
                                .groups_claim = field("groups_claim", "groups"),
                                .scopes = field("scopes", "openid profile email"),
                                .device_client_id = field("device_client_id"),
                                .device_client_secret = field("device_client_secret"),
                                .program_groups_claim = field("program_groups_claim")};
  if (settings.device_client_id.empty() && !settings.device_client_secret.empty())
    return Bad("'device_client_secret' needs 'device_client_id'.");
  if (settings.issuer.empty() || settings.client_id.empty())
    return Bad("'issuer' and 'client_id' are required.");
  COT_TRY(node::ParseProviderUrl(settings.issuer));
  if (settings.issuer.contains('?')) return Bad("The issuer's URL cannot have a query.");
  if (!SplitAtSpaces(settings.scopes).contains("openid")) settings.scopes.insert(0, "openid ");
  const std::optional<std::uint64_t> session_s = text::ParseUnsigned(field("session_s", "0"));
  if (!session_s || *session_s > kOidcSessionMax)
    return Bad(fmt::format("'session_s' must be a number of seconds up to {}.", kOidcSessionMax));
  settings.session_s = static_cast<std::uint32_t>(*session_s);
  return settings;
}

runtime::Task<Status> EnableOidc(Call* call, std::string provider, OidcFields fields) {
  COT_CO_ASSIGN(access::OidcSettings settings, ParseOidcSettings(std::move(fields)));
  const Result<node::OidcMetadataPtr> reached =
      co_await call->parts.access->oidc().provider().Fetch(settings.issuer);
  if (!reached) co_return Bad(reached.error().message);
  const auto store = [&](access::Users& users) {
    return access::SetProvider(users, provider, settings);
  };
  co_return co_await ChangeLogins(call, store, "enable OpenID Connect", settings.issuer);
}

void AddProviderFields(const access::OidcSettings& oidc, json::Object& reply) {
  json::Array groups;
  for (const auto& [group, roles] : oidc.group_roles)
    groups.Add({{"name", group}, {"roles", json::ArrayOf(roles)}});
  reply.Add({{"issuer", oidc.issuer},
             {"client_id", oidc.client_id},
             {"has_client_secret", !oidc.client_secret.empty()},
             {"device_client_id", oidc.device_client_id},
             {"has_device_client_secret", !oidc.device_client_secret.empty()},
             {"audiences", json::ArrayOf(oidc.audiences)},
             {"user_claim", oidc.user_claim},
             {"groups_claim", oidc.groups_claim},
             {"program_groups_claim", oidc.program_groups_claim},
             {"scopes", oidc.scopes},
             {"session_s", oidc.session_s},
             {"groups", groups}});
}

/// The top level describes the default provider.
net::HttpResponse OidcSettingsReply(const access::Users& users) {
  json::Object reply{{"version", users.revision},
                     {"enabled", users.oidc.contains(access::kDefaultProvider)}};
  json::Array named;
  for (const auto& [name, oidc] : users.oidc) {
    if (name == access::kDefaultProvider) {
      AddProviderFields(oidc, reply);
    } else {
      json::Object one{{"name", name}, {"user_prefix", access::ExternalUserName(name, "")}};
      AddProviderFields(oidc, one);
      named.Add(one);
    }
  }
  reply.Add({{"named_providers", named}});
  return JsonReply(reply);
}

}  // namespace

AsyncResponse GetOidcSettings(Call* call) {
  COT_CO_TRY(CheckServesOidc(*call));
  co_return OidcSettingsReply(call->parts.access->users());
}

AsyncResponse ChangeOidcSettings(Call* call) {
  COT_CO_TRY(CheckServesOidc(*call));
  COT_CO_ASSIGN(OidcFields fields, ParseTexts(call->request.body));
  const std::string action = fields["do"];
  std::string provider = fields["provider"];
  if (provider.empty()) provider = access::kDefaultProvider;
  if (action == "enable") {
    COT_CO_TRY(co_await EnableOidc(call, provider, std::move(fields)));
  } else if (action == "disable") {
    const auto remove = [&](access::Users& users) -> Status {
      if (users.oidc.empty()) return Ok();
      COT_TRY(access::CheckProviderExists(users, provider));
      access::RemoveProvider(users, provider);
      return Ok();
    };
    COT_CO_TRY(co_await ChangeLogins(call, remove, "disable OpenID Connect", provider));
  } else if (action == "map" || action == "unmap") {
    const std::string group = fields["group"];
    const std::string role = fields["role"];
    const auto change = [&](access::Users& users) {
      return action == "map" ? MapGroup(users, provider, group, role)
                             : UnmapGroup(users, provider, group, role);
    };
    const std::string audited = action + " group";
    const std::string object =
        fmt::format("{} to role {}", access::ExternalUserName(provider, group), role);
    COT_CO_TRY(co_await ChangeLogins(call, change, audited, object));
  } else {
    co_return Bad("'do' must be enable, disable, map or unmap.");
  }
  co_return OidcSettingsReply(call->parts.access->users());
}

}  // namespace coterie::door::admin
