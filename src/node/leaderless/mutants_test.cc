#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "keyspace/sites.h"
#include "node/leaderless/batch_parts.h"
#include "node/leaderless/mutants.h"
#include "node/leaderless/testing/chaos.h"
#include "node/leaderless/testing/lost_log.h"
#include "node/leaderless/testing/writer_comes_back.h"
#include "replication/leaderless/mutation.h"

// The driver with planted mistakes. Claim: the runs that find nothing on it as it is find each of
// its classic mistakes.

namespace coterie::node {
namespace {

using testing::ChaosOptions;
using testing::RunChaos;

/// How many seeds it took; 0: none of them found anything.
std::uint64_t SeedsUntilViolation(std::uint64_t first, std::uint64_t last, ChaosOptions options) {
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    if (!RunChaos(seed, options).violations.empty()) return seed - first + 1;
  }
  return 0;
}

class LeaderlessMutants : public ::testing::Test {
 protected:
  ~LeaderlessMutants() override { active_leaderless_mutant = LeaderlessMutant::kNone; }
};

TEST_F(LeaderlessMutants, NoneFindsNothing) {
  EXPECT_EQ(SeedsUntilViolation(1, 8, {.history_bytes_max = 2048}), 0u);
}

TEST_F(LeaderlessMutants, AckBeforeJournalIsFound) {
  active_leaderless_mutant = LeaderlessMutant::kAckBeforeJournal;
  EXPECT_GT(SeedsUntilViolation(1, 80, {}), 0u);
}

TEST_F(LeaderlessMutants, SkipGapIsFound) {
  active_leaderless_mutant = LeaderlessMutant::kSkipGap;
  EXPECT_GT(SeedsUntilViolation(1, 80, {}), 0u);
}

TEST_F(LeaderlessMutants, ReuseOfAnActorIsFound) {
  EXPECT_GT(SeedsUntilViolation(1, 12, {.reuse_actors = true}), 0u);
}

// W = 2 over two machines that fail together is no more than W = 1.
TEST_F(LeaderlessMutants, CountingFailureDomainsTwiceIsFound) {
  for (const bool mutant : {false, true}) {
    active_leaderless_mutant =
        mutant ? LeaderlessMutant::kCountFailureDomains : LeaderlessMutant::kNone;
    testing::ReplicaCluster cluster(1, 3);
    cluster.control.Change([](placement::ClusterMap& map) {
      for (const auto& [id, node] : placement::NodeMap(map.nodes))
        map.nodes.at(id).failure_domain = id == NodeId(3) ? "b" : "a";
    });
    cluster.AddKeyspace(testing::ReplicaCluster::Promise("ks", 1, 2, keyspace::Conflict::kCrdt,
                                                         keyspace::Durability::kMemory),
                        cluster.Nodes());
    cluster.StartAll();
    EXPECT_TRUE(cluster.Put(NodeId(1), "ks", "k", "v").has_value());
    cluster.Isolate(NodeId(3));
    EXPECT_EQ(cluster.Put(NodeId(1), "ks", "k", "w").has_value(), mutant);
  }
}

// What the second of two mutations under one dot did is missing on who had heard of the first.
TEST_F(LeaderlessMutants, ReuseOfDotsIsFound) {
  active_leaderless_mutant = LeaderlessMutant::kReuseDots;
  testing::WriterComesBack cluster(16);
  cluster.Run();
  EXPECT_NE(cluster.Values(), (std::vector<std::string>{"8", "8", "8"}));
}

TEST_F(LeaderlessMutants, ServingAfterALostLogIsFound) {
  for (const bool mutant : {false, true}) {
    active_leaderless_mutant =
        mutant ? LeaderlessMutant::kServeAfterLogCut : LeaderlessMutant::kNone;
    testing::ForgetfulReplica scenario(1);
    scenario.AcknowledgeAndForget();
    EXPECT_EQ(scenario.LateReadsFromTheVictim(), mutant);
  }
}

TEST_F(LeaderlessMutants, KeepingWhatWasRemovedIsFound) {
  for (const auto mutant : {LeaderlessMutant::kNone, LeaderlessMutant::kKeepForgotten}) {
    active_leaderless_mutant = mutant;
    // What the damaged log loses depends on the seed.
    bool kept = false;
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
      kept |= testing::ForgottenRemoval(seed).Run() != std::vector<bool>(3, false);
    }
    EXPECT_EQ(kept, mutant != LeaderlessMutant::kNone);
  }
}

