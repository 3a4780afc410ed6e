#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>

#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_producers.h"
#include "service/redis/testing/groups.h"
#include "service/redis/testing/models.h"

namespace coterie::redis {
namespace {

using ModelGroups = OnEveryModel<GroupsTest>;
INSTANTIATE_TEST_SUITE_P(Of, ModelGroups,
                         testing::Values(KeyModel::kShared, KeyModel::kRedis, KeyModel::kPacked),
                         ModelName);

TEST_P(ModelGroups, AnEntryIsGivenToOne) { EXPECT_EQ(GivenTo(), 1); }

TEST_F(GroupsTest, IdmpautoEntriesFromBeforeAnUpgradeAreFoundAndExported) {
  // Redis 8.8.0 stores this ID for the entry.
  const std::string id = "\x5a\x22\xd6\xcc\xac\x45\x87\x4c\x32\x98\x62\x5f\xd9\x73\xbd\xa4";
  const std::vector<std::string_view> fields = {"a", "1", "bb", "2"};
  const std::string stored = ordered::LegacyIdempotentIdOf(fields);
  const std::string added =
      ReplyText::Of(Raw(*self, {"XADD", "s", "IDMP", "p", stored, "*", "a", "1", "bb", "2"}));
  EXPECT_EQ(Do("XADD s IDMPAUTO p * a 1 bb 2"), added);
  EXPECT_TRUE(Do("DUMP s").contains(id));
}

// Who adds entries does not undo what consumers elsewhere are doing, but for the first try.
TEST_F(GroupsTest, AcknowledgingDoesNotMeetAdding) {
  Do("XGROUP CREATE s g 0 MKSTREAM");
  Do("XADD s 1-1 f v");
  Do("XREADGROUP GROUP g c STREAMS s >");
  const auto other = Connect();
  OrderedCommands second(world, {[this](std::string_view) { return &node; }, {}, {}});
  const std::size_t before = node.proposed.size();
  node.hold_proposals = true;
  BeginOn(second, *other, Split("XADD s 2-1 f v"));
  Begin(*self, Split("XACK s g 1-1"));
  world.executor().Settle();
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(self->reply.value_or(""), ":1\r\n");
  EXPECT_EQ(node.proposed.size(), before + 2) << "it was decided again";
  EXPECT_EQ(Do("XPENDING s g"), "[0 (nil) (nil) (nil array)]");
}

TEST_P(ModelGroups, EachConsumerHasItsPartOfThePendingEntries) {
  const char* const check = R"(
      for _, name in ipairs({'c0', 'c1', 'c2'}) do
        local own, found = redis.call('XPENDING', 's', 'g', ARGV[1], '+', 30, name), 0
        for _, entry in ipairs(redis.call('XPENDING', 's', 'g', ARGV[1], '+', 999)) do
          if entry[2] == name and found < 30 then
            found = found + 1
            if own[found][1] ~= entry[1] then return name end
          end
        end
        if found ~= #own then return name end
      end
      return 1)";
  for (int i = 1; i <= 150; ++i) Do(fmt::format("XADD s {} f v", i));
  Random random(7);
  for (int step = 0; step < 300; ++step) {
    if (step % 100 == 0) Expect("XGROUP DESTROY s g -> ...\n XGROUP CREATE s g 0 -> OK");
    const char* const lines[] = {"XREADGROUP GROUP g c{0} COUNT 25 STREAMS s >",
                                 "XAUTOCLAIM s g c{0} 0 {1} COUNT 20",
                                 "XCLAIM s g c{0} 0 {1} FORCE",
                                 "XACK s g {1}",
                                 "XNACK s g FAIL IDS 1 {1}",
                                 "XGROUP SETID s g {1}",
                                 "XGROUP DELCONSUMER s g c{0}"};
    const std::uint64_t consumer = random.Below(3), id = random.Below(150);
    Do(fmt::format(fmt::runtime(lines[random.Below(std::size(lines))]), consumer, id));
    ASSERT_EQ(Raw(*self, {"EVAL", check, "0", std::to_string(id)}), ":1\r\n") << step;
  }
}

// A delivery and an acknowledgement cost the same in a long stream as in a short one, and so does
// an entry at its end.
TEST_P(ModelGroups, CostWhatTheyTouch) {
  Do("XGROUP CREATE s g 0 MKSTREAM");
  ordered::Cursors cursors(world.random());
  const auto cost = [&](std::string_view line) {
    ordered::Objects objects(
        node.store(), {.now_ms = 1'700'000'000'000, .random = world.random(), .cursors = cursors});
    const OwnedWords words = Split(line);
    const std::vector<std::string_view> views(words.begin(), words.end());
    std::string out;
    Reply reply(out);
    const Command& command = *FindCommand(words[0]);
    ordered::HandlerOf(command.id)(ordered::Call{objects, command, views, reply});
    EXPECT_FALSE(out.starts_with('-')) << out;
    return objects.kv().visited() + objects.kv().operations();
  };
  for (int i = 1; i <= 3000; ++i) {
    if (i % 500 == 1) {
      EXPECT_LT(cost("XADD s MAXLEN 5000 9999 f v"), 20u) << i;
      EXPECT_LT(cost("XREVRANGE s + - COUNT 2"), 10u) << i;
      EXPECT_LT(cost("XREADGROUP GROUP g c COUNT 1 STREAMS s >"), 30u) << i;
      EXPECT_LT(cost(fmt::format("XACK s g {}", i - 1)), 20u) << i;
    }
    Do(fmt::format("XADD s {} f v", i));
    if (i % 100 == 0) Do("XREADGROUP GROUP g c STREAMS s >");
  }
}

}  // namespace
}  // namespace coterie::redis
