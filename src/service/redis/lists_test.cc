#include <gtest/gtest.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "model/redis/commands/layout.h"
#include "model/redis/commands/list.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/models.h"

namespace coterie::redis {
namespace {

class Lists : public OrderedTest {
 protected:
  /// Records of ours in the store.
  std::size_t Records() {
    std::size_t count = 0;
    const Status visited = node.store().VisitRange(
        std::string(1, '\0'), std::string(1, '\1'), [&](auto record, auto, auto) {
          count += record == ordered::LayoutRecord() ? 0 : 1;
          return true;
        });
    EXPECT_TRUE(visited.has_value());
    return count;
  }
  std::string All(const std::string& key) { return Do("LRANGE " + key + " 0 -1"); }
};

std::string Text(const std::vector<std::string>& values) {
  return fmt::format("[\"{}\"]", fmt::join(values, "\" \""));
}

using ModelLists = OnEveryModel<Lists>;
INSTANTIATE_TEST_SUITE_P(Of, ModelLists, EveryModel(), ModelName);

TEST_P(ModelLists, Golden) {
  Expect(R"(
    RPUSH l b c d -> 3
    LPUSH l a -> 4
    LRANGE l 0 -1 -> ["a" "b" "c" "d"]
    LINDEX l -1 -> "d"
    LSET l 1 B -> OK
    LINSERT l BEFORE c x -> 5
    LREM l 1 d -> 1
    LPOS l c -> 3
    LTRIM l 1 -1 -> OK
    LRANGE l 0 -1 -> ["B" "x" "c"]
    LMOVE l m LEFT RIGHT -> "B"
    LMPOP 2 none l RIGHT COUNT 5 -> ["l" ["c" "x"]]
    EXISTS l -> 0
    TYPE m -> list
    OBJECT ENCODING m -> "listpack"
    EXPIRE m 100 -> 1
    RPOPLPUSH m m -> "B"
    TTL m -> 100
    COPY m n -> 1
    RENAME m l -> OK
    TTL l -> 100
    SCAN 0 TYPE list -> ["0" ["l" "n"]]
    GET l -> -WRONGTYPE Operation against a key holding the wrong kind of value
    SADD l x -> -WRONGTYPE Operation against a key holding the wrong kind of value
    SET l v -> OK
    RPOP n -> "B"
    DEL l -> 1
  )");
  EXPECT_EQ(Records(), 0u);
}

// Whatever is pushed, popped, put between others and taken from between them, it is a sequence; and
// nothing is left of it in the end.
TEST_P(ModelLists, AreSequences) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    Random random(seed);
    std::vector<std::string> model;
    int made = 0;
    const auto index = [&] { return random.Below(model.size()); };
    const auto at = [&](std::size_t i) { return model.begin() + static_cast<std::ptrdiff_t>(i); };
    for (int step = 0; step < 1500; ++step) {
      const std::string value = "v" + std::to_string(++made);
      const std::uint64_t what = random.Below(100);
      if (model.size() < 3 || what < 15) {
        const bool head = random.Chance(0.5);
        Do((head ? "LPUSH l " : "RPUSH l ") + value);
        model.insert(head ? model.begin() : model.end(), value);
      } else if (what < 60) {  // mostly at the same place, until there is no number left between
        const std::size_t i = random.Chance(0.8) ? model.size() / 2 : index();
        const bool behind = random.Chance(0.3);
        Do(fmt::format("LINSERT l {} {} {}", behind ? "AFTER" : "BEFORE", model[i], value));
        model.insert(at(behind ? i + 1 : i), value);
      } else if (what < 72) {
        const std::size_t i = index();
        ASSERT_EQ(Do(fmt::format("LREM l {} {}", random.Between(-1, 1), model[i])), "1");
        model.erase(at(i));
      } else if (what < 80) {
        const bool head = random.Chance(0.5);
        const std::string popped = head ? model.front() : model.back();
        ASSERT_EQ(Do(head ? "LPOP l" : "RPOP l"), '"' + popped + '"') << seed << " " << step;
        model.erase(head ? model.begin() : model.end() - 1);
      } else if (what < 85 && model.size() > 12) {
        const std::size_t first = random.Below(6), last = model.size() - 1 - random.Below(6);
        Do(fmt::format("LTRIM l {} {}", first, last));
        const std::vector<std::string> all = std::exchange(model, {});
        for (std::size_t i = first; i <= last; ++i) model.push_back(all[i]);
      } else if (what < 90) {
        const std::size_t i = index();
        ASSERT_EQ(Do(fmt::format("LSET l {} {}", i, value)), "OK");
        model[i] = value;
      } else if (what < 95) {
        const std::size_t i = index();
        ASSERT_EQ(Do(fmt::format("LINDEX l {}", i)), '"' + model[i] + '"') << seed << " " << step;
        ASSERT_EQ(Do(fmt::format("LPOS l {} RANK -1", model[i])), std::to_string(i));
      } else {
        const std::size_t first = index(), last = std::min(first + 5, model.size() - 1);
        ASSERT_EQ(Do(fmt::format("LRANGE l {} {}", first, last)), Text({at(first), at(last + 1)}))
            << seed << " " << step;
      }
      if (step % 100 == 0 && !model.empty()) {
        ASSERT_EQ(All("l"), Text(model)) << seed << " " << step;
      }
    }
    ASSERT_EQ(All("l"), Text(model));
    while (!model.empty()) {
      ASSERT_EQ(Do("RPOP l"), '"' + model.back() + '"');
      model.pop_back();
    }
    EXPECT_EQ(Records(), 0u);
  }
}

