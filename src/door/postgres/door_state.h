#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "door/common/acceptor.h"
#include "door/postgres/postgres_door.h"
#include "door/postgres/records.h"
#include "net/stream_server.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::door::postgres {

class Connection;

/// What the connections of one door share.
struct DoorState final : net::StreamServer {
  using Client = net::StreamServer::Connection;

  DoorState(runtime::World& the_world, PostgresDoorOptions options);

  std::unique_ptr<Client> Open(std::unique_ptr<runtime::Stream> stream) override;
  std::unique_ptr<Client> Refuse(std::unique_ptr<runtime::Stream> stream,
                                 const Error& why) override;
  std::string_view protocols() const override { return "\x0apostgresql"; }
  std::unique_ptr<runtime::Stream> Settle(std::unique_ptr<runtime::Stream> stream,
                                          bool tls) override;

  /// Obeys a CancelRequest behind its code; whoever has not the key changes nothing. The client
  /// sends its next statement once this connection is closed, so that must wait for the task.
  runtime::Task<void> Cancel(std::string request);

  /// Calls Connection::CheckAccess, for as long as there are connections.
  runtime::Task<void> WatchAccess();

  runtime::World& world;
  const sql::NewSession new_session;
  const ClientStyle::Of style_of;
  node::AccessControl* const access;  ///< null: there are no users
  const PostgresDoorLimits limits;
  const std::int32_t process_base;
  const std::int32_t reactor;
  const std::int32_t reactors;
  const decltype(PostgresDoorOptions::forward_cancel) forward_cancel;
  Records records;
  std::map<std::int32_t, postgres::Connection*> connections;  ///< by process
  std::int32_t last_process = 0;                              ///< without the base
  runtime::Scope watching;
  Acceptor acceptor;  ///< last: its connections use everything above
};

}  // namespace coterie::door::postgres
