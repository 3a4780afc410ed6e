#include <gtest/gtest.h>

#include <set>
#include <string>

#include "model/redis/types/sample_index.h"
#include "service/redis/testing/range_commands.h"
#include "service/redis/testing/uniformity.h"

namespace coterie::redis {
namespace {

class UniformDraws : public RangeCommandsTest, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override { self = GetParam() ? ConnectToRanges() : Connect(); }
  std::string Ask(const OwnedWords& words) {
    return ReplyText::Of(GetParam() ? AskRanges(*self, words) : Raw(*self, words));
  }
  const std::vector<std::string> names = SkewedNames();
};
INSTANTIATE_TEST_SUITE_P(OnRanges, UniformDraws, testing::Bool());

// Each element has the same chance, however the names are distributed.
TEST_P(UniformDraws, OfElements) {
  for (const std::string& name : names) {
    ASSERT_EQ(Ask({"SADD", "s", name}), "1");
    ASSERT_EQ(Ask({"HSET", "h", name, "v"}), "1");
    ASSERT_EQ(Ask({"ZADD", "z", "1", name}), "1");
  }
  ExpectUniform(names, [&] { return Ask({"SRANDMEMBER", "s"}); });
  ExpectUniform(names, [&] { return Ask({"HRANDFIELD", "h"}); });
  ExpectUniform(names, [&] { return Ask({"ZRANDMEMBER", "z"}); });
  ExpectUniform(names, [&] {
    std::string popped = Ask({"SPOP", "s"});
    EXPECT_EQ(Ask({"SADD", "s", popped.substr(1, popped.size() - 2)}), "1");
    return popped;
  });
}

// So has each key, of whatever type.
TEST_P(UniformDraws, OfKeys) {
  for (std::size_t i = 0; i < names.size(); ++i) Ask({i < 500 ? "SADD" : "SET", names[i], "v"});
  ExpectUniform(names, [&] { return Ask({"RANDOMKEY"}); });
}

// Names that were added or removed after the scan have their fair chance, until a block overflows.
TEST(SampleIndexDraws, FollowChangesAfterTheScan) {
  const std::vector<std::string> names = SkewedNames();
  SampleIndex index;
  for (std::size_t i = 0; i < names.size(); i += i < 1000 ? 2 : 1) index.Append(names[i]);
  std::set<std::string, std::less<>> present(names.begin(), names.end());
  const auto read = [&](std::optional<std::string_view> after, std::size_t max) {
    std::vector<std::string> page;
    for (auto at = after ? present.upper_bound(*after) : present.begin();
         at != present.end() && page.size() < max; ++at)
      page.push_back(*at);
    return page;
  };
  Random random(1);
  ExpectUniform(names, [&] { return '"' + index.Draw(random, read).value_or("") + '"'; });
  present.clear();
  for (const std::string& name : names) present.insert("z" + name);
  EXPECT_EQ(index.Draw(random, read), std::nullopt);
}

}  // namespace
}  // namespace coterie::redis
