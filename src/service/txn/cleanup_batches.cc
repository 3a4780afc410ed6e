// The cleanup of committed transactions goes to each shard in batches, one log entry for each.

#include <memory>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "service/txn/transactions.h"

namespace coterie::node {

namespace {
// A replica applies an entry in one turn.
constexpr Knob kCleanupBatchKeys("txn.cleanup_batch_keys", 1000);
constexpr std::size_t kCleanupBatchBytes = 256U << 10U;
constexpr Duration kCleanupBatchTimeout = 1s;
}  // namespace

runtime::Task<Result<txn::Reply>> Transactions::AskInBatch(ShardId shard, txn::Request request) {
  const auto call = std::make_shared<CleanupCall>(host_.world.executor());
  call->request = std::move(request);
  const auto [queue, is_new] = cleanup_calls_.try_emplace(shard);
  queue->second.push_back(call);
  if (is_new) scope_.Spawn(SendBatches(shard));
  co_return co_await call->reply.Wait();
}

std::vector<std::shared_ptr<Transactions::CleanupCall>> Transactions::TakeBatch(ShardId shard) {
  auto& queue = cleanup_calls_.at(shard);
  std::vector<std::shared_ptr<CleanupCall>> calls;
  std::size_t keys = 0;
  std::size_t bytes = 0;
  for (; !queue.empty() && keys < kCleanupBatchKeys.value() && bytes < kCleanupBatchBytes;
       queue.pop_front()) {
    std::shared_ptr<CleanupCall> call = queue.front().lock();
    if (call == nullptr) continue;  // its session has given up
    const txn::Request& request = call->request;
    keys += 1 + static_cast<std::size_t>(request.commit().keys_size()) +
            static_cast<std::size_t>(request.resolve().keys_size());
    bytes += request.ByteSizeLong();
    calls.push_back(std::move(call));
  }
  return calls;
}

// One batch is in flight at a time, and the next gathers meanwhile.
runtime::Task<void> Transactions::SendBatches(ShardId shard) {
  for (;;) {
    co_await runtime::Yield(host_.world.executor());  // sessions are woken together
    const std::vector<std::shared_ptr<CleanupCall>> calls = TakeBatch(shard);
    if (calls.empty()) break;
    txn::Request batch;
    for (const auto& call : calls)
      *batch.mutable_batch()->add_requests() = std::move(call->request);
    auto reply =
        co_await AskLeader(shard, std::move(batch), host_.world.Now() + kCleanupBatchTimeout);
    const bool moved = reply && reply->result() == txn::Reply::MOVED;
    if (reply && !moved && std::cmp_not_equal(reply->replies_size(), calls.size())) {
      reply = FailUnknown(ErrorCode::kMalformed, "the reply to a batch");
    }
    for (std::size_t n = 0; n < calls.size(); ++n) {
      if (reply && !moved) {
        calls[n]->reply.Set(std::move(*reply->mutable_replies(static_cast<int>(n))));
      } else {
        calls[n]->reply.Set(reply);
      }
    }
  }
  cleanup_calls_.erase(shard);
}

}  // namespace coterie::node
