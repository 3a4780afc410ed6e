#include "node/host/bulk_connection.h"

#include <array>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "node/host/handshake.h"
#include "security/credentials.h"

namespace coterie::node {

namespace {
constexpr Duration kBulkConnectTimeout = 3s;
// Pings watch only the main connection. This one has failed if the peer does not take a frame in
// this time, which is longer than any caller waits.
constexpr Duration kBulkWriteTimeout = 30s;
}  // namespace

BulkConnection::BulkConnection(runtime::World& world, Options options)
    : world_(world),
      options_(std::move(options)),
      charge_(world.memory().Charge(runtime::MemoryConsumer::kReplication)),
      wake_(world.executor()) {
  scope_.Spawn(Run());
}

void BulkConnection::Push(BufferChain frame) {
  COT_ASSERT(!closed_);
  queued_bytes_ += frame.size();
  charge_.Resize(charge_.bytes() + frame.size());
  queue_.push_back(std::move(frame));
  wake_.NotifyAll();
}

runtime::Task<void> BulkConnection::Run() {
  // Connecting may fail at once, and the first caller must be waiting by then.
  co_await runtime::Yield(world_.executor());
  auto connected = co_await security::Connect(&world_, options_.address, kBulkConnectTimeout,
                                              options_.credentials);
  bool idle = false;
  if (connected) {
    stream_ = std::move(*connected);
    Greeting greeting{.type = FrameType::kBulkHello, .hello = options_.hello};
    const auto greeted = co_await Greet(&world_, options_.keys, &stream_, std::move(greeting));
    if (greeted && !IsRefusal(*greeted)) {
      reader_.Spawn(WatchForClose());
      idle = co_await WriteUntilIdle();
    }
  }
  closed_ = true;
  reader_.Cancel();
  stream_.reset();
  queue_.clear();
  queued_bytes_ = 0;
  charge_.Resize(0);
  if (!idle) options_.on_failed();
}

runtime::Task<bool> BulkConnection::WriteUntilIdle() {
  while (!hung_up_) {
    if (queue_.empty()) {
      const Instant idle_at = world_.Now() + options_.idle_timeout;
      const bool woken = co_await wake_.WaitUntil(idle_at);
      if (!woken && queue_.empty()) co_return !hung_up_;
      continue;
    }
    BufferChain frame = std::move(queue_.front());
    queue_.pop_front();
    queued_bytes_ -= frame.size();
    const Instant deadline = world_.Now() + kBulkWriteTimeout;
    runtime::Task<Status> write = stream_->WriteChain(std::move(frame));
    const std::optional<Status> written =
        co_await runtime::WithDeadline(world_.executor(), std::move(write), deadline);
    if (!written || !*written) co_return false;
    charge_.Resize(queued_bytes_);
  }
  co_return false;
}

// The peer writes nothing here but a refusal, whose reason the main connection reports.
runtime::Task<void> BulkConnection::WatchForClose() {
  std::array<char, 256> bytes{};
  (void)co_await stream_->Read(bytes);
  hung_up_ = true;
  wake_.NotifyAll();
}

}  // namespace coterie::node
