#include "door/admin/browser.h"

#include <algorithm>
#include "base/contains.h"
#include "door/admin/console_assets.h"
#include "door/admin/reply.h"
#include "net/http_url.h"
#include "net/resolver.h"

namespace coterie::door::admin {

Status CheckOrigin(const Call& call) {
  if (!RangeContains(call.request.headers, "origin", &net::Headers::value_type::first)) return Ok();
  const std::string_view origin = call.Header("origin");
  const auto url = net::ParseHttpUrl(origin);
  const bool same = url && (call.Header("sec-fetch-site") == "same-origin" ||
                            origin.substr(origin.find("//") + 2) == call.Header("host"));
  if (!same || call.Header(kConsoleHeader).empty())
    return Fail(ErrorCode::kPermissionDenied, "Web pages may not change a cluster.");
  // Another site can point its own name at this address. It then lacks a login, and the
  // certificate.
  if (call.user || url->tls || url->address.host == "localhost" ||
      net::IsIpAddress(url->address.host))
    return Ok();
  return Fail(
      ErrorCode::kPermissionDenied,
      "Without TLS or authentication, open the console by the node's IP address to make changes.");
}

AsyncResponse GetConsoleAsset(Call* call) {
  const std::span<const ConsoleAsset> assets = ConsoleAssets();
  const auto asset = std::ranges::find(assets, call->request.path, &ConsoleAsset::path);
  if (asset == assets.end()) co_return net::HttpResponse{.status = 404, .body = "not found\n"};
  const bool gzip = call->Header("accept-encoding").contains("gzip");
  net::HttpResponse response{.content_type = std::string(asset->type),
                             .body = std::string(gzip ? asset->gzip : asset->plain)};
  response.headers = {{"content-security-policy",
                       "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
                       "connect-src 'self'; "
                       "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                       "require-trusted-types-for 'script'"},
                      {"x-content-type-options", "nosniff"},
                      {"referrer-policy", "same-origin"},
                      {"cache-control", "no-cache"},
                      {"vary", "accept-encoding"}};
  if (gzip) response.headers.emplace_back("content-encoding", "gzip");
  co_return response;
}

AsyncResponse GetSession(Call* call) {
  const access::Rights* const rights = call->rights();
  const placement::ClusterMapPtr map = call->parts.control->map();
  const bool admin = rights == nullptr || rights->administers();
  json::Array keyspaces;
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!admin && !rights->AllowsSome(name)) continue;
    keyspaces.Add({{"name", name},
                   {"replication", ToText(keyspace.promise.replication)},
                   {"partition", ToText(keyspace.promise.partition)},
                   {"read_all", admin || rights->AllowsAll(access::kRead, name)}});
  }
  co_return JsonReply({{"user", json::OrNull(call->user ? call->user->user : "")},
                       {"admin", admin},
                       {"node", call->node.config().name},
                       {"demo", call->node.config().demo},
                       {"keyspaces", keyspaces}});
}

}  // namespace coterie::door::admin
