// Partitions: pruning against a plain table, costs with many partitions, and concurrent writers.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "base/feature.h"
#include "sql/mutants.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;

/// The same rows in `plain` and in tables that are partitioned in several ways.
void FillPartitionedTwins(Bed& db) {
  for (const std::string_view text : {
           "CREATE TABLE plain (a int, b int)",
           ("INSERT INTO plain SELECT nullif(a, 8), nullif(b, 8) "
            "FROM generate_series(0, 8) a, generate_series(0, 8) b"),
           "CREATE TABLE ranges (a int, b int) PARTITION BY RANGE (a, b)",
           "CREATE TABLE r1 PARTITION OF ranges FOR VALUES FROM (MINVALUE, MINVALUE) TO (2, 3)",
           "CREATE TABLE r2 PARTITION OF ranges FOR VALUES FROM (2, 3) TO (4, MAXVALUE)",
           "CREATE TABLE r3 PARTITION OF ranges FOR VALUES FROM (6, 1) TO (6, 5)",
           "CREATE TABLE r4 PARTITION OF ranges DEFAULT",
           "CREATE TABLE lists (a int, b int) PARTITION BY LIST (a)",
           "CREATE TABLE l1 PARTITION OF lists FOR VALUES IN (0, 5, NULL)",
           "CREATE TABLE l2 (b int, a int) PARTITION BY HASH (b)",
           "CREATE TABLE l21 PARTITION OF l2 FOR VALUES WITH (MODULUS 2, REMAINDER 0)",
           "CREATE TABLE l22 PARTITION OF l2 FOR VALUES WITH (MODULUS 4, REMAINDER 1)",
           "CREATE TABLE l23 PARTITION OF l2 FOR VALUES WITH (MODULUS 4, REMAINDER 3)",
           "ALTER TABLE lists ATTACH PARTITION l2 FOR VALUES IN (1, 2)",
           "CREATE TABLE l3 PARTITION OF lists DEFAULT PARTITION BY RANGE ((b + 1))",
           "CREATE TABLE l31 PARTITION OF l3 FOR VALUES FROM (2) TO (5)",
           "CREATE TABLE l32 PARTITION OF l3 DEFAULT",
           "CREATE INDEX ON lists (b)",
           "INSERT INTO ranges TABLE plain",
           "INSERT INTO lists TABLE plain",
       }) {
    ASSERT_EQ(db.Line(text), "") << text;
  }
}

std::string DrawKeyCondition(std::mt19937& random, int depth) {
  const auto one_of = [&](const std::vector<std::string>& all) {
    return all[random() % all.size()];
  };
  if (depth > 0 && random() % 3 != 0) {
    const std::string left = DrawKeyCondition(random, depth - 1);
    const std::string right = DrawKeyCondition(random, depth - 1);
    return fmt::format("{}({} {} {})", one_of({"", "", "NOT "}), left, one_of({"AND", "OR"}),
                       right);
  }
  const std::string subject = one_of({"a", "a", "b", "b + 1"});
  const std::string number = std::to_string(random() % 8);
  // A subquery has its value only when the statement runs.
  const std::string value = one_of({number, number + "::bigint", "(SELECT " + number + ")"});
  const std::string sign = one_of({"=", "=", "<", "<=", ">", ">=", "<>", "IS NOT DISTINCT FROM"});
  const std::string comparison = fmt::format("{} {} {}", subject, sign, value);
  return one_of({comparison, comparison, comparison, subject + " IS NULL",
                 fmt::format("{} IN ({}, 3, NULL)", subject, value)});
}

/// The first condition for which a partitioned table has other rows than the plain one; "": none.
std::string FirstWronglyPruned(int conditions) {
  Bed db;
  FillPartitionedTwins(db);
  std::mt19937 random(1);
  for (int i = 0; i < conditions; ++i) {
    const std::string condition = DrawKeyCondition(random, i % 3);
    const auto rows = [&](std::string_view table) {
      return db.Line(fmt::format("SELECT a, b FROM {} WHERE {} ORDER BY b, a", table, condition));
    };
    const std::string expected = rows("plain");
    if (rows("ranges") != expected || rows("lists") != expected) return condition;
  }
  return "";
}

// Claim: pruning never loses a row, and the comparison would notice if it did.
TEST(Partitions, GiveTheRowsOfAPlainTable) {
  EXPECT_EQ(FirstWronglyPruned(300), "");
  active_mutant = Mutant::kPrunesDefault;
  EXPECT_NE(FirstWronglyPruned(300), "");
  active_mutant = Mutant::kNone;
}

