#include "cli/verify/nemesis.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace coterie::cli {
namespace {

DemoState DemoOfSize(std::size_t size) {
  DemoState demo{.made = static_cast<int>(size)};
  for (std::size_t id = 1; id <= size; ++id) {
    demo.nodes.push_back({.id = id, .name = "n" + std::to_string(id)});
  }
  return demo;
}

/// The nodes that each one reaches directly under the first fault of a kind, itself included.
std::vector<std::set<std::string>> ViewsUnder(FaultKind kind, std::size_t size,
                                              std::uint64_t seed) {
  const DemoState demo = DemoOfSize(size);
  const verify::Fault fault = Nemesis(demo, {kind}, seed).Next();
  std::vector<std::set<std::string>> views;
  for (const DemoNode& node : demo.nodes) {
    std::set<std::string>& view = views.emplace_back();
    for (const DemoNode& other : demo.nodes) view.insert(other.name);
    for (const std::string& stopped : fault.stopped) view.erase(stopped);
    for (const auto& [one, other] : fault.cut) {
      if (one == node.name) view.erase(other);
      if (other == node.name) view.erase(one);
    }
  }
  return views;
}

TEST(NemesisTest, EveryNodeOfARingReachesADifferentMajority) {
  for (std::size_t size = 4; size <= 9; ++size) {
    const auto views = ViewsUnder(FaultKind::kRing, size, size);
    EXPECT_EQ(std::set(views.begin(), views.end()).size(), size);
    for (const auto& view : views) EXPECT_GT(2 * view.size(), size);
  }
}

TEST(NemesisTest, OnlyTheBridgeReachesAllNodes) {
  for (std::size_t size = 3; size <= 9; ++size) {
    const auto views = ViewsUnder(FaultKind::kBridge, size, size);
    EXPECT_EQ(std::ranges::count(views, size, [](const auto& view) { return view.size(); }), 1);
    EXPECT_EQ(std::set(views.begin(), views.end()).size(), 3u);
  }
}

TEST(NemesisTest, NoNodeReachesALostMajority) {
  for (std::uint64_t seed = 0; seed < 80; ++seed) {
    const std::size_t size = 2 + (seed % 8);
    for (const auto& view : ViewsUnder(FaultKind::kLoseMajority, size, seed)) {
      EXPECT_LE(2 * view.size(), size);
    }
  }
}

TEST(NemesisTest, ARoundHasEveryKindAndEveryNodeIsHit) {
  for (std::size_t size = 1; size <= 9; ++size) {
    const DemoState demo = DemoOfSize(size);
    Nemesis nemesis(demo, ParseFaultKinds("all", demo).value(), size);
    std::map<std::string, std::set<std::string>> names;
    for (std::size_t i = 1; i <= size * nemesis.cycle(); ++i) {
      const verify::Fault fault = nemesis.Next();
      names[fault.kind].insert(fault.name);
      if (i == nemesis.cycle()) EXPECT_EQ(names.size(), nemesis.cycle());
    }
    EXPECT_EQ(names["kill"].size(), size);
    EXPECT_EQ(names["disk-full"].size(), size);
  }
}

TEST(NemesisTest, ParsesKinds) {
  using enum FaultKind;
  const DemoState three = DemoOfSize(3);
  EXPECT_EQ(ParseFaultKinds("default", three).value(), (std::vector{kIsolate, kKill, kPause}));
  EXPECT_EQ(ParseFaultKinds("default", DemoOfSize(1)).value(), (std::vector{kKill, kPause}));
  EXPECT_EQ(ParseFaultKinds("clock, kill,clock", three).value(), (std::vector{kClock, kKill}));
  const DemoState five = DemoOfSize(5);
  const std::vector<FaultKind> all = ParseFaultKinds("all", five).value();
  EXPECT_EQ(ParseFaultKinds(FaultKindNames(), five).value(), all);
  for (const FaultKind kind : all) EXPECT_EQ(ParseFaultKinds(ToText(kind), five)->front(), kind);
  for (const char* wrong : {"", ",", "ring", "kill,flood"}) {
    EXPECT_EQ(ParseFaultKinds(wrong, three).error().code, ErrorCode::kInvalidArgument) << wrong;
  }
}

TEST(NemesisTest, OnlyDeclaredLossesAreAllowed) {
  using enum keyspace::Replication;
  const auto may_lose = [](keyspace::Promise promise, std::string_view kinds) {
    promise.name = "k";
    return MayLoseWrites(keyspace::Complete(std::move(promise)).value(),
                         ParseFaultKinds(kinds, DemoOfSize(5)).value());
  };
  for (const keyspace::Replication replication : {kRaft, kLeaderless, kPrimary}) {
    EXPECT_FALSE(may_lose({.replication = replication}, "all"));
  }
  EXPECT_TRUE(may_lose({.replication = kPrimary, .ack = keyspace::Ack::kAsync}, "isolate"));
  const keyspace::Promise interval{.replication = kLeaderless,
                                   .durability = keyspace::Durability::kInterval};
  EXPECT_TRUE(may_lose(interval, "power-cut"));
  EXPECT_FALSE(may_lose(interval, "isolate,pause,clock"));
  EXPECT_TRUE(may_lose({.replication = kLeaderless, .write = 1}, "remove-node"));
  EXPECT_FALSE(may_lose({.replication = kLeaderless, .write = 1}, "power-cut,membership"));
}

}  // namespace
}  // namespace coterie::cli
