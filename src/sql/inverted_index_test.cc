// Inverted indexes: their rows against a table without indexes, what they read and write, and
// concurrent transactions.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "base/feature.h"
#include "base/knob.h"
#include "sql/mutants.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::LineOf;

/// Draws values and conditions. In a pattern, {w} is a word, {n} a small number, and {l} a word
/// that differs from its likes only behind the bytes that an index keeps.
class InvertedDraw {
 public:
  struct Column {
    std::string_view definition;
    std::vector<std::string_view> values;
    std::vector<std::string_view> conditions;
  };
  static const std::vector<Column>& Columns();

  explicit InvertedDraw(std::uint64_t seed) : random_(seed) {}

  std::string Value(const Column& column) {
    return Below(12) == 0 ? "NULL" : Filled(column.values[Below(column.values.size())]);
  }

  std::string Row(std::size_t id) {
    std::string out = std::to_string(id);
    for (const Column& column : Columns()) out += ", " + Value(column);
    return "(" + out + ")";
  }

  std::string Condition(int depth) {
    if (depth > 0 && Below(2) == 0) {
      const std::string left = Condition(depth - 1), right = Condition(depth - 1);
      return fmt::format("({} {} {})", left, Below(2) == 0 ? "AND" : "OR", right);
    }
    const Column& column = Columns()[Below(Columns().size())];
    const std::string test = Filled(column.conditions[Below(column.conditions.size())]);
    return Below(20) == 0 ? "NOT (" + test + ")" : test;
  }

  std::size_t Below(std::size_t end) { return random_() % end; }

 private:
  /// Low ones are frequent.
  std::size_t Skewed(std::size_t end) { return Below(1 + Below(end)); }

  std::string Filled(std::string_view pattern) {
    constexpr std::string_view kWords[] = {"apple", "apply", "berry", "cedar", "ced", "delta", "x"};
    std::string out;
    for (; !pattern.empty(); pattern.remove_prefix(1)) {
      const std::string_view mark = pattern.substr(0, 3);
      if (mark == "{w}") out += kWords[Skewed(std::size(kWords))];
      if (mark == "{n}") out += std::to_string(Skewed(10));
      if (mark == "{l}") out += std::string(210, 'l') + std::to_string(Below(4));
      if (mark == "{w}" || mark == "{n}" || mark == "{l}") {
        pattern.remove_prefix(2);
      } else {
        out += pattern.front();
      }
    }
    return out;
  }

  std::mt19937_64 random_;
};

