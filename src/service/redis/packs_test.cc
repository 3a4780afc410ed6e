// Packed collections: their forms, the changes between them, and what they store and log.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <set>
#include <string>

#include "base/knob.h"
#include "model/redis/types/gather.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/record_audit.h"

namespace coterie::redis {
namespace {

class Packs : public OrderedTest {
 protected:
  void SetUp() override { UseModel(KeyModel::kPacked); }
  void TearDown() override {
    knob_seed = 0;
    EXPECT_EQ(Audit(), "");
  }

  std::string Audit() { return ordered::RecordAudit::Of(node.store()); }
  /// Without the layout's.
  std::int64_t Records() { return kv::TotalsOf(node.store())->all().records - 1; }
  /// Runs `line` for each number below `count`, which replaces {0}.
  void Repeat(int count, const std::string& line) {
    for (int i = 0; i < count; ++i) {
      const std::string reply = Do(fmt::format(fmt::runtime(line), i));
      ASSERT_FALSE(reply.starts_with('-')) << line << ": " << reply;
    }
  }
  void FillEveryType(int count) {
    for (const char* line : {"HSET h f{0} v", "SADD s member{0}", "ZADD z {0} m{0}", "RPUSH l e{0}",
                             "XADD x {0}-1 f v", "ARSET a {0} v"}) {
      Repeat(count, line);
    }
  }

  /// Changes the list `l` and `model` alike. Values are unique, and up to `bytes` longer.
  void ChangeList(Random& random, std::deque<std::string>& model, std::size_t bytes) {
    const auto draw = [&] {
      return std::to_string(++values_) + std::string(random.Below(bytes), '.');
    };
    const bool front = random.Chance(0.5);
    const std::uint64_t kind = model.size() < 2 ? 0 : random.Below(12);
    if (kind < 2) {
      OwnedWords push = {front ? "LPUSH" : "RPUSH", "l"};
      for (std::uint64_t n = 1 + random.Below(kind == 0 ? 500 : 3); n > 0; --n) {
        push.push_back(*model.insert(front ? model.begin() : model.end(), draw()));
      }
      Raw(*self, push);
      return;
    }
    const std::int64_t index = random.Between(0, std::ssize(model) - 1);
    const auto at = model.begin() + index;
    if (kind < 5) {
      const std::string inserted = draw();
      Raw(*self, {"LINSERT", "l", front ? "BEFORE" : "AFTER", *at, inserted});
      model.insert(at + (front ? 0 : 1), inserted);
    } else if (kind < 7) {
      Raw(*self, {"LREM", "l", front ? "1" : "-1", *at});
      model.erase(at);
    } else if (kind < 9) {
      *at = draw();
      Raw(*self, {"LSET", "l", std::to_string(index), *at});
    } else if (kind < 11) {
      Do(front ? "LPOP l" : "RPOP l");
      front ? model.pop_front() : model.pop_back();
    } else {
      Do(fmt::format("LTRIM l {} {}", front ? index : 0, front ? -1 : index));
      front ? model.erase(model.begin(), at) : model.erase(at + 1, model.end());
    }
  }

