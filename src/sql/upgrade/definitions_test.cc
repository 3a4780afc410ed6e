#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "runtime/scope.h"
#include "sql/testing/old_catalog.h"
#include "sql/testing/rewrite_relation.h"

namespace coterie::sql {
namespace {

class DefinitionMigration : public ::testing::Test {
 protected:
  void Run(std::string_view text) { ASSERT_EQ(db.Ask(text).error, "") << text; }
  std::string Listed() {
    return db.Line(
        "SELECT kind, coalesce(partname, objectname), reason FROM coterie_outdated_objects "
        "ORDER BY 1, 2");
  }
  /// Its rows may then be duplicates, as those that an earlier rule told apart.
  void MakeIndexUnique(std::string_view table) {
    testing::RewriteRelation(db, table, [](catalog::Relation& relation) {
      relation.mutable_indexes()->rbegin()->set_unique(true);
    });
  }

  testing::Bed db;
};

runtime::Task<void> RunPassAndForget(Database* database) {
  const auto done = co_await testing::RunDefinitionsPass(database);
  EXPECT_TRUE(done.has_value() || !IsPermanentFailure(done.error()));
}

// Claim: no query reads an old index until it is rebuilt, a writer waits for that, and a second
// pass finds nothing to do.
TEST_F(DefinitionMigration, RebuildsIndexesWhileWritersWait) {
  Run(R"(CREATE EXTENSION amcheck; SET enable_seqscan = off;
         CREATE TABLE t (id int PRIMARY KEY, a text, b bool);
         CREATE INDEX plain ON t (lower(a)) WHERE b; CREATE INDEX i ON t ((a || b));
         CREATE UNIQUE INDEX u ON t (substring(a FROM '\m\w+'));
         CREATE INDEX w ON t USING gin (to_tsvector('simple', a));
         INSERT INTO t VALUES (1, 'x', true), (2, 'y', false))");
  testing::AgeCatalog(db, 11);
  constexpr std::string_view kQuery = "SELECT id FROM t WHERE a || b = 'xtrue'";
  EXPECT_EQ(Listed(), "index,i,not converted;index,u,not converted;index,w,not converted");
  EXPECT_FALSE(db.Line(fmt::format("EXPLAIN {}", kQuery)).contains("using i "));
  EXPECT_EQ(db.Line(kQuery), "1");
  int requests = 0;
  db.database().host.request_migration = [&requests] { ++requests; };
  EXPECT_EQ(db.Ask("BEGIN; TABLE t; DELETE FROM t").state, "40001");
  Run("ROLLBACK");
  const auto writer = db.Connect();
  const auto inserted = db.Start(*writer, "INSERT INTO t VALUES (3, 'z', true)");
  db.sim().RunFor(1s);
  EXPECT_FALSE(inserted->has_value());
  EXPECT_GT(requests, 1);
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
  db.sim().RunFor(1s);
  ASSERT_TRUE(inserted->has_value());
  EXPECT_EQ((*inserted)->error, "");
  EXPECT_TRUE(db.Line(fmt::format("EXPLAIN {}", kQuery)).contains("using i "));
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES (4, 'x y', true)").state, "23505");
  Run("SELECT bt_index_check(name::regclass, true) FROM unnest('{i,u,w,plain}'::text[]) name");
  EXPECT_EQ(testing::Migrate(db).converted, 0U);
  db.database().host.request_migration = [] {};
}

// Claim: a locked table holds up no other.
TEST_F(DefinitionMigration, ReturnsToALockedTable) {
  Run("CREATE TABLE t (a text); CREATE INDEX i ON t ((a || 'x'));"
      "CREATE TABLE other (a text); CREATE INDEX ON other ((a || 'x'))");
  testing::AgeCatalog(db, 11);
  const auto holder = db.Connect();
  db.Ask(*holder, "BEGIN; TABLE t");
  runtime::Scope pass;
  pass.Spawn(RunPassAndForget(&db.database()));
  Run("INSERT INTO other VALUES ('a')");
  EXPECT_FALSE(pass.empty());
  db.Ask(*holder, "COMMIT");
  db.sim().RunFor(20s);
  EXPECT_TRUE(pass.empty());
  EXPECT_EQ(Listed(), "");
}

// Claim: a schema change does not make an index outdated within its own transaction.
TEST_F(DefinitionMigration, LetsOldIndexesFollowNewTypes) {
  Run("CREATE TYPE e AS ENUM ('x'); CREATE TABLE t (a text); CREATE INDEX ON t (lower(a))");
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  Run("BEGIN; ALTER TABLE t ADD b e; INSERT INTO t VALUES ('a', 'x');"
      "ALTER TABLE t ALTER a TYPE name; DELETE FROM t; COMMIT");
}

// Claim: wherever a pass is cut off, queries are right and the next pass completes it.
TEST(DefinitionMigrationKills, LeaveNothingHalfDone) {
  for (int steps = 1;; ++steps) {
    SCOPED_TRACE(steps);
    testing::Bed db;
    ASSERT_EQ(db.Line(R"(CREATE EXTENSION amcheck; SET enable_seqscan = off;
        CREATE TABLE t (id int PRIMARY KEY, a text CHECK (a ~ '\d'));
        CREATE INDEX i ON t ((a || 'x')); CREATE UNIQUE INDEX u ON t ((a || 'y'));
        INSERT INTO t SELECT g, g FROM generate_series(1, 600) g)"),
              "");
    testing::AgeCatalog(db, 11);
    const std::uint64_t last = db.database().catalog()->version() + steps;
    runtime::Scope pass;
    pass.Spawn(RunPassAndForget(&db.database()));
    while (!pass.empty() && db.database().catalog()->version() < last) db.sim().RunFor(100us);
    const bool has_ended = pass.empty();
    pass.Cancel();
    EXPECT_EQ(db.Line("SELECT id FROM t WHERE a || 'x' = '600x'"), "600");
    EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
    EXPECT_EQ(db.Ask("SELECT bt_index_check('i', true), bt_index_check('u', true)").error, "");
    if (has_ended) break;
  }
}

// Claim: an index with duplicates is invalid and listed, still refuses further ones, and is valid
// again after REINDEX.
TEST_F(DefinitionMigration, ReportsDuplicates) {
  Run("CREATE TABLE t (id int PRIMARY KEY, a text); CREATE INDEX u ON t ((a || 'x'));"
      "INSERT INTO t VALUES (1, 'a'), (2, 'a'), (3, 'b'); SET enable_seqscan = off");
  MakeIndexUnique("t");
  testing::AgeCatalog(db, 11);
  EXPECT_EQ(testing::Migrate(db).unconverted, 1U);
  EXPECT_EQ(Listed(), "index,u,invalid index");
  EXPECT_EQ(db.Line("SELECT count(*) FROM t WHERE a || 'x' = 'ax'"), "2");
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES (4, 'b')").state, "23505");
  EXPECT_EQ(db.Ask("REINDEX INDEX u").state, "23505");
  Run("DELETE FROM t WHERE id = 2; REINDEX INDEX u");
  EXPECT_EQ(Listed(), "");
}

TEST_F(DefinitionMigration, KeepsAsciiCaseWhereUnicodeFindsDuplicates) {
  Run("CREATE TABLE t (a text); CREATE INDEX u ON t (lower(a));"
      "INSERT INTO t VALUES ('É'), ('é'), ('b');"
      "CREATE TABLE plain (a text); CREATE UNIQUE INDEX ON plain (lower(a))");
  MakeIndexUnique("t");
  testing::AgeCatalog(db, 9);
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
  EXPECT_TRUE(db.Line("SELECT pg_get_indexdef('u'::regclass)").contains("COLLATE \"C\""));
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES ('B')").state, "23505");
  EXPECT_EQ(db.Ask("INSERT INTO plain VALUES ('É'), ('é')").state, "23505");
}

// Claim: the functions of an index find their names, also after version 9's names were bound.
TEST_F(DefinitionMigration, KeepsThePathOfFunctions) {
  Run(R"(CREATE FUNCTION squeeze(text) RETURNS text IMMUTABLE RETURN btrim($1);
         CREATE FUNCTION norm(text) RETURNS text IMMUTABLE LANGUAGE plpgsql
           AS 'BEGIN RETURN squeeze($1); END';
         CREATE TABLE t (a text); CREATE UNIQUE INDEX u ON t (norm(a));
         INSERT INTO t VALUES ('a'))");
  testing::AgeCatalog(db, 9);
  testing::Migrate(db);
  EXPECT_EQ(Listed(), "");
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES ('a ')").state, "23505");
}

// Claim: where a function fails only in the job, its constraints admit no row that they refused.
TEST_F(DefinitionMigration, KeepsConstraintsWhoseFunctionsFail) {
  Run(R"(CREATE SCHEMA app; SET search_path = public, app;
         CREATE FUNCTION app.squeeze(text) RETURNS text IMMUTABLE RETURN btrim($1);
         CREATE FUNCTION norm(text) RETURNS text IMMUTABLE LANGUAGE plpgsql
           AS 'BEGIN RETURN squeeze($1); END';
         CREATE TABLE t (a text CONSTRAINT c CHECK (norm(a) <> ''));
         CREATE UNIQUE INDEX u ON t (norm(a)); INSERT INTO t VALUES ('a'))");
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  EXPECT_EQ(testing::Migrate(db).converted, 0U);
  EXPECT_EQ(Listed(), "check,c,not converted;index,u,not converted");
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES ('a ')").state, "40001");
  Run("REINDEX TABLE t");
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES ('a ')").state, "23505");
  Run("ALTER FUNCTION norm SET search_path = app");
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
}

TEST_F(DefinitionMigration, ValidatesDomainsWithinOtherTypes) {
  Run(R"(CREATE FUNCTION ok(text) RETURNS bool IMMUTABLE RETURN true;
         CREATE DOMAIN dm AS text CHECK (VALUE ~ '^a'); CREATE TYPE pair AS (n int, x dm);
         CREATE DOMAIN bad AS text CONSTRAINT holds CHECK (VALUE ~ 'a')
           CONSTRAINT fails CHECK (ok(VALUE));
         CREATE TABLE dt (y dm[], p pair, x dm); CREATE TABLE bt (y bad[]);
         INSERT INTO dt VALUES ('{a,NULL}', '(1,a)', 'a'), (NULL, NULL, NULL);
         INSERT INTO bt VALUES ('{a,ab}');
         CREATE OR REPLACE FUNCTION ok(text) RETURNS bool IMMUTABLE RETURN $1 = 'a')");
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  EXPECT_EQ(Listed(), "domain check,fails,violated check;domain check,holds,not converted");
  EXPECT_EQ(db.Line("SELECT conname FROM pg_constraint WHERE NOT convalidated"), "fails");
  Run("DELETE FROM bt; ALTER DOMAIN bad DROP CONSTRAINT fails;"
      "ALTER DOMAIN bad ADD CONSTRAINT fails CHECK (ok(VALUE)) NOT VALID");
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
}

TEST_F(DefinitionMigration, NamesTheKeyOfADuplicate) {
  Run("CREATE TABLE t (n int, name text); CREATE INDEX u ON t (n, lower(name));"
      "INSERT INTO t VALUES (1, 'x'), (1, 'X'), (1, 'y')");
  MakeIndexUnique("t");
  testing::AgeCatalog(db, 9);
  testing::Migrate(db);
  constexpr std::string_view kDetail = "Key (n, lower(name))=(1, x) already exists.";
  EXPECT_EQ(db.Ask("REINDEX INDEX u").detail, kDetail);
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES (1, 'X')").detail, kDetail);
  EXPECT_EQ(db.Ask("UPDATE t SET name = 'X' WHERE name = 'y'").detail, kDetail);
}

TEST_F(DefinitionMigration, ValidatesChecks) {
  Run("CREATE DOMAIN d AS text CONSTRAINT of_domain CHECK (VALUE ~ 'a');"
      "CREATE TABLE t (a d CONSTRAINT holds CHECK (a ~ 'a'), CONSTRAINT fails CHECK (a ~ 'b'));"
      "INSERT INTO t VALUES ('ab')");
  testing::RewriteRelation(db, "t", [](catalog::Relation& table) {
    for (catalog::Check& check : *table.mutable_checks()) {
      if (check.name() == "fails") check.set_expression("a ~ 'c'");
    }
  });
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  EXPECT_EQ(Listed(), "check,fails,violated check");
  EXPECT_EQ(db.Line("SELECT conname FROM pg_constraint WHERE NOT convalidated"), "fails");
  Run("UPDATE t SET a = 'ac'; ALTER TABLE t VALIDATE CONSTRAINT fails");
  EXPECT_EQ(Listed(), "");
}

// Claim: a row in the wrong partition is found, and the table takes no rows until it is gone.
TEST_F(DefinitionMigration, ChecksPartitions) {
  Run("CREATE TABLE t (a text, b bool) PARTITION BY LIST ((a || 't'));"
      "CREATE TABLE one PARTITION OF t FOR VALUES IN ('at');"
      "CREATE TABLE rest PARTITION OF t DEFAULT; INSERT INTO t VALUES ('a', true), ('b', true)");
  testing::RewriteRelation(db, "t", [](catalog::Relation& table) {
    table.mutable_partition_key()->mutable_parts(0)->set_expression("a || b");
  });
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  EXPECT_EQ(Listed(), "partition key,t,not converted");
  EXPECT_EQ(db.Line("SELECT a FROM t WHERE a || b = 'atrue'"), "a");
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES ('c', true)").state, "55000");
  Run("ALTER TABLE t DETACH PARTITION one");
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
  EXPECT_EQ(db.Line("INSERT INTO t TABLE one RETURNING tableoid::regclass"), "rest");
}

// Claim: stored values stay, and are listed while today's rules give others.
TEST_F(DefinitionMigration, ComparesGeneratedColumns) {
  Run("CREATE TABLE t (a text, b bool, g char(9) GENERATED ALWAYS AS (a || 't') STORED);"
      "INSERT INTO t VALUES ('a', true)");
  testing::RewriteRelation(db, "t", [](catalog::Relation& table) {
    table.mutable_columns(2)->set_default_text("a || b");
  });
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  EXPECT_EQ(Listed(), "generated column,g,not converted");
  EXPECT_EQ(db.Line("SELECT g::text FROM t"), "at");
  Run("UPDATE t SET a = a");
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
}

TEST_F(DefinitionMigration, RefillsInlineViews) {
  Run("CREATE TABLE t (a text, b bool); INSERT INTO t VALUES ('a', true);"
      "CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT a || 't' AS k, count(*) FROM t GROUP BY "
      "1");
  testing::RewriteRelation(db, "v", [](catalog::Relation& view) {
    view.set_query("SELECT a || b AS k, count(*) FROM t GROUP BY 1");
  });
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  EXPECT_EQ(db.Line("INSERT INTO t VALUES ('a', true); TABLE v"), "atrue,2");
}

// Claim: names get one meaning, unless several schemas could give it.
TEST_F(DefinitionMigration, BindsTheNamesOfVersion9) {
  Run(R"(CREATE SCHEMA a; CREATE SCHEMA b; CREATE SEQUENCE s; SET search_path = public, a;
         CREATE TABLE a.both AS SELECT 1 AS n; CREATE TABLE b.both AS SELECT 2 AS n;
         CREATE TABLE a.one (n int DEFAULT nextval('s'), x bool,
                             CONSTRAINT c CHECK (x OR x IS NULL));
         CREATE VIEW guess AS TABLE "both"; CREATE VIEW v AS SELECT n FROM one)");
  testing::AgeCatalog(db, 9);
  testing::Migrate(db);
  EXPECT_EQ(Listed(), "check,c,lost parentheses;query,guess,cannot be bound");
  EXPECT_EQ(db.Ask("TABLE guess").state, "42P01");
  Run("ALTER TABLE one RENAME TO other; ALTER SEQUENCE s RENAME TO r; SET search_path = b");
  EXPECT_EQ(db.Line("INSERT INTO a.other DEFAULT VALUES; TABLE public.v"), "1");
  EXPECT_EQ(db.Ask("ALTER TABLE a.other DROP n").state, "2BP01");
}

// Claim: a policy whose schema was ignored refuses access, and the owner still reads the rows.
TEST_F(DefinitionMigration, RefusesWhatWouldChangeItsMeaning) {
  Run(R"(CREATE SCHEMA a; CREATE TABLE a.t AS SELECT 1 AS n; CREATE TABLE t AS SELECT 2 AS n;
         CREATE VIEW plain AS SELECT a.t.n FROM a.t;
         CREATE VIEW v AS SELECT (SELECT public.t.n FROM a.t) FROM t;
         CREATE POLICY p ON t USING (EXISTS (SELECT FROM a.t WHERE a.t.n = public.t.n));
         ALTER TABLE t ENABLE ROW LEVEL SECURITY;
         CREATE FUNCTION yes(varchar, varchar) RETURNS bool RETURN true;
         CREATE OPERATOR = (LEFTARG = varchar, RIGHTARG = varchar, FUNCTION = yes);
         CREATE VIEW listed AS SELECT 'a'::varchar IN ('b', 'c'))");
  testing::AgeCatalog(db, 11);
  testing::Migrate(db);
  EXPECT_EQ(Listed(),
            "policy,p,cannot be bound;query,listed,cannot be bound;query,v,cannot be bound");
  EXPECT_EQ(db.Ask("TABLE v").state, "0A000");
  EXPECT_EQ(db.Ask("TABLE listed").state, "0A000");
  EXPECT_EQ(db.Line("SELECT * FROM plain, t"), "1,2");
}

TEST_F(DefinitionMigration, KeepsTheMeaningOfTexts) {
  Run(R"(CREATE FUNCTION f() RETURNS int RETURN 1; CREATE TABLE t AS SELECT 'Émile' AS a;
         CREATE VIEW named AS SELECT 'public.f'::regproc::text;
         CREATE VIEW v AS SELECT lower(a COLLATE pg_catalog."C"), a AS part FROM t)");
  testing::RewriteRelation(db, "v", [](catalog::Relation& view) {
    view.set_query(
        R"(SELECT lower(a COLLATE pg_catalog."C"), "substring"(a, '2', '3') AS part FROM t)");
  });
  testing::RewriteRelation(
      db, "named", [](catalog::Relation& view) { view.mutable_bindings()->clear_literals(); });
  testing::AgeCatalog(db, 10);
  EXPECT_EQ(db.Line("TABLE v"), "émile,mil");
  EXPECT_EQ(db.Line(db.Line("SELECT pg_get_viewdef('v')")), "émile,mil");
  testing::Migrate(db);
  EXPECT_EQ(db.Line("ALTER FUNCTION f RENAME TO g; TABLE named"), "g");
  EXPECT_EQ(db.Ask("CREATE VIEW w AS SELECT substring(a, '2', '3') FROM t").state, "0A000");
}

// Claim: an older trigram index finds the same rows before and after its rebuild.
TEST_F(DefinitionMigration, GivesTrigramIndexesBothLetterSets) {
  Run("CREATE EXTENSION pg_trgm; CREATE TABLE t (s text); SET enable_seqscan = off;"
      "CREATE INDEX i ON t USING gin (s gin_trgm_ops)");
  testing::AgeCatalog(db, 11);
  Run(R"(INSERT INTO t VALUES (U&'ab\+031350cd'))");
  for (const std::string_view listed : {"index,i,not converted", ""}) {
    EXPECT_EQ(Listed(), listed);
    EXPECT_EQ(db.Line("SELECT count(*) FROM t WHERE 'cd' <% s"), "1");
    EXPECT_EQ(db.Line(R"(SELECT count(*) FROM t WHERE s LIKE U&'%b\+031350c%')"), "1");
    testing::Migrate(db);
  }
}

// Claim: a call of an old function keeps its meaning although a built-in one now has that name.
TEST(OldFunctions, HideNewerBuiltIns) {
  testing::Bed db;
  ASSERT_EQ(db.Line("CREATE FUNCTION family(int) RETURNS int LANGUAGE sql AS 'SELECT $1 + 1'"), "");
  testing::AgeCatalog(db, 10);
  EXPECT_EQ(db.Line("SELECT family('1')"), "2");
  testing::Migrate(db);
  EXPECT_EQ(db.Line("SELECT family('1'), family('::1'::inet)"), "2,6");
}

}  // namespace
}  // namespace coterie::sql
