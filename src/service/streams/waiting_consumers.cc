#include "service/streams/waiting_consumers.h"

#include <algorithm>
#include <tuple>

#include "model/streams/layout.h"
#include "resilience/backoff.h"

namespace coterie::node {

namespace {
/// A leader is asked to wait so long at once: it does not hear that whoever asked has gone.
constexpr Duration kProbeWait = 5s;
/// A consumer that takes longer may be held up by another partition, so the next one is woken.
constexpr Duration kConsumerTurnMax = 100ms;
constexpr std::uint64_t kGuessedMessagesMax = 64;
}  // namespace

WaitingConsumers::Consumer::Consumer(WaitingConsumers& all, std::uint32_t max)
    : all_(all), max_(std::max(max, 1U)), woken_(all.world_.executor()) {}

WaitingConsumers::Consumer::~Consumer() {
  if (woken_by_ != nullptr) ++woken_by_->departed;
  EndTurn();
  for (const auto& [line, place] : places_) {
    line->consumers.erase(place);
    if (line->consumers.empty()) all_.lines_.erase(all_.lines_.find(line->name));
  }
}

void WaitingConsumers::Consumer::Join(ShardId shard, const streams::Request& receive) {
  const std::string name =
      streams::layout::PartitionName(receive.partition()) + receive.receive().queue();
  const auto [found, is_new] = all_.lines_.try_emplace(name, all_.world_.executor(), name);
  Line& line = found->second;
  places_.emplace_back(&line, line.consumers.insert(line.consumers.end(), this));
  if (is_new) line.probe.Spawn(all_.Probe(&line, shard, receive));
  joined_now_ = true;
}

void WaitingConsumers::Consumer::EndTurn() {
  Line* const line = std::exchange(woken_by_, nullptr);
  if (line != nullptr && --line->awake == 0) line->turn_ended.NotifyAll();
}

runtime::Task<bool> WaitingConsumers::Consumer::Wait(Instant until) {
  if (!std::exchange(joined_now_, false)) EndTurn();
  if (woken_by_ == nullptr) std::ignore = co_await woken_.WaitUntil(until);
  co_return woken_by_ != nullptr;
}

void WaitingConsumers::Wake(Line& line, std::uint64_t messages) {
  for (Consumer* const consumer : line.consumers) {
    if (messages == 0) return;
    if (consumer->woken_by_ != nullptr) continue;
    consumer->woken_by_ = &line;
    ++line.awake;
    consumer->woken_.NotifyAll();
    messages -= std::min<std::uint64_t>(messages, consumer->max_);
  }
}

// A probe returns whenever there is a message, not only when one arrives. So a wakeup that its
// consumer does not use is repeated for the next.
runtime::Task<void> WaitingConsumers::Probe(Line* line, ShardId shard, streams::Request request) {
  request.mutable_receive()->set_max(0);
  request.mutable_receive()->set_wait_ms(kProbeWait / 1ms);
  resilience::Backoff backoff(resilience::kRoutingRetry);
  // The leader counts only new messages. For others, twice as many consumers are woken each time.
  std::uint64_t guess = 1;
  for (;;) {
    const Instant asked = world_.Now();
    const auto reply = co_await ask_(shard, request, asked + kProbeWait + 1s);
    if (world_.Now() > asked + kConsumerTurnMax) guess = 1;
    const std::uint64_t departed = line->departed;
    if (reply && reply->more()) {
      Wake(*line, reply->end() > 0 ? static_cast<std::uint64_t>(reply->end()) : guess);
      if (line->awake > 0)
        std::ignore = co_await line->turn_ended.WaitUntil(world_.Now() + kConsumerTurnMax);
    }
    if (line->departed != departed) {
      backoff.Reset();
      guess = reply->end() > 0 ? 1 : std::min(2 * guess, kGuessedMessagesMax);
    } else {
      co_await runtime::Sleep(world_.executor(), backoff.Next());
    }
  }
}

}  // namespace coterie::node
