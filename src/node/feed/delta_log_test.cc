#include "node/feed/delta_log.h"

#include <gtest/gtest.h>

#include <utility>

#include "node/control/delta.h"

namespace coterie::node {
namespace {

/// Each version has one more node than the one before.
std::shared_ptr<const ControlData> StateAt(std::uint64_t version) {
  ControlData data;
  data.map.version = version;
  data.map.next_node = version + 1;
  for (std::uint64_t i = 1; i <= version; ++i) {
    data.map.nodes[NodeId(i)] = {.id = NodeId(i), .name = "n" + std::to_string(i), .peer = "peer"};
  }
  return std::make_shared<const ControlData>(std::move(data));
}

TEST(DeltaLog, LeadsFromEachServedVersionToTheNewestInBoundedMessages) {
  DeltaLog log({.message_bytes_max = 200});
  for (std::uint64_t version = 2; version <= 60; version += 2) log.Advance(StateAt(version));
  log.Advance(StateAt(7));
  EXPECT_FALSE(log.Covers(7));
  EXPECT_TRUE(log.Covers(60));
  EXPECT_TRUE(log.After(60).empty());
  ControlData data = *StateAt(4);
  int messages = 0;
  for (; data.map.version < 60; ++messages) {
    const std::vector<std::string> deltas = log.After(data.map.version);
    ASSERT_FALSE(deltas.empty());
    for (const std::string& bytes : deltas) {
      control::Delta delta;
      ASSERT_TRUE(delta.ParseFromString(bytes));
      auto next = ApplyDelta(std::move(data), delta);
      ASSERT_TRUE(next.has_value()) << Describe(next.error());
      data = std::move(*next);
    }
  }
  EXPECT_GT(messages, 1);
  EXPECT_TRUE(data.map == StateAt(60)->map);
}

TEST(DeltaLog, ForgetsOldDeltasAndAllBeforeALargeOne) {
  DeltaLog log({.deltas_max = 3, .message_bytes_max = 200});
  for (std::uint64_t version = 1; version <= 10; ++version) log.Advance(StateAt(version));
  EXPECT_FALSE(log.Covers(6));
  EXPECT_TRUE(log.Covers(7));
  log.Advance(StateAt(100));
  EXPECT_FALSE(log.Covers(10));
  log.Advance(StateAt(101));
  EXPECT_EQ(log.After(100).size(), 1U);
}

}  // namespace
}  // namespace coterie::node
