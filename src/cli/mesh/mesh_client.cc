#include "cli/mesh/mesh_client.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "base/text.h"
#include "client/process.h"
#include "json/writer.h"

namespace coterie::cli {

Result<MeshClient> MeshClient::Connect(const ClusterChoice& choice) {
  COT_ASSIGN(const std::vector<NodeView> found, FindNodesWithRetry(choice, 2s));
  MeshClient client;
  for (const bool responds : {true, false}) {
    for (const NodeView& node : found) {
      if (node.report.has_value() == responds) client.nodes_.push_back(node.admin);
    }
  }
  for (const NodeView& node : found) {
    if (node.report) client.AddXdsAddress(node.report->doors);
  }
  return client;
}

Result<Json> MeshClient::Send(AdminRequest request) {
  Result<Json> response = Fail(ErrorCode::kConnectFailed, "No node responds.");
  for (std::size_t tried = 0; tried < nodes_.size(); ++tried) {
    request.node = nodes_.front();
    response = std::move(CallAdmin({request}, timeout_).front());
    if (response) break;
    const ErrorCode code = response.error().code;
    // A login is prolonged only by the node that sees it in use.
    if (code == ErrorCode::kPermissionDenied) LogInAgain();
    const bool unknown = response.error().outcome == Outcome::kUnknown;
    if (!unknown && code != ErrorCode::kConnectFailed && code != ErrorCode::kNoLeader &&
        code != ErrorCode::kTimedOut)
      break;
    std::ranges::rotate(nodes_, nodes_.begin() + 1);
    if (unknown && request.method != "GET") break;
  }
  return response;
}

Result<Json> MeshClient::Call(const std::string& method, const std::string& target,
                              const Json& body) {
  std::string_view query = target;
  const std::string path(text::Cut(query, '?'));
  return Send({{}, method, "/mesh" + path, std::string(query), body.IsNull() ? "" : body.ToText()});
}

Status MeshClient::AwaitProxies(const std::string& service, std::int64_t index, Duration timeout) {
  const Instant start = MonotonicNow();
  for (;; SleepFor(100ms)) {
    COT_ASSIGN(const Json status, Call("GET", "/proxies?service=" + text::PercentEncode(service)));
    if (status["acknowledged"].IsNull() || status["acknowledged"].Int() >= index) {
      for (const Json& node : status["unreachable"].items())
        fmt::print(stderr, "warning: node {} did not respond, so its proxies were not checked.\n",
                   node.Text());
      return Ok();
    }
    // A rejection may be of the version that this change corrects, so it gets time to clear.
    for (const Json& proxy : status["proxies"].items()) {
      if (proxy["acknowledged"].Int() >= index) continue;
      if (proxy["rejection"].IsNull() || MonotonicNow() < start + std::min<Duration>(timeout, 3s))
        continue;
      return FailUnknown(
          ErrorCode::kInvalidConfig,
          fmt::format(
              "The change is stored, but proxy {} rejects its configuration or is refused: {}.",
              proxy["id"].ToText(), proxy["rejection"].ToText()));
    }
    if (MonotonicNow() >= start + timeout)
      return FailUnknown(ErrorCode::kTimedOut,
                         "The change is stored, but not all proxies have acknowledged it; see "
                         "`coterie mesh status`.");
  }
}

Status MeshClient::CheckComplete(const std::string& service) {
  COT_ASSIGN(const Json status, Call("GET", "/proxies?service=" + text::PercentEncode(service)));
  if (status["incomplete"].Int() == 0) return Ok();
  return FailUnknown(ErrorCode::kInvalidConfig,
                     fmt::format("The change is stored, but not all proxies may read '{}' and the "
                                 "services that it routes to; see `coterie mesh status`.",
                                 service));
}

void MeshClient::AddXdsAddress(const DoorsReport& listeners) {
  for (const auto& [protocol, address] : listeners) {
    if (protocol == "xds") xds_.insert(address);
  }
}

// The cluster map adds the nodes that are down. It is not enough alone, because a node enters its
// listeners there a moment after it starts to serve.
Result<std::vector<runtime::Address>> MeshClient::XdsAddresses() {
  COT_ASSIGN(const Json map, Send({{}, "GET", "/nodes"}));
  for (const Json& node : map["nodes"].items()) AddXdsAddress(ParseDoors(node));
  std::vector<runtime::Address> addresses;
  for (const std::string& address : xds_) {
    COT_ASSIGN(addresses.emplace_back(), runtime::ParseAddress(address));
  }
  if (addresses.empty())
    return Fail(ErrorCode::kInvalidConfig, "No node serves xDS; set xds_listen.");
  std::ranges::rotate(addresses, addresses.begin() + (MonotonicNow().time_since_epoch() / 1us %
                                                      std::ssize(addresses)));
  return addresses;
}

Result<std::string> MeshClient::CreateToken() {
  const Result<Json> created =
      Send({{},
            "POST",
            "/token",
            "",
            json::Object{{"valid_for_s", std::to_string(366 * 86'400)}}.text()});
  if (created) return (*created)["token"].Text();
  if (created.error().code == ErrorCode::kUnimplemented) return "";
  return std::unexpected(created.error());
}

std::string InstancePath(const std::string& service, const std::string& id) {
  return fmt::format("/services/{}/{}", text::PercentEncode(service), text::PercentEncode(id));
}

Json RegistrationOf(const std::string& service, const runtime::Address& address,
                    const InstanceOptions& instance) {
  Json tags = Json::Array();
  for (const std::string& tag : instance.tags) tags.Push(tag);
  Json meta = Json::Object();
  if (!instance.site.empty()) meta.Set("site", instance.site);
  if (instance.mtls) meta.Set("mtls", "true");
  return Json::Object()
      .Set("ID", instance.id.empty() ? service + '@' + ToText(address) : instance.id)
      .Set("Name", service)
      .Set("Address", address.host)
      .Set("Port", address.port)
      .Set("Tags", tags)
      .Set("Meta", meta)
      .Set("Weights", Json::Object().Set("Passing", instance.weight).Set("Warning", 1));
}

}  // namespace coterie::cli
