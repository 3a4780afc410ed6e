#include "door/admin/metric_history.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "client/json.h"

namespace coterie::door::admin {
namespace {

constexpr std::int64_t kHistoryBeginS = 1'800'000'000;

std::vector<cli::Json> HistoryPoints(const MetricHistory& history, std::int64_t step_s,
                                     std::int64_t since_s = 0) {
  return cli::Json::Parse(history.Points(step_s, since_s)->text())->items();
}

// A reading sums each protocol's methods and error codes, and leaves out other families.
TEST(MetricHistory, ReadsRequestsByProtocol) {
  Metrics metrics;
  metrics.histogram(Metric::kRequestDuration, {"redis", "GET"}).Observe(40us);
  metrics.histogram(Metric::kRequestDuration, {"redis", "SET"}).Observe(50us);
  metrics.histogram(Metric::kRequestDuration, {"etcd", "Put"}).Observe(150us);
  metrics.histogram(Metric::kWalSyncDuration).Observe(100us);
  metrics.counter(Metric::kRequestErrors, {"redis", "ERR"}).Add(2);
  metrics.counter(Metric::kRequestErrors, {"redis", "OOM"}).Add(3);
  metrics.counter(Metric::kSlowOperations, {"kafka"}).Add();
  MetricHistory history;
  history.Add((kHistoryBeginS + 10) * 1000, 10s, ReadingOf(metrics.Read()));
  const auto points = HistoryPoints(history, 10);
  ASSERT_EQ(points.size(), 1U);
  EXPECT_EQ(points[0]["start_s"].Int(), kHistoryBeginS);
  EXPECT_EQ(points[0]["requests"].ToText(),
            cli::Json::Parse(R"({"etcd":{"durations":[0,0,1],"errors":0},)"
                             R"("redis":{"durations":[2],"errors":5}})")
                ->ToText());
  EXPECT_EQ(points[0]["wal_syncs"][1].Int(), 1);
  EXPECT_FALSE(history.Points(60, 0).has_value());
}

// Over two days of readings at irregular times, each interval of the last hour and the last day has
// exactly its requests, and nothing older is kept.
TEST(MetricHistory, KeepsAnHourAndADay) {
  constexpr std::int64_t kEndS = kHistoryBeginS + (2 * MetricHistory::kCoarseKeptS);
  Random random(7);
  MetricHistory history;
  MetricReading reading;
  std::map<std::int64_t, std::map<std::int64_t, std::int64_t>> expected;  // by step and start
  for (std::int64_t now_s = kHistoryBeginS; now_s < kEndS;) {
    const auto elapsed_s = static_cast<std::int64_t>(1 + random.Below(10 - (now_s % 10)));
    const std::uint64_t requests = random.Below(100);
    for (const std::int64_t step_s : {10, 300})
      expected[step_s][now_s - (now_s % step_s)] += static_cast<std::int64_t>(requests);
    now_s += elapsed_s;
    reading.requests["redis"].durations[3] += requests;
    reading.gauges.memory_bytes = static_cast<std::uint64_t>(now_s);
    history.Add(now_s * 1000, std::chrono::seconds(elapsed_s), reading);
  }
  for (const auto& [step_s, count] : {std::pair(10, 361U), std::pair(300, 289U)}) {
    const auto points = HistoryPoints(history, step_s);
    ASSERT_EQ(points.size(), count);
    EXPECT_EQ(points.back()["start_s"].Int(), kEndS - step_s);
    for (const cli::Json& point : points) {
      const std::int64_t start_s = point["start_s"].Int();
      EXPECT_EQ(point["requests"]["redis"]["durations"][3].Int(), expected[step_s][start_s]);
      EXPECT_EQ(point["covered_ms"].Int(), step_s * 1000);
      EXPECT_EQ(point["memory_bytes"].Int(), start_s + step_s);
    }
  }
  EXPECT_EQ(HistoryPoints(history, 10, kEndS - 25).size(), 3U);
}

// Neither a counter that falls nor a clock that is set back leaves a false or unordered interval.
TEST(MetricHistory, SurvivesFallingCountersAndClocks) {
  MetricHistory history;
  MetricReading reading;
  const auto add = [&](std::int64_t after_s, std::uint64_t wal_bytes) {
    reading.wal_bytes = wal_bytes;
    history.Add((kHistoryBeginS + after_s) * 1000, 10s, reading);
  };
  add(10, 500);
  add(20, 100);
  add(1000, 110);
  add(30, 140);
  std::vector<std::int64_t> increases;
  for (const cli::Json& point : HistoryPoints(history, 10))
    increases.push_back(point["wal_bytes"].Int());
  EXPECT_EQ(increases, (std::vector<std::int64_t>{500, 0, 30}));
}

}  // namespace
}  // namespace coterie::door::admin
