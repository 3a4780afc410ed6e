// Statements beside other users of the node's memory, and the background jobs of a database.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "runtime/jobs.h"
#include "runtime/memory_budget.h"
#include "sql/state/node_memory.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using runtime::MemoryConsumer;

class NodeMemory : public ::testing::Test {
 protected:
  NodeMemory() { world().memory().pool()->SetLimit(64U << 20); }
  runtime::World& world() { return db_.database().world(); }
  std::size_t reserved() { return world().memory().reserved(MemoryConsumer::kSql); }
  std::uint64_t DoneByJobs(runtime::JobKind kind) {
    std::uint64_t done = 0;
    for (const runtime::JobStatus& job : world().jobs().List())
      done += job.kind == kind ? job.done : 0;
    return done;
  }

  testing::Bed db_;
  runtime::Reservation others_{world(), MemoryConsumer::kRedis};
};

// Claim: a large statement waits for memory, can be cancelled meanwhile, and is refused in the end.
// Small ones run, and nothing stays reserved.
TEST_F(NodeMemory, LargeStatementsWait) {
  const std::unique_ptr<Session> session = db_.Connect();
  const std::string_view large =
      "SELECT octet_length(repeat(g::text, 9000000)) FROM generate_series(1, 1) g";
  others_.Resize(48U << 20);
  const auto cancelled = db_.Start(*session, large);
  EXPECT_FALSE(cancelled->has_value());
  EXPECT_EQ(db_.Line("SELECT 1"), "1");
  session->Cancel();
  db_.sim().RunFor(1s);
  EXPECT_EQ(cancelled->value_or(testing::Seen()).state, "57014");
  EXPECT_EQ(db_.Ask(*session, large).state, "53200");
  const auto served = db_.Start(*session, large);
  others_.Resize(0);
  db_.sim().RunFor(1s);
  EXPECT_EQ(LineOf(served->value_or(testing::Seen())), "9000000");
  EXPECT_EQ(reserved(), 0U);
}

// Claim: with only its working memory, each step that can spill gives the same result as with
// plenty. One that cannot spill is refused, but runs when it is alone.
TEST_F(NodeMemory, StepsSpillWhenItIsShort) {
  db_.database().host.temp_dir = "/spill";
  ASSERT_TRUE(db_.sim().BlockOn(world().disk().MakeDir("/spill")));
  db_.Ask(
      "CREATE VIEW w AS SELECT g id, repeat(md5(g::text), 300) v FROM generate_series(1, 1500) g "
      "OFFSET 0");
  const std::string_view collects = "SELECT length(string_agg(v, '')) FROM w";
  const std::string_view statements[] = {
      "SELECT sum(id * n) FROM (SELECT id, row_number() OVER (ORDER BY v DESC) n FROM w) x",
      "SELECT count(*), sum(n) FROM (SELECT v, max(id) n FROM w GROUP BY v) x",
      "SELECT sum(a.id + b.id) FROM w a JOIN w b USING (v)",
      "SELECT count(*) FROM (SELECT v FROM w UNION SELECT v FROM w) x",
      "SELECT count(DISTINCT v) FROM w",
      ("WITH m AS MATERIALIZED (SELECT v FROM w) SELECT sum(length(v)) FROM (TABLE m UNION ALL "
       "TABLE m) x")};
  for (const std::string_view text : statements) {
    others_.Resize(0);
    const testing::Seen plenty = db_.Ask(text);
    ASSERT_EQ(plenty.state, "") << text;
    others_.Resize(43U << 20);
    EXPECT_EQ(db_.Line(text), LineOf(plenty)) << text;
  }
  EXPECT_EQ(db_.Ask(collects).state, "53200");
  others_.Resize(0);
  world().memory().pool()->SetLimit(4U << 20);
  EXPECT_EQ(db_.Line(collects), "14400000");
  EXPECT_EQ(reserved(), 0U);
}

// Claim: a sort whose runs cannot all be open at once merges them in passes, and stays stable.
TEST_F(NodeMemory, SortsMergeInPasses) {
  db_.database().host.temp_dir = "/spill";
  ASSERT_TRUE(db_.sim().BlockOn(world().disk().MakeDir("/spill")));
  db_.Ask("SET work_mem = '64kB'");
  others_.Resize(43U << 20);
  const testing::Seen seen = db_.Ask(
      "SELECT g, octet_length(v) FROM (SELECT g, v FROM (SELECT g, repeat(g::text, 100000) v FROM "
      "generate_series(100, 299) g OFFSET 0) x ORDER BY g % 2 OFFSET 0) y");
  ASSERT_EQ(seen.rows.size(), 200U) << seen.error;
  for (std::size_t i = 0; i < 200; ++i)
    EXPECT_EQ(seen.rows[i][0], std::to_string(100 + (2 * (i % 100)) + (i / 100)));
}

