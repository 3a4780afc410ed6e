#include "door/etcd/etcd_door.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "door/common/host.h"
#include "door/common/spread_http.h"
#include "door/etcd/forwarded_calls.h"
#include "door/etcd/forwarder.h"
#include "door/etcd/guard.h"
#include "door/etcd/services.h"
#include "node/control/control.h"
#include "node/control/expected.h"
#include "node/host/failure_detector.h"
#include "node/kind/lanes.h"
#include "node/node.h"
#include "node/settings/live_settings.h"

namespace coterie::door::etcd {

namespace {
constexpr std::string_view kName = "etcd";
// What a call may be larger than the write in it, as etcd's.
constexpr std::size_t kMessageOverhead = 512u << 10;

net::GrpcMethods MethodsOf(Shared& shared) {
  net::GrpcMethods methods;
  RegisterRange(shared, methods);
  RegisterKv(shared, methods);
  RegisterWatch(shared, methods);
  RegisterLease(shared, methods);
  RegisterCluster(shared, methods);
  RegisterMaintenance(shared, methods);
  RegisterSnapshot(shared, methods);
  RegisterAuth(shared, methods);
  RegisterHealth(shared, methods);
  RegisterLock(shared, methods);
  RegisterElection(shared, methods);
  return methods;
}
}  // namespace

struct EtcdDoor::Services {
  Services(node::KvClient keyspace, EtcdDoorOptions options)
      : shared(std::move(keyspace), std::move(options)),
        methods(MethodsOf(shared)),
        guarded(Guarded(shared, methods)),
        served(shared.options.forwarder == nullptr
                   ? guarded
                   : shared.options.forwarder->Wrap(guarded, shared.options.strangers)),
        pages(Guarded(shared, HealthPages(shared))),
        server(shared.keyspace.world(),
               {.message_bytes_max = shared.options.request_bytes_max + kMessageOverhead,
                .body_bytes_max = 2 * (shared.options.request_bytes_max + kMessageOverhead),
                .door = kName,
                .consumer = runtime::MemoryConsumer::kEtcd,
                .overloaded_http = GatewayOverloaded,
                .overloaded_grpc = StatusOf},
               served, pages),
        acceptor(shared.keyspace.world(), kName, server) {
    shared.methods = &methods;
    shared.served = &served;
    if (shared.options.forwarder != nullptr) {
      forwarded.emplace(shared.options.forwarder->host(), guarded, server.limits(), acceptor);
    }
  }
  Shared shared;
  const net::GrpcMethods methods;
  const net::GrpcMethods guarded;
  const net::GrpcMethods served;
  const net::HttpHandler pages;
  net::HttpServer server;
  Acceptor acceptor;  // these last: their connections use everything above
  std::optional<ForwardedCalls> forwarded;
};

EtcdDoor::EtcdDoor(node::KvClient keyspace, EtcdDoorOptions options)
    : services_(std::make_unique<Services>(std::move(keyspace), std::move(options))) {}
EtcdDoor::~EtcdDoor() = default;

Acceptor& EtcdDoor::acceptor() { return services_->acceptor; }
const net::HttpServer& EtcdDoor::server() const { return services_->server; }
void EtcdDoor::SetTimes(Duration request_timeout, Duration watch_progress_interval) {
  services_->shared.options.request_timeout = request_timeout;
  services_->shared.options.watch_progress_interval = watch_progress_interval;
}
const net::GrpcMethods& EtcdDoor::methods() const { return services_->served; }
const net::HttpHandler& EtcdDoor::pages() const { return services_->pages; }

namespace {
/// A machine that answers is drained: nothing that it alone has is lost. One that is dead is
/// forgotten.
runtime::Task<Status> RemoveMember(const Host* host, NodeId node, Instant deadline) {
  const std::vector<node::NodeHealth> view = host->detector.view();
  const bool dead = std::ranges::any_of(view, [&](const node::NodeHealth& one) {
    return one.node == node && one.health == node::Health::kDead;
  });
  if (dead) {
    Status spared = co_await host->check_removal(node, deadline);
    // As kTooFewNodes it would become etcd's text about a quorum, without the reason.
    if (!spared && spared.error().code == ErrorCode::kTooFewNodes)
      spared.error().code = ErrorCode::kPromiseContradiction;
    if (!spared) co_return spared;
  }
  auto change =
      dead ? host->control.RemoveNode(node, deadline) : host->control.DrainNode(node, deadline);
  Status changed = co_await std::move(change);
  co_return changed;
}
}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  EtcdDoorOptions options;
  options.request_bytes_max = host.config.request_bytes_max;
  options.metrics = host.metrics;
  if (host.lanes != nullptr) options.refresh_metrics = [&host] { return host.lanes->Refresh(); };
  options.access = &host.access;
  options.forwarder = std::make_shared<Forwarder>(host);
  options.strangers = host.config.security.AnswersStrangers(
      node::AddressOf(host.config.listen, kName).host, /*nodes=*/false);
  options.tls =
      host.config.credentials != nullptr && host.config.security.tls == security::Demand::kRequired;
  options.membership = Membership{
      .remove = [&host](NodeId node,
                        Instant deadline) { return RemoveMember(&host, node, deadline); },
      .announce =
          [&host](std::string peer, Instant deadline) {
            return node::Expect(&host.node.operators(), std::move(peer), deadline);
          },
      .forget =
          [&host](std::string peer, Instant deadline) {
            return node::ForgetExpected(&host.node.operators(), std::move(peer), deadline);
          },
      .expected = [&host] { return node::ExpectedIn(*host.node.operators().policy()); }};
  auto door = std::make_unique<EtcdDoor>(host.node.main_client(), std::move(options));
  host.settings.Follow([made = door.get()](const node::NodeConfig& now) {
    made->SetTimes(now.request_timeout, now.watch_progress_interval);
  });
  SpreadHttp(host, door->acceptor(), door->server());
  return door;
}

}  // namespace coterie::door::etcd
