// Ranks in large collections: as a sorted vector has them, and without looking at all.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/counts.h"
#include "model/redis/commands/list.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/models.h"

namespace coterie::redis {
namespace {

using Model = std::vector<std::pair<std::int64_t, std::string>>;  // score, member

class Ranks : public OrderedTest {
 protected:
  std::string Add(Model& model, Random& random, std::size_t n) {
    OwnedWords words = {"ZADD", "z"};
    for (std::size_t i = 0; i < n; ++i) {
      const std::int64_t score = random.Between(0, 3000);
      const std::string member = fmt::format("m{}", made_++);
      words.push_back(std::to_string(score));
      words.push_back(member);
      model.emplace_back(score, member);
    }
    std::ranges::sort(model);
    return Raw(*self, words);
  }
  std::uint64_t made_ = 0;
};

using ModelRanks = OnEveryModel<Ranks>;
INSTANTIATE_TEST_SUITE_P(Of, ModelRanks,
                         testing::Values(KeyModel::kShared, KeyModel::kRedis, KeyModel::kPacked),
                         ModelName);

// What is read in steps is what one turn would have read: in a transaction it is one.
TEST_P(ModelRanks, WholeCollectionsAreReadInSteps) {
  OwnedWords hash = {"HSET", "h"}, set = {"SADD", "s"}, list = {"RPUSH", "l"},
             sorted = {"ZADD", "z"};
  for (int i = 0; i < 3000; ++i) {
    const std::string n = std::to_string(i * 7 % 3000);
    for (OwnedWords* words : {&hash, &set, &list, &sorted}) words->push_back(n);
    for (OwnedWords* words : {&hash, &sorted}) words->push_back("1" + n);
  }
  for (const OwnedWords& words : {hash, set, list, sorted}) Raw(*self, words);
  for (const int protocol : {2, 3}) {
    self->context.protocol = protocol;
    for (const char* line :
         {"HGETALL h", "HKEYS h", "HVALS h", "SMEMBERS s", "LRANGE l 0 -1", "ZRANGE z 0 -1"}) {
      const std::string alone = Raw(*self, Split(line));
      Do("MULTI");
      Do(line);
      EXPECT_EQ("*1\r\n" + alone, Raw(*self, {"EXEC"})) << line;
      EXPECT_EQ(Pipeline(*self, {{"EXISTS", "h"}, Split(line), {"EXISTS", "x"}})[1], alone) << line;
    }
  }
}

TEST_P(ModelRanks, AreThoseOfASortedVector) {
  Random random(3);
  Model model;
  for (int i = 0; i < 3; ++i) Add(model, random, 3000);
  for (int step = 0; step < 1500; ++step) {
    const std::size_t at = random.Below(model.size());
    const auto [score, member] = model[at];
    switch (random.Below(8)) {
      case 0:
        Add(model, random, random.Chance(0.02) ? 2000 : 1 + random.Below(3));
        break;
      case 1:
        ASSERT_EQ(Do("ZREM z " + member), "1");
        model.erase(model.begin() + static_cast<std::ptrdiff_t>(at));
        break;
      case 2:
        ASSERT_EQ(Do("ZREVRANK z " + member), std::to_string(model.size() - 1 - at));
        break;
      case 3:
        ASSERT_EQ(Do(fmt::format("ZRANGE z {} {}", at, at)), fmt::format("[\"{}\"]", member));
        ASSERT_EQ(Do(fmt::format("ZREVRANGE z {} {}", at, at)),
                  fmt::format("[\"{}\"]", model[model.size() - 1 - at].second));
        break;
      case 4: {
        const auto low = std::ranges::lower_bound(model, score, {}, &Model::value_type::first);
        ASSERT_EQ(Do(fmt::format("ZCOUNT z {} +inf", score)), std::to_string(model.end() - low));
        break;
      }
      case 5: {  // what a transaction has changed counts in it
        const std::string other = model[random.Below(model.size())].second;
        if (other == member) break;
        Expect("MULTI -> OK\n ZREM z " + other + " -> QUEUED\n ZADD z -1 new -> QUEUED\n ZRANK z " +
               member + " -> QUEUED\n ZREM z new -> QUEUED");
        std::erase_if(model, [&](const auto& one) { return one.second == other; });
        const auto now = std::ranges::find(model, member, &Model::value_type::second);
        ASSERT_EQ(Do("EXEC"), fmt::format("[1 1 {} 1]", now - model.begin() + 1));
        break;
      }
      default:
        ASSERT_EQ(Do("ZRANK z " + member), std::to_string(at)) << step;
    }
  }
}

// A large job keeps a count of its own, which follows its writes.
TEST_P(ModelRanks, AreRightBetweenTheWritesOfALargeScript) {
  Random random(5);
  Model model;
  Add(model, random, 3000);
  const char* const script = R"(
      for i = 1, 6000 do
        redis.call('ZADD', 'z', -i, 'n' .. i)
        if i % 3 == 0 then redis.call('ZREM', 'z', 'n' .. (i - 1)) end
        local rank = tonumber(ARGV[2]) + i - math.floor(i / 3)
        if redis.call('ZRANK', 'z', ARGV[1]) ~= rank then return -i end
        if i % 50 == 0 and redis.call('ZRANGE', 'z', rank, rank)[1] ~= ARGV[1] then return i end
      end
      return redis.call('ZADD', 'z', 0, 'done') + redis.call('ZCARD', 'z'))";
  EXPECT_EQ(Raw(*self, {"EVAL", script, "0", model[1500].second, "1500"}), ":7002\r\n");
}

TEST_P(ModelRanks, AreFoundInCollectionsThatTheSameScriptHasBuilt) {
  const char* const script = R"(
      for i = 1, 2200 do
        redis.call('ZADD', 'z', i, i)
        redis.call('RPUSH', 'l', i)
      end
      redis.call('LREM', 'l', 1, 2)
      return {redis.call('ZRANK', 'z', 1500), redis.call('ZRANGE', 'z', 1100, 1100)[1],
              redis.call('LINDEX', 'l', 1100), #redis.call('ZRANDMEMBER', 'z', 2)})";
  EXPECT_EQ(ReplyText::Of(Raw(*self, {"EVAL", script, "0"})), R"([1499 "1101" "1102" 2])");
}

TEST_P(ModelRanks, SkipLargeOffsets) {
  OwnedWords add = {"ZADD", "z"};
  for (int i = 0; i < 4000; ++i) add.insert(add.end(), {std::to_string(i), std::to_string(i)});
  Raw(*self, add);
  Expect(R"(ZRANGEBYSCORE z (10 3000 LIMIT 2000 2 -> ["2011" "2012"]
            ZREVRANGEBYSCORE z (3000 10 LIMIT 2000 2 -> ["999" "998"]
            ZRANGEBYSCORE z 10 2011 LIMIT 2000 -1 -> ["2010" "2011"]
            ZREVRANGEBYSCORE z 2010 10 LIMIT 2000 9 -> ["10"]
            ZRANGEBYSCORE z 10 2009 LIMIT 2000 9 -> []
            ZRANGEBYSCORE z 3000 10 LIMIT 2000 9 -> []
            ZRANGEBYSCORE z -inf +inf LIMIT 9223372036854775807 9 -> []
            SORT z BY nosort DESC LIMIT 2000 2 -> ["1999" "1998"]
            SORT z DESC LIMIT 3998 9 -> ["1" "0"])");
}

TEST_P(ModelRanks, DrawsFollowTheWritesOfTheirScript) {
  OwnedWords add = {"SADD", "s"};
  for (int i = 1; i <= 2000; ++i) add.push_back(std::to_string(i));
  Raw(*self, add);
  const char* const script = R"(
      local sum = 0
      for i = 1, 2500 do
        if i <= 500 then redis.call('SADD', 's', 2000 + i) end
        sum = sum + redis.call('SPOP', 's')
      end
      return sum)";
  EXPECT_EQ(Raw(*self, {"EVAL", script, "0"}), ":3126250\r\n");
}

TEST_P(ModelRanks, CountMembersBetweenBytes) {
  OwnedWords add = {"ZADD", "z"};
  for (int i = 10'000; i < 14'000; ++i) add.insert(add.end(), {"0", std::to_string(i)});
  Raw(*self, add);
  Expect("ZLEXCOUNT z (10100 [13000 -> 2900\n ZREM z 12000 -> 1\n ZLEXCOUNT z - + -> 3999");
}

// However large a set is, a rank in it looks at few records; so does the middle of a list with
// gaps.
TEST_P(ModelRanks, CostLittleInLargeSets) {
  Random random(4);
  Model model;
  for (int i = 0; i < 12; ++i) Add(model, random, 4000);
  OwnedWords push = {"RPUSH", "l"};
  for (int i = 0; i < 8000; ++i) push.push_back(std::to_string(i));
  Raw(*self, push);
  Do("LREM l 1 20");
  Do("LREM l 1 7990");
  ordered::Cursors cursors(world.random());
  ordered::Counts counts(world, [this] { return &node.store(); });
  const auto cost = [&](auto what, auto expected) {
    for (;;) {
      ordered::Objects objects(node.store(),
                               {.random = world.random(), .cursors = cursors, .counts = &counts});
      const auto found = what(objects);
      if (!objects.uncounted) {
        EXPECT_EQ(found, expected);
        return objects.kv().visited();
      }
      self->scope.Spawn(
          [](ordered::Counts* in, ordered::KeyRange range, Instant until) -> runtime::Task<void> {
            const Status counted = co_await in->Count(std::move(range), until);
            EXPECT_TRUE(counted.has_value());
          }(&counts, *objects.uncounted, world.Now() + Duration(5s)));
      world.executor().Settle();
    }
  };
  const auto middle = static_cast<std::int64_t>(model.size() / 2);
  const auto& [score, member] = model[static_cast<std::size_t>(middle)];
  const auto rank = [&](ordered::Objects& objects) {
    return objects.Rank("z", static_cast<double>(score), member);
  };
  EXPECT_LE(cost(rank, middle), 4u);
  Do("ZADD z 9999 last");
  EXPECT_LE(cost(rank, middle), 4u);
  const auto at_rank = [&](ordered::Objects& objects) {
    const auto found = objects.ScoresAt("z", middle, 2);
    return found.empty() ? std::string() : found.back().member;
  };
  EXPECT_LT(cost(at_rank, model[static_cast<std::size_t>(middle) + 1].second), 700u);
  const auto in_list = [](ordered::Objects& objects) {
    const auto found = ordered::List(objects, "l").From(4000, 1);
    return found.empty() ? std::string() : std::string(found.front().value);
  };
  EXPECT_LT(cost(in_list, std::string("4001")), 700u);
  const auto searched = [](ordered::Objects& objects) {
    const ordered::List list(objects, "l");
    const auto found = list.Matches(ordered::List::End::kHead, "7000", 1);
    return found.empty() ? std::int64_t{-1} : found.front().index;
  };
  EXPECT_LT(cost(searched, std::int64_t{6999}), 700u);
}

}  // namespace
}  // namespace coterie::redis
