#include "access/oidc.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "access/change.h"
#include "access/membership.h"
#include "access/restore.h"
#include "base/random.h"

namespace coterie::access {
namespace {

using RoleNames = std::set<std::string, std::less<>>;

class ExternalUsersTest : public testing::Test {
 protected:
  ExternalUsersTest() {
    EXPECT_TRUE(SetProvider(users_, "default",
                            {.issuer = "https://id", .client_id = "c", .client_secret = "s"}));
    for (const char* name : {"0", "1", "2"}) AddRole(users_, std::string("role") + name);
    EXPECT_TRUE(MapGroup(users_, "default", "group0", "role0"));
  }
  Status LogIn(std::set<std::string> groups, std::int64_t issued_s = 1, const char* name = "ann") {
    const OidcClaims claims{.issuer = users_.oidc.at("default").issuer,
                            .user = name,
                            .subject = "1",
                            .groups = std::move(groups),
                            .has_groups_claim = true,
                            .issued_s = issued_s};
    ProvisionExternalUser(users_, claims);
    EXPECT_EQ(NeededProvisioning(users_, claims), Provisioning::kNothing);
    return CheckExternalUser(users_, claims);
  }
  const RoleNames& Roles() const { return users_.Find("ann")->roles; }

  Users users_;
};

// After any logins, mappings and grants, a user has the roles that were granted to it, and those
// that the groups of its last login map to now.
TEST_F(ExternalUsersTest, RolesFollowAModel) {
  Random random(1);
  ASSERT_TRUE(LogIn({"group0"}));
  std::map<std::string, RoleNames> mapping = {{"group0", {"role0"}}};
  std::set<std::string> groups = {"group0"};
  RoleNames granted;
  for (int step = 0; step < 3000; ++step) {
    const std::string group = "group" + std::to_string(random.Below(3));
    const std::string role = "role" + std::to_string(random.Below(3));
    switch (random.Below(5)) {
      case 0:
        ASSERT_TRUE(MapGroup(users_, "default", group, role));
        mapping[group].insert(role);
        break;
      case 1:
        ASSERT_EQ(UnmapGroup(users_, "default", group, role).has_value(),
                  mapping[group].erase(role) > 0);
        break;
      case 2:
        ASSERT_EQ(GrantRole(users_, "ann", role), Refusal::kNone);
        granted.insert(role);
        break;
      case 3:
        ASSERT_EQ(RemoveRole(users_, role), Refusal::kNone);
        AddRole(users_, role);
        granted.erase(role);
        for (auto& [name, roles] : mapping) roles.erase(role);
        break;
      default:
        groups = {group, "group" + std::to_string(random.Below(4))};
        const bool accepted = LogIn(groups, 2 + step).has_value();
        std::erase_if(groups, [&](const std::string& one) { return mapping[one].empty(); });
        ASSERT_EQ(accepted, !groups.empty());
    }
    RoleNames expected = granted;
    for (const std::string& one : groups) expected.insert(mapping[one].begin(), mapping[one].end());
    ASSERT_EQ(Roles(), expected) << step;
  }
}

TEST_F(ExternalUsersTest, AnOlderTokenDoesNotRestoreGroups) {
  ASSERT_TRUE(LogIn({"group0"}, 1));
  EXPECT_FALSE(LogIn({}, 2));
  EXPECT_FALSE(LogIn({"group0"}, 1));
  EXPECT_TRUE(Roles().empty());
  EXPECT_TRUE(LogIn({"group0"}, 3));
}

TEST_F(ExternalUsersTest, AnOlderTokenAddsNoGroup) {
  ASSERT_TRUE(MapGroup(users_, "default", "group1", "role1"));
  ASSERT_TRUE(LogIn({"group0"}, 1));
  ASSERT_TRUE(LogIn({"group0"}, 3));
  for (const int issued_s : {2, 4}) {
    ASSERT_TRUE(LogIn({"group0", "group1"}, issued_s));
    EXPECT_EQ(Roles().contains("role1"), issued_s == 4);
  }
  EXPECT_FALSE(LogIn({}, 4));
  EXPECT_FALSE(LogIn({"group0", "group1"}, 4));
  EXPECT_TRUE(IsLockedOut(users_, *users_.Find("ann")));
  EXPECT_TRUE(LogIn({"group0"}, 5));
}

TEST_F(ExternalUsersTest, GroupsAndBlocksFollowARenamedAccount) {
  ASSERT_TRUE(LogIn({"group0"}, 1));
  EXPECT_FALSE(LogIn({}, 3, "anna"));
  EXPECT_TRUE(Roles().empty());
  EXPECT_FALSE(LogIn({"group0"}, 2, "anna"));
  EXPECT_TRUE(LogIn({"group0"}, 4, "anna"));
  users_.users["anna"].disabled = true;
  EXPECT_FALSE(LogIn({"group0"}, 5, "annie"));
}

TEST_F(ExternalUsersTest, ARenamedRoleStaysMapped) {
  ASSERT_TRUE(LogIn({"group0"}));
  RenamePrincipal(users_, "role0", "renamed");
  EXPECT_EQ(Roles(), RoleNames{"renamed"});
  ASSERT_TRUE(UnmapGroup(users_, "default", "group0", "renamed"));
  EXPECT_TRUE(Roles().empty());
}

// Subjects are unique only within one issuer.
TEST_F(ExternalUsersTest, AnotherIssuerDoesNotInheritUsers) {
  ASSERT_TRUE(LogIn({"group0"}));
  OidcSettings settings = users_.oidc.at("default");
  settings.issuer = "https://other";
  ASSERT_TRUE(SetProvider(users_, "default", settings));
  EXPECT_FALSE(LogIn({"group0"}));
  EXPECT_TRUE(Roles().empty());
}

TEST_F(ExternalUsersTest, ARestoreMapsNoGroupToARoleThatAllowsMore) {
  ASSERT_TRUE(MapGroup(users_, "default", "group0", "role1"));
  ASSERT_TRUE(LogIn({"group0"}));
  Users target;
  AddRole(target, "role1");
  AddGrant(target, {true, "role1"}, {"main", {}, kAdmin});
  ASSERT_TRUE(Restore(target, CopyFor(users_, /*passwords=*/false), "secret"));
  EXPECT_EQ(target.Find("ann")->roles, RoleNames{"role0"});
  EXPECT_EQ(target.oidc.at("default").group_roles.at("group0"), std::set<std::string>{"role0"});
  EXPECT_EQ(target.oidc.at("default").client_secret, "");
}

}  // namespace
}  // namespace coterie::access
