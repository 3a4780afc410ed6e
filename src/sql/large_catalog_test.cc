// What a statement costs must not depend on how many other tables there are.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "sql/catalog/layout.h"
#include "sql/state/catalog_reader.h"
#include "sql/state/work.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;

/// Adds copies of a table with a primary key and a check. Statements would take ten times as long.
void AddManyTables(Bed& db, int count) {
  db.Ask("CREATE TABLE IF NOT EXISTS model (id int PRIMARY KEY, amount int CHECK (amount > 0))");
  db.ranges().mutations_max = 20'000;
  Work work(db.database());
  const auto catalog =
      std::make_shared<Catalog>(**db.sim().BlockOn(db.database().CatalogOf(&work)));
  catalog->NextVersion();
  catalog::Relation table = catalog->Find(kPublic, "model")->stored;
  for (int n = 0; n < count; ++n) {
    table.set_oid(catalog->NewOid());
    table.set_row_type(catalog->NewOid());
    table.set_name(fmt::format("other_{}", table.oid()));
    table.set_storage(1'000'000 + table.oid());
    table.mutable_checks(0)->set_oid(catalog->NewOid());
    table.mutable_checks(0)->set_name(table.name() + "_check");
    catalog::Index& key = *table.mutable_indexes(0);
    key.set_oid(catalog->NewOid());
    key.set_constraint_oid(catalog->NewOid());
    key.set_name(table.name() + "_pkey");
    key.set_storage(table.storage());
    catalog->NoteChange(table.oid());
    ASSERT_TRUE(work.Put(EntryKey(table.oid()), catalog->Put(table)));
  }
  ASSERT_TRUE(WriteCatalogVersion(*catalog, work));
  ASSERT_TRUE(db.sim().BlockOn(work.Commit()));
  db.database().NoteCatalog(catalog);
}

constexpr const char* kStatementsBesideManyTables[] = {
    "CREATE TABLE parent (id serial PRIMARY KEY, name text UNIQUE, n int CHECK (n > 0))",
    "CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE)",
    "CREATE INDEX ON child (parent)",
    "ALTER TABLE parent ADD COLUMN note text DEFAULT 'none'",
    "ALTER TABLE parent ALTER n TYPE bigint",
    "ALTER TABLE parent RENAME note TO remark",
    "CREATE VIEW names AS SELECT name FROM parent",
    "CREATE DOMAIN positive AS int CHECK (VALUE > 0)",
    "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
    "CREATE TRIGGER keep BEFORE INSERT ON child FOR EACH ROW EXECUTE FUNCTION keep()",
    "CREATE TABLE part (id positive) PARTITION BY RANGE (id)",
    "CREATE TABLE part_1 PARTITION OF part FOR VALUES FROM (1) TO (10)",
    "INSERT INTO part VALUES (1)",
    "BEGIN; INSERT INTO parent (n) VALUES (1); INSERT INTO child VALUES (1, 1); COMMIT",
    "SELECT * FROM parent FOR UPDATE",
    "DELETE FROM parent",
    "SELECT a.attname, t.typname, pg_get_expr(d.adbin, d.adrelid), col_description(c.oid, "
    "a.attnum) "
    "FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON "
    "a.attrelid = c.oid LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum "
    "JOIN pg_type t ON t.oid = a.atttypid WHERE c.relname IN ('parent') AND n.nspname = 'public'",
    "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE confrelid = 'parent'::regclass",
    "SELECT indexdef FROM pg_indexes WHERE tablename = 'child'",
    "CREATE TEMP TABLE scratch (id int)",
    "TRUNCATE parent CASCADE",
    "DROP FUNCTION keep CASCADE",
    "DROP TABLE parent, child, part, scratch CASCADE",
    "DROP DOMAIN positive",
};

/// Of each statement, and of what another node then does to follow it.
std::vector<std::uint64_t> CatalogStepsOfStatements(Bed& db, Session& elsewhere) {
  const char* const read = "SELECT count(*) FROM model";
  EXPECT_EQ(db.Line(elsewhere, read), "0");
  std::vector<std::uint64_t> out;
  out.reserve(std::size(kStatementsBesideManyTables));
  for (const char* const statement : kStatementsBesideManyTables) {
    PersistentMapSteps steps;
    runtime::reactor_local<PersistentMapSteps> = &steps;
    EXPECT_EQ(db.Ask(statement).error, "") << statement;
    EXPECT_EQ(db.Line(elsewhere, read), "0");
    runtime::reactor_local<PersistentMapSteps> = nullptr;
    out.push_back(steps.count);
  }
  return out;
}

// Steps in the catalog's maps grow only with the logarithm of its size. One walk over all tables,
// on either node, would add 10,000.
TEST(LargeCatalog, AStatementTakesAsManyStepsAmongTenThousandTablesAsAmongAHundred) {
  Bed db;
  const auto elsewhere = db.ConnectElsewhere();
  AddManyTables(db, 100);
  const std::vector<std::uint64_t> small = CatalogStepsOfStatements(db, *elsewhere);
  AddManyTables(db, 9900);
  const std::vector<std::uint64_t> large = CatalogStepsOfStatements(db, *elsewhere);
  for (std::size_t i = 0; i < small.size(); ++i)
    EXPECT_LE(large[i], (2 * small[i]) + 100) << kStatementsBesideManyTables[i];
  EXPECT_GT(small[0], 0U);
  EXPECT_LE(large[0], 2 * small[0]);
}

