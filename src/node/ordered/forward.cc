#include "node/ordered/forward.h"

#include "runtime/lane.h"

namespace coterie::node {

// Not a coroutine, so that forwarding costs no frame beyond the RPC's.
runtime::Task<Result<std::string>> RaftReplica::CallLeader(Method method, std::string body,
                                                           Instant deadline) {
  const NodeId leader = LeaderToAsk();
  if (leader == NodeId()) return runtime::Ready<std::string>(Fail(ErrorCode::kNoLeader));
  // It was elected, and does not serve yet.
  if (leader == options_.raft.self) return runtime::Ready<std::string>(Fail(ErrorCode::kNotLeader));
  return transport_.Call(leader, method, std::move(body), deadline, options_.shard);
}

}  // namespace coterie::node
