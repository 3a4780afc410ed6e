#pragma once

#include <array>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "door/common/acceptor.h"
#include "door/kafka/coordinator.h"
#include "door/kafka/fetch_sessions.h"
#include "door/kafka/group_settings.h"
#include "door/kafka/kafka_door.h"
#include "door/kafka/protocol/apis.h"
#include "door/kafka/protocol/reader.h"
#include "door/kafka/transactions.h"
#include "node/kind/streams.h"
#include "runtime/scope.h"

namespace coterie::door::kafka {

/// What the door's connections share.
struct DoorState final : net::StreamServer {
  DoorState(runtime::World& the_world, KafkaDoorOptions the_options);

  // net::StreamServer
  std::unique_ptr<Connection> Open(std::unique_ptr<runtime::Stream> stream) override;
  std::unique_ptr<Connection> Refuse(std::unique_ptr<runtime::Stream> stream,
                                     const Error& why) override;

  Histogram& DurationOf(const ApiInfo& api);

  runtime::World& world;
  const KafkaDoorOptions options;
  node::Streams& streams;
  Counter& wakeups;
  Counter& partition_reads;
  Counter& group_requests;
  Counter& transaction_requests;
  FetchSessions fetch_sessions;
  Coordinator coordinator;  ///< of this reactor's groups; forwarder.h reaches the others
  Transactions transactions;
  GroupSettings group_settings{world, streams};
  bool has_caught_up = false;  ///< Call::CatchUp has succeeded on this reactor
  runtime::Scope returns;      ///< of records whose consumers have gone
  std::array<Histogram*, std::size(kApis)> durations{};
  runtime::Scope jobs;
  Acceptor acceptor;  // last: its clients use everything above
};

}  // namespace coterie::door::kafka
