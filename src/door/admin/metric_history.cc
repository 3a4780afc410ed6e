#include "door/admin/metric_history.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace coterie::door::admin {
namespace {

using LatencyBuckets = MetricReading::Buckets;

/// The value of the first label.
std::string ProtocolLabel(std::string_view labels) {
  text::Cut(labels, '"');
  return std::string(text::Cut(labels, '"'));
}

void AddHistogramTo(const Histogram& histogram, LatencyBuckets& sum) {
  for (std::size_t i = 0; i < sum.size(); ++i) sum[i] += histogram.CountIn(i);
}

/// A sum of counters falls when the owner of one of them is closed.
std::uint64_t CounterIncrease(std::uint64_t before, std::uint64_t now) {
  return now - std::min(before, now);
}

void AddIncrease(const LatencyBuckets& before, const LatencyBuckets& now, LatencyBuckets& sum) {
  for (std::size_t i = 0; i < sum.size(); ++i) sum[i] += CounterIncrease(before[i], now[i]);
}

void AddIncrease(const MetricReading& before, const MetricReading& now, MetricReading& sum) {
  const MetricReading::Requests none;
  for (const auto& [protocol, requests] : now.requests) {
    const auto found = before.requests.find(protocol);
    const MetricReading::Requests& old = found == before.requests.end() ? none : found->second;
    if (old.errors == requests.errors && old.durations == requests.durations) continue;
    MetricReading::Requests& total = sum.requests[protocol];
    AddIncrease(old.durations, requests.durations, total.durations);
    total.errors += CounterIncrease(old.errors, requests.errors);
  }
  AddIncrease(before.wal_syncs, now.wal_syncs, sum.wal_syncs);
  AddIncrease(before.raft_proposals, now.raft_proposals, sum.raft_proposals);
  sum.wal_bytes += CounterIncrease(before.wal_bytes, now.wal_bytes);
  sum.cpu_us += CounterIncrease(before.cpu_us, now.cpu_us);
  sum.gauges = now.gauges;
}

/// Without the zeros at the end.
json::Array LatencyBucketsJson(std::span<const std::uint64_t> buckets) {
  while (!buckets.empty() && buckets.back() == 0) buckets = buckets.first(buckets.size() - 1);
  return json::ArrayOf(buckets);
}

json::Object HistoryPointJson(std::int64_t start_s, Duration covered, const MetricReading& values) {
  json::Object requests;
  for (const auto& [protocol, one] : values.requests) {
    requests.Add(protocol, json::Object{{"durations", LatencyBucketsJson(one.durations)},
                                        {"errors", one.errors}});
  }
  return {{"start_s", start_s},
          {"covered_ms", covered / 1ms},
          {"requests", requests},
          {"wal_syncs", LatencyBucketsJson(values.wal_syncs)},
          {"raft_proposals", LatencyBucketsJson(values.raft_proposals)},
          {"wal_bytes", values.wal_bytes},
          {"cpu_us", values.cpu_us},
          {"memory_bytes", values.gauges.memory_bytes},
          {"stored_bytes", values.gauges.stored_bytes},
          {"free_bytes", values.gauges.free_bytes},
          {"connections", values.gauges.connections}};
}

}  // namespace

MetricReading ReadingOf(const MetricSamples& samples) {
  MetricReading reading;
  samples.ForEachHistogram(Metric::kRequestDuration, [&](std::string_view labels, const auto& one) {
    AddHistogramTo(one, reading.requests[ProtocolLabel(labels)].durations);
  });
  samples.ForEachValue(Metric::kRequestErrors, [&](std::string_view labels, double count) {
    reading.requests[ProtocolLabel(labels)].errors += static_cast<std::uint64_t>(count);
  });
  const auto add_histograms = [&samples](Metric metric, LatencyBuckets& sum) {
    samples.ForEachHistogram(
        metric, [&sum](std::string_view, const Histogram& one) { AddHistogramTo(one, sum); });
  };
  const auto add_values = [&samples](Metric metric, std::uint64_t& sum) {
    samples.ForEachValue(
        metric, [&sum](std::string_view, double one) { sum += static_cast<std::uint64_t>(one); });
  };
  add_histograms(Metric::kWalSyncDuration, reading.wal_syncs);
  add_histograms(Metric::kRaftProposalDuration, reading.raft_proposals);
  add_values(Metric::kWalBytes, reading.wal_bytes);
  add_values(Metric::kEngineBytes, reading.gauges.stored_bytes);
  add_values(Metric::kChunkBytes, reading.gauges.stored_bytes);
  add_values(Metric::kDiskFree, reading.gauges.free_bytes);
  return reading;
}

void MetricHistory::Add(std::int64_t unix_ms, Duration elapsed, MetricReading reading) {
  // A reading at the end of an interval belongs to that interval, and not to the next.
  const std::int64_t middle_s = (unix_ms - (elapsed / 1ms / 2)) / 1000;
  for (auto& [step_s, kept_s, intervals] : series_) {
    const std::int64_t start_s = middle_s - (middle_s % step_s);
    // The clock may have been set back.
    while (!intervals.empty() && intervals.back().start_s > start_s) intervals.pop_back();
    if (intervals.empty() || intervals.back().start_s < start_s) intervals.push_back({start_s});
    while (intervals.front().start_s < start_s - kept_s) intervals.pop_front();
    intervals.back().covered += elapsed;
    AddIncrease(previous_, reading, intervals.back().values);
  }
  previous_ = std::move(reading);
}

Result<json::Array> MetricHistory::Points(std::int64_t step_s, std::int64_t since_s) const {
  for (const Series& series : series_) {
    if (series.step_s != step_s) continue;
    json::Array points;
    for (const Interval& one : series.intervals) {
      if (one.start_s + step_s > since_s)
        points.Add(HistoryPointJson(one.start_s, one.covered, one.values));
    }
    return points;
  }
  return Fail(ErrorCode::kInvalidArgument, "'step_s' must be 10 or 300.");
}

}  // namespace coterie::door::admin
