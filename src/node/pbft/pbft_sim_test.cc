// Replicas on whole journals, disks and connections in the simulated world, as a client sees them
// that believes nothing without a proof.

#include <gtest/gtest.h>

#include "node/pbft/testing/pbft_cluster.h"
#include "node/testing/log_damage.h"

namespace coterie::node {
namespace {

using testing::PbftCluster;
constexpr NodeId kA{1}, kB{2}, kC{3}, kD{4}, kE{5}, kF{6}, kG{7};

// Whoever is asked answers with a proof of the newest value.
TEST(Pbft, AnyNodeAnswersWithAProof) {
  PbftCluster cluster(1);
  EXPECT_EQ(cluster.Put(kA, "k", "early"), "kPermissionDenied");
  EXPECT_EQ(cluster.Ask(kB, proven::Op::kClaim, ""), "nothing");
  for (const NodeId node : {kA, kB, kC, kD}) {
    EXPECT_EQ(cluster.Put(node, "k", std::to_string(node.value)), std::to_string(node.value));
    for (const NodeId other : {kA, kB, kC, kD}) {
      EXPECT_EQ(cluster.Get(other, "k"), std::to_string(node.value));
    }
  }
  EXPECT_EQ(cluster.Ask(kC, proven::Op::kSwap, "k", "5", "4"), "5");
  EXPECT_EQ(cluster.Ask(kC, proven::Op::kSwap, "k", "6", "4"), "not done");
  EXPECT_EQ(cluster.Ask(kC, proven::Op::kDelete, "k"), "nothing");
}

// All lose power at once, before and after the state was written to the engine: nothing that was
// answered is lost, and nobody contradicts what it signed before.
TEST(Pbft, OutlivesAPowerCut) {
  PbftCluster cluster(2);
  ASSERT_EQ(cluster.Ask(kA, proven::Op::kClaim, ""), "nothing");
  for (int round = 1; round <= 4; ++round) {
    for (int i = 0; i < 10; ++i) {
      const std::string key = std::to_string(i);
      ASSERT_EQ(cluster.Put(NodeId(1 + static_cast<std::uint64_t>(i) % 4), key, key), key);
    }
    if (round % 2 == 0) cluster.sim().RunFor(5s);
    for (const NodeId node : {kA, kB, kC, kD}) cluster.Kill(node);
    for (const NodeId node : {kA, kB, kC, kD}) cluster.Start(node);
    for (int i = 0; i < 10; ++i) EXPECT_EQ(cluster.Get(kC, std::to_string(i)), std::to_string(i));
  }
  for (const NodeId node : {kA, kB, kC, kD}) {
    EXPECT_TRUE(cluster.Tell(node)->contradictions.empty());
  }
}

// One that was away while the others let go of the batches takes their state, and proves it.
TEST(Pbft, LateReplicaTakesTheState) {
  PbftCluster cluster(3);
  ASSERT_EQ(cluster.Ask(kA, proven::Op::kClaim, ""), "nothing");
  cluster.Kill(kD);
  for (int i = 0; i < 30; ++i) ASSERT_EQ(cluster.Put(kA, std::to_string(i), "v"), "v");
  cluster.sim().RunFor(10s);
  cluster.Start(kD);
  EXPECT_EQ(cluster.Get(kD, "17"), "v");
  // It counts again: without it there would be no quorum.
  cluster.Kill(kB);
  EXPECT_EQ(cluster.Put(kD, "17", "w"), "w");
}

// Whatever one replica does, the others' answers are right and go on; who has signed two things is
// named. A silent primary is replaced within three seconds.
TEST(Pbft, OneMayLie) {
  for (const char* behaviour :
       {"silent", "equivocate", "slow", "lie-state", "bad-view-change", "replay", "censor"}) {
    SCOPED_TRACE(behaviour);
    PbftCluster cluster(4);
    ASSERT_EQ(cluster.Ask(kB, proven::Op::kClaim, ""), "nothing");
    ASSERT_TRUE(cluster.registers(kA)->Misbehave(behaviour));  // the primary
    const Instant began = cluster.sim().Now();
    for (int i = 0; i < 12; ++i) {
      const NodeId at(2 + static_cast<std::uint64_t>(i) % 3);
      ASSERT_EQ(cluster.Put(at, "k", std::to_string(i)), std::to_string(i));
      if (i == 0) EXPECT_LT(cluster.sim().Now() - began, 3s);
    }
    const std::string lie = cluster.Get(kA, "k");
    EXPECT_TRUE(lie == "unproven" || lie == "kTimedOut" || lie == "11") << lie;
    cluster.sim().RunFor(3s);
    const bool named = !cluster.Tell(kB)->contradictions.empty();
    EXPECT_EQ(named, std::string_view(behaviour) == "equivocate");
    ASSERT_TRUE(cluster.registers(kA)->Misbehave("honest"));
    cluster.Kill(kD);
    EXPECT_EQ(cluster.Put(kC, "k", "after"), "after");
  }
}

// A primary that is slow, but not so slow that a timer runs out, costs half of the throughput at
// most once half a minute is over.
TEST(Pbft, SlowPrimaryCostsHalfAtMost) {
  PbftCluster cluster(8);
  ASSERT_EQ(cluster.Ask(kB, proven::Op::kClaim, ""), "nothing");
  const auto writes_of = [&cluster](Duration time) {
    int writes = 0;
    for (const Instant end = cluster.sim().Now() + time; cluster.sim().Now() < end; ++writes) {
      EXPECT_EQ(cluster.Put(kB, "k", "v"), "v");
    }
    return writes;
  };
  const int fault_free = writes_of(200ms);
  ASSERT_TRUE(cluster.registers(kA)->Misbehave("slow"));
  EXPECT_LT(writes_of(200ms) * 2, fault_free);
  for (const Instant end = cluster.sim().Now() + 29s; cluster.sim().Now() < end;) {
    EXPECT_EQ(cluster.Put(kB, "k", "v"), "v");
    cluster.sim().RunFor(200ms);
  }
  EXPECT_GT(writes_of(200ms) * 2, fault_free);
}

// Whoever sends what means nothing here is told why, and changes nothing.
TEST(Pbft, BadRequestsAreRefusedWithAReason) {
  PbftCluster cluster(9);
  ASSERT_EQ(cluster.Ask(kA, proven::Op::kClaim, ""), "nothing");
  ASSERT_EQ(cluster.Put(kA, "k", "early"), "early");
  const std::string early = cluster.last();
  ASSERT_EQ(cluster.Put(kA, "k", "late"), "late");
  const auto refusal_of = [&cluster](std::string bytes) {
    const auto answer = cluster.Send(kB, std::move(bytes));
    return answer ? std::string("taken") : Describe(answer.error());
  };
  const auto signed_by = [](proven::Request request, const security::SigningKey& key) {
    proven::Sign(request, key);
    return proven::Encode(request);
  };
  proven::Request request = *proven::DecodeRequest(early);
  request.number += 1000;
  EXPECT_TRUE(refusal_of(proven::Encode(request)).contains("not signed"));
  const security::SigningKey stranger = *security::SigningKey::Make();
  EXPECT_TRUE(refusal_of("whatever").contains("not a request"));
  request.value = std::string(proven::kValueBytesMax + 1, 'v');
  EXPECT_TRUE(refusal_of(signed_by(request, stranger)).contains("over its bounds"));
  request.value = "v";
  request.group = "another one";
  EXPECT_TRUE(refusal_of(signed_by(request, stranger)).contains("another keyspace"));
  // One that was executed is answered, and not done again.
  EXPECT_EQ(refusal_of(early), "taken");
  EXPECT_EQ(cluster.Get(kC, "k"), "late");
}

/// Loses the end of kC's log while it is down.
void Forget(PbftCluster& cluster) {
  for (int i = 0; i < 10; ++i) ASSERT_EQ(cluster.Put(kA, std::to_string(i), "v"), "v");
  cluster.sim().RunFor(1s);  // the log's end is marked now and then
  cluster.Kill(kC);
  testing::RotTail(cluster.sim().disk(cluster.handle(kC)), 6);
  cluster.Start(kC);
}

// A log that has lost its end may have lost votes, so its replica signs nothing with its old key.
// The others come to know it by another key, and it counts again.
TEST(Pbft, ForgetfulReplicaIsMadeWhole) {
  PbftCluster cluster(6);
  ASSERT_EQ(cluster.Ask(kA, proven::Op::kClaim, ""), "nothing");
  Forget(cluster);
  EXPECT_EQ(cluster.Put(kB, "k", "w"), "w");
  cluster.sim().RunFor(10s);
  cluster.Kill(kD);
  EXPECT_EQ(cluster.Put(kB, "k", "x"), "x");
  EXPECT_EQ(cluster.Get(kC, "k"), "x");
  for (const NodeId node : {kA, kB, kC}) EXPECT_TRUE(cluster.Tell(node)->contradictions.empty());
  // Also after another start.
  cluster.Kill(kC);
  cluster.Start(kC);
  EXPECT_EQ(cluster.Put(kB, "k", "y"), "y");
}

// A machine is drained, or lost and removed: another one takes its place, the client is shown who
// orders now by those who did before, and the new one counts. What was there is there.
TEST(Pbft, ReplicaMovesToAnotherMachine) {
  for (const bool drains : {true, false}) {
    SCOPED_TRACE(drains);
    PbftCluster cluster(7);
    ASSERT_EQ(cluster.Ask(kA, proven::Op::kClaim, ""), "nothing");
    for (int i = 0; i < 30; ++i) ASSERT_EQ(cluster.Put(kC, std::to_string(i), "v"), "v");
    if (!drains) cluster.Kill(kB);
    cluster.Leave(kB, drains);
    EXPECT_EQ(cluster.Get(kE, "7"), "v");
    EXPECT_EQ(cluster.Put(kE, "k", "w"), "w");
    if (drains) cluster.Kill(kB);
    cluster.Kill(kD);  // without the new one there is no quorum
    EXPECT_EQ(cluster.Put(kA, "k", "x"), "x");
    for (const NodeId node : {kA, kC, kE}) cluster.Kill(node);
    for (const NodeId node : {kA, kC, kE}) cluster.Start(node);
    EXPECT_EQ(cluster.Get(kE, "k"), "x");
    EXPECT_TRUE(cluster.Tell(kA)->contradictions.empty());
  }
}

// Of seven replicas two may be lost or lie. Those who ordered until then sign who does from now on.
TEST(Pbft, GrowsWhileItServes) {
  PbftCluster cluster(10);
  ASSERT_EQ(cluster.Ask(kA, proven::Op::kClaim, ""), "nothing");
  for (int i = 0; i < 10; ++i) ASSERT_EQ(cluster.Put(kC, std::to_string(i), "v"), "v");
  cluster.Grow(7);
  for (const NodeId node : {kE, kF, kG}) EXPECT_EQ(cluster.Get(node, "7"), "v");
  cluster.Kill(kA);
  ASSERT_TRUE(cluster.registers(kB)->Misbehave("equivocate"));
  EXPECT_EQ(cluster.Put(kG, "k", "w"), "w");
  ASSERT_TRUE(cluster.registers(kB)->Misbehave("honest"));
  cluster.Kill(kC);
  EXPECT_EQ(cluster.Put(kF, "k", "x"), "x");
  cluster.Kill(kD);
  EXPECT_EQ(cluster.Put(kF, "k", "y"), "kTimedOut");
  for (const NodeId node : {kA, kC, kD}) cluster.Start(node);
  EXPECT_EQ(cluster.Put(kD, "k", "z"), "z");
  EXPECT_EQ(cluster.Get(kA, "k"), "z");
}

}  // namespace
}  // namespace coterie::node