// Claim: the rows of a held cursor count until it is closed, and prepared statements as long as
// they exist.
TEST_F(NodeMemory, WhatASessionKeepsIsCounted) {
  db_.Ask(
      "DECLARE c CURSOR WITH HOLD FOR SELECT repeat(g::text, 1000) FROM generate_series(1000, "
      "1999) g");
  EXPECT_GE(reserved(), 4'000'000U);
  db_.Ask("CLOSE c");
  EXPECT_EQ(reserved(), 0U);
  const runtime::MemoryPool& pool = *world().memory().pool();
  const std::size_t before = pool.charged(MemoryConsumer::kCatalogs);
  const std::string prepare = fmt::format("AS SELECT '{}'", std::string(10'000, 'x'));
  db_.Ask("PREPARE p " + prepare);
  EXPECT_GT(pool.charged(MemoryConsumer::kCatalogs), before + 10'000);
  db_.Ask("DEALLOCATE p");
  EXPECT_EQ(pool.charged(MemoryConsumer::kCatalogs), before);
  const runtime::MemoryCharge full = world().memory().Charge(MemoryConsumer::kCatalogs, 1U << 30);
  EXPECT_EQ(db_.Ask("PREPARE p " + prepare).state, "53200");
  EXPECT_EQ(db_.Ask("PREPARE p AS SELECT 1").state, "");
}

// Claim: text in quotes and comments costs much less than the same text as tokens.
TEST(EstimatePlanBytes, CountsTokensOutsideQuotes) {
  std::string list;
  for (int i = 0; i < 1000; ++i) list += "1,";
  const std::size_t tokens = EstimatePlanBytes(list);
  for (const std::string& text : {"'" + list + "'", "$a$" + list + "$a$", "/*" + list + "*/"})
    EXPECT_LT(10 * EstimatePlanBytes(text), tokens) << text.front();
  for (const std::string& text : {"-- '\n" + list + "'", "$1," + list + "$1", "\"'\"" + list + "'"})
    EXPECT_GE(EstimatePlanBytes(text), tokens) << text.front();
}

// Claim: giving back an advisory lock wakes one of its waiters, and none of another lock's.
TEST_F(NodeMemory, AnUnlockWakesOneWaiter) {
  db_.Ask("SELECT pg_advisory_lock(1), pg_advisory_lock(2)");
  std::vector<std::unique_ptr<Session>> sessions;
  std::vector<std::shared_ptr<std::optional<testing::Seen>>> answers;
  answers.reserve(10);
  for (int i = 0; i < 10; ++i) {
    answers.push_back(db_.Start(*sessions.emplace_back(db_.Connect()),
                                fmt::format("SELECT pg_advisory_lock({})", 1 + (i % 2))));
  }
  db_.Ask("SELECT pg_advisory_unlock(1)");
  db_.sim().RunFor(2s);
  EXPECT_EQ(world().metrics().counter(Metric::kWakeups, {"postgres"}).value(), 1U);
  EXPECT_TRUE(answers[0]->has_value());
  const auto has_ended = [](const auto& answer) { return answer->has_value(); };
  EXPECT_EQ(std::ranges::count_if(answers, has_ended), 1);
  for (const auto& session : sessions) session->Cancel();
  db_.sim().RunFor(2s);
  EXPECT_TRUE(std::ranges::all_of(answers, has_ended));
}

// Claim: dropped tables are removed, and statistics refreshed, by jobs that report their work.
TEST_F(NodeMemory, BackgroundWorkIsDoneByJobs) {
  db_.database().host.stores_statistics = true;
  db_.database().host.refreshes_statistics = true;
  db_.Ask("CREATE TABLE t AS SELECT generate_series(1, 300) n");
  db_.sim().RunFor(5s);
  EXPECT_GE(DoneByJobs(runtime::JobKind::kStatistics), 300U);
  db_.Ask("DROP TABLE t");
  db_.sim().RunFor(5s);
  EXPECT_EQ(DoneByJobs(runtime::JobKind::kPurge), 1U);
  for (const runtime::JobStatus& job : world().jobs().List())
    EXPECT_EQ(job.state, runtime::JobState::kIdle) << job.subject;
}

}  // namespace
}  // namespace coterie::sql
