#include "sim/session_scenario.h"

#include <gtest/gtest.h>

namespace coterie::sim {
namespace {

void ExpectNone(const std::vector<std::string>& problems) {
  for (std::size_t i = 0; i < problems.size() && i < 5; ++i) ADD_FAILURE() << problems[i];
}

// A connection of a node that has no replica is shown what it wrote and what it was shown before,
// whichever replica is asked.
TEST(Session, ReadsYourWrites) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) ExpectNone(RunSession(seed));
}

// The same holds if the replica that has the write stalls, and the read goes to another.
TEST(Session, ALaggingReplicaWaitsForTheWrite) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) ExpectNone(RunReadAtLaggingReplica(seed));
}

// A write that was passed on to a node that has stopped is not waited for until its deadline.
TEST(Session, SilentNodesAreNotWaitedFor) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) ExpectNone(RunSilentNode(seed));
}

// What a node that stood still had been asked to write is not written later, over what is newer.
TEST(Session, WhatWasGivenUpDoesNotComeBack) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) ExpectNone(RunLateWrites(seed));
}

// Nor does a write that arrived in time, and then waited for another replica.
TEST(Session, WhatWasGivenUpWhileItWaitedDoesNotComeBack) { ExpectNone(RunWritesThatWait(1)); }

// Nor does a node that has just started, and does not know the others' time yet.
TEST(Session, WhatWasGivenUpDoesNotComeBackWithASlowStart) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) ExpectNone(RunSlowStart(seed));
}

}  // namespace
}  // namespace coterie::sim
