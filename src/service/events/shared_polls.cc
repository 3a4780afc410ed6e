#include "service/events/shared_polls.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "runtime/fan_out_window.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::node {

/// Its subscribers own it, so the read is cancelled when the last one leaves.
struct SharedPolls::Poll {
  Poll(runtime::Executor& executor, std::shared_ptr<Running> all, std::string name)
      : running(std::move(all)), key(std::move(name)), ended(executor), copies(executor) {}
  ~Poll() {
    if (!done) running->erase(key);
  }

  const std::shared_ptr<Running> running;
  const std::string key;
  bool done = false;
  Result<events::Reply> reply;
  std::size_t bytes = 0;
  runtime::Notification ended;
  runtime::FanOutWindow copies;
  runtime::Scope reading;  // last: its task uses everything above
};

SharedPolls::SharedPolls(runtime::Executor& executor, Read read)
    : executor_(executor), read_(std::move(read)) {}

std::shared_ptr<SharedPolls::Poll> SharedPolls::JoinOrStart(ShardId shard,
                                                            const events::Request& request,
                                                            Duration timeout) {
  std::string key;
  PutVarint(key, shard.value);
  key += request.SerializeAsString();
  if (const auto found = running_->find(key); found != running_->end()) return found->second.lock();
  auto poll = std::make_shared<Poll>(executor_, running_, key);
  running_->emplace(std::move(key), poll);
  poll->reading.Spawn(Run(poll.get(), shard, request, executor_.Now() + timeout));
  return poll;
}

runtime::Task<void> SharedPolls::Run(Poll* poll, ShardId shard, events::Request request,
                                     Instant deadline) {
  poll->reply = co_await read_(shard, &request, deadline);
  if (poll->reply) poll->bytes = poll->reply->ByteSizeLong();
  poll->done = true;
  running_->erase(poll->key);
  poll->ended.NotifyAll();
}

runtime::Task<Result<events::Reply>> SharedPolls::Await(ShardId shard,
                                                        const events::Request* request,
                                                        Instant deadline) {
  const Duration timeout = deadline - executor_.Now();
  const Instant until = std::min<Instant>(
      deadline, executor_.Now() + std::chrono::milliseconds(request->read().wait_ms()));
  std::shared_ptr<Poll> poll = JoinOrStart(shard, *request, timeout);
  const bool joined = poll.use_count() > 1;
  if (!poll->done) co_await poll->ended.Wait();
  const bool has_news =
      !poll->reply || !poll->reply->found().empty() || poll->reply->next() > request->read().from();
  // A poll that began earlier also ends earlier. The next one covers the rest of the wait.
  if (joined && !has_news && executor_.Now() < until) {
    const std::shared_ptr<Poll> next = JoinOrStart(shard, *request, timeout);
    if (!next->done) co_await next->ended.WaitUntil(until);
    if (next->done) poll = next;
  }
  if (poll.use_count() == 1) co_return std::move(poll->reply);
  runtime::FanOutWindow::Turn turn(poll->copies);
  co_await turn.Wait();
  co_await turn.Prepared(poll->bytes);
  co_return poll->reply;
}

}  // namespace coterie::node
