#include "verify/workloads/watches.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <deque>
#include <utility>
#include "verify/run/runner.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kWatchWriters = 3;
constexpr std::size_t kWatchWatchers = 3;
constexpr std::size_t kWatchPollsOfStepMax = 32;
// A state has all values of its prefix, so the writers move on to a new one.
constexpr std::size_t kWatchPutsPerState = 48;
constexpr std::size_t kWatchStallsBeforeMove = 3;
constexpr double kWatchMoveChance = 0.2;

class WatchGenerator final : public Generator {
 public:
  explicit WatchGenerator(std::size_t puts_per_prefix) : puts_per_prefix_(puts_per_prefix) {}

  Task<void> Step(Client* client) override {
    if (client->number() >= kWatchWriters) {
      co_await Follow(client, &watchers_[client->number() - kWatchWriters]);
      co_return;
    }
    if (prefixes_.back().puts == puts_per_prefix_) prefixes_.emplace_back();
    co_await Put(client, client->endpoint(), prefixes_.size() - 1);
  }

  // A watcher notices a missing event only by a later one, so a put precedes the final watches.
  Task<void> Finish(Client* client, Instant deadline) override {
    for (std::size_t number = 0; number < prefixes_.size(); ++number) {
      const Prefix& prefix = prefixes_[number];
      const std::int64_t start = prefix.covered;
      if (start >= prefix.acknowledged && number + 1 < prefixes_.size()) continue;
      for (std::size_t attempt = 0; client->Now() < deadline; ++attempt) {
        const bool written = co_await Put(client, attempt % client->endpoints(), number);
        if (written) break;
        co_await client->Sleep(200ms);
      }
      for (std::size_t endpoint = 0; endpoint < client->endpoints(); ++endpoint) {
        Watcher watcher{number, start};
        do {
          const bool advanced = co_await Poll(client, &watcher, endpoint);
          if (!advanced) co_await client->Sleep(200ms);
        } while (watcher.cursor < prefix.acknowledged && client->Now() < deadline);
      }
    }
  }

 private:
  struct Prefix {
    std::size_t puts = 0;
    std::size_t in_progress = 0;
    std::int64_t acknowledged = 0;  ///< the highest revision of a put
    std::int64_t covered = 0;       ///< the highest revision that a watcher has reached
  };
  struct Watcher {
    std::size_t prefix = 0;
    std::int64_t cursor = 0;
    std::size_t moves = 0;
    std::size_t stalls = 0;  ///< consecutive polls that did not advance
  };

  static std::string NameOf(std::size_t prefix) { return fmt::format("watched{}", prefix); }

  Task<bool> Put(Client* client, std::size_t endpoint, std::size_t number) {
    Prefix& prefix = prefixes_[number];
    check::Call put{.actions = {{.f = "put", .key = NameOf(number), .value = client->NextValue()}},
                    .writes = true};
    ++prefix.puts;
    ++prefix.in_progress;
    const Status done = co_await client->PerformAt(endpoint, &put);
    --prefix.in_progress;
    if (done)
      prefix.acknowledged = std::max(prefix.acknowledged, put.actions[0].position.value_or(0));
    co_return done.has_value();
  }

  /// Returns whether the watcher has advanced. After an error it is at the next endpoint.
  Task<bool> Poll(Client* client, Watcher* watcher, std::size_t endpoint) {
    Prefix& prefix = prefixes_[watcher->prefix];
    const std::int64_t before = watcher->cursor;
    check::Call watch{.actions = {{.f = "watch", .key = NameOf(watcher->prefix), .value = before}}};
    const Status done = co_await client->PerformAt(endpoint, &watch);
    if (!done) {
      if (done.error().code == ErrorCode::kCompacted) watcher->cursor = prefix.acknowledged;
      ++watcher->moves;
      co_return false;
    }
    watcher->cursor = std::max(before, watch.actions[0].position.value_or(0));
    prefix.covered = std::max(prefix.covered, watcher->cursor);
    co_return watcher->cursor > before;
  }

  /// A watcher does not move with the other clients, but only once it has read all that its stream
  /// holds. Otherwise an anomaly in the unread events would go unnoticed.
  Task<void> Follow(Client* client, Watcher* watcher) {
    const Prefix& prefix = prefixes_[watcher->prefix];
    const std::size_t endpoint = (client->number() + watcher->moves) % client->endpoints();
    for (std::size_t polls = 1;; ++polls) {
      const bool advanced = co_await Poll(client, watcher, endpoint);
      watcher->stalls = advanced ? 0 : watcher->stalls + 1;
      if (!advanced || (prefix.in_progress == 0 && watcher->cursor >= prefix.acknowledged)) break;
      if (polls == kWatchPollsOfStepMax || client->stopping()) co_return;
    }
    if (watcher->prefix + 1 < prefixes_.size()) *watcher = {watcher->prefix + 1, 0, watcher->moves};
    const bool waits = watcher->stalls > 0 && watcher->stalls < kWatchStallsBeforeMove;
    if (waits || !client->random().Chance(kWatchMoveChance)) co_return;
    ++watcher->moves;
    client->Disconnect();
    // Changes accumulate meanwhile, which the next node must send from its history.
    if (client->random().Chance(0.5)) co_await client->Sleep(500ms);
  }

  const std::size_t puts_per_prefix_;
  std::deque<Prefix> prefixes_ = std::deque<Prefix>(1);  // references to it outlive suspensions
  std::array<Watcher, kWatchWatchers> watchers_{};
};

}  // namespace

Workload WatchWorkload(std::unique_ptr<Driver> driver, check::WatchDelivery delivery) {
  const bool events = delivery == check::WatchDelivery::kEvents;
  Workload workload{
      .model = {"watch", events ? "events" : "states"},
      .driver = std::move(driver),
      .generator = std::make_unique<WatchGenerator>(events ? SIZE_MAX : kWatchPutsPerState),
      .clients = kWatchWriters + kWatchWatchers};
  // A node serves a stream from its own replica, so a quiet stream says nothing about its quorum.
  if (events) workload.service.reads = Service::Need::kNothingPromised;
  return workload;
}

Result<check::Findings> CheckWatchTrace(const check::Trace& trace, std::string_view level,
                                        const check::Expired& expired) {
  using enum check::WatchDelivery;
  if (level != "events" && level != "states")
    return Fail(ErrorCode::kInvalidArgument, "The levels of watches are events and states.");
  return check::CheckWatches(trace, level == "events" ? kEvents : kStates, expired);
}

}  // namespace coterie::verify
