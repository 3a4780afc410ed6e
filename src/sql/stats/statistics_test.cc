// How nodes agree on a table's refresh, and what a refresher's steps do.
#include <gtest/gtest.h>

#include <memory>

#include "sql/catalog/layout.h"
#include "sql/estimate/estimator.h"
#include "sql/mutants.h"
#include "sql/state/session_state.h"
#include "sql/state/statistics/refresher.h"
#include "sql/stats/refresh_policy.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

constexpr std::int64_t kOneSecondNs = 1'000'000'000;

class StatisticsRefresh : public ::testing::Test {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }

  /// A table of 1,000 rows that was analyzed at second 100.
  static StatisticsRecord Analyzed() {
    return {.sampled_ns = 100 * kOneSecondNs,
            .rows = 1000,
            .statistics = std::make_shared<TableStatistics>()};
  }
  /// Of two nodes that try at the same moment.
  int CountClaims(StatisticsRecord* record, std::int64_t second) const {
    int claims = 0;
    for (int attempt = 0; attempt < 2; ++attempt)
      claims += ClaimRefresh(table_, second * kOneSecondNs, record) ? 1 : 0;
    return claims;
  }

  const Table table_{catalog::Relation()};
};

// Claim: the changes of several nodes add up, and one node at a time analyzes the table.
TEST_F(StatisticsRefresh, OneNodeClaimsItAfterATenthHasChanged) {
  StatisticsRecord record = Analyzed();
  const RowChanges some{.changed = 80, .last_ns = 101 * kOneSecondNs};
  AddChanges(some, &record);
  EXPECT_EQ(CountClaims(&record, 200), 0);
  AddChanges(some, &record);
  EXPECT_EQ(CountClaims(&record, 102), 0) << "too soon after the last one";
  EXPECT_EQ(CountClaims(&record, 200), 1);
  EXPECT_EQ(CountClaims(&record, 300), 1) << "the first node has failed";
  active_mutant = Mutant::kIgnoresClaim;
  EXPECT_NE(CountClaims(&record, 400), 1);
}

// Claim: rows that a sample has seen are not added again, and rows that came meanwhile are not
// lost.
TEST_F(StatisticsRefresh, CountsRowsOnce) {
  StatisticsRecord record = Analyzed();
  const RowChanges seen{.changed = 500, .added = 500, .last_ns = 101 * kOneSecondNs};
  AddChanges(seen, &record);
  AddChanges({.changed = 70, .added = 70, .last_ns = 103 * kOneSecondNs}, &record);
  ApplyAnalysis({.began_ns = 102 * kOneSecondNs, .rows = 1500, .seen = seen}, &record);
  AddChanges(seen, &record);
  EXPECT_EQ(record.EstimatedRows(), 1570);
  active_mutant = Mutant::kChangesCountTwice;
  AddChanges(seen, &record);
  EXPECT_NE(record.EstimatedRows(), 1570);
}

// Claim: steps analyze a loaded table and then leave the database alone, but wait during a restore.
// The record goes with its table.
TEST_F(StatisticsRefresh, StepsEndWhenNothingIsDue) {
  testing::Bed db;
  Database& database = db.database();
  database.host.stores_statistics = true;
  database.host.being_restored = [] { return true; };
  const auto step = [&] { return db.sim().BlockOn(database.refresher().Step()); };
  const std::string records = StatisticsKey(0).substr(0, 2);
  db.Ask("CREATE TABLE t AS SELECT generate_series(1, 300) n");
  EXPECT_EQ(step(), StatisticsRefresher::Next::kLater);
  EXPECT_EQ(db.ranges().CountOf(records), 0U);
  database.host.being_restored = [] { return false; };
  EXPECT_EQ(step(), StatisticsRefresher::Next::kNow);
  EXPECT_EQ(db.Line("SELECT n_distinct FROM pg_stats WHERE tablename = 't'"), "-1");
  EXPECT_EQ(db.ranges().CountOf(records), 1U);
  const std::size_t scans = db.ranges().scans;
  EXPECT_EQ(step(), StatisticsRefresher::Next::kIdle);
  EXPECT_EQ(db.ranges().scans, scans);
  db.Ask("DROP TABLE t");
  db.sim().RunFor(1s);
  EXPECT_EQ(db.ranges().CountOf(records), 0U);
}

// Claim: a plan that rests on the value of a condition is not used where it has another.
TEST_F(StatisticsRefresh, DecidedConditionsAreCheckedAgain) {
  testing::Bed db;
  SessionState session(db.database(), {.user = "postgres", .database = "", .client_address = ""});
  session.catalog = db.database().catalog();
  const ExprPtr is_null = Expr::Make(Expr::Kind::kIsNull, type_oid::kBool,
                                     {Expr::Make(Expr::Kind::kParameter, type_oid::kInt4)});
  const Row null(1);
  Estimator estimator(session, &null);
  EXPECT_TRUE(estimator.Decide(is_null).value_or(Datum(false)).boolean());
  const Assumptions assumptions = estimator.TakeAssumptions();
  const auto holds = [&](const Row& parameters) {
    ConstantEvaluator evaluator(session, &parameters);
    return assumptions.HoldForValues(evaluator);
  };
  const Row two(1, Datum(std::int64_t{2}));
  EXPECT_TRUE(holds(null));
  EXPECT_FALSE(holds(two));
  active_mutant = Mutant::kDecidedForEver;
  EXPECT_TRUE(holds(two));
}

}  // namespace
}  // namespace coterie::sql
