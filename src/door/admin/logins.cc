// Interactive logins through the OpenID Connect provider, and logout. The node talks to the
// provider, so that the client secret stays in the cluster. It keeps nothing between the steps of a
// login, so any node can serve each.
#include "door/admin/logins.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/oidc.h"
#include "base/text.h"
#include "door/admin/cluster_json.h"
#include "node/access/oidc_logins.h"
#include "security/base64.h"
#include "security/signing.h"

namespace coterie::door::admin {
namespace {

using security::ProviderFields;

/// Begins a device code that carries its PKCE verifier: the prefix, the verifier, a dot, the code.
constexpr std::string_view kPkceCodePrefix = "coterie-pkce.";

/// What every step needs. It is a copy, since the settings may change while the step waits.
struct OidcFlow {
  Call* call;
  access::OidcSettings settings;
  node::OidcClient client;
  node::OidcMetadataPtr metadata;
};

std::string RandomUrlText() { return security::ToBase64Url(security::RandomBytes(32)); }

std::unexpected<Error> ProviderRefusal(ProviderFields& response) {
  const std::string& detail = response["error_description"];
  return Fail(ErrorCode::kPermissionDenied,
              fmt::format("The OpenID Connect provider refused the login: {:.100}{}{:.400}",
                          response["error"], detail.empty() ? "" : ": ", detail));
}

runtime::Task<Result<ProviderFields>> PostToProvider(const OidcFlow* flow, std::string endpoint,
                                                     node::FormFields form) {
  return flow->call->parts.access->oidc().provider().Post(flow->metadata, std::move(endpoint),
                                                          std::move(form), flow->client);
}

runtime::Task<Result<node::Identity>> LogInWithToken(Call* call, std::string token,
                                                     node::OidcLogins::Options options) {
  return call->parts.access->oidc().LogIn(std::move(token), {"admin", call->request.client},
                                          std::move(options));
}

/// Exchanges the ID token in a provider's response for a token of the cluster.
AsyncResponse BeginOidcSession(const OidcFlow* flow, ProviderFields response, std::string nonce) {
  if (response.contains("error")) co_return ProviderRefusal(response);
  if (!security::LooksLikeJwt(response["id_token"]))
    co_return Fail(ErrorCode::kPermissionDenied, "The provider returned no ID token.");
  const node::OidcLogins::Options options{.nonce = std::move(nonce),
                                          .issuer = flow->settings.issuer,
                                          .access_token = response["access_token"]};
  COT_CO_ASSIGN(const node::Identity identity,
                co_await LogInWithToken(flow->call, response["id_token"], options));
  node::AccessControl& control = *flow->call->parts.access;
  const std::int64_t now_s = control.DateSeconds();
  const std::int64_t until_s =
      flow->settings.session_s == 0 ? identity.token_until_s : now_s + flow->settings.session_s;
  // A Duration cannot hold centuries.
  const std::chrono::seconds life(std::min<std::int64_t>(until_s - now_s, 366LL * 86'400));
  co_return JsonReply({{"token", control.MakeToken(identity, life)},
                       {"user", identity.user},
                       {"until_s", now_s + life.count()}});
}

/// The first step of the authorization code flow with PKCE [RFC 7636 §4]. The challenge is
/// computed here because browsers offer no SHA-256 to pages without TLS.
Result<net::HttpResponse> BeginCodeFlow(const OidcFlow& flow, const std::string& redirect_uri) {
  const std::string& endpoint = flow.metadata->authorization_endpoint;
  if (redirect_uri.empty()) return Bad("'redirect_uri' is required.");
  if (endpoint.empty()) return Bad("The provider has no authorization endpoint.");
  COT_TRY(node::ParseProviderUrl(endpoint));
  const std::string state = RandomUrlText();
  const std::string nonce = RandomUrlText();
  const std::string verifier = RandomUrlText();
  const std::string query =
      node::EncodeForm({{"response_type", "code"},
                        {"client_id", flow.client.id},
                        {"redirect_uri", redirect_uri},
                        {"scope", flow.settings.scopes},
                        {"state", state},
                        {"nonce", nonce},
                        {"code_challenge", security::ToBase64Url(security::HashOf(verifier))},
                        {"code_challenge_method", "S256"}});
  return JsonReply({{"url", endpoint + (endpoint.contains('?') ? "&" : "?") + query},
                    {"issuer", flow.settings.issuer},
                    {"state", state},
                    {"nonce", nonce},
                    {"verifier", verifier}});
}

AsyncResponse FinishCodeFlow(const OidcFlow* flow, ProviderFields fields) {
  for (const char* name : {"code", "verifier", "nonce", "redirect_uri"}) {
    if (fields[name].empty()) co_return Bad(fmt::format("'{}' is required.", name));
  }
  node::FormFields form = {{"grant_type", "authorization_code"},
                           {"code", fields["code"]},
                           {"code_verifier", fields["verifier"]},
                           {"redirect_uri", fields["redirect_uri"]}};
  COT_CO_ASSIGN(ProviderFields response,
                co_await PostToProvider(flow, flow->metadata->token_endpoint, std::move(form)));
  co_return co_await BeginOidcSession(flow, std::move(response), fields["nonce"]);
}

/// [RFC 8628 §3.1]
AsyncResponse BeginDeviceFlow(const OidcFlow* flow) {
  const std::string& endpoint = flow->metadata->device_endpoint;
  if (endpoint.empty())
    co_return Bad("The provider has no device flow; use `coterie login --token-file` instead.");
  node::FormFields form = {{"scope", flow->settings.scopes}};
  COT_CO_ASSIGN(ProviderFields response, co_await PostToProvider(flow, endpoint, form));
  // The standard has no PKCE in this flow, but a Keycloak client that requires it does so here too.
  std::string code_prefix;
  if (response.contains("error")) {
    const std::string verifier = RandomUrlText();
    form.emplace_back("code_challenge", security::ToBase64Url(security::HashOf(verifier)));
    form.emplace_back("code_challenge_method", "S256");
    COT_CO_ASSIGN(response, co_await PostToProvider(flow, endpoint, std::move(form)));
    code_prefix = fmt::format("{}{}.", kPkceCodePrefix, verifier);
  }
  if (response.contains("error")) co_return ProviderRefusal(response);
  std::string url = response["verification_uri_complete"];
  if (url.empty()) url = response["verification_uri"];
  if (url.empty()) url = response["verification_url"];  // Google's spelling
  co_return JsonReply({{"device_code", code_prefix + response["device_code"]},
                       {"user_code", response["user_code"]},
                       {"url", url},
                       {"interval_s", text::ParseUnsigned(response["interval"]).value_or(5)},
                       {"valid_for_s", text::ParseUnsigned(response["expires_in"]).value_or(600)}});
}

/// [RFC 8628 §3.4]
AsyncResponse PollDeviceFlow(const OidcFlow* flow, std::string device_code) {
  if (device_code.empty()) co_return Bad("'device_code' is required.");
  node::FormFields form;
  form.emplace_back("grant_type", "urn:ietf:params:oauth:grant-type:device_code");
  std::string_view code = device_code;
  if (code.starts_with(kPkceCodePrefix)) {
    code.remove_prefix(kPkceCodePrefix.size());
    form.emplace_back("code_verifier", text::Cut(code, '.'));
  }
  form.emplace_back("device_code", code);
  COT_CO_ASSIGN(ProviderFields response,
                co_await PostToProvider(flow, flow->metadata->token_endpoint, std::move(form)));
  const auto error = response.find("error");
  if (error != response.end() &&
      (error->second == "authorization_pending" || error->second == "slow_down"))
    co_return JsonReply({{"pending", true}, {"slow_down", error->second == "slow_down"}});
  co_return co_await BeginOidcSession(flow, std::move(response), "");
}

bool OffersOidcLogin(const Call& call) {
  const node::AccessControl* const control = call.parts.access;
  return control != nullptr && control->on() && !control->users().oidc.empty();
}

/// Without its metadata. An empty `provider` is the only one, or else the default one.
Result<OidcFlow> ChooseFlow(Call* call, std::string_view provider, bool device) {
  const access::Users& users = call->parts.access->users();
  if (provider.empty() && users.oidc.size() == 1) provider = users.oidc.begin()->first;
  if (provider.empty()) provider = access::kDefaultProvider;
  COT_TRY(access::CheckProviderExists(users, provider));
  const access::OidcSettings& oidc = users.oidc.find(provider)->second;
  OidcFlow flow{.call = call,
                .settings = oidc,
                .client = {oidc.client_id, oidc.client_secret},
                .metadata = nullptr};
  if (device && !oidc.device_client_id.empty())
    flow.client = {oidc.device_client_id, oidc.device_client_secret};
  return flow;
}

}  // namespace

runtime::Task<Status> ChangeLogins(Call* call, node::AccessControl::CheckedEdit edit,
                                   std::string_view action, std::string_view object) {
  COT_CO_TRY(
      co_await call->parts.access->TryChange(std::move(edit), call->deadline, call->author()));
  call->parts.access->audit().Note({.door = "admin",
                                    .client = call->request.client,
                                    .user = call->user ? std::string_view(call->user->user) : "",
                                    .action = action,
                                    .object = object});
  co_return Ok();
}

AsyncResponse GetOidcLogin(Call* call) {
  const bool enabled = OffersOidcLogin(*call);
  json::Array providers;
  if (enabled) {
    for (const auto& [name, oidc] : call->parts.access->users().oidc) providers.Add(name);
  }
  co_return JsonReply({{"enabled", enabled}, {"providers", providers}});
}

AsyncResponse ContinueOidcLogin(Call* call) {
  if (!OffersOidcLogin(*call)) {
    co_return Fail(ErrorCode::kUnimplemented,
                   "This login needs `coterie auth enable` and `coterie auth oidc enable`.");
  }
  COT_CO_ASSIGN(ProviderFields fields, ParseTexts(call->request.body));
  const std::string step = fields["do"];
  if (step == "token") {
    const node::OidcLogins::Options options;
    COT_CO_ASSIGN(const node::Identity identity,
                  co_await LogInWithToken(call, fields["token"], options));
    co_return JsonReply(
        {{"token", fields["token"]}, {"user", identity.user}, {"until_s", identity.token_until_s}});
  }
  if (step != "authorize" && step != "code" && step != "device" && step != "poll")
    co_return Bad("'do' must be authorize, code, device, poll or token.");
  COT_CO_ASSIGN(OidcFlow flow,
                ChooseFlow(call, fields["provider"], step == "device" || step == "poll"));
  COT_CO_ASSIGN(flow.metadata,
                co_await call->parts.access->oidc().provider().Metadata(flow.settings.issuer));
  if (step == "authorize") co_return BeginCodeFlow(flow, fields["redirect_uri"]);
  if (step == "code") co_return co_await FinishCodeFlow(&flow, std::move(fields));
  if (step == "device") co_return co_await BeginDeviceFlow(&flow);
  co_return co_await PollDeviceFlow(&flow, fields["device_code"]);
}

AsyncResponse LogOut(Call* call) {
  if (!call->user) co_return Fail(ErrorCode::kUnimplemented, "Authentication is disabled.");
  // A forwarded request has a token of the node that forwarded it.
  if (!call->Header("coterie-forwarded").empty())
    co_return Bad("A logout cannot be forwarded to another node.");
  COT_CO_TRY(co_await call->parts.access->LogOut(*call->user, call->deadline));
  co_return JsonReply({{"version", call->parts.access->users().revision}});
}

}  // namespace coterie::door::admin
