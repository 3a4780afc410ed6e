#include "verify/history_file.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace coterie::verify {
namespace {

using StoredOutcome = check::Call::Outcome;

std::string HistoryError(std::string_view text) {
  const Result<StoredHistory> stored = ReadHistory(text);
  return stored ? "none" : stored.error().message;
}

WorkloadReport WorkloadWithEveryField() {
  const check::Action action{.f = "poll",
                             .key = "k\"\n\xc3\xa9",
                             .value = -1,
                             .position = 0,
                             .values = {INT64_MIN, INT64_MAX},
                             .positions = {7}};
  return {.name = "kafka-log",
          .model = {"log", "gapless"},
          .trace = {{.actions = {action, {.f = "commit"}},
                     .writes = true,
                     .final = true,
                     .process = 3,
                     .invoke_ns = 1,
                     .return_ns = 2,
                     .outcome = StoredOutcome::kFailed,
                     .rejected = true,
                     .endpoint = "a:1",
                     .error = "conflict",
                     .wrong_reply = "It returned 2."},
                    {.actions = {{.f = "send"}}, .invoke_ns = 5}}};
}

TEST(VerifyHistoryFile, KeepsATraceAndNoticesEveryTruncation) {
  const WorkloadReport workload = WorkloadWithEveryField();
  const std::string text = WriteHistory(workload);
  const Result<StoredHistory> stored = ReadHistory(text);
  ASSERT_TRUE(stored) << stored.error().message;
  EXPECT_EQ(stored->workload, workload.name);
  EXPECT_EQ(stored->model, workload.model);
  EXPECT_EQ(stored->trace, workload.trace);
  for (std::size_t size = 0; size + 1 < text.size(); ++size)
    EXPECT_FALSE(ReadHistory(text.substr(0, size))) << size;
}

TEST(VerifyHistoryFile, RefusesAMistakeInATrace) {
  const auto error_of = [](std::string_view members) {
    return HistoryError(fmt::format("{{\"checker\":\"set\"}}\n{{\"process\":1,{}}}", members));
  };
  EXPECT_EQ(error_of(R"("type":"ok","invoke":1,"return":2,"actions":[{"f":"read"}])"), "none");
  EXPECT_EQ(error_of(R"("type":"ok","invoke":1,"return":2,"actions":[{"f":"read","seen":[1]}])"),
            "line 2: member \"seen\" is unknown or has a wrong type");
  EXPECT_EQ(error_of(R"("type":"okay","invoke":1,"actions":[])"),
            "line 2: member \"type\" is unknown or has a wrong type");
  EXPECT_EQ(error_of(R"("type":"ok","invoke":1,"actions":[])"),
            "line 2: member \"return\" is missing");
  EXPECT_EQ(error_of(R"("type":"ok","invoke":3,"return":2,"actions":[])"),
            "line 2: the call returned before it began");
  EXPECT_EQ(error_of(R"("type":"info","invoke":-3,"actions":[])"),
            "line 2: a time is negative or too large");
  EXPECT_EQ(error_of(R"("type":"info","invoke":3)"), "line 2: member \"actions\" is missing");
  EXPECT_TRUE(HistoryError(R"({"process":1,"actions":[]})").contains("\"checker\""));
}

TEST(VerifyHistoryFile, TakesAnOpenInvocationAsAnUnknownOutcome) {
  const std::string prefix = R"({:process 0 :type :invoke :f :write :value 1}
{:process 0 :type :ok :f :write :value 1}
{:process 1 :type :invoke :f :write :value 2}
{:process 3 :type :invoke :f :read :value nil}
{:process 2 :type :invoke :f :read :value nil}
)";
  for (const int seen : {1, 2, 3}) {
    const Result<StoredHistory> stored =
        ReadHistory(prefix + fmt::format("{{:process 2 :type :ok :f :read :value {}}}", seen));
    ASSERT_TRUE(stored) << stored.error().message;
    EXPECT_EQ(stored->history.operations.size(), 3U);
    EXPECT_EQ(CheckLevel(stored->history, {}).ok(), seen != 3) << seen;
  }
}

TEST(VerifyHistoryFile, ReadsTheTransactionsOfElle) {
  const Result<StoredHistory> stored = ReadHistory(R"(
{:index 0 :process 0 :type :invoke :f :txn :value [[:append :x 1] [:r 9 nil]]}
{:index 1 :process 1 :type :invoke :f :txn :value [[:append 9 0]]}
{:index 2 :process 2 :type :invoke :f :txn :value [[:r :x nil]]}
{:index 3 :process 2 :type :fail :f :txn :value nil :error :conflict}
{:index 4 :process 0 :type :ok :f :txn :value [[:append :x 1] [:r 9 [0]]]})");
  ASSERT_TRUE(stored) << stored.error().message;
  EXPECT_EQ(stored->model.checker, "list-append");
  const check::Trace& trace = stored->trace;
  ASSERT_EQ(trace.size(), 3U);
  const std::vector<check::Action> first{{.f = "append", .key = ":x", .value = 1},
                                         {.f = "read", .key = "9", .values = {0}}};
  EXPECT_EQ(trace[0].actions, first);
  EXPECT_TRUE(trace[0].ok() && trace[0].writes);
  EXPECT_EQ(trace[1].outcome, StoredOutcome::kUnknown);
  EXPECT_EQ(trace[2].outcome, StoredOutcome::kFailed);
  EXPECT_FALSE(trace[2].writes);
}

TEST(VerifyHistoryFile, RefusesOtherTransactions) {
  const auto error_of = [](std::string_view steps) {
    return HistoryError(fmt::format("{{:process 0 :type :invoke :f :txn :value {}}}", steps));
  };
  EXPECT_TRUE(error_of("[[:w :x 1]]").starts_with("line 1: only [:append"));
  EXPECT_TRUE(error_of("[[:append :x]]").starts_with("line 1: only [:append"));
  EXPECT_TRUE(error_of("[[:r :x 1]]").starts_with("line 1: only lists"));
  EXPECT_TRUE(error_of("[[:append :x -1]]").starts_with("line 1: an element"));
  EXPECT_TRUE(error_of("3").starts_with("line 1: only :read"));
}

TEST(VerifyHistoryFile, NamesTheFilesOfFurtherWorkloads) {
  const Report report{.workloads = {{.name = "a", .keyspace = "main"},
                                    {.name = "b", .keyspace = "main"},
                                    {.name = "a", .keyspace = "x/y"}}};
  EXPECT_EQ(HistoryPath("out/h.jsonl", report, 0), "out/h.jsonl");
  EXPECT_EQ(HistoryPath("out/h.jsonl", report, 1), "out/h.b.jsonl");
  EXPECT_EQ(HistoryPath("out.d/h", report, 2), "out.d/h.x%2Fy.a");
}

}  // namespace
}  // namespace coterie::verify
