#include <fmt/format.h>
#include <gtest/gtest.h>

#include "sql/mutants.h"
#include "sql/rewrite/verify.h"
#include "sql/testing/bed.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace {

TEST(RewriteCheck, NoticesLostColumnsAndChangedTypes) {
  const ExprPtr column = Expr::Slot(0, type_oid::kBool);
  const logical::NodePtr empty = logical::Make({.kind = logical::Kind::kOneRow});
  const auto computed_over = [&](const logical::NodePtr& input) {
    return logical::MakeCompute(input, {0}, {Expr::Constant(type_oid::kBool, Datum(true))});
  };
  const logical::Query before{.root = computed_over(empty), .outputs = {column}};
  const auto accepts = [&](const logical::NodePtr& root, const ExprPtr& output) {
    return VerifyRewrite("a rule", before, {.root = root, .outputs = {output}}).has_value();
  };
  EXPECT_TRUE(accepts(logical::MakeFilter(before.root, {column}), column));
  EXPECT_FALSE(accepts(computed_over(logical::MakeFilter(empty, {column})), column));
  EXPECT_FALSE(accepts(empty, column));
  EXPECT_FALSE(accepts(before.root, Expr::Slot(0, type_oid::kText)));
}

class PlannerRules : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(db.Ask("CREATE TABLE author (id int PRIMARY KEY, name text, mentor int);"
                     "CREATE TABLE book (id int PRIMARY KEY, author int, editor int, pages int);"
                     "INSERT INTO author SELECT i, 'a' || i, nullif(i % 3, 0) "
                     "  FROM generate_series(1, 300) i;"
                     "INSERT INTO book SELECT i, 1 + i % 200, 1 + i % 200, i % 7 "
                     "  FROM generate_series(1, 1000) i;"
                     "CREATE INDEX ON book (author);"
                     "CREATE VIEW thick WITH (security_barrier) AS "
                     "  SELECT b.* FROM book b JOIN author a ON a.id = b.pages")
                  .state,
              "");
    ASSERT_EQ(db.Ask("ANALYZE").state, "");
  }
  void TearDown() override { active_mutant = Mutant::kNone; }

  std::size_t RowsRead(std::string_view query) {
    constexpr std::string_view kLabel = "Rows Read: ";
    const std::string plan = db.Line(fmt::format("EXPLAIN ANALYZE {}", query));
    return std::stoul(plan.substr(plan.rfind(kLabel) + kLabel.size()));
  }

  testing::Bed db;
};

// Claim: a rule that breaks the plan fails its statement with an error that names the rule.
TEST_F(PlannerRules, VerifierNamesTheBrokenRule) {
  const struct {
    Mutant mutant;
    std::string_view query, violation;
  } cases[] = {
      {Mutant::kFiltersWrongSide, "SELECT count(*) FROM author a JOIN book b ON a.id = b.author",
       "PushFilters: the left side of a join uses the right side"},
      {Mutant::kPrunesUsedColumns, "SELECT id FROM author ORDER BY -id",
       "PruneColumns: a column is used but not produced"},
      {Mutant::kInlinesSameColumns,
       "WITH a AS NOT MATERIALIZED (TABLE author) SELECT count(*) FROM a x JOIN a y USING (id)",
       "InlineWith: a column is produced twice"},
      {Mutant::kInlinesWrites, "WITH gone AS (DELETE FROM book WHERE id = 1) SELECT 1",
       "InlineWith: a write is lost"},
      {Mutant::kLimitsByFirstColumn, "TABLE author UNION ALL TABLE author ORDER BY name LIMIT 1",
       "PushLimits: a column is used with another type"}};
  verifies_plans = true;
  for (const auto& one : cases) {
    active_mutant = one.mutant;
    const testing::Seen broken = db.Ask(one.query);
    EXPECT_EQ(broken.state, "XX000") << one.query;
    EXPECT_TRUE((broken.error + broken.detail).contains(one.violation)) << broken.error;
    active_mutant = Mutant::kNone;
    EXPECT_EQ(db.Ask(one.query).error, "") << one.query;
  }
}

