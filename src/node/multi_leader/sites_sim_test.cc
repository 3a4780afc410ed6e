// Two sites that order their own writes, in the simulated world.

#include <gtest/gtest.h>

#include <cstdio>
#include <string>

#include "node/leaderless/testing/replica_cluster.h"
#include "node/multi_leader/testing/two_sites.h"

namespace coterie::node {
namespace {

using testing::RunSites;
using testing::SitesOptions;
using testing::SitesReport;

SitesReport ExpectKept(std::uint64_t first, std::uint64_t last, const SitesOptions& options) {
  SitesReport total;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const SitesReport report = RunSites(seed, options);
    EXPECT_TRUE(report.violations.empty()) << "seed " << seed << ": " << report.violations.front();
    if (!report.violations.empty()) break;
    total.answered += report.answered;
    total.failed += report.failed;
    total.takeovers += report.takeovers;
    total.crossed += report.crossed;
    total.reconciled += report.reconciled;
  }
  std::printf("answered %lu, failed %lu, takeovers %lu, saw the other site's %lu, cells %lu\n",
              total.answered, total.failed, total.takeovers, total.crossed, total.reconciled);
  return total;
}

// Claim: sites that are cut from each other answer every request, all copies are equal five seconds
// after they hear each other again, and no client sees an effect before its cause.
TEST(Sites, GoOnAloneAndCatchUp) {
  const SitesReport total = ExpectKept(1, 12, {.kills = false});
  EXPECT_EQ(total.failed, 0u);
  EXPECT_GT(total.answered, 12u * 100);
  EXPECT_GT(total.crossed, 100u);
}

// Claim: what a client was shown, or told to be written, is there whoever leads its site next.
TEST(Sites, LeadersAreReplaced) {
  const SitesReport total = ExpectKept(101, 125, {});
  EXPECT_GT(total.takeovers, 5u);
}

// Claim: the same when sites have missed more of each other than is kept one by one.
TEST(Sites, CopiesThatCompareCellsDoNotLead) {
  const SitesReport total = ExpectKept(201, 212, {.history_bytes_max = 2048});
  EXPECT_GT(total.reconciled, 20u);
}

// Claim: nor does one that was restarted in the middle of its comparison.
TEST(Sites, ARestartedCopyWithCellsAheadDoesNotLead) {
  const NodeId writer(1), copy(4);
  testing::ReplicaCluster cluster(1, 6);
  cluster.options.history_bytes_max = 2048;
  cluster.options.journal_bytes_max = 1;  // so that a restart does not replay the joined cells
  cluster.control.Change([&](placement::ClusterMap& map) {
    for (const NodeId node : cluster.Nodes())
      map.nodes.at(node).failure_domain = node < copy ? "east" : "west";
  });
  cluster.AddKeyspace(*keyspace::Complete({.name = "ks",
                                           .replication = keyspace::Replication::kMultiLeader,
                                           .replicas = 3,
                                           .conflict = keyspace::Conflict::kLww}),
                      cluster.Nodes());
  for (const NodeId node : cluster.Nodes()) cluster.Start(node);
  cluster.sim().RunFor(5s);
  const ShardId shard = cluster.keyspace("ks").ShardOf("k").id;
  cluster.at(writer).Lead(shard, Instant::max());
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.at(writer).Leads(shard); }));
  const auto is_able_after_restart = [&] {
    cluster.sim().RunFor(120s);
    cluster.Kill(copy, runtime::Death::kProcess);
    cluster.Start(copy);
    cluster.sim().RunFor(10s);
    return cluster.at(copy).copies().at(0).able;
  };
  ASSERT_TRUE(cluster.Put(writer, "ks", "k", "whole").has_value());
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
  cluster.Isolate(copy);
  EXPECT_TRUE(is_able_after_restart());

  for (int i = 0; i < 40; ++i)
    ASSERT_TRUE(cluster.Put(writer, "ks", std::to_string(i), std::string(100'000, 'v')));
  cluster.sim().HealAll();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.at(copy).stats().reconciled > 0; }));
  cluster.Isolate(copy);
  EXPECT_FALSE(is_able_after_restart());
  ASSERT_FALSE(cluster.Converged("ks"));
  cluster.sim().HealAll();
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.at(copy).copies().at(0).able; }));
}

}  // namespace
}  // namespace coterie::node
