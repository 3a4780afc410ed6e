#include "door/kurrent/kurrent_door.h"

#include <algorithm>
#include <utility>

#include "door/common/host.h"
#include "door/common/spread_http.h"
#include "door/kurrent/service.h"
#include "net/http.h"
#include "node/host/failure_detector.h"
#include "node/route/shard_client.h"

namespace coterie::door::kurrent {
namespace {

constexpr std::string_view kName = "kurrent";
// Clients send what is too large, too, to be told so.
constexpr std::size_t kMessageBytesMax = 17u << 20;

net::GrpcMethods MethodsOf(Shared& shared) {
  net::GrpcMethods methods;
  RegisterReads(shared, methods);
  RegisterAppends(shared, methods);
  RegisterSubscriptions(shared, methods);
  RegisterConsumers(shared, methods);
  RegisterCluster(shared, methods);
  return methods;
}

std::vector<KurrentDoorOptions::Member> MembersOf(const placement::ClusterMap& map,
                                                  const node::FailureDetector& detector) {
  std::vector<KurrentDoorOptions::Member> members;
  for (const auto& [id, node] : map.nodes) {
    const auto listens = node.addresses.find(kName);
    if (listens == node.addresses.end()) continue;
    const auto address = runtime::ParseAddress(listens->second);
    if (!address) continue;
    const bool dead = detector.HealthOf(id).health == node::Health::kDead;
    members.push_back({id, *address, !dead});
  }
  return members;
}

}  // namespace

struct KurrentDoor::Services {
  Services(runtime::World& world, KurrentDoorOptions options)
      : shared(world, std::move(options)),
        methods(MethodsOf(shared)),
        server(world,
               {.message_bytes_max = kMessageBytesMax,
                .body_bytes_max = 0,
                .door = kName,
                .consumer = runtime::MemoryConsumer::kEvents},
               methods, {}),
        acceptor(world, kName, server) {}
  Shared shared;
  const net::GrpcMethods methods;
  net::HttpServer server;
  Acceptor acceptor;  // last: its connections use everything above
};

KurrentDoor::KurrentDoor(runtime::World& world, KurrentDoorOptions options)
    : services_(std::make_unique<Services>(world, std::move(options))) {}
KurrentDoor::~KurrentDoor() = default;

Acceptor& KurrentDoor::acceptor() { return services_->acceptor; }
const net::HttpServer& KurrentDoor::server() const { return services_->server; }

std::unique_ptr<Door> NewDoor(const Host& host) {
  KurrentDoorOptions options{.events = host.events, .access = &host.access};
  const node::Directory& directory = host.shards.directory();
  const node::FailureDetector& detector = host.detector;
  options.members = [&directory, &detector] { return MembersOf(*directory.map(), detector); };
  options.request_timeout = host.config.request_timeout;
  options.append_bytes_max = host.config.request_bytes_max;
  auto door = std::make_unique<KurrentDoor>(host.world, std::move(options));
  SpreadHttp(host, door->acceptor(), door->server());
  return door;
}

}  // namespace coterie::door::kurrent
