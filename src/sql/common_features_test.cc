#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "base/feature.h"
#include "sql/testing/bed.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace {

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
