// Rights against a naive model: each key is looked for in each grant. Where grants begin and end is
// all that can matter, so a range is allowed if it is at its first key and at each of those in it.

#include "access/rights.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "access/mutants.h"
#include "base/random.h"

namespace coterie::access {
namespace {

constexpr const char* kKeyspaces[] = {"main", "cart", "*"};
constexpr Access kAll[] = {kRead, kWrite, kAdmin};

struct Model {
  std::vector<Grant> grants;

  bool Key(Access access, const std::string& keyspace, const std::string& key) const {
    return std::ranges::any_of(grants, [&](const Grant& grant) {
      return (grant.access & access) != 0 &&
             (grant.keyspace == "*" || grant.keyspace == keyspace) && key >= grant.keys.begin &&
             (grant.keys.end.empty() || key < grant.keys.end);
    });
  }
  bool Covers(Access access, const std::string& keyspace, const Range& range) const {
    std::vector<std::string> points = {range.begin};
    for (const Grant& grant : grants) {
      for (const std::string& point : {grant.keys.begin, grant.keys.end}) {
        if (point > range.begin && (range.end.empty() || point < range.end))
          points.push_back(point);
      }
    }
    return std::ranges::all_of(
        points, [&](const std::string& point) { return Key(access, keyspace, point); });
  }
};

std::string SomeKey(Random& random) {
  std::string key;
  for (std::uint64_t size = random.Below(4); size > 0; --size) {
    key += "\0ab\xff"[random.Below(4)];
  }
  return key;
}

Range SomeRange(Random& random) {
  switch (random.Below(4)) {
    case 0:
      return OneKey(SomeKey(random));
    case 1:
      return Prefix(SomeKey(random));
    default:
      return {SomeKey(random), SomeKey(random)};
  }
}

/// "", or a question that the two answer differently.
std::string Difference(std::uint64_t seed) {
  Random random(seed);
  Users users;
  User user;
  Model model;
  for (const char* name : {"r0", "r1", "r2"}) users.roles[name];
  user.roles = {"r0", "r1", "gone"};
  for (std::uint64_t count = random.Below(8); count > 0; --count) {
    const Grant grant{kKeyspaces[random.Below(3)], SomeRange(random),
                      static_cast<std::uint8_t>(random.Below(8))};
    const std::uint64_t holder = random.Below(4);  // the last role is not its own
    (holder == 3 ? user.grants : users.roles["r" + std::to_string(holder)].grants).push_back(grant);
    if (holder != 2) model.grants.push_back(grant);
  }
  const Rights rights(users, user);
  for (int i = 0; i < 40; ++i) {
    const Access access = kAll[random.Below(3)];
    const std::string keyspace = i % 4 == 0 ? "other" : kKeyspaces[random.Below(2)];
    const Range range = SomeRange(random);
    // No key is empty: who may touch those from the first on may ask for "", too.
    const Range asked{range.begin.empty() ? std::string(1, '\0') : range.begin, range.end};
    const bool by_key = rights.AllowsKey(access, keyspace, asked.begin);
    if (by_key != model.Key(access, keyspace, asked.begin)) return ToText(OneKey(asked.begin));
    if (asked.empty()) continue;
    const bool by_range = rights.AllowsRange(access, keyspace, asked.begin, asked.end);
    if (by_range != model.Covers(access, keyspace, asked)) return ToText(asked);
  }
  return "";
}

class RightsTest : public testing::Test {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
  static bool Notices(Mutant mutant) {
    active_mutant = mutant;
    for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
      if (!Difference(seed).empty()) return true;
    }
    return false;
  }
};

TEST_F(RightsTest, AreThoseOfANaiveModel) {
  for (std::uint64_t seed = 1; seed <= 20'000; ++seed) {
    ASSERT_EQ(Difference(seed), "") << "seed " << seed;
  }
}

TEST_F(RightsTest, MistakesAreNoticed) {
  EXPECT_TRUE(Notices(Mutant::kIgnoreEnd));
  EXPECT_TRUE(Notices(Mutant::kNoUnion));
  EXPECT_TRUE(Notices(Mutant::kOneKeyspace));
  EXPECT_TRUE(Notices(Mutant::kInsideOnly));
}

TEST_F(RightsTest, Root) {
  Users users;
  User user;
  EXPECT_FALSE(Rights(users, user).administers());
  user.roles = {"root"};  // with or without a role of that name
  const Rights rights(users, user);
  EXPECT_TRUE(rights.root() && rights.administers());
  EXPECT_TRUE(rights.AllowsRange(kWrite, "main", "a", ""));
  user.roles = {};
  user.grants = {{"*", AllKeys(), kAdmin}};
  EXPECT_TRUE(Rights(users, user).administers());
  EXPECT_FALSE(Rights(users, user).AllowsKey(kRead, "main", "a"));
}

}  // namespace
}  // namespace coterie::access
