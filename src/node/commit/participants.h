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

namespace coterie::security {
class Credentials;
}

namespace coterie::node {

/// What a participant is told beside the request.
struct ParticipantCall {
  std::string transaction;            ///< "KEYSPACE/ID"
  std::string_view payload = {};      ///< JSON; with kPrepare alone
  std::vector<std::string> ask = {};  ///< URLs that tell what has become of it; the same
};

/// Asks a participant once (docs/use/transactions.md). `credentials`: for https. Errors: those of
/// net::HttpCall; kMalformed for an answer that says nothing of where it stands; kNeedsTls: https,
/// and this node has no certificate.
runtime::Task<Result<atomic_commit::Report>> AskParticipant(runtime::World* world, std::string url,
                                                            atomic_commit::Request request,
                                                            ParticipantCall call, Instant deadline,
                                                            security::Credentials* credentials);

/// {"state":"prepared","elected":0,"attempt":0}, the last two optional. Error kMalformed.
Result<atomic_commit::Report> ParseReport(std::string_view body);

}  // namespace coterie::node
