// Claim: each of these mistakes with lease time shows in the scenario that was made for it.

#include <gtest/gtest.h>

#include "node/host/mutants.h"
#include "node/testing/lease_cluster.h"

namespace coterie::node {
namespace {

class LeaseMutants : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  ~LeaseMutants() override { active_mutant = Mutant::kNone; }
};

TEST_P(LeaseMutants, LeasesAnewAtElection) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kLeasesAnewAtElection}) {
    active_mutant = mutant;
    testing::LeaseCluster leases(GetParam());
    leases.Grant();
    EXPECT_EQ(leases.OutlivesItsLeaders(), mutant != Mutant::kNone);
  }
}

TEST_P(LeaseMutants, RenewUnheard) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kRenewUnheard}) {
    active_mutant = mutant;
    testing::LeaseCluster leases(GetParam());
    leases.Grant();
    EXPECT_EQ(leases.EndsEarlyAfterARenewal(), mutant != Mutant::kNone);
  }
}

// The leader is cut off just before the lease ends, and returns after its successor has renewed it.
TEST_P(LeaseMutants, RevokeAsDeposedLeader) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kRevokeAsDeposedLeader}) {
    active_mutant = mutant;
    testing::LeaseCluster leases(GetParam());
    leases.Grant();
    runtime::Simulation& sim = leases.cluster.sim();
    const runtime::NodeHandle deposed = leases.cluster.handle(leases.leader);
    const NodeId third = leases.cluster.Other(leases.leader, leases.follower);
    sim.RunFor(std::chrono::seconds(testing::kTtl) - 200ms);
    sim.Partition(
        {{deposed}, {leases.cluster.handle(leases.follower), leases.cluster.handle(third)}});
    const NodeId next = leases.cluster.AwaitNewLeader(leases.leader);
    EXPECT_EQ(leases.Renew(next).value_or(-9), testing::kTtl);
    sim.HealAll();
    EXPECT_EQ(leases.Gone(next, 3s), mutant != Mutant::kNone);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, LeaseMutants, ::testing::Range<std::uint64_t>(41, 46));

}  // namespace
}  // namespace coterie::node
