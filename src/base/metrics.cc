#include "base/metrics.h"

#include <fmt/format.h>

#include <chrono>
#include <iterator>

#include "base/assert.h"

namespace coterie {
namespace {

constexpr auto kTable = std::to_array<MetricInfo>({
#define COT_METRIC(kind, type, name, labels, help) \
  {Metric::kind, MetricType::type, name, labels, help},
#include "base/metric_table.inc"
#undef COT_METRIC
});

std::string_view NameOf(MetricType type) {
  switch (type) {
    case MetricType::kCounter:
      return "counter";
    case MetricType::kGauge:
      return "gauge";
    case MetricType::kHistogram:
      return "histogram";
  }
  return "?";
}

void AppendEscaped(std::string_view text, std::string& out) {
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    if (c == '\n') {
      out += "\\n";
    } else {
      out += c;
    }
  }
}

/// `door="etcd",method="Put"`.
std::string LabelsText(std::string_view names, LabelValues values) {
  std::string out;
  for (const std::string_view value : values) {
    COT_ASSERT(!names.empty());
    const std::size_t comma = std::min(names.find(','), names.size());
    if (!out.empty()) out += ',';
    out += names.substr(0, comma);
    out += "=\"";
    AppendEscaped(value, out);
    out += '"';
    names.remove_prefix(std::min(comma + 1, names.size()));
  }
  COT_ASSERT(names.empty());
  return out;
}

double Seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

void AppendHistogram(std::string_view name, std::string_view labels, const Histogram& histogram,
                     std::string& out) {
  std::uint64_t count = 0;
  const std::string_view comma = labels.empty() ? "" : ",";
  for (std::size_t bucket = 0; bucket < Histogram::kBounds; ++bucket) {
    count += histogram.CountIn(bucket);
    fmt::format_to(std::back_inserter(out), "{}_bucket{{{}{}le=\"{}\"}} {}\n", name, labels, comma,
                   Seconds(Histogram::BoundOf(bucket)), count);
  }
  count += histogram.CountIn(Histogram::kBounds);
  const std::string braced = labels.empty() ? std::string() : fmt::format("{{{}}}", labels);
  fmt::format_to(std::back_inserter(out),
                 "{0}_bucket{{{1}{2}le=\"+Inf\"}} {3}\n{0}_sum{4} {5}\n{0}_count{4} {3}\n", name,
                 labels, comma, count, braced, Seconds(histogram.sum()));
}

}  // namespace

const MetricInfo& InfoOf(Metric metric) { return kTable[static_cast<std::size_t>(metric)]; }
std::span<const MetricInfo> AllMetrics() { return kTable; }

void MetricSamples::Add(Metric metric, double value, LabelValues labels) {
  const MetricInfo& info = InfoOf(metric);
  COT_ASSERT(info.type != MetricType::kHistogram);
  values_[{metric, LabelsText(info.labels, labels)}] += value;
}

void MetricSamples::Add(Metric metric, const Histogram& histogram, LabelValues labels) {
  const MetricInfo& info = InfoOf(metric);
  COT_ASSERT(info.type == MetricType::kHistogram);
  Add(Key(metric, LabelsText(info.labels, labels)), histogram);
}

void MetricSamples::Add(const Key& key, const Histogram& histogram) {
  const Histogram*& known = histograms_[key];
  if (known == nullptr) {
    known = &histogram;
    return;
  }
  Histogram& sum = summed_[key];
  if (known != &sum) sum = *known;
  sum.Add(histogram);
  known = &sum;
}

void MetricSamples::Add(const MetricSamples& other) {
  for (const auto& [key, value] : other.values_) values_[key] += value;
  for (const auto& [key, histogram] : other.histograms_) {
    if (!histograms_.contains(key)) histograms_[key] = &summed_[key];
    Add(key, *histogram);
  }
}

void MetricSamples::RankLastLabel(Metric metric) {
  std::multimap<double, std::string, std::greater<>> ranked;
  auto at = values_.lower_bound({metric, ""});
  for (; at != values_.end() && at->first.first == metric; at = values_.erase(at)) {
    const std::string& labels = at->first.second;
    ranked.emplace(at->second, labels.substr(0, labels.rfind("=\"")));
  }
  std::size_t rank = 0;
  for (const auto& [value, labels] : ranked)
    values_[{metric, fmt::format("{}=\"#{}\"", labels, ++rank)}] = value;
}

std::string MetricSamples::Text() const {
  std::string out;
  for (const MetricInfo& info : kTable) {
    fmt::format_to(std::back_inserter(out), "# HELP {0} {1}\n# TYPE {0} {2}\n", info.name,
                   info.help, NameOf(info.type));
    const Key first(info.metric, "");
    for (auto at = values_.lower_bound(first); at != values_.end(); ++at) {
      const auto& [metric, labels] = at->first;
      if (metric != info.metric) break;
      const std::string braced = labels.empty() ? std::string() : fmt::format("{{{}}}", labels);
      fmt::format_to(std::back_inserter(out), "{}{} {}\n", info.name, braced, at->second);
    }
    for (auto at = histograms_.lower_bound(first); at != histograms_.end(); ++at) {
      const auto& [metric, labels] = at->first;
      if (metric != info.metric) break;
      AppendHistogram(info.name, labels, *at->second, out);
    }
  }
  return out;
}

Counter& Metrics::counter(Metric metric, LabelValues labels) {
  const MetricInfo& info = InfoOf(metric);
  COT_ASSERT(info.type == MetricType::kCounter);
  return counters_[{metric, LabelsText(info.labels, labels)}];
}

Histogram& Metrics::histogram(Metric metric, LabelValues labels) {
  const MetricInfo& info = InfoOf(metric);
  COT_ASSERT(info.type == MetricType::kHistogram);
  return histograms_[{metric, LabelsText(info.labels, labels)}];
}

std::shared_ptr<const Metrics::Source> Metrics::AddSource(Source source) {
  auto added = std::make_shared<const Source>(std::move(source));
  std::erase_if(sources_, [](const auto& one) { return one.expired(); });
  sources_.push_back(added);
  return added;
}

MetricSamples Metrics::Read() {
  MetricSamples samples;
  for (const auto& one : sources_) {
    if (const auto source = one.lock()) (*source)(samples);
  }
  for (const auto& [key, counter] : counters_) {
    samples.values_[key] += static_cast<double>(counter.value());
  }
  for (const auto& [key, histogram] : histograms_) samples.Add(key, histogram);
  return samples;
}

}  // namespace coterie
