// What a statement does with a row that another transaction has changed or moved. The expected
// values are those of PostgreSQL 15.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "sql/mutants.h"
#include "sql/scoped_assign.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

constexpr std::string_view kRecheckTables =
    "CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1), (2);"
    "CREATE TABLE t (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE, n int);"
    "INSERT INTO t VALUES (1, 1, 10), (2, 2, 20)";
constexpr std::string_view kExchangeKeys =
    "UPDATE t SET id = 9 WHERE id = 1; UPDATE t SET id = 1 WHERE id = 2; UPDATE t SET id = 2 WHERE "
    "id = 9";

struct RecheckRace {
  std::string_view change;  ///< commits while the statement waits
  std::string_view statement;
  std::string_view tables = kRecheckTables;
  Mutant mutant = Mutant::kNone;
};

/// The statement's rows, tag or SQLSTATE, and the rows of `t` afterwards.
std::string PlayRace(const RecheckRace& race) {
  const ScopedAssign planted(active_mutant, race.mutant);
  testing::Bed db;
  const auto waiter = db.ConnectElsewhere();
  EXPECT_EQ(db.Ask(race.tables).error, "");
  EXPECT_EQ(db.Ask(fmt::format("BEGIN; {}", race.change)).error, "");
  const auto pending = db.Start(*waiter, fmt::format("BEGIN; {}", race.statement));
  db.sim().RunFor(50ms);
  EXPECT_FALSE(pending->has_value()) << race.statement;
  EXPECT_EQ(db.Ask("COMMIT").tag, "COMMIT");
  db.sim().RunFor(2s);
  EXPECT_EQ(db.Ask(*waiter, "COMMIT").error, "");
  const testing::Seen& seen = pending->value();
  return fmt::format("{} / {}",
                     !seen.state.empty() ? seen.state
                     : seen.rows.empty() ? seen.tag
                                         : LineOf(seen),
                     db.Line("SELECT * FROM t ORDER BY id"));
}

TEST(Recheck, EvaluatesAViewAgain) {
  const std::string tables = fmt::format(
      "{}; CREATE VIEW v AS SELECT t.id, n * 2 AS twice FROM t JOIN p ON p.id = t.p WHERE n < 25",
      kRecheckTables);
  for (const std::string_view query :
       {"SELECT * FROM v ORDER BY id FOR UPDATE",
        "SELECT * FROM (SELECT * FROM v ORDER BY id) s FOR SHARE OF s"}) {
    EXPECT_EQ(PlayRace({"UPDATE t SET n = n + 5", query, tables}), "1,30 / 1,1,15;2,2,25");
  }
  EXPECT_EQ(
      PlayRace({"UPDATE t SET n = 30 - n", "SELECT id FROM v WHERE twice = 20 FOR UPDATE", tables}),
      "SELECT 0 / 1,1,20;2,2,10");
}

TEST(Recheck, AQueryOfAViewLocksOnlyItsResult) {
  testing::Bed db;
  const auto other = db.ConnectElsewhere();
  ASSERT_EQ(db.Ask(kRecheckTables).error, "");
  ASSERT_EQ(db.Ask("CREATE VIEW v AS SELECT id, -n AS rank FROM t").error, "");
  constexpr std::string_view kNext =
      "SELECT id FROM v ORDER BY rank LIMIT 1 FOR UPDATE SKIP LOCKED";
  db.Ask("BEGIN");
  EXPECT_EQ(db.Line(kNext), "2");
  EXPECT_EQ(db.Line(*other, kNext), "1");
  EXPECT_EQ(db.Ask(*other, "SELECT FROM t WHERE id = 2 FOR KEY SHARE NOWAIT").state, "55P03");
}

TEST(Recheck, FollowsARowToItsNewKey) {
  RecheckRace race{"UPDATE t SET id = id + 2; UPDATE t SET id = id + 2",
                   "UPDATE t SET n = n + 1 WHERE p = 1"};
  EXPECT_EQ(PlayRace(race), "UPDATE 1 / 5,1,11;6,2,20");
  EXPECT_EQ(PlayRace({race.change, "DELETE FROM t WHERE id < 6"}), "DELETE 1 / 6,2,20");
  EXPECT_EQ(PlayRace({race.change, "SELECT id FROM t FOR KEY SHARE"}), "5;6 / 5,1,10;6,2,20");
  EXPECT_EQ(
      PlayRace({race.change,
                "MERGE INTO t USING p ON p.id = t.p WHEN MATCHED AND t.id = 5 THEN DELETE "
                "WHEN MATCHED THEN UPDATE SET n = 0 WHEN NOT MATCHED THEN INSERT VALUES (p.id)"}),
      "MERGE 2 / 6,2,0");
  race.mutant = Mutant::kLosesMovedRows;
  EXPECT_EQ(PlayRace(race), "UPDATE 0 / 5,1,10;6,2,20");
}

