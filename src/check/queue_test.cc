#include "check/queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/random.h"

namespace coterie::check {
namespace {

/// Calls that follow each other at intervals of 10 ms. Locks last 1 s.
struct QueueScript {
  using Outcome = Call::Outcome;

  QueueScript& Add(std::vector<Action> actions, Outcome outcome = Outcome::kOk) {
    now_ms += 10;
    trace.push_back({.actions = std::move(actions),
                     .invoke_ns = now_ms * 1'000'000,
                     .return_ns = (now_ms + 5) * 1'000'000,
                     .outcome = outcome});
    return *this;
  }
  QueueScript& Send(std::int64_t value, Outcome outcome = Outcome::kOk, std::int64_t id = 0) {
    return Add({{.f = "send", .key = "g", .value = value, .position = id == 0 ? value : id}},
               outcome);
  }
  QueueScript& Receive(const std::vector<std::int64_t>& values) {
    Action receive{.f = "receive", .values = values};
    for (const std::int64_t value : values)
      receive.positions.push_back(receipts[value] = ++last_receipt);
    return Add({std::move(receive), {.f = "lock", .value = 1000}});
  }
  QueueScript& Delete(std::int64_t value, Outcome outcome = Outcome::kOk) {
    return Add({{.f = "delete", .value = value, .position = receipts[value]}}, outcome);
  }
  QueueScript& Release(std::int64_t value, Outcome outcome = Outcome::kOk) {
    return Add({{.f = "release", .value = value, .position = receipts[value]}}, outcome);
  }
  QueueScript& Expire() {
    now_ms += 1000;
    return *this;
  }

  /// The kind of the first anomaly, "undecided" or "valid".
  std::string Check(QueueOrder order = QueueOrder::kFifo, std::int64_t remaining = 0) {
    Add({{.f = "count", .value = remaining}}).trace.back().final = true;
    const Findings findings = CheckQueue(trace, order, [] { return false; });
    if (!findings.anomalies.empty()) return findings.anomalies.front().kind;
    return findings.undecided.empty() ? "valid" : "undecided";
  }

