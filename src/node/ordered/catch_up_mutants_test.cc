// Claim: a replica that lags behind the compacted log receives about what it missed, whatever the
// size of the state, and ends with the same state as the others.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "node/host/bulk_connection.h"
#include "node/host/mutants.h"
#include "node/ordered/log_replay.h"
#include "node/testing/node_cluster.h"

namespace coterie::node {
namespace {

using runtime::Death;
using testing::NodeCluster;

constexpr std::array kMembers = {NodeId(1), NodeId(2), NodeId(3)};
constexpr std::size_t kStateBytes = 2'000'000;
constexpr int kMissedPuts = 250;  // the log on disk is compacted twice meanwhile
constexpr std::size_t kMissedValueBytes = 2000;
constexpr std::size_t kMissedBytes = kMissedPuts * kMissedValueBytes;
constexpr const char* kArchiveDir = "/data/log-archive";

class CatchUp : public ::testing::Test {
 protected:
  ~CatchUp() override { active_mutant = Mutant::kNone; }

  /// Three nodes with a state of kStateBytes.
  void Begin(std::uint64_t seed = 1) {
    cluster = std::make_unique<NodeCluster>(
        seed, 3, [](NodeConfig& config) { config.raft_log_bytes = 64u << 10; });
    cluster->StartAll();
    ASSERT_TRUE(cluster->RunUntil([&] {
      return std::ranges::all_of(kMembers, [&](NodeId id) {
        return Up(id) && cluster->node(id)->control().map()->active_version == kNewestVersion;
      });
    }));
    leader = cluster->AwaitLeader();
    away = cluster->Other(leader);
    third = cluster->Other(leader, away);
    Write(100, kStateBytes / 100);
    Write(50, kMissedValueBytes);
    AwaitSame(away);
    AwaitSame(third);
  }
  void Write(int count, std::size_t bytes) {
    for (int i = 0; i < count; ++i) {
      const std::string key = "key" + std::to_string(written++);
      const auto put = cluster->Put(leader, key, key + std::string(bytes, 'x'));
      ASSERT_TRUE(put.has_value()) << Describe(put.error());
    }
  }
  void MissWrites() {
    cluster->Kill(away);
    cluster->sim().RunFor(100ms);
    Write(kMissedPuts, kMissedValueBytes);
    cluster->sim().RunFor(100ms);
  }
  /// Starts `away`, and returns what it received until it had caught up.
  std::uint64_t Return() {
    cluster->Start(away);
    AwaitSame(away);
    const std::string text = cluster->node(away)->world().metrics().Read().Text();
    const std::string name = "\ncoterie_peer_received_bytes_total{";
    double bytes = 0;
    for (auto at = text.find(name); at != std::string::npos; at = text.find(name, at + 1)) {
      bytes += std::stod(text.substr(text.find(' ', at), 32));
    }
    return static_cast<std::uint64_t>(bytes);
  }
  void AwaitSame(NodeId id) {
    ASSERT_TRUE(cluster->RunUntil([&] {
      return Up(id) && Up(leader) &&
             cluster->main(id).store().applied() == Replica(leader).core().last_index() &&
             cluster->main(id).store().applied() == cluster->main(leader).store().applied();
    })) << cluster->crash(id);
  }
  bool SameState(NodeId id) {
    return cluster->main(id).store().HashKv(0)->hash ==
           cluster->main(leader).store().HashKv(0)->hash;
  }
  void ExpectOnlyWhatWasMissed() {
    const std::uint64_t received = Return();
    EXPECT_GT(received, kMissedBytes);
    EXPECT_LT(received, kMissedBytes * 3 / 2);
    EXPECT_EQ(Replica(away).snapshots().installed(), 0U);
    EXPECT_TRUE(SameState(away));
  }
  void ExpectSnapshot() {
    EXPECT_GT(Return(), kStateBytes);
    EXPECT_GE(Replica(away).snapshots().installed(), 1U);
    EXPECT_TRUE(SameState(away));
  }
  void LoseLeader() {
    cluster->Kill(leader);
    leader = third;
  }
  void RestartOthers() {
    for (const NodeId id : {leader, third}) cluster->Kill(id, Death::kProcess);
    for (const NodeId id : {leader, third}) cluster->Start(id);
    leader = cluster->AwaitLeader();
  }
  /// Flips a bit of a value in every file of the leader's archive.
  void DamageArchive() {
    ASSERT_FALSE(Files(leader).empty());
    for (const std::string& name : Files(leader)) {
      runtime::DiskImage& disk = cluster->sim().disk(cluster->handle(leader));
      const std::string path = std::string(kArchiveDir) + "/" + name;
      const std::uint64_t size = (*disk.Find(path))->size();
      ASSERT_TRUE(disk.FlipBit(path, size - kMissedValueBytes / 2, 0));
    }
  }
  /// Takes one node away, writes, and breaks something else while it catches up. Returns how many
  /// entries it took from an archive.
  std::uint64_t RandomRound(Random& random) {
    away = kMembers[random.Below(3)];
    const bool killed = random.Chance(0.6);
    if (killed) {
      cluster->Kill(away, random.Chance(0.5) ? Death::kPowerOff : Death::kProcess);
    } else {
      for (const NodeId id : kMembers) {
        if (id != away) cluster->sim().CutBoth(cluster->handle(away), cluster->handle(id));
      }
      kv::Command lost;  // a leader that is cut off keeps entries that are never committed
      lost.mutable_put()->set_key("lost");
      for (auto i = random.Below(20); i > 0; --i) cluster->ProposeLater(away, lost, 1s);
    }
    cluster->sim().RunFor(3s);
    leader = cluster->AwaitNewLeader(away);
    Write(static_cast<int>(50 + random.Below(100)), kMissedValueBytes);
    kv::Command removal;
    removal.mutable_delete_range()->set_key("key" + std::to_string(random.Below(written)));
    EXPECT_TRUE(cluster->Propose(leader, removal).has_value());
    Write(40, kMissedValueBytes);
    cluster->sim().HealAll();
    if (killed) cluster->Start(away);
    const std::uint64_t before = Taken(away);
    cluster->RunUntil([&] { return Taken(away) > before; }, 10s);
    const std::uint64_t taken = Taken(away) - before;
    const NodeId victim = kMembers[random.Below(3)];
    cluster->sim().RunFor(std::chrono::microseconds(random.Below(2000)));
    cluster->Kill(victim, random.Chance(0.5) ? Death::kMachine : Death::kProcess);
    cluster->Start(victim);
    cluster->sim().RunFor(5s);
    leader = cluster->AwaitLeader();
    for (const NodeId id : kMembers) {
      AwaitSame(id);
      EXPECT_TRUE(SameState(id)) << "node " << id.value;
    }
    return taken;
  }

