// The pure rules of backup schedules: cron expressions, when runs are due, and retention.
#include "service/backup/schedule.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <tuple>
#include <vector>

#include "backup/past.h"
#include "backup/retention.h"
#include "base/random.h"
#include "service/backup/cron.h"

namespace coterie::cli {
namespace {

constexpr std::uint64_t kHourMs = 3'600'000;

TEST(Cron, FindsTheNextMinute) {
  const std::uint64_t now = ParseMoment("2026-12-31 02:00:00").value().at_ms;  // a Thursday
  for (const auto& [text, next] :
       std::vector<std::pair<std::string, std::string>>{{"* * * * *", "2026-12-31 02:01"},
                                                        {"0 2 * * *", "2027-01-01 02:00"},
                                                        {"*/20 3-5 * * *", "2026-12-31 03:00"},
                                                        {"10/25 2 * * *", "2026-12-31 02:10"},
                                                        {"30 4 * * 7", "2027-01-03 04:30"},
                                                        {"0 0 * FEB mon-fri", "2027-02-01 00:00"},
                                                        {"0 0 15 * sat", "2027-01-02 00:00"},
                                                        {"0  0 29 2 *", "2028-02-29 00:00"},
                                                        {"5,50 1,2 * * *", "2026-12-31 02:05"},
                                                        {"@weekly", "2027-01-03 00:00"}}) {
    const auto cron = node::Cron::Parse(text);
    ASSERT_TRUE(cron) << text;
    EXPECT_EQ(TimeText(cron->NextAfter(now).value_or(0)), next + ":00.000 UTC") << text;
  }
  for (const char* text : {"", "* * * *", "* * * * * *", "60 * * * *", "*/0 * * * *", "5-1 * * * *",
                           "1, * * * *", "1,,2 * * * *", "1- * * * *", "0 0 30 2 *", "0 0 0 * *",
                           "@sometimes", "*/99999999999999999999 * * * *"})
    EXPECT_FALSE(node::Cron::Parse(text)) << text;
}

schedules::Schedule HourlySchedule() {
  schedules::Schedule schedule;
  schedule.set_id(7ULL << 32U);
  schedule.set_created_ms(kHourMs);
  *schedule.mutable_plan() = node::DefaultPlan();
  EXPECT_TRUE(
      node::ApplyPlanOptions({{"destination", "/b/"}, {"every", "1h"}}, *schedule.mutable_plan()));
  return schedule;
}

void RunOnce(schedules::Schedule& schedule, std::uint64_t at_ms, const std::string& error = "") {
  node::BeginRun(schedule, "hourly", "n1", at_ms);
  schedules::Run result;
  result.set_error(error);
  node::EndRun(schedule, result, /*archives=*/false, at_ms + 1000);
}

TEST(Schedule, KeepsItsRhythmAndCatchesUpOnce) {
  schedules::Schedule schedule = HourlySchedule();
  EXPECT_EQ(node::NextRunMs(schedule), kHourMs);
  RunOnce(schedule, kHourMs + 500);
  EXPECT_EQ(schedule.last_success().backup(), "/b/hourly-19700101T010000Z-00000007-1");
  EXPECT_EQ(node::RunNumberOf("hourly-19700101T010000Z-00000007-1", "hourly", schedule.id()), 1U);
  EXPECT_FALSE(node::RunNumberOf("hourly-19700101T010000Z-00000008-1", "hourly", schedule.id()));
  EXPECT_FALSE(
      node::RunNumberOf("hourly-19700101T010000Z-00000007-1.old", "hourly", schedule.id()));
  RunOnce(schedule, kHourMs + 90'000);  // on request
  EXPECT_EQ(node::NextRunMs(schedule), 2 * kHourMs);
  EXPECT_EQ(node::DelayOf(schedule, (2 * kHourMs) + 60'000), "");
  EXPECT_EQ(node::DelayOf(schedule, 9 * kHourMs), "A backup was due at 1970-01-01 02:00:00 UTC.");
  RunOnce(schedule, (9 * kHourMs) + 5);
  EXPECT_EQ(node::NextRunMs(schedule), 10 * kHourMs);
  schedule.mutable_plan()->set_paused(true);
  EXPECT_FALSE(node::NextRunMs(schedule));
  EXPECT_EQ(node::DelayOf(schedule, 99 * kHourMs), "");
}

TEST(Schedule, RetriesWithAGrowingPause) {
  schedules::Schedule schedule = HourlySchedule();
  std::vector<std::uint64_t> pauses;
  for (int i = 0; i < 40; ++i) {
    RunOnce(schedule, node::NextRunMs(schedule).value_or(0), "no space");
    pauses.push_back(node::NextRunMs(schedule).value_or(0) - schedule.runs(0).ended_ms());
  }
  EXPECT_EQ(std::tuple(pauses[0], pauses[1], pauses[2]), std::tuple(5000U, 10'000U, 20'000U));
  EXPECT_LE(std::ranges::max(pauses), kHourMs);
  EXPECT_EQ(schedule.runs_size(), node::kScheduleRunsKept);
  EXPECT_EQ(node::FailureOf(schedule), "Run 40 on n1: no space");
  RunOnce(schedule, 50 * kHourMs);
  EXPECT_EQ(node::FailureOf(schedule), "");
  EXPECT_EQ(schedule.failures(), 0U);
}

// Whatever runs end how, the backups that retention promises can be restored, and few others stay.
TEST(Retention, KeepsWhatItPromisesWithAllBases) {
  using enum StoredRun::State;
  for (std::uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    Retention rule{.keep = static_cast<std::uint32_t>(random.Below(4)) + 1,
                   .keep_for_ms = random.Below(3) * 5};
    const std::size_t full_every = random.Below(5) + 1;
    std::vector<StoredRun> stored;
    std::vector<StoredRun> good;  // all that there ever were; both lists begin with the newest
    for (rule.run = rule.now_ms = 1; rule.run <= 80; rule.now_ms = ++rule.run) {
      StoredRun run{.name = std::to_string(rule.run), .number = rule.run, .begun_ms = rule.now_ms};
      run.state = random.Chance(0.6) ? kGood : static_cast<StoredRun::State>(random.Below(2));
      run.extra = random.Chance(0.2);
      if (!good.empty() && good.front().bases.size() + 2 <= full_every) {
        run.bases = good.front().bases;
        run.bases.push_back(good.front().name);
      }
      stored.insert(stored.begin(), run);
      if (run.state == kGood) good.insert(good.begin(), run);
      const auto has = [&stored](const std::string& name) {
        return std::ranges::count(stored, name, &StoredRun::name) == 1;
      };
      for (const std::string& name : ExpiredBackups(stored, rule, {"3"})) {
        std::erase_if(stored, [&name](const StoredRun& one) { return one.name == name; });
        for (const StoredRun& one : stored)  // the deletion may end here
          ASSERT_TRUE(one.state == kUnfinished || std::ranges::all_of(one.bases, has)) << one.name;
      }
      std::uint32_t newer = 0;
      std::uint64_t successor_ms = rule.now_ms;
      for (const StoredRun& one : good) {
        if (newer < rule.keep || successor_ms + rule.keep_for_ms > rule.now_ms)
          ASSERT_TRUE(has(one.name)) << one.name << " after " << rule.run;
        newer += one.extra ? 0 : 1;
        successor_ms = one.begun_ms;
      }
      ASSERT_TRUE(rule.run < 3 || has("3")) << "another backup needs it";
      ASSERT_LE(stored.size(), 32U);
    }
  }
}

TEST(Retention, LeavesLaterRunsAlone) {
  using enum StoredRun::State;
  const std::vector<StoredRun> runs{
      {"4", 4, kUnfinished}, {"3", 3, kGood}, {"2", 2, kUnfinished}, {"1", 1, kGood}};
  EXPECT_EQ(ExpiredBackups(runs, {.keep = 1, .run = 3}, {}), (std::vector<std::string>{"2", "1"}));
  EXPECT_EQ(ExpiredBackups(runs, {.keep = 1, .run = 2}, {}), std::vector<std::string>{"2"});
}

}  // namespace
}  // namespace coterie::cli
