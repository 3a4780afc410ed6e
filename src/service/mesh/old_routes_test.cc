#include "service/mesh/old_routes.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "mesh/keys.h"
#include "mesh/testing/commands.h"

namespace coterie::mesh {
namespace {

// A route is reported until its destination decides, its author may decide for the destination, or
// it is applied again.
TEST(OldRoutes, AreReportedWhileNobodyHasConsented) {
  using Routes = std::vector<std::string>;
  access::Users users{.enabled = true};
  users.users["ann"].grants = {{kMeshKeyspace, access::OneKey("policy/a"), access::kWrite}};
  Registry registry;
  ASSERT_TRUE(testing::Commit(registry, testing::Applying("b", R"({"service":"b"})")));
  Command route = testing::Applying("a", R"({"service":"a","split":[{"service":"b"}]})");
  route.mutable_policy()->set_user("ann");
  ASSERT_TRUE(testing::Commit(registry, route));
  EXPECT_EQ(RoutesWithoutConsent(registry, users), Routes{"a -> b"});
  EXPECT_EQ(RoutesWithoutConsent(registry, {.enabled = true}), Routes{"a -> b"});
  EXPECT_EQ(RoutesWithoutConsent(registry, {}), Routes());

  access::Users wider = users;
  wider.users["ann"].grants.push_back({kMeshKeyspace, access::OneKey("policy/b"), access::kWrite});
  EXPECT_EQ(RoutesWithoutConsent(registry, wider), Routes());

  for (const char* decision :
       {R"({"service":"b","allow":["a"]})", R"({"service":"b","deny":["a"]})"}) {
    ASSERT_TRUE(testing::Commit(registry, testing::Applying("b", decision)));
    EXPECT_EQ(RoutesWithoutConsent(registry, users), Routes()) << decision;
  }
  ASSERT_TRUE(testing::Commit(registry, testing::Applying("b", R"({"service":"b"})")));
  EXPECT_EQ(RoutesWithoutConsent(registry, users), Routes{"a -> b"});

  route.mutable_policy()->set_routes_checked(true);
  ASSERT_TRUE(testing::Commit(registry, route));
  EXPECT_EQ(RoutesWithoutConsent(registry, users), Routes());
}

}  // namespace
}  // namespace coterie::mesh