  Trace trace;
  std::map<std::int64_t, std::int64_t> receipts;
  std::int64_t last_receipt = 0;
  std::int64_t now_ms = 0;
};

constexpr auto kQueueFailed = Call::Outcome::kFailed;
constexpr auto kQueueUnknown = Call::Outcome::kUnknown;

QueueScript HeldMessage() { return QueueScript().Send(1).Receive({1}); }

TEST(CheckQueue, NeedsAnEmptyQueueAndADelivery) {
  EXPECT_EQ(HeldMessage().Delete(1).Check(), "valid");
  EXPECT_EQ(HeldMessage().Delete(1).Send(2).Check(QueueOrder::kFifo, 1), "undecided");
  EXPECT_EQ(QueueScript().Send(1, kQueueUnknown).Check(), "undecided");
  const Trace trace = HeldMessage().Delete(1).trace;
  EXPECT_EQ(CheckQueue(trace, QueueOrder::kNone, [] { return false; }).answer(), Answer::kUnknown);
}

TEST(CheckQueue, FindsLostAndPhantomMessages) {
  EXPECT_EQ(HeldMessage().Delete(1).Send(2).Check(), "lost");
  EXPECT_EQ(HeldMessage().Delete(1).Send(2, kQueueUnknown).Check(), "valid");
  EXPECT_EQ(HeldMessage().Release(1).Check(), "lost");
  EXPECT_EQ(HeldMessage().Delete(1, kQueueFailed).Check(), "lost");
  EXPECT_EQ(HeldMessage().Delete(1, kQueueUnknown).Check(), "valid");
  EXPECT_EQ(QueueScript().Receive({kForeignValue}).Check(), "phantom");
  EXPECT_EQ(QueueScript().Send(1, kQueueFailed).Receive({1}).Delete(1).Check(), "phantom");
  EXPECT_EQ(QueueScript().Receive({1}).Send(1).Delete(1).Check(), "phantom");
}

TEST(CheckQueue, AllowsARedeliveryOnlyAfterAReleaseOrAnExpiry) {
  EXPECT_EQ(HeldMessage().Receive({1}).Delete(1).Check(), "two-holders");
  EXPECT_EQ(HeldMessage().Release(1, kQueueFailed).Receive({1}).Delete(1).Check(), "two-holders");
  EXPECT_EQ(HeldMessage().Release(1, kQueueUnknown).Receive({1}).Delete(1).Check(), "valid");
  EXPECT_EQ(HeldMessage().Expire().Receive({1}).Delete(1).Check(), "valid");
  EXPECT_EQ(HeldMessage().Delete(1).Expire().Receive({1}).Check(), "redelivered");
  EXPECT_EQ(HeldMessage().Expire().Delete(1).Receive({1}).Delete(1).Check(), "valid");
  EXPECT_EQ(HeldMessage().Delete(1, kQueueUnknown).Expire().Receive({1}).Check(), "valid");
}

TEST(CheckQueue, FindsDuplicates) {
  const auto twice = [](Call::Outcome first) {
    return QueueScript().Send(1, first).Send(2, Call::Outcome::kOk, 1);
  };
  EXPECT_EQ(twice(Call::Outcome::kOk).Receive({1}).Delete(1).Check(), "valid");
  EXPECT_EQ(twice(Call::Outcome::kOk).Receive({2}).Delete(2).Check(), "duplicate");
  EXPECT_EQ(twice(kQueueUnknown).Receive({2}).Delete(2).Check(), "valid");
  EXPECT_EQ(twice(kQueueUnknown).Receive({1, 2}).Delete(1).Delete(2).Check(), "duplicate");
  EXPECT_EQ(QueueScript().Send(1).Receive({1, 1}).Delete(1).Check(), "duplicate");
}

TEST(CheckQueue, FindsReorderingInAFifoQueueOnly) {
  const auto two = [] { return QueueScript().Send(1).Send(2); };
  EXPECT_EQ(two().Receive({1, 2}).Delete(2).Delete(1).Check(), "valid");
  EXPECT_EQ(two().Receive({2, 1}).Delete(2).Delete(1).Check(), "reordered");
  EXPECT_EQ(two().Receive({2, 1}).Delete(2).Delete(1).Check(QueueOrder::kNone), "valid");
  EXPECT_EQ(two().Receive({1}).Receive({2}).Delete(1).Delete(2).Check(), "reordered");
  EXPECT_EQ(two().Receive({1, 2}).Expire().Receive({2}).Delete(1).Delete(2).Check(), "reordered");
  EXPECT_EQ(
      QueueScript().Send(1, kQueueUnknown).Send(2).Receive({2, 1}).Delete(1).Delete(2).Check(),
      "valid");
}

TEST(CheckQueue, NamesOnlyCallsOfAnyTrace) {
  Random random(1);
  for (int run = 0; run < 500; ++run) {
    QueueScript script;
    const auto value = [&random] { return static_cast<std::int64_t>(1 + random.Below(4)); };
    for (int i = 1; i <= 4; ++i) {
      const auto outcome = static_cast<Call::Outcome>(random.Below(3));
      const std::int64_t received = value();
      script.Send(i, outcome, value()).Receive({value(), received}).Delete(received, outcome);
    }
    if (run % 5 == 0) script.trace[random.Below(script.trace.size())].actions.pop_back();
    const Findings findings = CheckQueue(script.trace, QueueOrder::kFifo, [] { return false; });
    EXPECT_NE(findings.answer(), Answer::kOk);
    for (const Anomaly& anomaly : findings.anomalies)
      EXPECT_LT(std::ranges::max(anomaly.calls), script.trace.size());
  }
}

TEST(CheckQueueLong, ChecksAMillionCalls) {
  QueueScript script;
  for (std::int64_t value = 1; script.trace.size() < 1'000'000; ++value)
    script.Send(value).Receive({value}).Delete(value);
  EXPECT_EQ(script.Check(), "valid");
  EXPECT_EQ(script.Send(1'000'000).Check(), "lost");
}

}  // namespace
}  // namespace coterie::check
