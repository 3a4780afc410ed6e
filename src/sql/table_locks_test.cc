// Table locks between sessions on two nodes. The manual lists where PostgreSQL's results differ.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sql/mutants.h"
#include "sql/scoped_assign.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

struct TableLockStep {
  std::size_t client;  ///< 0 and 2 share a node
  /// A statement, or: "" looks at the client's last one again; "cut" keeps the nodes from hearing
  /// of each other's locks; "wait" lets 3 s pass.
  std::string text;
  std::string answer{};  ///< rows as LineOf has them, a SQLSTATE, or "..." while it waits
};
using TableLockSteps = std::vector<TableLockStep>;

/// "", or the first step that had another answer.
std::string PlayTableLocks(const TableLockSteps& steps, Mutant mutant = Mutant::kNone) {
  const ScopedAssign planted(active_mutant, mutant);
  testing::Bed db;
  db.Ask(
      "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 10); "
      "CREATE TABLE other (n int)");
  const std::array clients = {db.Connect(), db.ConnectElsewhere(), db.Connect()};
  std::array<std::shared_ptr<std::optional<testing::Seen>>, 3> last;
  std::string failure;
  for (const auto& [client, text, expected] : steps) {
    if (text == "cut") db.shares_table_locks = false;
    if (text == "wait") db.sim().RunFor(3s);
    if (!text.empty() && text[0] >= 'a') continue;
    if (!text.empty()) last[client] = db.Start(*clients[client], text);
    db.sim().RunFor(150ms);
    const std::optional<testing::Seen>& seen = *last[client];
    const std::string answer = !seen ? "..." : seen->state.empty() ? LineOf(*seen) : seen->state;
    if (answer == expected) continue;
    failure = fmt::format("{} '{}': {}", client, text, seen ? LineOf(*seen) : answer);
    break;
  }
  // A statement that still waits must end before its session does.
  for (const auto& client : clients) client->Cancel();
  db.sim().RunFor(6s);
  return failure;
}

constexpr const char* kCopyTable =
    "ALTER TABLE t RENAME TO old; CREATE TABLE t (id bigint, v int); INSERT INTO t TABLE old";
constexpr const char* kTwoPartitions =
    "CREATE TABLE p (k int, n int) PARTITION BY LIST (k); CREATE TABLE p1 PARTITION OF p FOR "
    "VALUES IN (1); CREATE TABLE rest PARTITION OF p DEFAULT; INSERT INTO p VALUES (1, 0)";

TEST(TableLocks, EachCommandTakesItsMode) {
  const std::pair<const char*, const char*> modes[] = {
      {"TABLE other; SELECT FROM t WHERE false", "AccessShare"},
      {"CREATE VIEW w AS TABLE t", "AccessShare"},
      {"SELECT FROM t WHERE false FOR UPDATE", "RowShare"},
      {"UPDATE t SET v = 0", "RowExclusive"},
      {"PREPARE put AS INSERT INTO t VALUES (2)", "RowExclusive"},
      {"ANALYZE t", "ShareUpdateExclusive"},
      {"COMMENT ON TABLE t IS 'x'", "ShareUpdateExclusive"},
      {"ALTER TABLE t SET (fillfactor = 50)", "ShareUpdateExclusive"},
      {"CREATE TABLE heir () INHERITS (t)", "AccessShareLock;ShareUpdateExclusive"},
      {"CREATE INDEX ON t (v)", "Share"},
      {"CREATE TABLE c (id int REFERENCES t)", "AccessShareLock;ShareRowExclusive"},
      {"ALTER TABLE t DISABLE TRIGGER USER", "ShareRowExclusive"},
      {"ALTER TABLE t ADD w int", "AccessExclusive"},
      {"TRUNCATE t", "AccessExclusive"}};
  for (const auto& [command, mode] : modes) {
    EXPECT_EQ(
        PlayTableLocks({{0, fmt::format("BEGIN; {}", command)},
                        {2, "SELECT mode FROM pg_locks WHERE relation = 't'::regclass ORDER BY 1",
                         fmt::format("{}Lock", mode)}}),
        "")
        << command;
  }
}