// Claim: a statement about one of many partitions asks the shards no more than one about a table.
TEST(Partitions, AreReadOnlyWhereTheKeyCanBe) {
  Bed db;
  db.Ask("CREATE TABLE plain (id int PRIMARY KEY, n int)");
  db.Ask("CREATE TABLE many (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)");
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(db.Line(fmt::format("CREATE TABLE p{} PARTITION OF many FOR VALUES FROM ({}) TO ({})",
                                  i, 2 * i, (2 * i) + 2)),
              "");
  }
  db.Ask("INSERT INTO plain SELECT i, -i FROM generate_series(0, 399) i");
  ASSERT_EQ(db.Line("INSERT INTO many TABLE plain"), "");
  for (const std::string_view rest :
       {"WHERE id = 77", "WHERE id = (SELECT 301)", "WHERE id >= (SELECT 398) ORDER BY id",
        "ORDER BY id DESC LIMIT 1"}) {
    const auto run = [&](std::string_view table) {
      const std::string text = fmt::format("SELECT n FROM {} {}", table, rest);
      db.Ask(text);  // loads the statistics
      const std::size_t before = db.ranges().scans;
      std::string rows = db.Line(text);
      return std::pair(std::move(rows), db.ranges().scans - before);
    };
    const auto [rows, requests] = run("many");
    const auto [plain_rows, plain_requests] = run("plain");
    EXPECT_EQ(rows, plain_rows) << rest;
    EXPECT_LE(requests, plain_requests + 1) << rest;
  }
  EXPECT_EQ(db.Line("SELECT count(*), sum(n) FROM many"), "400,-79800");
}

class ConcurrentPartitions : public ::testing::Test {
 protected:
  ConcurrentPartitions() : other_(db_.ConnectElsewhere()) {
    db_.Ask("CREATE TABLE t (k int, n int) PARTITION BY LIST (k)");
    db_.Ask("CREATE TABLE one PARTITION OF t FOR VALUES IN (1)");
    db_.Ask("CREATE TABLE rest PARTITION OF t DEFAULT");
  }

  Bed db_;
  const std::unique_ptr<Session> other_;
};

// Claim: a row that went to the default partition is not committed once it belongs to a new one.
TEST_F(ConcurrentPartitions, KeepRowsOutOfTheWrongOne) {
  db_.shares_table_locks = false;
  ASSERT_EQ(db_.Line("BEGIN; INSERT INTO t VALUES (2, 0)"), "");
  ASSERT_EQ(db_.Line(*other_, "CREATE TABLE two PARTITION OF t FOR VALUES IN (2)"), "");
  EXPECT_EQ(db_.Ask("COMMIT").state, "40001");
  EXPECT_EQ(db_.Line("INSERT INTO t VALUES (2, 0) RETURNING tableoid::regclass"), "two");
}

// Claim: a new partition does not disturb the writers of the others.
TEST_F(ConcurrentPartitions, AreAddedBesideWriters) {
  ASSERT_EQ(db_.Line("BEGIN; INSERT INTO t VALUES (1, 0)"), "");
  ASSERT_EQ(
      db_.Line(*other_,
               "CREATE TABLE two (LIKE t); ALTER TABLE t ATTACH PARTITION two FOR VALUES IN (2)"),
      "");
  EXPECT_EQ(db_.Line("COMMIT"), "");
  EXPECT_EQ(db_.Line(*other_, "TABLE t"), "1,0");
}

// Claim: a row is not committed to a table that has been detached meanwhile.
TEST_F(ConcurrentPartitions, AreNotWrittenAfterDetach) {
  db_.shares_table_locks = false;
  ASSERT_EQ(db_.Line("BEGIN; INSERT INTO t VALUES (1, 0)"), "");
  ASSERT_EQ(db_.Line(*other_, "ALTER TABLE t DETACH PARTITION one"), "");
  EXPECT_EQ(db_.Ask("COMMIT").state, "40001");
}

// Claim: an UPDATE that has waited for a row reads it again in the columns of its partition.
TEST_F(ConcurrentPartitions, FollowAConcurrentUpdate) {
  ASSERT_EQ(db_.Line("CREATE TABLE turned (n int, k int); INSERT INTO turned VALUES (10, 3)"), "");
  ASSERT_EQ(db_.Line("ALTER TABLE t ATTACH PARTITION turned FOR VALUES IN (3)"), "");
  ASSERT_EQ(db_.Line("BEGIN; UPDATE t SET n = 11 WHERE k = 3"), "");
  ASSERT_EQ(db_.Line(*other_, "BEGIN"), "");
  const auto waiting = db_.Start(*other_, "UPDATE t SET n = n + 100 WHERE n >= 10 RETURNING k, n");
  db_.sim().RunFor(100ms);
  ASSERT_FALSE(waiting->has_value());
  ASSERT_EQ(db_.Line("COMMIT"), "");
  db_.sim().RunFor(100ms);
  ASSERT_TRUE(waiting->has_value());
  EXPECT_EQ(testing::LineOf(**waiting), "3,111");
}

}  // namespace
}  // namespace coterie::sql
