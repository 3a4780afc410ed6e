#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "base/feature.h"
#include "base/knob.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

class Routines : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(db_.sim().BlockOn(db_.database().world().disk().MakeDir("/spill")).has_value());
    db_.database().host.temp_dir = "/spill";
  }
  void TearDown() override { knob_seed = 0; }

  void Do(std::string_view text) {
    const testing::Seen seen = db_.Ask(text);
    ASSERT_EQ(seen.state, "") << text << ": " << seen.error;
  }
  bool PlanHas(std::string_view query, std::string_view part) {
    return db_.Line(fmt::format("EXPLAIN {}", query)).contains(part);
  }

  testing::Bed db_;
};

// Claim: the planner sees through functions that are inlined, and through no others.
TEST_F(Routines, AreInlinedWhereThatIsRight) {
  Do("CREATE TABLE t (id int PRIMARY KEY, n int);"
     "CREATE FUNCTION is_one(id int) RETURNS bool RETURN id = 1;"
     "CREATE FUNCTION by_id(int) RETURNS SETOF t STABLE LANGUAGE sql "
     "AS 'SELECT * FROM t WHERE id = $1'");
  EXPECT_FALSE(PlanHas("SELECT * FROM t WHERE is_one(id)", "is_one"));
  EXPECT_FALSE(PlanHas("SELECT * FROM t WHERE is_one(id)", "Seq Scan"));
  EXPECT_FALSE(PlanHas("SELECT * FROM by_id(1)", "Function Scan"));
  Do("ALTER FUNCTION is_one SECURITY DEFINER; ALTER FUNCTION by_id VOLATILE");
  EXPECT_TRUE(PlanHas("SELECT * FROM t WHERE is_one(id)", "is_one"));
  EXPECT_TRUE(PlanHas("SELECT * FROM by_id(1)", "Function Scan"));
}

// Claim: endless recursion, also through a default, ends the statement and not the session.
TEST_F(Routines, RecursionIsBounded) {
  Do("CREATE FUNCTION down(n int) RETURNS int LANGUAGE sql "
     "AS 'SELECT CASE n WHEN 0 THEN 0 ELSE down(n - 1) + 1 END'");
  EXPECT_EQ(db_.Line("SELECT down(500)"), "500");
  EXPECT_EQ(db_.Ask("SELECT down(-1)").state, "54001");
  Do("CREATE FUNCTION f(n int = 1) RETURNS int RETURN n;"
     "CREATE OR REPLACE FUNCTION f(n int = f()) RETURNS int RETURN n");
  EXPECT_EQ(db_.Ask("SELECT f()").state, "54001");
  EXPECT_EQ(db_.Line("SELECT f(2)"), "2");
}

// Claim: functions that each call the next one twice are not all expanded while binding.
TEST_F(Routines, InliningIsBounded) {
  Do("SET check_function_bodies = off; CREATE FUNCTION f0(int) RETURNS int RETURN $1");
  for (int i = 1; i <= 26; ++i) {
    Do(
        fmt::format("CREATE FUNCTION f{0}(int) RETURNS int LANGUAGE sql AS "
                    "'SELECT CASE WHEN $1 > 0 THEN f{1}($1) + 1 ELSE f{1}(-$1) END'",
                    i, i - 1));
  }
  EXPECT_EQ(db_.Line("SELECT f26(2)"), "28");
}

// Claim: a user's aggregate and a function's rows give the same when batches are tiny and
// everything spills.
TEST_F(Routines, SpillLikeBuiltInOnes) {
  Do("CREATE FUNCTION words(n int) RETURNS TABLE (k int, word text) LANGUAGE sql "
     "AS 'SELECT g % 401, md5((g % 997)::text) FROM generate_series(1, n) g';"
     "CREATE FUNCTION glue(text, text) RETURNS text STRICT LANGUAGE plpgsql "
     "AS 'BEGIN RETURN $1 || $2; END';"
     "CREATE AGGREGATE glued(text) (sfunc = glue, stype = text); SET work_mem = '64kB'");
  for (const unsigned seed : {0U, 3U}) {
    knob_seed = seed;
    EXPECT_EQ(db_.Line("SELECT count(*), bool_and(same) FROM (SELECT "
                       "length(glued(word)) = 32 * count(*) AND "
                       "glued(word ORDER BY word DESC) = string_agg(word, '' ORDER BY word DESC) "
                       "AND glued(DISTINCT word) = string_agg(DISTINCT word, '') AS same "
                       "FROM words(1500) GROUP BY k) groups"),
              "401,t");
  }
}

// Claim: a function that is not volatile cannot write or lock rows, also with only one statement.
TEST_F(Routines, StableOnesDoNotWrite) {
  Do("CREATE TABLE t AS SELECT 1 AS n");
  for (const std::string body : {"INSERT INTO t VALUES (2) RETURNING n", "TABLE t FOR UPDATE",
                                 "WITH d AS (DELETE FROM t RETURNING n) TABLE d"}) {
    Do("CREATE OR REPLACE FUNCTION f() RETURNS SETOF int STABLE LANGUAGE sql AS '" + body + "'");
    EXPECT_EQ(db_.Ask("SELECT f()").state, "0A000") << body;
    EXPECT_EQ(db_.Ask("SELECT * FROM f()").state, "0A000") << body;
  }
  EXPECT_EQ(db_.Line("TABLE t"), "1");
}

// Claim: a default may have a subquery, and a function may return the rows of a temporary table.
TEST_F(Routines, TakeSubqueriesAndTemporaryRows) {
  Do("CREATE TEMP TABLE own AS SELECT 1 AS a, 2 AS b;"
     "CREATE FUNCTION same(n int = (SELECT 7)) RETURNS int STABLE ROWS 1 RETURN n;"
     "CREATE FUNCTION own_rows() RETURNS SETOF own LANGUAGE sql AS 'TABLE own';"
     "DROP FUNCTION IF EXISTS gen_random_uuid()");
  EXPECT_EQ(db_.Line("SELECT same(), same(1) FROM generate_series(1, 2)"), "7,1;7,1");
  EXPECT_EQ(db_.Line("SELECT b FROM own_rows()"), "2");
}

}  // namespace
}  // namespace coterie::sql
