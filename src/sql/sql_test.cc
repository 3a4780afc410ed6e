#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/random.h"
#include "sql/catalog/layout.h"
#include "sql/guard.h"
#include "sql/parse/parser.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::Seen;

// Claim: a table takes rows, gives them back, changes and loses them, by its rules.
TEST(Sql, OneTable) {
  Bed db;
  EXPECT_EQ(
      db.Ask("CREATE TABLE t (id int PRIMARY KEY, name text NOT NULL, n numeric(6,2) DEFAULT 1.5, "
             "CHECK (id > 0))")
          .tag,
      "CREATE TABLE");
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES (2, 'b', 2), (1, 'a', DEFAULT)").tag, "INSERT 0 2");
  EXPECT_EQ(db.Line("SELECT * FROM t ORDER BY id"), "1,a,1.50;2,b,2.00");
  EXPECT_EQ(db.Line("SELECT name FROM t WHERE id = 2"), "b");
  EXPECT_EQ(db.Line("INSERT INTO t VALUES (1, 'c')"),
            "23505 duplicate key value violates unique constraint \"t_pkey\"");
  EXPECT_EQ(db.Line("INSERT INTO t VALUES (3, NULL)"),
            "23502 null value in column \"name\" of relation \"t\" violates not-null constraint");
  EXPECT_EQ(db.Line("INSERT INTO t VALUES (-3, 'x')"),
            "23514 new row for relation \"t\" violates check constraint \"t_id_check\"");
  EXPECT_EQ(db.Line("UPDATE t SET n = n + 1, name = name || '!' WHERE id = 1 RETURNING n, name"),
            "2.50,a!");
  EXPECT_EQ(db.Ask("DELETE FROM t WHERE id = 2").tag, "DELETE 1");
  EXPECT_EQ(db.Line("SELECT count(*), max(id), sum(n) FROM t"), "1,1,2.50");
  EXPECT_EQ(db.Ask("DROP TABLE t").tag, "DROP TABLE");
  EXPECT_EQ(db.Line("SELECT * FROM t"), "42P01 relation \"t\" does not exist");
}

// Claim: a transaction takes effect whole or not at all, and refuses everything after an error.
TEST(Sql, Transactions) {
  Bed db;
  const auto other = db.Connect();
  db.Ask("CREATE TABLE t (id int PRIMARY KEY, n int)");
  db.Ask("INSERT INTO t VALUES (1, 10)");
  EXPECT_EQ(db.Ask("BEGIN").tag, "BEGIN");
  EXPECT_EQ(db.Ask("UPDATE t SET n = 11").tag, "UPDATE 1");
  EXPECT_EQ(db.Line(*other, "SELECT n FROM t"), "10");
  EXPECT_EQ(db.Line("SELECT n FROM t"), "11");
  EXPECT_EQ(db.Ask("COMMIT").tag, "COMMIT");
  EXPECT_EQ(db.Line(*other, "SELECT n FROM t"), "11");

  db.Ask("BEGIN");
  db.Ask("DELETE FROM t");
  EXPECT_EQ(db.Ask("SELECT 1/0").state, "22012");
  EXPECT_EQ(db.Ask("SELECT 1").state, "25P02");
  EXPECT_EQ(db.Ask("COMMIT").tag, "ROLLBACK");
  EXPECT_EQ(db.Line("SELECT n FROM t"), "11");
  // Several statements at once are one transaction, too.
  EXPECT_EQ(db.Ask("DELETE FROM t; SELECT 1/0").state, "22012");
  EXPECT_EQ(db.Line("SELECT n FROM t"), "11");
}

// Claim: of two transactions that change what the other has read one begins anew, and a statement
// that stands alone does so by itself.
TEST(Sql, Conflicts) {
  Bed db;
  const auto other = db.Connect();
  db.Ask("CREATE TABLE t (id int PRIMARY KEY, n int)");
  db.Ask("INSERT INTO t VALUES (1, 10)");
  db.Ask("BEGIN ISOLATION LEVEL SERIALIZABLE");
  EXPECT_EQ(db.Line("SELECT n FROM t"), "10");
  EXPECT_EQ(db.Ask(*other, "UPDATE t SET n = n + 100").tag, "UPDATE 1");
  EXPECT_EQ(db.Ask("UPDATE t SET n = 11").state, "40001");
  EXPECT_EQ(db.Ask("COMMIT").tag, "ROLLBACK");
  EXPECT_EQ(db.Line("SELECT n FROM t"), "110");
  db.ranges().contended = 3;
  EXPECT_EQ(db.Ask("UPDATE t SET n = n + 1").tag, "UPDATE 1");
  EXPECT_EQ(db.ranges().contended, 0);
  EXPECT_EQ(db.Line("SELECT n FROM t"), "111");
}

