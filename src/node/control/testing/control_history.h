#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "base/random.h"
#include "node/control/apply.h"
#include "node/control/apply_alter.h"

// Commands and states for tests of the control keyspace's deltas and storage.
namespace coterie::node::testing {

inline constexpr std::uint32_t kDeltaVersion = 11;

inline void FillNode(std::uint64_t number, control::Node& node) {
  node.set_name(fmt::format("n{}", number));
  node.set_peer(fmt::format("10.0.0.{}:7071", number));
}

inline std::string BorderKey(std::uint64_t number) { return fmt::format("{:08}", number); }

/// Its shards begin at the even border keys.
inline control::Command CreateRanges(std::string name, std::uint32_t shards) {
  keyspace::Promise promise{.name = std::move(name), .partition = keyspace::Partition::kRange};
  for (std::uint64_t i = 1; i < shards; ++i) promise.split_at.push_back(BorderKey(2 * i));
  control::Command command;
  ToProto(promise, command.mutable_create_keyspace());
  return command;
}

inline control::Command BorderChange(const std::string& keyspace, const std::string& at,
                                     bool merge = false) {
  control::Command command;
  command.mutable_change_border()->set_keyspace(keyspace);
  command.mutable_change_border()->set_at(at);
  command.mutable_change_border()->set_merge(merge);
  return command;
}

/// Five nodes, and the range keyspace "bank".
inline ControlData ClusterWithRanges(std::uint32_t shards, std::uint32_t version = kDeltaVersion) {
  ControlData data;
  control::Command command;
  for (std::uint64_t id = 1; id <= 5; ++id) {
    control::Node& node = *command.mutable_bootstrap()->add_nodes();
    node.set_id(id);
    FillNode(id, node);
  }
  EXPECT_TRUE(ApplyControl(data, command).changed);
  command.set_raise_version(version);
  EXPECT_TRUE(ApplyControl(data, command).changed);
  EXPECT_TRUE(ApplyControl(data, CreateRanges("bank", shards)).changed);
  return data;
}

/// Changes a shard of "bank" or one of its borders. The command may be refused.
inline control::Command DrawShardCommand(const ControlData& data, Random& random) {
  const placement::ShardList& shards = data.map.Find("bank")->shards;
  const placement::Shard& shard = shards[random.Below(shards.size())];
  control::Command command;
  switch (random.Below(5)) {
    case 0:
      return BorderChange("bank", BorderKey(random.Below((2 * shards.size()) + 10)));
    case 1:
      return BorderChange("bank", shard.begin, /*merge=*/true);
    case 2:
      command.mutable_set_replicas()->set_shard(shard.id.value);
      command.mutable_set_replicas()->set_from_epoch(shard.epoch.value);
      for (const auto& [id, node] : data.map.nodes) {
        if (random.Chance(0.5)) continue;
        ToProto(placement::ShardReplica{.node = id},
                command.mutable_set_replicas()->add_replicas());
      }
      return command;
    default:
      for (const auto& [id, border] : data.borders) {
        if (border.work != Border::Work::kNone) command.set_end_border_work(id.value);
      }
      return command;
  }
}

/// A command that may change any part of the state, or be refused. "bank" is never dropped.
inline control::Command DrawCommand(const ControlData& data, Random& random) {
  control::Command command;
  const std::string name(1, static_cast<char>('a' + random.Below(3)));
  const placement::Keyspace* const named = data.map.Find(name);
  switch (random.Below(24)) {
    case 0:
      return CreateRanges(name, 1 + static_cast<std::uint32_t>(random.Below(5)));
    case 1:
      ToProto(keyspace::Promise{.name = name,
                                .replication = keyspace::Replication::kLeaderless,
                                .partition = keyspace::Partition::kByToken},
              command.mutable_create_keyspace());
      break;
    case 2:
      command.set_drop_keyspace(name);
      break;
    case 3:
      FillNode(data.map.next_node, *command.mutable_add_node()->mutable_node());
      command.mutable_add_node()->set_token(random.Next());
      break;
    case 4:
      command.set_remove_node(random.Below(data.map.next_node));
      break;
    case 5:
      command.set_drain_node(random.Below(data.map.next_node));
      break;
    case 6:
      command.mutable_limit_ranges()->set_keyspace(name);
      command.mutable_limit_ranges()->set_split_bytes(random.Below(3));
      break;
    case 7:
      command.mutable_change_setting()->set_name("color");
      command.mutable_change_setting()->set_value(random.Chance(0.5) ? name : "");
      break;
    case 8:
      command.mutable_change_users()->set_from_revision(data.users->revision);
      command.mutable_change_users()->add_put_users()->set_name(name);
      break;
    case 9:
      command.mutable_change_setting()->set_keyspace(name);
      command.mutable_change_setting()->set_name(kNameSetting);
      command.mutable_change_setting()->set_value(RenamingText(name == "a" ? "b" : "a", {}));
      break;
    case 10:
      if (named == nullptr) break;
      command.mutable_change_schema()->set_keyspace(name);
      command.mutable_change_schema()->set_first_shard(named->shards.front().id.value);
      command.mutable_change_schema()->mutable_schema()->set_revision(named->schema->revision + 1);
      command.mutable_change_schema()->mutable_schema()->set_next_table(1);
      break;
    default:
      return DrawShardCommand(data, random);
  }
  return command;
}

}  // namespace coterie::node::testing
