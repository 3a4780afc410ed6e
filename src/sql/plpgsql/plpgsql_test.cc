// What scripts cannot show of PL/pgSQL: retries, limits, memory, and large routines.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "base/feature.h"
#include "runtime/memory_budget.h"
#include "sql/testing/bed.h"

namespace coterie::sql::plpgsql {
namespace {

class Plpgsql : public ::testing::Test {
 protected:
  Plpgsql() { db_.Ask("CREATE TABLE t (n int PRIMARY KEY)"); }

  runtime::World& world() { return db_.database().world(); }
  std::size_t reserved() { return world().memory().reserved(runtime::MemoryConsumer::kSql); }
  std::string StateOf(const std::string& body) { return db_.Ask("DO $$" + body + "$$").state; }
  std::vector<std::string> TakeNotices() {
    std::vector<std::string> out;
    for (const auto& notice : db_.session().TakeTold().notices) out.push_back(notice.what.message);
    return out;
  }

  testing::Bed db_;
};

// Claim: the client gets the notices of a retried statement once. If it has got some before the
// conflict, the next attempt leaves out as many.
TEST_F(Plpgsql, RetriesRepeatNoNotices) {
  db_.ranges().contended = 2;
  EXPECT_EQ(StateOf("BEGIN RAISE NOTICE 'a'; INSERT INTO t VALUES (1); RAISE NOTICE 'b'; END"), "");
  EXPECT_EQ(db_.ranges().contended, 0);
  EXPECT_EQ(TakeNotices(), (std::vector<std::string>{"a", "b"}));

  db_.ranges().contended = 1;
  const auto running = db_.Start(db_.session(),
                                 "DO $$BEGIN RAISE NOTICE 'a'; PERFORM pg_sleep(5); "
                                 "INSERT INTO t VALUES (2); RAISE NOTICE 'b'; END$$");
  EXPECT_EQ(TakeNotices(), std::vector<std::string>{"a"});
  db_.sim().RunFor(15s);
  ASSERT_TRUE(running->has_value());
  EXPECT_EQ((*running)->state, "");
  EXPECT_EQ(TakeNotices(), std::vector<std::string>{"b"});
  EXPECT_EQ(db_.Line("TABLE t"), "1;2");
}

// Claim: a query that writes through a function is committed, and retried, like a write.
TEST_F(Plpgsql, WritingFunctionsAreRetried) {
  db_.Ask(
      "CREATE FUNCTION put(n int) RETURNS int LANGUAGE plpgsql AS "
      "'BEGIN INSERT INTO t VALUES ($1); RETURN $1; END'");
  db_.ranges().contended = 1;
  EXPECT_EQ(db_.Line("SELECT put(g) FROM generate_series(1, 3) g"), "1;2;3");
  EXPECT_EQ(db_.ranges().contended, 0);
  EXPECT_EQ(db_.Line("TABLE t"), "1;2;3");
}

// Claim: a block that has committed is not run again, and neither is one that raises 40001 itself.
TEST_F(Plpgsql, CommittedBlocksAreNotRetried) {
  const auto running = db_.Start(db_.session(),
                                 "DO $$BEGIN INSERT INTO t VALUES (1); COMMIT; "
                                 "PERFORM pg_sleep(5); INSERT INTO t VALUES (2); END$$");
  db_.ranges().contended = 1;
  db_.sim().RunFor(15s);
  EXPECT_EQ(running->value_or(testing::Seen()).state, "40001");
  EXPECT_EQ(db_.Line("TABLE t"), "1");
  db_.Ask("CREATE SEQUENCE attempt");
  EXPECT_EQ(StateOf("BEGIN PERFORM nextval('attempt'); RAISE serialization_failure; END"), "40001");
  EXPECT_EQ(db_.Line("SELECT currval('attempt')"), "1");
}

// Claim: no handler catches the end of its connection.
TEST_F(Plpgsql, CancelEndsEveryHandler) {
  const auto running =
      db_.Start(db_.session(),
                "DO $$BEGIN LOOP BEGIN PERFORM pg_sleep(100); "
                "EXCEPTION WHEN query_canceled OR OTHERS THEN END; END LOOP; END$$");
  db_.session().Cancel();
  db_.sim().RunFor(5s);
  EXPECT_EQ(running->value_or(testing::Seen()).state, "57014");
}

// Claim: recursion through expressions, statements and triggers works at a depth that PostgreSQL
// allows, fails with 54001 beyond the limit, and leaves nothing reserved.
TEST_F(Plpgsql, RecursionHasALimit) {
  db_.ranges().mutations_max = 10'000;
  db_.Ask(
      "CREATE FUNCTION down(n int) RETURNS int LANGUAGE plpgsql AS "
      "'BEGIN IF n = 0 THEN RETURN 0; END IF; RETURN down(n - 1) + 1; END';"
      "CREATE FUNCTION more() RETURNS trigger LANGUAGE plpgsql AS "
      "'BEGIN INSERT INTO t SELECT NEW.n + 1 WHERE NEW.n <> 600; RETURN NEW; END';"
      "CREATE TRIGGER more AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION more()");
  EXPECT_EQ(db_.Line("SELECT down(1900)"), "1900");
  EXPECT_EQ(db_.Ask("SELECT down(-1)").state, "54001");
  EXPECT_EQ(db_.Ask("INSERT INTO t VALUES (1)").state, "");
  EXPECT_EQ(db_.Ask("INSERT INTO t VALUES (601)").state, "54001");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM t"), "600");
  std::string blocks;
  for (int i = 0; i < 100'000; ++i) blocks += "BEGIN ";
  EXPECT_EQ(StateOf(blocks), "54001");
  EXPECT_EQ(reserved(), 0U);
}

// Claim: variables count in the node's budget, also over the levels of a recursion.
TEST_F(Plpgsql, VariablesAreCharged) {
  world().memory().pool()->SetLimit(64U << 20);
  runtime::Reservation others(world(), runtime::MemoryConsumer::kRedis);
  others.Resize(32U << 20);
  db_.Ask(
      "CREATE FUNCTION hoard(n int) RETURNS int LANGUAGE plpgsql AS "
      "$$DECLARE v text := repeat(repeat('x', 500), 600 + n); "
      "BEGIN IF n = 0 THEN RETURN 0; END IF; RETURN hoard(n - 1); END$$");
  EXPECT_EQ(db_.Line("SELECT hoard(10)"), "0");
  EXPECT_EQ(db_.Ask("SELECT hoard(1000)").state, "53200");
  EXPECT_EQ(StateOf("DECLARE a text[]; BEGIN FOR i IN 1..10000 LOOP a[i] := "
                    "repeat(repeat('x', 500), 200); "
                    "END LOOP; END"),
            "53200");
  EXPECT_EQ(reserved(), 0U);
}

// Claim: the rows of RETURN NEXT, of RETURN QUERY and of a loop that commits go to disk, and come
// back in their order.
TEST_F(Plpgsql, RowsSpill) {
  db_.database().host.temp_dir = "/spill";
  ASSERT_TRUE(db_.sim().BlockOn(world().disk().MakeDir("/spill")));
  db_.Ask("SET work_mem = '64kB'");
  db_.Ask(
      "CREATE FUNCTION wide(OUT n int, OUT v text) RETURNS SETOF record LANGUAGE plpgsql AS "
      "$$BEGIN FOR i IN 1..2000 LOOP n := i; v := repeat('x', 200); RETURN NEXT; END LOOP; "
      "RETURN QUERY SELECT g, repeat('y', 200) FROM generate_series(2001, 4000) g; END$$");
  EXPECT_EQ(StateOf("DECLARE r record; k int := 0; BEGIN FOR r IN SELECT * FROM wide() LOOP "
                    "k := k + 1; ASSERT r.n = k AND length(r.v) = 200; "
                    "IF k % 1000 = 7 THEN COMMIT; END IF; END LOOP; ASSERT k = 4000; END"),
            "");
  EXPECT_EQ(reserved(), 0U);
}

// Claim: a loop gets each row once, whichever batch the last one is in.
TEST_F(Plpgsql, LoopsCrossBatches) {
  EXPECT_EQ(StateOf("DECLARE g int; total int; BEGIN FOR n IN 0..112 LOOP total := 0; "
                    "FOR g IN SELECT generate_series(1, n) LOOP total := total + g; END LOOP; "
                    "ASSERT total = n * (n + 1) / 2 AND FOUND = (n > 0); END LOOP; END"),
            "");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM pg_cursors"), "0");
}

// Claim: a cursor without SCROLL goes back over recent rows only, and says so.
TEST_F(Plpgsql, PlainCursorsForgetOldRows) {
  const std::string open =
      "DECLARE c refcursor; n int; BEGIN OPEN c FOR SELECT g, repeat(repeat(g::text, 50), 100) "
      "FROM generate_series(1000, 1999) g; MOVE ALL IN c; ";
  EXPECT_EQ(StateOf(open + "FETCH PRIOR FROM c INTO n; ASSERT n = 1999; END"), "");
  EXPECT_EQ(StateOf(open + "FETCH FIRST FROM c INTO n; END"), "55000");
}

// Claim: a source that is compiled in turns runs like a small one, and its errors have their line.
TEST_F(Plpgsql, LargeBodies) {
  std::string body = "DECLARE n int := 0; BEGIN\n";
  for (int i = 0; i < 3000; ++i) body += fmt::format("n := n + {};\n", i);
  std::string list = "0";
  for (int i = 1; i < 8000; ++i) list += fmt::format(", {}", i);
  body += fmt::format("ASSERT 7999 IN ({}); INSERT INTO t VALUES (n);\n", list);
  EXPECT_EQ(StateOf(body + "END"), "");
  EXPECT_EQ(db_.Line("TABLE t"), "4498500");
  EXPECT_EQ(StateOf(body + "n := ; END"), "42601");
  EXPECT_EQ(reserved(), 0U);
}

// Claim: a loop does not see its own writes, and a bad value fails it only when it gets that far.
TEST_F(Plpgsql, LoopsKeepTheirRows) {
  db_.Ask("INSERT INTO t SELECT generate_series(1, 300)");
  EXPECT_EQ(StateOf("DECLARE g int; BEGIN FOR g IN TABLE t LOOP INSERT INTO t VALUES (g + 300); "
                    "END LOOP; END"),
            "");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM t"), "600");
  const std::string divides =
      "DECLARE g int; BEGIN FOR g IN SELECT 1 / (900 - s) FROM generate_series(1, 900) s LOOP "
      "DELETE FROM t WHERE n = 1; ";
  EXPECT_EQ(StateOf(divides + "EXIT; END LOOP; END"), "");
  EXPECT_EQ(StateOf(divides + "END LOOP; END"), "22012");
}

// Claim: a cached function follows another node's changes of itself and of its tables.
TEST_F(Plpgsql, CachesFollowOtherNodes) {
  const std::unique_ptr<Session> other = db_.ConnectElsewhere();
  const std::string_view definition =
      "CREATE OR REPLACE FUNCTION first() RETURNS text LANGUAGE plpgsql AS "
      "'DECLARE r t; BEGIN SELECT * INTO r FROM t; RETURN r; END'";
  db_.Ask(definition);
  db_.Ask("INSERT INTO t VALUES (1)");
  EXPECT_EQ(db_.Line("SELECT first()"), "(1)");
  db_.Ask(*other, "ALTER TABLE t ADD v text DEFAULT 'a'");
  EXPECT_EQ(db_.Line("SELECT first()"), "(1,a)");
  db_.Ask(*other,
          "CREATE OR REPLACE FUNCTION first() RETURNS text LANGUAGE plpgsql AS "
          "'BEGIN RETURN 2; END'");
  EXPECT_EQ(db_.Line("SELECT first()"), "2");
}

}  // namespace
}  // namespace coterie::sql::plpgsql
