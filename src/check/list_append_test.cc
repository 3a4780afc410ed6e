#include "check/list_append.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"

namespace coterie::check {
namespace {

using ListKinds = std::set<std::string>;

Action Appends(std::string key, std::int64_t element) {
  return {.f = "append", .key = std::move(key), .value = element};
}
Action Reads(std::string key, std::vector<std::int64_t> list) {
  return {.f = "read", .key = std::move(key), .values = std::move(list)};
}

/// Each transaction ends before the next begins.
Trace ListTrace(std::vector<std::vector<Action>> transactions) {
  Trace trace;
  for (std::vector<Action>& actions : transactions) {
    const std::int64_t begin = 10 * std::ssize(trace);
    trace.push_back({.actions = std::move(actions),
                     .invoke_ns = begin,
                     .return_ns = begin + 5,
                     .outcome = Call::Outcome::kOk});
  }
  return trace;
}

Findings ListFindings(const Trace& trace, std::string_view level = "serializable") {
  return CheckListAppend(trace, level, [] { return false; }).value();
}

ListKinds ListAnomalies(const Trace& trace, std::string_view level = "serializable") {
  ListKinds kinds;
  for (const Anomaly& anomaly : ListFindings(trace, level).anomalies) kinds.insert(anomaly.kind);
  return kinds;
}

TEST(ListAppend, ExplainsEachEdgeOfACycle) {
  const Trace trace = ListTrace({{Reads("x", {}), Appends("y", 1)},
                                 {Reads("y", {}), Appends("x", 2)},
                                 {Reads("x", {2}), Reads("y", {1})}});
  const Findings findings = ListFindings(trace);
  ASSERT_EQ(findings.anomalies.size(), 1U);
  const Anomaly& cycle = findings.anomalies.front();
  EXPECT_EQ(cycle.kind, "G2");
  EXPECT_EQ(cycle.calls, (std::vector<std::size_t>{0, 1}));
  ASSERT_EQ(cycle.edges.size(), 2U);
  EXPECT_EQ(cycle.edges[0].label, "rw");
  EXPECT_EQ(cycle.edges[0].reason, "#0 read x without 2, which #1 appended.");
  EXPECT_EQ(cycle.edges[1].reason, "#1 read y without 1, which #0 appended.");

  const Findings weaker = ListFindings(trace, "repeatable-read");
  EXPECT_EQ(weaker.answer(), Answer::kOk);
  EXPECT_TRUE(weaker.allowed.contains("G2 (write skew)")) << weaker.allowed;
}

TEST(ListAppend, AStatementReadsOneSnapshot) {
  const auto kinds = [](std::vector<std::vector<Action>> transactions,
                        std::int64_t last_snapshot = 1) {
    for (std::vector<Action>& actions : transactions) {
      for (Action& action : actions) {
        if (action.f == "read") action.position = &action == &actions.back() ? last_snapshot : 1;
      }
    }
    return ListAnomalies(ListTrace(std::move(transactions)), "read-committed");
  };
  const ListKinds fractured{"fractured"};
  const std::vector both{Appends("x", 1), Appends("y", 2)};
  EXPECT_EQ(kinds({both, {Reads("x", {}), Reads("y", {})}, {Reads("x", {1}), Reads("y", {2})}}),
            ListKinds{});
  EXPECT_EQ(kinds({both, {Reads("x", {}), Reads("y", {2})}}), fractured);
  EXPECT_EQ(kinds({both, {Reads("x", {}), Reads("y", {2})}}, 2), ListKinds{}) << "two statements";
  EXPECT_EQ(kinds({both, {Appends("x", 3), Reads("x", {1, 3}), Reads("y", {2})}}), ListKinds{});
  EXPECT_EQ(kinds({both, {Appends("x", 3), Reads("x", {1, 3}), Reads("y", {})}}), fractured);
  EXPECT_EQ(kinds({both,
                   {Appends("y", 3), Appends("z", 4)},
                   {Reads("y", {2, 3})},
                   {Reads("x", {}), Reads("z", {4})}}),
            fractured)
      << "a commit without the one that it overwrote";
}

TEST(ListAppend, AnAppendReturnsItsPosition) {
  Trace trace =
      ListTrace({{Appends("x", 5)}, {{.f = "migrate"}}, {Appends("x", 6)}, {Reads("x", {5, 6})}});
  trace[2].actions[0].position = 2;
  EXPECT_EQ(ListFindings(trace).answer(), Answer::kOk);
  trace[2].actions[0].position = 1;
  EXPECT_EQ(ListAnomalies(trace), ListKinds{"wrong-reply"});
}

TEST(ListAppend, EachLevelForbidsItsOwnAnomalies) {
  const Trace long_fork = ListTrace({{Appends("x", 1)},
                                     {Appends("y", 2)},
                                     {Reads("x", {1}), Reads("y", {})},
                                     {Reads("x", {}), Reads("y", {2})}});
  EXPECT_EQ(ListAnomalies(long_fork, "snapshot-isolation"), ListKinds{"G-nonadjacent"});
  EXPECT_EQ(ListAnomalies(long_fork, "read-committed"), ListKinds{});
  EXPECT_TRUE(ListAnomalies(long_fork, "read-committed+no-stale-reads").contains("stale"));

  const Trace changing =
      ListTrace({{Appends("x", 1)}, {Reads("x", {}), Appends("x", 2), Reads("x", {1, 2})}});
  EXPECT_EQ(ListAnomalies(changing, "read-committed"), ListKinds{});
  EXPECT_EQ(ListAnomalies(changing, "snapshot-isolation"), (ListKinds{"internal", "G-single"}));

  const Trace interleaved =
      ListTrace({{Appends("x", 1), Appends("x", 3)}, {Appends("x", 2)}, {Reads("x", {1, 2, 3})}});
  EXPECT_EQ(ListAnomalies(interleaved, "read-committed"), ListKinds{"G0"});
  EXPECT_FALSE(CheckListAppend({}, "linearizable", [] { return false; }));
}

TEST(ListAppend, FindsWrongLists) {
  const auto read = [](std::vector<std::int64_t> list) {
    Trace trace = ListTrace({{Appends("x", 1)},
                             {Appends("x", 2), Appends("x", 3)},
                             {Reads("x", std::move(list))},
                             {Reads("x", {1, 2, 3})}});
    return ListAnomalies(trace, "read-committed");
  };
  EXPECT_EQ(read({1}), ListKinds{});
  EXPECT_EQ(read({1, 9}), ListKinds{"garbage"});
  EXPECT_EQ(read({1, 1}), ListKinds{"duplicate"});
  EXPECT_EQ(read({1, 2}), ListKinds{"G1b"});
  EXPECT_EQ(read({1, 3}), ListKinds{"G1b"});
  EXPECT_EQ(read({1, 3, 2}), ListKinds{"reordered"});
  EXPECT_EQ(read({2, 3, 1}), ListKinds{"reordered"});
  EXPECT_EQ(read({2, 3}), ListKinds{"incompatible-order"});
}

TEST(ListAppend, AFinalReadHasEveryCommittedElement) {
  Trace trace = ListTrace(
      {{Appends("x", 1), Appends("y", 2)}, {Reads("x", {1})}, {Reads("x", {1}), Reads("y", {})}});
  trace.back().final = true;
  EXPECT_EQ(ListAnomalies(trace, "read-committed"), ListKinds{"lost"});
  EXPECT_EQ(ListFindings(trace, "atomic").answer(), Answer::kOk);
  // The read of x shows that it committed.
  trace[0].outcome = Call::Outcome::kUnknown;
  EXPECT_EQ(ListAnomalies(trace, "read-committed"), ListKinds{"lost"});
  // Now it may have committed between the final reads.
  trace[1].actions[0].values.clear();
  EXPECT_EQ(ListFindings(trace, "read-committed").answer(), Answer::kOk);
}

TEST(ListAppend, IsUndecidedWithoutEvidence) {
  Trace trace = ListTrace({{Appends("x", 1)}, {Reads("x", {1})}, {Appends("x", 2)}});
  EXPECT_EQ(ListFindings(trace).answer(), Answer::kOk);  // another tool's history
  EXPECT_EQ(CheckListAppend(trace, "serializable", [] { return true; })->answer(),
            Answer::kUnknown);
  trace[0].endpoint = "n1";
  EXPECT_EQ(ListFindings(trace).undecided, "1 of the lists had no successful final read.");
  for (const Action& odd : {Appends("x", 1), Action{.f = "append"}, Action{.f = "write"}}) {
    EXPECT_EQ(ListFindings(ListTrace({{Appends("x", 1)}, {Reads("x", {1})}, {odd}})).answer(),
              Answer::kUnknown);
  }
  EXPECT_EQ(ListFindings(ListTrace({{Appends("x", 1)}, {Reads("x", {})}})).answer(),
            Answer::kUnknown);
}

/// The definition of snapshot isolation, by trying every order of commits and every snapshot.
bool HasSnapshots(const Trace& trace) {
  using Lists = std::map<std::string, std::vector<std::int64_t>>;
  const auto fits = [](const Call& call, Lists snapshot, Lists current) {
    Lists view = snapshot;
    return std::ranges::all_of(call.actions, [&](const Action& action) {
      if (!action.value) return view[action.key] == action.values;
      view[action.key].push_back(*action.value);
      return snapshot[action.key] == current[action.key];
    });
  };
  std::vector<std::size_t> order;
  while (order.size() < trace.size()) order.push_back(order.size());
  do {
    std::vector<Lists> states(1);
    for (const std::size_t n : order) {
      Lists next = states.back();
      if (std::ranges::none_of(states, [&](const Lists& old) { return fits(trace[n], old, next); }))
        break;
      for (const Action& action : trace[n].actions) {
        if (action.value) next[action.key].push_back(*action.value);
      }
      states.push_back(std::move(next));
    }
    if (states.size() > trace.size()) return true;
  } while (std::ranges::next_permutation(order).found);
  return false;
}

/// Each transaction reads each key at one version, which is often an old one.
Trace ListTraceWithOldReads(Random& random) {
  std::vector<std::vector<Action>> transactions(3 + random.Below(3));
  std::map<std::string, std::vector<std::int64_t>> lists;
  std::int64_t element = 0;
  for (std::vector<Action>& actions : transactions) {
    for (const std::string key : {"x", "y", "z"}) {
      std::vector<std::int64_t> seen = lists[key];
      if (!seen.empty() && random.Chance(0.5)) seen.pop_back();
      if (random.Chance(0.5)) actions.push_back(Reads(key, seen));
      if (random.Chance(0.7)) continue;
      actions.push_back(Appends(key, ++element));
      lists[key].push_back(element);
    }
  }
  // Without this read, the order of appends would be open, which no graph can express.
  transactions.push_back({Reads("x", lists["x"]), Reads("y", lists["y"]), Reads("z", lists["z"])});
  return ListTrace(std::move(transactions));
}

TEST(ListAppend, SnapshotIsolationAgreesWithItsDefinition) {
  Random random(11);
  std::map<std::string, int> counts;
  for (int round = 0; round < 400; ++round) {
    const Trace trace = ListTraceWithOldReads(random);
    const Findings findings = ListFindings(trace, "snapshot-isolation");
    ASSERT_EQ(findings.anomalies.empty(), HasSnapshots(trace)) << "round " << round;
    ++counts[findings.allowed.empty() ? "" : "allowed"];
    for (const Anomaly& cycle : findings.anomalies) {
      ++counts[cycle.kind];
      ASSERT_EQ(std::set(cycle.calls.begin(), cycle.calls.end()).size(), cycle.edges.size());
      for (std::size_t i = 0; i < cycle.edges.size(); ++i) {
        const Anomaly::Edge& next = cycle.edges[(i + 1) % cycle.edges.size()];
        ASSERT_EQ(cycle.edges[i].to, next.from);
        ASSERT_FALSE(cycle.edges[i].label == "rw" && next.label == "rw");
      }
    }
  }
  EXPECT_GT(counts["allowed"], 5);
  EXPECT_GT(counts["G-single"], 20);
}

/// Six transactions overlap at any time. `old_reads` is the chance that a read misses a
/// transaction.
Trace LongListTrace(std::size_t calls, double old_reads) {
  Random random(3);
  Trace trace(calls);
  std::vector<std::pair<std::string, std::vector<std::int64_t>>> lists(8);
  std::int64_t begin = 0;
  std::int64_t element = 0;
  for (Call& call : trace) {
    call = {.invoke_ns = ++begin, .return_ns = begin + 5, .outcome = Call::Outcome::kOk};
    const std::size_t first = random.Below(lists.size());
    call.actions.resize(1 + random.Below(4));
    for (std::size_t i = 0; i < call.actions.size(); ++i) {
      auto& [key, list] = lists[(first + i) % lists.size()];
      if (key.empty() || list.size() == 20) {
        key = "x" + std::to_string(++element);
        list.clear();
      }
      call.actions[i] = random.Chance(0.5) ? Reads(key, list) : Appends(key, ++element);
      if (call.actions[i].value) list.push_back(element);
      if (!call.actions[i].values.empty() && random.Chance(old_reads))
        call.actions[i].values.pop_back();
    }
  }
  return trace;
}

void ExpectLongListTraceChecked(std::size_t calls) {
  EXPECT_EQ(ListFindings(LongListTrace(calls, 0), "strict-serializable").answer(), Answer::kOk);
  const Trace trace = LongListTrace(calls, 0.3);
  const Findings findings = ListFindings(trace, "strict-serializable");
  ASSERT_FALSE(findings.anomalies.empty());
  for (const Anomaly& anomaly : findings.anomalies) EXPECT_LE(anomaly.calls.size(), 8U);
  EXPECT_EQ(ListFindings(trace, "read-committed").answer(), Answer::kOk);
}

TEST(ListAppend, FindsShortCyclesInALongTrace) { ExpectLongListTraceChecked(10'000); }

TEST(ListAppendLong, ChecksAMillionTransactionsInTwoGibibytes) {
  ExpectLongListTraceChecked(1'000'000);
  rusage usage{};
  ASSERT_EQ(getrusage(RUSAGE_SELF, &usage), 0);
  EXPECT_LT(usage.ru_maxrss, 2 << 20);  // in KiB
}

}  // namespace
}  // namespace coterie::check
