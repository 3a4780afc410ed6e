#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "door/common/host.h"
#include "door/postgres/postgres_door.h"
#include "door/postgres/session_style.h"
#include "node/host/transport.h"
#include "node/kind/lanes.h"
#include "node/node.h"
#include "node/route/shard_client.h"
#include "runtime/lane.h"
#include "service/backup/history_holds.h"
#include "service/files/file_storage.h"
#include "service/relay/relay_client.h"
#include "service/streams/stream_keyspaces.h"
#include "sql/serve/server.h"

namespace coterie::door::postgres {

namespace {

/// `siblings` null: the node has one reactor.
PostgresDoorOptions OptionsOf(const Host& host, std::shared_ptr<sql::Server> server,
                              node::AccessControl* access, std::size_t reactor,
                              const std::shared_ptr<sql::Server::Siblings>& siblings) {
  PostgresDoorOptions options{
      .style_of = StyleOf, .access = access, .process_base = server->process_base()};
  if (siblings != nullptr) {
    server->Join(siblings, reactor);
    options.reactor = reactor;
    options.reactors = siblings->servers.size();
  }
  options.forward_cancel = [server](std::int32_t process, std::int32_t key) {
    return server->Cancel(process, key);
  };
  options.new_session = [server, &doors = host.doors, reactor](sql::SessionStart start) {
    server->SetKeyCommands(KeyCommandsOf(doors, reactor));
    return server->Connect(std::move(start));
  };
  return options;
}

constexpr Duration kHoldTimeout = 10s;

/// See ClusterServices::hold_history. It runs on the first reactor.
runtime::Task<Status> HoldHistory(const Host* host, node::HistoryHold hold, Duration lease) {
  node::HistoryHolds holds(host->world, host->control, host->node.operators());
  const Instant deadline = host->world.Now() + kHoldTimeout;
  if (lease == Duration()) co_return co_await holds.Release(std::move(hold), deadline);
  co_return co_await holds.Set(std::move(hold), lease, deadline);
}

/// `services` has the shards and the streams of the server's reactor.
void ConnectServices(const Host& host, runtime::World& world, std::size_t reactor,
                     sql::ClusterServices services, sql::Server* server) {
  if (host.files != nullptr) {
    services.files = [storage = host.files, reactor]() -> files::Service& {
      return storage->On(reactor);
    };
  }
  services.cluster_id = host.cluster_id;
  services.directory = &services.shards->directory();
  const node::Reactor* const own = reactor == 0 ? nullptr : &host.lanes->reactors()[reactor];
  const node::Control* const control = own == nullptr ? &host.control : own->control;
  services.has_setting = [control](const std::string& keyspace, const std::string& name) {
    return control->HasSetting(keyspace, name);
  };
  services.hold_history = [&host, &world, own](const node::HistoryHold& hold, Duration lease) {
    if (own == nullptr) return HoldHistory(&host, hold, lease);
    return runtime::Ask<void>(own->lane, host.lanes->reactors()[0].lane,
                              world.Now() + kHoldTimeout + 1s,
                              [&host, hold, lease] { return HoldHistory(&host, hold, lease); });
  };
  auto relay = node::NewRelayClient(world, host.relays, *services.directory);
  server->SetServices(std::move(services), std::move(relay));
}

}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  std::shared_ptr<sql::Server::Siblings> spread;
  if (host.lanes != nullptr) {
    const node::Reactors& reactors = host.lanes->reactors();
    const std::size_t count = node::CountActive(reactors);
    spread = std::make_shared<sql::Server::Siblings>(reactors, std::vector<sql::Server*>(count));
  }
  const auto server = std::make_shared<sql::Server>(host.world, host.shards.directory(),
                                                    host.control, &host.transport, &host.access);
  server->SetTempDir(host.config.data_dir);
  ConnectServices(host, host.world, 0,
                  {.shards = &host.shards, .streams = host.streams, .queues = host.queues},
                  server.get());
  auto door = std::make_unique<PostgresDoor>(
      host.world, OptionsOf(host, server, &host.access, 0, spread), server.get());
  if (spread == nullptr) return door;
  door->acceptor().SpreadOver(spread->reactors, [&host, spread, dir = host.config.data_dir](
                                                    const node::Reactor& at, std::size_t index) {
    runtime::World& world = at.lane->world();
    const auto own = std::make_shared<sql::Server>(world, at.shards->directory(), *at.control,
                                                   nullptr, at.access);
    own->SetTempDir(dir);
    ConnectServices(host, world, index,
                    {.shards = at.shards, .streams = at.streams, .queues = at.streams}, own.get());
    const auto made =
        std::make_shared<PostgresDoor>(world, OptionsOf(host, own, at.access, index, spread));
    at.lane->Keep(made);
    return &made->acceptor();
  });
  return door;
}

}  // namespace coterie::door::postgres