constexpr const char* kWholeCatalog =
    "SELECT (SELECT string_agg(oid || relname || relnamespace, ',' ORDER BY oid) FROM pg_class), "
    "(SELECT string_agg(oid || nspname, ',' ORDER BY oid) FROM pg_namespace), "
    "(SELECT string_agg(oid || typname, ',' ORDER BY oid) FROM pg_type WHERE oid >= 16384), "
    "(SELECT string_agg(oid || proname, ',' ORDER BY oid) FROM pg_proc WHERE oid >= 16384), "
    "to_regclass('a')::oid, to_regclass('b')::oid, to_regclass('public.c')::oid";

// A node that reads only the changed entries has the catalog of the node that changed them, however
// many versions it has missed.
TEST(LargeCatalog, AnotherNodeFollowsEveryKindOfChange) {
  const std::vector<std::string> changes = {
      "CREATE TABLE a (id serial PRIMARY KEY); CREATE TABLE b (id int REFERENCES a)",
      "ALTER TABLE a RENAME TO c; ALTER TABLE b RENAME TO a; ALTER TABLE c RENAME TO b",
      "BEGIN; CREATE TABLE c (); SAVEPOINT s; DROP TABLE a; ROLLBACK TO s; COMMIT",
      "CREATE SCHEMA s; CREATE TYPE s.e AS ENUM ('x'); CREATE DOMAIN s.d AS s.e",
      "CREATE FUNCTION s.f(s.d) RETURNS int LANGUAGE sql AS 'SELECT 1'",
      "BEGIN; LOCK TABLE c; COMMIT",
      "DROP TYPE s.e CASCADE",
      "DROP SCHEMA public CASCADE; ALTER SCHEMA s RENAME TO public",
      "CREATE TABLE c (id int)"};
  for (const std::size_t missed : {1U, 3U}) {
    Bed db;
    const auto elsewhere = db.ConnectElsewhere();
    db.Ask("CREATE TABLE first ()");
    ASSERT_EQ(db.Line(*elsewhere, kWholeCatalog), db.Line(kWholeCatalog));
    for (std::size_t i = 0; i < changes.size(); ++i) {
      ASSERT_EQ(db.Ask(changes[i]).error, "") << changes[i];
      if ((i + 1) % missed != 0) continue;
      EXPECT_EQ(db.Line(*elsewhere, kWholeCatalog), db.Line(kWholeCatalog)) << changes[i];
    }
  }
}

// A node that lacks the list of changes of a version reads all entries.
TEST(LargeCatalog, AVersionWithoutAListOfChangesIsReadWhole) {
  Bed db;
  const auto elsewhere = db.ConnectElsewhere();
  db.Ask("CREATE TABLE a ()");
  ASSERT_EQ(db.Line(*elsewhere, kWholeCatalog), db.Line(kWholeCatalog));
  const std::string lists = ChangesKey(0).substr(0, 2);
  ASSERT_EQ(db.ranges().CountOf(lists), 1U);
  db.Ask("CREATE TABLE b ()");
  Work work(db.database());
  ASSERT_TRUE(work.Remove(ChangesKey(db.database().catalog()->version())));
  ASSERT_TRUE(db.sim().BlockOn(work.Commit()));
  EXPECT_EQ(db.ranges().CountOf(lists), 1U);
  db.Ask("CREATE TABLE c ()");
  EXPECT_EQ(db.Line(*elsewhere, kWholeCatalog), db.Line(kWholeCatalog));
}

// A scan by a key gives the rows of a scan that cannot use it, for single keys and for so many that
// the whole table is computed and indexed.
TEST(LargeCatalog, KeysOfSystemTablesDoNotChangeResults) {
  Bed db;
  db.Ask(
      "CREATE TABLE a (id serial PRIMARY KEY, n int CHECK (n > 0)); COMMENT ON INDEX a_pkey IS 'x';"
      "CREATE TABLE b (id int REFERENCES a); CREATE VIEW v AS TABLE b; CREATE TYPE p AS (x int)");
  const std::multimap<std::string, std::string> keys = {{"pg_class", "oid"},
                                                        {"pg_class", "relname"},
                                                        {"pg_attribute", "attrelid"},
                                                        {"pg_constraint", "oid"},
                                                        {"pg_constraint", "confrelid"},
                                                        {"pg_index", "indexrelid"},
                                                        {"pg_description", "objoid"},
                                                        {"pg_type", "oid"},
                                                        {"pg_type", "typname"},
                                                        {"pg_type", "typrelid"},
                                                        {"pg_indexes", "indexname"},
                                                        {"pg_rewrite", "ev_class"}};
  for (const auto& [table, key] : keys) {
    const auto counts = db.Ask(fmt::format(
        "SELECT {1}, count(*) FROM {0} GROUP BY 1 ORDER BY 1 DESC LIMIT 12", table, key));
    ASSERT_FALSE(counts.rows.empty()) << table << counts.error;
    for (const std::vector<std::string>& row : counts.rows) {
      EXPECT_EQ(db.Line(fmt::format("SELECT count(*) FROM {} WHERE {} = '{}'", table, key, row[0])),
                row[1])
          << table << "." << key << " = " << row[0];
    }
    EXPECT_EQ(db.Line(fmt::format("SELECT bool_and(n = (SELECT count(*) FROM {0} WHERE {1} = k)) "
                                  "FROM (SELECT {1} AS k, count(*) AS n FROM {0} GROUP BY 1) g",
                                  table, key)),
              "t")
        << table << "." << key;
  }
}

}  // namespace
}  // namespace coterie::sql
