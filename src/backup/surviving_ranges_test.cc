// Claim: without a quorum, each key comes from the furthest replica that has it, an intent counts
// only if the survivors prove its commit, and keys without a replica are reported.
#include "backup/surviving_ranges.h"

#include <gtest/gtest.h>

#include <map>

#include "txn/commit_marker.h"

namespace coterie::cli {
namespace {

using SalvagedRows = std::map<std::string, std::string>;
using MissingSpans = std::vector<std::pair<std::string, std::string>>;

/// Responds as ReadLocalRange does, with one key in each page. Its record is that of transaction 1.
struct FakeRangeReplica {
  std::string begin;
  std::string end;
  SalvagedRows rows;
  std::uint64_t index = 1;
  std::uint64_t map = 0;
  bool frozen = false;
  std::string fails_at{};
  std::map<std::string, txn::Intent> intents{};
  txn::Reply record{};
  std::vector<txn::Owner> markers{};

  Result<txn::Reply> operator()(const txn::Request& request) const {
    txn::Reply reply = request.has_push() ? record : txn::Reply();
    for (const txn::Owner& marker : markers) {
      if (marker.SerializeAsString() == request.push().owner().SerializeAsString())
        reply.set_state(txn::COMMITTED);
    }
    txn::ShardMeta& meta = *reply.mutable_absorbed()->mutable_last();
    meta.set_begin(begin);
    meta.set_end(end);
    meta.set_index(index);
    meta.set_map(map);
    meta.set_frozen(frozen);
    if (!request.has_read()) return reply;
    const txn::Span& span = request.read().span();
    if (!fails_at.empty() && span.begin() >= fails_at) return Fail(ErrorCode::kIo);
    for (auto row = rows.lower_bound(span.begin()); row != rows.end(); ++row) {
      const auto& [key, value] = *row;
      if (!span.end().empty() && key >= span.end()) break;
      if (reply.items_size() > 0) {
        reply.set_next(key);
        break;
      }
      txn::Item& version = *reply.add_items();
      version.set_key(key);
      version.set_value(value);
      version.set_since(5);
      if (!intents.contains(key)) continue;
      txn::Item& intent = *reply.add_items();
      intent.set_key(key);
      intent.set_own(true);
      intent.set_value(intents.at(key).SerializeAsString());
    }
    return reply;
  }
};

SurvivingRanges RangesOf(const std::vector<FakeRangeReplica>& fakes) {
  std::vector<SurvivingRanges::Replica> replicas;
  replicas.reserve(fakes.size());
  for (const FakeRangeReplica& fake : fakes) replicas.push_back({.node = "n", .call = fake});
  return SurvivingRanges(std::move(replicas));
}

SalvagedRows ScanAll(SurvivingRanges& ranges) {
  SalvagedRows rows;
  EXPECT_TRUE(ranges.Scan("", "", [&rows](const std::string& key, const std::string& value) {
    EXPECT_TRUE(rows.empty() || rows.rbegin()->first < key);
    rows[key] = value;
    return Ok();
  }));
  return rows;
}

TEST(SurvivingRangesTest, TakesTheFurthestReplicaAndReportsGaps) {
  SurvivingRanges ranges = RangesOf({{"b", "d", {{"b", "old"}, {"c", "removed"}}},
                                     {"b", "d", {{"b", "new"}}, 2},
                                     {"f", "h", {{"f", "1"}, {"g", "2"}}}});
  EXPECT_EQ(ScanAll(ranges), (SalvagedRows{{"b", "new"}, {"f", "1"}, {"g", "2"}}));
  EXPECT_EQ(ranges.missing(), (MissingSpans{{"", "b"}, {"d", "f"}, {"h", ""}}));
}

TEST(SurvivingRangesTest, PrefersTheNewerBounds) {
  SurvivingRanges split =
      RangesOf({{"", "", {{"a", "1"}, {"z", "old"}}, 90}, {"m", "", {{"z", "new"}}, 2, 7}});
  EXPECT_EQ(ScanAll(split), (SalvagedRows{{"a", "1"}, {"z", "new"}}));
  SurvivingRanges merged =
      RangesOf({{"m", "", {{"z", "old"}}, 90, 7, true}, {"", "", {{"z", "new"}}, 2, 7}});
  EXPECT_EQ(ScanAll(merged), (SalvagedRows{{"z", "new"}}));
  EXPECT_TRUE(split.missing().empty() && merged.missing().empty());
}

TEST(SurvivingRangesTest, ContinuesWhereAReplicaFails) {
  const FakeRangeReplica failing{"", "", {{"a", "new"}, {"b", "new"}}, 2, 0, false, "b"};
  SurvivingRanges two = RangesOf({failing, {"", "", {{"a", "old"}, {"b", "old"}}}});
  EXPECT_EQ(ScanAll(two), (SalvagedRows{{"a", "new"}, {"b", "old"}}));
  SurvivingRanges one = RangesOf({failing});
  EXPECT_EQ(ScanAll(one), (SalvagedRows{{"a", "new"}}));
  EXPECT_EQ(one.missing(), (MissingSpans{{"b", ""}}));
}

/// Transaction 1 writes "a" and "z" at the time 10, and has its record with "a".
class SurvivingIntentsTest : public ::testing::Test {
 protected:
  SurvivingIntentsTest() {
    txn::Intent intent;
    intent.mutable_owner()->mutable_id()->set_number(1);
    intent.mutable_owner()->set_anchor("a");
    intent.set_at(10);
    intent.set_value("new");
    left_.intents["a"] = right_.intents["z"] = intent;
    left_.record.set_at(10);
    left_.record.add_keys("a");
    left_.record.add_keys("z");
  }

