#include <gtest/gtest.h>

#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

TEST(TextRules, NewInlineViewsFollowCollate) {
  testing::Bed db;
  EXPECT_EQ(db.Line(R"(CREATE TABLE t (id int PRIMARY KEY, w text);
      CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT id, upper(w COLLATE "C") AS u FROM t;
      INSERT INTO t VALUES (1, 'né'); SELECT u FROM v)"),
            "Né");
}

TEST(TextRules, PatternsWithLookaroundAreBounded) {
  testing::Bed db;
  EXPECT_EQ(db.Ask("SELECT 'a' ~ repeat('(?=', 5000)").state, "2201B");
  EXPECT_EQ(db.Ask("SELECT 'a' ~ '(?=((a{250}){250}){250})'").state, "2201B");
  EXPECT_EQ(db.Ask("SELECT repeat('a', 50000) ~ '(?<=((a?){250}){40})'").state, "54000");
}

}  // namespace
}  // namespace coterie::sql
