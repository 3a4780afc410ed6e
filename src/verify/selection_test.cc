#include "verify/selection.h"

#include <gtest/gtest.h>
#include <algorithm>
#include <set>
#include "verify/catalog.h"
#include "verify/models.h"

namespace coterie::verify {
namespace {

Subject SubjectNamed(std::string name, keyspace::Promise promise = {}) {
  promise.name = std::move(name);
  return {keyspace::Complete(std::move(promise)).value()};
}

std::multiset<std::string> SelectedNames(const std::vector<Selection>& selections) {
  std::multiset<std::string> names;
  for (const Selection& selection : selections) {
    for (const WorkloadType* const type : selection.workloads)
      names.insert(selection.subject.promise.name + ' ' + std::string(type->name));
  }
  return names;
}

TEST(WorkloadSelection, FollowsWhatAKeyspaceHolds) {
  const WorkloadTypes all = FindWorkloads({}).value();
  const auto runs = [&all](const std::string& keyspace, const std::string& workload) {
    return SelectedNames({SelectFor(SubjectOnFirstUse(keyspace, 3).value(), all)})
        .contains(keyspace + ' ' + workload);
  };
  EXPECT_TRUE(runs("postgres", "sql-serializable"));
  EXPECT_TRUE(runs("streams", "kafka-log"));
  EXPECT_TRUE(runs("streams", "sqs-queue"));
  EXPECT_TRUE(runs("eventstore", "events-log"));
  EXPECT_TRUE(runs("coterie-files", "s3-listing"));
  EXPECT_TRUE(runs("coterie-mesh", "consul-lock"));
  EXPECT_FALSE(runs("streams", "redis-register"));
  EXPECT_FALSE(runs("coterie-files", "sql-serializable"));
  EXPECT_FALSE(SubjectOnFirstUse("orders", 3));
  EXPECT_EQ(SelectFor(SubjectNamed("main"), all).workloads.front()->name, "redis-register");
}

TEST(WorkloadSelection, TestsEqualSettingsOnce) {
  const keyspace::Promise ranges{.partition = keyspace::Partition::kRange};
  Subject strict = SubjectNamed("bank", ranges);
  strict.strict = true;
  Subject local = SubjectNamed("local");
  local.described = cli::Json::Object().Set("read_level", "session");
  const auto names = SelectedNames(SelectForAll(
      {SubjectNamed("a"), SubjectNamed("main"), SubjectNamed("postgres", ranges), strict, local,
       SubjectNamed("orders", ranges), SubjectNamed("verify-k12", {.replicas = 5})},
      FindWorkloads({"redis-register"}).value()));
  EXPECT_EQ(names, (std::multiset<std::string>{"main redis-register", "postgres redis-register",
                                               "bank redis-register", "local redis-register"}));
}

TEST(WorkloadSelection, EveryWorkloadHasADefaultKeyspace) {
  for (const WorkloadType& type : Catalog()) {
    const auto selections = SelectDefaultKeyspaces({SubjectNamed("main")}, {&type}, 3);
    // These need a keyspace with data centers.
    const bool local = type.one_data_center || type.name == "cql-each-quorum";
    EXPECT_EQ(selections.size(), local ? 0U : 1U) << type.name;
    EXPECT_EQ(std::ranges::count(Catalog(), type.name, &WorkloadType::name), 1) << type.name;
  }
}

TEST(WorkloadSelection, ANameOrAPrefixChooses) {
  EXPECT_EQ(FindWorkloads({"sql", "sql-serializable"})->size(), 6U);
  EXPECT_EQ(FindWorkloads({"events-log"})->size(), 1U);
  for (const char* const wrong : {"", "sq", "sql-"})
    EXPECT_EQ(FindWorkloads({wrong}).error().code, ErrorCode::kInvalidArgument) << wrong;
}

TEST(RunProgress, NeedsEnoughSuccessfulWrites) {
  using enum check::Call::Outcome;
  const auto lack = [](std::size_t written, std::size_t failed, bool rejected) {
    check::Trace trace(1000, {.outcome = kOk});
    trace.insert(trace.end(), written, {.writes = true, .outcome = kOk});
    trace.insert(trace.end(), failed, {.writes = true, .outcome = kFailed, .rejected = rejected});
    return LackOfProgress(trace);
  };
  EXPECT_EQ(lack(1, 671, false), "Too little progress: only 1 of 672 writes succeeded.");
  EXPECT_NE(lack(9, 0, false), "");
  EXPECT_EQ(lack(10, 90, false), "");
  EXPECT_NE(lack(10, 91, false), "");
  EXPECT_EQ(lack(10, 500, true), "");
}

TEST(RunProgress, NeedsASuccessfulMigration) {
  check::Trace trace(20, {.writes = true, .outcome = check::Call::Outcome::kOk});
  trace.push_back({.actions = {{.f = "migrate"}}, .writes = true});
  EXPECT_EQ(LackOfProgress(trace), "Too little progress: none of 1 migrations succeeded.");
  EXPECT_TRUE(NeedsMoreTime(trace));
  trace.back().outcome = check::Call::Outcome::kOk;
  EXPECT_EQ(LackOfProgress(trace), "");
  EXPECT_FALSE(NeedsMoreTime(trace));
}

TEST(VerifyProgress, OnlyAShortRunWhoseCallsSucceedNeedsMoreTime) {
  using enum check::Call::Outcome;
  const check::Call written{.writes = true, .outcome = kOk};
  EXPECT_TRUE(NeedsMoreTime({}));
  EXPECT_TRUE(NeedsMoreTime(check::Trace(9, written)));
  EXPECT_TRUE(NeedsMoreTime(check::Trace(1, {.writes = true}))) << "it is in progress";
  EXPECT_FALSE(NeedsMoreTime(check::Trace(1, {.writes = true, .return_ns = 1})));
  EXPECT_FALSE(NeedsMoreTime(check::Trace(10, written)));
  EXPECT_FALSE(NeedsMoreTime(check::Trace(3, {.writes = true, .outcome = kFailed})));
  EXPECT_FALSE(NeedsMoreTime(check::Trace(20, {.outcome = kFailed})));
}

}  // namespace
}  // namespace coterie::verify
