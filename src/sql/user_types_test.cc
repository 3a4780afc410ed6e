// What the scripts about domains and composite types cannot show: other sessions, limits, encodings
// and older format versions.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>

#include "base/feature.h"
#include "sql/catalog/names.h"
#include "sql/testing/bed.h"
#include "sql/types/arrays.h"
#include "sql/types/enums.h"
#include "sql/types/forms.h"

namespace coterie::sql {
namespace {

// Claim: the OID of a domain tells how values of its base type are held, for every built-in type.
TEST(UserTypes, DomainOidsTellTheirRepresentation) {
  for (const Type& type : AllTypes()) {
    const Oid scalar = ArrayTypeOf(type.oid) == 0 && type.element != 0 ? type.element : type.oid;
    const char category = FindType(scalar)->category;
    const Oid domain = DomainOid(type.oid, UINT32_MAX);
    ASSERT_EQ(domain == 0, category == 'P' || category == 'X') << type.name;
    if (domain == 0) continue;
    EXPECT_TRUE(IsDomain(domain) && IsCatalogArray(ArrayTypeOf(domain))) << type.name;
    EXPECT_EQ(RepresentationOf(domain), type.oid) << type.name;
    EXPECT_EQ(RepresentationOf(DomainOid(domain, 1)), type.oid) << type.name;
    EXPECT_EQ(FormOf(domain), FormOf(type.oid)) << type.name;
  }
  for (const Oid row :
       {kFirstRowType, kLastRowType, kFirstTemporaryRowType, kLastTemporaryRowType}) {
    EXPECT_TRUE(IsCatalogArray(PartnerOf(row)));
    EXPECT_EQ(DefiningType(PartnerOf(row)), row);
  }
}

// Claim: a composite value survives the binary, row and key encodings, and a binary value that is
// cut anywhere is refused.
TEST(UserTypes, CompositeValuesRoundTrip) {
  testing::Bed db;
  ASSERT_EQ(db.Ask("CREATE TYPE e AS ENUM ('a'); CREATE DOMAIN d AS real[];"
                   "CREATE TYPE part AS (e e, d d); CREATE TYPE whole AS (n int2, parts part[])")
                .state,
            "");
  const CatalogNames names(db.database().catalog(), {kPublic});
  const TextStyle style{.names = &names};
  const Oid type = names.FindType({"whole"});
  const std::string text = R"text((-3,"{""(a,\\""{1.5,NULL}\\"")"",NULL,""(,)""}"))text";
  const SqlResult<Datum> value = FromText(type, -1, text, style);
  ASSERT_TRUE(value) << value.error().message;
  const std::string binary = ToBinary(type, *value);
  EXPECT_EQ(ToText(type, FromBinary(type, -1, binary, style).value(), {}), text);
  for (std::size_t size = 0; size < binary.size(); ++size)
    EXPECT_FALSE(FromBinary(type, -1, binary.substr(0, size), style)) << size;
  std::string stored, key;
  AppendValue(type, *value, stored);
  AppendKey(type, *value, true, key);
  std::string_view stored_left = stored, key_left = key;
  EXPECT_EQ(ToText(type, TakeValue(type, stored_left).value(), {}), text);
  EXPECT_EQ(Compare(type, TakeKey(type, true, key_left).value(), *value), 0);
}

// Claim: the deepest type that can be created can be stored in a key and read again.
// Releases without row types accepted these, unlike PostgreSQL.
TEST(UserTypes, RowsOfDifferentTablesMix) {
  testing::Bed db;
  ASSERT_EQ(db.Ask("CREATE TABLE a (x int); CREATE TABLE b (y text); INSERT INTO a VALUES (1); "
                   "INSERT INTO b VALUES ('z')")
                .error,
            "");
  EXPECT_EQ(db.Line("SELECT to_json(r)::text FROM (SELECT a AS r FROM a UNION ALL SELECT b FROM b) "
                    "s ORDER BY 1"),
            R"({"x":1};{"y":"z"})");
  EXPECT_EQ(db.Line("SELECT coalesce(a, b) FROM a, b"), "(1)");
  EXPECT_EQ(db.Line("SELECT CASE WHEN x = 0 THEN a ELSE ROW(2) END FROM a"), "(2)");
  EXPECT_EQ(db.Line("SELECT ARRAY[a, b] FROM a, b"), "{(1),(z)}");
}

TEST(UserTypes, NestingHasALimit) {
  testing::Bed db;
  ASSERT_EQ(db.Ask("CREATE TYPE t1 AS (f int)").state, "");
  std::string path = "k.f", selected = "(k).f";
  for (int depth = 2; depth < kTypeDepthMax; ++depth) {
    ASSERT_EQ(db.Ask(fmt::format("CREATE TYPE t{} AS (f t{})", depth, depth - 1)).state, "");
    path += ".f";
    selected += ".f";
  }
  ASSERT_EQ(db.Ask(fmt::format("CREATE TABLE deep (k t{} PRIMARY KEY); INSERT INTO deep ({}) "
                               "VALUES (7)",
                               kTypeDepthMax - 1, path))
                .error,
            "");
  EXPECT_EQ(db.Line(fmt::format("SELECT {} FROM deep", selected)), "7");
  EXPECT_EQ(db.Ask("CREATE TYPE deeper AS (f deep)").state, "54000");
  EXPECT_EQ(db.Ask("ALTER TYPE t1 ADD ATTRIBUTE g int[]").state, "54000");
}

// Claim: a transaction that wrote under the old definition of a type cannot commit after the
// change.
TEST(UserTypes, WritersNoticeAChangedType) {
  for (const char* const change :
       {"ALTER DOMAIN d ADD CHECK (VALUE > 0)", "ALTER TYPE c ADD ATTRIBUTE b int",
        "ALTER TYPE e RENAME VALUE 'x' TO 'y'"}) {
    testing::Bed db;
    ASSERT_EQ(db.Ask("CREATE DOMAIN d AS int; CREATE TYPE c AS (a int); CREATE TYPE e AS ENUM "
                     "('x'); CREATE TABLE t (d d, c c, e e)")
                  .state,
              "");
    const auto writer = db.ConnectElsewhere();
    db.shares_table_locks = false;
    ASSERT_EQ(db.Ask(*writer, "BEGIN; INSERT INTO t VALUES (-1, ROW(1), 'x')").state, "");
    ASSERT_EQ(db.Ask(change).error, "") << change;
    EXPECT_EQ(db.Ask(*writer, "COMMIT").state, "40001") << change;
    EXPECT_EQ(db.Line("SELECT count(*) FROM t"), "0") << change;
  }
}

// Claim: a change is refused, and has no effect, if a definition could not follow it.
TEST(UserTypes, DefinitionsThatCannotFollowRefuseTheChange) {
  testing::Bed db;
  ASSERT_EQ(db.Ask("CREATE TYPE c AS (a int, b int); CREATE TYPE e AS ENUM ('x');"
                   "CREATE TABLE t (c c DEFAULT '(1,2)', e e[] DEFAULT '{x}')")
                .state,
            "");
  for (const char* const change :
       {"ALTER TYPE c ADD ATTRIBUTE z int", "ALTER TYPE c DROP ATTRIBUTE a, ADD ATTRIBUTE z int",
        "ALTER TYPE e RENAME VALUE 'x' TO 'y'"}) {
    EXPECT_EQ(db.Ask(change).state, "0A000") << change;
  }
  EXPECT_EQ(db.Line("INSERT INTO t DEFAULT VALUES RETURNING c, e"), "(1,2),{x}");
}

// Claim: another session's temporary table keeps values with the old fields, and using a field that
// they lack is an error.
TEST(UserTypes, OldValuesInTemporaryTablesAreNotMisread) {
  testing::Bed db;
  const auto other = db.Connect();
  ASSERT_EQ(db.Ask("CREATE TYPE c AS (a int, b text)").state, "");
  ASSERT_EQ(db.Ask(*other, "CREATE TEMP TABLE t AS SELECT ROW(1, 'x')::c AS v").state, "");
  ASSERT_EQ(db.Ask("ALTER TYPE c DROP ATTRIBUTE a").state, "");
  EXPECT_EQ(db.Ask(*other, "SELECT (v).b FROM t").state, "42804");
  EXPECT_EQ(db.Ask(*other, "UPDATE t SET v.b = 'y'").state, "42804");
  EXPECT_EQ(db.Line(*other, "SELECT v FROM t"), "(1,x)");
}

}  // namespace
}  // namespace coterie::sql
