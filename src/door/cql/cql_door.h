#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "cql/engine.h"
#include "door/common/door.h"
#include "door/cql/framing.h"
#include "runtime/scope.h"

namespace coterie::door::cql {

class Connection;

/// Cassandra's native protocol on one reactor.
class CqlDoor final : public Door, public net::StreamServer {
 public:
  explicit CqlDoor(::coterie::cql::Engine::Host host);

  Acceptor& acceptor() override { return acceptor_; }
  std::unique_ptr<net::StreamServer::Connection> Open(
      std::unique_ptr<runtime::Stream> stream) override;
  std::unique_ptr<net::StreamServer::Connection> Refuse(std::unique_ptr<runtime::Stream> stream,
                                                        const Error& why) override;

  /// On the first reactor only.
  void StartEntryRepair();

  ::coterie::cql::Engine& engine() { return engine_; }
  ::coterie::cql::Engine* cql_engine() override { return &engine_; }

 private:
  friend class cql::Connection;

  /// Sends events to the connections that have registered for them.
  runtime::Task<void> Watch();
  void Broadcast(std::string_view type, const Envelope& event);
  Histogram& DurationOf(std::string_view verb);

  ::coterie::cql::Engine engine_;
  std::map<std::uint64_t, cql::Connection*> registered_;
  std::uint64_t connections_ = 0;  // ever
  std::map<std::string_view, Histogram*> durations_;
  runtime::Scope watching_;
  runtime::Scope repairing_;
  Acceptor acceptor_;  // last: its connections use the rest
};

}  // namespace coterie::door::cql
