#include "verify/workloads/queue.h"

#include <fmt/format.h>
#include <set>
#include <tuple>
#include <utility>
#include "verify/run/runner.h"

namespace coterie::verify {
namespace {

constexpr std::string_view kQueueUnordered = "at-least-once";
constexpr std::string_view kQueueFifo = "fifo";

class QueueGenerator final : public Generator {
 public:
  explicit QueueGenerator(QueueOptions options) : options_(options) {}

  Task<void> Step(Client* client) override {
    if (client->random().Chance(kSendChance)) co_return co_await Send(client);
    check::Call receive = NewReceive();
    if (!co_await client->Perform(&receive)) co_return;
    const check::Action& received = receive.actions[0];
    for (std::size_t i = 0; i < received.values.size(); ++i) {
      if (client->stopping() || client->random().Chance(kAbandonChance)) break;
      const bool release = client->random().Chance(kReleaseChance);
      if (release) co_await client->Sleep(kHoldBeforeRelease);
      const char* const f = release ? "release" : "delete";
      if (!co_await Settle(client, client->endpoint(), f, &received, i)) break;
    }
  }

  // A count may be approximate. So if a message is missing, the queue must stay empty for longer
  // than a lock lasts.
  Task<void> Finish(Client* client, Instant deadline) override {
    Instant last_message = client->Now();
    for (std::size_t round = 0; client->Now() < deadline; ++round) {
      const std::size_t endpoint = round % client->endpoints();
      check::Call receive = NewReceive();
      const Status done = co_await client->PerformAt(endpoint, &receive);
      const check::Action& received = receive.actions[0];
      if (!done || !received.values.empty()) last_message = client->Now();
      if (done && !received.values.empty()) {
        for (std::size_t i = 0; i < received.values.size(); ++i) {
          if (!co_await Settle(client, endpoint, "delete", &received, i)) break;
        }
        continue;
      }
      check::Call count{.actions = {{.f = "count"}}};
      const Status counted = co_await client->PerformAt(endpoint, &count);
      if (counted && count.actions[0].value == 0 &&
          (outstanding_.empty() || client->Now() - last_message > 2 * kQueueLock))
        break;
      co_await client->Sleep(kDrainInterval);
    }
  }

 private:
  static constexpr double kSendChance = 0.55;
  static constexpr double kRepeatChance = 0.1;
  static constexpr double kReleaseChance = 0.08;
  static constexpr double kAbandonChance = 0.01;
  static constexpr std::size_t kGroups = 4;
  /// New groups begin after this many calls, so that a failed consumer blocks few messages.
  static constexpr std::size_t kCallsPerGroups = 200;
  /// The nodes that grant a lock and that end it may have clocks that are this far apart.
  static constexpr Duration kClockOffset = 1s;
  /// A release excuses every delivery that overlaps it, so it waits for the other clients' calls.
  static constexpr Duration kHoldBeforeRelease = 30ms;
  static constexpr Duration kDrainInterval = 200ms;

  check::Call NewReceive() const {
    const std::int64_t lock_ms = options_.clocks_may_jump ? 0 : (kQueueLock - kClockOffset) / 1ms;
    return {.actions = {{.f = "receive"}, {.f = "lock", .value = lock_ms}}};
  }

  Task<void> Send(Client* client) {
    const bool fifo = options_.order == check::QueueOrder::kFifo;
    const std::int64_t id = client->NextValue();
    check::Call send{.actions = {{.f = "send", .value = id}}, .writes = true};
    check::Action& action = send.actions[0];
    if (fifo) {
      action.key = fmt::format(
          "g{}", (client->calls() / kCallsPerGroups * kGroups) + client->random().Below(kGroups));
      action.position = id;
    }
    // Another client may delete the message before this one has the acknowledgement.
    outstanding_.insert(id);
    const Status sent = co_await client->Perform(&send);
    if (!sent) outstanding_.erase(id);
    if (!fifo || (sent && !client->random().Chance(kRepeatChance))) co_return;
    // A value of its own shows whether the repetition is stored too.
    action.value = client->NextValue();
    std::ignore = co_await client->PerformAt((client->endpoint() + 1) % client->endpoints(), &send);
  }

  Task<Status> Settle(Client* client, std::size_t endpoint, const char* f,
                      const check::Action* received, std::size_t index) {
    const std::int64_t value = received->values[index];
    check::Call call{.actions = {{.f = f, .value = value, .position = received->positions[index]}},
                     .writes = true};
    Status done = co_await client->PerformAt(endpoint, &call);
    if (call.actions[0].f == "delete" && call.outcome != check::Call::Outcome::kFailed)
      outstanding_.erase(value);
    co_return done;
  }

  const QueueOptions options_;
  std::set<std::int64_t> outstanding_;  // acknowledged at the first attempt, and not deleted
};

}  // namespace

Workload QueueWorkload(std::unique_ptr<Driver> driver, QueueOptions options) {
  const bool fifo = options.order == check::QueueOrder::kFifo;
  return {.model = {"queue", std::string(fifo ? kQueueFifo : kQueueUnordered)},
          .driver = std::move(driver),
          .generator = std::make_unique<QueueGenerator>(options)};
}

Result<check::Findings> CheckQueueTrace(const check::Trace& trace, std::string_view level,
                                        const check::Expired& expired) {
  if (level != kQueueFifo && level != kQueueUnordered)
    return Fail(ErrorCode::kInvalidArgument, "The levels of a queue are at-least-once and fifo.");
  const auto order = level == kQueueFifo ? check::QueueOrder::kFifo : check::QueueOrder::kNone;
  return check::CheckQueue(trace, order, expired);
}

}  // namespace coterie::verify