  /// The values in the order of their keys.
  std::string Values(const std::vector<FakeRangeReplica>& replicas, txn::State expected) {
    SurvivingRanges ranges = RangesOf(replicas);
    std::string values;
    for (const auto& [key, value] : ScanAll(ranges)) values += value + " ";
    EXPECT_EQ(ranges.transactions().at({0, 1}).state, expected);
    return values;
  }

  FakeRangeReplica left_{"", "m", {{"a", "old"}}};
  FakeRangeReplica right_{"m", "", {{"z", "old"}}};
};

TEST_F(SurvivingIntentsTest, FollowTheirRecord) {
  EXPECT_EQ(Values({left_, right_}, txn::PENDING), "old old ");
  left_.record.set_state(txn::ABORTED);
  EXPECT_EQ(Values({left_, right_}, txn::ABORTED), "old old ");
  left_.record.set_state(txn::COMMITTED);
  EXPECT_EQ(Values({left_, right_}, txn::COMMITTED), "new new ");
  EXPECT_EQ(Values({right_}, txn::PENDING), "old ");
  right_.intents["z"].set_removed(true);
  EXPECT_EQ(Values({left_, right_}, txn::COMMITTED), "new ");
  right_.intents["z"].set_sequence(1);
  right_.intents["z"].set_at(11);
  EXPECT_EQ(Values({left_, right_}, txn::COMMITTED), "new old ");
}

TEST_F(SurvivingIntentsTest, AStagedRecordNeedsAllItsIntentsInTime) {
  left_.record.set_state(txn::STAGED);
  EXPECT_EQ(Values({left_, right_}, txn::COMMITTED), "new new ");
  EXPECT_EQ(Values({left_}, txn::PENDING), "old ");
  right_.intents["z"].set_at(11);
  EXPECT_EQ(Values({left_, right_}, txn::PENDING), "old old ");
  right_.intents.clear();
  EXPECT_EQ(Values({left_, right_}, txn::PENDING), "old old ");
}

// The next writer of "z" has resolved its intent before the record was marked.
TEST_F(SurvivingIntentsTest, ACommitMarkerStandsForItsIntent) {
  left_.record.set_state(txn::STAGED);
  right_.intents.clear();
  right_.rows["z"] = "newer";
  txn::Id id;
  id.set_number(2);
  right_.markers.push_back(txn::CommitMarkerOf("z", id));
  id.set_number(1);
  right_.markers.push_back(txn::CommitMarkerOf("y", id));
  EXPECT_EQ(Values({left_, right_}, txn::PENDING), "old newer ");
  right_.markers.push_back(txn::CommitMarkerOf("z", id));
  EXPECT_EQ(Values({left_, right_}, txn::COMMITTED), "new newer ");
}

TEST_F(SurvivingIntentsTest, ALaggingReplicaMayStillHaveTheRecord) {
  const FakeRangeReplica resolved{"", "m", {{"a", "new"}}, 2};
  left_.record.set_state(txn::COMMITTED);
  EXPECT_EQ(Values({resolved, left_, right_}, txn::COMMITTED), "new new ");
}

}  // namespace
}  // namespace coterie::cli
