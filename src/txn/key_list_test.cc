// Claim: lists and range locks keep the guarantees of single reads and locks.
#include "txn/key_list.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <set>

#include "txn/mutants.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn {
namespace {

using ListWorkload = testing::SimulatedRanges::Workload;

TEST(KeyLists, KeepEachIsolationLevel) {
  std::uint64_t seeds = 12;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread changes the environment
  if (const char* more = std::getenv("TXN_SEEDS")) seeds = std::strtoull(more, nullptr, 10);
  std::size_t lists = 0;
  std::set<Isolation> levels;
  using enum ListWorkload;
  for (const ListWorkload workload : {kMixed, kLocking, kStreaming, kCancelling, kDeleting}) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      testing::SimulatedRanges ranges(seed, workload);
      ASSERT_EQ(ranges.UseKeyLists().Run(1000), "")
          << "workload " << static_cast<int>(workload) << ", seed " << seed;
      lists += ranges.lists();
      levels.insert(ranges.isolation());
    }
  }
  EXPECT_GT(lists, 100 * seeds);
  EXPECT_EQ(levels.size(), 3U);
}

TEST(KeyLists, MutantsDie) {
  using enum Mutant;
  for (const Mutant mutant : {kListPassesIntents, kListReadsNewest, kListLeavesNoMarks,
                              kListForgetsReads, kTrustsRangeLocks}) {
    active_mutant = mutant;
    const ListWorkload workload =
        mutant == kTrustsRangeLocks ? ListWorkload::kLocking : ListWorkload::kMixed;
    std::string failure;
    for (std::uint64_t seed = 1; seed <= 200 && failure.empty(); ++seed)
      failure = testing::SimulatedRanges(seed, workload).UseKeyLists().Run(1000);
    active_mutant = kNone;
    EXPECT_NE(failure, "") << static_cast<int>(mutant) << " survives";
  }
}

TEST(KeyLists, TakeOneRequestForEachShard) {
  Transaction reader(Id(), Routes({{"", ShardId(1)}, {"3", ShardId(2)}, {"6", ShardId(3)}}),
                     {.coordinator = 1});
  std::vector<std::string> keys(1000);
  for (std::size_t n = 0; n < keys.size(); ++n) keys[n] = fmt::format("{:03}", n * 7 % 900);
  reader.ReadKeys(keys, clock::HybridTime(5));
  const std::vector<Transaction::Call> calls = reader.TakeCalls();
  ASSERT_EQ(calls.size(), 3U);
  for (const Transaction::Call& call : calls) {
    const auto entries = ParseList(call.request.read().list());
    ASSERT_TRUE(entries.has_value());
    Reply reply;
    reply.set_at(5);
    std::string& results = *reply.add_items()->mutable_value();
    for (const ListEntry& entry : *entries)
      AppendListResult({.kind = ListResult::Kind::kFound, .found = entry.begin}, results);
    reader.Step(call.number, reply);
  }
  ASSERT_FALSE(reader.busy());
  EXPECT_EQ(reader.TakeValues(), std::vector<std::optional<std::string>>(keys.begin(), keys.end()));
}

TEST(KeyLists, CoverLeavesOutTheWidestGaps) {
  const std::vector<ListEntry> entries = {
      {.begin = "a1", .end = "a9"}, {.begin = "a2"}, {.begin = "c1"}, {.begin = "c3", .end = "c4"}};
  const auto cover = [&](std::size_t spans_max) {
    std::string text;
    for (const Span& span : CoverEntries(entries, spans_max))
      text += IsOneKey(span) ? span.begin() + " " : span.begin() + "-" + span.end() + " ";
    return text;
  };
  EXPECT_EQ(cover(1), "a1-c4 ");
  EXPECT_EQ(cover(2), "a1-a9 c1-c4 ");
  EXPECT_EQ(cover(4), "a1-a9 a2 c1 c3-c4 ");
}

TEST(KeyLists, MalformedOnesAreRefused) {
  std::string list;
  AppendListEntry({.begin = "b", .end = "c", .limit = 300}, list);
  for (std::size_t size = 1; size < list.size(); ++size)
    EXPECT_FALSE(ParseList(list.substr(0, size)).has_value()) << size;
  EXPECT_TRUE(ParseList(list).has_value());
  AppendListEntry({.begin = "a"}, list);
  EXPECT_FALSE(ParseList(list).has_value());
}

}  // namespace
}  // namespace coterie::txn