 private:
  int values_ = 0;
};

TEST(Pack, EndsAtMalformedBytes) {
  const std::string value(200, 'v');
  const std::string pack = ordered::PackOf("", "") + ordered::PackOf("b", value);
  EXPECT_EQ(pack.size(), 2 + ordered::PackedBytes("b", value));
  EXPECT_EQ(ordered::FindPacked(pack, ""), "");
  EXPECT_EQ(ordered::FindPacked(pack, "b"), value);
  for (std::size_t size = 0; size < pack.size(); ++size) {
    EXPECT_EQ(ordered::CountPacked(pack.substr(0, size)), size < 2 ? 0U : 1U);
  }
}

TEST_F(Packs, ASmallCollectionIsOneRecord) {
  FillEveryType(100);
  EXPECT_EQ(Records(), 6);
  EXPECT_LT(std::stoi(Do("MEMORY USAGE h")), 1000);
  Expect("COPY z y -> 1\n RENAME y w -> OK\n ZRANK w m70 -> 70\n DEL h s z l w -> 5");
  EXPECT_EQ(Records(), 2);
}

TEST_F(Packs, CollectionsOfVersion11KeepTheirRecords) {
  UseVersion(MinVersionOf(Feature::kRedisPacking) - 1);
  FillEveryType(3);
  EXPECT_EQ(Records(), 6 + (7 * 3));
  UseVersion(MinVersionOf(Feature::kRedisPacking));
  Expect(R"(HSET h new v -> 1
            XADD x 9-1 f v -> "9-1"
            LMOVE l packed LEFT LEFT -> "e0"
            COPY s t -> 1
            SISMEMBER t member2 -> 1)");
  EXPECT_EQ(Records(), 6 + (7 * 3) + 2 + 4);
}

TEST_F(Packs, ANodeThatHasNotSeenTheNewVersionServesThem) {
  FillEveryType(3);
  UseVersion(MinVersionOf(Feature::kRedisPacking) - 1);
  Repeat(500, "LPUSH l {0}");
  Expect("HSET h new v -> 1\n HGET h f1 -> \"v\"\n RPOP l -> \"e2\"");
}

TEST_F(Packs, EntriesShareRecords) {
  Repeat(500, "XADD x * f " + std::string(256, 'v'));
  EXPECT_LE(Records(), 50);
  Repeat(500, "LPUSH l " + std::string(256, 'v'));
  EXPECT_LE(Records(), 100);
}

TEST_F(Packs, TheLogHasOnlyTheChangedBytes) {
  FillEveryType(150);
  Repeat(1000, "RPUSH long e{0}");
  Repeat(1000, "XADD stream {0}-1 f v");
  for (const char* line : {"HSET h f75 other", "HDEL h f70", "SADD s member7x", "ZINCRBY z 9 m70",
                           "LPUSH l e", "RPOP l", "XADD x * f v", "PEXPIRE h 100000", "LPOP long",
                           "RPUSH long e", "LSET long 500 v", "XADD stream MAXLEN 1000 * f v"}) {
    node.proposed.clear();
    Repeat(1, line);
    ASSERT_EQ(node.proposed.size(), 1U) << line;
    EXPECT_LT(node.proposed.back().size(), 250U) << line;
  }
}

TEST_F(Packs, ALargeTransactionKeepsOnlyRecentPacks) {
  constexpr int kKeys = 1200;
  Repeat(kKeys, "HSET h{0} number {0} filler " + std::string(3900, 'x'));
  ordered::Cursors cursors(world.random());
  ordered::Objects objects(node.store(), {.random = world.random(), .cursors = cursors});
  objects.kv().on_work = [] {};
  objects.Put("h0", ObjectType::kHash, "new", "v");
  for (int i = 0; i < 2 * kKeys; ++i) {
    const std::string key = fmt::format("h{}", i % kKeys);
    ASSERT_EQ(objects.Get(key, "number"), key.substr(1));
    if (i > kKeys) objects.Remove(key);
  }
  EXPECT_EQ(objects.Get("h0", "new"), "v");
  EXPECT_LT(objects.kv().charged_bytes(), kKeys * 400U);
}

TEST_F(Packs, AFieldDeadlineUnpacksItsHash) {
  Expect("HSET h a 1 b 2 -> 2\n HPEXPIRE h 5 FIELDS 1 a -> [1]");
  EXPECT_EQ(Audit(), "");
  world.executor().Advance(Duration(1s));
  Expect(R"(HGETALL h -> ["b" "2"])");
}

TEST_F(Packs, ACursorOutlivesThePack) {
  Repeat(30, "ZADD z -{0} m{0}");
  std::multiset<std::string> seen;
  for (std::string cursor = "0"; seen.empty() || cursor != "0";) {
    const std::string reply = Raw(*self, {"ZSCAN", "z", cursor, "COUNT", "7", "MATCH", "m*"});
    const auto parts = ElementsOf(reply).value();
    cursor = ReplyText::Of(parts[0]);
    std::erase(cursor, '"');
    const auto words = ElementsOf(parts[1]).value();
    for (std::size_t i = 0; i < words.size(); i += 2) seen.insert(ReplyText::Of(words[i]));
    Do("ZADD z 0 " + std::string(5000, 'x'));
  }
  EXPECT_GT(Records(), 60);
  for (int i = 0; i < 30; ++i) EXPECT_EQ(seen.count(fmt::format("\"m{}\"", i)), 1U) << i;
}

TEST_F(Packs, ListsKeepTheirOrderAndCounts) {
  for (knob_seed = 0; knob_seed < 4; ++knob_seed) {
    Random random(knob_seed + 1);
    std::deque<std::string> model;
    for (int step = 0; step < 300; ++step) {
      ChangeList(random, model, knob_seed == 0 ? 1500 : 30);
      const std::size_t index = random.Below(model.size());
      ASSERT_EQ(Do(fmt::format("LINDEX l {}", index)), '"' + model[index] + '"')
          << knob_seed << " " << step;
      if (step % 10 != 0) continue;
      ASSERT_EQ(Do(fmt::format("LPOS l {} RANK -1", model[index])), std::to_string(index));
      ASSERT_EQ(Audit(), "") << knob_seed << " " << step;
    }
    Do("DEL l");
  }
}

}  // namespace
}  // namespace coterie::redis
