#include <fmt/format.h>
#include <gtest/gtest.h>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/state/work.h"
#include "sql/testing/bed.h"

namespace coterie::sql {

namespace {

/// The tag of a statement that tests xmin, and waits for an update which changes no value.
std::string TagAfterWaitForVersion(std::string_view statement, std::string_view end) {
  testing::Bed db;
  db.Ask("CREATE TABLE t (id int PRIMARY KEY, v int)");
  const std::string version = db.Line("INSERT INTO t VALUES (1, 0) RETURNING xmin");
  db.Ask("BEGIN; UPDATE t SET v = v");
  const auto other = db.Connect();
  db.Ask(*other, "BEGIN");
  const auto seen = db.Start(*other, fmt::format(fmt::runtime(statement), version));
  db.sim().RunFor(100ms);
  EXPECT_FALSE(seen->has_value());
  db.Ask(end);
  db.sim().RunFor(1s);
  return seen->value().tag;
}

TEST(RowVersion, IsTestedAgainAfterALockWait) {
  constexpr std::string_view kStatements[] = {
      "UPDATE t SET v = 1 WHERE id = 1 AND xmin = '{}' RETURNING xmin",
      "DELETE FROM t WHERE xmin = '{}'", "SELECT v FROM t WHERE xmin = '{}' FOR UPDATE",
      "INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET v = 1 WHERE t.xmin = '{}'",
      "MERGE INTO t USING (SELECT) s ON id = 1 WHEN MATCHED AND t.xmin = '{}' THEN DELETE"};
  for (const std::string_view statement : kStatements) {
    EXPECT_TRUE(TagAfterWaitForVersion(statement, "COMMIT").ends_with(" 0")) << statement;
    EXPECT_TRUE(TagAfterWaitForVersion(statement, "ROLLBACK").ends_with(" 1")) << statement;
  }
  active_mutant = Mutant::kIgnoresRowVersion;
  EXPECT_EQ(TagAfterWaitForVersion(kStatements[0], "COMMIT"), "UPDATE 1");
  active_mutant = Mutant::kNone;
}

// Claim: a row that was stored without an xmin has one, which follows its values.
TEST(RowVersion, OfOlderRowsFollowsTheirValues) {
  testing::Bed db;
  db.Ask("CREATE TABLE t AS SELECT 1 AS v");
  const auto version_with = [&db](std::int64_t value) {
    const TablePtr table = db.database().catalog()->Find(kPublic, "t");
    std::string stored;
    AppendValues(std::span(table->types).first(1), Row{Datum(value)}, stored);
    Work work(db.database());
    for (const std::string& key : db.ranges().Keys()) {
      if (key.starts_with(table->prefix)) EXPECT_TRUE(work.Put(key, stored));
    }
    EXPECT_TRUE(db.sim().BlockOn(work.Commit()));
    return db.Line("SELECT xmin FROM t");
  };
  const std::string first = version_with(1);
  EXPECT_EQ(db.Line("ALTER TABLE t ADD w int; SELECT xmin FROM t"), first);
  const std::string second = version_with(2);
  EXPECT_NE(second, first);
  const std::string update = fmt::format("UPDATE t SET v = v WHERE xmin = '{}'", second);
  EXPECT_EQ(db.Ask(update).tag, "UPDATE 1");
  EXPECT_EQ(db.Ask(update).tag, "UPDATE 0");
}

// Claim: a program that takes xmin for a transaction ID gets an error or a warning.
TEST(RowVersion, IsNotSilentlyOrdered) {
  testing::Bed db;
  ASSERT_EQ(db.Line("CREATE TABLE t (id bigint); CREATE VIEW v AS SELECT xmin AS x FROM t"), "");
  for (const std::string_view text :
       {"SELECT FROM t WHERE xmin::text::bigint >= 5", "SELECT FROM v WHERE x::text::int < 5",
        "SELECT max(xmin::text::bigint) FROM t", "SELECT id FROM t ORDER BY xmin::text",
        "SELECT FROM t WHERE xmin::text::bigint - 5 > 0",
        "SELECT FROM t WHERE xmin::text::bigint % 4294967296 BETWEEN 1 AND 5",
        "SELECT FROM t WHERE xmin::text::bigint > ANY ('{1,2}')",
        "SELECT FROM t WHERE (xmin::text::bigint, id) > (1, 2)",
        "SELECT FROM t WHERE xmin::text::bigint <@ int8range(1, 5)",
        "SELECT greatest(xmin::text::bigint, 1) FROM t",
        "SELECT rank() OVER (ORDER BY xmin::text) FROM t",
        "SELECT array_agg(id ORDER BY xmin::text) FROM t",
        "SELECT FROM (SELECT 1 AS n UNION SELECT xmin::text::int FROM t) s WHERE n > 5",
        "WITH w AS (SELECT xmin::text AS n FROM t) SELECT FROM w WHERE n::int > 5",
        "DELETE FROM t WHERE id < (SELECT x::text::bigint FROM v)",
        "SELECT FROM v WHERE x = pg_current_xact_id()::xid"})
    EXPECT_EQ(db.Ask(text).state, "0A000") << text;
  const auto warns = [&db](std::string_view text) {
    db.session().TakeTold();
    EXPECT_EQ(db.Ask(text).error, "");
    return !db.session().TakeTold().notices.empty();
  };
  EXPECT_EQ(db.Ask("SELECT age(xmin) FROM t").state, "42883");
  EXPECT_TRUE(
      warns("SELECT xmin::text::bigint FROM t WHERE xmin::text::bigint IN (1, 2) ORDER BY id"));
  EXPECT_TRUE(warns("DO $$ DECLARE x xid := (TABLE v); BEGIN PERFORM x::text::int > 5; END $$"));
  EXPECT_FALSE(warns("SELECT count(DISTINCT xmin::text) > 1 FROM t"));
  EXPECT_FALSE(warns("SELECT xmin::text FROM t GROUP BY 1 ORDER BY count(*)"));
  EXPECT_FALSE(warns("SELECT DISTINCT xmin::text, rank() OVER (PARTITION BY xmin::text) FROM t"));
  EXPECT_FALSE(warns("SELECT xmin::text FROM t WHERE xmin = '5' AND id > 1"));
  db.Ask("RESET coterie.xmin_warning");
  EXPECT_TRUE(warns("SELECT xmin FROM t"));
  EXPECT_FALSE(warns("SELECT xmin, id FROM t"));
}

}  // namespace

}  // namespace coterie::sql
