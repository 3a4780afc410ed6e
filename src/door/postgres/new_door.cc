#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "door/common/host.h"
#include "door/postgres/postgres_door.h"
#include "door/postgres/session_style.h"
#include "node/host/transport.h"
#include "node/kind/lanes.h"
#include "node/route/shard_client.h"
#include "runtime/lane.h"
#include "sql/serve/server.h"

namespace coterie::door::postgres {

namespace {

/// The front end's parts on all active reactors. Each element is used only on its reactor.
struct Spread {
  const node::Reactors& reactors;
  std::vector<PostgresDoor*> doors;
  std::shared_ptr<sql::Server::Siblings> servers;
};

PostgresDoorOptions OptionsOf(const Host& host, std::shared_ptr<sql::Server> server,
                              node::AccessControl* access, std::size_t reactor,
                              const std::shared_ptr<Spread>& spread) {
  PostgresDoorOptions options{.style_of = StyleOf, .access = access};
  if (spread != nullptr) {
    server->Join(spread->servers, reactor);
    options.reactor = reactor;
    options.reactors = spread->doors.size();
    options.forward_cancel = [spread](std::size_t owner, std::string request) {
      spread->reactors[owner].lane->Post(
          [spread, owner, request = std::move(request)] { spread->doors[owner]->Cancel(request); });
    };
  }
  options.new_session = [server, &doors = host.doors, reactor](sql::SessionStart start) {
    server->SetKeyCommands(KeyCommandsOf(doors, reactor));
    return server->Connect(std::move(start));
  };
  return options;
}

}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  std::shared_ptr<Spread> spread;
  if (host.lanes != nullptr) {
    const node::Reactors& reactors = host.lanes->reactors();
    const std::size_t count = node::CountActive(reactors);
    spread = std::make_shared<Spread>(
        reactors, std::vector<PostgresDoor*>(count),
        std::make_shared<sql::Server::Siblings>(reactors, std::vector<sql::Server*>(count)));
  }
  const auto server = std::make_shared<sql::Server>(host.world, host.shards.directory(),
                                                    host.control, &host.transport, &host.access);
  server->SetTempDir(host.config.data_dir);
  auto door = std::make_unique<PostgresDoor>(
      host.world, OptionsOf(host, server, &host.access, 0, spread), server.get());
  if (spread == nullptr) return door;
  spread->doors.front() = door.get();
  door->acceptor().SpreadOver(spread->reactors, [&host, spread, dir = host.config.data_dir](
                                                    const node::Reactor& at, std::size_t index) {
    runtime::World& world = at.lane->world();
    const auto own = std::make_shared<sql::Server>(world, at.shards->directory(), *at.control,
                                                   nullptr, at.access);
    own->SetTempDir(dir);
    const auto made =
        std::make_shared<PostgresDoor>(world, OptionsOf(host, own, at.access, index, spread));
    spread->doors[index] = made.get();
    at.lane->Keep(made);
    return &made->acceptor();
  });
  return door;
}

}  // namespace coterie::door::postgres
