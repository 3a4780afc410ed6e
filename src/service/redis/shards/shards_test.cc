// A database of four shards: it answers like a database of one, or refuses.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "model/kv/redis_model.h"
#include "model/redis/types/gather.h"
#include "placement/hash_slot.h"
#include "service/redis/blocked_client.h"
#include "service/redis/shards/leader_balance.h"
#include "service/redis/shards/shard_routing.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/random_commands.h"

namespace coterie::redis {
namespace {

// The keys "b", "c", "d" and "a" are in shards 0, 1, 2 and 3.
class ShardedDatabase : public OrderedTest {
 protected:
  static constexpr std::size_t kShards = 4;
  static constexpr ShardId kFirstShard{20};
  static constexpr std::string_view kCrossSlot = "-CROSSSLOT";

  ShardedDatabase() {
    auto next = std::make_shared<placement::ClusterMap>(*map);
    placement::Keyspace& keyspace = next->keyspaces["sharded"];
    keyspace.promise.name = "sharded";
    keyspace.promise.partition = keyspace::Partition::kBySlot;
    for (std::size_t i = 0; i < kShards; ++i) {
      keyspace.shards.push_back({.id = kFirstShard + i});
      for (std::uint64_t id = 1; id <= 3; ++id) {
        next->nodes[NodeId(id)].id = NodeId(id);
        keyspace.shards.back().replicas.push_back({.node = NodeId(id)});
      }
      replicas.push_back(std::make_unique<FakeNode>(world));
      replicas.back()->Apply(kv::EncodeSwitchToRedisModel());
    }
    map = std::move(next);
    self = Connect();
    client = Connect("sharded");
  }

  std::string Send(Client& from, const OwnedWords& words) {
    BeginOn(sharded, from, words);
    world.executor().Settle();
    return from.reply.value_or("-no reply\r\n");
  }
  std::string Ask(std::string_view line) { return ReplyText::Of(Send(*client, Split(line))); }
  std::string AskShard(std::size_t index, std::string_view line) {
    const auto direct = Connect("sharded");
    direct->context.shard = kFirstShard + index;
    return Send(*direct, Split(line));
  }
  static std::multiset<std::string> KeysIn(std::string_view reply) {
    std::multiset<std::string> keys;
    const auto elements = ElementsOf(reply);
    EXPECT_TRUE(elements.has_value()) << reply;
    if (!elements) return keys;
    for (const std::string_view element : *elements) keys.emplace(BytesOf(element));
    return keys;
  }
  void ExpectKeysInTheirShards() {
    for (std::size_t i = 0; i < kShards; ++i) {
      for (const std::string& key : KeysIn(AskShard(i, "KEYS *"))) {
        EXPECT_TRUE(placement::SlotsOfShard(i, kShards).Contains(placement::HashSlot(key))) << key;
      }
    }
  }
  /// Half of the generator's keys share a slot, so that commands on several keys often run.
  static OwnedWords DrawCommand(Generator& generator, Random& random) {
    OwnedWords words = generator.Next();
    for (std::string& word : words) {
      if (word == "k0" || word == "k1" || word == "k2") word.insert(0, "{a}");
    }
    const Command& row = *FindCommand(words[0]);
    if (random.Chance(0.8) || row.first == 0 || (row.flags & kNoScript) != 0) return words;
    OwnedWords script = {"EVAL", "return redis.pcall(unpack(ARGV))", "1", "a"};
    script.insert(script.end(), words.begin(), words.end());
    return script;
  }

