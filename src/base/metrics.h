#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time.h"

namespace coterie {

enum class MetricType : std::uint8_t { kCounter, kGauge, kHistogram };

/// What /metrics has, from the one table (metric_table.inc).
enum class Metric : std::uint8_t {
#define COT_METRIC(kind, type, name, labels, help) kind,
#include "base/metric_table.inc"
#undef COT_METRIC
};

/// A row of the table. Views are static.
struct MetricInfo {
  Metric metric;
  MetricType type;
  std::string_view name;    ///< "coterie_wal_bytes_total"
  std::string_view labels;  ///< "door,method"; "": none
  std::string_view help;
};
const MetricInfo& InfoOf(Metric metric);
std::span<const MetricInfo> AllMetrics();

/// How often something happened, or how much of it there was. Add costs an addition.
class Counter {
 public:
  void Add(std::uint64_t n = 1) { value_ += n; }
  std::uint64_t value() const { return value_; }

 private:
  std::uint64_t value_ = 0;
};

/// How long something took, each time: counted in buckets whose bounds double, from 50 us to 26 s.
/// Observe costs a few nanoseconds.
class Histogram {
 public:
  static constexpr std::size_t kBounds = 20;
  static constexpr Duration kFirstBound = 50us;
  /// Of the bucket with that number; what took as long is in it. The last bucket has none.
  static constexpr Duration BoundOf(std::size_t bucket) {
    return kFirstBound * (std::int64_t{1} << bucket);
  }

  void Observe(Duration took) {
    const auto ns = static_cast<std::uint64_t>(std::max<std::int64_t>(took.count(), 1) - 1);
    const auto doublings = static_cast<std::size_t>(std::bit_width(ns / kFirstBound.count()));
    ++counts_[std::min(doublings, kBounds)];
    sum_ += took;
  }
  /// What another has counted, too.
  void Add(const Histogram& other) {
    for (std::size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
    sum_ += other.sum_;
  }
  std::uint64_t CountIn(std::size_t bucket) const { return counts_[bucket]; }
  Duration sum() const { return sum_; }

 private:
  std::array<std::uint64_t, kBounds + 1> counts_{};
  Duration sum_{};
};

/// Values for the labels of a family, in the table's order.
using LabelValues = std::initializer_list<std::string_view>;

/// One reading of all metrics.
class MetricSamples {
 public:
  MetricSamples() = default;
  MetricSamples(MetricSamples&&) = default;
  MetricSamples& operator=(MetricSamples&&) = default;

  /// What is added under the same labels is summed up: groups, say, tell of themselves one by one.
  void Add(Metric metric, double value, LabelValues labels = {});
  void Add(Metric metric, const Histogram& histogram, LabelValues labels = {});
  /// Another reading, of a reactor of the same process: it need not stay.
  void Add(const MetricSamples& other);
  /// Replaces the value of the last label of a gauge with "#1", "#2" and so on, in falling order of
  /// the samples.
  void RankLastLabel(Metric metric);
  /// In Prometheus's text format: every family of the table, also one without a sample.
  std::string Text() const;
  /// Calls `visit(labels, value)` for each sample of a counter or gauge. The labels are as printed.
  template <class Visit>
  void ForEachValue(Metric metric, const Visit& visit) const {
    for (auto at = values_.lower_bound({metric, ""});
         at != values_.end() && at->first.first == metric; ++at)
      visit(at->first.second, at->second);
  }
  /// The same with `visit(labels, histogram)`.
  template <class Visit>
  void ForEachHistogram(Metric metric, const Visit& visit) const {
    for (auto at = histograms_.lower_bound({metric, ""});
         at != histograms_.end() && at->first.first == metric; ++at)
      visit(at->first.second, *at->second);
  }

 private:
  friend class Metrics;
  using Key = std::pair<Metric, std::string>;  // and its labels, as they are printed
  void Add(const Key& key, const Histogram& histogram);

  std::map<Key, double> values_;
  std::map<Key, const Histogram*> histograms_;
  std::map<Key, Histogram> summed_;  // where there was more than one, or it may go
};

/// Where the rooms of one process leave what operators are to see. What happens is counted in a
/// Counter or Histogram that whoever counts keeps a reference to; what is so at the moment is told
/// by a source when somebody asks. Single reactor.
class Metrics {
 public:
  /// The family's one with these labels: made by the first who asks, valid as long as this. Not for
  /// hot paths: keep the reference. Values of labels are few by nature.
  Counter& counter(Metric metric, LabelValues labels = {});
  Histogram& histogram(Metric metric, LabelValues labels = {});

  using Source = std::function<void(MetricSamples&)>;
  /// `source` is asked at each reading, as long as the answer is kept.
  [[nodiscard]] std::shared_ptr<const Source> AddSource(Source source);

  /// Valid until something counted here changes.
  MetricSamples Read();

 private:
  std::map<MetricSamples::Key, Counter> counters_;
  std::map<MetricSamples::Key, Histogram> histograms_;
  std::vector<std::weak_ptr<const Source>> sources_;
};

}  // namespace coterie