TEST(TableLocks, WritersWaitAndUseTheNewTable) {
  for (const char* const write :
       {"INSERT INTO t VALUES (2, 20)", "EXECUTE put",
        "BEGIN; INSERT INTO other VALUES (2); EXECUTE put; COMMIT",
        "BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO t VALUES (2, 20); COMMIT",
        "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t VALUES (2, 20); COMMIT",
        ("BEGIN; DO 'DECLARE k int = 2; BEGIN INSERT INTO other VALUES (k); INSERT INTO t VALUES "
         "(k, 20); END'; COMMIT")}) {
    const TableLockSteps steps = {
        {1, "PREPARE put AS INSERT INTO t VALUES (2, 20)"},
        {0, fmt::format("BEGIN; INSERT INTO other VALUES (1); DO 'BEGIN {}; END'", kCopyTable)},
        {1, write, "..."},
        {0, "DROP TABLE old; COMMIT"},
        {1, ""},
        {0, "SELECT sum(v) FROM t", "30"}};
    EXPECT_EQ(PlayTableLocks(steps), "") << write;
    EXPECT_NE(PlayTableLocks(steps, Mutant::kNoTableLocks), "") << write;
  }
}

TEST(TableLocks, AStatementIsBoundAfterItsWait) {
  EXPECT_EQ(PlayTableLocks({{0, "BEGIN; ALTER TABLE t ADD w int DEFAULT 7"},
                            {1, "TABLE t", "..."},
                            {2, "SELECT w FROM t", "..."},
                            {0, "COMMIT"},
                            {1, "", "1,10,7"},
                            {2, "", "7"}}),
            "");
}

TEST(TableLocks, AChangeWaitsForEarlierUsersAndLaterOnesQueue) {
  const TableLockSteps steps = {{1, "BEGIN; SELECT v FROM t", "10"},
                                {0, "ALTER TABLE t ALTER v SET NOT NULL", "..."},
                                {2, "SELECT count(*) FROM t", "..."},
                                {1, "INSERT INTO t VALUES (2, NULL); LOCK t; COMMIT"},
                                {0, "", "23502"},
                                {2, "", "2"}};
  EXPECT_EQ(PlayTableLocks(steps), "");
  EXPECT_NE(PlayTableLocks(steps, Mutant::kIgnoresWeakLocks), "");
}

TEST(TableLocks, AnIndexDoesNotAppearDuringATransaction) {
  for (const std::string option : {"", "CONCURRENTLY"}) {
    EXPECT_EQ(PlayTableLocks({{1, "BEGIN; DELETE FROM t"},
                              {0, fmt::format("CREATE UNIQUE INDEX {} ON t (v)", option), "..."},
                              {2, "INSERT INTO t VALUES (3, 30)", option.empty() ? "..." : ""},
                              {1, "INSERT INTO t VALUES (2, 10); COMMIT"},
                              {0, "wait"},
                              {0, ""},
                              {2, ""},
                              {2, "INSERT INTO t VALUES (4, 10)", "23505"}}),
              "")
        << option;
  }
}

TEST(TableLocks, ForeignKeysLockTheirOtherTable) {
  EXPECT_EQ(PlayTableLocks({{0, "CREATE TABLE c (id int REFERENCES t ON DELETE CASCADE)"},
                            {0, "BEGIN; TRUNCATE c; INSERT INTO c VALUES (1)"},
                            {1, "BEGIN; UPDATE t SET v = 11"},
                            {1, "DELETE FROM t; COMMIT", "..."},
                            {0, "COMMIT"},
                            {1, ""},
                            {0, "SELECT count(*) FROM c", "0"}}),
            "");
}

