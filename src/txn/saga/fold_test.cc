// Claims: however its participants behave and whenever its coordinator dies, a saga ends, and each
// of its effects is there once or was undone, the last one first; what people may say to it.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "txn/saga/testing/simulated_saga.h"

namespace coterie::saga {
namespace {

using testing::Manner;
using testing::Play;

// Six steps, each in each manner, and a death after every write, before and after its calls.
TEST(Saga, EndsWellWheneverItsCoordinatorDies) {
  const Definition definition = testing::DefinitionOf({{}, {0}, {1}, {2}, {3}, {4}});
  std::size_t runs = 0;
  for (unsigned all = 0; all < 4096; ++all) {
    Play play;
    for (unsigned step = 0; step < 6; ++step) {
      play.manners.push_back(static_cast<Manner>(all >> (2 * step) & 3));
    }
    std::size_t writes = 0;
    ASSERT_EQ(testing::Run(definition, play, &writes), "") << all;
    for (play.dies_at = 1; play.dies_at <= writes; ++play.dies_at) {
      for (const bool asked : {false, true}) {
        play.asked = asked;
        ASSERT_EQ(testing::Run(definition, play), "") << all << " dies at " << play.dies_at;
        ++runs;
      }
    }
  }
  EXPECT_GT(runs, 50'000u);
}

// Branches, pivots, many deaths, services that are never heard.
TEST(Saga, EndsWellWhateverItsShape) {
  for (std::uint64_t seed = 1; seed <= 20'000; ++seed) {
    ASSERT_EQ(testing::RunRandom(seed), "") << "seed " << seed;
  }
}

class ByHand : public ::testing::Test {
 protected:
  void Begin(const std::string& steps, const std::string& more = "") {
    auto parsed = ParseDefinition(fmt::format(R"({{"saga":"x","steps":[{}]{}}})", steps, more));
    ASSERT_TRUE(parsed) << Describe(parsed.error());
    definition_ = std::move(*parsed);
    instance_ = Fold::Begin(definition_, "1", "{}", now_ms_);
  }
  Fold Now() { return Fold(definition_, instance_, now_ms_, random_); }
  /// What is asked, as "s0" or "-s0" when it is undone.
  std::string Advance() {
    const std::vector<Order> orders = Now().Advance();
    if (!orders.empty()) orders_ = orders;  // else the earlier ones are still to be answered
    std::string all;
    for (const Order& order : orders) {
      all += (all.empty() ? "" : " ") + std::string(order.attempt.undo ? "-" : "") +
             (order.probe ? "?" : "") + definition_.steps[order.attempt.step].id;
    }
    return all;
  }
  void Say(Answer::What what, std::string output = "null") {
    for (const Order& order : orders_) {
      Now().Take({.attempt = order.attempt, .what = what, .output = output, .trouble = "no"});
    }
  }

  static std::string Http(const std::string& id, const std::string& more) {
    return fmt::format(R"({{"id":"{}","http":{{"url":"http://127.0.0.1:1/"}}{}}})", id, more);
  }
  Definition definition_;
  Instance instance_;
  std::uint64_t now_ms_ = 1'000'000;
  Random random_{1};
  std::vector<Order> orders_;
};

using enum Answer::What;

TEST_F(ByHand, WaitsForTimeAndSignals) {
  Begin(R"({"id":"t","wait":"10s"},{"id":"s","signal":"paid","timeout":"1m"},)" + Http("h", ""));
  EXPECT_EQ(Advance(), "");
  EXPECT_EQ(Now().DueMs(), now_ms_ + 10'000);
  now_ms_ += 9'999;
  EXPECT_EQ(Advance(), "");
  EXPECT_TRUE(Now().Signal("paid", "7"));  // it may come early
  now_ms_ += 1;
  EXPECT_EQ(Advance(), "h");
  EXPECT_EQ(instance_.steps(1).output(), "7");
  EXPECT_TRUE(Now().IsCalling());
  Say(kDone);
  Advance();
  EXPECT_EQ(instance_.state(), Instance::COMPLETED);
  EXPECT_EQ(Now().Signal("paid", "8").error().code, ErrorCode::kSagaState);
}

TEST_F(ByHand, IsUndoneAtItsDeadline) {
  Begin(Http("a", R"(,"compensate":{"http":{"url":"http://127.0.0.1:1/"}})") +
            R"(,{"id":"s","signal":"paid"})",
        R"(,"deadline":"1m")");
  EXPECT_EQ(Advance(), "a");
  Say(kDone);
  EXPECT_EQ(Advance(), "");
  EXPECT_EQ(Now().DueMs(), now_ms_ + 60'000);
  now_ms_ += 60'000;
  EXPECT_EQ(Advance(), "-a");
  Say(kDone);
  Advance();
  EXPECT_EQ(instance_.state(), Instance::COMPENSATED);
}

TEST_F(ByHand, AsksWhetherItHasHappened) {
  Begin(Http("a", R"(,"unknown":"probe","probe":{"http":{"url":"http://127.0.0.1:1/"}})"));
  EXPECT_EQ(Advance(), "a");
  Say(kUnknown);
  now_ms_ += 1000;
  EXPECT_EQ(Advance(), "?a");
  Say(kRefused);  // it has not
  now_ms_ += 1000;
  EXPECT_EQ(Advance(), "a");
  Say(kUnknown);
  now_ms_ += 1000;
  EXPECT_EQ(Advance(), "?a");
  Say(kDone, "5");
  Advance();
  EXPECT_EQ(instance_.state(), Instance::COMPLETED);
  EXPECT_EQ(instance_.steps(0).output(), "5");
}

TEST_F(ByHand, StuckHasAWayOn) {
  Begin(Http("a", R"(,"compensate":{"http":{"url":"http://127.0.0.1:1/"}})") + "," +
        Http("p", R"(,"pivot":true)") + "," + Http("z", ""));
  Advance();
  Say(kDone);
  EXPECT_EQ(Advance(), "p");
  EXPECT_TRUE(Now().Cancel("by hand"));  // too late, if it has happened
  EXPECT_EQ(Advance(), "");
  Say(kDone);
  EXPECT_EQ(Advance(), "z");
  EXPECT_EQ(Now().Cancel("by hand").error().code, ErrorCode::kSagaState);
  Say(kRefused);
  EXPECT_EQ(Advance(), "");
  EXPECT_EQ(instance_.state(), Instance::STUCK);
  EXPECT_TRUE(Now().Retry(""));
  EXPECT_EQ(Advance(), "z");
  Say(kRefused);
  Advance();
  EXPECT_FALSE(Now().Skip("a", ""));
  EXPECT_TRUE(Now().Skip("z", "1"));
  Advance();
  EXPECT_EQ(instance_.state(), Instance::COMPLETED);
}

// Nobody knows whether the pivot has happened: somebody looks, and says that it has not.
TEST_F(ByHand, PivotInDoubt) {
  Begin(Http("a", R"(,"compensate":{"http":{"url":"http://127.0.0.1:1/"}})") + "," +
        Http("p", R"(,"pivot":true)"));
  Advance();
  Say(kDone);
  for (int i = 0; i < 100 && instance_.state() == Instance::RUNNING; ++i) {
    Advance();
    Say(kUnknown);
    orders_.clear();
    now_ms_ += 20'000;
  }
  Advance();
  EXPECT_EQ(instance_.state(), Instance::STUCK);
  EXPECT_TRUE(Now().Cancel("it has not happened"));
  EXPECT_EQ(Advance(), "-a");
  Say(kRefused);
  Advance();
  EXPECT_EQ(instance_.state(), Instance::STUCK);
  EXPECT_TRUE(Now().Skip("a", ""));
  Advance();
  EXPECT_EQ(instance_.state(), Instance::COMPENSATED);
}

}  // namespace
}  // namespace coterie::saga
