#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "node/kind/events.h"
#include "runtime/executor.h"

namespace coterie::node {

/// Lets subscribers that wait at the same position share one read. A new event is then read, and
/// sent between reactors or nodes, once for all of them.
class SharedPolls {
 public:
  using Read = std::function<runtime::Task<Result<events::Reply>>(ShardId, const events::Request*,
                                                                  Instant deadline)>;
  SharedPolls(runtime::Executor& executor, Read read);

  /// Whether it waits for new events, and need not see all that were acknowledged before it.
  static bool IsPoll(const events::Request& request) {
    return request.read().known() && request.read().wait_ms() > 0;
  }
  /// As `read`. Requires: IsPoll.
  runtime::Task<Result<events::Reply>> Await(ShardId shard, const events::Request* request,
                                             Instant deadline);

 private:
  struct Poll;
  using Running = std::map<std::string, std::weak_ptr<Poll>>;

  std::shared_ptr<Poll> JoinOrStart(ShardId shard, const events::Request& request,
                                    Duration timeout);
  runtime::Task<void> Run(Poll* poll, ShardId shard, events::Request request, Instant deadline);

  runtime::Executor& executor_;
  const Read read_;
  // A subscriber's frame may be destroyed after this object.
  const std::shared_ptr<Running> running_ = std::make_shared<Running>();
};

}  // namespace coterie::node