TEST(TableLocks, PartitionsAreLockedWhenTheyAreReached) {
  EXPECT_EQ(
      PlayTableLocks({{0, kTwoPartitions},
                      {0, "BEGIN; TRUNCATE p1; CREATE UNIQUE INDEX ON p1 (n)"},
                      {1, "BEGIN; INSERT INTO p VALUES (5, 0); SELECT n FROM p WHERE k = 5", "0"},
                      {1, "INSERT INTO p VALUES (6, 0), (1, 1)", "..."},
                      {2, "SELECT count(*) FROM p", "..."},
                      {0, "COMMIT"},
                      {2, "", "0"},
                      {1, ""},
                      {1, "COMMIT; INSERT INTO p1 VALUES (1, 1)", "23505"}}),
      "");
  EXPECT_EQ(PlayTableLocks({{0, kTwoPartitions},
                            {0, "CREATE TABLE p2 (LIKE p)"},
                            {0, "BEGIN; ALTER TABLE p ATTACH PARTITION p2 FOR VALUES IN (2)"},
                            {1, "BEGIN; INSERT INTO p VALUES (1, 1)"},
                            {1, "INSERT INTO p VALUES (2, 1)", "..."},
                            {0, "COMMIT"},
                            {1, "", "23514"}}),
            "");
}

TEST(TableLocks, TimeoutsAndSavepointsEndWaitsAndLocks) {
  EXPECT_EQ(PlayTableLocks({{0, "BEGIN; LOCK t IN SHARE MODE; SAVEPOINT s; DROP TABLE t"},
                            {1, "BEGIN; SAVEPOINT s; LOCK t IN SHARE MODE NOWAIT", "55P03"},
                            {1, "ROLLBACK TO s; SET LOCAL lock_timeout = 10; TABLE t", "55P03"},
                            {1, "ROLLBACK TO s; LOCK t IN SHARE MODE", "..."},
                            {0, "ROLLBACK TO s"},
                            {1, ""},
                            {1, "DELETE FROM t", "..."},
                            {0, "COMMIT"},
                            {1, ""}}),
            "");
}

TEST(TableLocks, ChangesOfOtherTablesDisturbNoTransaction) {
  for (const char* const level : {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}) {
    for (const char* const own : {"UPDATE t SET v = 11", "ALTER TABLE t ADD w serial UNIQUE"}) {
      EXPECT_EQ(PlayTableLocks({{1, fmt::format("BEGIN ISOLATION LEVEL {}; {}", level, own)},
                                {0, "BEGIN; CREATE TABLE a (id serial PRIMARY KEY)"},
                                {2, "TRUNCATE other; CREATE TABLE b (id serial PRIMARY KEY)"},
                                {0, "CREATE TABLE c (id int REFERENCES b); COMMIT"},
                                {1, "INSERT INTO t VALUES (2, 20); COMMIT"},
                                {2, "SELECT count(*) FROM t, a, b, c", "0"},
                                {1, "SELECT count(*) - count(DISTINCT oid) FROM pg_class", "0"},
                                {1, "SELECT count(*) FROM t, a, b, c", "0"}}),
                "")
          << level << own;
    }
  }
}

TEST(TableLocks, ConflictingDefinitionsRunInTurn) {
  const std::array<const char*, 3> races[] = {
      {"CREATE TABLE u ()", "CREATE TYPE u AS ENUM ()", "42710"},
      {"CREATE VIEW w AS SELECT v FROM t", "ALTER TABLE t DROP v", "2BP01"},
      {"ALTER TABLE t DROP v", "CREATE VIEW w AS SELECT v FROM t", "42703"},
      {"DROP DOMAIN d", "CREATE TABLE u (n d)", "42704"},
      {"CREATE TABLE u AS SELECT 0::d", "ALTER DOMAIN d ADD CHECK (VALUE > 0)", "23514"},
      {"CREATE TABLE s.u ()", "DROP SCHEMA s", "2BP01"}};
  std::size_t killed = 0;
  for (const auto& [first, second, error] : races) {
    const TableLockSteps steps = {{0, "CREATE DOMAIN d AS int; CREATE SCHEMA s"},
                                  {0, fmt::format("BEGIN; {}", first)},
                                  {1, fmt::format("BEGIN; {}", second), "..."},
                                  {0, "COMMIT"},
                                  {1, "", error}};
    EXPECT_EQ(PlayTableLocks(steps), "") << second;
    killed += PlayTableLocks(steps, Mutant::kKeepsOutdatedChange).empty() ? 0 : 1;
  }
  EXPECT_EQ(killed, 4U) << "the others wait before they run";
}

