#include "access/common_rights.h"

#include <gtest/gtest.h>

#include <vector>

namespace coterie::access {
namespace {

Users AnnAsClerk() {
  Users users;
  users.enabled = true;
  users.users["root"].roles = {"root"};
  users.roles["clerk"].grants = {{.keyspace = "shop", .keys = AllKeys(), .access = kRead}};
  users.users["ann"].roles = {"clerk"};
  users.users["ann"].grants = {{.keyspace = "main", .keys = AllKeys(), .access = kRead | kWrite}};
  return users;
}

// A state has everything in common with itself.
TEST(CommonRightsTest, KeepsWhatDidNotChange) {
  EXPECT_EQ(CommonRights(AnnAsClerk(), AnnAsClerk(), /*roles_restrict=*/true), AnnAsClerk());
}

// Neither what was revoked nor what was granted between two states is certain.
TEST(CommonRightsTest, DropsWhatOnlyOneStateHas) {
  Users earlier = AnnAsClerk();
  earlier.users["gone"].roles = {"root"};
  Users later = AnnAsClerk();
  later.enabled = false;
  later.users["new"] = {};
  later.users["ann"].grants = {{.keyspace = "main", .keys = AllKeys(), .access = kRead | kAdmin},
                               {.keyspace = "other", .keys = AllKeys(), .access = kRead}};
  later.users["ann"].sql.attributes = SqlRole::kBypassRowSecurity | SqlRole::kNoInherit;
  Users expected = AnnAsClerk();
  expected.users["ann"].grants.front().access = kRead;
  expected.users["ann"].sql.attributes = SqlRole::kNoInherit;
  EXPECT_EQ(CommonRights(earlier, later, /*roles_restrict=*/false), expected);
}

// A role that was created again under its name is another role.
TEST(CommonRightsTest, TellsNamesakesApart) {
  Users later = AnnAsClerk();
  later.roles["clerk"].sql.id = 70'000;
  const Users common = CommonRights(AnnAsClerk(), later, /*roles_restrict=*/false);
  EXPECT_TRUE(common.roles.empty());
  EXPECT_TRUE(common.users.at("ann").roles.empty());
  EXPECT_FALSE(common.users.at("ann").disabled);
}

// Without its role, a user would escape the restrictive policies for that role.
TEST(CommonRightsTest, DisablesAUserWhoseRolesAreUncertain) {
  Users later = AnnAsClerk();
  later.users["ann"].roles.clear();
  EXPECT_TRUE(CommonRights(AnnAsClerk(), later, /*roles_restrict=*/true).users.at("ann").disabled);
  EXPECT_TRUE(CommonRights(later, AnnAsClerk(), /*roles_restrict=*/true).users.at("ann").disabled);
}

}  // namespace
}  // namespace coterie::access
