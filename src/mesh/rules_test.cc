#include "mesh/rules.h"
#include <gtest/gtest.h>
#include <string>
#include "mesh/expiry.h"
#include "mesh/splits.h"
#include "mesh/testing/commands.h"

namespace coterie::mesh {
namespace {

using testing::Applying;
using testing::Commit;

bool Reaches(const Registry& registry, const std::string& caller, const std::string& service) {
  const auto policy = registry.PolicyOf(service);
  const Split split =
      ResolveSplitFor(registry, caller, service, policy->routes.back().handling.split);
  return split.begin()->first.tag != kRefusedTag;
}

// Every service on a request's way must admit its caller. The default counts only at the last.
TEST(MeshRules, HoldOnEveryStepOfARoute) {
  Registry registry;
  Command deny;
  deny.mutable_settings()->set_default_deny(true);
  ASSERT_TRUE(Commit(registry, deny));
  ASSERT_TRUE(Commit(registry, Applying("b", R"({"service":"b","allow":["x","y"]})")));
  ASSERT_TRUE(
      Commit(registry, Applying("a", R"({"service":"a","split":[{"service":"b"}],"deny":["y"]})")));
  EXPECT_TRUE(Reaches(registry, "x", "a"));
  EXPECT_TRUE(Reaches(registry, "y", "b"));
  EXPECT_FALSE(Reaches(registry, "y", "a"));
  EXPECT_FALSE(Reaches(registry, "z", "a"));
}

// A route to another user's service lasts only while that service allows the routing one.
TEST(MeshRules, ARouteEndsWithItsConsent) {
  Registry registry;
  ASSERT_TRUE(Commit(registry, Applying("b", R"({"service":"b","allow":["a","x"]})")));
  Command route = Applying("a", R"({"service":"a","split":[{"service":"b"}]})");
  route.mutable_policy()->add_foreign("b");
  ASSERT_TRUE(Commit(registry, route));
  EXPECT_TRUE(Reaches(registry, "x", "a"));
  ASSERT_TRUE(Commit(registry, Applying("b", R"({"service":"b","allow":["x"]})")));
  EXPECT_FALSE(Reaches(registry, "x", "a"));
  route.mutable_policy()->clear_foreign();
  ASSERT_TRUE(Commit(registry, route));
  EXPECT_TRUE(Reaches(registry, "x", "a"));
  ASSERT_TRUE(Commit(registry, Applying("b", R"({"service":"b","deny":["a"]})")));
  EXPECT_FALSE(Reaches(registry, "x", "a"));
}

// Only a version that takes a caller's admission away counts as narrowing.
TEST(MeshRules, NarrowingIsRecorded) {
  Registry registry;
  const auto narrowed = [&registry](const std::string& rules) {
    return Commit(registry, Applying("a", R"({"service":"a",)" + rules + "}"))
        ->records(0)
        .policy()
        .narrowed();
  };
  EXPECT_EQ(narrowed(R"("allow":["*"])"), 0u);
  EXPECT_EQ(narrowed(R"("deny":["x","y"])"), 2u);
  EXPECT_EQ(narrowed(R"("deny":["x"])"), 2u);
  EXPECT_EQ(narrowed(R"("allow":["y"])"), 4u);
  EXPECT_EQ(narrowed(R"("allow":["y","z"],"deny":["x"])"), 4u);
  EXPECT_EQ(narrowed(R"("allow":["y","z"],"deny":["z"])"), 6u);
}

// A caller stays known while its proxies say so, and for a day after.
TEST(MeshRules, ASilentCallerIsForgotten) {
  Registry registry;
  Command note;
  note.mutable_note_calls()->set_caller("x");
  note.mutable_note_calls()->add_services("a");
  ASSERT_TRUE(Commit(registry, note));
  Expiry expiry;
  for (int hour = 0; hour < 40; ++hour) {
    if (hour == 10) expiry.Renew(note);
    for (const Command& due : expiry.Due(registry, Instant(3600s * hour), {}))
      ASSERT_TRUE(Commit(registry, due));
    EXPECT_EQ(KnownCallers(registry, "a").contains("x"), hour < 34) << hour;
  }
}

// What an earlier release stored still loads, although it is refused as a new policy.
TEST(MeshPolicies, FieldsWithoutEffectAreRefusedOnlyWhenNew) {
  for (const char* const json : {R"({"service":"a","protocol":"tcp","retry_budget":{"percent":1}})",
                                 R"({"service":"a","fault":{"percent":1}})",
                                 R"({"service":"a","routes":[{"match":{"path":"/a?b"}}]})"}) {
    EXPECT_TRUE(ParsePolicy(json)) << json;
    EXPECT_FALSE(ParseNewPolicy(json)) << json;
  }
}

}  // namespace
}  // namespace coterie::mesh