// Claim: a table that a transaction makes takes more rows in it than a transaction may write, and
// leaves nothing behind if it ends without effect.
TEST(Sql, ManyRowsInANewTable) {
  Bed db;
  EXPECT_EQ(db.Ask("BEGIN; CREATE TABLE t (a int, b int); INSERT INTO t SELECT g, g % 7 FROM "
                   "generate_series(1, 5000) g; COMMIT")
                .tag,
            "COMMIT");
  EXPECT_EQ(db.Line("SELECT count(*), sum(a) FROM t"), "5000,12502500");
  EXPECT_EQ(db.Ask("ALTER TABLE t ADD PRIMARY KEY (a)").tag, "ALTER TABLE");
  EXPECT_EQ(db.Ask("CREATE INDEX ON t (b)").tag, "CREATE INDEX");
  EXPECT_EQ(db.Line("SELECT a, b FROM t WHERE a = 4711"), "4711,0");
  EXPECT_EQ(db.Line("SELECT count(*) FROM t WHERE b = 3"), "714");
  const std::size_t before = db.ranges().CountOf(StorageKey(0).substr(0, 2));
  db.Ask("BEGIN; CREATE TABLE u AS SELECT * FROM t; ROLLBACK");
  db.Ask("DROP TABLE IF EXISTS u");
  db.sim().RunFor(1s);
  EXPECT_EQ(db.ranges().CountOf(StorageKey(0).substr(0, 2)), 10000u) << before;
  db.Ask("DROP TABLE t");
  db.sim().RunFor(1s);
  EXPECT_EQ(db.ranges().CountOf(StorageKey(0).substr(0, 2)), 0u);
}

// Claim: a row is read by its key with one look at the catalog's version and one at the row.
TEST(Sql, PointReads) {
  Bed db;
  db.Ask(
      "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, g FROM "
      "generate_series(1, 900) g");
  db.Ask("SELECT n FROM t WHERE id = 7");
  const std::size_t before = db.ranges().scans;
  EXPECT_EQ(db.Line("SELECT n FROM t WHERE id = 7"), "7");
  EXPECT_EQ(db.ranges().scans - before, 2u);
}

// Claim: what a statement cannot be is refused with PostgreSQL's state, however deep or long it is.
TEST(Sql, BadStatements) {
  Bed db;
  EXPECT_EQ(db.Ask("SELEC 1").state, "42601");
  EXPECT_EQ(db.Ask("SELECT " + std::string(20000, '(') + "1" + std::string(20000, ')')).state,
            "54001");
  std::string deep = "SELECT 1";
  for (int i = 0; i < 20000; ++i) deep += " + 1";
  EXPECT_EQ(db.Ask(deep).state, "54001");
  std::string wide = "SELECT 1 WHERE 1 IN (1";
  for (int i = 0; i < 20000; ++i) wide += ", 1";
  EXPECT_EQ(db.Line(wide + ")"), "1");
  EXPECT_EQ(db.Ask("SELECT nope").state, "42703");
  EXPECT_EQ(db.Ask("SELECT nope()").state, "42883");
  EXPECT_EQ(db.Ask("LOAD 'library'").state, "0A000");
}

/// `inner` inside of `times` copies of `around`, in which @ stands for the next level.
std::string Nested(std::string_view around, std::string_view inner, int times) {
  const std::size_t at = around.find('@');
  std::string out;
  for (int i = 0; i < times; ++i) out += around.substr(0, at);
  out += inner;
  for (int i = 0; i < times; ++i) out += around.substr(at + 1);
  return out;
}

