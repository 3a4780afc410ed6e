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

// Claim: ts_stat cannot recurse without end.
TEST(TextSearchObjects, BoundNestedQueries) {
  testing::Bed db;
  db.Ask("CREATE VIEW v AS SELECT word::tsvector FROM ts_stat('TABLE v')");
  EXPECT_EQ(db.Ask("TABLE v").state, "54001");
}

}  // namespace
}  // namespace coterie::sql