const std::vector<InvertedDraw::Column>& InvertedDraw::Columns() {
  static const std::vector<Column> all = {
      {"a int[]",
       {"'{}'", "ARRAY[{n}]", "ARRAY[{n}, {n}, {n}]", "ARRAY[{n}, {n}, {n}, {n}]",
        "ARRAY[{n}, NULL]"},
       {"a @> ARRAY[{n}]", "a @> ARRAY[{n}, {n}]", "a @> ARRAY[{n}, {n}, {n}]", "a @> '{}'",
        "a && ARRAY[{n}, {n}, {n}, NULL]", "a <@ ARRAY[{n}, {n}, {n}]", "a = ARRAY[{n}, NULL]",
        "a = '{}'", "ARRAY[{n}] <@ a", "a @> (SELECT ARRAY[{n}])", "a && NULL"}},
      {"j jsonb",
       {"'{}'", "'[]'", "'\"{w}\"'", R"('{"{w}": {n}, "b": {"c": ["{w}", {n}.0]}}')",
        R"('["{w}", {"{w}": {n}}]')", R"('{"{l}": true, "{w}": {}}')"},
       {R"(j @> '{"{w}": {n}}')", R"(j @> '{"b": {"c": [{n}]}}')", R"(j @> '"{w}"')", "j @> '{}'",
        R"(j @> '{"{w}": {}}')", "j @> '[]'", "j ? '{w}'", "j ? '{l}'", "j ?| ARRAY['{w}', '{w}']",
        "j ?& ARRAY['{w}', 'b', NULL]", "j @? '$.{w}'", "j @? '$.b.c[*] ? (@ == {n})'",
        "j @@ '$.{w} == {n} || $.b.c == \"{w}\"'", "j @@ '$.* == {n}'", "j @@ '$.{l}'",
        R"(j @> ANY (ARRAY['{"{w}": {n}}', '["{w}"]']::jsonb[]))"}},
      {"v tsvector",
       {"''", "'{w}:1 {w}:2A'", "'{w}:1 {w}:2 {w}:3'", "'{w} {l}'"},
       {"v @@ '{w}'", "v @@ '{w} & {w}'", "v @@ '{w} | {w} & !{w}'", "v @@ '!{w}'", "v @@ '{w}:*'",
        "v @@ '{w}:A'", "v @@ '{w} <-> {w}'", "v @@ '{l}:*'", "v @@ '{l}:* & {w}'",
        "v @@ ('app:* & ({w} | ce:*)')::tsquery"}},
      {"t text",
       {"''", "'{w}'", "'{w} {w}'", "'{l}'", "upper('{w}')"},
       {"t LIKE '%{w}%'", "t ILIKE '{w}%'", "t ~ '({w}|{w})$'", "t % '{w}'", "t = '{w}'",
        "t = '{l}'", "t > '{l}'", "t <= '{l}'", "t IN ('{w}', '{l}')",
        "to_tsvector('simple', t) @@ '{w}'"}},
      {"n int",
       {"{n}", "{n}{n}"},
       {"n = {n}", "n < {n}", "n BETWEEN {n} AND {n}{n}", "n IN ({n}, {n}, {n})", "n IS NULL",
        "n <> {n}", "n = 5000000000"}},
      {"r int4range",
       {"'empty'", "int4range({n}, 1{n})", "int4range({n}{n}, NULL)", "int4range({n}, {n}00 + 9)"},
       {"r && int4range({n}, 1{n})", "r @> {n}{n}", "r <@ int4range({n}, 2{n})", "r = 'empty'",
        "r -|- int4range(1{n}, 99)"}},
      {"i inet",
       {"'10.{n}.{n}.{n}'", "'10.{n}.0.0/16'", "'0.0.0.0/0'", "'::{n}'"},
       {"i << '10.{n}.0.0/16'", "i >>= '10.{n}.{n}.{n}'", "i && '10.{n}.0.0/15'", "i = '::{n}'"}},
      {"h hstore",
       {"''", "'{w}=>{n}, {w}=>NULL'"},
       {"h ? '{w}'", "h @> '{w}=>{n}'", "h @> '{w}=>NULL'", "h ?& ARRAY['{w}', '{w}']", "h @> ''"}},
      {"p ltree",
       {"''", "'{w}'", "'{w}.{w}'", "'{w}.{w}.{w}'"},
       {"p <@ '{w}'", "p @> '{w}.{w}'", "p ~ '{w}.*'", "p ~ '*.{w}'", "p = '{w}.{w}'"}},
  };
  return all;
}

/// Each covers all columns.
const std::vector<std::vector<std::string_view>> kDrawnInvertedIndexes = {
    {"gin (a, j, v, t gin_trgm_ops, n, h)", "gist (r, i inet_ops, p)"},
    {"gin (a) WHERE n IS NOT NULL", "gin (j jsonb_path_ops)", "gist (v)", "hash (t)", "brin (n, t)",
     "spgist (r)", "spgist (i)", "gist (h)", "gist (p)", "gin (to_tsvector('simple', t))"}};

/// A table `plain`, and a table `indexed` that gets the same changes.
class InvertedTwins {
 public:
  explicit InvertedTwins(std::uint64_t seed) : draw_(seed) {
    db_.ranges().mutations_max = 100'000;
    for (const char* name : {"pg_trgm", "btree_gin", "hstore", "ltree"})
      Run(fmt::format("CREATE EXTENSION {}", name));
    std::string columns = seed % 3 == 2 ? "id int" : "id int PRIMARY KEY";
    for (const auto& column : InvertedDraw::Columns())
      columns.append(", ").append(column.definition);
    Both("CREATE TABLE ", " (" + columns + ")");
    Insert(60);
    for (const std::string_view index : kDrawnInvertedIndexes[seed % 2])
      Run(fmt::format("CREATE INDEX ON indexed USING {}", index));
    Run("SET enable_seqscan = off");
    Insert(20);
  }

  /// The first condition for which they have different rows; "": none.
  std::string FirstDifference(int conditions) {
    for (int i = 0; i < conditions; ++i) {
      if (i % 20 == 0) Run(i % 40 == 0 ? "BEGIN" : "COMMIT");
      if (i % 4 == 0) Change();
      std::string rest = fmt::format(" WHERE {} ORDER BY id{}", draw_.Condition(2),
                                     draw_.Below(4) == 0 ? " LIMIT 3" : "");
      const std::string select = draw_.Below(2) == 0 ? "SELECT id FROM " : "SELECT id, n FROM ";
      const std::string expected = Run(fmt::format("{}plain{}", select, rest));
      if (db_.Line(fmt::format("{}indexed{}", select, rest)) != expected) return rest;
    }
    return "";
  }

