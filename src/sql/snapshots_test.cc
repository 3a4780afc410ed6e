// Snapshots of statements, savepoints in new tables, and DDL after writes, beside other sessions.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "sql/testing/bed.h"
#include "sql/testing/snapshot_stories.h"

namespace coterie::sql {
namespace {

using testing::Bed;

// Claim: each of the stories ends as it is told.
TEST(Snapshots, StoriesHold) {
  for (const testing::SnapshotStory& story : testing::SnapshotStories())
    EXPECT_EQ(testing::PlaySnapshotStory(story), "") << story.name;
}

// Claim: before format version 11, a WITH query that changes a table cannot name it again.
TEST(Snapshots, WritingWithWaitsForTheFormatVersion) {
  Bed db;
  db.Ask("CREATE TABLE t AS SELECT 1 AS n");
  const std::string_view text = "WITH u AS (UPDATE t SET n = 2) SELECT n FROM t";
  db.database().host.has_feature = [](Feature feature) { return HasFeature(10, feature); };
  EXPECT_EQ(db.Ask(text).state, "0A000");
  db.database().host.has_feature = [](Feature) { return true; };
  EXPECT_EQ(db.Line(text), "1");
}

// Claim: a subtransaction makes no request of its own.
TEST(Snapshots, SubtransactionsAreLocal) {
  Bed db;
  db.Ask("CREATE TABLE t (n int)");
  db.Ask("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t");
  const std::size_t before = db.ranges().scans + db.ranges().locks;
  EXPECT_EQ(db.Ask("DO $$ BEGIN FOR i IN 1..900 LOOP BEGIN INSERT INTO t VALUES (i); "
                   "PERFORM 1 / (i % 3); EXCEPTION WHEN division_by_zero THEN END; END LOOP; END $$")
                .error,
            "");
  EXPECT_EQ(db.ranges().scans + db.ranges().locks, before);
  EXPECT_EQ(db.Line("SELECT count(*) FROM t"), "600");
}

// Claim: a statement that has committed something is not run again after a conflict.
TEST(Snapshots, NoRetryAfterACommit) {
  Bed db;
  const auto other = db.Connect();
  db.Ask("CREATE TABLE t (n int); SELECT pg_advisory_lock(1)");
  const auto answer = db.Start(*other,
                               "DO $$ BEGIN INSERT INTO t VALUES (1); COMMIT; "
                               "PERFORM pg_advisory_lock(1); INSERT INTO t VALUES (2); END $$");
  db.Ask("CREATE INDEX ON t (n)");
  const auto second = db.Connect();
  db.Ask(*second, "SELECT pg_advisory_lock(2)");
  const auto third = db.Connect();
  const auto failing = db.Start(*third,
                                "DO $$ BEGIN INSERT INTO t VALUES (3); COMMIT; "
                                "INSERT INTO t VALUES (4); PERFORM pg_advisory_lock(2); END $$");
  db.Ask("CREATE INDEX ON t (n)");
  db.Ask("SELECT pg_advisory_unlock(1)");
  db.Ask(*second, "SELECT pg_advisory_unlock(2)");
  db.sim().RunFor(2s);
  ASSERT_TRUE(answer->has_value() && failing->has_value());
  EXPECT_EQ((*answer)->state, "");
  EXPECT_EQ((*failing)->state, "40001");
  EXPECT_EQ(db.Line("SELECT n FROM t ORDER BY n"), "1;2;3");
}

// Claim: a migration that has written rows does not miss a schema change that came in between.
TEST(Snapshots, OwnSchemaChangeDoesNotHideAnothers) {
  Bed db;
  const auto other = db.ConnectElsewhere();
  db.Ask("CREATE TABLE t (n int)");
  db.Ask("BEGIN; INSERT INTO t VALUES (1)");
  db.Ask(*other, "CREATE INDEX ON t (n)");
  EXPECT_EQ(db.Ask("CREATE TABLE u (n int)").state, "40001");
}

}  // namespace
}  // namespace coterie::sql
