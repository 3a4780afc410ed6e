// What scripts cannot show: bounds, version 10, retries, and the ends of leases.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "sql/activity/combine.h"
#include "sql/activity/process_ids.h"
#include "sql/mutants.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/activity/session_activity.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

// Claim: combining the reports of two reactors gives the statistics of all their calls.
TEST(Activity, CombinesTimesLikeOneSample) {
  testing::Bed db;
  StatementTable first(db.database().world(), 1);
  StatementTable second(db.database().world(), 2);
  double sum = 0;
  double squares = 0;
  for (int i = 1; i <= 100; ++i) {
    const double ms = (i * 37) % 101;
    (i % 3 == 0 ? first : second).Record({.query = 7, .ms = ms, .rows = 2});
    sum += ms;
    squares += ms * ms;
  }
  activity::Report all;
  for (const StatementTable* const table : {&first, &second}) {
    activity::Report part;
    table->AddTo(&part, /*texts=*/true);
    CombineReports(std::move(part), &all);
  }
  ASSERT_EQ(all.statements_size(), 1);
  const activity::Timing& timing = all.statements(0).execution();
  EXPECT_EQ(all.statements(0).rows(), 200U);
  EXPECT_EQ(timing.count(), 100U);
  EXPECT_EQ(timing.min(), 1);
  EXPECT_EQ(timing.max(), 100);
  EXPECT_NEAR(timing.squares(), squares - (sum * sum / 100), 1e-6);
  EXPECT_EQ(all.statements_reset(), 1);
}

// Claim: ten times too many statements, or too long ones, stay within the bounds, and a frequent
// one is kept.
TEST(Activity, BoundsItsStatements) {
  testing::Bed db;
  for (const std::size_t bytes : {std::size_t{10}, StatementTable::kTextBytesMax}) {
    StatementTable table(db.database().world(), 1);
    const std::string text(bytes, 'x');
    const std::size_t count = bytes == 10 ? 10 * StatementTable::kEntriesMax.value() : 3000;
    for (std::size_t i = 1; i <= count; ++i) {
      table.Record({.query = 0, .text = text});
      table.Record({.query = i << 8U, .text = text});
    }
    activity::Report report;
    table.AddTo(&report, /*texts=*/false);
    const auto kept = static_cast<std::size_t>(report.statements_size());
    EXPECT_LE(kept, StatementTable::kEntriesMax.value());
    EXPECT_LE(kept * bytes, StatementTable::kAllTextBytesMax + bytes);
    EXPECT_GT(report.evictions(), 0U);
    const auto frequent = std::ranges::find(report.statements(), 0U, &activity::Statement::query);
    ASSERT_NE(frequent, report.statements().end());
    EXPECT_EQ(frequent->execution().count(), count);
  }
}

// Claim: constants, comments, spacing and case do not tell statements apart, however long or deep
// they are. Tables do, and no password is kept.
TEST(Activity, NormalizesStatements) {
  testing::Bed db;
  db.Ask("CREATE EXTENSION pg_stat_statements; CREATE SCHEMA s; CREATE TABLE t (n int)");
  db.Ask("CREATE TABLE s.t (n int); SELECT pg_stat_statements_reset()");
  std::string deep = "SELECT 0";
  for (int i = 0; i < 300; ++i) deep += "+1";
  for (const std::string& text :
       {std::string("SELECT n FROM t WHERE n = 1"),
        std::string("select n\nfrom T /* a /* b */ */ where n=2"),
        fmt::format("SELECT n FROM t WHERE n = {:>40000}", 3), deep,
        std::string("SET search_path = s, public; SELECT n FROM t WHERE n = 4"),
        std::string("DO $$ BEGIN IF false THEN ALTER USER u PASSWORD 'hunter2'; END IF; END $$")}) {
    EXPECT_EQ(db.Ask(text).state, "") << text;
  }
  EXPECT_EQ(db.Line("SELECT query, calls FROM pg_stat_statements WHERE query ~ 'n =' ORDER BY 2"),
            "SELECT n FROM t WHERE n = $1,1;SELECT n FROM t WHERE n = $1,3");
  db.Ask("PREPARE \"as\" (int) /* as */ AS SELECT $1, 'hunter2'; EXECUTE \"as\"(1)");
  EXPECT_EQ(db.Line("SELECT query FROM pg_stat_statements WHERE query ~ 'hunter|PREPARE'"),
            "PREPARE \"as\" (int) /* as */ AS SELECT $1, $2");
  EXPECT_EQ(WithoutPassword("SELECT created, password FROM users"),
            "SELECT created, password FROM users");
}