 private:
  std::string Run(const std::string& text) {
    const testing::Seen seen = db_.Ask(text);
    EXPECT_EQ(seen.state, "") << text << ": " << seen.error;
    return LineOf(seen);
  }

  void Both(const std::string& before, const std::string& after) {
    Run(before + "plain" + after);
    Run(before + "indexed" + after);
  }

  void Insert(int count) {
    std::vector<std::string> rows;
    while (count-- > 0) rows.push_back(draw_.Row(next_id_++));
    Both("INSERT INTO ", fmt::format(" VALUES {}", fmt::join(rows, ", ")));
  }

  void Change() {
    const std::string some = fmt::format(" WHERE id % 31 = {}", draw_.Below(31));
    const auto& column = InvertedDraw::Columns()[draw_.Below(InvertedDraw::Columns().size())];
    const std::size_t kind = draw_.Below(5);
    if (kind == 0) Insert(3);
    if (kind == 1) Both("DELETE FROM ", some);
    if (kind == 2) Both("UPDATE ", " SET id = id + 1000" + some);
    if (kind > 2)
      Both("UPDATE ",
           fmt::format(" SET {} = {}{}", column.definition[0], draw_.Value(column), some));
  }

  Bed db_;
  InvertedDraw draw_;
  std::size_t next_id_ = 1;
};

class InvertedIndex : public ::testing::Test {
 protected:
  struct Cost {
    std::string rows;
    int read = 0;
    int requests = 0;
  };

  void TearDown() override {
    knob_seed = 0;
    active_mutant = Mutant::kNone;
  }

  void Run(std::string_view text) { ASSERT_EQ(db_.Line(text), "") << text; }

  /// All rows have the tag 0. One in 2, 10, 11 and 500 has the tag -2, -10, -11 and -500.
  void FillTags(int rows) {
    db_.ranges().mutations_max = 100'000;
    Run("CREATE TABLE doc (id int PRIMARY KEY, tags int[], note text)");
    Run(
        fmt::format("INSERT INTO doc SELECT g, ARRAY[0, g, CASE WHEN g % 2 = 0 THEN -2 END, "
                    "CASE WHEN g % 10 = 0 THEN -10 END, CASE WHEN g % 11 = 0 THEN -11 END, "
                    "CASE WHEN g % 500 = 0 THEN -500 END], 'n' || g FROM generate_series(1, {}) g",
                    rows));
    Run("CREATE INDEX doc_tags ON doc USING gin (tags)");
    Run("ANALYZE doc");
  }

  Cost CostOf(const std::string& query) {
    const std::string plan = db_.Line("EXPLAIN (ANALYZE) " + query);
    const auto total = [&plan](std::string_view name) {
      const std::size_t at = plan.rfind(name);
      return at == std::string::npos ? -1 : std::stoi(plan.substr(at + name.size()));
    };
    return {.rows = db_.Line(query),
            .read = total("Rows Read: "),
            .requests = total("Shard Requests: ")};
  }

  Bed db_;
};

// Claim: every condition gives the same rows with and without inverted indexes, for all operator
// classes, with uncommitted changes, and with pages of any size.
TEST_F(InvertedIndex, FindsTheRowsThatAScanFinds) {
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    knob_seed = seed < 2 ? 0 : seed;
    EXPECT_EQ(InvertedTwins(seed).FirstDifference(120), "") << "seed " << seed;
  }
}

// Claim: those comparisons notice each of these mistakes.
TEST_F(InvertedIndex, DrawnConditionsKillTheMutants) {
  for (const Mutant mutant : {Mutant::kTrustsLongKeys, Mutant::kTrustsUnreadKeys,
                              Mutant::kUnreadKeysAreAbsent, Mutant::kEntriesStayBehind}) {
    active_mutant = mutant;
    bool is_killed = false;
    for (knob_seed = 3; knob_seed < 23 && !is_killed; ++knob_seed)
      is_killed = !InvertedTwins(knob_seed).FirstDifference(200).empty();
    EXPECT_TRUE(is_killed) << static_cast<int>(mutant);
  }
}

