#include "check/sets.h"

#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

#include "check/linearizable.h"
#include "check/registers.h"

namespace coterie::check {
namespace {

using VisibilityLevel = Visibility::Level;
using Lines = std::vector<std::string>;

/// Calls of one key, one after the other: "1 add 5" is client 1 at endpoint 1, "2 read 5 6" and
/// "2 final 5" are reads, "add?" has an unknown outcome, and "add!" failed. A write's second
/// number is its reply.
Trace OneKeyTrace(const Lines& lines, bool sets) {
  Trace trace;
  for (const std::string& line : lines) {
    std::istringstream words(line);
    Call call{.actions = {{.key = "x"}}, .invoke_ns = 10 * std::ssize(trace)};
    Action& action = call.actions[0];
    words >> call.process >> action.f;
    call.endpoint = std::to_string(call.process);
    call.return_ns = call.invoke_ns + 5;
    call.outcome = Call::Outcome::kOk;
    if (action.f.ends_with('?')) call.outcome = Call::Outcome::kUnknown;
    if (action.f.ends_with('!')) call.outcome = Call::Outcome::kFailed;
    if (!call.ok()) action.f.pop_back();
    call.final = action.f == "final";
    if (call.final) action.f = "read";
    call.writes = action.f != "read";
    for (std::int64_t value = 0; words >> value;) {
      if (sets && !call.writes) {
        action.values.push_back(value);
      } else if (call.writes && action.value) {
        action.position = value;
      } else {
        action.value = value;
      }
    }
    trace.push_back(call);
  }
  return trace;
}

std::string FirstKind(const Findings& findings) {
  if (!findings.anomalies.empty()) return findings.anomalies[0].kind;
  return findings.undecided.empty() ? "valid" : "undecided";
}

std::string OfSet(const Lines& lines, Visibility visibility = {}) {
  return FirstKind(CheckSets(OneKeyTrace(lines, true), visibility, [] { return false; }));
}

std::string OfCounter(const Lines& lines) {
  return FirstKind(CheckCounters(OneKeyTrace(lines, false), {}, [] { return false; }));
}

std::string OfRegister(const Lines& lines, VisibilityLevel level = VisibilityLevel::kEventual) {
  return FirstKind(CheckRegisterConvergence(OneKeyTrace(lines, false), {level}));
}

TEST(SetChecker, JudgesWhatRemovalsAndUpdatesFound) {
  const Lines missed{"1 add 5", "2 remove 5 0", "1 final 5", "2 final 5"};
  EXPECT_EQ(OfSet(missed), "wrong-reply");
  EXPECT_EQ(OfSet(missed, {VisibilityLevel::kRegular}), "wrong-reply");
  EXPECT_EQ(OfSet(missed, {VisibilityLevel::kSession}), "valid");
  EXPECT_EQ(OfSet(missed, {VisibilityLevel::kEventual}), "valid");
  EXPECT_EQ(OfSet({"1 add 5", "2 read 5", "2 remove 5 0", "1 final 5", "2 final 5"},
                  {VisibilityLevel::kSession}),
            "wrong-reply");
  EXPECT_EQ(
      OfSet({"1 add 5", "1 read 5", "1 update 5 1", "1 remove 5 1", "1 update 5 0", "1 final"}),
      "valid");
  EXPECT_EQ(OfSet({"1 add 5", "1 update 5 0", "1 final 5"}), "wrong-reply");
  EXPECT_EQ(OfSet({"1 add 5", "1 remove 5 1", "1 update 5 1", "1 final"}), "wrong-reply");
  Lines all_missed;
  for (int element = 1; element <= 10; ++element) {
    const std::string number = std::to_string(element);
    all_missed.insert(all_missed.end(), {"1 add " + number, "1 remove " + number + " 0"});
  }
  all_missed.emplace_back("1 final 1 2 3 4 5 6 7 8 9 10");
  EXPECT_EQ(OfSet(all_missed, {VisibilityLevel::kEventual}), "undecided");
}

TEST(SetChecker, JudgesTheSumsThatIncrementsReturned) {
  EXPECT_EQ(OfCounter({"1 add 1 1", "1 add 4 5", "1 final 5"}), "valid");
  EXPECT_EQ(OfCounter({"1 add 1 1", "1 add 4 4", "1 final 5"}), "stale");
  EXPECT_EQ(OfCounter({"1 add 1 1", "1 add 4 21", "1 final 5"}), "phantom");
  const auto concurrent = [](const Lines& lines, VisibilityLevel level) {
    Trace trace = OneKeyTrace(lines, false);
    trace[0].return_ns = trace[1].return_ns;
    return FirstKind(CheckCounters(trace, {level}, [] { return false; }));
  };
  EXPECT_EQ(concurrent({"1 add 1 5", "1 add 4 4", "1 final 5"}, VisibilityLevel::kLinearizable),
            "valid");
  for (const Lines& lines : {Lines{"1 add 1 1", "1 add 4 4", "1 final 5"},
                             Lines{"1 add 1 5", "1 add 4 5", "1 final 5"}}) {
    EXPECT_EQ(concurrent(lines, VisibilityLevel::kLinearizable), "wrong-reply");
    EXPECT_EQ(concurrent(lines, VisibilityLevel::kRegular), "valid");
  }
}

TEST(RegisterReplies, NeedAWriteThatExplainsThem) {
  EXPECT_EQ(OfRegister({"1 write 1", "1 cas 2 0", "1 final 1"}), "valid");
  EXPECT_EQ(OfRegister({"1 cas 2 0", "1 write 1", "1 final 1"}), "wrong-reply");
  const auto answer = [](const Lines& lines) {
    return CheckLinearizable(RegistersAsHistory(OneKeyTrace(lines, false)).value(), {}).answer;
  };
  EXPECT_EQ(answer({"1 write 1 0", "1 write 2 1", "1 write 3 2"}), Answer::kOk);
  EXPECT_EQ(answer({"1 write 1 0", "1 write 2 1", "1 write 3 1"}), Answer::kViolation);
}

TEST(SetChecker, FindsEachAnomaly) {
  EXPECT_EQ(OfSet({"1 add 1", "1 add? 2", "1 add? 3", "1 add! 4", "1 final 3 1"}), "valid");
  EXPECT_EQ(OfSet({"1 add 1", "1 add 2", "1 final 2"}), "lost");
  EXPECT_EQ(OfSet({"1 add 1", "1 remove 1", "1 final 1"}), "lost");
  EXPECT_EQ(OfSet({"1 add 1", "1 read 1", "1 remove? 1", "1 final"}), "valid");
  EXPECT_EQ(OfSet({"1 add 1", "1 remove! 1", "1 final"}), "lost");
  EXPECT_EQ(OfSet({"1 add 1", "1 final 1 1"}), "duplicate");
  EXPECT_EQ(OfSet({"1 add 1", "1 final 1 7"}), "phantom");
  EXPECT_EQ(OfSet({"1 add! 1", "1 final 1"}), "phantom");
  EXPECT_EQ(OfSet({"1 read 1", "1 add 1", "1 final 1"}), "phantom");
  EXPECT_EQ(OfSet({"1 add? 1", "1 final 1", "2 final"}), "diverged");
}

TEST(SetChecker, AppliesTheLevel) {
  using enum Visibility::Level;
  const Lines other_client{"1 add 1", "2 read", "1 final 1", "2 final 1"};
  const Lines own{"1 add 1", "1 read", "1 final 1"};
  const Lines backwards{"1 add 2", "1 add? 1", "1 read 1 2", "1 read 2", "1 final 1 2"};
  EXPECT_EQ(OfSet(other_client, {kRegular}), "stale");
  EXPECT_EQ(OfSet(other_client, {kSession}), "valid");
  EXPECT_EQ(OfSet(other_client, {.level = kBounded, .age_ns = 4}), "stale");
  EXPECT_EQ(OfSet(other_client, {.level = kBounded, .age_ns = 5}), "valid");
  EXPECT_EQ(OfSet(other_client, {.level = kBounded, .versions = 1}), "valid");
  EXPECT_EQ(OfSet(own, {kSession}), "stale");
  EXPECT_EQ(OfSet(own, {kEventual}), "valid");
  EXPECT_EQ(OfSet(backwards, {kLinearizable}), "stale");
  EXPECT_EQ(OfSet(backwards, {kSession}), "stale");
  EXPECT_EQ(OfSet(backwards, {kRegular}), "valid");
  EXPECT_EQ(OfSet({"1 add 1", "1 remove 1", "1 read 1", "1 final"}), "stale");
  EXPECT_EQ(OfSet({"1 add 1", "1 add 2", "1 final 2"}, {kLossy}), "valid");
  EXPECT_EQ(OfSet({"1 add 1", "1 add 2", "1 add 3", "1 final 1"}, {kLossy}), "undecided");
}

TEST(SetChecker, NeedsEvidenceAndAWellFormedTrace) {
  EXPECT_EQ(OfSet({}), "undecided");
  EXPECT_EQ(OfSet({"1 add 1", "1 read 1"}), "undecided");
  EXPECT_EQ(OfSet({"2 add 1", "1 final 1"}), "undecided");
  EXPECT_EQ(OfSet({"1 add 1", "1 final 1", "2 final!"}), "undecided");
  for (const char* const line : {"1 add", "1 add 1", "1 add -3", "1 remove 9", "1 pop 1"})
    EXPECT_EQ(OfSet({"1 add 1", line, "1 final 1"}), "undecided") << line;
  const Trace valid = OneKeyTrace({"1 add 1", "1 final 1"}, true);
  EXPECT_EQ(FirstKind(CheckSets(valid, {}, [] { return true; })), "undecided");
  EXPECT_EQ(FirstKind(CheckSets({Call{}}, {}, [] { return false; })), "undecided");
}

TEST(CounterChecker, TellsWhichIncrementIsWrong) {
  EXPECT_EQ(OfCounter({"1 read", "1 add 1", "1 add? 4", "1 add 16", "1 final 17"}), "valid");
  // An increment of unknown outcome does not make up for another one.
  EXPECT_EQ(OfCounter({"1 add 1", "1 add? 4", "1 add 16", "1 final 20"}), "lost");
  EXPECT_EQ(OfCounter({"1 add 1", "1 add? 4", "1 final 2"}), "duplicate");
  EXPECT_EQ(OfCounter({"1 add 1", "1 final -1"}), "phantom");
  EXPECT_EQ(OfCounter({"1 add 1", "1 read 0", "1 final 1"}), "stale");
  EXPECT_EQ(OfCounter({"1 add 3", "1 final 3"}), "undecided");
}

TEST(RegisterConvergence, AWriteSupersedesWhatItsSessionHasSeen) {
  EXPECT_EQ(OfRegister({"1 write 1", "1 write 2", "1 final 1"}), "lost");
  EXPECT_EQ(OfRegister({"1 write 1", "1 final"}), "lost");
  EXPECT_EQ(OfRegister({"1 write 1", "2 read 1", "2 write 2", "1 final 1", "2 final 1"}), "lost");
  EXPECT_EQ(OfRegister({"1 write 1", "2 write 2", "1 final 1", "2 final 1"}), "valid");
  EXPECT_EQ(OfRegister({"1 write 1", "1 write? 2", "1 final 1"}), "valid");
  EXPECT_EQ(OfRegister({"1 write 1", "2 write 2", "1 final 1", "2 final 2"}), "diverged");
  EXPECT_EQ(OfRegister({"1 write 1", "1 read 1"}), "undecided");
  EXPECT_EQ(OfRegister({"1 write 1", "1 write 2", "1 final 1"}, VisibilityLevel::kLossy), "valid");
  const Lines stale{"1 write 1", "1 write 2", "2 read 1", "1 final 2", "2 final 2"};
  EXPECT_EQ(OfRegister(stale), "valid");
  EXPECT_EQ(OfRegister(stale, VisibilityLevel::kRegular), "stale");
}

TEST(RegisterConvergence, OnlyOneSwapReplacesAValue) {
  Trace trace = OneKeyTrace({"1 cas 1", "2 cas 2", "1 final 2", "2 final 2"}, false);
  trace[0].actions[0].position = trace[1].actions[0].position = 1;
  EXPECT_EQ(FirstKind(CheckRegisterConvergence(trace, {})), "lost");
  trace[1].actions[0].values = {1};
  EXPECT_EQ(FirstKind(CheckRegisterConvergence(trace, {})), "valid");
}

TEST(RegisterConvergence, TheCopiesOfAWriteAreReadTogether) {
  Trace trace = OneKeyTrace({"1 write 1", "1 read 1", "1 final 1"}, false);
  trace[1].actions[0].values = {1, 1};
  EXPECT_EQ(FirstKind(CheckRegisterConvergence(trace, {})), "valid");
  trace[1].actions[0].values = {1, 0};
  EXPECT_EQ(FirstKind(CheckRegisterConvergence(trace, {})), "fractured");
}

}  // namespace
}  // namespace coterie::check
