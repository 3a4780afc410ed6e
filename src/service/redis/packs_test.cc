// Packed collections: their forms, the changes between them, and what they store and log.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <numeric>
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

  /// The number of patches in each staged part that was proposed.
  std::vector<int> ProposedPatches() {
    std::vector<int> patches;
    for (const std::string& command : node.proposed) {
      std::string_view parts = kv::DecodeStaged(command).value_or(kv::StagedCommand()).parts;
      while (auto items = GetLengthPrefixed(parts)) {
        int& count = patches.emplace_back();
        while (const auto item = kv::NextItem(*items))
          count += item->fate == kv::MiniItem::kSpliced ? 1 : 0;
      }
    }
    return patches;
  }
  /// Runs the lines as one large transaction.
  std::string DoLarge(const std::vector<std::string>& lines) {
    node.proposed.clear();
    Do("MULTI");
    Do("EVAL 'for i = 1, 3000000 do end' 0");
    for (const std::string& line : lines) Do(line);
    Begin(*self, {"EXEC"});
    for (int i = 0; i < 10'000 && !self->reply; ++i) world.executor().Advance(Duration(1us));
    return ReplyText::Of(self->reply.value_or(""));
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
  ordered::pack_new_collections = false;
  FillEveryType(3);
  EXPECT_EQ(Records(), 6 + (7 * 3));
  ordered::pack_new_collections = true;
  Expect(R"(HSET h new v -> 1
            XADD x 9-1 f v -> "9-1"
            LMOVE l packed LEFT LEFT -> "e0"
            COPY s t -> 1
            SISMEMBER t member2 -> 1)");
  EXPECT_EQ(Records(), 6 + (7 * 3) + 2 + 4);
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

TEST_F(Packs, ALargeTransactionLogsOnlyTheChangedElements) {
  constexpr int kKeys = 1000;
  Repeat(kKeys, "HSET h{0} a 1 z 1 filler " + std::string(4000, 'x'));
  std::vector<std::string> lines;
  lines.reserve(kKeys);
  for (int i = 0; i < kKeys; ++i) lines.push_back(fmt::format("HSET h{} a 2 z 2", i));
  DoLarge(lines);
  std::size_t bytes = 0;
  for (const std::string& command : node.proposed) bytes += command.size();
  EXPECT_LT(bytes, ordered::kTransactionBytesMax + (std::size_t{100} * kKeys));
  const std::vector<int> patches = ProposedPatches();
  ASSERT_FALSE(patches.empty());
  EXPECT_LE(std::ranges::max(patches), 66) << "a replica builds 256 KiB at a time";
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(Do(fmt::format("HMGET h{} a z", i)), R"(["2" "2"])");
}

// {0} and {1} are keys, {2} is a small number, and {3} grows with each command.
constexpr std::array kPackedWrites = {"HSET h{0} f{2} v{3}",
                                      "SADD s{0} member{2}",
                                      "ZADD z{0} {3} m{2}",
                                      "RPUSH l{0} e{2} e{3}",
                                      "XADD x{0} {3}-1 f v",
                                      "HDEL h{0} f{2}",
                                      "SMOVE s{0} s{1} member{2}",
                                      "ZPOPMIN z{0}",
                                      "LMOVE l{0} l{1} LEFT RIGHT",
                                      "LSET l{0} {2} longer{3}",
                                      "LINSERT l{0} BEFORE e{2} i{3}",
                                      "LREM l{0} 1 e{2}",
                                      "LTRIM l{0} 1 -2",
                                      "XTRIM x{0} MAXLEN 1{2}",
                                      "RENAMENX h{0} h{1}",
                                      "RENAME z{0} z{1}",
                                      "RENAME l{0} l{1}",
                                      "COPY x{0} x{1} REPLACE",
                                      "COPY h{0} h{1}",
                                      "HEXPIRE h{0} 100 FIELDS 1 f{2}",
                                      "EXPIRE s{0} 100",
                                      "DEL h{0}"};
constexpr std::array kPackedReads = {"HGETALL h{0}", "SMEMBERS s{0}", "ZRANGE z{0} 0 -1 WITHSCORES",
                                     "LRANGE l{0} 0 -1", "XRANGE x{0} - +"};
constexpr std::uint64_t kPackedKeys = 6;

/// Commands on the keys of one `family`. The first 200 only add elements.
std::vector<std::string> DrawPackedCommands(char family, int from, int to) {
  Random random(knob_seed + static_cast<std::uint64_t>(from));
  std::vector<std::string> lines;
  for (int i = from; i < to; ++i) {
    const char* const line =
        random.Chance(0.15) ? kPackedReads.at(random.Below(kPackedReads.size()))
                            : kPackedWrites.at(random.Below(i < 200 ? 5 : kPackedWrites.size()));
    const auto key = [&] { return family + std::to_string(random.Below(kPackedKeys)); };
    lines.push_back(fmt::format(fmt::runtime(line), key(), key(), random.Below(10), i));
  }
  return lines;
}

TEST_F(Packs, PatchesGiveWhatSingleCommandsDo) {
  int patches = 0;
  for (knob_seed = 1; knob_seed <= 12; ++knob_seed) {
    for (const auto& [from, to] : {std::pair(1, 200), {200, 300}, {300, 400}}) {
      std::string expected = "[(nil)";
      for (const std::string& line : DrawPackedCommands('a', from, to)) expected += " " + Do(line);
      ASSERT_EQ(DoLarge(DrawPackedCommands('b', from, to)), expected + "]") << knob_seed;
      const std::vector<int> proposed = ProposedPatches();
      patches += std::reduce(proposed.begin(), proposed.end());
      ASSERT_EQ(Audit(), "") << knob_seed;
      if (from == 300) world.wall_ms += 200'000;
      for (std::uint64_t i = 0; i < kPackedKeys * kPackedReads.size(); ++i) {
        const auto read = [&](char family) {
          return Do(fmt::format(fmt::runtime(kPackedReads.at(i / kPackedKeys)),
                                family + std::to_string(i % kPackedKeys)));
        };
        ASSERT_EQ(read('b'), read('a')) << knob_seed << " " << i;
      }
    }
    ASSERT_EQ(Audit(), "") << knob_seed;
    Do("FLUSHDB");
  }
  EXPECT_GT(patches, 100);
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
