// What scripts cannot show of triggers, MERGE and deferrable constraints: concurrency, request
// counts, and long histories.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <array>
#include <random>

#include "sql/mutants.h"
#include "sql/scoped_assign.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::Seen;

/// A statement of one of two clients. Without a text, the client's last one is looked at again.
struct WriteStep {
  std::size_t client;
  std::string_view text;
  std::string_view answer{};  ///< rows as LineOf has them, a SQLSTATE, or "..." while it waits
};
using WriteStory = std::vector<WriteStep>;

/// "", or the first step that had another answer.
std::string PlayWrites(const WriteStory& story, Mutant mutant = Mutant::kNone) {
  const ScopedAssign planted(active_mutant, mutant);
  Bed db;
  const std::array clients = {db.Connect(), db.ConnectElsewhere()};
  std::array<std::shared_ptr<std::optional<Seen>>, 2> last;
  for (const WriteStep& step : story) {
    auto& seen = last[step.client];
    if (!step.text.empty()) seen = db.Start(*clients[step.client], step.text);
    db.sim().RunFor(100ms);
    std::string answer = "...";
    if (seen->has_value()) answer = (*seen)->state.empty() ? LineOf(**seen) : (*seen)->state;
    if (answer != step.answer) return fmt::format("{}: {}", step.text, answer);
  }
  return "";
}

constexpr std::string_view kMergeTable =
    "CREATE TABLE t (id int PRIMARY KEY, k int, n int); INSERT INTO t VALUES (1, 1, 10)";
constexpr std::string_view kMergeByK =
    "MERGE INTO t USING (SELECT 1 AS k) s ON t.k = s.k WHEN MATCHED AND n > 10 THEN DELETE "
    "WHEN MATCHED THEN UPDATE SET n = n + 1 WHEN NOT MATCHED THEN INSERT VALUES (2, 1, 0)";

WriteStory MergeBeside(std::string_view begin, std::string_view change, std::string_view result) {
  return {{0, kMergeTable}, {0, "BEGIN"},          {0, change},
          {1, begin},       {1, kMergeByK, "..."}, {0, "COMMIT"},
          {1, ""},          {1, "COMMIT"},         {0, "SELECT * FROM t ORDER BY id", result}};
}

// Claim: at read committed, MERGE waits for a row and then chooses its action again.
TEST(Merge, ChoosesAgainAfterAWait) {
  EXPECT_EQ(PlayWrites(MergeBeside("BEGIN", "UPDATE t SET n = 5", "1,1,6")), "");
  EXPECT_EQ(PlayWrites(MergeBeside("BEGIN", "DELETE FROM t", "2,1,0")), "");
  EXPECT_EQ(PlayWrites(MergeBeside("BEGIN", "UPDATE t SET k = 7", "1,7,10;2,1,0")), "");
  const WriteStory other_action = MergeBeside("BEGIN", "UPDATE t SET n = 50", "");
  EXPECT_EQ(PlayWrites(other_action), "");
  EXPECT_NE(PlayWrites(other_action, Mutant::kMergeKeepsItsAction), "");
}

// Claim: MERGE does not wait for a row that it leaves as it is.
TEST(Merge, LocksOnlyWhatItChanges) {
  EXPECT_EQ(
      PlayWrites(
          {{0, kMergeTable},
           {0, "BEGIN; UPDATE t SET n = 5"},
           {1, "BEGIN"},
           {1, "MERGE INTO t USING (SELECT 1) s ON true WHEN MATCHED AND n < 9 THEN DELETE"}}),
      "");
}

// Claim: above read committed, MERGE never overwrites a concurrent change.
TEST(Merge, FailsAfterAConcurrentChange) {
  for (const std::string_view level : {"REPEATABLE READ", "SERIALIZABLE"}) {
    const std::string begin = fmt::format("BEGIN ISOLATION LEVEL {}; SELECT n FROM t", level);
    const std::string merge = fmt::format("{}; COMMIT", kMergeByK);
    EXPECT_EQ(PlayWrites({{0, kMergeTable},
                          {1, begin, "10"},
                          {0, "UPDATE t SET n = 5"},
                          {1, merge, "40001"},
                          {0, "SELECT n FROM t", "5"}}),
              "")
        << level;
  }
}

constexpr std::string_view kDeferredTable = "CREATE TABLE t (n int UNIQUE INITIALLY DEFERRED)";

