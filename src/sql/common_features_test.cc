#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "base/feature.h"
#include "sql/testing/bed.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace {

void RunAtFormatVersion(testing::Bed& db, std::uint32_t version) {
  db.database().host.has_feature = [version](Feature one) { return HasFeature(version, one); };
}

// Claim: rows whose keys differ only after many bytes have different ctids, and a ctid finds its
// row in a later statement, also after an UPDATE of other columns.
TEST(RowIdentity, CtidHoldsTheWholeKey) {
  testing::Bed db;
  db.Ask("CREATE TABLE t (k text PRIMARY KEY, n int); CREATE TABLE u (k text, n int)");
  for (const std::string_view table : {"t", "u"}) {
    db.Ask(fmt::format(
        "INSERT INTO {} SELECT repeat('x', 500) || n, n FROM generate_series(1, 600) n", table));
    EXPECT_EQ(db.Line(fmt::format("SELECT count(DISTINCT ctid) FROM {}", table)), "600");
    const std::string tid = db.Line(fmt::format("SELECT ctid FROM {} WHERE n = 300", table));
    EXPECT_EQ(db.Line(fmt::format("UPDATE {} SET n = -n WHERE n = 300 RETURNING ctid", table)),
              tid);
    EXPECT_EQ(db.Line(fmt::format("DELETE FROM {} WHERE ctid = '{}' RETURNING n", table, tid)),
              "-300");
  }
}

// Claim: a stored expression cannot depend on a row's identity.
TEST(RowIdentity, DefinitionsOfATableCannotUseCtid) {
  testing::Bed db;
  db.Ask("CREATE TABLE t (k int PRIMARY KEY)");
  EXPECT_NE(db.Ask("CREATE INDEX ON t ((ctid::text))").state, "");
  EXPECT_NE(db.Ask("ALTER TABLE t ADD CHECK (ctid IS NOT NULL)").state, "");
  EXPECT_EQ(db.Ask("CREATE TABLE u (a int); INSERT INTO u VALUES (1) RETURNING ctid").state,
            "0A000");
}

// Claim: the xmin of a system table's row changes when the row does, and not with users' rows.
TEST(RowIdentity, XminOfTheCatalogFollowsDefinitions) {
  constexpr std::string_view kXmin = "SELECT xmin FROM pg_class WHERE relname = 't'";
  testing::Bed db;
  db.Ask("CREATE TABLE t (k int)");
  const std::string before = db.Line(kXmin);
  db.Ask("INSERT INTO t VALUES (1)");
  EXPECT_EQ(db.Line(kXmin), before);
  db.Ask("ALTER TABLE t ADD n int");
  EXPECT_NE(db.Line(kXmin), before);
}

// Claim: before the upgrade, queries may use what older nodes lack, and views may not.
TEST(StoredQueries, NewClausesWaitForTheUpgrade) {
  testing::Bed db;
  db.Ask("CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1)");
  int number = 0;
  for (const std::string_view query :
       {"SELECT k FROM t TABLESAMPLE SYSTEM (100)", "SELECT k FROM t WHERE ctid IS NOT NULL",
        "SELECT k FROM t ORDER BY k FETCH FIRST 1 ROW WITH TIES",
        "SELECT j.k FROM t JOIN t u USING (k) AS j", "SELECT 1 AS k WHERE NOT pg_jit_available()",
        "SELECT 1 AS k FROM information_schema.character_sets",
        "SELECT count(*) + 1 AS k FROM pg_replication_origin"}) {
    const std::string create = fmt::format("CREATE VIEW v{} AS {}", ++number, query);
    RunAtFormatVersion(db, 10);
    EXPECT_EQ(db.Line(query), "1");
    EXPECT_EQ(db.Ask(create).state, "0A000") << query;
    RunAtFormatVersion(db, 11);
    EXPECT_EQ(db.Line(fmt::format("{}; TABLE v{}", create, number)), "1") << query;
  }
}

// Claim: system tables and columns that are new do not change what older names and views mean.
TEST(StoredQueries, NewSystemNamesCaptureNothing) {
  testing::Bed db;
  RunAtFormatVersion(db, 10);
  db.Ask(
      "CREATE TABLE pg_timezone_names (own int); CREATE VIEW v AS SELECT c.*, 'last' AS last FROM "
      "information_schema.columns c WHERE column_name = 'own'");
  RunAtFormatVersion(db, 11);
  EXPECT_EQ(db.Line("INSERT INTO pg_timezone_names VALUES (7) RETURNING own"), "7");
  EXPECT_EQ(db.Line("SELECT numeric_precision, udt_name, last FROM v"), "32,int4,last");
  EXPECT_EQ(db.Ask("TABLE v").columns.size(), 25U);
  EXPECT_EQ(db.Ask("CREATE VIEW w AS TABLE information_schema.columns; TABLE w").columns.size(),
            44U);
}

// Claim: definitions of version 10 still get the client's address as text, and later ones as inet.
TEST(StoredQueries, OlderOnesGetAddressesAsText) {
  testing::Bed db;
  RunAtFormatVersion(db, 10);
  db.database().host.knows_common_types = [] { return false; };
  ASSERT_EQ(db.Line(R"(
      CREATE TABLE t (n int DEFAULT length(inet_client_addr()), CHECK (inet_client_addr() !~ 'x'));
      CREATE VIEW matching AS SELECT count(*) FROM pg_stat_activity WHERE client_addr LIKE 'x%';
      CREATE VIEW own AS SELECT inet_client_addr() AS address)"),
            "");
  RunAtFormatVersion(db, 11);
  db.database().host.knows_common_types = [] { return true; };
  EXPECT_EQ(db.Ask("INSERT INTO t DEFAULT VALUES").state, "");
  EXPECT_EQ(db.Line("TABLE matching"), "0");
  EXPECT_EQ(db.Line("SELECT pg_typeof(address) FROM own"), "text");
  EXPECT_EQ(db.Line("CREATE VIEW later AS SELECT inet_client_addr() AS address; "
                    "SELECT pg_typeof(address) FROM later"),
            "inet");
}

// Claim: CREATE TABLE AS takes the parameters of the extended protocol.
TEST(CreateTableAs, TakesParameters) {
  testing::Bed db;
  Session& session = db.session();
  const auto prepared = db.sim().BlockOn(session.Prepare("SELECT $1 + 1 AS n INTO t", {}));
  ASSERT_TRUE(prepared.has_value());
  ASSERT_EQ((*prepared)->parameters, std::vector{type_oid::kInt4});
  const auto portal = db.sim().BlockOn(session.Bind(*prepared, {Datum(std::int64_t{41})}));
  ASSERT_TRUE(portal.has_value());
  const auto rows = db.sim().BlockOn((*portal)->Fetch(0));
  ASSERT_TRUE(rows.has_value());
  EXPECT_EQ(rows->tag, "SELECT 1");
  EXPECT_TRUE(db.sim().BlockOn(session.EndImplicit()).has_value());
  EXPECT_EQ(db.Line("TABLE t"), "42");
}

// Claim: normalization refuses a combining sequence that would take quadratic time.
TEST(Normalize, BoundsCombiningSequences) {
  testing::Bed db;
  EXPECT_EQ(db.Line("SELECT length(normalize('a' || repeat(U&'\\0301\\0323', 100), NFD))"), "201");
  EXPECT_EQ(db.Ask("SELECT normalize('a' || repeat(U&'\\0301\\0323', 50000))").state, "54000");
}

}  // namespace
}  // namespace coterie::sql
