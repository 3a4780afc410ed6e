// Snapshots of statements, savepoints in new tables, and DDL after writes, beside other sessions.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>

#include "sql/mutants.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::Seen;

/// What two clients at different nodes see.
struct SnapshotStory {
  struct Step {
    int client;
    /// A statement, or else: "" shows the client's answer so far; "lease" runs statements until the
    /// client's node has one; "cut" keeps that node from answering; "slow" delays the next commit;
    /// "wait" lets three seconds pass.
    std::string_view text;
    std::string_view answer{};  ///< as LineOf, of an error only its state; "...": it waits
  };
  const char* name;
  Mutant mutant;
  std::vector<Step> steps;
};

/// "", or the first thing that was not as told.
std::string PlaySnapshotStory(const SnapshotStory& story) {
  Bed db;
  db.shares_table_locks = false;  // which would hide the faults
  const std::array<std::unique_ptr<Session>, 2> clients = {db.Connect(), db.ConnectElsewhere()};
  std::array<std::shared_ptr<std::optional<Seen>>, 2> answers;
  for (const auto& [number, text, answer] : story.steps) {
    const auto client = static_cast<std::size_t>(number);
    if (text == "lease") {
      db.AllowLeases();
      const auto busy = client == 0 ? db.Connect() : db.ConnectElsewhere();
      for (int n = 0; n < 20; ++n) db.Ask(*busy, "SELECT 1");
      db.sim().RunFor(60ms);
      db.Ask(*busy, "SELECT 1");
    }
    if (text == "cut") db.elsewhere_answers = false;
    if (text == "slow") db.ranges().next_commit_delay = 500ms;
    if (text == "wait") db.sim().RunFor(3s);
    const bool is_statement = !text.empty() && text.front() < 'a';
    if (is_statement) answers[client] = db.Start(*clients[client], text);
    db.sim().RunFor(60ms);
    if (!is_statement && !text.empty()) continue;
    const std::optional<Seen>& got = *answers[client];
    const std::string seen = !got ? "..." : got->state.empty() ? LineOf(*got) : got->state;
    if (seen == answer) continue;
    db.sim().RunFor(5s);  // its statements end before their sessions do
    return fmt::format("{}: {}", text, seen);
  }
  return "";
}

