#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "runtime/network.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "txn/atomic_commit/messages.h"

namespace coterie::net {
class ServiceClient;
}

namespace coterie::node {

/// What a participant is told beside the request.
struct ParticipantCall {
  std::string transaction;            ///< "KEYSPACE/ID"
  std::string_view payload = {};      ///< JSON; with kPrepare alone
  std::vector<std::string> ask = {};  ///< URLs that tell what has become of it; the same
};

/// Asks a participant once (docs/use/transactions.md). Errors: those of net::ServiceClient::Call;
/// kMalformed for an answer that says nothing of where it stands.
runtime::Task<Result<atomic_commit::Report>> AskParticipant(net::ServiceClient* client,
                                                            std::string url,
                                                            atomic_commit::Request request,
                                                            ParticipantCall call, Instant deadline);

}  // namespace coterie::node