  std::vector<std::unique_ptr<FakeNode>> replicas;
  OrderedCommands sharded{
      world,
      {.kv = [](std::string_view) { return nullptr; },
       .map = [this] { return map; },
       .kv_shard = [this](ShardId shard) { return replicas.at(shard - kFirstShard).get(); },
       .connected = [](NodeId) { return true; }}};
  std::unique_ptr<Client> client;
};

TEST_F(ShardedDatabase, AnswersDrawnCommandsLikeOneShardOrRefusesThem) {
  Generator generator(7);
  Random random(7);
  std::size_t refused = 0;
  constexpr std::size_t kCommands = 3000;
  for (std::size_t i = 0; i < kCommands; ++i) {
    const OwnedWords words = DrawCommand(generator, random);
    const Command& row = *FindCommand(words[0]);
    if (row.group == "transactions" || !row.AcceptsWords(words.size())) continue;
    const std::string reply = Send(*client, words);
    if (reply.starts_with(kCrossSlot) || reply.contains("in Cluster mode") ||
        reply.contains("non local key")) {
      ++refused;
    } else if (row.id == CommandId::kKeys) {
      ASSERT_EQ(KeysIn(reply), KeysIn(Raw(*self, words)));
    } else {
      ASSERT_EQ(reply, Raw(*self, words)) << fmt::format("{}: {}", i, words);
    }
    if (i % 100 == 0) ExpectKeysInTheirShards();
  }
  EXPECT_GT(refused, kCommands / 50);
  EXPECT_LT(refused, kCommands / 2);
  EXPECT_EQ(KeysIn(Send(*client, {"KEYS", "*"})), KeysIn(Raw(*self, {"KEYS", "*"})));
}

TEST_F(ShardedDatabase, ScanFindsEveryKeyOnceAtAnyPageSize) {
  std::multiset<std::string> all;
  for (int i = 0; all.size() < 60; ++i) {
    const std::string key = "key" + std::to_string(i);
    if (placement::ShardIndexOfSlot(placement::HashSlot(key), kShards) == 1) continue;  // is empty
    all.insert(key);
    Ask("SET " + key + " 1");
  }
  EXPECT_EQ(Ask("DBSIZE"), "60");
  for (const char* count : {"1", "7", "20", "1000"}) {
    std::multiset<std::string> found;
    std::string cursor = "0";
    do {
      const std::string page = Send(*client, {"SCAN", cursor, "COUNT", count});
      const auto parts = ElementsOf(page);
      ASSERT_TRUE(parts.has_value()) << page;
      cursor = BytesOf(parts->front());
      found.merge(KeysIn(parts->back()));
    } while (cursor != "0");
    EXPECT_EQ(found, all) << count;
  }
  EXPECT_EQ(Ask("SCAN x"), "-ERR invalid cursor");
  EXPECT_EQ(Ask("SCAN 0 COUNT 0"), "-ERR syntax error");
  EXPECT_EQ(Ask("FLUSHDB"), "OK");
  EXPECT_EQ(Ask("DBSIZE"), "0");
}

TEST_F(ShardedDatabase, RandomKeyWeighsShardsByTheirKeys) {
  EXPECT_EQ(Ask("RANDOMKEY"), "(nil)");
  Ask("SET b 1");
  Ask("MSET {a}1 1 {a}2 1 {a}3 1 {a}4 1 {a}5 1 {a}6 1 {a}7 1 {a}8 1 {a}9 1");
  std::map<std::string, int> drawn;
  for (int i = 0; i < 500; ++i) ++drawn[Ask("RANDOMKEY")];
  EXPECT_EQ(drawn.size(), 10U);
  EXPECT_LT(drawn["\"b\""], 100);
}

TEST_F(ShardedDatabase, ATransactionStaysInOneSlot) {
  const auto exec = [this](std::initializer_list<std::string_view> lines) {
    Ask("MULTI");
    for (const std::string_view line : lines) EXPECT_EQ(Ask(line), "QUEUED");
    return Ask("EXEC");
  };
  EXPECT_EQ(exec({"SET a 1", "INCR {a}n"}), "[OK 1]");
  EXPECT_TRUE(exec({"SET a 2", "SET b 2"}).starts_with(kCrossSlot));
  EXPECT_TRUE(exec({"SET a 2", "DBSIZE"}).starts_with("-EXECABORT"));
  EXPECT_TRUE(Ask("WATCH a b").starts_with(kCrossSlot));
  EXPECT_EQ(Ask("WATCH b"), "OK");
  EXPECT_TRUE(exec({"SET a 2"}).starts_with(kCrossSlot));
  EXPECT_EQ(Ask("WATCH a"), "OK");
  Ask("INCR a");
  EXPECT_EQ(exec({}), "(nil array)");
  EXPECT_EQ(Ask("WATCH a"), "OK");
  EXPECT_EQ(exec({"INCR a"}), "[3]");
  EXPECT_EQ(Ask("EXISTS b"), "0");
}

TEST_F(ShardedDatabase, ScriptsAndSortCannotReachOtherShards) {
  const auto call = [this](const std::string& script) {
    return ReplyText::Of(Send(*client, {"EVAL", "return redis.call(" + script + ")", "1", "a"}));
  };
  EXPECT_EQ(call("'SET', '{a}undeclared', 1"), "OK");
  EXPECT_TRUE(call("'SET', 'b', 1").contains("non local key"));
  EXPECT_TRUE(call("'DBSIZE'").contains("all shards"));
  Ask("RPUSH a 1 2");
  Ask("MSET {a}w1 9 {a}w2 8");
  EXPECT_EQ(Ask("SORT a BY {a}w* GET #"), "[\"2\" \"1\"]");
  EXPECT_TRUE(Ask("SORT a BY w*").starts_with("-ERR BY option"));
  EXPECT_TRUE(Ask("SORT a GET {*}").starts_with("-ERR GET option"));
  EXPECT_TRUE(call("'SORT', 'a', 'BY', '{b}*'").contains("BY option"));
  ExpectKeysInTheirShards();
}

TEST_F(ShardedDatabase, APipelineCostsOneProposalForEachShard) {
  std::vector<Request> requests;
  std::vector<std::string> expected;
  for (int round = 1; round <= 5; ++round) {
    for (const std::string_view line : {"INCR a", "INCR b", "MGET a b", "INCR c"}) {
      OwnedWords words = Split(line);
      client->context.command = FindCommand(words[0]);
      client->context.deadline = world.Now() + Duration(5s);
      requests.push_back({client->context, std::move(words)});
      expected.push_back(line.starts_with("INCR")
                             ? fmt::format(":{}\r\n", round)
                             : "-CROSSSLOT Keys in request don't hash to the same slot\r\n");
    }
  }
  std::optional<std::vector<std::string>> replies;
  client->scope.Spawn(CollectAll(sharded.RunTogether(std::move(requests)), &replies));
  world.executor().Settle();
  EXPECT_EQ(replies, expected);
  for (std::size_t i = 0; i < kShards; ++i)
    EXPECT_EQ(replicas[i]->proposed.size(), i == 2 ? 0U : 1U);
}

TEST_F(ShardedDatabase, AChangeThatMissesAShardHasAnUnknownOutcomeAndCanBeRepeated) {
  const OwnedWords load = {"FUNCTION", "LOAD",
                           "#!lua name=l\nredis.register_function('f', function() return 7 end)"};
  Ask("SET d 1");
  replicas[2]->propose_error = Error{ErrorCode::kNoLeader, Outcome::kNotApplied, "shard 2"};
  EXPECT_TRUE(Send(*client, load).contains("(outcome unknown)"));
  EXPECT_TRUE(Ask("FLUSHDB").contains("(outcome unknown)"));
  EXPECT_EQ(Ask("SET a 1"), "OK");
  replicas[2]->propose_error.reset();
  EXPECT_EQ(Ask("FCALL f 1 d"), "-ERR Function not found");
  EXPECT_EQ(Send(*client, load), "-ERR Library 'l' already exists\r\n");
  for (const char* key : {"a", "b", "c", "d"})
    EXPECT_EQ(Ask(fmt::format("FCALL f 1 {}", key)), "7");
  EXPECT_EQ(Ask("FUNCTION DELETE l"), "OK");
  EXPECT_EQ(Ask("FCALL f 1 a"), "-ERR Function not found");
}

// The first change is copied to the last shard only after the second one has been.
TEST_F(ShardedDatabase, ConcurrentChangesOfFunctionsConverge) {
  const auto load = [](int result) {
    return OwnedWords{
        "FUNCTION", "LOAD", "REPLACE",
        fmt::format("#!lua name=l\nredis.register_function('f', function() return {} end)",
                    result)};
  };
  OrderedCommands other_node{
      world,
      {.kv = [](std::string_view) { return nullptr; },
       .kv_shard = [this](ShardId shard) { return replicas.at(shard - kFirstShard).get(); }}};
  const auto slow = Connect("sharded");
  replicas[3]->hold_proposals = true;
  BeginOn(other_node, *slow, load(1));
  world.executor().Settle();
  replicas[3]->hold_proposals = false;
  EXPECT_EQ(Send(*client, load(2)), "$1\r\nl\r\n");
  replicas[3]->Release();
  world.executor().Settle();
  EXPECT_EQ(slow->reply, "$1\r\nl\r\n");
  for (const char* key : {"a", "b", "c", "d"})
    EXPECT_EQ(Ask(fmt::format("FCALL f 1 {}", key)), "2");
}

TEST_F(ShardedDatabase, SettingsReachEveryShard) {
  EXPECT_EQ(Ask("CONFIG SET script-cpu-limit 1234"), "OK");
  for (std::size_t i = 0; i < kShards; ++i) {
    EXPECT_TRUE(AskShard(i, "CONFIG GET script-cpu-limit").contains("1234"));
  }
}

TEST_F(ShardedDatabase, BlockedClientsAndFollowersSeeEveryShard) {
  std::set<std::string> changed;
  runtime::Scope following;
  following.Spawn(sharded.Follow(client->context, [&changed](const ordered::Changes& changes) {
    for (const auto& change : changes.keys) changed.insert(change.key);
  }));
  for (const std::string key : {"a", "b", "c", "d"}) {
    BlockedClient blocked(world.executor());
    const auto waiting = Connect("sharded");
    waiting->context.blocked = &blocked;
    EXPECT_EQ(Send(*waiting, {"BLMOVE", key, "{" + key + "}", "LEFT", "LEFT", "0"}),
              "-no reply\r\n");
    Ask("RPUSH " + key + " x");
    EXPECT_EQ(waiting->reply, "$1\r\nx\r\n");
    EXPECT_TRUE(changed.contains("{" + key + "}"));
  }
}

TEST_F(ShardedDatabase, LeadersGoToReplicasThatKeepUp) {
  std::array<NodeId, kShards> preferred;
  for (std::size_t i = 0; i < kShards; ++i) {
    preferred.at(i) = PreferredShardLeader(*map, kFirstShard + i);
    sharded.SweepExpired("sharded", kFirstShard + i);
  }
  EXPECT_EQ(preferred, (std::array{NodeId(1), NodeId(2), NodeId(3), NodeId(1)}));
  replicas[1]->view.match[NodeId(2)] = LogIndex(1000);  // node 3 has nothing of shard 2
  for (int second = 0; second < 20; ++second) {
    EXPECT_TRUE(second > 5 || !replicas[1]->transferred_to);
    world.executor().Advance(Duration(1s));
    world.executor().Settle();
  }
  for (std::size_t i = 0; i < kShards; ++i) {
    EXPECT_EQ(replicas[i]->transferred_to, i == 1 ? std::optional(NodeId(2)) : std::nullopt) << i;
  }
}

}  // namespace
}  // namespace coterie::redis
