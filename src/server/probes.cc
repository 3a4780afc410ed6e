#include "server/probes.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "base/conditions.h"
#include "node/node.h"

namespace coterie::server {
namespace {

constexpr std::string_view kProbeListener = "health";
constexpr Duration kQuorumTimeout = 1s;
constexpr net::HttpLimits kProbeLimits{
    .message_bytes_max = 1024, .body_bytes_max = 1024, .door = kProbeListener, .idle_timeout = 5s};

net::HttpResponse NotReady(std::string_view why) {
  return {.status = 503, .body = fmt::format("not ready: {}\n", why)};
}

}  // namespace

// Counted as an operator's connections, so that probes pass while clients are at connections_max.
Probes::Probes(runtime::World& world)
    : world_(world),
      server_(world, kProbeLimits, no_methods_,
              [this](net::HttpRequest request) { return Handle(std::move(request)); }),
      acceptor_(world, kProbeListener, server_, door::Acceptor::From::kOperator) {}

Result<std::unique_ptr<Probes>> Probes::Start(runtime::World& world, const runtime::Address& at) {
  COT_ASSIGN(auto listener, world.network().Listen(at));
  std::unique_ptr<Probes> probes(new Probes(world));
  probes->acceptor_.Serve(std::move(listener));
  return probes;
}

runtime::Task<net::HttpResponse> Probes::Handle(net::HttpRequest request) {
  if (request.path == "/livez") co_return net::HttpResponse{.body = "ok\n"};
  if (request.path != "/readyz") {
    co_return net::HttpResponse{.status = 404, .body = "/livez /readyz\n"};
  }
  if (node_ == nullptr) co_return NotReady("starting or stopping");
  if (const auto* const critical = world_.conditions().critical()) {
    co_return NotReady(InfoOf(critical->first.first).name);
  }
  // Only `main` is checked: one unavailable keyspace must not take every node out of service.
  const Instant deadline = world_.Now() + kQuorumTimeout;
  const Status current = co_await node_->CheckQuorum(deadline);
  if (!current) co_return NotReady("no quorum, or catching up");
  co_return net::HttpResponse{.body = "ok\n"};
}

}  // namespace coterie::server
