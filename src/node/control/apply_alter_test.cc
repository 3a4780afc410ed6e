// Keyspaces that promise otherwise while they serve, as the control keyspace sees it.

#include "node/control/apply_alter.h"
#include "access/users.h"
#include "keyspace/redis_database.h"
#include "keyspace/staging.h"
#include "node/control/apply_replace.h"

#include <gtest/gtest.h>

namespace coterie::node {
namespace {

using keyspace::Ack;
using keyspace::Promise;
using keyspace::Replication;

class ApplyAlter : public ::testing::Test {
 protected:
  ApplyAlter() {
    control::Command command;
    for (std::uint64_t i = 1; i <= 4; ++i) {
      control::Node& node = *command.mutable_bootstrap()->add_nodes();
      node.set_id(i);
      node.set_name("n" + std::to_string(i));
      node.set_peer("10.0.0." + std::to_string(i) + ":7071");
    }
    Do(command);
    Create({.name = "cart", .replication = Replication::kLeaderless, .read = 1, .write = 1});
    Create({.name = "stock", .replication = Replication::kPrimary, .ack = Ack::kAsync});
  }
  Status Do(const control::Command& command) { return ApplyControl(data_, command).status; }
  void Create(const Promise& promise) {
    control::Command command;
    ToProto(promise, command.mutable_create_keyspace());
    EXPECT_TRUE(Do(command).has_value());
  }
  const placement::Keyspace& Of(const char* name) { return *data_.map.Find(name); }
  Status Alter(const Promise& from, const Promise& to, std::uint64_t revision = 0) {
    return Set(from.name, kPromiseSetting, AlterationText(from, to, revision));
  }
  Status Set(const std::string& keyspace, const char* name, const std::string& value) {
    control::Command command;
    command.mutable_change_setting()->set_keyspace(keyspace);
    command.mutable_change_setting()->set_name(name);
    command.mutable_change_setting()->set_value(value);
    return Do(command);
  }
  void Want(const Promise& promise) {
    EXPECT_TRUE(Set(promise.name, kWantedAck, AckText(promise)).has_value());
  }
  ControlData data_;
};

TEST_F(ApplyAlter, AReplacementTakesTheNameOnce) {
  data_.map.active_version = 12;
  Create({.name = "copy", .replication = Replication::kLeaderless});
  const ShardId shard = Of("copy").shards.front().id, old = Of("cart").shards.front().id;
  const std::uint32_t number = Of("cart").promise.redis_database;
  ASSERT_TRUE(Set("cart", "keys_max", "7"));
  const placement::ClusterMap before = data_.map;
  for (const char* target : {"main", "control", "copy", "Bad"})
    EXPECT_FALSE(Set("copy", kReplacesSetting, ReplacementText({target, shard}))) << target;
  EXPECT_FALSE(Set("copy", kReplacesSetting, ReplacementText({"stock", old})));
  EXPECT_FALSE(Set("copy", kReplacesSetting, "cart"));
  EXPECT_TRUE(data_.map == before);

  for (int i = 0; i < 2; ++i)
    EXPECT_TRUE(Set("copy", kReplacesSetting, ReplacementText({"cart", shard})));
  EXPECT_EQ(data_.map.version, before.version + 1);
  EXPECT_EQ(Of("cart").shards.front().id, shard);
  EXPECT_EQ(Of("cart").promise.redis_database, number);
  EXPECT_EQ(data_.policy->settings.at({"cart", "keys_max"}), "7");
  EXPECT_EQ(data_.map.FindShard(old), nullptr);
  EXPECT_EQ(data_.map.Find("copy"), nullptr);
}

TEST_F(ApplyAlter, AReplacementCanKeepItsTargetAndTakeANumber) {
  data_.map.active_version = 12;
  Create({.name = "copy"});
  const ShardId old = Of("cart").shards.front().id;
  const std::uint32_t number = Of("stock").promise.redis_database;
  const Replacement wanted{.target = "cart",
                           .shard = Of("copy").shards.front().id,
                           .keep_displaced = true,
                           .redis_database = number,
                           .take_database = true};
  ASSERT_TRUE(Set("copy", kReplacesSetting, ReplacementText(wanted)));
  EXPECT_EQ(data_.map.KeyspaceOf(old)->promise.name, keyspace::DisplacedName(wanted.shard.value));
  EXPECT_EQ(Of("cart").promise.redis_database, number);
  EXPECT_EQ(Of("stock").promise.redis_database, keyspace::kNoRedisDatabase);
}

TEST_F(ApplyAlter, TheRedisModelWaitsForItsVersion) {
  const std::uint32_t since = 11;
  Create({.name = "cache"});
  const placement::Keyspace before = Of("cache");
  Promise after = before.promise;
  after.partition = keyspace::Partition::kBySlot;
  data_.map.active_version = since - 1;
  EXPECT_FALSE(Alter(before.promise, after).has_value());
  data_.map.active_version = since;
  EXPECT_TRUE(Alter(before.promise, after).has_value());
  EXPECT_EQ(Of("cache").promise, after);
  EXPECT_EQ(Of("cache").shards.front().replicas, before.shards.front().replicas);

  control::Command bootstrap;
  ToProto(data_.map.nodes.begin()->second, bootstrap.mutable_bootstrap()->add_nodes());
  ToProto(after, bootstrap.mutable_bootstrap()->add_keyspaces());
  ControlData founded;
  EXPECT_TRUE(ApplyControl(founded, bootstrap).status.has_value());
  EXPECT_EQ(founded.map.active_version, since);
}

// Who works by the old R and W is refused by the epoch; what somebody else has changed meanwhile
// stays so.
TEST_F(ApplyAlter, QuorumsComeWithAnEpoch) {
  const Promise before = Of("cart").promise;
  const Epoch epoch = Of("cart").shards[5].epoch;
  Promise after = before;
  after.write = 3;
  EXPECT_TRUE(Alter(before, after).has_value());
  EXPECT_EQ(Of("cart").promise, after);
  EXPECT_EQ(Of("cart").shards[5].epoch, epoch + 1);
  Promise other = before;
  other.durability = keyspace::Durability::kInterval;
  EXPECT_TRUE(Alter(before, other).has_value());
  EXPECT_EQ(Of("cart").promise.write, 3U);
  EXPECT_EQ(Of("cart").promise.durability, keyspace::Durability::kInterval);
  EXPECT_EQ(Set("cart", kPromiseSetting, "shards=2").error().code, ErrorCode::kMalformed);
  Promise more = after;
  more.replicas = 5;
  EXPECT_EQ(Alter(after, more).error().code, ErrorCode::kTooFewNodes);
}

// Only the primary says when other copies may count, as of the newest revision, and only while that
// is wanted.
TEST_F(ApplyAlter, ThePrimaryChangesWhomItWaitsFor) {
  const Promise before = Of("stock").promise;
  const auto newest = [&] { return Of("stock").shards[0].leadership.revision; };
  Promise after = before;
  after.ack = Ack::kSemiSync;
  after.copies = 2;
  EXPECT_EQ(Alter(before, after, newest()).error().code, ErrorCode::kStaleEpoch);
  EXPECT_EQ(WantedOf(*data_.policy, before), std::nullopt);
  Want(after);
  // Asked for while it was wanted; then it was not, and the primary has acknowledged as before.
  const std::uint64_t earlier = newest();
  EXPECT_TRUE(Set("stock", kWantedAck, "").has_value());
  Want(after);
  EXPECT_EQ(Alter(before, after, earlier).error().code, ErrorCode::kStaleEpoch);
  const std::uint64_t revision = newest();
  EXPECT_EQ(WantedOf(*data_.policy, before), after);
  EXPECT_EQ(Alter(before, after).error().code, ErrorCode::kStaleEpoch);
  EXPECT_EQ(Alter(before, after, revision - 1).error().code, ErrorCode::kStaleEpoch);
  EXPECT_EQ(Of("stock").promise, before);
  EXPECT_TRUE(Alter(before, after, revision).has_value());
  EXPECT_EQ(Of("stock").promise, after);
  EXPECT_TRUE(data_.policy->settings.empty());
  EXPECT_EQ(Of("stock").shards[0].leadership.revision, revision + 1);
}

// What is built beside a keyspace takes its name, number and settings, and the old shards go, in
// one step; but only if the one that has the name is the one that is meant.
TEST_F(ApplyAlter, AKeyspaceTakesThePlaceOfAnother) {
  Create({.name = "totals", .partition = keyspace::Partition::kRange});
  Create({.name = "next", .partition = keyspace::Partition::kRange, .split_at = {"m"}});
  const placement::Keyspace before = Of("totals"), next = Of("next");
  const ShardId old = before.shards.front().id;
  EXPECT_TRUE(Set("totals", "history", "24h").has_value());
  EXPECT_TRUE(Set("next", "view", "yes").has_value());
  const auto rename = [this](const char* from, std::string_view to, ShardId replaces) {
    return Set(from, kNameSetting, RenamingText(to, replaces));
  };
  EXPECT_EQ(rename("next", "totals", ShardId()).error().code, ErrorCode::kStaleEpoch);
  EXPECT_EQ(rename("next", "totals", old + 1).error().code, ErrorCode::kStaleEpoch);
  EXPECT_EQ(rename("next", "No Name", ShardId()).error().code, ErrorCode::kMalformed);
  EXPECT_EQ(rename("stock", "totals", old).error().code, ErrorCode::kUnimplemented);
  EXPECT_EQ(Of("totals").shards, before.shards);
  EXPECT_TRUE(rename("next", "totals", old).has_value());
  EXPECT_EQ(data_.map.Find("next"), nullptr);
  EXPECT_EQ(Of("totals").shards, next.shards);
  EXPECT_EQ(Of("totals").promise.redis_database, before.promise.redis_database);
  EXPECT_FALSE(data_.founders.contains(old));
  EXPECT_TRUE(data_.founders.contains(next.shards[1].id));
  const std::map<SettingName, std::string> settings = {{{"totals", "history"}, "24h"},
                                                       {{"totals", "view"}, "yes"}};
  EXPECT_EQ(data_.policy->settings, settings);
  EXPECT_TRUE(rename("totals", "sums", ShardId()).has_value());
  EXPECT_EQ(Of("sums").shards, next.shards);
}

// From version 10 on, a keyspace's grants go with it unless the drop says otherwise. Grants on
// other names stay, whether or not those keyspaces exist.
TEST_F(ApplyAlter, ARenamedDatabaseHasItsOwnGrantsAndNoOthers) {
  const auto on = [](const char* name) { return access::Grant{name, {}, access::kRead}; };
  data_.map.active_version = 12;
  Create({.name = "old", .partition = keyspace::Partition::kRange});
  access::Users users;
  users.users["ann"].grants = {on("*"), on("old")};
  users.roles["clerk"].grants = {on("new")};
  users.databases["old"] = "record";
  data_.users = std::make_shared<const access::Users>(users);
  const ShardId identity = data_.map.Find("old")->shards.front().id;
  EXPECT_FALSE(
      Set("old", kNameWithGrantsSetting, RenamingText("new", ShardId(identity.value + 1))));
  EXPECT_FALSE(Set("old", kNameWithGrantsSetting, RenamingText("cart", identity)));
  EXPECT_EQ(*data_.users, users);

  EXPECT_TRUE(Set("old", kNameWithGrantsSetting, RenamingText("new", identity)));
  ++users.revision;
  users.users["ann"].grants = {on("*"), on("new")};
  users.roles["clerk"].grants = {};
  users.databases = {{"new", "record"}};
  EXPECT_EQ(*data_.users, users);
}

TEST_F(ApplyAlter, DroppingAKeyspaceRevokesItsGrants) {
  const auto on = [](const char* name) { return access::Grant{name, {}, access::kRead}; };
  access::Users users;
  users.users["ann"].grants = {on("*"), on("cart"), on("future")};
  users.roles["clerk"].grants = {on("cart"), on("main")};
  data_.users = std::make_shared<const access::Users>(users);
  control::Command drop;
  drop.set_drop_keyspace("cart");
  data_.map.active_version = 10 - 1;
  EXPECT_TRUE(Do(drop).has_value());
  EXPECT_EQ(*data_.users, users);

  data_.map.active_version = 10;
  Create({.name = "cart"});
  EXPECT_TRUE(Set("cart", kDropKeepingGrantsSetting, "yes").has_value());
  EXPECT_EQ(Do(drop).error().code, ErrorCode::kNoKeyspace);
  EXPECT_EQ(*data_.users, users);

  Create({.name = "cart"});
  EXPECT_TRUE(Do(drop).has_value());
  ++users.revision;
  users.users["ann"].grants = {on("*"), on("future")};
  users.roles["clerk"].grants = {on("main")};
  EXPECT_EQ(*data_.users, users);
}

TEST_F(ApplyAlter, MainIsOnEveryMachine) {
  const Promise before = Of("main").promise;
  Promise after = before;
  after.replicas = 3;
  EXPECT_EQ(Alter(before, after).error().code, ErrorCode::kPromiseContradiction);
}

}  // namespace
}  // namespace coterie::node