TEST(TableLocks, AWaitingStatementHoldsNoOtherTable) {
  EXPECT_EQ(
      PlayTableLocks({{0, "CREATE VIEW w AS SELECT v FROM t"},
                      {0, "BEGIN; DROP VIEW w"},
                      {1, "BEGIN; TABLE w", "..."},
                      {0, "ALTER TABLE t ALTER v TYPE text; CREATE VIEW w AS TABLE t; COMMIT"},
                      {1, "", "1,10"}}),
      "");
  EXPECT_EQ(PlayTableLocks({{1, "PREPARE put AS INSERT INTO t VALUES ('2')"},
                            {0, fmt::format("BEGIN; {}", kCopyTable)},
                            {1, "BEGIN; EXECUTE put", "..."},
                            {0, "COMMIT"},
                            {1, ""},
                            {0, "BEGIN; DROP TABLE old"},
                            {1, "EXECUTE put; COMMIT"}}),
            "");
  EXPECT_EQ(PlayTableLocks({{0,
                             "CREATE TABLE p (k int) PARTITION BY LIST (k); CREATE TABLE p1 "
                             "PARTITION OF p FOR VALUES IN (1)"},
                            {1, "BEGIN; TABLE p1"},
                            {0, "ALTER TABLE p DETACH PARTITION p1 CONCURRENTLY", "..."},
                            {2, "TABLE p"},
                            {1, "COMMIT"},
                            {0, ""}}),
            "");
}

TEST(TableLocks, TruncateLocksBeforeTheTriggersOfItsCascade) {
  EXPECT_EQ(PlayTableLocks(
                {{0,
                  "CREATE TABLE c (id int REFERENCES t); CREATE FUNCTION f() RETURNS trigger "
                  "LANGUAGE plpgsql AS 'BEGIN INSERT INTO other TABLE c; RETURN NULL; END'; CREATE "
                  "TRIGGER f BEFORE TRUNCATE ON c EXECUTE FUNCTION f(); INSERT INTO c VALUES (1)"},
                 {1, "BEGIN; DELETE FROM c"},
                 {0, "TRUNCATE t CASCADE", "..."},
                 {1, "COMMIT"},
                 {0, ""},
                 {0, "SELECT count(*) FROM other", "0"}}),
            "");
}

