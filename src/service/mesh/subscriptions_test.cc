#include "service/mesh/subscriptions.h"

#include <gtest/gtest.h>
#include "mesh/testing/commands.h"
#include "net/test_world.h"

namespace coterie::mesh {
namespace {

// A change reaches the subscribers of its key and of the prefixes of that key, and no others.
TEST(Subscriptions, NotifyOnlyThoseConcerned) {
  net::test::TestExecutor executor;
  Subscriptions all(executor);
  Subscription key(all);
  Subscription tree(all);
  Subscription everything(all);
  key.AddTopic("kv/a");
  tree.AddPrefix("kv/a");
  everything.AddPrefix("");
  const auto notified = [&](const std::string& topic) {
    all.Notify({topic});
    return std::vector{key.TakeChanged(), tree.TakeChanged(), everything.TakeChanged()};
  };
  EXPECT_EQ(notified("kv/a"), std::vector({true, true, true}));
  EXPECT_EQ(notified("kv/ab"), std::vector({false, true, true}));
  EXPECT_EQ(notified("kv/"), std::vector({false, false, true}));
  tree.Clear();
  EXPECT_EQ(notified("kv/a"), std::vector({true, false, true}));
  all.NotifyAll();
  EXPECT_TRUE(tree.changed());
}

// The topics of a commit are those that ChangedSince reports afterwards.
TEST(Subscriptions, RegistrationConcernsItsService) {
  net::test::TestExecutor executor;
  Subscriptions all(executor);
  Subscription web(all);
  Subscription other(all);
  web.AddTopic(ServicePrefix("web"));
  other.AddTopic(ServicePrefix("web2"));
  Registry registry;
  Changes changes;
  {
    Draft draft(registry);
    ASSERT_TRUE(draft.Apply(testing::Registering(R"({"Name": "web", "Port": 80})")));
    changes = draft.changes();
  }
  all.Notify(registry.Commit(changes, 2));
  EXPECT_TRUE(web.changed() && registry.ChangedSince(1, ServicePrefix("web")));
  EXPECT_FALSE(other.changed() || registry.ChangedSince(1, ServicePrefix("web2")));
  EXPECT_FALSE(registry.ChangedSince(2, ServicePrefix("web")));
}

}  // namespace
}  // namespace coterie::mesh
