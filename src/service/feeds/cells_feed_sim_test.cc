// Claim: whoever follows a keyspace whose replicas merge, now at this node and now at that, while
// machines die and are cut off, is told of no key an older value after a newer one, and knows in
// the end what the keyspace holds; and the tests notice where that would not be so.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "node/leaderless/testing/replica_cluster.h"
#include "service/feeds/keyspace_feeds.h"
#include "service/feeds/mutants.h"

namespace coterie::node {
namespace {

using runtime::Death;
using runtime::Task;
using testing::ReplicaCluster;

constexpr std::uint64_t kNodes = 3;
constexpr std::uint64_t kObjects = 4;  // of each type
constexpr std::uint64_t kElements = 12;

/// What of a node feeds stand on.
struct Parts {
  explicit Parts(const ReplicaCluster::Node& node)
      : kinds(KindsOf(node.replicas)),
        directory(node.id, node.control, kinds),
        shards(node.world, directory, &node.transport, nullptr),
        feeds(node.world, shards, node.transport) {}
  static Kinds KindsOf(LeaderlessReplicas& replicas) {
    Kinds kinds;
    kinds.Add(keyspace::Replication::kLeaderless, replicas);
    return kinds;
  }
  Kinds kinds;
  Directory directory;
  ShardClient shards;
  KeyspaceFeeds feeds;
};

using Answer = std::shared_ptr<std::optional<Result<feed::Page>>>;

Task<void> ReadPage(runtime::World* world, std::shared_ptr<Parts> parts, std::string position,
                    std::size_t bytes, Answer out) {
  out->emplace(co_await parts->feeds.Read("ks", std::move(position), bytes, world->Now() + 200ms));
}

class FollowedCells {
 public:
  explicit FollowedCells(std::uint64_t seed) : random_(seed * 7919), cluster_(seed, kNodes) {
    cluster_.beside = [this](const ReplicaCluster::Node& node) {
      auto parts = std::make_shared<Parts>(node);
      parts_[node.id] = parts;
      return parts;
    };
    cluster_.options.write_back_interval = 1s;
    cluster_.AddKeyspace(ReplicaCluster::Promise("ks", 1, 2, keyspace::Conflict::kCrdt,
                                                 keyspace::Durability::kQuorumFsync),
                         cluster_.Nodes());
    cluster_.StartAll();
  }

  /// "": all was told.
  std::string Run(int rounds) {
    for (int round = 0; round < rounds && wrong_.empty(); ++round) {
      for (std::uint64_t n = random_.Below(10); n > 0; --n) Write();
      cluster_.sim().RunFor(Duration(random_.Below(30'000'000)));
      if (random_.Chance(0.15)) Trouble();
      if (random_.Chance(0.5)) Follow(NodeId(1 + random_.Below(kNodes)));
    }
    cluster_.sim().HealAll();
    StartAll();
    const bool quiet = cluster_.RunUntil([&] { return cluster_.Converged("ks"); }, 60s);
    if (!quiet) return "does not converge";
    cluster_.sim().RunFor(3s);
    told_ = 1;
    for (int left = 5000; told_ > 0 && left > 0 && wrong_.empty(); --left) {
      Follow(NodeId(1 + random_.Below(kNodes)));
    }
    if (!wrong_.empty()) return wrong_;
    return told_ > 0 ? "it never ends: " + refused_ : Difference();
  }
  std::size_t changes() const { return changes_; }
  std::size_t begun_anew() const { return begun_anew_; }

 private:
  void StartAll() {
    for (const NodeId node : cluster_.Nodes()) {
      if (!cluster_.sim().running(cluster_.handle(node))) cluster_.Start(node);
    }
    EXPECT_TRUE(cluster_.RunUntil([&] {
      return std::ranges::all_of(cluster_.Nodes(), [&](NodeId node) { return cluster_.up(node); });
    }));
  }

  void Trouble() {
    const NodeId node(1 + random_.Below(kNodes));
    switch (random_.Below(4)) {
      case 0:
        cluster_.Isolate(node);
        break;
      case 1:
        StartAll();
        cluster_.Kill(node, random_.Chance(0.5) ? Death::kMachine : Death::kProcess);
        break;
      default:
        cluster_.sim().HealAll();
        StartAll();
    }
  }