// Claim: every way of nesting ends with an answer or with 54001, at any depth.
TEST(Sql, DeepStatements) {
  Bed db;
  EXPECT_EQ(
      db.Line("SELECT count(*) FROM (" + Nested("@ UNION ALL SELECT 1", "SELECT 1", 1000) + ") s"),
      "1001");
  EXPECT_EQ(db.Line(Nested("@ UNION SELECT 1", "SELECT 1", 1000)), "1");
  EXPECT_EQ(db.Line("SELECT " + Nested("@+1", "0", 600)), "600");
  EXPECT_EQ(db.Ask("SELECT " + Nested("(@" + Nested("@+1", "", 400) + ")", "1", 20)).state,
            "54001");
  const std::pair<std::string_view, std::string_view> kShapes[] = {
      {"@+1", "1"},
      {"@::int", "1"},
      {"abs(@)", "1"},
      {"(SELECT @)", "1"},
      {"ROW(@)", "1"},
      {"ARRAY[@]", "1"},
      {"NOT @", "true"},
      {"@ IS NULL", "1"},
      {"* FROM (SELECT @) s", "1"},
      {"@ EXCEPT SELECT 1", "1"},
      {"@ CROSS JOIN (SELECT) s", "FROM (SELECT) t"}};
  for (const auto& [around, inner] : kShapes) {
    for (int times = 300; times < 30'000; times = times * 5 / 2) {
      const std::string state = db.Ask("SELECT " + Nested(around, inner, times)).state;
      const bool of_shape = state == "54000" || state == "42712";  // dimensions, aliases
      EXPECT_TRUE(state.empty() || state == "54001" || of_shape) << around << times << state;
    }
  }
  std::string chain = "WITH q0 AS (SELECT 1)";
  for (int i = 1; i <= 3000; ++i) chain += fmt::format(", q{} AS (TABLE q{})", i, i - 1);
  EXPECT_EQ(db.Ask(chain + " TABLE q3000").state, "54001");
  // The grammar itself recurses over the first ORDER BY to place its error.
  EXPECT_EQ(
      Parse("(SELECT 1 ORDER BY " + Nested("@+1", "1", 300'000) + ") ORDER BY 1").error().state,
      "42601");
  EXPECT_EQ(db.Ask("WITH RECURSIVE r(x) AS (SELECT ROW(1) UNION ALL SELECT ROW(x) FROM r) "
                   "SELECT count(*) FROM r")
                .state,
            "54001");
}

// Claim: an operand that a construct uses twice is computed once, so nesting takes linear time.
TEST(Sql, NestedOperandsAreComputedOnce) {
  Bed db;
  for (const std::string_view around :
       {"NULLIF(@, 0)", "CASE @ WHEN 0 THEN 0 WHEN 1 THEN 1 END", "(@ BETWEEN 0 AND 2)::int",
        "(1 BETWEEN SYMMETRIC @ AND 0)::int", "((@, 1) < (1, 2))::int",
        "((@, 1) IN ((0, 0), (1, 1)))::int", "NULLIF((SELECT @), 0)"}) {
    EXPECT_EQ(db.Line("SELECT " + Nested(around, "n", 60) + " FROM (VALUES (1)) v(n) GROUP BY n"),
              "1")
        << around;
  }
}

// Claim: values count towards a statement's memory while they are built; shared ones count once.
TEST(Sql, IntermediateValuesAreCharged) {
  Bed db;
  for (const std::string& text :
       {std::string(
            "WITH RECURSIVE r(s) AS (SELECT repeat('x', 1000) UNION ALL SELECT s || s FROM r) "
            "SELECT count(*) FROM r"),
        "SELECT " + Nested("s, @", "s", 300) + " FROM repeat('x', 1000000) s",
        std::string(
            "SELECT s || g FROM repeat('x', 1000000) s, generate_series(1, 1000) g ORDER BY 1"),
        "SELECT " + Nested("ROW(x, x) x FROM (SELECT @) s", "repeat('x', 1000000) x", 40)}) {
    const std::string state = db.Ask(text).state;
    EXPECT_TRUE(state == "53200" || state == "54000") << text << state;
  }
  EXPECT_EQ(db.Line("SELECT count(*) FROM (SELECT rank() OVER (ORDER BY e) FROM "
                    "(SELECT jsonb_agg(repeat('x', 500)) d FROM generate_series(1, 2000)) t, "
                    "jsonb_array_elements(d) e) s"),
            "2000");
}

// Claim: much work in few rows yields, even within one expression, and so can be cancelled.
TEST(Sql, CostlyExpressionsCanBeCancelled) {
  Bed db;
  const std::pair<std::string, std::string_view> kCostly[] = {
      {"SELECT octet_length(" +
           Nested("(@ || (SELECT 'y'))", "repeat(repeat('x', 1000), 2000)", 2) +
           Nested("@ || 'z'", "", 50) + ")",
       "2000052"},
      {"SELECT sum(octet_length(s || g)) FROM repeat('x', 100000) s, generate_series(10, 99) g",
       "9000180"}};
  for (const auto& [text, answer] : kCostly) {
    EXPECT_EQ(db.Line(text), answer);
    db.session().Cancel();
    EXPECT_EQ(db.Ask(text).state, "57014") << text;
  }
}

runtime::Task<SqlResult<bool>> Misread(Datum value) { co_return value.boolean(); }

// Claim: a bug in the SQL layer becomes XX000.
TEST(Sql, InternalErrorsAreContained) {
  Bed db;
  EXPECT_EQ(db.sim().BlockOn(Misread(Datum(1.5))).error().state, "XX000");
  Row row;
  EXPECT_EQ(Contain([&] { row[0] = Datum(true); }).error().state, "XX000");
  EXPECT_EQ(Contain([&] { row.emplace_back(Datum().text()); }).error().state, "XX000");
  EXPECT_TRUE(Contain([&] { row.emplace_back(true); }));
}

// Claim: a clause that the binder does not consume is refused by name.
TEST(Sql, UnreadClausesAreRefused) {
  Bed db;
  db.Ask("CREATE TABLE t (id int PRIMARY KEY, a int[])");
  const std::pair<std::string_view, std::string_view> kClauses[] = {
      {"INSERT INTO t VALUES (1) ON CONFLICT (id text_ops) DO NOTHING", "operator class"},
      {"SELECT xmlelement(name a)", "XML"},
      {"SELECT '(1,2)'::point", "point"},
      {"SELECT cmin FROM t", "cmin"},
      {"SELECT xmin = pg_current_xact_id()::xid FROM t", "xmin"},
      {"UPDATE t SET a = NULL RETURNING xmax", "xmax"},
      {"SELECT ctid FROM pg_class", "ctid"}};
  for (const auto& [text, name] : kClauses) {
    const Seen seen = db.Ask(text);
    EXPECT_EQ(seen.state, "0A000") << text;
    EXPECT_TRUE(seen.error.contains(name)) << seen.error;
  }
}

/// Expands each #X in `form` by a drawn rule of the grammar. The first rules of a symbol do not
/// recurse; only those are drawn at depth 0.
std::string DrawSql(std::string_view form, int depth, Random& random) {
  struct Symbol {
    std::size_t plain;
    std::vector<std::string_view> rules;
  };
  static const std::map<char, Symbol> kGrammar = {
      {'S',
       {0,
        {"#Q", "#Q", "#Q",
         "INSERT INTO u SELECT #N, #N ON CONFLICT (k) DO UPDATE SET v = excluded.v",
         "UPDATE t SET n = #N, a = #A WHERE #B RETURNING #V",
         "DELETE FROM u USING t WHERE #B AND v = n RETURNING #V", "SELECT #V, #V FROM #F WHERE #B",
         "SELECT #V, #G FROM #F GROUP BY 1 HAVING #G IS NOT NULL",
         "SELECT DISTINCT #V, #W FROM #F ORDER BY 2, 1"}}},
      {'Q',
       {2,
        {"SELECT n FROM t", "VALUES (1), (NULL)", "SELECT #N FROM #F WHERE #B", "SELECT #G FROM #F",
         "SELECT #G FROM #F GROUP BY ROLLUP (#N, #V)", "SELECT #W FROM #F", "(#Q) UNION (#Q)",
         "(#Q) EXCEPT ALL (#Q)", "SELECT #N FROM #F ORDER BY #V LIMIT 2",
         "WITH w(x) AS (#Q) SELECT (SELECT min(x) FROM w) + #N FROM t",
         "WITH RECURSIVE w(x) AS (SELECT 1 UNION SELECT (x + #N)::int % 3 FROM w, t) TABLE w"}}},
      {'F',
       {1,
        {"t", "t", "t LEFT JOIN u ON #B", "t FULL JOIN u ON n = v",
         "u, t LEFT JOIN LATERAL (#Q) l(x) ON #B", "t, unnest(#A) WITH ORDINALITY e",
         "t, generate_series(#N, 2) g", "t JOIN (#Q) q(n) USING (n)"}}},
      {'N',
       {6,
        {"n", "id", "0", "2", "1.5", "NULL::int", "(#N + #N)", "NULLIF(#N, #N)", "coalesce(#N, #N)",
         "CASE #N WHEN #N THEN #N END", "(SELECT * FROM (#Q) s LIMIT 1)", "(#A)[#N]", "unnest(#A)",
         "length((#V)::text)", "(SELECT #G)"}}},
      {'A',
       {3,
        {"a", "'{}'::int[]", "NULL::int[]", "ARRAY[(#N)::int]", "ARRAY[#A, #A]", "(#A || #A)",
         "ARRAY(#Q)::int[]"}}},
      {'B',
       {2,
        {"true", "n > 1", "#N < #N", "(#B OR NOT #B)", "#N BETWEEN #N AND #N", "#N IN (#Q)",
         "EXISTS (#Q)", "#V IS NULL", "#N = ANY (#A)", "(#N, #V) IS DISTINCT FROM (#N, #V)",
         "ROW(#N) IN (#Q)", "(#N, #N) <= (#N, #N)", "#V IN (#V, NULL)"}}},
      {'V',
       {4,
        {"s", "t", "j", "NULL", "#N", "#N", "#A", "(#B)", "ROW(#V, #V)", "to_jsonb(#N)",
         "jsonb_array_elements(j)", "greatest(#V, NULL)"}}},
      {'G',
       {1,
        {"count(*)", "sum(#N)", "max(#N) FILTER (WHERE #B)", "count(DISTINCT #V)",
         "cardinality(array_agg(#N ORDER BY #V))"}}},
      {'W',
       {1,
        {"rank() OVER ()", "sum(#N) OVER (#O)", "lag(#N, (#N)::int, #N) OVER (#O)",
         "nth_value(#N, 2) OVER (#O)", "ntile((#N)::int) OVER (#O)"}}},
      {'O',
       {1,
        {"", "PARTITION BY #V ORDER BY #V",
         "ORDER BY #N DESC #U BETWEEN #E PRECEDING AND 1 PRECEDING",
         "ORDER BY #N #U BETWEEN 1 FOLLOWING AND #E FOLLOWING"}}},
      {'U', {3, {"ROWS", "RANGE", "GROUPS"}}},
      {'E', {4, {"UNBOUNDED", "0", "2", "9223372036854775807"}}}};
  std::string out;
  for (std::size_t i = 0; i < form.size(); ++i) {
    if (form[i] != '#') {
      out += form[i];
      continue;
    }
    const Symbol& symbol = kGrammar.at(form[++i]);
    const std::size_t choices = depth > 0 ? symbol.rules.size() : symbol.plain;
    out += DrawSql(symbol.rules[random.Below(choices)], depth - 1, random);
  }
  return out;
}

// Claim: no statement ends in an internal error, however its parts are combined.
TEST(Sql, DrawnStatementsHaveNoInternalErrors) {
  Bed db;
  ASSERT_EQ(
      db.Ask("CREATE TABLE t (id int PRIMARY KEY, n int, s text, a int[], j jsonb);"
             "INSERT INTO t VALUES (1, 2, 'x', '{1,NULL}', '[1]'), (2, NULL, NULL, NULL, NULL),"
             "(3, 2, '', '{{1},{2}}', '[]');"
             "CREATE TABLE u (k int PRIMARY KEY, v int); INSERT INTO u VALUES (1, 2), (2, 5)")
          .state,
      "");
  constexpr int kStatements = 2000;
  Random random(1);
  int answered = 0;
  for (int i = 0; i < kStatements; ++i) {
    const std::string text = DrawSql("#S", 2 + i % 3, random);
    const Seen seen = db.Ask("BEGIN; " + text);
    db.Ask("ROLLBACK");
    EXPECT_NE(seen.state, "XX000") << text << "\n" << seen.error;
    answered += seen.state.empty() ? 1 : 0;
  }
  EXPECT_GT(answered, kStatements / 3);
}

}  // namespace
}  // namespace coterie::sql
