#pragma once

#include <memory>
#include <vector>

#include "base/status.h"
#include "door/common/door.h"
#include "door/common/host.h"
#include "node/host/config.h"

namespace coterie::server {

/// The doors of one process, each treated as the others: their ports are opened before anything is
/// touched, clients are let in once the node may acknowledge, and all end together.
class Doors {
 public:
  /// Opens a port for every address in `config.listen`. Writes the port there if the system was to
  /// choose, and removes the entries of `listen_if_free` whose port is in use. Errors: as
  /// Network::Listen.
  Status Listen(runtime::World& world, node::NodeConfig& config);
  /// Logs which listeners are open and which are not.
  void Log(runtime::World& world, const node::NodeConfig& config) const;
  /// Makes the doors whose ports are open.
  void Make(const door::Host& host);
  void Serve(security::Credentials* credentials);
  /// Answers when no client is left, at `deadline` the latest.
  runtime::Task<void> Drain(Instant deadline);

  const std::vector<std::unique_ptr<door::Door>>& all() const { return doors_; }

 private:
  using NewDoor = std::unique_ptr<door::Door> (*)(const door::Host&);
  struct Port {
    NewDoor make;
    std::unique_ptr<runtime::Listener> listener;  // until clients are served
  };
  std::vector<Port> ports_;
  node::DoorAddresses in_use_;                      // by other programs
  std::vector<std::unique_ptr<door::Door>> doors_;  // in the order of ports_
};

}  // namespace coterie::server