// Claim: a search costs what its rarest key costs, and the planner leaves the index alone for a key
// that most rows have.
TEST_F(InvertedIndex, ReadsWhatTheRarestKeyNeeds) {
  FillTags(3000);
  const Cost rare = CostOf("SELECT note FROM doc WHERE tags @> '{-500}' AND id < 1200 + 0 * id");
  EXPECT_EQ(rare.rows, "n500;n1000");
  EXPECT_EQ(rare.read, 6 + 6);
  EXPECT_EQ(rare.requests, 2);
  const Cost with_frequent = CostOf("SELECT count(note) FROM doc WHERE tags @> '{0, -2, -500}'");
  EXPECT_EQ(with_frequent.rows, "6");
  EXPECT_LE(with_frequent.read, 6 + 6 + (2 * 32));
  EXPECT_EQ(with_frequent.requests, 2);
  EXPECT_EQ(CostOf("SELECT note FROM doc WHERE tags @> '{0}' AND tags && '{1, 2999}'").requests, 2);
  const Cost merged = CostOf("SELECT count(note) FROM doc WHERE tags @> '{-10, -11}'");
  EXPECT_EQ(merged.rows, "27");
  EXPECT_LE(merged.read, 300 + 272 + 60);
  const Cost keys_only = CostOf("SELECT id FROM doc WHERE tags && '{7, 2000}'");
  EXPECT_EQ(keys_only.rows, "7;2000");
  EXPECT_EQ(keys_only.requests, 1);
  const Cost first = CostOf("SELECT note FROM doc WHERE tags @> '{-11}' ORDER BY id LIMIT 1");
  EXPECT_EQ(first.rows, "n11");
  EXPECT_LE(first.read, 64);
  const Cost either = CostOf("SELECT note FROM doc WHERE tags @> '{5}' OR id = 9 ORDER BY note");
  EXPECT_EQ(either.rows, "n5;n9");
  EXPECT_LE(either.read, 3);
  const Cost joined =
      CostOf("SELECT count(note) FROM generate_series(1, 3) g JOIN doc ON tags @> ARRAY[g * 100]");
  EXPECT_EQ(joined.rows, "3");
  EXPECT_EQ(joined.read, 3 + 3);
  EXPECT_TRUE(db_.Line("EXPLAIN SELECT note FROM doc WHERE tags @> '{0}'").starts_with("Seq Scan"));
}

// Claim: a prepared statement has a plan for rare keys and one for frequent keys.
TEST_F(InvertedIndex, PlansFollowTheParameters) {
  FillTags(1000);
  Run("PREPARE tagged (int[]) AS SELECT note FROM doc WHERE tags @> $1");
  for (int round = 0; round < 2; ++round) {
    EXPECT_TRUE(
        db_.Line("EXPLAIN EXECUTE tagged ('{7}')").starts_with("Index Scan using doc_tags"));
    EXPECT_TRUE(db_.Line("EXPLAIN EXECUTE tagged ('{0}')").starts_with("Seq Scan"));
    EXPECT_EQ(db_.Line("EXECUTE tagged ('{7}')"), "n7");
    EXPECT_EQ(db_.Ask("EXECUTE tagged ('{}')").rows.size(), 1000U);
    EXPECT_EQ(db_.Line("EXECUTE tagged (NULL)"), "");
  }
}

// Claim: a join looks up many values of a hash index in one request.
TEST_F(InvertedIndex, JoinsShareTheirRequestsToAHashIndex) {
  FillTags(3000);
  Run("CREATE INDEX ON doc USING hash (note)");
  Run("SET enable_hashjoin = off");
  const Cost joined =
      CostOf("SELECT sum(id) FROM generate_series(1, 40) g JOIN doc ON note = 'n' || g");
  EXPECT_EQ(joined.rows, "820");
  EXPECT_EQ(joined.read, 40 + 40);
  EXPECT_LE(joined.requests, 4);
}

// Claim: an UPDATE writes only the entries that change, and no statement locks entries.
TEST_F(InvertedIndex, WritesOnlyWhatChanges) {
  Run("CREATE TABLE doc (id int PRIMARY KEY, tags int[], n int)");
  Run("CREATE INDEX ON doc USING gin (tags)");
  db_.ranges().mutations_max = 5000;
  Run("BEGIN");
  const std::size_t locks = db_.ranges().locks;
  Run("INSERT INTO doc SELECT 1, array_agg(g), 0 FROM generate_series(1, 4000) g");
  EXPECT_LE(db_.ranges().locks - locks, 2U);  // 1,000 keys fit into a request
  Run("COMMIT");
  db_.ranges().mutations_max = 3;
  Run("UPDATE doc SET n = 1, tags = tags[2:] || 9000 WHERE id = 1");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM doc WHERE tags && '{1}'"), "0");
  EXPECT_EQ(db_.Line("SELECT n FROM doc WHERE tags @> '{2, 9000}'"), "1");
}

