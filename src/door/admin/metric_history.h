#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "base/metrics.h"
#include "base/status.h"
#include "base/time.h"
#include "json/writer.h"

namespace coterie::door::admin {

/// The few metrics of one node that the console charts.
struct MetricReading {
  /// As in Histogram. Unlike percentiles, those of several intervals and nodes can be added.
  using Buckets = std::array<std::uint64_t, Histogram::kBounds + 1>;
  struct Requests {
    Buckets durations{};
    std::uint64_t errors = 0;
  };
  struct Gauges {
    std::uint64_t memory_bytes = 0;
    std::uint64_t stored_bytes = 0;
    std::uint64_t free_bytes = 0;
    std::uint64_t connections = 0;
  };

  std::map<std::string, Requests> requests;  ///< by protocol
  Buckets wal_syncs{};
  Buckets raft_proposals{};
  std::uint64_t wal_bytes = 0;
  std::uint64_t cpu_us = 0;
  Gauges gauges;
};

/// Leaves out what the samples of a World lack: processor time, memory and connections.
MetricReading ReadingOf(const MetricSamples& samples);

/// The last hour in intervals of 10 s, and the last day in intervals of 5 minutes. An interval has
/// the increase of each counter, and the last value of each gauge. Pure.
class MetricHistory {
 public:
  static constexpr std::int64_t kFineStepS = 10;
  static constexpr std::int64_t kFineKeptS = 3600;
  static constexpr std::int64_t kCoarseStepS = 300;
  static constexpr std::int64_t kCoarseKeptS = 86'400;

  /// `reading` was taken at `unix_ms`, and `elapsed` after the previous one or the process's start.
  void Add(std::int64_t unix_ms, Duration elapsed, MetricReading reading);
  /// The intervals that end after `since_s`, the oldest first. They begin at multiples of the step,
  /// so that those of all nodes match. Error kInvalidArgument: it has no such step.
  Result<json::Array> Points(std::int64_t step_s, std::int64_t since_s) const;

 private:
  struct Interval {
    std::int64_t start_s = 0;
    Duration covered{};
    MetricReading values{};
  };
  struct Series {
    std::int64_t step_s = 0;
    std::int64_t kept_s = 0;
    std::deque<Interval> intervals{};
  };

  MetricReading previous_;
  std::array<Series, 2> series_{{{kFineStepS, kFineKeptS}, {kCoarseStepS, kCoarseKeptS}}};
};

}  // namespace coterie::door::admin