// Claim: a statement that is retried counts once, and as no rollback.
TEST(Activity, CountsARetriedStatementOnce) {
  testing::Bed db;
  db.Ask("CREATE TABLE t (n int PRIMARY KEY); SELECT pg_stat_reset()");
  db.ranges().contended = 2;
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES (1), (2)").tag, "INSERT 0 2");
  EXPECT_EQ(db.Line("SELECT tup_inserted, xact_rollback FROM pg_stat_database"), "2,0");
}

// Claim: the ID of a dead node's transaction stops holding back xmin, and a live one's does not.
TEST(Activity, EndsTheLeasesOfTransactionIds) {
  testing::Bed db;
  db.Ask("CREATE TABLE t (n int)");
  auto elsewhere = db.ConnectElsewhere();
  const std::string lost = db.Line(*elsewhere, "BEGIN; SELECT txid_current()");
  const std::string kept = db.Line("BEGIN; INSERT INTO t VALUES (1); SELECT txid_current()");
  db.ranges().down = true;
  elsewhere.reset();
  db.KillElsewhere();
  db.ranges().down = false;
  const auto observer = db.Connect();
  const std::string xmin = "SELECT txid_snapshot_xmin(txid_current_snapshot())";
  EXPECT_EQ(db.Line(*observer, xmin), lost);
  db.sim().RunFor(70s);
  EXPECT_EQ(db.Line(*observer, xmin), kept);
  EXPECT_EQ(db.Line(*observer, fmt::format("SELECT txid_status({})", lost)), "aborted");
  EXPECT_EQ(db.Ask("COMMIT").state, "");
}

/// The rows that appear below an xmin that a reader has seen, after a node was cut off.
std::string RowsCommittedLate() {
  testing::Bed db;
  db.Ask("CREATE TABLE t (id int8)");
  db.Ask("BEGIN; INSERT INTO t VALUES (txid_current())");
  db.ranges().down = true;
  db.sim().RunFor(70s);
  db.ranges().down = false;
  const auto reader = db.Connect();
  db.Ask(*reader, "BEGIN ISOLATION LEVEL READ COMMITTED");
  const std::string xmin = db.Line(*reader, "SELECT txid_snapshot_xmin(txid_current_snapshot())");
  db.Ask("COMMIT");
  return db.Line(*reader, fmt::format("SELECT count(*) FROM t WHERE id < {}", xmin));
}

// Claim: a transaction that could not renew its ID does not commit.
TEST(Activity, AnExpiredIdDoesNotCommit) {
  EXPECT_EQ(RowsCommittedLate(), "0");
  active_mutant = Mutant::kCommitsExpiredId;
  EXPECT_EQ(RowsCommittedLate(), "1");
  active_mutant = Mutant::kNone;
}

// Claim: process IDs are positive for every node ID, and name their node.
TEST(Activity, ProcessIdsFit) {
  for (std::uint64_t node = 1; node <= 65535; ++node) {
    const std::int64_t last = std::int64_t{ProcessBaseOfNode(node)} + kProcessesOfNode - 1;
    ASSERT_LE(last, INT32_MAX);
    ASSERT_EQ(BaseOfProcess(static_cast<std::int32_t>(last)), ProcessBaseOfNode(node));
  }
}

}  // namespace
}  // namespace coterie::sql
