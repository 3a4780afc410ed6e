#include <fmt/format.h>
#include <gtest/gtest.h>
#include "check/simulated_store.h"
#include "verify/history_file.h"
#include "verify/report.h"
#include "verify/shrink.h"

namespace coterie::verify {
namespace {

using check::Answer;
using check::History;

bool Never() { return false; }

// Whatever shrinking tries, a valid history stays valid. So a counterexample is never its artifact.
TEST(VerifyShrink, NeverCreatesAViolation) {
  Random random(1);
  for (int run = 0; run < 1000; ++run) {
    History history = check::ValidHistory(
        random, {.operations = 14, .values = run % 3 * 2, .multi_key = run % 5 == 0});
    if (const auto stored = ReadHistory(check::ToEdn(history).text); stored && run % 5 > 1)
      history = stored->history;
    if (!CheckLevel(history, {}).ok()) continue;  // EDN leaves out what it cannot express
    const auto accept_some = [&](const History& smaller) {
      EXPECT_TRUE(CheckLevel(smaller, {}).ok()) << check::ToJsonLines(smaller);
      return random.Chance(0.5);
    };
    Shrink(history, accept_some, Never);
  }
}

// A file of ours that is cut off anywhere before its last line break is refused.
TEST(VerifyHistoryFile, NoticesEveryTruncation) {
  Random random(2);
  const History history = check::ValidHistory(random, {});
  const std::string text = WriteHistory({.history = history});
  EXPECT_EQ(ReadHistory(text)->history.operations, history.operations);
  for (std::size_t size = 0; size + 1 < text.size(); ++size)
    EXPECT_FALSE(ReadHistory(text.substr(0, size))) << size;
}

TEST(VerifyAssessment, FindsTheStrongestLevelAndASmallCounterexample) {
  std::string edn;
  const auto add = [&edn](int process, std::string_view f, int value) {
    for (const char* const type : {"invoke", "ok"})
      edn += fmt::format("{{:process {} :type :{} :f :{} :value \"<b>{}\"}}\n", process, type, f,
                         value);
  };
  for (int i = 0; i < 100; ++i) {
    add(0, "write", i);
    add(1, "read", i == 60 ? 59 : i);
  }
  const History history = ReadHistory(edn)->history;
  const Assessment assessment = Assess(history, {}, std::nullopt, Never);
  EXPECT_EQ(assessment.verdict.answer, Answer::kViolation);
  EXPECT_EQ(assessment.observed(), Level{keyspace::ReadLevel::kSequential});
  EXPECT_EQ(assessment.counterexample.operations.size(), 3u);
  const std::string html =
      ReportHtml({.workloads = {{.history = history, .assessment = assessment}}});
  EXPECT_TRUE(html.contains("&#60;b&#62;59"));
  EXPECT_FALSE(html.contains("<b>"));
  const Level causal{keyspace::ReadLevel::kCausal};
  EXPECT_EQ(Assess(history, causal, std::nullopt, [] { return true; }).verdict.answer,
            Answer::kUnknown);
  EXPECT_EQ(Assess(history, causal, check::Verdict::Violation(""), Never).verdict.answer,
            Answer::kViolation);
}

}  // namespace

}  // namespace coterie::verify