TEST(TableLocks, ConcurrentCommandsDisturbNoOlderSnapshot) {
  EXPECT_EQ(PlayTableLocks({{1, "SET enable_seqscan = off"},
                            {1, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE other"},
                            {0, "CREATE INDEX CONCURRENTLY ON t (v)"},
                            {0, "wait"},
                            {1, "INSERT INTO t SELECT 2, 11 FROM t WHERE v = 10 RETURNING id", "2"},
                            {1, "COMMIT; SELECT id FROM t WHERE v = 11", "2"}}),
            "");
  EXPECT_EQ(
      PlayTableLocks({{0, "CREATE MATERIALIZED VIEW m AS TABLE t; CREATE UNIQUE INDEX ON m (id)"},
                      {1, "BEGIN; DECLARE c CURSOR FOR SELECT v FROM m"},
                      {0, "UPDATE t SET v = 11; REFRESH MATERIALIZED VIEW CONCURRENTLY m"},
                      {1, "SELECT v FROM m", "11"},
                      {1, "FETCH c", "10"}}),
      "");
}

TEST(TableLocks, AnOldSnapshotReadsNoNewerStorage) {
  for (const char* const write :
       {"UPDATE t SET v = 0 WHERE v > 0", "UPDATE t SET v = 0 WHERE id = 1",
        "DELETE FROM t WHERE id = 1", "SELECT FROM t WHERE id = 1 FOR UPDATE"}) {
    EXPECT_EQ(PlayTableLocks({{1, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE other"},
                              {0, "ALTER TABLE t ALTER v TYPE numeric"},
                              {1, "SELECT v FROM t", "10"},
                              {1, write, "40001"}}),
              "");
  }
}

TEST(TableLocks, ASnapshotBeginsAfterTheWaitOfItsFirstStatement) {
  EXPECT_EQ(
      PlayTableLocks({{0, "BEGIN; UPDATE t SET v = 11"},
                      {1, "BEGIN ISOLATION LEVEL REPEATABLE READ; CREATE INDEX ON t (v)", "..."},
                      {0, "COMMIT"},
                      {1, "COMMIT; SELECT id FROM t WHERE v = 11", "1"}}),
      "");
}

TEST(TableLocks, AForeignKeyLocksTheReferencedPartition) {
  EXPECT_EQ(
      PlayTableLocks({{0, kTwoPartitions},
                      {0, "ALTER TABLE p ADD UNIQUE (k); CREATE TABLE c (k int REFERENCES p (k))"},
                      {1, "BEGIN; INSERT INTO c VALUES (1)"},
                      {0, "BEGIN; REINDEX TABLE p1; DELETE FROM p1", "..."},
                      {1, "COMMIT"},
                      {0, "", "23503"}}),
      "");
}

TEST(TableLocks, AChangeWithinAnotherIsRefused) {
  EXPECT_EQ(PlayTableLocks({{0,
                             "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN CREATE "
                             "TABLE y (); RETURN 1; END'"},
                            {0, "CREATE TABLE x AS SELECT f()", "0A000"}}),
            "");
}

TEST(TableLocks, AWriterThatPassesALostLockIsNotLost) {
  for (const char* const migration : {kCopyTable, "TRUNCATE t",
                                      ("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; TABLE "
                                       "other; ALTER TABLE t ADD w int; UPDATE t SET w = v"),
                                      "ALTER TABLE t ADD w int; UPDATE t SET w = v",
                                      "LOCK t; INSERT INTO other SELECT count(*) FROM t"}) {
    const TableLockSteps steps = {{0, "cut"},
                                  {0, fmt::format("BEGIN; {}", migration)},
                                  {1, "INSERT INTO t VALUES (2, 20)"},
                                  {0, "COMMIT", "40001"}};
    EXPECT_EQ(PlayTableLocks(steps), "") << migration;
    EXPECT_NE(PlayTableLocks(steps, Mutant::kWritersSlipPast), "") << migration;
  }
}

TEST(TableLocks, ARowWithANewerColumnIsNotTakenForDamage) {
  for (const auto& [statement, answer] :
       {std::pair("BEGIN; UPDATE t SET v = v + 1", "40001"),
        std::pair("BEGIN; TABLE t FOR UPDATE", "40001"),
        std::pair("BEGIN; EXPLAIN ANALYZE UPDATE t SET v = v + 1", "40001"),
        std::pair("BEGIN; INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET v = t.v + 1",
                  "40001"),
        std::pair("SELECT w.v FROM t w FOR UPDATE", "10")}) {
    EXPECT_EQ(PlayTableLocks({{0, "cut"},
                              {0, "BEGIN; ALTER TABLE t ADD w int; UPDATE t SET w = v"},
                              {1, statement, "..."},
                              {0, "COMMIT"},
                              {1, "wait"},
                              {1, "", answer}}),
              "")
        << statement;
  }
}

TEST(TableLocks, NoNullPassesAConstraintThatIsDroppedAndSetAgain) {
  EXPECT_EQ(PlayTableLocks({{0, "ALTER TABLE t ALTER v SET NOT NULL"},
                            {0, "cut"},
                            {1, "BEGIN; INSERT INTO t VALUES (2, 20)"},
                            {0, "ALTER TABLE t ALTER v DROP NOT NULL"},
                            {1, "INSERT INTO t VALUES (3, NULL)", "40001"}}),
            "");
}

TEST(TableLocks, ChangesThatMissEachOtherDoNotBothCommit) {
  EXPECT_EQ(PlayTableLocks({{0, "cut"},
                            {0, "BEGIN; CREATE TABLE a ()"},
                            {1, "CREATE INDEX takes_the_same_oid ON t (v)"},
                            {0, "COMMIT", "40001"}}),
            "");
  EXPECT_EQ(PlayTableLocks({{0, "cut"}, {0, "BEGIN; LOCK t"}, {1, "BEGIN; LOCK t", "..."}}), "");
}

}  // namespace
}  // namespace coterie::sql
