#include "keyspace/read_consistency.h"

#include <gtest/gtest.h>

#include "keyspace/explain.h"
#include "keyspace/sites.h"

namespace coterie::keyspace {
namespace {

Promise Completed(Promise promise) {
  auto completed = Complete(std::move(promise));
  EXPECT_TRUE(completed.has_value());
  return completed.value_or(Promise{});
}

std::vector<Promise> OneOfEachKind() {
  return {Completed({.name = "r"}),
          Completed({.name = "p", .replication = Replication::kPaxos}),
          Completed({.name = "l", .replication = Replication::kLeaderless}),
          Completed({.name = "s", .replication = Replication::kPrimary}),
          Completed({.name = "t", .partition = Partition::kRange}),
          Completed({.name = "m", .replication = Replication::kMultiLeader})};
}

// What is written reads back, in any case; anything else is refused with the words there are.
TEST(ReadConsistency, Words) {
  for (const auto& read : std::vector<ReadConsistency>{{ReadLevel::kLinearizable},
                                                       {ReadLevel::kSequential},
                                                       {ReadLevel::kCausal},
                                                       {ReadLevel::kSession},
                                                       {ReadLevel::kBounded, 500},
                                                       {ReadLevel::kBounded, kReadAgeMaxMs},
                                                       {ReadLevel::kBounded, 0, 100},
                                                       {ReadLevel::kEventual}}) {
    EXPECT_EQ(ParseReadConsistency(ToText(read)), read);
  }
  EXPECT_EQ(ParseReadConsistency("Bounded(7)"), (ReadConsistency{ReadLevel::kBounded, 7}));
  EXPECT_EQ(ParseReadConsistency("bounded(7ms)"), (ReadConsistency{ReadLevel::kBounded, 7}));
  for (const char* wrong :
       {"", "strong", "bounded", "bounded()", "bounded(0)", "bounded(-1)", "bounded(86400001)",
        "bounded(5", "bounded(5x)", "bounded(0versions)", "session(5)"}) {
    const auto refused = ParseReadConsistency(wrong);
    ASSERT_FALSE(refused) << wrong;
    EXPECT_TRUE(refused.error().message.contains("sequential")) << refused.error().message;
  }
}

// Every kind has an answer for every level; a stronger level that is kept without a bound in time
// means that the weaker ones are, and a refusal names one that is kept.
TEST(ReadConsistency, OffersAgreeWithEachOther) {
  for (const Promise& promise : OneOfEachKind()) {
    bool stronger = false;
    const std::vector<ReadOffer> offers = ReadOffersOf(promise);
    ASSERT_EQ(offers.size(), 6u);
    for (const ReadOffer& offer : offers) {
      EXPECT_FALSE(offer.how.empty()) << promise.name;
      if (offer.level != ReadLevel::kBounded) EXPECT_TRUE(offer.kept || !stronger);
      stronger = stronger || offer.kept;
      const Status checked = CheckRead(promise, offer.level);
      EXPECT_EQ(checked.has_value(), offer.kept);
      if (checked) continue;
      EXPECT_EQ(checked.error().code, ErrorCode::kReadLevel);
      EXPECT_TRUE(checked.error().message.contains(offer.how));
    }
  }
}

TEST(ReadConsistency, RefusalsNameTheNearestLevel) {
  const Promise merging = OneOfEachKind()[2];
  for (const ReadLevel level :
       {ReadLevel::kLinearizable, ReadLevel::kSequential, ReadLevel::kCausal}) {
    EXPECT_TRUE(CheckRead(merging, level).error().message.ends_with("level is session"));
  }
  EXPECT_TRUE(
      CheckRead(merging, ReadLevel::kBounded).error().message.ends_with("level is eventual"));
}

}  // namespace
}  // namespace coterie::keyspace
