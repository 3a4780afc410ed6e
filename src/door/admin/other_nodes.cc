#include "door/admin/other_nodes.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "door/admin/browser.h"
#include "net/http_call.h"

namespace coterie::door::admin {
namespace {

constexpr char kForwardedHeader[] = "coterie-forwarded";
constexpr std::size_t kForwardedResponseBytesMax = 16u << 20;

}  // namespace

AsyncResponse CallOtherNode(const Call* call, std::string name, net::HttpRequest request,
                            Duration timeout) {
  runtime::World& world = call->node.world();
  const Instant deadline = world.Now() + timeout;
  const placement::ClusterMapPtr map = call->parts.control->map();
  const auto node =
      std::ranges::find(map->nodes, name, [](const auto& one) { return one.second.name; });
  if (node == map->nodes.end() || !node->second.addresses.contains("admin"))
    co_return Fail(ErrorCode::kNoNode, name);
  COT_CO_ASSIGN(runtime::Address address,
                runtime::ParseAddress(node->second.addresses.at("admin")));
  if (call->state.resolver == nullptr)
    call->state.resolver = std::make_shared<net::Resolver>(world);
  COT_CO_ASSIGN(const auto hosts, co_await call->state.resolver->Resolve(address.host, deadline));
  address.host = hosts.front();
  // There is always a token, so that the node's certificate is never taken for the user.
  const std::string token = call->user ? call->parts.access->MakeToken(*call->user, 60s) : "none";
  request.headers = {
      {"authorization", "Bearer " + token}, {kNodeHeader, name}, {kForwardedHeader, "1"}};
  COT_CO_ASSIGN(
      net::HttpAnswer answer,
      co_await net::AskHttp(world, std::move(address), std::move(request), deadline,
                            call->node.config().credentials.get(), kForwardedResponseBytesMax));
  net::HttpResponse response{.status = answer.status, .body = std::move(answer.body)};
  if (response.body.starts_with('{')) response.content_type = "application/json";
  co_return response;
}

AsyncResponse ForwardToNode(Call* call) {
  COT_CO_TRY(CheckOrigin(*call));
  const std::string name(call->Header(kNodeHeader));
  if (!call->Header(kForwardedHeader).empty())
    co_return Fail(ErrorCode::kConnectFailed,
                   fmt::format("The admin address of node '{}' leads to another node.", name));
  // HTTP/2 lets through what would end the request line of HTTP/1.1.
  if (std::ranges::any_of(call->request.method + call->request.path + call->request.query,
                          [](char c) { return c <= ' '; }))
    co_return Fail(ErrorCode::kInvalidArgument, "The path must be percent-encoded.");
  co_return co_await CallOtherNode(call, name, call->request,
                                   call->node.config().request_timeout + 1s);
}

}  // namespace coterie::door::admin
