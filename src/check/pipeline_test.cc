#include "check/pipeline.h"

#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string>

namespace coterie::check {
namespace {

// The calls of ValidPipeline.
enum PipelineCall : std::uint8_t {
  kProducer,
  kFirst,
  kSecond,
  kAborted,
  kUndecided,
  kPoll,
  kLookUp,
  kDrain,
  kFinalLookUp,
  kFinalRead
};

Action Publishing(std::int64_t value) { return {.f = "publish", .key = "out", .value = value}; }

Action Consuming(std::vector<std::int64_t> values, std::vector<std::int64_t> offsets) {
  return {
      .f = "consume", .key = "in", .values = std::move(values), .positions = std::move(offsets)};
}

Action Reading(std::vector<std::int64_t> values) {
  Action read{.f = "read", .key = "out", .value = std::ssize(values), .position = 0};
  for (std::int64_t offset = 0; offset < std::ssize(values); ++offset)
    read.positions.push_back(offset);
  read.values = std::move(values);
  return read;
}

/// The inputs 1 and 2 become the records 10, 12 and 13. A savepoint undoes 11, 14 is aborted, and
/// 15 has an unknown outcome and no row.
Trace ValidPipeline() {
  Trace trace{
      {.actions = {{"produce", "in", 1, 0}, {"produce", "in", 2, 1}}, .writes = true},
      {.actions = {Consuming({1}, {0}),
                   Publishing(10),
                   {.f = "savepoint"},
                   Consuming({2}, {1}),
                   Publishing(11),
                   {.f = "roll-back"},
                   {.f = "increment", .key = "counter", .position = 1}},
       .writes = true},
      {.actions = {Consuming({2}, {1}), Publishing(12), Publishing(13)}, .writes = true},
      {.actions = {Consuming({2}, {1}), Publishing(14)}, .writes = true},
      {.actions = {Consuming({2}, {1}), Publishing(15)}, .writes = true},
      {.actions = {Reading({10})}},
      {.actions = {{.f = "look-up", .values = {10}, .positions = {10}}}},
      {.actions = {Consuming({}, {})}, .writes = true},
      {.actions = {{.f = "look-up", .values = {12, 13}, .positions = {11, 12, 13, 14, 15}}}},
      {.actions = {Reading({10, 12, 13})}}};
  for (std::int64_t index = 0; Call& call : trace) {
    call.final = index >= kDrain;
    call.process = static_cast<std::uint64_t>(index);
    call.invoke_ns = 10 * index++;
    call.return_ns = call.invoke_ns + 5;
    call.outcome = Call::Outcome::kOk;
  }
  trace[kAborted].outcome = Call::Outcome::kFailed;
  trace[kUndecided].outcome = Call::Outcome::kUnknown;
  return trace;
}

/// The kinds of anomalies after the change, or else the answer.
std::string PipelineVerdict(const std::function<void(Trace&)>& change) {
  Trace trace = ValidPipeline();
  change(trace);
  const Findings findings =
      CheckPipeline(trace, kPipelineExactlyOnce, [] { return false; }).value();
  std::set<std::string> kinds;
  for (const Anomaly& anomaly : findings.anomalies) kinds.insert(anomaly.kind);
  std::string verdict;
  for (const std::string& kind : kinds) verdict += (verdict.empty() ? "" : " ") + kind;
  return verdict.empty() ? std::string(NameOf(findings.answer())) : verdict;
}

std::string VerdictOnOutput(const std::vector<std::int64_t>& values) {
  return PipelineVerdict([&](Trace& trace) { trace[kFinalRead].actions = {Reading(values)}; });
}

TEST(CheckPipeline, TheOutputHasEachCommittedRecordOnce) {
  EXPECT_EQ(VerdictOnOutput({10, 12, 13}), "ok");
  EXPECT_EQ(VerdictOnOutput({10, 12}), "lost");
  EXPECT_EQ(VerdictOnOutput({10, 12, 13, 13}), "duplicate");
  EXPECT_EQ(VerdictOnOutput({10, 13, 12}), "reordered");
  EXPECT_EQ(VerdictOnOutput({10, 11, 12, 13}), "aborted");
  EXPECT_EQ(VerdictOnOutput({10, 12, 13, 14}), "aborted");
  EXPECT_EQ(VerdictOnOutput({10, 12, 13, 99}), "phantom");
  EXPECT_EQ(PipelineVerdict([](Trace& trace) { trace[kPoll].actions[0].value = 2; }), "divergent");
}

TEST(CheckPipeline, OnlyDependentTransactionsHaveAnOrder) {
  const auto swapped = [](const Action& second, std::uint64_t process = kSecond) {
    return PipelineVerdict([&](Trace& trace) {
      trace[kProducer].actions.pop_back();
      if (second.f == "consume") trace[kProducer] = ValidPipeline()[kProducer];
      trace[kSecond].actions[0] = second;
      trace[kSecond].process = process;
      trace[kPoll].actions = {Reading({})};
      trace[kFinalRead].actions = {Reading({12, 13, 10})};
    });
  };
  const Action unrelated{.f = "observe", .key = "counter", .position = 0};
  EXPECT_EQ(swapped(unrelated), "ok");
  EXPECT_EQ(swapped(unrelated, kFirst), "reordered");
  EXPECT_EQ(swapped({.f = "observe", .key = "counter", .position = 1}), "reordered");
  EXPECT_EQ(swapped({.f = "increment", .key = "counter", .position = 2}), "reordered");
  EXPECT_EQ(swapped(Consuming({2}, {1})), "reordered");
}

TEST(CheckPipeline, RowsPrecedeRecordsAndShareTheirFate) {
  const auto rows = [](PipelineCall call, const std::vector<std::int64_t>& values) {
    return PipelineVerdict([&](Trace& trace) { trace[call].actions[0].values = values; });
  };
  EXPECT_EQ(rows(kLookUp, {}), "early");
  EXPECT_EQ(rows(kFinalLookUp, {12}), "lost");
  EXPECT_EQ(rows(kFinalLookUp, {11, 12, 13}), "aborted");
  // The row decides the unknown outcome: the record is due, and the input was consumed again.
  EXPECT_EQ(rows(kFinalLookUp, {12, 13, 15}), "duplicate lost");
  EXPECT_EQ(PipelineVerdict([](Trace& trace) { trace[kSecond].outcome = Call::Outcome::kUnknown; }),
            "ok");
}

TEST(CheckPipeline, OneCommittedTransactionConsumesEachInput) {
  const auto consumed = [](PipelineCall call, const Action& action) {
    return PipelineVerdict([&](Trace& trace) { trace[call].actions[0] = action; });
  };
  EXPECT_EQ(consumed(kSecond, {"claim", "in", 1, 1}), "ok");
  EXPECT_EQ(PipelineVerdict([](Trace& trace) {
              trace[kFirst].actions.erase(trace[kFirst].actions.begin());
              trace[kSecond].actions.insert(trace[kSecond].actions.begin(), Consuming({1}, {0}));
              trace[kFirst].process = trace[kSecond].process;
            }),
            "ok")
      << "two statements of one transaction consume";
  EXPECT_EQ(consumed(kSecond, Consuming({}, {})), "lost");
  EXPECT_EQ(consumed(kSecond, Consuming({1, 2}, {0, 1})), "duplicate");
  EXPECT_EQ(consumed(kSecond, Consuming({1}, {1})), "phantom");
  EXPECT_EQ(consumed(kSecond, {"claim", "in", 1, 0}), "lost skipped");
  EXPECT_EQ(consumed(kFirst, Consuming({}, {})), "lost skipped");
}

TEST(CheckPipeline, IsUndecidedWithoutTheFinalCalls) {
  for (const PipelineCall call : {kFinalLookUp, kFinalRead})
    EXPECT_EQ(
        PipelineVerdict([call](Trace& trace) { trace[call].outcome = Call::Outcome::kFailed; }),
        "unknown");
  EXPECT_EQ(PipelineVerdict([](Trace& trace) {
              trace[kSecond].actions[0] = Consuming({}, {});
              trace[kDrain].outcome = Call::Outcome::kFailed;
            }),
            "unknown");
  EXPECT_FALSE(CheckPipeline({}, "serializable", [] { return false; }));
}

}  // namespace
}  // namespace coterie::check
