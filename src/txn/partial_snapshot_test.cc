// Snapshots that were taken while the shard of a transaction's record was unreachable.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "txn/fixed_time.h"
#include "txn/mutants.h"
#include "txn/testing/leader_pair.h"

namespace coterie::txn {
namespace {

/// What a snapshot at `at` that covers only the second shard finds at "z".
std::string ReadInCoveredShard(testing::LeaderPair& leaders, clock::HybridTime at) {
  Transaction& reader = leaders.Begin(Isolation::kSnapshot);
  reader.FixTime(std::make_shared<FixedTime>(
      FixedTime{.at = at.value,
                .covers = [](const Span& span) { return span.begin() >= "m"; },
                .has_unreachable_shard = true}));
  reader.Read({.begin = "z"});
  leaders.Deliver(reader);
  if (reader.fate() == Fate::kRestart) return "restart";
  const ScanPage page = reader.TakePage();
  return page.items.empty() ? "none" : page.items.front().value();
}

std::string ReadCommitOfUnreachableRecord(bool resolved) {
  testing::LeaderPair leaders;
  Transaction& writer = leaders.Begin();
  EXPECT_TRUE(writer.Put("a", "1").has_value());
  EXPECT_TRUE(writer.Put("z", "1").has_value());
  writer.Commit(leaders.Tick());
  const auto writes = writer.TakeCalls();
  writer.Step(writes.at(1).number, leaders.Serve(1, writes.at(1).request));
  const clock::HybridTime known_to_second_shard = leaders.Tick();
  EXPECT_EQ(leaders.Get("a"), "");  // this read moves the commit to a later time
  writer.Step(writes.at(0).number, leaders.Serve(0, writes.at(0).request));
  leaders.Deliver(writer);
  EXPECT_EQ(writer.fate(), Fate::kCommitted);
  if (resolved) leaders.CleanUp(writer);
  return ReadInCoveredShard(leaders, known_to_second_shard);
}

TEST(PartialSnapshot, DoesNotMissACommitWhoseRecordWasUnreachable) {
  for (const bool resolved : {false, true}) {
    EXPECT_EQ(ReadCommitOfUnreachableRecord(resolved), "restart");
    active_mutant = Mutant::kIgnoresLostRecords;
    EXPECT_EQ(ReadCommitOfUnreachableRecord(resolved), "none");
    active_mutant = Mutant::kNone;
  }
}

TEST(PartialSnapshot, IgnoresLaterWriters) {
  testing::LeaderPair leaders;
  leaders.CleanUp(leaders.Append({"a", "z"}, "1"));
  const clock::HybridTime at = leaders.Tick();
  leaders.CleanUp(leaders.Append({"a", "z"}, "2"));
  EXPECT_EQ(ReadInCoveredShard(leaders, at), "1");
}

}  // namespace
}  // namespace coterie::txn