TEST(Recheck, TakesNoOtherRowForIt) {
  RecheckRace race{kExchangeKeys, "UPDATE t SET n = n + 1 WHERE p = 1"};
  EXPECT_EQ(PlayRace(race), "UPDATE 1 / 1,2,20;2,1,11");
  EXPECT_EQ(PlayRace({kExchangeKeys, "DELETE FROM t WHERE id = 1"}), "DELETE 0 / 1,2,20;2,1,10");
  EXPECT_EQ(PlayRace({"DELETE FROM t; INSERT INTO t VALUES (1, 1, 10)", race.statement}),
            "UPDATE 0 / 1,1,10");
  race.mutant = Mutant::kLocksKeysNotRows;
  EXPECT_EQ(PlayRace(race), "UPDATE 0 / 1,2,20;2,1,10");
}

TEST(Recheck, FailsAfterAMoveToAnotherPartition) {
  constexpr std::string_view kTables =
      "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id);"
      "CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); CREATE TABLE t2 PARTITION OF t DEFAULT;"
      "INSERT INTO t VALUES (1); CREATE TABLE c (t int REFERENCES t)";
  for (const std::string_view statement :
       {"UPDATE t SET id = 3", "DELETE FROM t1 WHERE id = 1", "SELECT FROM t FOR KEY SHARE",
        "INSERT INTO c VALUES (1)",
        "MERGE INTO t USING (SELECT) s ON true WHEN MATCHED THEN DELETE"}) {
    EXPECT_EQ(PlayRace({"UPDATE t SET id = 2", statement, kTables}), "40001 / 2") << statement;
  }
}

TEST(Recheck, EvaluatesJoinsAgain) {
  RecheckRace race{
      "UPDATE t SET p = 2, n = n + 1",
      "SELECT t.p, p.id FROM t LEFT JOIN p ON p.id = t.p ORDER BY t.id FOR UPDATE OF t"};
  const std::string table = " / 1,2,11;2,2,21";
  EXPECT_EQ(PlayRace(race), "2,NULL;2,2" + table);
  EXPECT_EQ(
      PlayRace({race.change, "SELECT b.n FROM t a JOIN t b USING (n) ORDER BY a.id FOR UPDATE"}),
      "11;21" + table);
  EXPECT_EQ(PlayRace({race.change, "SELECT d FROM t, LATERAL (SELECT 2 * n AS d) s FOR UPDATE"}),
            "22;42" + table);
  EXPECT_EQ(PlayRace({race.change,
                      "SELECT n, (SELECT n FROM t WHERE id = 1) FROM t WHERE id = 1 FOR UPDATE"}),
            "11,10" + table);
  race.mutant = Mutant::kKeepsOuterJoins;
  EXPECT_EQ(PlayRace(race), "2,1;2,2" + table);
}

TEST(Recheck, LeavesNoOrphans) {
  RecheckRace race{.change = "UPDATE t SET id = id + 2", .statement = "DELETE FROM p WHERE id = 1"};
  EXPECT_EQ(PlayRace(race), "DELETE 1 / 4,2,20");
  race.statement = "UPDATE p SET id = 7 WHERE id = 1";
  EXPECT_EQ(PlayRace(race), "23503 / 3,1,10;4,2,20");
  race.statement = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; DELETE FROM p";
  EXPECT_EQ(PlayRace(race), "40001 / 3,1,10;4,2,20");
  race.change = kExchangeKeys;
  race.statement = "DELETE FROM p WHERE id = 1";
  EXPECT_EQ(PlayRace(race), "DELETE 1 / 1,2,20");
}

TEST(Recheck, ForeignKeysReadTheLatestState) {
  testing::Bed db;
  const auto old = db.ConnectElsewhere();
  db.Ask(kRecheckTables);
  db.Ask(*old, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM p");
  db.Ask("DELETE FROM t WHERE id = 1; DELETE FROM p WHERE id = 2");
  EXPECT_EQ(db.Ask(*old, "UPDATE p SET id = 7 WHERE id = 1").tag, "UPDATE 1");
  EXPECT_EQ(db.Ask(*old, "INSERT INTO t VALUES (3, 2, 0)").state, "40001");
}

TEST(Recheck, ForeignKeysReadAnUncommittedIndex) {
  testing::Bed db;
  db.Ask(kRecheckTables);
  ASSERT_EQ(db.Ask("BEGIN ISOLATION LEVEL REPEATABLE READ; CREATE INDEX ON t (p)").error, "");
  EXPECT_EQ(db.Ask("UPDATE p SET id = 7 WHERE id = 1").state, "23503");
}

TEST(Recheck, CurrentOfFollowsItsRow) {
  testing::Bed db;
  db.Ask(kRecheckTables);
  db.Ask("BEGIN; DECLARE c CURSOR FOR SELECT * FROM t; FETCH c");
  const std::string_view move = "UPDATE t SET id = id + 10 WHERE CURRENT OF c RETURNING id, n";
  db.Ask(kExchangeKeys);
  EXPECT_EQ(db.Line(move), "12,10");
  db.Ask("SAVEPOINT s");
  EXPECT_EQ(db.Line(move), "22,10");
  db.Ask("ROLLBACK TO s");
  EXPECT_EQ(db.Line(move), "22,10");
  db.Ask("FETCH c");
  EXPECT_EQ(db.Line(move), "11,20");
  db.Ask("DELETE FROM t; INSERT INTO t VALUES (11, 1, 0)");
  EXPECT_EQ(db.Ask(move).tag, "UPDATE 0");
}

}  // namespace
}  // namespace coterie::sql