  void Write() {
    const NodeId node(1 + random_.Below(kNodes));
    if (!cluster_.up(node)) return;
    const std::uint64_t n = random_.Below(kObjects);
    const std::string element = fmt::format("e{}", random_.Below(kElements));
    const std::string value = std::to_string(++writes_);
    const std::string counter = fmt::format("counter{}", n), string = fmt::format("string{}", n),
                      hash = fmt::format("hash{}", n), set = fmt::format("set{}", n);
    using cells::Edit;
    const auto write = [&](const std::string& key, std::function<void(Edit&)> make) {
      (void)cluster_.WriteLater(node, "ks", key, std::move(make), 1s);
    };
    switch (random_.Below(8)) {
      case 0:
      case 1:
      case 2:
        return write(counter, [=](Edit& edit) { std::ignore = edit.Increment(counter, 1); });
      case 3:
        return write(string, [=](Edit& edit) { edit.SetString(string, value); });
      case 4:
        return write(string, [=](Edit& edit) { edit.RemoveKey(string); });
      case 5:
        return write(hash, [=](Edit& edit) { edit.HashSet(hash, element, value); });
      case 6:
        return write(set, [=](Edit& edit) { edit.SetAdd(set, element); });
      default:
        return write(set, [=](Edit& edit) { edit.SetRemove(set, element); });
    }
  }

  /// One page, from where the last one ended, or from somewhere in it.
  void Follow(NodeId node) {
    if (!cluster_.up(node)) return;
    const auto answer = std::make_shared<std::optional<Result<feed::Page>>>();
    const std::size_t bytes = random_.Chance(0.5) ? 1 : 100'000;
    cluster_.On(node, [=, this](LeaderlessReplicas&, runtime::World& world) {
      return ReadPage(&world, parts_[node].lock(), position_, bytes, answer);
    });
    cluster_.RunUntil([&] { return answer->has_value() || !cluster_.up(node); }, 60s);
    if (!answer->has_value()) return;
    const Result<feed::Page>& page = **answer;
    if (!page) {
      refused_ = Describe(page.error());
      if (!IsOver(page.error())) return;
      if (page.error().code != ErrorCode::kFeedBehind) wrong_ = Describe(page.error());
      position_ = Feeds::kStart;
      state_.clear();
      ++begun_anew_;
      return;
    }
    position_ = page->next();
    const auto count = static_cast<std::uint64_t>(page->changes_size());
    const std::uint64_t taken = random_.Chance(0.2) ? random_.Below(count + 1) : count;
    for (std::uint64_t i = 0; i < taken; ++i) {
      const feed::Change& change = page->changes(static_cast<int>(i));
      Take(change);
      position_ = i + 1 == count ? page->next() : change.position();
    }
    if (taken == 0 && count > 0) position_ = page->changes(0).position();
    told_ = count;
  }

  void Take(const feed::Change& change) {
    ++changes_;
    std::string& held = state_[change.key()];
    // Counters only grow.
    if (change.key().find("counter") != std::string::npos &&
        std::pair(held.size(), held) > std::pair(change.after().size(), change.after())) {
      wrong_ = fmt::format("{} after {}", change.ShortDebugString(), held);
    }
    held = change.after();
    if (!change.has_after()) state_.erase(change.key());
  }

