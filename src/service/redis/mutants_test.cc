// Claim: the properties of this room notice each of these mistakes.

#include "model/redis/commands/mutants.h"

#include <gtest/gtest.h>

#include "service/redis/testing/batches.h"
#include "service/redis/testing/blocked.h"
#include "service/redis/testing/groups.h"

namespace coterie::redis {
namespace {

using ordered::active_mutant;
using ordered::Mutant;

class OrderedMutants : public OrderedBatches {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_F(OrderedMutants, NoneIsQuiet) { EXPECT_EQ(RunRaft(1, 100), ""); }

TEST_F(OrderedMutants, WatchTheStore) {
  active_mutant = Mutant::kWatchTheStore;
  EXPECT_NE(RunRaft(1, 100), "") << "survives";
}

TEST_F(OrderedMutants, ScanUnguarded) {
  active_mutant = Mutant::kScanUnguarded;
  auto other = Connect();
  Expect("MULTI -> OK\n DBSIZE -> QUEUED\n SET mine 1 -> QUEUED");
  node.hold_proposals = true;
  Begin(*other, {"SET", "new", "1"});
  world.executor().Settle();
  Begin(*self, {"EXEC"});
  world.executor().Settle();
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(ReplyText::Of(self->reply.value_or("")), "[0 OK]") << "survives";
}

TEST_F(OrderedMutants, HalfScripts) {
  Do("CONFIG SET script-cpu-limit 20");
  active_mutant = Mutant::kHalfScripts;
  Do("EVAL 'redis.call(\"SET\", \"a\", 1) while true do end' 0");
  EXPECT_NE(Do("GET a"), "(nil)") << "survives";
}

// What a script has read is guarded as for any command: two that add to the same number.
TEST_F(OrderedMutants, GuardNothing) {
  active_mutant = Mutant::kGuardNothing;
  constexpr const char* kAdd =
      "return redis.call('SET', KEYS[1], 1 + (redis.call('GET', KEYS[1]) or 0))";
  auto other = Connect();
  node.hold_proposals = true;
  Begin(*self, {"EVAL", kAdd, "1", "n"});
  BeginOn(elsewhere, *other,
          {"EVAL", "return redis.call('SET', 'n', 1 + (redis.call('GET', 'n') or 0))", "0"});
  world.executor().Settle();
  node.Release();
  world.executor().Settle();
  EXPECT_NE(Do("GET n"), "\"2\"") << "survives";
}

TEST_F(OrderedMutants, StaleFunction) {
  const auto library = [](const std::string& answer) {
    return "#!lua name=lib\nredis.register_function('f', function(k) return redis.call('SET', "
           "k[1], '" +
           answer + "') end)";
  };
  active_mutant = Mutant::kStaleFunction;
  Raw(*self, {"FUNCTION", "LOAD", library("old")});
  auto other = Connect();
  node.hold_proposals = true;
  BeginOn(elsewhere, *other, {"FUNCTION", "LOAD", "REPLACE", library("new")});
  world.executor().Settle();
  Begin(*self, {"FCALL", "f", "1", "k"});
  world.executor().Settle();
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(Do("GET k"), "\"old\"") << "survives";
}

TEST_F(OrderedMutants, FollowFromNow) {
  active_mutant = Mutant::kFollowFromNow;
  std::vector<std::string> heard;
  runtime::Scope scope;
  scope.Spawn(commands.Follow(self->context, [&](const ordered::Changes& changes) {
    for (const auto& one : changes.keys) heard.push_back(one.key);
    if (heard.size() == 1) PutAsEtcd("between", "1");
  }));
  world.executor().Settle();
  Do("SET first 1");
  EXPECT_EQ(heard, std::vector<std::string>{"first"}) << "survives";
}

TEST_F(OrderedMutants, BelieveTheLost) {
  active_mutant = Mutant::kBelieveTheLost;
  EXPECT_NE(RunOvertaken(1, 100), "") << "survives";
}

TEST_F(OrderedMutants, PipelineApart) {
  active_mutant = Mutant::kPipelineApart;
  EXPECT_NE(RunPipelines("main", 1, 60), "") << "survives";
}

class GroupMutants : public GroupsTest {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_F(GroupMutants, GroupUnguarded) {
  active_mutant = Mutant::kGroupUnguarded;
  EXPECT_EQ(GivenTo(), 2) << "survives";
}

// Claim of ranks_test.cc: a rank is that of the set as it is.
TEST_F(GroupMutants, StaleCounts) {
  active_mutant = Mutant::kStaleCounts;
  OwnedWords add = {"ZADD", "z"};
  for (int i = 1000; i < 5000; ++i) {
    add.push_back(std::to_string(i));
    add.push_back("m" + std::to_string(i));
  }
  Raw(*self, add);
  EXPECT_EQ(Do("ZRANK z m3000"), "2000");
  Do("ZADD z 1 first");
  EXPECT_NE(Do("ZRANK z m3000"), "2001") << "survives";
}

// Claim of lists_test.cc: an element is found where it is.
TEST_F(GroupMutants, StaleSearches) {
  active_mutant = Mutant::kStaleCounts;
  OwnedWords push = {"RPUSH", "l"};
  for (int i = 0; i < 4000; ++i) push.push_back(std::to_string(i));
  Raw(*self, push);
  EXPECT_EQ(Do("LPOS l 3000"), "3000");
  Do("LPUSH l first");
  EXPECT_NE(Do("LPOS l 3000"), "3001") << "survives";
}

class BlockedMutants : public BlockedTest {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_F(BlockedMutants, KeepTurn) {
  active_mutant = Mutant::kKeepTurn;
  EXPECT_EQ(ReplyOfTheNext(), "(none)") << "survives";
}

}  // namespace
}  // namespace coterie::redis