// Claim: of two transactions that add one value of a deferrable constraint, only one commits.
TEST(DeferrableUnique, HoldsAcrossTransactions) {
  const WriteStory waits = {{0, kDeferredTable},
                            {0, "BEGIN; INSERT INTO t VALUES (1); SET CONSTRAINTS ALL IMMEDIATE"},
                            {1, "BEGIN; INSERT INTO t VALUES (1)"},
                            {1, "COMMIT", "..."},
                            {0, "COMMIT"},
                            {1, "", "23505"}};
  EXPECT_EQ(PlayWrites(waits), "");
  EXPECT_NE(PlayWrites(waits, Mutant::kDeferredTwins), "");
  for (const std::string_view level : {"REPEATABLE READ", "SERIALIZABLE"}) {
    const std::string begin = fmt::format(
        "BEGIN ISOLATION LEVEL {}; SELECT count(*) FROM t; INSERT INTO t VALUES (1)", level);
    EXPECT_EQ(PlayWrites({{0, kDeferredTable},
                          {0, begin},
                          {1, begin},
                          {0, "COMMIT"},
                          {1, "COMMIT", "40001"},
                          {1, "SELECT count(*) FROM t", "1"}}),
              "")
        << level;
  }
}

// Claim: the check waits for a transaction that is deleting the other row.
TEST(DeferrableUnique, WaitsForADeleter) {
  EXPECT_EQ(PlayWrites({{0, kDeferredTable},
                        {0, "INSERT INTO t VALUES (1)"},
                        {0, "BEGIN; DELETE FROM t"},
                        {1, "BEGIN; INSERT INTO t VALUES (1); COMMIT", "..."},
                        {0, "COMMIT"},
                        {1, ""},
                        {1, "SELECT n FROM t", "1"}}),
            "");
}

// Claim: a BEFORE trigger sees its statement's earlier rows, and its own changes are not lost.
TEST(Triggers, InterleaveWithTheirStatement) {
  const WriteStory story = {
      {0,
       "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE FUNCTION f() RETURNS trigger LANGUAGE "
       "plpgsql AS $$ BEGIN NEW.n := (SELECT count(*) FROM t); IF TG_OP = 'UPDATE' THEN DELETE "
       "FROM t; END IF; RETURN NEW; END $$; CREATE TRIGGER f BEFORE INSERT OR UPDATE ON t FOR EACH "
       "ROW EXECUTE FUNCTION f()"},
      {0, "INSERT INTO t VALUES (1), (2), (3) RETURNING n", "0;1;2"},
      {0, "UPDATE t SET n = 0", "27000"}};
  EXPECT_EQ(PlayWrites(story), "");
  EXPECT_NE(PlayWrites(story, Mutant::kTriggersMissEarlierRows), "");
  EXPECT_NE(PlayWrites(story, Mutant::kOverwritesTriggers), "");
}

// Claim: the keys that triggers insert for many rows are checked against other transactions too.
TEST(Triggers, WaitForTheKeysThatTheyInsert) {
  for (const auto& [ending, result] : {std::pair("COMMIT", "23505"), std::pair("ROLLBACK", "")}) {
    EXPECT_EQ(
        PlayWrites({{0,
                     "CREATE TABLE t (id int); CREATE TABLE audit (id int PRIMARY KEY); CREATE "
                     "FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit "
                     "VALUES (NEW.id); RETURN NULL; END'; CREATE TRIGGER f AFTER INSERT ON t FOR "
                     "EACH ROW EXECUTE FUNCTION f()"},
                    {0, "BEGIN; INSERT INTO audit VALUES (5)"},
                    {1, "BEGIN; INSERT INTO t SELECT generate_series(1, 9); COMMIT", "..."},
                    {0, ending},
                    {1, "", result}}),
        "");
  }
}

// Claim: a trigger is not created while a transaction that wrote without it is open.
TEST(Triggers, AreNotMissedByAnOpenTransaction) {
  EXPECT_EQ(PlayWrites({{0, "CREATE TABLE t (id int PRIMARY KEY)"},
                        {0, "BEGIN; INSERT INTO t VALUES (1)"},
                        {1,
                         "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN END'; "
                         "CREATE TRIGGER f AFTER INSERT ON t EXECUTE FUNCTION f()",
                         "..."},
                        {0, "COMMIT"},
                        {1, ""}}),
            "");
}

/// A transaction's deferred events, kept by copying.
struct DeferredModel {
  std::vector<int> waiting;
  std::vector<int> fired;

  void Fire(int table) {
    const auto is_due = [table](int event) { return table < 0 || event % 2 == table; };
    std::ranges::copy_if(waiting, std::back_inserter(fired), is_due);
    std::erase_if(waiting, is_due);
  }
};

