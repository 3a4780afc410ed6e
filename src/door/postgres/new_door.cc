#include <memory>
#include <utility>

#include "door/common/host.h"
#include "door/postgres/postgres_door.h"
#include "door/postgres/session_style.h"
#include "node/host/transport.h"
#include "node/kind/key_commands.h"
#include "node/route/router.h"
#include "sql/serve/server.h"

namespace coterie::door::postgres {

std::unique_ptr<Door> NewDoor(const Host& host) {
  const auto server = std::make_shared<sql::Server>(host.world, host.router.directory(),
                                                    host.control, &host.transport, &host.access);
  server->SetTempDir(host.config.data_dir);
  PostgresDoorOptions options{.style_of = StyleOf, .access = &host.access};
  options.new_session = [server, &doors = host.doors](sql::SessionStart start) {
    for (const auto& door : doors) {
      if (auto* const commands = dynamic_cast<node::KeyCommands*>(door.get()))
        server->SetKeyCommands(commands);
    }
    return server->Connect(std::move(start));
  };
  return std::make_unique<PostgresDoor>(host.world, std::move(options));
}

}  // namespace coterie::door::postgres
