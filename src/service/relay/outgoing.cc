#include "service/relay/outgoing.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/streams/relay_producer.h"
#include "node/kind/streams.h"
#include "node/route/directory.h"
#include "runtime/memory_budget.h"
#include "service/relay/delivery.h"
#include "service/relay/layout.h"
#include "service/relay/mutants.h"

namespace coterie::relay {

using runtime::Task;

namespace {
/// Beyond this, a new batch is read again when its turn comes.
constexpr Knob kReadyBytesMax("relay.ready_bytes", 8U << 20, 512);
/// Each holds a page of batches.
constexpr std::size_t kLoadingQueuesMax = 32;
/// Delivery waits for steps beyond this many finished batches.
constexpr std::size_t kFinishedBatchesMax = 4096;
constexpr Duration kBatchLoadTimeout = 10s;
/// Longer than a commit waits for its delivery.
constexpr std::uint64_t kRefusalMemoryMs = 60'000;
}  // namespace

Outgoing::Outgoing(const Host& host, std::string keyspace, runtime::Job& job,
                   runtime::Notification& changed)
    : host_(host),
      keyspace_(std::move(keyspace)),
      job_(job),
      changed_(changed),
      ready_memory_(host.world->memory().Charge(runtime::MemoryConsumer::kBackground)),
      loads_(host.world->executor(), kLoadingQueuesMax),
      retries_(host.world->executor(), kLoadingQueuesMax),
      catalog_reads_(host.world->executor(), 1),
      forgotten_(host.world->executor()) {}

void Outgoing::Offer(SealedBatch batch) {
  const auto [place, is_new] = queues_.try_emplace(batch.destination);
  Queue& queue = place->second;
  if (is_new) queue.finished = batch.number - 1;
  queue.newest = batch.number;
  queue.must_load = queue.must_load || ready_memory_.bytes() >= kReadyBytesMax.value();
  if (!queue.must_load) Push(queue, std::move(batch));
  if (is_new) scope_.Spawn(Drain(place->first, &queue));
}

void Outgoing::Recover(const std::string& destination, std::uint64_t newest) {
  const auto [place, is_new] = queues_.try_emplace(destination);
  place->second.must_load = true;
  place->second.newest = newest;
  if (is_new) scope_.Spawn(Drain(destination, &place->second));
}

void Outgoing::ForgetFinished(std::size_t count) {
  finished_.erase(finished_.begin(), finished_.begin() + static_cast<std::ptrdiff_t>(count));
  removed_ += count;
  forgotten_.NotifyAll();
}

bool Outgoing::HasFinished(std::span<const std::string> destinations, std::uint64_t number) const {
  const auto is_done = [number](const auto& one) {
    return one.second.finished >= std::min(number, one.second.newest);
  };
  if (destinations.empty()) return std::ranges::all_of(queues_, is_done);
  return std::ranges::all_of(destinations, [&](const std::string& destination) {
    const auto found = queues_.find(destination);
    return found == queues_.end() || is_done(*found);
  });
}

bool Outgoing::HasRefusedSince(std::span<const std::string> destinations,
                               std::uint64_t sealed_ms) const {
  return std::ranges::any_of(refused_ms_, [&](const auto& one) {
    return one.second >= sealed_ms &&
           (destinations.empty() || std::ranges::count(destinations, one.first) > 0);
  });
}

Outgoing::Failure Outgoing::OldestFailure() const {
  Failure oldest;
  for (const auto& [destination, queue] : queues_) {
    if (queue.failure.since < oldest.since) oldest = queue.failure;
  }
  return oldest;
}

void Outgoing::Push(Queue& queue, SealedBatch batch) {
  ready_memory_.Resize(ready_memory_.bytes() + batch.bytes);
  queue.ready.push_back(std::move(batch));
  queue.pushed = ++pushed_;
}

void Outgoing::Pop(Queue& queue) {
  ready_memory_.Resize(ready_memory_.bytes() - queue.ready.front().bytes);
  queue.ready.pop_front();
}

Task<void> Outgoing::Drain(std::string destination, Queue* queue) {
  while (!queue->ready.empty() || queue->must_load) {
    Status done = co_await DeliverSome(&destination, queue);
    if (done) continue;
    std::string text = DescribeCode(done.error().code);  // every user sees it, in a condition
    if (!queue->ready.empty() && !queue->ready.front().batch.effects().empty()) {
      const std::string name = DescribeDestination(queue->ready.front().batch.effects(0));
      done.error().message = fmt::format("{}: {}", name, done.error().message);
      text = fmt::format("{}: {}", name, text);
    }
    queue->failure = {.since = std::min(queue->failure.since, host_.world->Now()),
                      .text = std::move(text)};
    // A destination that is down must not hold the memory that the others need.
    while (!queue->ready.empty()) Pop(*queue);
    queue->must_load = true;
    co_await job_.Retry(std::move(done.error()));
  }
  queues_.erase(destination);
  changed_.NotifyAll();
}

Task<Status> Outgoing::DeliverSome(const std::string* destination, Queue* queue) {
  runtime::Semaphore::Permit permit(nullptr, {0});
  if (queue->ready.empty()) {
    runtime::Semaphore& permits = queue->failure.since == Instant::max() ? loads_ : retries_;
    permit = co_await permits.Acquire(1);
    COT_CO_TRY(co_await Load(destination, queue));
  }
  while (!queue->ready.empty()) COT_CO_TRY(co_await DeliverFirst(queue));
  co_return Ok();
}

Task<Status> Outgoing::Load(const std::string* destination, Queue* queue) {
  const std::uint64_t newest = queue->newest;
  COT_CO_ASSIGN(const auto reader, host_.directory->ranges()->Begin(
                                       keyspace_, {.isolation = txn::Isolation::kSnapshot},
                                       host_.world->Now() + kBatchLoadTimeout));
  COT_CO_ASSIGN(std::vector<SealedBatch> batches,
                co_await LoadBatches(reader.get(), *destination, queue->finished));
  // A later batch is from a step that is not known here yet, and is offered then.
  std::erase_if(batches, [newest](const SealedBatch& one) { return one.number > newest; });
  const bool has_all = batches.empty() || batches.back().number == newest;
  if (has_all && queue->newest == newest) queue->must_load = false;
  for (SealedBatch& batch : batches) Push(*queue, std::move(batch));
  co_return Ok();
}

Task<Status> Outgoing::AwaitTopics(std::uint64_t needed) {
  if (topics_read_for_ >= needed && topics_read_) co_return Ok();
  const runtime::Semaphore::Permit permit = co_await catalog_reads_.Acquire(1);
  if (topics_read_for_ >= needed) co_return topics_read_;
  const std::uint64_t pushed = pushed_;
  topics_read_ = co_await host_.streams->CatchUp(host_.world->Now() + kBatchLoadTimeout);
  topics_read_for_ = pushed;
  co_return topics_read_;
}

Task<Status> Outgoing::DeliverFirst(Queue* queue) {
  while (finished_.size() >= kFinishedBatchesMax) co_await forgotten_.Wait();
  SealedBatch& batch = queue->ready.front();
  // A deleted topic's partitions accept records for a while, even when a new topic has its name.
  if (!batch.batch.effects().empty() && batch.batch.effects(0).has_record())
    COT_CO_TRY(co_await AwaitTopics(queue->pushed));
  if (COT_RELAY_MUTANT(kRebuildsBatch))
    batch.batch.set_producer(streams::RelayProducerOf(host_.world->random().Next()));
  COT_CO_ASSIGN(std::vector<effects::Undelivered> refused, co_await Deliver(&host_, &batch));
  const auto effects = static_cast<std::size_t>(batch.batch.effects_size());
  host_.world->metrics()
      .counter(Metric::kRelayDelivered, {keyspace_})
      .Add(effects - refused.size());
  const bool was_refused = !refused.empty();
  finished_.push_back({.key = BatchKey(batch.destination, batch.number),
                       .bytes = batch.bytes,
                       .effects = effects,
                       .refused = std::move(refused)});
  changed_.NotifyAll();
  if (was_refused) {
    const std::uint64_t sealed_ms = batch.batch.sealed_ms();
    std::erase_if(refused_ms_, [sealed_ms](const auto& one) {
      return one.second + kRefusalMemoryMs < sealed_ms;
    });
    refused_ms_[batch.destination] = sealed_ms;
    // Once a later batch has arrived, another attempt at this one would pass for a duplicate.
    const std::uint64_t position = removed_ + finished_.size();
    while (removed_ < position) co_await forgotten_.Wait();
    changed_.NotifyAll();
  }
  queue->finished = batch.number;
  queue->failure = {};
  Pop(*queue);
  co_return Ok();
}

}  // namespace coterie::relay