const std::vector<SnapshotStory>& SnapshotStories() {
  constexpr std::string_view kTable =
      "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 10), (2, 20)";
  static const std::vector<SnapshotStory> all = {
      {"a cursor keeps its read time",
       Mutant::kOuterReadsLater,
       {{0, kTable},
        {0, "BEGIN; DECLARE c CURSOR FOR SELECT n FROM t"},
        {1, "UPDATE t SET n = n + 1"},
        {0, "SELECT n FROM t", "11;21"},
        {0, "FETCH ALL c", "10;20"}}},
      {"a statement has its snapshot before it reads",
       Mutant::kSnapshotAtFirstRead,
       {{0, kTable},
        {0, "lease"},
        {0, "BEGIN; SELECT length(pg_sleep(1)::text) + (SELECT sum(n) FROM t)", "..."},
        {1, "UPDATE t SET n = n + 1"},
        {0, "wait"},
        {0, "", "30"}}},
      {"a nested statement reads later than the one around it",
       Mutant::kOuterReadsLater,
       {{0, kTable},
        {0,
         "CREATE FUNCTION later() RETURNS bigint LANGUAGE plpgsql AS "
         "'BEGIN PERFORM pg_advisory_lock(1); RETURN (SELECT sum(n) FROM t); END'"},
        {1, "SELECT 1 FROM pg_advisory_lock(1)", "1"},
        {0, "SELECT n, later(), (SELECT n FROM t WHERE id = 2) FROM t WHERE id = 1", "..."},
        {1, "UPDATE t SET n = n + 1"},
        {1, "SELECT pg_advisory_unlock(1)", "t"},
        {0, "wait"},
        {0, "", "10,32,20"}}},
      {"a cursor does not see what a locked row becomes",
       Mutant::kKnowsLaterValues,
       {{0, kTable},
        {0, "BEGIN; DECLARE c CURSOR FOR SELECT n FROM t WHERE id = 1"},
        {0, "UPDATE t SET n = 11 WHERE id = 1"},
        {0, "FETCH c", "10"}}},
      {"a cursor does not see the first rows of a new table",
       Mutant::kSeesLaterPortions,
       {{0, "BEGIN; CREATE TABLE t (n int); DECLARE c CURSOR FOR SELECT count(*) FROM t"},
        {0, "INSERT INTO t VALUES (1)"},
        {0, "DECLARE d CURSOR FOR SELECT count(*) FROM t; INSERT INTO t VALUES (2)"},
        {0, "FETCH c", "0"},
        {0, "FETCH d", "1"}}},
      {"rows of a new table are rolled back",
       Mutant::kPortionsUnderSavepoint,
       {{0, "BEGIN; CREATE TABLE t (n int); SAVEPOINT s; INSERT INTO t VALUES (1)"},
        {0, "ROLLBACK TO s; COMMIT; SELECT count(*) FROM t", "0"}}},
      {"a row that is committed behind a new constraint fails it",
       Mutant::kWritersSlipPast,
       {{0, kTable},
        {0, "BEGIN; UPDATE t SET n = 0; ALTER TABLE t ALTER n SET NOT NULL"},
        {1, "INSERT INTO t VALUES (3, NULL)"},
        {0, "COMMIT", "40001"}}},
      {"a schema change that has returned is seen under a lease",
       Mutant::kKeepsLeases,
       {{0, kTable},
        {1, "lease"},
        {0, "ALTER TABLE t RENAME n TO m"},
        {1, "SELECT m FROM t", "10;20"}}},
      {"a schema change waits for the lease of a silent node, once",
       Mutant::kPresumesLeaseOver,
       {{0, kTable},
        {1, "lease"},
        {1, "cut"},
        {0, "ALTER TABLE t RENAME n TO m", "..."},
        {0, "wait"},
        {0, ""},
        {0, "ALTER TABLE t RENAME m TO k"}}},
      {"a lease expires",
       Mutant::kLeaseForEver,
       {{0, kTable},
        {1, "lease"},
        {1, "cut"},
        {0, "ALTER TABLE t RENAME n TO m", "..."},
        {0, "wait"},
        {1, "SELECT m FROM t", "10;20"}}},
      {"a schema change waits for commits under a lease",
       Mutant::kLeaseForgetsCommits,
       {{0, kTable},
        {1, "lease"},
        {1, "BEGIN; INSERT INTO t VALUES (3, 30)"},
        {1, "slow"},
        {1, "COMMIT", "..."},
        {0, "CREATE INDEX ON t (n)", "..."},
        {0, "wait"},
        {1, ""},
        {0, "SET enable_seqscan = off; SELECT id FROM t WHERE n = 30", "3"}}},
      {"rows are not committed by an outdated definition under a lease",
       Mutant::kTablesChange,
       {{0, kTable},
        {1, "lease"},
        {1, "BEGIN; INSERT INTO t VALUES (3, 30)"},
        {0, "CREATE INDEX ON t (n)"},
        {1, "lease"},
        {1, "COMMIT", "40001"}}}};
  return all;
}

// Each scenario gives its expected result, and a different one when its mutant is enabled.
TEST(Snapshots, StoriesHoldAndKillTheirMutants) {
  for (const SnapshotStory& story : SnapshotStories()) {
    EXPECT_EQ(PlaySnapshotStory(story), "") << story.name;
    active_mutant = story.mutant;
    EXPECT_NE(PlaySnapshotStory(story), "") << story.name;
    active_mutant = Mutant::kNone;
  }
}

