#include "check/log.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"

namespace coterie::check {
namespace {

using LogKinds = std::set<std::string>;
using LogRecords = std::vector<std::pair<std::int64_t, std::int64_t>>;  // offset and value

Action LogSend(std::string log, std::int64_t value, std::optional<std::int64_t> offset = {}) {
  return {.f = std::string(kLogSend), .key = std::move(log), .value = value, .position = offset};
}

/// Calls follow each other in time.
class LogTrace : public ::testing::Test {
 protected:
  Call& Add(std::vector<Action> actions, Call::Outcome outcome = Call::Outcome::kOk) {
    const auto now = static_cast<std::int64_t>(10 * trace_.size());
    return trace_.emplace_back(Call{
        .actions = std::move(actions), .invoke_ns = now, .return_ns = now + 5, .outcome = outcome});
  }
  Call& Poll(std::string log, std::int64_t from, std::int64_t end, const LogRecords& records,
             std::string_view f = kLogPoll) {
    Action action{.f = std::string(f), .key = std::move(log), .value = end, .position = from};
    for (const auto& [offset, value] : records) {
      action.positions.push_back(offset);
      action.values.push_back(value);
    }
    return Add({action});
  }
  void FinalRead(std::string log, const LogRecords& records) {
    const std::int64_t end = records.empty() ? 0 : records.back().first + 1;
    Poll(std::move(log), 0, end, records, kLogRead).final = true;
  }
  void SendThree() {
    for (std::int64_t offset = 0; offset < 3; ++offset) Add({LogSend("a", offset + 1, offset)});
  }

  Findings Check(std::string_view level = kLogGapless) {
    return CheckLogs(trace_, level, [] { return false; }).value();
  }
  LogKinds Kinds(std::string_view level = kLogGapless) {
    LogKinds kinds;
    for (const Anomaly& anomaly : Check(level).anomalies) kinds.insert(anomaly.kind);
    return kinds;
  }

