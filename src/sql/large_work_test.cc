// Large rows, large statements and costly calls.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "runtime/scope.h"
#include "sql/catalog/layout.h"
#include "sql/state/fiber.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;

std::size_t ChunksIn(Bed& db) {
  db.sim().RunFor(1s);  // storages are swept in the background
  return db.ranges().CountOf(ChunksKey(0).substr(0, 2));
}

/// Rows 2 and 4 have five chunks each.
void CreateDocuments(Bed& db) {
  db.Ask("CREATE TABLE d (id int PRIMARY KEY, tag text UNIQUE, body text, n int)");
  ASSERT_EQ(
      db.Ask("INSERT INTO d SELECT g, 't' || g, repeat(g::text, 1 + 1200000 * (1 - g % 2)), g "
             "FROM generate_series(1, 5) g")
          .tag,
      "INSERT 0 5");
  ASSERT_EQ(ChunksIn(db), 10U);
}

// Claim: every way of reading finds the rows that are stored in chunks, in their place.
TEST(LargeRows, AreReadInEveryWay) {
  Bed db;
  CreateDocuments(db);
  db.Ask("CREATE INDEX CONCURRENTLY ON d (n)");
  db.Ask("CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT n, max(body) b FROM d GROUP BY n");
  const std::pair<std::string_view, std::string_view> answers[] = {
      {"SELECT n, length(body) FROM d", "1,1;2,1200001;3,1;4,1200001;5,1"},
      {"SELECT n FROM d ORDER BY id DESC", "5;4;3;2;1"},
      {"SELECT tag FROM d", "t1;t2;t3;t4;t5"},
      {"SELECT count(*), sum(n) FROM d", "5,15"},
      {"SELECT right(body, 2) FROM d WHERE tag = 't4'", "44"},
      {"SELECT id, right(body, 2) FROM d WHERE n IN (2, 3)", "2,22;3,3"},
      {"SELECT d.n FROM (VALUES (4), (9), (2)) v(k) LEFT JOIN d ON id = k", "4;NULL;2"},
      {"SELECT id FROM d WHERE id > 1 FOR UPDATE", "2;3;4;5"},
      {"SELECT n FROM d WHERE body LIKE '2%' FOR SHARE", "2"}};
  for (const auto& [text, answer] : answers) EXPECT_EQ(db.Line(text), answer) << text;
}

// Claim: a row's chunks go with the version of the row that they belong to.
TEST(LargeRows, LeaveNoChunks) {
  Bed db;
  CreateDocuments(db);
  const std::pair<std::string_view, std::size_t> changes[] = {
      {"UPDATE d SET n = n + 1", 10},
      {"BEGIN; UPDATE d SET id = id + 10; UPDATE d SET body = body || body; COMMIT", 20},
      {"UPDATE d SET body = 'x' WHERE id = 12", 10},
      {"INSERT INTO d VALUES (14) ON CONFLICT (id) DO UPDATE SET body = left(d.body, 1200000)", 5},
      {"BEGIN; SAVEPOINT s; DELETE FROM d; ROLLBACK TO s; COMMIT", 5},
      {"BEGIN; CREATE TABLE e AS TABLE d; ROLLBACK", 5},
      {"ALTER TABLE d ALTER n TYPE bigint", 5},
      {"CREATE TABLE e AS TABLE d; CREATE TABLE f AS TABLE d", 15},
      {"TRUNCATE e", 10},
      {"DROP TABLE f", 5},
      {"ALTER TABLE d DROP body", 5},
      {"DELETE FROM d", 0}};
  for (const auto& [text, chunks] : changes) {
    EXPECT_EQ(db.Ask(text).error, "") << text;
    EXPECT_EQ(ChunksIn(db), chunks) << text;
  }
}

// Claim: at read committed, a writer that waited follows the row to its newest version.
TEST(LargeRows, AreFollowedAfterALock) {
  Bed db;
  CreateDocuments(db);
  const auto other = db.Connect();
  db.Ask("BEGIN; UPDATE d SET body = body || 'a' WHERE id = 2; DELETE FROM d WHERE id = 4");
  db.Ask(*other, "BEGIN");
  const auto waiter =
      db.Start(*other, "UPDATE d SET body = body || 'b' WHERE n % 2 = 0 RETURNING right(body, 3)");
  db.Ask("COMMIT");
  db.sim().RunFor(1s);
  ASSERT_TRUE(waiter->has_value());
  EXPECT_EQ(testing::LineOf(**waiter), "2ab");
  db.Ask(*other, "COMMIT");
  EXPECT_EQ(ChunksIn(db), 5U);
}

// Claim: a statement that is bound in turns has the same results and errors as a small one.
TEST(LargeStatements, AreBoundInTurns) {
  Bed db;
  std::string values = "(0)";
  for (int i = 1; i < 10'000; ++i) values += fmt::format(",({})", i);
  EXPECT_EQ(db.Line("SELECT sum(n) FROM (VALUES " + values + ") v(n); SELECT 1"), "1");
  EXPECT_EQ(db.Line("SELECT sum(n) FROM (VALUES " + values + ") v(n)"), "49995000");
  EXPECT_EQ(db.Ask("VALUES " + values + ",(missing)").state, "42703");
  EXPECT_EQ(db.Ask("VALUES " + values + ",").state, "42601");
  const std::string text(600'000, 'x');
  EXPECT_EQ(db.Line("SELECT length('[\"" + text + "\"]'::jsonb ->> 0)"), "600000");
  EXPECT_EQ(db.Ask("SELECT '" + text + "'::jsonb").state, "22P02");
}

runtime::Task<void> CountInFiber(runtime::World* world, int* steps, bool* unwound) {
  Fiber* self = nullptr;
  Fiber fiber(*world, [&] {
    while (self->Step()) ++*steps;
    *unwound = true;
    return SqlStatus();
  });
  self = &fiber;
  (void)co_await fiber.Run();
}

// Claim: a fiber yields, and its stack is unwound if its task is destroyed.
TEST(LargeStatements, AreUnwoundWhenAbandoned) {
  Bed db;
  int steps = 0;
  bool unwound = false;
  runtime::Scope scope;
  scope.Spawn(CountInFiber(&db.database().world(), &steps, &unwound));
  EXPECT_GT(steps, 0);
  EXPECT_FALSE(unwound);
  scope.Cancel();
  EXPECT_TRUE(unwound);
}

// Claim: a costly call gives up the reactor, which is when a statement notices a cancel request.
TEST(CostlyCalls, RunOffTheReactor) {
  Bed db;
  const std::pair<std::string_view, std::string_view> answers[] = {
      {"SELECT octet_length(repeat('ab', 300000))", "600000"},
      {"SELECT lpad('x', 600000, 'a') ~ 'a+x$'", "t"},
      {"SELECT length(factorial(2000)::text)", "5736"},
      {"SELECT 2::numeric ^ 5000 % 10 = 6", "t"},
      {"SELECT jsonb_array_length(to_json(array_fill(1, '{300000}'))::jsonb)", "300000"}};
  for (const auto& [text, answer] : answers) {
    EXPECT_EQ(db.Line(text), answer);
    db.session().Cancel();
    EXPECT_EQ(db.Ask(text).state, "57014") << text;
  }
  EXPECT_EQ(db.Ask("SELECT repeat('x', 600000)::jsonb").state, "22P02");
}

}  // namespace
}  // namespace coterie::sql
