#include "verify/workloads/log.h"

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>
#include "base/text.h"
#include "check/log.h"
#include "verify/run/runner.h"

namespace coterie::verify {
namespace {

constexpr std::int64_t kLogBatchMax = 3;
constexpr std::int64_t kLogRewindMax = 20;
constexpr Duration kLogRetryInterval = 100ms;
/// A final read that ends before an acknowledged offset is repeated for this long.
constexpr Duration kLogCatchUpTime = 5s;

class LogGenerator final : public Generator {
 public:
  explicit LogGenerator(LogFeatures features) : features_(features) {
    for (std::size_t log = 0; log < kLogCount; ++log) logs_.push_back(std::to_string(log));
    if (features.global_log) logs_.emplace_back(kGlobalLog);
  }

  Task<void> Step(Client* client) override {
    Random& random = client->random();
    if (random.Chance(0.5)) {
      check::Call call = ChooseSends(*client);
      const Status done = co_await client->Perform(&call);
      if (done) NoteEnds(call);
      co_return;
    }
    const std::string& log = logs_[random.Below(logs_.size())];
    const bool reads = features_.reads && random.Chance(0.5);
    std::int64_t& cursor = cursors_[{client->number(), log, reads}];
    if (random.Chance(0.1)) cursor -= std::min(cursor, random.Between(1, kLogRewindMax));
    co_await Poll(client, client->endpoint(), log, reads);
  }

  // A call of unknown outcome may commit between the reads of two logs. The second round tells
  // that from a partial commit.
  Task<void> Finish(Client* client, Instant deadline) override {
    for (int round = 0; round < 2; ++round) {
      for (const std::string& log : logs_) co_await ReadToEnd(client, log, deadline);
    }
    if (features_.subscriptions) co_await AwaitNewRecord(client, logs_.front(), deadline);
  }

 private:
  /// Continues at the client's cursor. True: it reached the end of the log.
  Task<bool> Poll(Client* client, std::size_t endpoint, std::string log, bool reads) {
    std::int64_t& cursor = cursors_[{client->number(), log, reads}];
    check::Call call{.actions = {{.f = std::string(reads ? check::kLogRead : check::kLogPoll),
                                  .key = log,
                                  .position = cursor}}};
    const Status done = co_await client->PerformAt(endpoint, &call);
    if (!done) co_return false;
    cursor = call.actions.front().value.value_or(0);
    ends_[log] = std::max(ends_[log], cursor);
    co_return call.actions.front().f == check::kLogRead;
  }

  check::Call ChooseSends(Client& client) {
    Random& random = client.random();
    check::Call call{.writes = true};
    const std::size_t first = random.Below(kLogCount);
    const std::size_t logs = features_.transactions ? 1 + random.Below(kLogCount) : 1;
    for (std::size_t i = 0; i < logs; ++i) {
      const std::string& log = logs_[(first + i) % kLogCount];
      const std::size_t start = call.actions.size();
      for (std::int64_t left = random.Between(1, kLogBatchMax); left > 0; --left) {
        call.actions.push_back(
            {.f = std::string(check::kLogSend), .key = log, .value = client.NextValue()});
      }
      if (features_.conditions && random.Chance(0.4)) call.actions[start].positions = {ends_[log]};
    }
    for (std::size_t i = 0, sends = call.actions.size(); features_.global_log && i < sends; ++i) {
      call.actions.push_back({.f = std::string(check::kLogSend),
                              .key = std::string(kGlobalLog),
                              .value = call.actions[i].value});
    }
    if (features_.aborts && random.Chance(0.2))
      call.actions.push_back({.f = std::string(check::kLogAbort)});
    return call;
  }

  void NoteEnds(const check::Call& call) {
    for (const check::Action& action : call.actions)
      ends_[action.key] = std::max(ends_[action.key], action.position.value_or(-1) + 1);
  }

  Task<void> ReadToEnd(Client* client, std::string log, Instant deadline) {
    const std::int64_t& cursor = cursors_[{client->number(), log, true}];
    for (Instant progress = client->Now(); client->Now() < deadline;) {
      const std::int64_t from = cursor;
      const bool at_end = co_await Poll(client, final_endpoint_, log, /*reads=*/true);
      if (cursor > from) progress = client->Now();
      const bool caught_up = cursor >= ends_[log] || client->Now() >= progress + kLogCatchUpTime;
      if (at_end && caught_up) co_return;
      if (cursor > from) continue;
      final_endpoint_ = (final_endpoint_ + 1) % client->endpoints();
      co_await client->Sleep(kLogRetryInterval);
    }
  }

  /// A poll may lag, so only this shows that a subscription goes on after it has caught up.
  Task<void> AwaitNewRecord(Client* client, std::string log, Instant deadline) {
    std::int64_t& cursor = cursors_[{client->number(), log, false}];
    cursor = cursors_[{client->number(), log, true}];
    for (bool sent = false; client->Now() < deadline;) {
      co_await Poll(client, final_endpoint_, log, /*reads=*/false);
      if (sent && cursor >= ends_[log]) co_return;
      if (!sent) {
        check::Call call{.actions = {{.f = std::string(check::kLogSend),
                                      .key = log,
                                      .value = client->NextValue()}},
                         .writes = true};
        const Status done = co_await client->PerformAt(final_endpoint_, &call);
        sent = done.has_value();
        if (sent) NoteEnds(call);
      }
      co_await client->Sleep(kLogRetryInterval);
    }
  }

  const LogFeatures features_;
  std::vector<std::string> logs_;
  // By client and log. Reads have their own, so that polls can continue one subscription.
  std::map<std::tuple<std::size_t, std::string, bool>, std::int64_t> cursors_;
  std::map<std::string, std::int64_t> ends_;  // the highest that any client has seen
  std::size_t final_endpoint_ = 0;
};

}  // namespace

std::unique_ptr<Generator> NewLogGenerator(LogFeatures features) {
  return std::make_unique<LogGenerator>(features);
}

std::int64_t ParseLogValue(std::string_view text) {
  const auto value = text::ParseUnsigned(text);
  return value && std::in_range<std::int64_t>(*value) ? static_cast<std::int64_t>(*value)
                                                      : check::kForeignValue;
}

}  // namespace coterie::verify