// Claim: each rule keeps the result, and without it the statement reads at least three times as
// much.
TEST_F(PlannerRules, EachSavesRows) {
  const struct {
    std::string_view rules, query, result;
  } cases[] = {
      {"inline_with", "WITH b AS (TABLE book) SELECT pages FROM b WHERE id = 10", "3"},
      {"merge_subqueries",
       "SELECT count(*) FROM author a LEFT JOIN (SELECT id AS n FROM book) b ON n = a.id", "300"},
      {"fold_constants",
       "SELECT name FROM author a WHERE NOT NOT id IN (SELECT author FROM book WHERE id = 1) = "
       "true OR false",
       "a2"},
      {"factor_or",
       "SELECT b.id FROM author a, book b WHERE (a.id = b.author AND b.id = 1) OR (a.id = b.author "
       "AND b.id = 2) ORDER BY 1",
       "1;2"},
      {"unnest_subqueries",
       "SELECT name FROM author a WHERE EXISTS (SELECT FROM book WHERE author = a.id AND id = 1)",
       "a2"},
      {"reduce_outer_joins",
       "SELECT a.name FROM author a LEFT JOIN book b ON b.author = a.id WHERE b.id = 1", "a2"},
      {"push_filters",
       "SELECT n FROM (SELECT author, count(*) n FROM book GROUP BY 1) s WHERE author = 5", "5"},
      {"equal_columns",
       "SELECT count(*) FROM author a JOIN book b ON b.editor = a.mentor JOIN book c ON c.id = "
       "b.id AND c.author = b.editor WHERE a.id = 1 AND a.mentor = 1",
       "5"},
      {"decorrelate",
       "SELECT count(*) FROM author a WHERE (SELECT count(*) FROM book WHERE editor = a.id) = 0",
       "100"},
      {"min_max", "SELECT min(id), max(author) FROM book", "1,200"},
      {"push_limits",
       "SELECT id FROM book UNION ALL SELECT id FROM author ORDER BY 1 LIMIT 2 OFFSET 1", "1;2"},
      {"prune_columns",
       "SELECT count(*) FROM author a LEFT JOIN (SELECT editor, max(id) FROM book GROUP BY 1) b ON "
       "editor = a.id",
       "300"},
  };
  for (const auto& one : cases) {
    db.Ask("RESET coterie.disabled_rules");
    EXPECT_EQ(db.Line(one.query), one.result) << one.query;
    const std::size_t with = RowsRead(one.query);
    ASSERT_EQ(db.Ask(fmt::format("SET coterie.disabled_rules = '{}'", one.rules)).state, "");
    EXPECT_EQ(db.Line(one.query), one.result) << one.query;
    EXPECT_GE(RowsRead(one.query), 3 * with) << one.rules;
  }
}

// Claim: the conditions under which a rule applies are needed.
TEST_F(PlannerRules, MutantsAreKilled) {
  const struct {
    Mutant mutant;
    std::string_view query, result;
  } cases[] = {
      {Mutant::kComputesAboveOuterJoin,
       "SELECT count(one) FROM author a LEFT JOIN (SELECT id, 1 AS one FROM book WHERE id < 3) b "
       "USING (id)",
       "2"},
      {Mutant::kNotInIsAntiJoin,
       "SELECT count(*) FROM book WHERE id NOT IN (SELECT mentor FROM author)", "0"},
      {Mutant::kBarrierLeaks, "SELECT count(*) FROM thick WHERE 6 / pages = 6", "143"},
      {Mutant::kOnFiltersPreservedSide,
       "SELECT count(*), count(b.id) FROM author a LEFT JOIN book b ON b.id = a.id AND a.id < 3",
       "300,2"},
      {Mutant::kCountOfNoGroupIsNull,
       "SELECT count(*) FROM author a WHERE (SELECT count(*) FROM book WHERE editor = a.id) = 0",
       "100"},
      {Mutant::kRemovesAnyLeftJoin,
       "SELECT count(*) FROM author a LEFT JOIN book b ON b.author = a.id", "1100"},
  };
  for (const auto& one : cases) {
    active_mutant = Mutant::kNone;
    EXPECT_EQ(db.Line(one.query), one.result) << one.query;
    active_mutant = one.mutant;
    // Another text, so that it is planned again.
    EXPECT_NE(db.Line(fmt::format("{} LIMIT ALL", one.query)), one.result) << one.query;
  }
}

// Claim: joins of every size are planned, on both sides of the limits of enumeration and of one
// graph.
TEST_F(PlannerRules, LongChainsOfJoinsUseTheirIndexes) {
  for (const int tables : {2, 10, 11, 64, 65, 200}) {
    for (const std::string_view join : {"JOIN", "LEFT JOIN"}) {
      std::string query = "SELECT t1.name";
      for (int i = 2; i <= tables; ++i) query += fmt::format(", t{}.id", i);
      query += " FROM author t1";
      for (int i = 2; i <= tables; ++i)
        query += fmt::format(" {0} author t{1} ON t{1}.id = t{2}.mentor", join, i, i - 1);
      query += " WHERE t1.id = 5";
      EXPECT_TRUE(db.Line(query).starts_with("a5,2")) << tables << join;
      EXPECT_EQ(RowsRead(query), tables) << join;
    }
  }
}

// Claim: views that each use a column of the next one twice do not double an expression each time.
TEST_F(PlannerRules, MergingKeepsExpressionsSmall) {
  std::string query = "SELECT id::numeric AS n FROM author WHERE id = 1";
  for (int i = 0; i < 60; ++i) query = fmt::format("SELECT n + n AS n FROM ({}) s", query);
  EXPECT_EQ(db.Line(fmt::format("SELECT n FROM ({}) s WHERE n > 0", query)), "1152921504606846976");
}

// Claim: a statement whose parts are copied exponentially often is refused, not planned for ever.
TEST_F(PlannerRules, AStatementThatIsTooComplexIsRefused) {
  std::string query = "SELECT 1";
  for (int i = 0; i < 60; ++i)
    query = fmt::format("SELECT id FROM author WHERE id = ({}) FOR UPDATE", query);
  EXPECT_EQ(db.Ask(query).state, "54001");
}

}  // namespace
}  // namespace coterie::sql