  const LogRecords three_{{0, 1}, {1, 2}, {2, 3}};
  Trace trace_;
};

TEST_F(LogTrace, IsValidOnlyWithAFinalReadOfEveryLog) {
  EXPECT_EQ(Check().answer(), Answer::kUnknown);
  SendThree();
  Poll("a", 0, 3, three_, kLogRead);
  EXPECT_EQ(Check().answer(), Answer::kUnknown);
  Poll("a", 1, 3, {{1, 2}, {2, 3}}, kLogRead).final = true;
  EXPECT_EQ(Check().answer(), Answer::kUnknown);
  Poll("a", 0, 2, {{0, 1}, {1, 2}}).final = true;
  EXPECT_EQ(Check().answer(), Answer::kUnknown);
  Poll("a", 2, 3, {{2, 3}}, kLogRead).final = true;
  EXPECT_EQ(Check().answer(), Answer::kOk);
  EXPECT_EQ(CheckLogs(trace_, kLogGapless, [] { return true; })->answer(), Answer::kUnknown);
  Add({LogSend("b", 4, 0)});
  EXPECT_EQ(Check().undecided, "No final read reached the end of log b.");
  EXPECT_FALSE(CheckLogs({}, "serializable", [] { return false; }));
}

TEST_F(LogTrace, ALostRecordNamesItsSendAndTheReadThatLacksIt) {
  SendThree();
  FinalRead("a", {{0, 1}, {1, 2}});
  const Findings findings = Check();
  ASSERT_EQ(findings.anomalies.size(), 1U);
  const Anomaly& lost = findings.anomalies.front();
  EXPECT_EQ(lost.kind, "lost");
  EXPECT_EQ(lost.explanation, "Record 3 was acknowledged at offset 2, but is missing from log a.");
  EXPECT_EQ(lost.calls, (std::vector<std::size_t>{2, 3}));
  ASSERT_EQ(lost.edges.size(), 1U);
  EXPECT_EQ(lost.edges.front().from, 2U);
  EXPECT_EQ(lost.edges.front().to, 3U);
}

TEST_F(LogTrace, AnOverwrittenRecordIsLostWithoutAFinalRead) {
  Add({LogSend("a", 1, 0)});
  Add({LogSend("a", 2, 0)});
  Poll("a", 0, 1, {{0, 2}});
  EXPECT_EQ(Kinds(), LogKinds{"lost"});
}

TEST_F(LogTrace, AnUnknownSendMayBeAbsentOrLateButNotVanish) {
  Add({LogSend("a", 1)}, Call::Outcome::kUnknown);
  Add({LogSend("a", 2)}, Call::Outcome::kUnknown);
  Add({LogSend("a", 3, 0)});
  Poll("a", 0, 2, {{0, 3}, {1, 1}});
  FinalRead("a", {{0, 3}, {1, 1}});
  EXPECT_EQ(Check().answer(), Answer::kOk);
  trace_.pop_back();
  FinalRead("a", {{0, 3}});
  EXPECT_EQ(Kinds(), LogKinds{"lost"});
}

TEST_F(LogTrace, ACommitBetweenTwoFinalReadsIsNotPartial) {
  Add({LogSend("a", 1), LogSend("b", 2)}, Call::Outcome::kUnknown);
  FinalRead("a", {});
  FinalRead("b", {{0, 2}});
  EXPECT_EQ(Kinds(), LogKinds{});
  FinalRead("a", {});
  EXPECT_EQ(Kinds(), LogKinds{"partial"});
}

TEST_F(LogTrace, FindsADuplicate) {
  SendThree();
  FinalRead("a", {{0, 1}, {1, 2}, {2, 3}, {3, 2}});
  EXPECT_TRUE(Kinds().contains("duplicate"));
}

TEST_F(LogTrace, FindsAbortedAndPhantomRecords) {
  Add({LogSend("a", 1, 0), {.f = std::string(kLogAbort)}}, Call::Outcome::kFailed);
  Poll("a", 0, 1, {{0, 1}});
  EXPECT_EQ(Kinds(), LogKinds{"aborted"});
  trace_.clear();
  Poll("a", 0, 1, {{0, 1}});
  Add({LogSend("a", 1)}, Call::Outcome::kUnknown);
  EXPECT_EQ(Kinds(), LogKinds{"phantom"});
}

TEST_F(LogTrace, OffsetsRespectRealTime) {
  Add({LogSend("a", 1, 1)});
  Add({LogSend("a", 2, 0)});
  FinalRead("a", {{0, 2}, {1, 1}});
  EXPECT_EQ(Kinds(), LogKinds{"reordered"});
  trace_[1].invoke_ns = trace_[0].return_ns;
  EXPECT_EQ(Check().answer(), Answer::kOk);
}

TEST_F(LogTrace, ACallKeepsItsOrder) {
  Add({LogSend("a", 1), LogSend("a", 2)}, Call::Outcome::kUnknown);
  FinalRead("a", {{0, 2}, {1, 1}});
  EXPECT_EQ(Kinds(), LogKinds{"reordered"});
}

TEST_F(LogTrace, ARecordStaysAtItsAcknowledgedOffset) {
  Add({LogSend("a", 1, 5)});
  FinalRead("a", {{0, 1}});
  EXPECT_EQ(Kinds(), LogKinds{"reordered"});
}

TEST_F(LogTrace, AStreamAndTheGlobalLogHaveOneOrder) {
  Add({LogSend("a", 1, 0), LogSend("all", 1, 1)});
  Add({LogSend("a", 2, 1), LogSend("all", 2, 0)}).invoke_ns = 0;
  FinalRead("a", {{0, 1}, {1, 2}});
  FinalRead("all", {{0, 2}, {1, 1}});
  EXPECT_EQ(Kinds(), LogKinds{"reordered"});
}

TEST_F(LogTrace, PollsAgreeOnEveryOffset) {
  Add({LogSend("a", 1)}, Call::Outcome::kUnknown);
  Add({LogSend("a", 2)}, Call::Outcome::kUnknown);
  Poll("a", 0, 1, {{0, 1}});
  Poll("a", 0, 1, {{0, 2}});
  EXPECT_EQ(Kinds(), LogKinds{"divergent"});
}

TEST_F(LogTrace, APollSkipsNothingInItsRange) {
  SendThree();
  Poll("a", 0, 3, {{0, 1}, {2, 3}});
  FinalRead("a", three_);
  EXPECT_EQ(Kinds(kLogOrdered), LogKinds{"skipped"});
}

TEST_F(LogTrace, OnlyAGaplessLogNeedsARecordAtEveryOffset) {
  Add({LogSend("a", 1, 0)});
  Add({LogSend("a", 2, 2)});
  FinalRead("a", {{0, 1}, {2, 2}});
  EXPECT_EQ(Kinds(), LogKinds{"gap"});
  EXPECT_EQ(Check(kLogOrdered).answer(), Answer::kOk);
}

TEST_F(LogTrace, APollMayLagButAReadMayNot) {
  SendThree();
  Poll("a", 0, 1, {{0, 1}});
  FinalRead("a", three_);
  EXPECT_EQ(Check().answer(), Answer::kOk);
  trace_[3].actions.front().f = kLogRead;
  EXPECT_EQ(Kinds(), LogKinds{"stale"});
}

TEST_F(LogTrace, AConditionHoldsOnlyAtItsOffset) {
  SendThree();
  trace_[2].actions.front().positions = {2};
  FinalRead("a", three_);
  EXPECT_EQ(Check().answer(), Answer::kOk);
  trace_[2].actions.front().positions = {1};
  EXPECT_EQ(Kinds(), LogKinds{"condition"});
}

TEST_F(LogTrace, ARejectionNeedsAConflict) {
  Add({LogSend("a", 1, 0)});
  Add({LogSend("a", 2)}, Call::Outcome::kFailed).rejected = true;
  trace_[1].actions.front().positions = {1};
  Add({LogSend("a", 3, 1)});
  FinalRead("a", {{0, 1}, {1, 3}});
  EXPECT_EQ(Kinds(), LogKinds{"condition"});
  trace_[2].invoke_ns = trace_[1].return_ns;
  EXPECT_EQ(Check().answer(), Answer::kOk);
}

// Whatever single number of a poll is changed, the trace is no longer valid.
TEST_F(LogTrace, NoDamagedPollIsValid) {
  SendThree();
  Poll("a", 0, 3, three_);
  FinalRead("a", three_);
  const Trace valid = trace_;
  const std::vector<std::int64_t> numbers{INT64_MIN, -1, 0, 1, 2, 3, 4, INT64_MAX};
  for (const std::size_t call : {3, 4}) {
    for (std::size_t field = 0; field < 8; ++field) {
      for (const std::int64_t number : numbers) {
        trace_ = valid;
        Action& poll = trace_[call].actions.front();
        std::int64_t& changed = field < 3   ? poll.values[field]
                                : field < 6 ? poll.positions[field - 3]
                                : field < 7 ? *poll.position
                                            : *poll.value;
        if (std::exchange(changed, number) == number) continue;
        EXPECT_NE(Check().answer(), Answer::kOk) << call << " " << field << " " << number;
      }
    }
  }
}

TEST_F(LogTrace, AMillionCallsLong) {
  constexpr std::size_t kCalls = 1'000'000;
  Random random(1);
  std::map<std::string, LogRecords> logs;
  trace_.reserve(kCalls + 3);
  for (std::int64_t value = 1; trace_.size() < kCalls; ++value) {
    const std::string name = std::to_string(random.Below(3));
    LogRecords& log = logs[name];
    const std::int64_t end = std::ssize(log);
    if (random.Chance(0.5)) {
      Add({LogSend(name, value, end)});
      log.emplace_back(end, value);
    } else {
      const std::int64_t from = end - std::min<std::int64_t>(end, 12);
      Poll(name, from, end, LogRecords(log.begin() + from, log.end()), kLogRead);
    }
  }
  for (const auto& [name, log] : logs) FinalRead(name, log);
  EXPECT_EQ(Check().answer(), Answer::kOk);
}

}  // namespace
}  // namespace coterie::check