// What is done near the ends of a list costs its own size, however long the list is, and so it does
// again when what LREM has left in the middle was popped.
TEST_P(ModelLists, EndsCostTheirOwnSize) {
  std::string push = "RPUSH l";
  for (int i = 0; i < 5000; ++i) push += " " + std::to_string(i);
  Do(push);
  ordered::Cursors cursors(world.random());
  const auto cost = [&](auto what) {
    ordered::Objects objects(node.store(), {0, 0, world.random(), cursors});
    ordered::List list(objects, "l");
    what(list);
    return objects.kv().visited() + objects.kv().operations();
  };
  using End = ordered::List::End;
  const auto ends = [](ordered::List& list) {
    list.Push(End::kTail, "x");
    list.Push(End::kHead, "x");
    EXPECT_EQ(list.From(list.size() - 10, 10).size(), 10u);
    EXPECT_EQ(list.At(End::kTail, 2).size(), 2u);
    list.Drop(End::kTail, 2);
    list.Drop(End::kHead, 2);
  };
  const auto middle = [](ordered::List& list) { EXPECT_EQ(list.From(2500, 1).size(), 1u); };
  EXPECT_LT(cost(ends), 50u);
  EXPECT_LT(cost(middle), 10u);
  Do("LREM l 1 20");
  Do("LREM l 1 4970");
  EXPECT_LT(cost(ends), 200u);
  if (GetParam() == KeyModel::kPacked) {
    EXPECT_LT(cost(middle), 50u);
  } else {
    EXPECT_GT(cost(middle), 2000u);
  }
  Do("LPOP l 21");
  Do("RPOP l 31");
  EXPECT_LT(cost(middle), 10u);
}

// A list that no number can follow any more is refused, and is as good as new under another name.
TEST_F(Lists, PositionsEnd) {
  const ordered::ListEnds at{~std::uint64_t{0} - ordered::ListEnds::kEdge,
                             ~std::uint64_t{0} - ordered::ListEnds::kEdge, 1};
  PutAsEtcd(ordered::HeaderRecord("l"), ordered::EncodeHeader({ObjectType::kList, 1, at}));
  PutAsEtcd(
      ordered::ElementRecord(ordered::Identity::OfName("l"), ordered::EncodePosition(at.first)),
      "v");
  Expect(R"(
    RPUSH l w -> -COT COT-3004 ...
    RPOPLPUSH l l -> "v"
    LRANGE l 0 -1 -> ["v"]
  )");
  Expect(R"(
    RENAME l m -> OK
    RPUSH m w -> 2
    LRANGE m 0 -1 -> ["v" "w"]
  )");
}

// More than one log entry may hold runs as a large transaction.
TEST_F(Lists, TakeLargeChanges) {
  std::vector<std::string> push = {"RPUSH", "l"};
  for (int i = 0; i < 9000; ++i) push.emplace_back("same");
  EXPECT_EQ(Raw(*self, push), ":9000\r\n");
  EXPECT_EQ(Raw(*self, push), ":18000\r\n");
  EXPECT_EQ(Do("LPUSH l other"), "18001");
  EXPECT_EQ(Do("LREM l 0 same"), "18000");
  EXPECT_EQ(All("l"), Text({"other"}));
  EXPECT_EQ(Do("LTRIM l 9000 8999"), "OK");
  EXPECT_EQ(Records(), 0u);
}

// Where a value is in a list that is too long to be looked at in one turn.
TEST_P(ModelLists, AreSearchedHoweverLong) {
  Random random(5);
  std::vector<std::string> model;
  OwnedWords push = {"RPUSH", "l"};
  for (int i = 0; i < 7000; ++i) push.push_back(std::to_string(random.Below(900)));
  model.assign(push.begin() + 2, push.end());
  Raw(*self, push);
  for (int step = 0; step < 120; ++step) {
    const std::string value = std::to_string(random.Below(1000));
    const bool head = random.Chance(0.5);
    std::vector<std::size_t> places;  // from that end on
    for (std::size_t i = 0; i < model.size(); ++i) {
      const std::size_t at = head ? i : model.size() - 1 - i;
      if (model[at] == value) places.push_back(at);
    }
    const std::size_t count = random.Below(4);
    const auto at = [&](std::size_t i) { return model.begin() + static_cast<std::ptrdiff_t>(i); };
    if (random.Chance(0.5)) {
      const std::size_t rank = 1 + random.Below(4), most = random.Below(2) * random.Below(8000);
      std::vector<std::size_t> expected;
      for (std::size_t i = rank - 1; i < places.size(); ++i) {
        const std::size_t away = head ? places[i] : model.size() - 1 - places[i];
        const bool enough = count != 0 && expected.size() == count;
        if (!enough && (most == 0 || away < most)) expected.push_back(places[i]);
      }
      ASSERT_EQ(Do(fmt::format("LPOS l {} RANK {}{} COUNT {} MAXLEN {}", value, head ? "" : "-",
                               rank, count, most)),
                fmt::format("[{}]", fmt::join(expected, " ")));
    } else if (random.Chance(0.5)) {
      if (count != 0 && places.size() > count) places.resize(count);
      if (count == 0 && !head) continue;  // 0 has no sign
      std::ranges::sort(places, std::greater());
      for (const std::size_t place : places) model.erase(at(place));
      ASSERT_EQ(Do(fmt::format("LREM l {}{} {}", head ? "" : "-", count, value)),
                std::to_string(places.size()));
    } else {
      const auto pivot = std::ranges::find(model, value);
      const bool there = pivot != model.end();
      if (there) model.insert(pivot + (head ? 0 : 1), "new");
      ASSERT_EQ(Do(fmt::format("LINSERT l {} {} new", head ? "BEFORE" : "AFTER", value)),
                there ? std::to_string(model.size()) : "-1");
    }
  }
  EXPECT_EQ(All("l"), Text(model));
}

}  // namespace
}  // namespace coterie::redis
