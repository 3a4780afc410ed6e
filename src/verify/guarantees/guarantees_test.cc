#include "verify/guarantees/guarantees.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <algorithm>
#include <functional>
#include <ranges>
#include "keyspace/explain.h"
#include "keyspace/labels.h"
#include "verify/catalog.h"
#include "verify/guarantees/rules.h"
#include "verify/selection.h"

namespace coterie::verify {
namespace {

using keyspace::Promise;
using keyspace::Replication;

Promise CompletedPromise(Promise promise) {
  promise.name = "k";
  return keyspace::Complete(std::move(promise)).value();
}

std::vector<Promise> EveryKindOfKeyspace() {
  using enum keyspace::Partition;
  using enum keyspace::Conflict;
  std::vector<Promise> all{{.replicas = 1},
                           {.replicas = 5},
                           {.replication = Replication::kPaxos},
                           {.replication = Replication::kPbft, .replicas = 4},
                           {.replication = Replication::kLeaderless, .partition = kByToken},
                           {.replication = Replication::kLeaderless,
                            .partition = kByToken,
                            .data_centers = {{"east", 2}, {"west", 1}}}};
  for (const auto partition : {kUsual, kRange, kByStream, kByAggregate, kBySlot})
    all.push_back({.partition = partition});
  for (const auto conflict : {kLww, kSiblings, kCrdt}) {
    all.push_back({.replication = Replication::kMultiLeader, .conflict = conflict});
    for (const std::uint32_t quorum : {1U, 2U, 3U})
      all.push_back({"", Replication::kLeaderless, 3, quorum, quorum, conflict});
  }
  for (const auto ack : {keyspace::Ack::kSync, keyspace::Ack::kSemiSync, keyspace::Ack::kAsync})
    all.push_back({.replication = Replication::kPrimary, .ack = ack});
  std::ranges::transform(all, all.begin(), CompletedPromise);
  return all;
}

/// A run of one workload with one fault, which lasts from 10 s to 50 s. Each node gets a read and a
/// write in every second.
struct FaultScenario {
  /// Whether a node serves a call at a time in seconds.
  using Serves = std::function<bool(const std::string& node, int second)>;

  explicit FaultScenario(const Promise& promise, Service::Need need = Service::Need::kQuorum)
      : placement{.promise = promise, .shards = {{}}, .leaders = {"n1"}, .settled = true},
        claim{.service = {need, need}, .direct = true} {
    for (std::uint32_t i = 1; i <= promise.replicas; ++i) {
      const std::string node = fmt::format("n{}", i);
      placement.shards[0].push_back(node);
      placement.domains[node] = promise.replication == Replication::kMultiLeader ? "site" : node;
      claim.nodes[node] = node;
      if (i > 1) fault.cut.emplace_back("n1", node);
    }
    placement.control = placement.shards;
  }

  static std::int64_t At(Duration time) { return time.count(); }

  std::vector<Observation> Observe(const Serves& serves) {
    using enum check::Call::Outcome;
    report.trace.clear();
    for (int second = 0; second < 120; ++second) {
      for (const auto& [node, domain] : placement.domains) {
        const bool served = second < 10 || serves(node, second);
        for (const bool writes : {false, true}) {
          report.trace.push_back({.writes = writes,
                                  .invoke_ns = At(1s * second),
                                  .return_ns = At((1s * second) + latency),
                                  .outcome = served ? kOk : kFailed,
                                  .endpoint = node});
        }
      }
    }
    std::vector<Observation> seen =
        ObserveFault(report.trace, claim, placement, {fault, At(10s), healing_ns, At(120s)});
    for (Observation& one : ObserveRecovery(report.trace, claim, {fault, 0, 0, At(120s)}))
      seen.push_back(std::move(one));
    return seen;
  }

  /// The nodes that had a duty for writes.
  std::string NodesWith(Observation::Duty duty) {
    std::string nodes;
    for (const Observation& seen : Observe([](const auto&, int) { return true; })) {
      if (seen.duty == duty && seen.writes) nodes += seen.node;
    }
    return nodes;
  }

  std::vector<GuaranteeReport> Judge(const Serves& serves) {
    const Subject subject{placement.promise};
    return JudgeGuarantees(
        {.subject = subject,
         .workloads = {{&report, DeclaredLevel(subject).level, false, Observe(serves)}},
         .faults = {fault},
         .placement = placement,
         .syncs = syncs});
  }

  std::vector<std::string> Violated(const Serves& serves) {
    std::vector<std::string> questions;
    for (const GuaranteeReport& row : Judge(serves)) {
      if (row.answer == check::Answer::kViolation) questions.push_back(row.question);
    }
    return questions;
  }