  bool Up(NodeId id) { return cluster->node(id) != nullptr; }
  RaftReplica& Replica(NodeId id) { return *cluster->node(id)->raft_replica(kMainShard); }
  std::uint64_t Taken(NodeId id) {
    return Up(id) ? Replica(id).snapshots().replay().entries_taken() : 0;
  }
  std::vector<std::string> Files(NodeId id) {
    const auto names = cluster->sim().disk(cluster->handle(id)).List(kArchiveDir);
    return names.value_or(std::vector<std::string>());
  }

  std::unique_ptr<NodeCluster> cluster;
  NodeId leader, away, third;
  std::uint64_t written = 0;
};

// The archives of leader and follower are removed afterwards.
TEST_F(CatchUp, SendsOnlyWhatWasMissed) {
  Begin();
  MissWrites();
  EXPECT_FALSE(Files(leader).empty());
  EXPECT_FALSE(Files(third).empty());
  ExpectOnlyWhatWasMissed();
  cluster->sim().RunFor(15s);
  for (const NodeId id : kMembers) EXPECT_TRUE(Files(id).empty()) << "node " << id.value;
}

// Operators see a replay in the leader's job metrics.
TEST_F(CatchUp, ReportsItsProgressAsAJob) {
  Begin();
  const auto has_worked = [&](const std::string& kind) {
    const std::string text = cluster->sim().world(cluster->handle(leader)).metrics().Read().Text();
    const std::string name = "coterie_job_done_total{job=\"" + kind + "\"} ";
    return text.contains(name) && !text.contains(name + "0\n");
  };
  MissWrites();
  EXPECT_FALSE(has_worked("repair"));
  ExpectOnlyWhatWasMissed();
  EXPECT_TRUE(has_worked("repair"));
  EXPECT_FALSE(has_worked("move"));
}

TEST_F(CatchUp, AfterTheLeaderIsLost) {
  Begin();
  MissWrites();
  LoseLeader();
  ExpectOnlyWhatWasMissed();
}

TEST_F(CatchUp, MutantOnlyLeaderArchives) {
  active_mutant = Mutant::kOnlyLeaderArchives;
  Begin();
  MissWrites();
  LoseLeader();
  ExpectSnapshot();
}

TEST_F(CatchUp, AfterTheOthersHaveRestarted) {
  Begin();
  MissWrites();
  RestartOthers();
  ExpectOnlyWhatWasMissed();
}

TEST_F(CatchUp, MutantCompactBeforeArchive) {
  active_mutant = Mutant::kCompactBeforeArchive;
  Begin();
  MissWrites();
  RestartOthers();
  ExpectSnapshot();
}

TEST_F(CatchUp, DamagedArchiveMeansSnapshot) {
  Begin();
  MissWrites();
  DamageArchive();
  ExpectSnapshot();
}

TEST_F(CatchUp, MutantTrustArchive) {
  active_mutant = Mutant::kTrustArchive;
  Begin();
  MissWrites();
  DamageArchive();
  Return();
  EXPECT_FALSE(SameState(away));
}

// A deposed leader's log ends with entries that nobody else has.
TEST_F(CatchUp, ReplacesUncommittedEntries) {
  Begin();
  away = leader;
  for (const NodeId id : kMembers) {
    if (id != away) cluster->sim().CutBoth(cluster->handle(away), cluster->handle(id));
  }
  kv::Command lost;
  lost.mutable_put()->set_key("lost");
  lost.mutable_put()->set_value("never committed");
  for (int i = 0; i < 13; ++i) cluster->ProposeLater(away, lost, 1s);
  leader = cluster->AwaitNewLeader(away);
  ASSERT_GE(Replica(away).core().last_index() - Replica(away).core().commit_index(), 13U);
  MissWrites();
  cluster->sim().HealAll();
  ExpectOnlyWhatWasMissed();
  EXPECT_EQ(cluster->Value(away, "lost"), "");
}

// The archive gives way to other data before the disk is full.
TEST_F(CatchUp, ArchiveGoesWhenSpaceIsShort) {
  Begin();
  MissWrites();
  ASSERT_FALSE(Files(leader).empty());
  const runtime::NodeHandle handle = cluster->handle(leader);
  cluster->sim().SetDisk(handle, {.capacity_bytes = 64u << 20, .others_bytes = 64u << 20});
  cluster->sim().RunFor(3s);
  EXPECT_TRUE(Files(leader).empty());
  cluster->sim().SetDisk(handle, {});
  cluster->sim().RunFor(3s);
  ExpectSnapshot();
}

// Crashes of any node during the transfer, after crashes and partitions that caused it.
TEST_F(CatchUp, RandomFaults) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    written = 0;
    ASSERT_NO_FATAL_FAILURE(Begin(seed));
    Random random(seed);
    std::uint64_t taken = 0;
    for (int round = 0; round < 4 && !HasFailure(); ++round) taken += RandomRound(random);
    EXPECT_GT(taken, 0U);
    for (const NodeId id : kMembers) EXPECT_EQ(cluster->crash(id), "");
  }
}

}  // namespace
}  // namespace coterie::node
