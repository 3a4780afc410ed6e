#include <gtest/gtest.h>

#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

// Claim: what needs a file on the server, or would change a built-in object, is refused by name.
TEST(TextSearchObjects, RefuseServerFiles) {
  testing::Bed db;
  for (const auto& [text, name] : std::initializer_list<std::pair<const char*, const char*>>{
           {"CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = ispell, DICTFILE = x)", "ispell"},
           {"CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = synonym, SYNONYMS = x)", "synonym"},
           {"CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = simple, STOPWORDS = mine)", "mine"},
           {"CREATE TEXT SEARCH TEMPLATE t (LEXIZE = f)", "TEMPLATE"},
           {"ALTER TEXT SEARCH CONFIGURATION english DROP MAPPING FOR word", "english"}}) {
    const testing::Seen seen = db.Ask(text);
    EXPECT_EQ(seen.state, "0A000") << text;
    EXPECT_TRUE(seen.error.contains(name)) << seen.error;
  }
}

// Claim: prepared statements at another node follow a change of a configuration and of a setting.
TEST(TextSearchObjects, ReachCachedPlans) {
  testing::Bed db;
  db.Ask("CREATE EXTENSION pg_trgm; CREATE TEXT SEARCH CONFIGURATION c (COPY = english)");
  const auto other = db.ConnectElsewhere();
  db.Ask(*other, "PREPARE p AS SELECT to_tsvector('c', 'a'), to_tsvector('a'), 'tea' % 'team'");
  EXPECT_EQ(db.Line(*other, "EXECUTE p"), ",,t");
  db.Ask("ALTER TEXT SEARCH CONFIGURATION c ALTER MAPPING REPLACE english_stem WITH simple");
  EXPECT_EQ(db.Line(*other, "EXECUTE p"), "'a':1,,t");
  db.Ask(*other, "SET default_text_search_config = c; SET pg_trgm.similarity_threshold = 0.9");
  EXPECT_EQ(db.Line(*other, "EXECUTE p"), "'a':1,'a':1,f");
}

// Claim: a database keeps the word boundaries of its first change on all nodes, its stored vectors
// and its indexes of either age follow them, and only an older one is listed as outdated.
TEST(TextSearchObjects, KeepTheWordRulesOfTheirDatabase) {
  for (const bool is_old : {true, false}) {
    SCOPED_TRACE(is_old);
    testing::Bed db;
    db.SetVersion(is_old ? 11 : 12);
    ASSERT_EQ(db.Line(R"(CREATE TABLE t AS SELECT s, to_tsvector('simple', s) AS v
                         FROM (VALUES (U&'ab\+031350cd')) AS x (s))"),
              "");
    ASSERT_EQ(db.Line("CREATE EXTENSION pg_trgm; CREATE INDEX i ON t USING gin (s gin_trgm_ops)"),
              "");
    db.SetVersion(12);
    ASSERT_EQ(db.Line("CREATE TEXT SEARCH CONFIGURATION c (COPY = simple)"), "");
    const auto other = db.ConnectElsewhere();
    EXPECT_EQ(
        db.Line(
            *other,
            "SELECT length(v), v = to_tsvector('c', s), v @@ plainto_tsquery('simple', s) FROM t"),
        is_old ? "1,t,t" : "2,t,t");
    EXPECT_EQ(db.Line(R"(SELECT length(to_tsvector('simple', 'x <a "\e')))"), is_old ? "3" : "1");
    EXPECT_EQ(db.Line("SELECT kind, reason FROM coterie_outdated_objects"),
              is_old ? "database,word boundaries" : "");
    for (const std::string_view step :
         {"SET enable_seqscan = off",
          "DROP INDEX i; CREATE INDEX ON t USING gin (s gin_trgm_ops)"}) {
      ASSERT_EQ(db.Line(step), "");
      EXPECT_EQ(db.Line("SELECT count(*) FROM t WHERE 'cd' <% s"), is_old ? "0" : "1");
      EXPECT_EQ(db.Line(R"(SELECT count(*) FROM t WHERE s % U&'ab\+031350cd')"), "1");
      EXPECT_EQ(db.Line(R"(SELECT count(*) FROM t WHERE s LIKE U&'%b\+031350c%')"), "1");
    }
  }
}

// Claim: a check of version 11 keeps accepting the letters of Unicode 15, which queries do not
// know.
TEST(OldDefinitions, KeepTheirCharacterClasses) {
  testing::Bed db;
  db.SetVersion(11);
  ASSERT_EQ(db.Line(R"(CREATE TABLE t (s text CHECK (s ~ '\w')))"), "");
  db.SetVersion(12);
  EXPECT_EQ(db.Line(R"(INSERT INTO t VALUES (U&'\+031350') RETURNING s ~ '\w')"), "f");
}

// Claim: ts_stat cannot recurse without end.
TEST(TextSearchObjects, BoundNestedQueries) {
  testing::Bed db;
  db.Ask("CREATE VIEW v AS SELECT word::tsvector FROM ts_stat('TABLE v')");
  EXPECT_EQ(db.Ask("TABLE v").state, "54001");
}

}  // namespace
}  // namespace coterie::sql