  GuaranteeReport Row(std::string_view question, const Serves& serves = MajorityServes) {
    const std::vector<GuaranteeReport> rows = Judge(serves);
    const auto row = std::ranges::find(rows, question, &GuaranteeReport::question);
    EXPECT_NE(row, rows.end()) << question;
    return row == rows.end() ? GuaranteeReport{} : *row;
  }

  static bool MajorityServes(const std::string& node, int second) {
    return node == "n1" ? second >= 52 : second >= 13;
  }

  Placement placement;
  ServiceClaim claim;
  Fault fault{.name = "isolate n1", .from_ns = At(10s), .to_ns = At(50s), .kind = "isolate"};
  std::int64_t healing_ns = At(50s);
  Duration latency = 10ms;
  WorkloadReport report{.name = "redis-register", .model = {"register", "linearizable"}};
  std::optional<SyncCount> syncs;
};

TEST(GuaranteeRules, CoverEveryRowOfEveryKindOfKeyspace) {
  for (const Promise& promise : EveryKindOfKeyspace()) {
    std::size_t rows = 0;
    for (const auto& section : keyspace::Explain(promise).sections) {
      for (const auto& row : section.rows) {
        ++rows;
        const GuaranteeRule* const rule =
            FindGuaranteeRule(promise, keyspace::LabelOf(section.title), row.what);
        ASSERT_NE(rule, nullptr) << section.title << ": " << row.what;
        EXPECT_EQ(rule->method == GuaranteeRule::Method::kUntested, !rule->reason.empty());
        for (const auto word : std::views::split(rule->workloads, ' ')) {
          const std::string_view name(word.begin(), word.end());
          if (!name.contains('-') || name == "list-append") continue;
          EXPECT_EQ(std::ranges::count(Catalog(), name, &WorkloadType::name), 1) << name;
        }
      }
    }
    // Without evidence nothing is valid.
    const std::vector<GuaranteeReport> reports = JudgeGuarantees({.subject = {promise}});
    EXPECT_EQ(reports.size(), rows + 1);
    for (const GuaranteeReport& report : reports) {
      EXPECT_FALSE(report.answer) << report.question;
      EXPECT_NE(report.evidence, "") << report.question;
    }
  }
}

TEST(GuaranteeAvailability, AnOutageIsAViolationForEveryKindOfKeyspace) {
  for (const Promise& promise : EveryKindOfKeyspace()) {
    if (keyspace::QuorumsOf(promise).WritesSurvive() == 0) continue;
    SCOPED_TRACE(keyspace::Summary(promise));
    FaultScenario run(promise);
    run.fault.stopped = {"n1"};
    EXPECT_TRUE(run.Violated(FaultScenario::MajorityServes).empty());
    const auto down = [](const std::string& node, int second) {
      return second >= 52 || node == "n3";
    };
    EXPECT_FALSE(run.Violated(down).empty());
    const auto stays_down = [](const std::string& node, int) { return node != "n1"; };
    EXPECT_EQ(run.Violated(stays_down), std::vector<std::string>{"Availability: recovery"});
  }
}

TEST(GuaranteeAvailability, ReportsHowSoonNodesServed) {
  FaultScenario run(CompletedPromise({}));
  EXPECT_TRUE(run.Row("Availability: leader failure").evidence.contains("within 3.0 s"));
  EXPECT_TRUE(run.Row("Availability: recovery").evidence.contains("within 2.0 s"));
  EXPECT_EQ(run.Row("Availability: 1 of 3 reachable").answer, check::Answer::kOk);
  run.placement.leaders = {"n2"};
  EXPECT_FALSE(run.Row("Availability: leader failure").answer);
}

TEST(GuaranteeAvailability, AShortOutageIsUndecided) {
  FaultScenario run(CompletedPromise({}));
  run.healing_ns = FaultScenario::At(39s);
  const auto down = [](const std::string&, int second) { return second >= 52; };
  EXPECT_EQ(run.Row("Availability: writes survive", down).answer, check::Answer::kUnknown);
}

TEST(GuaranteeAvailability, AMinorityMustRefuseWritesPromptly) {
  FaultScenario run(CompletedPromise({}));
  const auto once = [](const std::string& node, int second) {
    return second == 20 || FaultScenario::MajorityServes(node, second);
  };
  EXPECT_EQ(run.Violated(once),
            (std::vector<std::string>{"Replication: writes", "Availability: 1 of 3 reachable"}));
  run.claim.direct = false;
  EXPECT_TRUE(run.Violated(once).empty());
  run.claim.direct = run.claim.prompt = true;
  EXPECT_TRUE(run.Violated(FaultScenario::MajorityServes).empty());
  run.latency = kRequestTimeout;
  EXPECT_EQ(run.Violated(FaultScenario::MajorityServes),
            std::vector<std::string>{"Availability: 1 of 3 reachable"});
  run.placement.promise = CompletedPromise({.partition = keyspace::Partition::kRange});
  const GuaranteeReport ranges = run.Row("Availability: 1 of 3 reachable");
  EXPECT_EQ(ranges.statement, "neither: refused after the request timeout");
  EXPECT_EQ(ranges.answer, check::Answer::kOk);
}

TEST(GuaranteeAvailability, DutiesFollowTheQuorums) {
  using enum Observation::Duty;
  FaultScenario raft(CompletedPromise({}), Service::Need::kControlMajority);
  EXPECT_EQ(raft.NodesWith(kServe), "n2n3");
  EXPECT_EQ(raft.NodesWith(kWithhold), "n1");
  raft.placement.control.push_back({"n1"});
  EXPECT_EQ(raft.NodesWith(kServe), "");
  raft.placement.control.pop_back();
  raft.fault.cut = {{"n1", "n3"}};
  EXPECT_EQ(raft.NodesWith(kServe), "n2");
  EXPECT_EQ(raft.NodesWith(kWithhold), "");
  raft.claim.locks_tables = true;
  EXPECT_EQ(raft.NodesWith(kServe), "");
  raft.fault.cut.emplace_back("n1", "n2");
  EXPECT_EQ(raft.NodesWith(kServe), "n2n3");
  raft.fault.cut.clear();
  raft.fault.stopped = {"n1", "n2"};
  EXPECT_EQ(raft.NodesWith(kServe), "");
  EXPECT_EQ(raft.NodesWith(kWithhold), "n3");
  raft.placement.settled = false;
  EXPECT_EQ(raft.NodesWith(kWithhold), "");
  EXPECT_EQ(raft.NodesWith(kRecover), "n1n2n3");

  FaultScenario one(CompletedPromise({"", Replication::kLeaderless, 3, 1, 1}));
  EXPECT_EQ(one.NodesWith(kServe), "n1n2n3");
  one.fault.impaired = {"n2"};
  EXPECT_EQ(one.NodesWith(kServe), "n1n3");
  FaultScenario all(CompletedPromise({"", Replication::kLeaderless, 3, 1, 3}));
  EXPECT_EQ(all.NodesWith(kWithhold), "n1n2n3");
}

TEST(GuaranteeHistories, AnAnomalyViolatesOnlyTheRowsThatItContradicts) {
  FaultScenario run(CompletedPromise({}));
  EXPECT_EQ(run.Row("Data loss: in partitions").answer, check::Answer::kOk);
  EXPECT_FALSE(run.Row("Data loss: in crashes").answer);
  EXPECT_FALSE(run.Row("Consistency: multiple keys").answer);
  run.report.findings.Add({.kind = "stale"});
  EXPECT_EQ(run.Row("Consistency: reads").answer, check::Answer::kViolation);
  EXPECT_EQ(run.Row("Data loss: in partitions").answer, check::Answer::kUnknown);
  run.report.findings.Add({.kind = "lost"});
  EXPECT_EQ(run.Row("Data loss: in partitions").answer, check::Answer::kViolation);
  // With another level than the declared one, the anomalies say nothing about the keyspace.
  for (const GuaranteeReport& row :
       JudgeGuarantees({.subject = {run.placement.promise}, .workloads = {{&run.report}}}))
    EXPECT_NE(row.answer, check::Answer::kViolation) << row.question;
}

TEST(GuaranteeCosts, AreComparedWithTheStatement) {
  EXPECT_EQ(StatedRoundTrips("no round trip at a replica, 1 elsewhere"), 0);
  EXPECT_EQ(StatedRoundTrips("3 or 4 round trips between nodes"), 4);
  EXPECT_EQ(StatedRoundTrips("4 message delays between nodes"), 2);
  EXPECT_FALSE(StatedRoundTrips("1 fsync; concurrent batches share it"));
  FaultScenario run(CompletedPromise({}));
  run.fault = {.from_ns = FaultScenario::At(10s), .delay_ns = FaultScenario::At(40ms)};
  run.latency = 90ms;
  EXPECT_EQ(run.Row("Cost: writes").answer, check::Answer::kOk);
  run.latency = 170ms;
  EXPECT_EQ(run.Row("Cost: writes").answer, check::Answer::kUnknown);
  run.syncs = {.writes = 30, .syncs = 60};
  EXPECT_EQ(run.Row("Cost: fsyncs per write").answer, check::Answer::kOk);
  run.syncs = {.writes = 30, .syncs = 30};
  EXPECT_EQ(run.Row("Cost: fsyncs per write").answer, check::Answer::kViolation);
}

}  // namespace
}  // namespace coterie::verify
