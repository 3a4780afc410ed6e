// Claim: each of these mistakes makes one of the stories end otherwise, and without any all end as
// they should.
#include "sql/mutants.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::LineOf;
using testing::Seen;

/// What two clients, who take turns, see.
struct Step {
  int client;
  std::string_view text;
  std::string_view answer;  ///< what LineOf says at its end, "..." for one that waits
};
using Story = std::vector<Step>;
constexpr std::string_view kCutOff = "from here on, neither node hears of the other's table locks";

/// "", or the first thing that was not as told.
std::string Play(const Story& story) {
  Bed db;
  const std::unique_ptr<Session> clients[] = {db.Connect(), db.ConnectElsewhere()};
  std::shared_ptr<std::optional<Seen>> waits;
  std::string failure;
  for (const Step& step : story) {
    if (step.text == kCutOff) {
      db.shares_table_locks = false;
      continue;
    }
    if (!step.text.empty()) waits = db.Start(*clients[step.client], step.text);
    db.sim().RunFor(100ms);
    const std::string seen = waits->has_value() ? LineOf(**waits) : "...";
    if (seen == step.answer) continue;
    failure = fmt::format("{}: {}", step.text, seen);
    break;
  }
  // A statement that still waits must end before its session does.
  for (const auto& client : clients) client->Cancel();
  db.sim().RunFor(1s);
  return failure;
}

const Story kIndexed = {
    {0, kCutOff, ""},
    {0, "CREATE TABLE t (id int PRIMARY KEY, n int)", ""},
    {0, "BEGIN", ""},
    {0, "INSERT INTO t VALUES (1, 10)", ""},
    {1, "CREATE INDEX late ON t (n)", ""},
    {0, "COMMIT", "40001 could not serialize access due to a concurrent change of a table"}};
const Story kWaited = {{0, "CREATE TABLE t (id int PRIMARY KEY, n int)", ""},
                       {0, "INSERT INTO t VALUES (1, 10), (2, 10)", ""},
                       {0, "BEGIN", ""},
                       {0, "UPDATE t SET n = 11 WHERE n = 10", ""},
                       {1, "BEGIN", ""},
                       {1, "UPDATE t SET n = n + 100 WHERE n >= 10", "..."},
                       {0, "COMMIT", ""},
                       {1, "COMMIT", ""},
                       {1, "SELECT n FROM t", "111;111"}};
const Story kTakenBack = {{0, "CREATE TABLE t (id int PRIMARY KEY, n int)", ""},
                          {0, "INSERT INTO t VALUES (1, 10)", ""},
                          {0, "BEGIN", ""},
                          {0, "SAVEPOINT s", ""},
                          {0, "UPDATE t SET n = 11 WHERE id = 1", ""},
                          {0, "ROLLBACK TO s", ""},
                          {0, "SELECT n FROM t WHERE id = 1", "10"}};
const Story kNotDropped = {{0, "CREATE TABLE t AS SELECT 1 AS n", ""},
                           {0, "BEGIN; SAVEPOINT s; DROP TABLE t; ROLLBACK TO s; COMMIT", ""},
                           {0, "SELECT n FROM t", "1"}};
const Story kTwoSchemas = {{0, "CREATE SCHEMA a", ""},
                           {0, "CREATE SCHEMA b", ""},
                           {0, "CREATE TABLE a.t AS SELECT 1 AS n", ""},
                           {0, "CREATE TABLE b.t AS SELECT 2 AS n", ""},
                           {0, "SET search_path = a", ""},
                           {0, "SELECT n FROM t", "1"},
                           {0, "SET search_path = b", ""},
                           {0, "SELECT n FROM t", "2"}};
const Story kTimePasses = {{0, "CREATE TABLE t AS SELECT now() AS at", ""},
                           {0, "SELECT count(*) FROM t WHERE at = 'now'::timestamptz", "0"},
                           {0, "BEGIN", ""},
                           {0, "UPDATE t SET at = now()", ""},
                           {0, "SELECT count(*) FROM t WHERE at = 'now'::timestamptz", "1"}};
const Story kKeys = {{0, "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE)", ""},
                     {0, "INSERT INTO t VALUES (1, NULL), (2, NULL)", ""},
                     {0, "INSERT INTO t VALUES (3, 3), (3, 4)",
                      "23505 duplicate key value violates unique constraint \"t_pkey\""}};
const Story kIndexedTwice = {
    {0, "CREATE TABLE t (id int PRIMARY KEY, a int, b int)", ""},
    {0, "CREATE INDEX ON t (a); CREATE INDEX ON t (b); SET enable_seqscan = off", ""},
    {0, "INSERT INTO t VALUES (1, 1, 1), (2, NULL, 1), (3, 3, NULL)", ""},
    {0, "SELECT id FROM t WHERE a > 1", "3"},
    {0, "SELECT count(*) FROM t WHERE a = 1 OR b = 1", "2"}};
