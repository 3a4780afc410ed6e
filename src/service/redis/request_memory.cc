#include "service/redis/request_memory.h"

#include <algorithm>

#include "runtime/world.h"

namespace coterie::redis {

runtime::Task<Status> WorkingMemory::AwaitTurn(runtime::Semaphore* line, Instant deadline) {
  // Longer than a client that has stopped reading can keep the largest reply.
  constexpr Duration kPoolWaitMax = 30s;
  const std::size_t bytes = 2 * std::exchange(refused_bytes_, 0);
  held_.Resize(0);
  if (!MayWait()) co_return held_.Refuse();
  if (line != nullptr && turn_ == nullptr) {
    turn_ = co_await line->Acquire(1, deadline);
    if (turn_ == nullptr) co_return held_.Refuse();
  }
  co_return co_await held_.Admit(bytes, std::min(deadline, world_->Now() + kPoolWaitMax));
}

}  // namespace coterie::redis