  std::string Difference() {
    std::map<std::string, std::string> there;
    cells::Store& store = cluster_.at(NodeId(1)).store();
    for (std::uint64_t n = 0; n < kObjects; ++n) {
      for (const char* const type : {"counter", "string"}) {
        const std::string key = fmt::format("{}{}", type, n);
        const auto value = cluster_.Get(NodeId(1), "ks", key);
        const std::string row = fmt::format(R"({{"key":"{}")", key);
        if (value) there[row + "}"] = fmt::format(R"({},"value":"{}"}})", row, *value);
      }
      const std::string hash = fmt::format("hash{}", n), set = fmt::format("set{}", n);
      const auto field = [&](std::string_view name, std::string_view value) {
        const std::string row = fmt::format(R"({{"key":"{}","field":"{}")", hash, name);
        there[row + "}"] = fmt::format(R"({},"value":"{}"}})", row, value);
        return true;
      };
      const auto member = [&](std::string_view name) {
        const std::string row = fmt::format(R"({{"key":"{}","member":"{}"}})", set, name);
        there[row] = row;
        return true;
      };
      store.VisitHash(cluster_.keyspace("ks").ShardOf(hash).id, hash, "", field);
      store.VisitSet(cluster_.keyspace("ks").ShardOf(set).id, set, "", member);
    }
    for (const auto& [key, value] : there) {
      if (!state_.contains(key)) return fmt::format("{} was not told", key);
      if (state_[key] != value) return fmt::format("{} is {}, not {}", key, value, state_[key]);
    }
    return state_.size() == there.size() ? "" : "something is gone, and nobody said so";
  }

  Random random_;
  std::map<NodeId, std::weak_ptr<Parts>> parts_;
  ReplicaCluster cluster_;
  std::string position_{Feeds::kStart};
  std::map<std::string, std::string> state_;
  std::string wrong_, refused_;
  std::size_t changes_ = 0;
  std::size_t begun_anew_ = 0;
  std::uint64_t told_ = 0;  // by the last page
  int writes_ = 0;
};

TEST(CellsFeed, TellsWhatTheKeyspaceHolds) {
  std::size_t changes = 0, begun_anew = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    FollowedCells cells(seed);
    ASSERT_EQ(cells.Run(/*rounds=*/200), "") << "seed " << seed;
    changes += cells.changes();
    begun_anew += cells.begun_anew();
  }
  EXPECT_GT(changes, 3000u);
  EXPECT_LT(begun_anew, 6u);
}

TEST(CellsFeed, WaitsForReplicasThatHaveNotOpenedTheShardYet) {
  std::map<NodeId, std::weak_ptr<Parts>> parts;
  ReplicaCluster cluster(/*seed=*/1, kNodes);
  cluster.beside = [&](const ReplicaCluster::Node& node) {
    auto made = std::make_shared<Parts>(node);
    parts[node.id] = made;
    return made;
  };
  const auto promise = [](std::string name) {
    return ReplicaCluster::Promise(std::move(name), 1, 2, keyspace::Conflict::kCrdt,
                                   keyspace::Durability::kQuorumFsync);
  };
  cluster.AddKeyspace(promise("older"), cluster.Nodes());
  cluster.StartAll();
  cluster.sim().RunFor(1s);
  const NodeId reader(1);
  cluster.control.deaf = {NodeId(2), NodeId(3)};
  cluster.AddKeyspace(promise("ks"), {NodeId(2), NodeId(3)});
  const auto read = [&] {
    const auto answer = std::make_shared<std::optional<Result<feed::Page>>>();
    cluster.On(reader, [&, answer](LeaderlessReplicas&, runtime::World& world) {
      return ReadPage(&world, parts[reader].lock(), std::string(Feeds::kNow), 1000, answer);
    });
    return answer;
  };

  const Answer refused = read();
  ASSERT_TRUE(cluster.RunUntil([&] { return refused->has_value(); }));
  ASSERT_FALSE(refused->value().has_value());
  EXPECT_EQ(refused->value().error().code, ErrorCode::kNotReplica);

  const Answer served = read();
  cluster.sim().RunFor(1s);
  cluster.control.deaf.clear();
  cluster.control.Tell();
  ASSERT_TRUE(cluster.RunUntil([&] { return served->has_value(); }));
  EXPECT_TRUE(served->value().has_value()) << Describe(served->value().error());
}

TEST(CellsFeed, MistakesAreNoticed) {
  std::string noticed;
  for (std::uint64_t seed = 1; seed <= 12 && noticed.empty(); ++seed) {
    FollowedCells cells(seed);
    active_feed_mutant = FeedMutant::kTrustPlace;
    noticed = cells.Run(/*rounds=*/200);
  }
  active_feed_mutant = FeedMutant::kNone;
  EXPECT_NE(noticed, "");
}

}  // namespace
}  // namespace coterie::node
