#include <memory>
#include <utility>

#include "door/common/host.h"
#include "door/postgres/postgres_door.h"
#include "door/postgres/session_style.h"
#include "node/host/transport.h"
#include "node/route/shard_client.h"
#include "sql/serve/server.h"

namespace coterie::door::postgres {

std::unique_ptr<Door> NewDoor(const Host& host) {
  const auto server = std::make_shared<sql::Server>(host.world, host.shards.directory(),
                                                    host.control, &host.transport, &host.access);
  server->SetTempDir(host.config.data_dir);
  PostgresDoorOptions options{.style_of = StyleOf, .access = &host.access};
  options.new_session = [server, &doors = host.doors](sql::SessionStart start) {
    server->SetKeyCommands(KeyCommandsOf(doors));
    return server->Connect(std::move(start));
  };
  return std::make_unique<PostgresDoor>(host.world, std::move(options));
}

}  // namespace coterie::door::postgres
