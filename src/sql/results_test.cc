// Results that test/sql does not compare with PostgreSQL.
#include <gtest/gtest.h>

#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

TEST(Results, ARecursiveTermDoesNotTrustALostLength) {
  testing::Bed db;
  EXPECT_EQ(db.Line("WITH RECURSIVE r (n, s, cut) AS (SELECT 1, 'ab'::varchar(2), '' UNION ALL "
                    "SELECT n + 1, s || 'c', s::varchar(2)::text FROM r WHERE n < 3) "
                    "SELECT s, cut FROM r WHERE n = 3"),
            "abcc,ab");
}

TEST(Results, AReturnedValueThatFitsGetsItsColumnsScale) {
  testing::Bed db;
  EXPECT_EQ(db.Line("CREATE TYPE price AS (unit varchar(3), n numeric(4, 2));"
                    "CREATE FUNCTION f() RETURNS SETOF price LANGUAGE plpgsql AS "
                    "$$ BEGIN RETURN QUERY SELECT 'kg'::varchar, 1.5; END $$; SELECT * FROM f()"),
            "kg,1.50");
}

TEST(Results, SubstringReadsUntypedArgumentsAsAPattern) {
  testing::Bed db;
  EXPECT_EQ(db.Line("SELECT substring('abcde', '2', 3), substring('abcde', '2', '3') IS NULL"),
            "bcd,t");
}

std::size_t WarningsOfStatement(testing::Bed& db, std::string_view text) {
  EXPECT_EQ(db.Ask(text).error, "") << text;
  return db.session().TakeTold().notices.size();
}

TEST(Results, AWriteByAnEarlierTidWarns) {
  testing::Bed db;
  EXPECT_EQ(WarningsOfStatement(
                db, "CREATE TABLE t (n int); DELETE FROM t WHERE ctid IN (SELECT ctid FROM t)"),
            0U);
  db.Ask("SET coterie.xmin_warning = off");
  EXPECT_EQ(WarningsOfStatement(db, "DELETE FROM t WHERE ctid = '(0,1)' AND xmin = '5'"), 0U);
  EXPECT_GT(WarningsOfStatement(db, "UPDATE t SET n = 1 WHERE n = 0 AND ctid = '(0,1)'"), 0U);
}

// Claim: the quadratic work for deeply nested groups is cut short, since it blocks the reactor.
TEST(Results, DeepRegexGroupsExceedTheStepLimit) {
  testing::Bed db;
  EXPECT_EQ(db.Ask("SELECT regexp_match('a', repeat('(', 5000) || 'a(?!b)' || repeat('|c)', 5000))")
                .state,
            "54000");
}

TEST(Results, ATemporaryTableThatMissesARewriteWarns) {
  testing::Bed db;
  const auto other = db.ConnectElsewhere();
  EXPECT_EQ(
      WarningsOfStatement(
          db, "CREATE TYPE e AS ENUM ('a'); CREATE TYPE r AS (e e); CREATE TEMP TABLE t (r r[])"),
      0U);
  EXPECT_EQ(WarningsOfStatement(db, "ALTER TYPE e RENAME VALUE 'a' TO 'b'"), 0U);
  for (const auto& [change, warnings] : {std::pair("ALTER TYPE e ADD VALUE 'z'", 0U),
                                         {"ALTER TYPE e RENAME VALUE 'b' TO 'c'", 1U},
                                         {"ALTER TYPE r ADD ATTRIBUTE n int", 1U}}) {
    ASSERT_EQ(db.Ask(*other, change).error, "");
    EXPECT_EQ(WarningsOfStatement(db, "TABLE t"), warnings) << change;
  }
}

}  // namespace
}  // namespace coterie::sql
