// The simulations of large clusters must detect each planted bug of the map feed and of the
// connections that open on demand.

#include <gtest/gtest.h>

#include <string>

#include "base/testing/test_selection.h"
#include "node/feed/mutants.h"
#include "node/host/sparse_mutants.h"

namespace coterie::node {
namespace {

bool FeedTestDetects(const std::string& test, MapFeedMutant mutant) {
  return Detects({{"node/feed/map_feed_sim_test.cc"}, "*." + test + "*/0"}, active_map_feed_mutant,
                 mutant);
}

bool SparseTestDetects(const std::string& test, SparseMutant mutant) {
  return Detects({{"node/host/transport_sparse_test.cc"}, "*." + test + "*"}, active_sparse_mutant,
                 mutant);
}

TEST(LargeClusterMutants, OfTheMapFeed) {
  EXPECT_TRUE(FeedTestDetects("LearnersBecomeFollowers", MapFeedMutant::kPublishUnstored));
  EXPECT_TRUE(FeedTestDetects("BarriersAreLinearizable", MapFeedMutant::kReuseBarrier));
  EXPECT_TRUE(FeedTestDetects("BarriersAreLinearizable", MapFeedMutant::kKeepUpstream));
  EXPECT_TRUE(FeedTestDetects("ALargeStateArrives", MapFeedMutant::kSendWholeState));
}

TEST(LargeClusterMutants, OfSparseConnections) {
  EXPECT_TRUE(SparseTestDetects("EveryNodeLearnsOfADeath", SparseMutant::kHideDeath));
  EXPECT_TRUE(SparseTestDetects("EveryNodeLearnsOfAnImmediate", SparseMutant::kHideRestart));
  EXPECT_TRUE(SparseTestDetects("APendingCallKeeps", SparseMutant::kCloseDuringCall));
  EXPECT_TRUE(SparseTestDetects("CallsAndStreamsConnect", SparseMutant::kNeverClose));
  EXPECT_TRUE(SparseTestDetects("ACallThatFindsNoConnection", SparseMutant::kAbandonFailedPeer));
}

}  // namespace
}  // namespace coterie::node
