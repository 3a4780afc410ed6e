#include "server/probes.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "base/conditions.h"
#include "net/http_exchange.h"
#include "node/node.h"
#include "server/server.h"

namespace coterie::server {
namespace {

constexpr std::string_view kProbeListener = "health";
constexpr Duration kQuorumTimeout = 1s;
/// One check can miss a leader that is slow to respond, or that is being elected.
constexpr int kCaughtUpChecks = 3;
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
  Server* const server = node_;
  if (world_.conditions().Holds(ConditionKind::kOldFormat))
    co_return NotReady(InfoOf(ConditionKind::kOldFormat).name);
  if (server == nullptr) co_return NotReady("starting or stopping");
  for (const auto& [key, condition] : world_.conditions().all()) {
    const ConditionInfo& info = InfoOf(key.first);
    // Replicas fill up together, and clients must still reach them to read and to delete.
    if (info.severity == Severity::kCritical && info.kind != ConditionKind::kDiskFull)
      co_return NotReady(info.name);
  }
  // Only `main` is checked: one unavailable keyspace must not take every node out of service.
  const Instant deadline = world_.Now() + kQuorumTimeout;
  const Status current = co_await server->node().CheckQuorum(deadline);
  if (!current) co_return NotReady("no quorum, or catching up");
  // This holds back a rolling update. Later lag must not take the node out of service, and with a
  // full disk it may never catch up.
  if (caught_up_checks_ < kCaughtUpChecks && net::ParseQuery(request.query)["caught_up"] == "1" &&
      !world_.conditions().Holds(ConditionKind::kDiskFull)) {
    const bool caught_up = co_await server->HasCaughtUp();
    caught_up_checks_ = caught_up ? caught_up_checks_ + 1 : 0;
    if (!caught_up) co_return NotReady("catching up");
  }
  co_return net::HttpResponse{.body = "ok\n"};
}

}  // namespace coterie::server