// Claim: of two serializable transactions that each give a row the key that the other has searched
// for, one fails. That holds for a new row, and for a row that had only the rare key before.
TEST_F(InvertedIndex, SerializableSearchesNoticePhantoms) {
  FillTags(600);
  const auto other = db_.Connect();
  for (const std::string_view change : {"INSERT INTO doc VALUES (9000, '{-2, 599}')",
                                        "UPDATE doc SET tags = '{-2, 599}' WHERE id = 599"}) {
    Run("BEGIN ISOLATION LEVEL SERIALIZABLE");
    EXPECT_EQ(db_.Line("SELECT count(*) FROM doc WHERE tags @> '{-2, 599}'"), "0");
    EXPECT_EQ(db_.Line(*other,
                       "BEGIN ISOLATION LEVEL SERIALIZABLE; "
                       "SELECT count(*) FROM doc WHERE tags @> '{7777}'"),
              "0");
    EXPECT_EQ(db_.Line(*other, change), "");
    EXPECT_EQ(db_.Line(*other, "COMMIT"), "");
    EXPECT_EQ(db_.Ask("INSERT INTO doc VALUES (9001, '{7777}'); COMMIT").state, "40001") << change;
    db_.Ask("ROLLBACK");
    Run("DELETE FROM doc WHERE id = 9000");
  }
}

// Claim: an INSERT that has waited for the removal of a row with its key and its entries succeeds.
TEST_F(InvertedIndex, AnInsertMayWaitForItsKey) {
  FillTags(2);
  const auto other = db_.Connect();
  const auto insert_after_delete = [&](int id) {
    Run(fmt::format("BEGIN; DELETE FROM doc WHERE id = {}", id));
    const auto inserted = db_.Start(
        *other, fmt::format("BEGIN; INSERT INTO doc SELECT id, tags FROM doc WHERE id = {}", id));
    db_.sim().RunFor(100ms);
    EXPECT_FALSE(inserted->has_value());
    Run("COMMIT");
    db_.sim().RunFor(100ms);
    return db_.Ask(*other, "COMMIT");
  };
  EXPECT_EQ(insert_after_delete(1).state, "");
  EXPECT_EQ(db_.Line("SELECT id FROM doc WHERE tags @> '{1}'"), "1");
  active_mutant = Mutant::kEntriesOfOldTime;
  EXPECT_EQ(insert_after_delete(2).state, "40001");
}

// Claim: CREATE INDEX and REINDEX with CONCURRENTLY keep the rows that others write meanwhile, and
// the old entries serve until the new ones are complete.
TEST_F(InvertedIndex, IsBuiltAndRebuiltWhileOthersWrite) {
  FillTags(600);
  Run("DROP INDEX doc_tags");
  const auto builder = db_.Connect(), holder = db_.Connect();
  int id = 9000;
  for (const std::string_view text : {"CREATE INDEX CONCURRENTLY doc_tags ON doc USING gin (tags)",
                                      "REINDEX TABLE CONCURRENTLY doc"}) {
    db_.Ask(*holder, "BEGIN; SELECT FROM doc WHERE id = 550 FOR UPDATE");
    const auto built = db_.Start(*builder, text);
    db_.sim().RunFor(1s);
    ASSERT_FALSE(built->has_value()) << text;
    Run(fmt::format("INSERT INTO doc VALUES ({}, '{{-7}}')", ++id));
    Run(fmt::format("UPDATE doc SET tags = '{{-7}}' WHERE id = {}", id - 9000));
    EXPECT_EQ(db_.Line("SELECT count(*) FROM doc WHERE tags @> '{-7}'"),
              std::to_string(2 * (id - 9000)));
    db_.Ask(*holder, "COMMIT");
    db_.sim().RunFor(10s);
    ASSERT_TRUE(built->has_value());
    EXPECT_EQ((*built)->state, "") << (*built)->error;
  }
  const Cost found = CostOf("SELECT id FROM doc WHERE tags && '{-7, 1, 2, 600}'");
  EXPECT_EQ(found.rows, "1;2;600;9001;9002");
  EXPECT_EQ(found.read, 5);
  EXPECT_EQ(db_.Line("SELECT indexname FROM pg_indexes WHERE tablename = 'doc' ORDER BY 1"),
            "doc_pkey;doc_tags");
}

}  // namespace
}  // namespace coterie::sql
