#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "base/feature.h"
#include "sql/testing/bed.h"
#include "sql/testing/rewrite_relation.h"

namespace coterie::sql {
namespace {

class Collations : public ::testing::Test {
 protected:
  void Run(std::string_view text) {
    const testing::Seen seen = db_.Ask(text);
    ASSERT_EQ(seen.state, "") << text << ": " << seen.error;
  }
  void CreateCaseInsensitive() {
    Run("CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false)");
  }
  bool Reads(std::string_view index, std::string_view query) {
    return db_.Line(fmt::format("EXPLAIN {}", query)).contains(fmt::format("using {} ", index));
  }

  testing::Bed db_;
};

// Claim: an index of sort keys serves equality, lists, ranges and order, and gives the rows that a
// table without it gives.
TEST_F(Collations, IndexesGiveTheRowsOfAScan) {
  CreateCaseInsensitive();
  for (const std::string_view collation : {"\"sv-x-icu\"", "ci"}) {
    Run(fmt::format(
        "CREATE TABLE plain (id int PRIMARY KEY, w varchar COLLATE {}, n int);"
        "INSERT INTO plain SELECT i, (ARRAY['a', 'Ä', 'A', 'z', 'ö', NULL, 'Z'])[i % 7 + 1] || "
        "i % 50, i FROM generate_series(1, 700) AS i;"
        "CREATE TABLE keyed (LIKE plain INCLUDING ALL); INSERT INTO keyed TABLE plain;"
        "CREATE INDEX by_word ON keyed (w); SET enable_seqscan = off",
        collation));
    for (const std::string_view rest :
         {"WHERE w = 'a7' ORDER BY id", "WHERE w IN ('Z1', 'ä2', 'Ä3', NULL) ORDER BY id",
          "WHERE w = ANY (ARRAY(SELECT 'z' || g FROM generate_series(1, 3) AS g)) ORDER BY id",
          "WHERE w > 'z48' AND w < 'ä1' ORDER BY w, id", "WHERE w IS NOT DISTINCT FROM 'A4'",
          "WHERE w IS NULL ORDER BY w, id LIMIT 5", "ORDER BY w DESC, id DESC LIMIT 120"}) {
      const std::string query = fmt::format("SELECT id, w FROM keyed {}", rest);
      Run(query);
      EXPECT_TRUE(Reads("by_word", query)) << collation << " " << rest;
      EXPECT_EQ(db_.Line(query), db_.Line(fmt::format("SELECT id, w FROM plain {}", rest)))
          << collation << " " << rest;
    }
    for (const std::string_view rest : {"w COLLATE \"C\" > 'z'", "w COLLATE \"C\" LIKE 'Ä1%'",
                                        "w = 'ä1' COLLATE ci", "w COLLATE \"C\" = 'A2'"}) {
      EXPECT_EQ(db_.Line(fmt::format("SELECT sum(n) FROM keyed WHERE {}", rest)),
                db_.Line(fmt::format("SELECT sum(n) FROM plain WHERE {}", rest)))
          << collation << " " << rest;
    }
    Run("DROP TABLE plain, keyed");
  }
}

// Claim: a node whose ICU differs from the one that built an index neither reads nor writes it, and
// REINDEX makes it usable.
TEST_F(Collations, AnIndexOfAnotherIcuIsLeftAloneUntilItIsRebuilt) {
  CreateCaseInsensitive();
  Run("CREATE TABLE t (w text COLLATE ci UNIQUE); INSERT INTO t VALUES ('a'), ('B');"
      "CREATE TABLE child (w text REFERENCES t (w)); SET enable_seqscan = off");
  const std::string_view query = "SELECT w FROM t WHERE w = 'b'";
  ASSERT_TRUE(Reads("t_w_key", query));
  testing::RewriteRelation(db_, "t", [](catalog::Relation& table) {
    table.mutable_indexes(0)->mutable_collators(0)->set_version("1.0");
  });
  EXPECT_FALSE(Reads("t_w_key", query));
  EXPECT_EQ(db_.Line(query), "B");
  for (const std::string_view write : {"INSERT INTO t VALUES ('c')", "UPDATE t SET w = w || 'x'",
                                       "DELETE FROM t", "INSERT INTO child VALUES ('A')"}) {
    EXPECT_EQ(db_.Ask(write).state, "55000") << write;
  }
  Run("REINDEX TABLE t; INSERT INTO child VALUES ('A')");
  EXPECT_TRUE(Reads("t_w_key", query));
  EXPECT_EQ(db_.Ask("INSERT INTO t VALUES ('b')").state, "23505");
}

// Claim: nor does such a node route rows by a partition key, whose partitions stay readable.
TEST_F(Collations, APartitionKeyOfAnotherIcuIsRefused) {
  Run("CREATE TABLE t (w text COLLATE \"de-x-icu\") PARTITION BY RANGE (w);"
      "CREATE TABLE part PARTITION OF t FOR VALUES FROM ('a') TO ('z'); INSERT INTO t VALUES "
      "('Ä')");
  testing::RewriteRelation(db_, "t", [](catalog::Relation& table) {
    table.mutable_partition_key()->mutable_parts(0)->mutable_sort_key()->set_version("1.0");
  });
  EXPECT_EQ(db_.Ask("INSERT INTO t VALUES ('b')").state, "55000");
  EXPECT_EQ(db_.Ask("SELECT * FROM t WHERE w < 'b'").state, "55000");
  EXPECT_EQ(db_.Line("TABLE part"), "Ä");
}

// Claim: what cannot honour a collation refuses it, and does not compare bytes.
TEST_F(Collations, AreRefusedWhereTheyWouldBeIgnored) {
  CreateCaseInsensitive();
  Run("CREATE TABLE t (id int PRIMARY KEY, de text COLLATE \"de-x-icu\", loose text COLLATE ci)");
  for (const std::string_view statement :
       {"SELECT t FROM t ORDER BY t", "SELECT DISTINCT ROW(loose) FROM t",
        "SELECT a = b FROM t a, t b", "SELECT array_remove(ARRAY[loose], 'a') FROM t",
        "SELECT text_larger(de, 'a') FROM t", "SELECT de COLLATE \"en_US.utf8\" FROM t",
        "CREATE COLLATION c (locale = 'de_DE')",
        "WITH RECURSIVE r AS (SELECT loose FROM t UNION SELECT loose FROM r) TABLE r",
        "CREATE TABLE p (w text COLLATE ci UNIQUE) PARTITION BY LIST (w COLLATE \"C\")",
        "CREATE TABLE e (w text COLLATE ci, EXCLUDE (w WITH =))",
        "CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT max(de) FROM t",
        "CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT count(*) FROM t GROUP BY loose"}) {
    EXPECT_EQ(db_.Ask(statement).state, "0A000") << statement;
  }
}

// Claim: bad locales and texts that would take ICU too long are errors.
TEST_F(Collations, RefuseBadInput) {
  for (const std::string& locale :
       {std::string("@colNumeric=lower"), std::string("dé"), std::string(100'000, 'a')}) {
    EXPECT_EQ(
        db_.Ask(fmt::format("CREATE COLLATION c (provider = icu, locale = '{}')", locale)).state,
        "22023");
  }
  const auto compare = [&](std::string_view text) {
    return db_.Ask(fmt::format("SELECT {} < 'b' COLLATE \"vi-x-icu\"", text)).state;
  };
  EXPECT_EQ(compare("'a' || repeat(U&'\\0301\\0316', 500)"), "");
  EXPECT_EQ(compare("'a' || repeat(U&'\\0301\\0316', 501)"), "54000");
  EXPECT_EQ(compare("repeat('abcdefgh', 2 * 1024 * 1024 + 1)"), "54000");
  EXPECT_EQ(
      db_.Line("SELECT substring(repeat('a', 200000) || 'b' SIMILAR '%#\"a?b#\"' ESCAPE '#')"),
      "ab");
}

}  // namespace
}  // namespace coterie::sql
