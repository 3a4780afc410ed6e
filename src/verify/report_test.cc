#include "verify/report.h"

#include <gtest/gtest.h>
#include <numeric>
#include "client/json.h"
#include "verify/report_anomaly.h"
#include "verify/report_summary.h"

namespace coterie::verify {
namespace {

check::Call ReportedCall(std::int64_t at_ms, std::vector<check::Action> actions) {
  return {.actions = std::move(actions),
          .invoke_ns = at_ms * 1'000'000,
          .return_ns = (at_ms + 2) * 1'000'000,
          .outcome = check::Call::Outcome::kOk,
          .endpoint = "10.0.0.1:1"};
}

WorkloadReport ValidRegisters() {
  return {.name = "registers",
          .model = {"register", "linearizable"},
          .trace = {ReportedCall(0, {{.f = "read"}})},
          .assessment = Assessment{.levels = {{Level(), check::Answer::kOk}}}};
}

WorkloadReport ReportedWriteSkew() {
  return {.name = "sql",
          .model = {"list-append", "serializable"},
          .trace = {ReportedCall(
                        0, {{.f = "read", .key = "x"}, {.f = "append", .key = "y", .value = 1}}),
                    ReportedCall(
                        1, {{.f = "read", .key = "y"}, {.f = "append", .key = "x", .value = 2}})},
          .findings = {.anomalies = {{.kind = "G2",
                                      .explanation = "Write skew.",
                                      .calls = {0, 1},
                                      .edges = {{1, 0, "rw", "It missed 1."},
                                                {0, 1, "rw", "It missed 2."}}}}},
          .nodes = {{"10.0.0.1:1", "n1"}}};
}

TEST(VerifyReport, IsValidOnlyIfEveryPartIs) {
  using enum check::Answer;
  Report report;
  EXPECT_EQ(report.answer(), kUnknown);
  report.workloads = {ValidRegisters(), {.name = "sets", .model = {"set", "session"}}};
  report.guarantees = {{.keyspace = "main", .question = "reads", .evidence = "n2 did not serve."}};
  EXPECT_EQ(report.answer(), kOk);
  EXPECT_TRUE(ReportText(report).ends_with("Verdict     valid (checked as linearizable)\n"));
  report.workloads[1].keyspace = "cart";
  EXPECT_TRUE(ReportText(report).ends_with("Verdict     valid (2 workloads)\n"));
  report.workloads[1].findings.undecided = "Too little progress.";
  EXPECT_EQ(report.answer(), kUnknown);
  EXPECT_FALSE(ReportText(report).contains("valid (checked as"));
  report.guarantees[0].answer = kViolation;
  EXPECT_EQ(report.answer(), kViolation);
  EXPECT_EQ(Explanation(report), "n2 did not serve.");
}

TEST(VerifyReport, KeepsTheFieldsOfRegistersBesideTheVerdictOfTheRun) {
  const Report report{.workloads = {ReportedWriteSkew(), ValidRegisters()},
                      .guarantees = {{.question = "costs"}}};
  const cli::Json json = cli::Json::Parse(ReportJson(report)).value();
  EXPECT_EQ(json["verdict"].Text(), "violated");
  EXPECT_EQ(json["explanation"].Text(), "sql: Write skew.");
  EXPECT_EQ(json["checked"].Text(), "linearizable");
  EXPECT_EQ(json["observed"].Text(), "linearizable");
  EXPECT_EQ(json["succeeded"].Int(), 1);
  EXPECT_EQ(json["workloads"][1]["verdict"].Text(), "valid");
  const cli::Json& anomaly = json["workloads"].items().at(0)["anomalies"].items().at(0);
  EXPECT_EQ(anomaly["kind"].Text(), "G2");
  EXPECT_EQ(anomaly["calls"][1]["index"].Int(), 1);
  EXPECT_EQ(anomaly["edges"][1]["reason"].Text(), "It missed 2.");
  EXPECT_EQ(json["guarantees"].items().at(0)["verdict"].Text(), "untested");
}

TEST(VerifyReport, DrawsACycleWithItsTransactionsAndReasons) {
  Report report{.workloads = {ReportedWriteSkew()}};
  const std::string html = ReportHtml(report);
  for (const char* const part : {"A cycle of dependencies", "#1 client 0 at n1", "append 1 to y",
                                 "read y saw nothing", "rw: #0 before #1", "It missed 1."})
    EXPECT_TRUE(html.contains(part)) << part;
  EXPECT_LT(html.find("It missed 2."), html.find("It missed 1."));
  EXPECT_TRUE(ReportText(report).contains("#1 -> #0 (rw): It missed 1."));
  report.workloads[0].findings.anomalies[0].edges.pop_back();
  EXPECT_FALSE(ReportHtml(report).contains("A cycle of dependencies"));
}

TEST(VerifyReport, ShowsWhereALongReadLacksALostRecord) {
  std::vector<std::int64_t> seen(10'000);
  std::iota(seen.begin(), seen.end(), 1);
  std::erase(seen, 500);
  const Report report{
      .faults = {{.name = "kill n2", .from_ns = 3'000'000, .to_ns = 4'000'000}},
      .workloads = {{.trace = {ReportedCall(0, {{.f = "add", .key = "x", .value = 500}}),
                               ReportedCall(9, {{.f = "read", .key = "x", .values = seen}})},
                     .findings = {.anomalies = {{.kind = "lost",
                                                 .calls = {1, 0},
                                                 .edges = {{0, 1, "missing from", "Why."}}}}}}}};
  const std::string html = ReportHtml(report);
  for (const char* const part :
       {"read x saw [1 2 ... 498 499 501 ... 9999 10000] (9999 values) without 500", "missing from",
        "Faults in this period: kill n2."})
    EXPECT_TRUE(html.contains(part)) << part;
}

TEST(VerifyReport, DescribesTheFieldsOfAnActionByItsModel) {
  const auto text_of = [](const char* checker, const check::Action& action) {
    const WorkloadReport workload{.model = {checker, ""}, .trace = {ReportedCall(0, {action})}};
    return ViewAnomaly(workload, {.calls = {0}}).nodes.at(0).actions.at(0);
  };
  EXPECT_EQ(text_of("log", {"send", "2", 139, 48}), "send 139 to log 2 at offset 48");
  EXPECT_EQ(text_of("log", {"poll", "2", 50, 47, {7}, {49}}),
            "poll log 2 from offset 47 to 50 saw [7@49]");
  EXPECT_EQ(text_of("queue", {"send", "", 5}), "send 5");
  EXPECT_EQ(text_of("register", {"cas", "x", 5, 0}), "cas x from nothing to 5 was not applied");
  EXPECT_EQ(text_of("register", {"read", "x", 5}), "read x saw 5");
  EXPECT_EQ(text_of("lease", {"renew", "", 5}), "renew lease 5 found it gone");
  EXPECT_EQ(text_of("set", {"add"}), "add");
}

TEST(VerifyReport, KeepsTextFromServersAndFilesAsText) {
  const std::string bad = "<script>\x1b[2J\xff";
  WorkloadReport workload = ReportedWriteSkew();
  workload.name = workload.summary = workload.keyspace = workload.model.level = bad;
  workload.findings.allowed = bad;
  workload.nodes.begin()->second = bad;
  workload.trace[0].actions.push_back({.f = bad, .key = bad});
  workload.trace[1].endpoint = workload.trace[1].error = bad;
  workload.findings.anomalies = {{bad, bad, {0, 1}, {{0, 1, bad, bad}, {1, 0, bad, bad}}},
                                 {bad, bad, {0, 99}, {{0, 1, bad, bad}, {0, 99, bad, bad}}}};
  const Report report{.subject = bad,
                      .declared = bad,
                      .faults = {{.name = bad, .to_ns = 5}},
                      .workloads = {workload, {.name = bad, .findings = {.undecided = bad}}},
                      .guarantees = {{bad, bad, bad, check::Answer::kViolation, bad}}};
  EXPECT_FALSE(ReportHtml(report).contains("<script"));
  EXPECT_FALSE(ReportHtml(report).contains('\xff'));
  EXPECT_FALSE(ReportText(report).contains('\x1b'));
  EXPECT_TRUE(cli::Json::Parse(ReportJson(report)));
}

}  // namespace
}  // namespace coterie::verify
