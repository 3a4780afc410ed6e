// Keyspaces with the default number of replicas, while nodes come and go.

#include "node/control/default_replicas.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/control/apply_alter.h"

namespace coterie::node {
namespace {

class DefaultReplicas : public ::testing::Test {
 protected:
  DefaultReplicas() {
    control::Command command;
    Describe(1, *command.mutable_bootstrap()->add_nodes());
    command.mutable_bootstrap()->mutable_nodes(0)->set_id(1);
    EXPECT_TRUE(Do(command).has_value());
  }
  static void Describe(std::uint64_t number, control::Node& described) {
    described.set_name("n" + std::to_string(number));
    described.set_peer("10.0.0." + std::to_string(number) + ":7071");
  }
  Status Do(const control::Command& command) { return ApplyControl(data_, command).status; }
  void Upgrade(const std::vector<keyspace::Promise>& configured = {}) {
    control::Command command;
    command.set_raise_version(11);
    for (const std::string& name : FindUnmarkedDefaults(data_.map, configured))
      command.add_default_replicas(name);
    EXPECT_TRUE(Do(command).has_value());
  }
  void Create(const char* name, bool by_default) {
    control::Command command;
    ToProto(keyspace::Promise{.name = name, .replicas = 1, .default_replicas = by_default},
            command.mutable_create_keyspace());
    EXPECT_TRUE(Do(command).has_value());
  }
  void GrowTo(std::size_t nodes) {
    while (data_.map.nodes.size() < nodes) {
      control::Command command;
      Describe(data_.map.next_node, *command.mutable_add_node()->mutable_node());
      ASSERT_TRUE(Do(command).has_value());
    }
  }
  Status Drain(std::uint64_t id) {
    control::Command command;
    command.set_drain_node(id);
    return Do(command);
  }
  Status Set(const char* of, const char* name, const std::string& value) {
    control::Command command;
    command.mutable_change_setting()->set_keyspace(of);
    command.mutable_change_setting()->set_name(name);
    command.mutable_change_setting()->set_value(value);
    return Do(command);
  }
  std::uint32_t Replicas(const char* name) const { return data_.map.Find(name)->promise.replicas; }

  ControlData data_;
};

// The third node raises them, unless a user has chosen the number, even the one that they have.
TEST_F(DefaultReplicas, GrowWithTheThirdNode) {
  Upgrade();
  Create("default", true);
  Create("chosen", false);
  Create("confirmed", true);
  const keyspace::Promise before = data_.map.Find("confirmed")->promise;
  keyspace::Promise after = before;
  after.default_replicas = false;
  EXPECT_TRUE(Set("confirmed", kPromiseSetting, AlterationText(before, after)).has_value());
  GrowTo(2);
  EXPECT_EQ(Replicas("default"), 1u);
  GrowTo(4);
  EXPECT_EQ(Replicas("default"), 3u);
  EXPECT_EQ(Replicas("chosen"), 1u);
  EXPECT_EQ(Replicas("confirmed"), 1u);
}

// Replicas above three hold up no drain.
TEST_F(DefaultReplicas, ShrinkToThreeButNoFurther) {
  Upgrade();
  Create("default", true);
  Create("chosen", false);
  GrowTo(4);
  EXPECT_FALSE(Set("default", kRaiseReplicasSetting, "5").has_value());
  GrowTo(5);
  for (const char* const name : {"default", "chosen"})
    EXPECT_TRUE(Set(name, kRaiseReplicasSetting, "5").has_value());
  EXPECT_EQ(Replicas("default"), 5u);
  EXPECT_EQ(Replicas("chosen"), 1u);
  EXPECT_TRUE(Drain(5).has_value());
  EXPECT_TRUE(Drain(4).has_value());
  EXPECT_EQ(Replicas("default"), 3u);
  EXPECT_FALSE(Drain(3).has_value());
}

// On a single node, an upgrade marks all keyspaces but those of the configuration.
TEST_F(DefaultReplicas, AreRecognizedAfterAnUpgrade) {
  for (const char* const name : {"streams", "redis", "orders"}) Create(name, false);
  Upgrade({{.name = "redis", .replicas = 1}});
  GrowTo(3);
  EXPECT_EQ(Replicas("streams"), 3u);
  EXPECT_EQ(Replicas("redis"), 1u);
  EXPECT_EQ(Replicas("orders"), 3u);
}

TEST_F(DefaultReplicas, AreNotAssumedWhereAUserHadAChoice) {
  GrowTo(2);
  Create("orders", false);
  Upgrade();
  GrowTo(3);
  EXPECT_EQ(Replicas("orders"), 1u);
}

}  // namespace
}  // namespace coterie::node
