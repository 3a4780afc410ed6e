#include <gtest/gtest.h>

#include "access/membership.h"
#include "base/coding.h"
#include "model/files/checksum.h"
#include "model/files/confinement.h"
#include "model/files/denied_roles.h"
#include "model/files/redundancy.h"
#include "model/files/rules.h"
#include "placement/test_map.h"

namespace coterie::files {
namespace {

// Each CRC gives its published check value, also when it is combined from two pieces.
TEST(FileChecksums, CrcsHaveTheirCheckValues) {
  const std::string text = "123456789";
  for (const auto& [name, check] : {std::pair<std::string, std::string>("crc32", "cbf43926"),
                                    {"crc32c", "e3069283"},
                                    {"crc64nvme", "ae8b14860a799888"}}) {
    for (std::size_t cut = 0; cut <= text.size(); ++cut) {
      EXPECT_EQ(Hex(CombineCrcs(name, ChecksumOf(name, text.substr(0, cut)),
                                ChecksumOf(name, text.substr(cut)), text.size() - cut)),
                check);
    }
  }
}

TEST(FileRules, WildcardsBacktrack) {
  EXPECT_TRUE(MatchesWildcard("a*b?d*", "aXbbcd"));
  EXPECT_TRUE(MatchesWildcard("*", ""));
  EXPECT_FALSE(MatchesWildcard("a/*", "a") || MatchesWildcard("a*b", "abc") ||
               MatchesWildcard("", "a"));
}

TEST(FileRules, VersionsExpireAtMidnightAfterTheirPeriod) {
  constexpr std::uint64_t kDay = 86'400'000;
  Bucket bucket;
  LifecycleRule& rule = *bucket.add_lifecycle();
  rule.set_prefix("logs/");
  rule.set_days(2);
  rule.set_noncurrent_days(1);
  rule.set_noncurrent_kept(1);
  Object object;
  object.set_modified_ms(kDay / 2);
  EXPECT_FALSE(IsExpired(bucket, "logs/a", object, {}, 3 * kDay - 1));
  EXPECT_TRUE(IsExpired(bucket, "logs/a", object, {}, 3 * kDay));
  EXPECT_FALSE(IsExpired(bucket, "other", object, {}, 9 * kDay));
  EXPECT_FALSE(IsExpired(bucket, "logs/a", object, {1, kDay}, 9 * kDay));
  EXPECT_FALSE(IsExpired(bucket, "logs/a", object, {2, 8 * kDay}, 9 * kDay));
  EXPECT_TRUE(IsExpired(bucket, "logs/a", object, {2, 7 * kDay}, 9 * kDay));
  // Removing a marker that hides a version would bring the object back.
  object.set_delete_marker(true);
  EXPECT_FALSE(IsExpired(bucket, "logs/a", object, {}, 9 * kDay));
  EXPECT_TRUE(IsExpired(bucket, "logs/a", object, {.oldest = true}, 9 * kDay));
}

TEST(FileRules, AVersionIsNotNoncurrentBeforeItWasWritten) {
  constexpr std::uint64_t kDay = 86'400'000;
  Bucket bucket;
  bucket.add_lifecycle()->set_noncurrent_days(1);
  Object object;
  object.set_modified_ms(4 * kDay);
  EXPECT_FALSE(IsExpired(bucket, "a", object, {1, 3 * kDay}, 5 * kDay));
  EXPECT_TRUE(IsExpired(bucket, "a", object, {1, 3 * kDay}, 6 * kDay));
}

// The metadata survives as many losses as the bucket, as far as a majority of the nodes can.
TEST(FileRedundancy, MetadataFollowsTheStrongestBucket) {
  EXPECT_EQ(MetadataReplicasFor(2, 1), 1u);
  EXPECT_EQ(MetadataReplicasFor(2, 4), 3u);
  EXPECT_EQ(MetadataReplicasFor(2, 9), 5u);
  EXPECT_EQ(MetadataReplicasFor(3, 9), 7u);
  EXPECT_EQ(ToText(Stronger(MakeRedundancy(2, 1), MakeRedundancy(1, 2))), "replicas-3");
  EXPECT_EQ(ToText(Stronger(MakeRedundancy(3, 2), MakeRedundancy(1, 2))), "rs-3-2");
}

TEST(FilePlacement, FragmentsAvoidSharedFailureDomains) {
  placement::ClusterMap map;
  std::vector<NodeId> all;
  for (const char* const domain : {"a", "a", "b", "b", "c"})
    placement::testing::AddNode(map, all.emplace_back(all.size() + 1).value, domain);
  std::vector<NodeId> holders;
  for (const int expected : {1, 3, 5, 2, 4, 0})
    EXPECT_EQ(holders.emplace_back(ChooseNodeFor(map, Chunk(), all, holders)), NodeId(expected));
}

TEST(FilePlacement, FragmentsSpreadOverDataCentersWithoutDependingOnARack) {
  placement::ClusterMap map;
  std::vector<NodeId> all;
  for (const std::string place : {"a1", "a2", "a3", "a4", "b1", "b1"}) {
    placement::testing::AddNode(map, all.emplace_back(all.size() + 1).value, place.substr(1));
    map.nodes[all.back()].data_center = place.substr(0, 1);
  }
  Chunk chunk;
  *chunk.mutable_redundancy() = MakeRedundancy(3, 2);
  std::vector<NodeId> holders;
  for (const int expected : {1, 5, 2, 6, 3})
    EXPECT_EQ(holders.emplace_back(ChooseNodeFor(map, chunk, all, holders)), NodeId(expected));
  holders.resize(3);
  chunk.mutable_redundancy()->set_parity(1);
  EXPECT_EQ(ChooseNodeFor(map, chunk, all, holders), NodeId(3));
}

TEST(FilePlacement, ConfinedFragmentsSpreadOverTheirDataCenters) {
  placement::ClusterMap map;
  std::vector<NodeId> all;
  for (const char* const data_center : {"x", "a", "a", "a", "b", "b"}) {
    placement::testing::AddNode(map, all.emplace_back(all.size() + 1).value, "");
    map.nodes[all.back()].data_center = data_center;
  }
  Chunk chunk;
  chunk.add_confined_to("a");
  chunk.add_confined_to("b");
  std::vector<NodeId> holders;
  for (const int expected : {2, 5, 3, 6, 4, 0})
    EXPECT_EQ(holders.emplace_back(ChooseNodeFor(map, chunk, all, holders)), NodeId(expected));
  EXPECT_EQ(AsRestored(chunk).confined_to_size(), 2);

  Bucket bucket;
  *bucket.mutable_confined_to() = chunk.confined_to();
  EXPECT_EQ(CountNodesFor(map, bucket), 5U);
  for (const auto& [redundancy, survives] : {std::pair(MakeRedundancy(1, 2), true),
                                             {MakeRedundancy(2, 1), false},
                                             {MakeRedundancy(3, 2), false}}) {
    *bucket.mutable_redundancy() = redundancy;
    EXPECT_EQ(ChunksSurviveDataCenter(map, bucket), survives) << ToText(redundancy);
  }
}

// An Allow that was stored by name goes only to a user who has had that name ever since.
TEST(BucketPolicies, AnOldAllowIsBoundOnlyToAnOldName) {
  access::Users users;
  for (const char* name : {"kept", "before", "created"}) users.users[name].has_old_name = true;
  users.users["created"] = {};
  access::RenamePrincipal(users, "before", "renamed");
  Bucket bucket;
  PolicyStatement& allow = *bucket.add_policy();
  for (const char* name : {"kept", "renamed", "created", "missing", "*", "root"})
    allow.add_users(name);
  ASSERT_TRUE(BindOldAllows(bucket, users));
  EXPECT_EQ(PolicyRoleId(allow.users(0)), access::FindPrincipal(users, "kept")->id());
  for (const int i : {1, 2, 3}) EXPECT_EQ(PolicyRoleId(allow.users(i)), kNobodyId) << i;
  EXPECT_EQ(allow.users(4), "*");
  EXPECT_EQ(allow.users(5), "root");
  EXPECT_FALSE(BindOldAllows(bucket, users));
}

}  // namespace
}  // namespace coterie::files
