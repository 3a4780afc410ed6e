#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "door/kafka/call.h"
#include "runtime/remote.h"

namespace coterie::door::kafka {

/// Runs a connection's requests on the first reactor, which has the group and transaction
/// coordinators. Only produce, fetch and authentication run on the connection's own reactor.
class Forwarder {
 public:
  /// `door` is the connection's, on another reactor than the first.
  Forwarder(DoorState& door, const Client& client);
  ~Forwarder();

  /// As kafka::Answer. Destroying the forwarder cancels a request that waits.
  runtime::Task<std::optional<Pieces>> Answer(Call* call, std::int16_t key,
                                              std::int32_t correlation, std::string_view body);

 private:
  struct Counterpart;
  runtime::Remote<Counterpart> counterpart_;
};

}  // namespace coterie::door::kafka