/// Whether a drawn transaction fires the events that the model does, in its order.
bool FiresAsTheModel(Bed& db, std::uint32_t seed) {
  std::mt19937 random(seed);
  DeferredModel model;
  std::vector<DeferredModel> savepoints;
  db.Ask("DELETE FROM fired; COMMIT; BEGIN");
  for (int event = 0; event < 60; ++event) {
    const auto choice = random() % 8;
    if (choice == 0) {
      db.Ask(fmt::format("SAVEPOINT s{}", savepoints.size()));
      savepoints.push_back(model);
    } else if (choice == 1 && !savepoints.empty()) {
      savepoints.resize(1 + (random() % savepoints.size()));
      db.Ask(fmt::format("ROLLBACK TO s{}", savepoints.size() - 1));
      model = savepoints.back();
    } else if (choice == 2) {
      db.Ask(
          fmt::format("SET CONSTRAINTS c{0} IMMEDIATE; SET CONSTRAINTS c{0} DEFERRED", event % 2));
      model.Fire(event % 2);
    } else {
      db.Ask(fmt::format("INSERT INTO t{} VALUES ({})", event % 2, event));
      model.waiting.push_back(event);
    }
  }
  db.Ask("COMMIT");
  model.Fire(-1);
  return db.Line("SELECT n FROM fired ORDER BY id") ==
         fmt::format("{}", fmt::join(model.fired, ";"));
}

// Claim: deferred events follow savepoints and SET CONSTRAINTS as a naive model does.
TEST(DeferredEvents, MatchAModel) {
  Bed db;
  db.Ask(
      "CREATE TABLE fired (id serial PRIMARY KEY, n int); CREATE FUNCTION f() RETURNS trigger "
      "LANGUAGE plpgsql AS 'BEGIN INSERT INTO fired (n) VALUES (NEW.n); RETURN NULL; END'");
  for (const int table : {0, 1}) {
    db.Ask(fmt::format(
        "CREATE TABLE t{0} (n int); CREATE CONSTRAINT TRIGGER c{0} AFTER INSERT ON t{0} INITIALLY "
        "DEFERRED FOR EACH ROW EXECUTE FUNCTION f()",
        table));
  }
  constexpr std::uint32_t kSeeds = 12;
  for (std::uint32_t seed = 0; seed < kSeeds; ++seed)
    EXPECT_TRUE(FiresAsTheModel(db, seed)) << seed;
  const ScopedAssign planted(active_mutant, Mutant::kFiresRolledBackEvents);
  bool killed = false;
  for (std::uint32_t seed = 0; seed < kSeeds && !killed; ++seed)
    killed = !FiresAsTheModel(db, seed);
  EXPECT_TRUE(killed);
}

// Claim: the requests of these statements do not grow with their 200 rows.
TEST(WriteBatches, NeedFewRequests) {
  for (const std::string_view begin : {"", "BEGIN"}) {
    Bed db;
    db.ranges().mutations_max = 10'000;
    db.Ask(
        "CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, n int); CREATE INDEX ON t (n); "
        "CREATE TABLE stamped (id int PRIMARY KEY, n int); CREATE FUNCTION f() RETURNS trigger "
        "LANGUAGE plpgsql AS 'BEGIN NEW.n := NEW.id * 2; RETURN NEW; END'; CREATE TRIGGER f BEFORE "
        "INSERT ON stamped FOR EACH ROW EXECUTE FUNCTION f()");
    db.Ask(
        "CREATE TABLE audit (id int PRIMARY KEY, n int UNIQUE); CREATE FUNCTION g() RETURNS "
        "trigger "
        "LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id, NEW.n); RETURN NULL; END'; "
        "CREATE TRIGGER g AFTER INSERT ON stamped FOR EACH ROW EXECUTE FUNCTION g()");
    db.Ask("INSERT INTO t SELECT g, g, 0 FROM generate_series(1, 200, 2) g");
    db.Ask(begin);
    for (const std::string_view text :
         {"INSERT INTO t SELECT g, g, 1 FROM generate_series(1, 200) g ON CONFLICT (code) DO "
          "UPDATE SET code = excluded.code",
          "INSERT INTO t SELECT g, g, 2 FROM generate_series(101, 300) g ON CONFLICT DO NOTHING",
          "MERGE INTO t USING generate_series(201, 400) g ON id = g WHEN MATCHED THEN UPDATE SET "
          "code = g WHEN NOT MATCHED THEN INSERT VALUES (g, g, 3)",
          "INSERT INTO stamped SELECT generate_series(1, 200)"}) {
      const std::size_t before = db.ranges().scans + db.ranges().locks;
      EXPECT_EQ(db.Ask(text).state, "") << text;
      EXPECT_LT(db.ranges().scans + db.ranges().locks - before, 20U) << begin << " " << text;
    }
    EXPECT_EQ(db.Line("SELECT count(*), sum(n) FROM t"), "400,600");
  }
}

}  // namespace
}  // namespace coterie::sql
