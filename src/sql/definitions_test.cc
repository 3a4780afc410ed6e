// What test/sql/definitions.test cannot show: several sessions, several nodes, and stored catalogs.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "access/rights.h"
#include "base/random.h"
#include "door/common/testing/fake_access.h"
#include "sql/catalog/layout.h"
#include "sql/serve/sql_session.h"
#include "sql/testing/bed.h"
#include "sql/testing/rewrite_relation.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::RewriteRelation;
using testing::Seen;

// Claim: at repeatable read a parent cannot go, nor change its key, once a child that the snapshot
// lacks refers to it. The states are PostgreSQL's.
TEST(ForeignKeys, SeeChildrenThatAreNewerThanTheSnapshot) {
  const struct {
    std::string_view reference, change, state;
  } cases[] = {{"p", "DELETE FROM p", "23503"},
               {"p (code)", "UPDATE p SET code = 2", "23503"},
               {"p ON DELETE RESTRICT", "DELETE FROM p", "23503"},
               {"p INITIALLY DEFERRED", "DELETE FROM p; COMMIT", "23503"},
               {"p ON DELETE CASCADE", "DELETE FROM p", "40001"},
               {"p (code) ON UPDATE SET NULL", "UPDATE p SET code = 2", "40001"},
               {"p INITIALLY DEFERRED", "DELETE FROM p; INSERT INTO p VALUES (1, 1); COMMIT", ""}};
  for (const auto& one : cases) {
    Bed db;
    db.Ask("CREATE TABLE p (id int PRIMARY KEY, code int UNIQUE); INSERT INTO p VALUES (1, 1)");
    db.Ask(fmt::format("CREATE TABLE c (p bigint REFERENCES {})", one.reference));
    const auto other = db.ConnectElsewhere();
    db.Ask(*other, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM p");
    ASSERT_EQ(db.Ask("INSERT INTO c VALUES (1)").state, "");
    EXPECT_EQ(db.Ask(*other, one.change).state, one.state) << one.reference << ": " << one.change;
  }
}

std::string DrawStatement(Random& random) {
  constexpr std::string_view kStatements[] = {"INSERT INTO p VALUES ({0}, {0})",
                                              "INSERT INTO c VALUES ({0})",
                                              "INSERT INTO c VALUES ({0})",
                                              "DELETE FROM p WHERE id = {0}",
                                              "DELETE FROM c WHERE p = {0}",
                                              "UPDATE p SET id = {1}, code = {1} WHERE id = {0}",
                                              "UPDATE c SET p = {1} WHERE p = {0}",
                                              "COMMIT",
                                              "COMMIT",
                                              "COMMIT"};
  const std::string_view text = kStatements[random.Below(std::size(kStatements))];
  const std::uint64_t first = random.Below(3);
  return fmt::format(fmt::runtime(text), first, random.Below(3));
}

/// Three clients take turns at random. Returns how many transactions were committed.
int RunClients(Bed& db, Random& random, std::string_view level) {
  struct Client {
    std::unique_ptr<Session> session;
    std::shared_ptr<std::optional<Seen>> pending{};
  };
  constexpr std::string_view kLevels[] = {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"};
  std::vector<Client> clients;
  clients.reserve(3);
  for (int i = 0; i < 3; ++i) clients.push_back({i == 0 ? db.ConnectElsewhere() : db.Connect()});
  int committed = 0;
  for (int step = 0; step < 150; ++step) {
    Client& client = clients[random.Below(clients.size())];
    if (client.pending != nullptr && !client.pending->has_value()) {
      db.sim().RunFor(200ms);
      continue;
    }
    if (client.pending != nullptr && (*client.pending)->tag == "COMMIT") ++committed;
    std::string text = DrawStatement(random);
    if (client.session->transaction() == Session::Transaction::kFailed) text = "ROLLBACK";
    if (client.session->transaction() == Session::Transaction::kIdle) {
      text = fmt::format("BEGIN ISOLATION LEVEL {}; SELECT FROM p",
                         level.empty() ? kLevels[random.Below(3)] : level);
    }
    client.pending = db.Start(*client.session, text);
    const std::string orphans = db.Line("SELECT p FROM c WHERE p NOT IN (SELECT id FROM p)");
    EXPECT_EQ(orphans, "") << "step " << step << ": " << text;
    if (!orphans.empty()) break;
  }
  db.sim().RunFor(5s);  // whoever waits gives up
  return committed;
}

// Claim: whatever concurrent transactions do, at each level and at mixed ones, no committed row
// ever refers to one that is not there.
TEST(ForeignKeys, HoldAtEveryLevel) {
  constexpr std::string_view kKeys[] = {
      "int REFERENCES p", "bigint REFERENCES p (code)", "int REFERENCES p INITIALLY DEFERRED",
      "int REFERENCES p (code) ON DELETE CASCADE ON UPDATE CASCADE",
      "int DEFAULT 0 REFERENCES p ON DELETE SET DEFAULT ON UPDATE SET NULL"};
  std::uint64_t seed = 0;
  int committed = 0;
  for (const std::string_view level : {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE", ""}) {
    for (const std::string_view key : kKeys) {
      SCOPED_TRACE(fmt::format("{} at '{}', seed {}", key, level, ++seed));
      Bed db;
      Random random(seed);
      db.Ask("CREATE TABLE p (id int PRIMARY KEY, code int UNIQUE)");
      db.Ask("INSERT INTO p VALUES (0, 0), (1, 1), (2, 2)");
      ASSERT_EQ(db.Ask(fmt::format("CREATE TABLE c (p {})", key)).state, "");
      committed += RunClients(db, random, level);
    }
  }
  EXPECT_GT(committed, 100);
}

std::string DrawName(Random& random) {
  constexpr std::string_view kCharacters[] = {"a", "я", "é", "語", "😀"};
  std::string name;
  for (std::uint64_t n = 1 + random.Below(40); n > 0; --n)
    name += kCharacters[random.Below(std::size(kCharacters))];
  return name;
}

// Claim: whatever a table and its columns are called, all names that come of them are valid UTF-8
// of at most 63 bytes, and a node that starts afterwards finds and drops each by that name.
TEST(Names, AreCutBetweenCharacters) {
  Random random(7);
  for (int round = 0; round < 25; ++round) {
    Bed db;
    const std::string table = DrawName(random);
    const std::string column = DrawName(random);
    ASSERT_EQ(db.Line(fmt::format("CREATE TABLE {0} ({1} serial UNIQUE CHECK ({1} > 0), k int "
                                  "PRIMARY KEY, FOREIGN KEY ({1}) REFERENCES {0}); CREATE INDEX ON "
                                  "{0} ({1}); CREATE INDEX ON {0} ({1})",
                                  table, column)),
              "");
    const auto fresh = db.ConnectElsewhere();
    EXPECT_EQ(db.Line(*fresh, fmt::format("SELECT '{}'::regclass > 0", table)), "t");
    const Seen names = db.Ask(*fresh,
                              "SELECT contype::text, conname FROM pg_constraint UNION ALL SELECT "
                              "relkind::text, relname FROM pg_class WHERE relname LIKE '%\\_idx%' "
                              "OR relkind = 'S' ORDER BY 1");
    ASSERT_EQ(names.rows.size(), 7U);
    for (const std::vector<std::string>& row : names.rows) {
      EXPECT_TRUE(IsText(row[1]) && row[1].size() <= kNameMax && !row[1].contains('?')) << row[1];
      const std::string drop = row[0] == "i"   ? "DROP INDEX"
                               : row[0] == "S" ? "DROP SEQUENCE"
                                               : "ALTER TABLE " + table + " DROP CONSTRAINT";
      EXPECT_EQ(db.Line(*fresh, fmt::format("{} \"{}\" CASCADE", drop, row[1])), "");
    }
  }
}

// Claim: a name that version 9 cut inside a character can be read, used and dropped.
TEST(Names, ThatWereDamagedAreRepaired) {
  Bed db;
  db.Ask("CREATE TABLE t (id serial, n int UNIQUE)");
  RewriteRelation(db, "t_id_seq", [](catalog::Relation& it) { it.set_name("t_\xE8\xAA_seq"); });
  RewriteRelation(db, "t", [](catalog::Relation& it) {
    it.mutable_indexes(0)->set_name("t_я\xD0_key");
    it.mutable_columns(0)->set_default_text("nextval('\"t_\xE8\xAA_seq\"'::regclass)");
  });
  const auto fresh = db.ConnectElsewhere();
  EXPECT_EQ(db.Line(*fresh, "SELECT conname FROM pg_constraint"), "t_я?_key");
  EXPECT_EQ(db.Line(*fresh, "INSERT INTO t DEFAULT VALUES RETURNING id"), "1");
  EXPECT_EQ(db.Line(*fresh, "ALTER TABLE t DROP CONSTRAINT \"t_я?_key\""), "");
  EXPECT_EQ(db.Line(*fresh, "DROP TABLE t"), "");
}

// Claim: the text that pg_get_viewdef shows defines the same view, after whatever was renamed.
TEST(Definitions, AreShownAsTheyMeanNow) {
  Bed db;
  db.Ask("CREATE TABLE t (a int, \"B c\" text); INSERT INTO t VALUES (1, 't.a')");
  db.Ask(
      "CREATE VIEW v AS WITH x AS (SELECT * FROM t) SELECT x.*, t.a + y.a AS n, 't''s' AS s FROM "
      "x, t, public.t y");
  for (const std::string_view change :
       {"ALTER TABLE t RENAME TO \"U\"", "ALTER TABLE \"U\" ADD more int",
        "ALTER TABLE \"U\" RENAME a TO z", "CREATE TABLE t (a int)"}) {
    ASSERT_EQ(db.Line(change), "");
    const std::string shown = db.Line("SELECT pg_get_viewdef('v'::regclass)");
    EXPECT_EQ(db.Line(shown), "1,t.a,2,t's") << shown;
    EXPECT_EQ(db.Line("TABLE v"), "1,t.a,2,t's");
  }
}

// Claim: a view over a function, as earlier releases stored it, follows the function's row type.
TEST(OldDefinitions, FollowTheFieldsOfFunctions) {
  Bed db;
  ASSERT_EQ(db.Line("CREATE TABLE t (a int, b int); INSERT INTO t VALUES (1, 2);"
                    "CREATE FUNCTION f() RETURNS SETOF t LANGUAGE sql AS 'TABLE t';"
                    "CREATE VIEW v AS SELECT a, ordinality FROM f() WITH ORDINALITY"),
            "");
  RewriteRelation(db, "v", [](catalog::Relation& view) {
    auto& names = *view.mutable_bindings()->mutable_names();
    names.erase(std::ranges::find(names, "a", &catalog::Bindings::Name::kind));
  });
  EXPECT_EQ(db.Ask("ALTER TABLE t DROP a").state, "2BP01");
  EXPECT_EQ(db.Ask("ALTER TABLE t ALTER a TYPE text").state, "0A000");
  ASSERT_EQ(db.Line("ALTER TABLE t RENAME a TO c; ALTER TABLE t RENAME b TO a; ALTER TABLE t ADD "
                    "ordinality int"),
            "");
  EXPECT_EQ(db.Line("TABLE v"), "1,1");
  EXPECT_EQ(db.Line(db.Line("SELECT pg_get_viewdef('v'::regclass)")), "1,1");
}

// Claim: an inline view is shown with what it means, even without a search_path.
TEST(Definitions, OfInlineViewsAreShownWithTheirSchemas) {
  Bed db;
  ASSERT_EQ(
      db.Line("CREATE EXTENSION citext; CREATE TABLE e (m citext);"
              "CREATE MATERIALIZED VIEW i WITH (inline) AS SELECT count(*) FROM e WHERE m = 'a'"),
      "");
  ASSERT_EQ(db.Line("SET search_path = ''"), "");
  EXPECT_EQ(db.Line("SELECT pg_get_viewdef('public.i'::regclass)"),
            " SELECT count(*) AS count\n   FROM public.e\n  WHERE (e.m OPERATOR(public.=) "
            "'a'::public.citext);");
}

// Claim: PostgreSQL's errors for definitions that would have no effect, or another one.
TEST(Definitions, AreRefusedAsInPostgres) {
  Bed db;
  ASSERT_EQ(db.Line("CREATE TABLE t (n int, s text); "
                    "CREATE MATERIALIZED VIEW i WITH (inline) AS SELECT count(*) FROM t"),
            "");
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"CREATE INDEX ON t ((n + 1) COLLATE \"C\")", "42804"},
      {"CREATE INDEX ON t ((n + 1) text_ops)", "42804"},
      {"CREATE INDEX ON t (n array_ops)", "42804"},
      {"CREATE INDEX ON t ((s::json) json_ops)", "42704"},
      {"CREATE INDEX ON t (lower(s) COLLATE \"C\" varchar_pattern_ops)", ""},
      {"SELECT get_bit('101', 0)", "42725"},
      {"COMMENT ON TABLE i IS 'x'", "42809"},
      {"COMMENT ON VIEW i IS 'x'", "42809"},
      {"COMMENT ON MATERIALIZED VIEW i IS 'x'", ""}};
  for (const auto& [text, state] : cases) EXPECT_EQ(db.Ask(text).state, state) << text;
}

// Claim: a stored recursive query does not round its values to the type of its first term.
TEST(OldDefinitions, DoNotRoundInRecursiveQueries) {
  Bed db;
  ASSERT_EQ(db.Line("CREATE DOMAIN whole AS numeric(3); CREATE VIEW v AS WITH RECURSIVE r(n) AS "
                    "(SELECT 1::whole UNION ALL SELECT (n + 0.6)::whole FROM r WHERE n < 3) "
                    "SELECT n FROM r"),
            "");
  testing::RewriteRelation(db, "v", [](catalog::Relation& view) {
    view.set_query(
        "WITH RECURSIVE r(n) AS (SELECT 1::whole UNION ALL SELECT n + 0.6 FROM r WHERE n < 3) "
        "SELECT n FROM r");
  });
  EXPECT_EQ(db.Ask("TABLE v").state, "42804");
  EXPECT_TRUE(db.Ask("TABLE v").error.contains("has type public.whole"));
}

// Claim: a stored ROW() value gains the new fields of its type.
TEST(Definitions, FollowNewFields) {
  Bed db;
  ASSERT_EQ(db.Line("CREATE TYPE c AS (a int); CREATE VIEW v AS SELECT ROW(1)::c"), "");
  EXPECT_EQ(db.Line("ALTER TYPE c ADD ATTRIBUTE b int; TABLE v"), "(1,)");
}

// Claim: a clause that is not implemented is refused, not ignored.
TEST(Definitions, RefuseWhatTheyWouldIgnore) {
  Bed db;
  db.Ask("CREATE TABLE t (a text)");
  for (const std::string_view text :
       {"CREATE TABLE u (a text COLLATE \"en_US.utf8\")", "CREATE INDEX ON t (a COLLATE \"de_DE\")",
        "ALTER TABLE t ALTER a TYPE text COLLATE \"de_DE\"", "CREATE INDEX ON t (a) TABLESPACE x",
        "COPY t FROM STDIN (ENCODING 'BIG5')", "COPY t TO STDOUT (QUOTE '\"')"}) {
    EXPECT_EQ(db.Ask(text).state, "0A000") << text;
  }
  EXPECT_EQ(db.Ask("COPY t TO STDOUT (FORMAT csv, FORMAT csv)").state, "42601");
  EXPECT_EQ(db.Ask("COPY t TO STDOUT (ENCODING 'utf-8', FORMAT csv, HEADER 1)").state, "");
}

// Claim: a grant is on one table, not on whichever has its oid in a database of the same name.
TEST(DroppedDatabase, LeavesNoGrantToItsSuccessor) {
  Bed before;
  Bed after;
  door::FakeAccess users(before.database().world());
  before.database().host.access = &users.access;
  // Both simulations have one seed.
  for (int i = 0; i < 1000; ++i) after.database().world().random().Next();
  before.Ask("CREATE TABLE t (n int); CREATE USER reader PASSWORD 'x'");
  before.Ask("GRANT SELECT ON t TO reader");
  after.Ask("CREATE TABLE t (n int)");
  ASSERT_EQ(before.Line("SELECT 't'::regclass::int"), after.Line("SELECT 't'::regclass::int"));
  after.database().host.access = &users.access;
  constexpr std::string_view kMay = "SELECT has_table_privilege('reader', 't', 'select')";
  EXPECT_EQ(before.Line(kMay), "t");
  EXPECT_EQ(after.Line(kMay), "f");
  after.database().host.access = nullptr;
}

// Claim: the char(n) default that version 9 stored gives its whole text.
TEST(OldDefinitions, HaveWholeCharacterDefaults) {
  Bed db;
  db.Ask("CREATE TABLE t (a char(5), b char(2)[])");
  RewriteRelation(db, "t", [](catalog::Relation& table) {
    table.mutable_columns(0)->set_default_text("'hello'::character");
    table.mutable_columns(1)->set_default_text("'{ab}'::character[]");
  });
  EXPECT_EQ(db.Line("INSERT INTO t DEFAULT VALUES RETURNING *"), "hello,{ab}");
}

// Claim: what PostgreSQL would do and is not done here is refused, and changes nothing.
TEST(Commands, AreRefusedInsteadOfIgnored) {
  Bed db;
  db.Ask("CREATE TABLE t (a int[]); INSERT INTO t VALUES ('{}')");
  EXPECT_EQ(db.Ask("BEGIN; DECLARE c BINARY CURSOR FOR TABLE t").state, "0A000");
  db.Ask("ROLLBACK");
  EXPECT_EQ(db.Ask("ALTER VIEW information_schema.tables RENAME TO v").state, "42501");
}

// Claim: a portal that a client has left open reads on after DDL in its transaction.
TEST(Commands, LeaveOpenPortalsReadable) {
  Bed db;
  db.Ask("CREATE TABLE t AS SELECT generate_series(1, 12000) AS n");
  db.Ask("BEGIN");
  Session& session = db.session();
  const auto query = db.sim().BlockOn(session.Prepare("SELECT n FROM t", {})).value();
  const auto portal = db.sim().BlockOn(session.Bind(query, {})).value();
  std::size_t count = db.sim().BlockOn(portal->Fetch(1)).value().rows.size();
  ASSERT_EQ(db.Ask("CREATE TABLE u ()").state, "");
  count += db.sim().BlockOn(portal->Fetch(20000)).value().rows.size();
  EXPECT_EQ(count, 12000U);
}

// Claim: DECLARE takes parameters, and a FETCH that was prepared for other columns is refused.
TEST(Commands, PassParametersToCursors) {
  Bed db;
  db.Ask("BEGIN");
  Session& session = db.session();
  const auto run = [&](const std::shared_ptr<const Prepared>& statement, Row values) {
    const auto portal = db.sim().BlockOn(session.Bind(statement, std::move(values))).value();
    const auto rows = db.sim().BlockOn(portal->Fetch(0));
    return rows ? rows->tag : std::string(rows.error().state);
  };
  const auto declare = db.sim().BlockOn(session.Prepare("DECLARE c CURSOR FOR SELECT $1 + 1", {}));
  EXPECT_EQ(run(declare.value(), {Datum(std::int64_t{41})}), "DECLARE CURSOR");
  EXPECT_EQ(db.Line("FETCH c"), "42");
  const auto fetch = db.sim().BlockOn(session.Prepare("FETCH c", {}));
  db.Ask("CLOSE c; DECLARE c CURSOR FOR SELECT 'a', 'b'");
  EXPECT_EQ(run(fetch.value(), {}), "0A000");
}

// Claim: a COPY without rows copies none.
TEST(Commands, CopyNothing) {
  Bed db;
  db.Ask("CREATE TABLE t (n int)");
  const auto copy = db.sim().BlockOn(db.session().Prepare("COPY t FROM STDIN", {})).value();
  const auto portal = db.sim().BlockOn(db.session().Bind(copy, {})).value();
  EXPECT_EQ(db.sim().BlockOn(portal->Fetch(0)).value().tag, "COPY 0");
}

// Claim: once its keyspace is dropped a session commits nothing more, and ends.
TEST(DroppedDatabase, EndsItsSessions) {
  Bed db;
  db.Ask("CREATE TABLE t (n int)");
  db.Ask("BEGIN; INSERT INTO t VALUES (1)");
  db.database().host.dropped = [] { return true; };
  EXPECT_EQ(db.Ask("COMMIT").state, "57P01");
  EXPECT_TRUE(db.session().TakeTold().end.has_value());
  EXPECT_EQ(db.Line(*db.ConnectElsewhere(), "SELECT count(*) FROM t"), "0");
}

}  // namespace
}  // namespace coterie::sql
