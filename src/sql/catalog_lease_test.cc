// What the lease on the catalog's version saves, and what it costs.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "sql/catalog/layout.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

class CatalogLeases : public ::testing::Test {
 protected:
  CatalogLeases() {
    db_.Ask("CREATE TABLE t (id int PRIMARY KEY, n int)");
    db_.Ask("INSERT INTO t VALUES (1, 10), (2, 20)");
    db_.AllowLeases();
  }

  /// One transaction of each kind, and a pause.
  void RunTransactions() {
    for (const char* level : {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}) {
      EXPECT_EQ(db_.Ask(*client_, fmt::format("BEGIN ISOLATION LEVEL {}", level)).error, "");
      EXPECT_EQ(db_.Ask(*client_, "SELECT sum(n) FROM t").error, "");
      EXPECT_EQ(db_.Ask(*client_, "UPDATE t SET n = n + 1 WHERE id = 1").error, "");
      EXPECT_EQ(db_.Ask(*client_, "COMMIT").error, "");
    }
    EXPECT_EQ(db_.Ask(*client_, "SELECT n FROM t WHERE id = 1").error, "");
    EXPECT_EQ(db_.Ask(*client_, "UPDATE t SET n = n + 1 WHERE id = 2").error, "");
    db_.sim().RunFor(50ms);
  }
  std::size_t VersionRequestsOf(int rounds) {
    const std::size_t before = db_.ranges().version_requests;
    for (int n = 0; n < rounds; ++n) RunTransactions();
    return db_.ranges().version_requests - before;
  }

  testing::Bed db_;
  const std::unique_ptr<Session> client_ = db_.ConnectElsewhere();
};

// Claim: 500 transactions in five seconds ask for the catalog's version once a second, and do so
// again soon after a schema change.
TEST_F(CatalogLeases, OneRequestASecond) {
  EXPECT_GE(VersionRequestsOf(1), 5U);
  VersionRequestsOf(3);
  EXPECT_LE(VersionRequestsOf(100), 6U);
  db_.Ask("ALTER TABLE t ADD m int");
  EXPECT_EQ(db_.Line(*client_, "SELECT m FROM t WHERE id = 1"), "NULL");
  VersionRequestsOf(4);
  EXPECT_LE(VersionRequestsOf(100), 6U);
}

// Claim: a reactor that runs few statements takes no lease, which would cost it more.
TEST_F(CatalogLeases, NoneForFewStatements) {
  for (int n = 0; n < 20; ++n) {
    EXPECT_EQ(db_.Line(*client_, "SELECT n FROM t WHERE id = 1"), "10");
    db_.sim().RunFor(1s);
  }
  EXPECT_EQ(db_.ranges().CountOf(VersionKey()), 1U);
}

// Claim: schema changes do not wait for a holder that answers, and for a silent one only once.
TEST_F(CatalogLeases, MigrationsDoNotWait) {
  for (const bool answers : {true, false}) {
    VersionRequestsOf(4);
    ASSERT_GE(db_.ranges().CountOf(VersionKey()), 2U);
    db_.elsewhere_answers = answers;
    const Instant began = db_.database().world().Now();  // of the simulation
    for (int n = 0; n < 100; ++n)
      ASSERT_EQ(db_.Ask(fmt::format("COMMENT ON TABLE t IS '{}'", n)).error, "");
    EXPECT_LT(db_.database().world().Now() - began, answers ? 1s : 3s);
  }
}

// Claim: the first statement of a repeatable read transaction fixes its snapshot, even if it reads
// nothing.
TEST_F(CatalogLeases, SnapshotsAreFixedAsWithoutOne) {
  VersionRequestsOf(4);
  db_.Ask(*client_, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
  db_.Ask("DELETE FROM t");
  db_.Ask("CREATE TABLE unrelated (n int)");
  EXPECT_EQ(db_.Line(*client_, "SELECT count(*) FROM t"), "2");
}

// Claim: a statement whose first read comes after a schema change still reads the rows of its
// snapshot, even without its table lock.
TEST_F(CatalogLeases, ALateFirstReadKeepsItsSnapshot) {
  db_.shares_table_locks = false;
  for (const char* level : {"READ COMMITTED", "REPEATABLE READ"}) {
    db_.Ask("INSERT INTO t VALUES (2, 20) ON CONFLICT DO NOTHING");
    VersionRequestsOf(4);
    db_.Ask(*client_, fmt::format("BEGIN ISOLATION LEVEL {}", level));
    const auto answer =
        db_.Start(*client_, "SELECT pg_sleep(1), (SELECT count(*) FROM t WHERE random() >= 0)");
    db_.Ask("TRUNCATE t; INSERT INTO t VALUES (1, 10)");
    db_.sim().RunFor(2s);
    ASSERT_TRUE(answer->has_value());
    EXPECT_EQ(testing::LineOf(**answer), ",2") << level;
    db_.Ask(*client_, "ROLLBACK");
  }
}

}  // namespace
}  // namespace coterie::sql
