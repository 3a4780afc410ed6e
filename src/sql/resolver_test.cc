// Name resolution across format versions and restores. test/sql/names.test has the rules that
// PostgreSQL shares.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "door/common/testing/fake_access.h"
#include "sql/testing/bed.h"
#include "sql/testing/old_catalog.h"
#include "sql/testing/rewrite_relation.h"

namespace coterie::sql {
namespace {

class NameResolution : public ::testing::Test {
 protected:
  NameResolution() { db.database().host.access = &users.access; }

  void Define(std::string_view text) { ASSERT_EQ(db.Ask(text).error, "") << text; }
  std::string As(std::string_view role, std::string_view text) {
    return db.Line(fmt::format("SET LOCAL ROLE {}; {}", role, text));
  }
  /// The messages since the last call.
  std::string TakeNotices() {
    std::string out;
    for (const auto& notice : db.session().TakeTold().notices) out += notice.what.message;
    return out;
  }

  testing::Bed db;
  door::FakeAccess users{db.database().world()};
};

// Claim: a transaction with an older snapshot loses USAGE too.
TEST_F(NameResolution, RevokedUsageReachesOlderSnapshots) {
  Define(R"(
      CREATE ROLE ann; CREATE SCHEMA s; CREATE TABLE s.t AS SELECT 1 AS n;
      GRANT USAGE ON SCHEMA s TO ann; GRANT SELECT ON s.t TO ann)");
  const auto reader = db.Connect();
  db.Ask(*reader, "SET ROLE ann");
  EXPECT_EQ(db.Line(*reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE s.t"), "1");
  Define("REVOKE USAGE ON SCHEMA s FROM ann");
  EXPECT_EQ(db.Line(*reader, "TABLE s.t"), "42501 permission denied for schema s");
}

// Claim: an older function that is renamed does not hide a built-in one.
TEST_F(NameResolution, RenamedFunctionsFollowThePath) {
  Define("CREATE FUNCTION f(text) RETURNS text RETURN 'own'");
  testing::AgeCatalog(db, 11);
  Define("ALTER FUNCTION f RENAME TO hashtext");
  EXPECT_EQ(db.Line("SELECT pg_typeof(hashtext('a')), public.hashtext('a')"), "integer,own");
}

// Claim: a user's implicit cast does not make a foreign key's comparison ambiguous.
TEST_F(NameResolution, CastsLeaveForeignKeysAlone) {
  Define(R"(
      CREATE TYPE e AS ENUM ('x'); CREATE CAST (e AS text) WITH INOUT AS IMPLICIT;
      CREATE TABLE t (a e UNIQUE); CREATE TABLE u (a e REFERENCES t (a));
      INSERT INTO t VALUES ('x'); INSERT INTO u VALUES ('x'))");
  EXPECT_EQ(db.Ask("DELETE FROM t").state, "23503");
}

// Claim: in a restore, the constructs that cannot name their operator's schema find that of the
// operands' type, and not that of another user.
TEST_F(NameResolution, RestoredDefinitionsKeepTheOperatorsOfTheirTypes) {
  Define(R"(
      CREATE EXTENSION citext; CREATE TYPE e AS ENUM ('x', 'y'); CREATE ROLE ann;
      CREATE FUNCTION yes(e, e) RETURNS bool RETURN true;
      CREATE OPERATOR = (LEFTARG = e, RIGHTARG = e, FUNCTION = yes);
      CREATE OPERATOR + (LEFTARG = e, RIGHTARG = e, FUNCTION = yes);
      CREATE TABLE t AS SELECT 'a'::citext AS c, 'x'::e; CREATE TABLE u AS SELECT 'A'::citext AS c;
      GRANT CREATE ON SCHEMA public TO ann; SET LOCAL ROLE ann;
      CREATE OPERATOR >= (LEFTARG = e, RIGHTARG = e, FUNCTION = yes))");
  Define("SELECT set_config('search_path', '', false); SET check_function_bodies = false");
  Define(R"(
      CREATE VIEW public.v (a, b, c, d, e, f, g, h) AS
      SELECT NULLIF(c, 'A'), c IS DISTINCT FROM 'A', CASE c WHEN 'A' THEN 1 END, c IN ('A', 'B'),
             c BETWEEN 'A' AND 'B', c::text = 'A', NULLIF(e, 'y'), e BETWEEN 'y' AND 'y'
      FROM public.t JOIN public.u USING (c))");
  EXPECT_TRUE(TakeNotices().contains("operator public.= was chosen"));
  EXPECT_EQ(db.Line("SELECT (c, 1) < ('A', 2), e + e, c = 'A' FROM public.t"), "t,t,f");
  Define("RESET check_function_bodies");
  EXPECT_EQ(db.Line("TABLE public.v"), "NULL,f,1,t,t,f,NULL,f");
  EXPECT_EQ(db.Line("SELECT NULLIF(c, 'A') FROM public.t"), "a");
}

}  // namespace
}  // namespace coterie::sql
