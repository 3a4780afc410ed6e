#pragma once

#include <memory>
#include <vector>

#include "door/common/acceptor.h"

namespace coterie::cql {
class Engine;
}

namespace coterie::node {
class KeyCommands;
}

namespace coterie::sql {
class Server;
}

namespace coterie::door {

struct Host;

/// One protocol by which clients reach a node. It speaks one model and stands on what a node offers
/// (Host); it knows neither how a keyspace is replicated nor another door. README.md has the steps
/// to add one. What it counts it tells the World's metrics.
class Door {
 public:
  virtual ~Door() = default;
  /// Where its clients come in: whoever runs the door serves and drains it there.
  virtual Acceptor& acceptor() = 0;
  /// Starts to accept clients, as Acceptor::Serve.
  virtual void Serve(std::unique_ptr<runtime::Listener> listener,
                     security::Credentials* credentials) {
    acceptor().Serve(std::move(listener), credentials);
  }
  /// Its commands on keys, for other front ends to run on a reactor, where this is called; null:
  /// it offers none.
  virtual node::KeyCommands* key_commands(std::size_t /*reactor*/) { return nullptr; }
  /// Its databases on the first reactor; null: it does not serve SQL.
  virtual sql::Server* sql_server() { return nullptr; }
  /// Its engine on the first reactor; null: it does not serve CQL.
  virtual ::coterie::cql::Engine* cql_engine() { return nullptr; }
};

/// Of the first front end that offers them; null: none does.
inline node::KeyCommands* KeyCommandsOf(const std::vector<std::unique_ptr<Door>>& doors,
                                        std::size_t reactor = 0) {
  for (const auto& door : doors) {
    if (node::KeyCommands* const commands = door->key_commands(reactor)) return commands;
  }
  return nullptr;
}

/// Each door's folder defines this: the door as a node opens it. Nothing is accepted yet.
#define COT_DOOR(name, port, serves, examples)     \
  namespace name {                                 \
  std::unique_ptr<Door> NewDoor(const Host& host); \
  }
#include "door/common/doors.inc"
#undef COT_DOOR

}  // namespace coterie::door