/// Whether who sent a batch hears that it is applied when one of its two lanes has its part.
bool PartIsTakenForTheWhole() {
  const clock::Actor maker(1 << 16);
  std::string batch;
  leaderless::BeginBatch(maker, 1, batch);
  for (const ShardId shard : {ShardId(0), ShardId(1)}) {
    leaderless::Mutation mutation;
    mutation.shard = shard;
    mutation.dot = {maker, 1};
    std::string bytes;
    leaderless::Encode(mutation, bytes);
    leaderless::AddToBatch(Epoch(1), bytes, batch);
  }
  BatchParts parts;
  const auto split = parts.Split(batch, [](ShardId shard) { return shard.value; });
  leaderless::Acks acks;
  acks.to = maker;
  acks.batches = {leaderless::ReadBatch(split.at(0))->number};
  return !parts.Join(acks).batches.empty();
}

TEST_F(LeaderlessMutants, AnsweringForAPartOfABatchIsFound) {
  for (const auto mutant : {LeaderlessMutant::kNone, LeaderlessMutant::kAckPartOfBatch}) {
    active_leaderless_mutant = mutant;
    EXPECT_EQ(PartIsTakenForTheWhole(), mutant != LeaderlessMutant::kNone);
  }
}

/// Three copies of a keyspace whose sites order their own writes; some are told that they lead.
class LedCopies : public testing::ReplicaCluster {
 public:
  /// `site`: of all three; "": each is a site of its own.
  LedCopies(const std::string& site, const std::vector<NodeId>& leaders) : ReplicaCluster(1, 3) {
    control.Change([&](placement::ClusterMap& map) {
      for (const auto& [id, node] : placement::NodeMap(map.nodes))
        map.nodes.at(id).failure_domain = site;
    });
    AddKeyspace(*keyspace::Complete({.name = "ks",
                                     .replication = keyspace::Replication::kMultiLeader,
                                     .replicas = site.empty() ? 1u : 3u}),
                Nodes());
    for (const NodeId node : Nodes()) Start(node);
    const std::vector<NodeId> all = Nodes();
    EXPECT_TRUE(
        RunUntil([&] { return std::ranges::all_of(all, [&](NodeId node) { return up(node); }); }));
    for (const NodeId node : leaders) {
      for (int i = 0; i < 100 && !Leads(node); ++i) {
        On(node, [id = Shard().id](LeaderlessReplicas& replicas, runtime::World& world) {
          return LetLead(&replicas, &world, id);
        });
        sim().RunFor(50ms);
      }
      EXPECT_TRUE(Leads(node));
    }
  }

 private:
  const placement::Shard& Shard() const { return keyspace("ks").shards.front(); }
  bool Leads(NodeId node) { return at(node).Serves(Shard()); }
  static runtime::Task<void> LetLead(LeaderlessReplicas* replicas, runtime::World* world,
                                     ShardId shard) {
    replicas->Lead(shard, world->BootNow() + 3600s);
    co_return;
  }
};

// The third site hears the answer from the second, and nothing from the first, which asked.
TEST_F(LeaderlessMutants, ForgettingCausesIsFound) {
  const NodeId first(1), second(2), third(3);
  for (const auto mutant : {LeaderlessMutant::kNone, LeaderlessMutant::kForgetCauses}) {
    active_leaderless_mutant = mutant;
    LedCopies sites("", {first, second, third});
    sites.sim().CutBoth(sites.handle(first), sites.handle(third));
    EXPECT_TRUE(sites.Put(first, "ks", "question", "?").has_value());
    EXPECT_TRUE(sites.RunUntil([&] { return sites.Get(second, "ks", "question") == "?"; }));
    EXPECT_TRUE(sites.Put(second, "ks", "answer", "!").has_value());
    EXPECT_TRUE(sites.RunUntil([&] { return sites.Get(third, "ks", "answer") == "!"; }));
    EXPECT_EQ(sites.Get(third, "ks", "question") == "?", mutant == LeaderlessMutant::kNone);
  }
}

// A leader that its site does not hear has a write alone: whoever leads next will lack it.
TEST_F(LeaderlessMutants, ShowingWhatMayGoIsFound) {
  const NodeId leader(1);
  for (const auto mutant : {LeaderlessMutant::kNone, LeaderlessMutant::kShowWhatMayGo}) {
    active_leaderless_mutant = mutant;
    LedCopies copies("here", {leader});
    copies.Isolate(leader);
    EXPECT_FALSE(copies.Put(leader, "ks", "k", "v", 500ms).has_value());
    EXPECT_EQ(copies.Get(leader, "ks", "k"), "v");
    const bool shown = copies.Refresh(leader, "ks", "k", 2, 500ms).has_value();
    EXPECT_EQ(shown, mutant != LeaderlessMutant::kNone);
  }
}

// About one seed in a hundred finds it. The search ends at the first that does.
TEST_F(LeaderlessMutants, ServingAfterALostLogIsFoundByChaos) {
  active_leaderless_mutant = LeaderlessMutant::kServeAfterLogCut;
  EXPECT_GT(SeedsUntilViolation(101, 500, {.history_bytes_max = 2048, .logs_lost_alone = true}),
            0u);
}

}  // namespace
}  // namespace coterie::node