const Story kParents = {{0, "CREATE TABLE t (id int PRIMARY KEY)", ""},
                        {0, "CREATE TABLE part (t int REFERENCES t)", ""},
                        {0, "INSERT INTO t VALUES (1)", ""},
                        {0, "BEGIN", ""},
                        {0, "INSERT INTO part VALUES (1)", ""},
                        {1, "BEGIN", ""},
                        {1, "DELETE FROM t", "..."}};

const Story kFolded = {{0, "CREATE TABLE t AS SELECT g AS n FROM generate_series(1, 9) g", ""},
                       {0, "SELECT count(*), max(n) FROM t WHERE 3 > n", "2,2"}};
const Story kUntested = {{0, "CREATE TABLE t AS SELECT 1e300 AS n", ""},
                         {0, "SELECT count(*) FROM t WHERE n < 0", "0"}};
const Story kUnmatched = {
    {0, "CREATE TABLE t AS SELECT g AS n FROM generate_series(1, 900) g", ""},
    {0, "CREATE TABLE few AS SELECT g AS n FROM generate_series(1, 9) g", ""},
    {0, "ANALYZE; SET enable_nestloop = off", ""},
    {0, "SELECT count(t.n), count(few.n) FROM t LEFT JOIN few ON few.n = t.n", "900,9"}};
const Story kBriefLocks = {{0, "BEGIN", ""},
                           {0, "SELECT pg_advisory_xact_lock(7)", ""},
                           {1, "SELECT pg_try_advisory_lock(7)", "f"},
                           {0, "COMMIT", ""},
                           {1, "SELECT pg_try_advisory_lock(7)", "t"}};
const Story kCounted = {
    {0, "CREATE TABLE t (id int PRIMARY KEY)", ""},
    {0, "CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT count(*) FROM t", ""},
    {0, "BEGIN; INSERT INTO t VALUES (1)", ""},
    {1, "BEGIN; INSERT INTO t VALUES (2)", "..."},
    {0, "COMMIT", ""},
    {1, "COMMIT", ""},
    {1, "TABLE v", "2"}};
const Story kOwnBoss = {
    {0, "CREATE TABLE t (id int PRIMARY KEY, boss int REFERENCES t ON UPDATE CASCADE)", ""},
    {0, "CREATE MATERIALIZED VIEW v WITH (inline) AS TABLE t", ""},
    {0, "INSERT INTO t VALUES (1, 1)", ""},
    {0, "UPDATE t SET id = 2", ""},
    {0, "TABLE v", "2,2"}};

const Story kStepped = {
    {0,
     "WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL (WITH s AS MATERIALIZED (TABLE r) "
     "SELECT (SELECT n + g FROM s) FROM generate_series(1, 1) g, s WHERE n < 4)) "
     "SELECT n FROM r LIMIT 5",
     "1;2;3;4"}};

struct Case {
  const char* name;
  Mutant mutant;
  const Story* story;
};

class SqlMutant : public ::testing::TestWithParam<Case> {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_P(SqlMutant, IsKilled) {
  EXPECT_EQ(Play(*GetParam().story), "");
  active_mutant = GetParam().mutant;
  EXPECT_NE(Play(*GetParam().story), "") << GetParam().name << " survives";
}

INSTANTIATE_TEST_SUITE_P(
    All, SqlMutant,
    ::testing::Values(Case{"TablesChange", Mutant::kTablesChange, &kIndexed},
                      Case{"NoSecondLook", Mutant::kNoSecondLook, &kWaited},
                      Case{"NoRowLocks", Mutant::kNoRowLocks, &kWaited},
                      Case{"KnowsTooMuch", Mutant::kKnowsTooMuch, &kTakenBack},
                      Case{"SweepsWhatStays", Mutant::kSweepsWhatStays, &kNotDropped},
                      Case{"OneSearchPath", Mutant::kOneSearchPath, &kTwoSchemas},
                      Case{"NowForEver", Mutant::kNowForEver, &kTimePasses},
                      Case{"Twins", Mutant::kTwins, &kKeys},
                      Case{"NullsAreEqual", Mutant::kNullsAreEqual, &kKeys},
                      Case{"RangesHaveNulls", Mutant::kRangesHaveNulls, &kIndexedTwice},
                      Case{"UnionRepeats", Mutant::kUnionRepeats, &kIndexedTwice},
                      Case{"Orphans", Mutant::kOrphans, &kParents},
                      Case{"KeepsLocks", Mutant::kKeepsLocks, &kBriefLocks},
                      Case{"TestsTurned", Mutant::kTestsTurned, &kFolded},
                      Case{"TrustsWholeRows", Mutant::kTrustsWholeRows, &kUntested},
                      Case{"FiltersOuterJoins", Mutant::kFiltersOuterJoins, &kUnmatched},
                      Case{"OldGroups", Mutant::kOldGroups, &kCounted},
                      Case{"StaleSubqueries", Mutant::kStaleSubqueries, &kStepped},
                      Case{"ViewsLast", Mutant::kViewsLast, &kOwnBoss}),
    [](const ::testing::TestParamInfo<Case>& info) { return info.param.name; });

}  // namespace
}  // namespace coterie::sql