// Claim: only a statement that may read more than one key asks the nodes for a time.
TEST(Snapshots, OneKeyNeedsNoRound) {
  Bed db;
  db.Ask(
      "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1); CREATE TABLE child "
      "(id int REFERENCES t)");
  db.Ask("CREATE FUNCTION one() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'");
  const std::vector<std::pair<std::string_view, std::size_t>> statements = {
      {"SELECT 1", 0},
      {"SELECT count(*) FROM pg_class", 0},
      {"SELECT n + 1 FROM t WHERE id = 1", 0},
      {"UPDATE t SET n = n + 1 WHERE id = 1", 0},
      {"INSERT INTO child VALUES (1)", 0},
      {"SELECT n + one() FROM t WHERE id = 1", 1},
      {"SELECT n FROM t WHERE id IN (1, 2)", 1},
      {"SELECT a.n, b.n FROM t a, t b WHERE a.id = 1 AND b.id = 2", 1},
      {"UPDATE t SET n = (SELECT count(*) FROM child) WHERE id = 1", 1}};
  for (const std::string_view begin : {"SELECT 1", "BEGIN"}) {
    db.Ask(begin);
    for (const auto& [text, rounds] : statements) {
      const std::size_t before = db.ranges().snapshots;
      EXPECT_EQ(db.Ask(text).state, "") << text;
      EXPECT_EQ(db.ranges().snapshots - before, rounds) << begin << "; " << text;
    }
  }
}

TEST(Snapshots, AreTakenByTheFirstQuery) {
  for (const std::string_view first :
       {"SAVEPOINT s", "SET CONSTRAINTS ALL DEFERRED", "SET CONSTRAINTS t_pkey IMMEDIATE"}) {
    EXPECT_EQ(PlaySnapshotStory({"",
                                 Mutant::kNone,
                                 {{0, "CREATE TABLE t (n int PRIMARY KEY)"},
                                  {0, "BEGIN ISOLATION LEVEL REPEATABLE READ"},
                                  {0, first},
                                  {1, "INSERT INTO t VALUES (1)"},
                                  {0, "SELECT 1", "1"},
                                  {1, "INSERT INTO t VALUES (2)"},
                                  {0, "TABLE t", "1"}}}),
              "")
        << first;
  }
}

// Claim: a subtransaction makes no request of its own.
TEST(Snapshots, SubtransactionsAreLocal) {
  Bed db;
  db.Ask("CREATE TABLE t (n int)");
  db.Ask("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t");
  const std::size_t before = db.ranges().scans + db.ranges().locks;
  EXPECT_EQ(
      db.Ask("DO $$ BEGIN FOR i IN 1..900 LOOP BEGIN INSERT INTO t VALUES (i); "
             "PERFORM 1 / (i % 3); EXCEPTION WHEN division_by_zero THEN END; END LOOP; END $$")
          .error,
      "");
  EXPECT_EQ(db.ranges().scans + db.ranges().locks, before);
  EXPECT_EQ(db.Line("SELECT count(*) FROM t"), "600");
}

// Claim: a statement that has committed something is not run again after a conflict.
TEST(Snapshots, NoRetryAfterACommit) {
  Bed db;
  db.shares_table_locks = false;
  const auto other = db.ConnectElsewhere();
  db.Ask("CREATE TABLE t (n int); SELECT pg_advisory_lock(1)");
  const auto answer = db.Start(*other,
                               "DO $$ BEGIN INSERT INTO t VALUES (1); COMMIT; "
                               "INSERT INTO t VALUES (2); PERFORM pg_advisory_lock(1); END $$");
  db.Ask("CREATE INDEX ON t (n)");
  db.Ask("SELECT pg_advisory_unlock(1)");
  db.sim().RunFor(2s);
  ASSERT_TRUE(answer->has_value());
  EXPECT_EQ((*answer)->state, "40001");
  EXPECT_EQ(db.Line("SELECT n FROM t"), "1");
}

// Claim: a migration that has written rows does not miss a schema change that came in between.
TEST(Snapshots, OwnSchemaChangeDoesNotHideAnothers) {
  Bed db;
  db.shares_table_locks = false;
  const auto other = db.ConnectElsewhere();
  db.Ask("CREATE TABLE t (n int)");
  db.Ask("BEGIN; INSERT INTO t VALUES (1)");
  db.Ask(*other, "CREATE INDEX ON t (n)");
  EXPECT_EQ(db.Ask("CREATE TABLE u (n int)").state, "40001");
}

}  // namespace
}  // namespace coterie::sql
