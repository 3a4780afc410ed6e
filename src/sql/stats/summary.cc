#include "sql/stats/summary.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The equal values of a sample.
struct SampledValue {
  const Datum* value;
  std::size_t count;
  bool common = false;
};

/// The distinct values, unsorted. `places` gets the place among them of each of `values`.
std::vector<SampledValue> GroupSampledValues(Oid type, const Row& values,
                                             std::vector<std::size_t>* places) {
  const auto hash = [type](const Datum* value) { return Hash(type, *value); };
  const auto equal = [type](const Datum* a, const Datum* b) { return Compare(type, *a, *b) == 0; };
  std::unordered_map<const Datum*, std::size_t, decltype(hash), decltype(equal)> seen(values.size(),
                                                                                      hash, equal);
  std::vector<SampledValue> groups;
  places->reserve(values.size());
  for (const Datum& value : values) {
    const auto [found, is_new] = seen.try_emplace(&value, groups.size());
    if (is_new) groups.push_back({.value = &value, .count = 0});
    ++groups[found->second].count;
    places->push_back(found->second);
  }
  return groups;
}

/// In ascending order. Also sets the correlation.
std::vector<SampledValue> CountSampledValues(const Row& values, ColumnStatistics* out) {
  const Oid type = out->type;
  std::vector<std::size_t> places;
  const std::vector<SampledValue> groups = GroupSampledValues(type, values, &places);
  std::vector<std::size_t> order(groups.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  // Comparing two documents parses both, so each is encoded once instead.
  std::vector<std::string> keys(type == type_oid::kJsonb ? groups.size() : 0);
  for (std::size_t i = 0; i < keys.size(); ++i) AppendKey(type, *groups[i].value, false, keys[i]);
  const auto less = [&](std::size_t a, std::size_t b) {
    return keys.empty() ? Compare(type, *groups[a].value, *groups[b].value) < 0 : keys[a] < keys[b];
  };
  if (!std::ranges::is_sorted(order, less)) std::ranges::sort(order, less);
  std::vector<SampledValue> counted;
  counted.reserve(groups.size());
  std::vector<std::size_t> next_ranks(groups.size());
  std::size_t rank = 0;
  for (const std::size_t place : order) {
    counted.push_back(groups[place]);
    next_ranks[place] = rank;
    rank += groups[place].count;
  }
  double squares = 0;
  for (std::size_t row = 0; row < places.size(); ++row) {
    const double distance =
        static_cast<double>(next_ranks[places[row]]++) - static_cast<double>(row);
    squares += distance * distance;
  }
  // Spearman's rank correlation.
  const auto n = static_cast<double>(values.size());
  if (n > 1) out->correlation = 1 - (6 * squares / (n * ((n * n) - 1)));
  return counted;
}

/// Marks the values that are more common than chance explains, at most `target` of them.
void MarkCommonValues(std::vector<SampledValue>* counted, double n, double distinct,
                      std::size_t target) {
  std::vector<SampledValue*> by_count;
  for (SampledValue& one : *counted) by_count.push_back(&one);
  target = std::min(target, by_count.size());
  std::ranges::partial_sort(by_count, by_count.begin() + static_cast<std::ptrdiff_t>(target),
                            [](const SampledValue* a, const SampledValue* b) {
                              return a->count != b->count ? a->count > b->count : a < b;
                            });
  // If the list can hold all values of the table, it says more than a histogram does.
  const bool all = distinct < static_cast<double>(target) + 0.5 && distinct < n;
  for (std::size_t i = 0; i < target; ++i) {
    const auto count = static_cast<double>(by_count[i]->count);
    const double mean = n / std::max(1.0, distinct - static_cast<double>(i));
    if (!all && count <= mean + (4 * std::sqrt(mean)) + 3) return;
    by_count[i]->common = true;
    n -= count;
  }
}

Row HistogramBounds(const std::vector<SampledValue>& counted, std::size_t target) {
  std::size_t values = 0;
  std::size_t rows = 0;
  for (const SampledValue& one : counted) {
    values += one.common ? 0 : 1;
    rows += one.common ? 0 : one.count;
  }
  Row bounds;
  if (values < 2 || target == 0) return bounds;
  const std::size_t buckets = std::min(target, rows - 1);
  std::size_t passed = 0;
  for (const SampledValue& one : counted) {
    if (one.common) continue;
    passed += one.count;
    while (bounds.size() <= buckets && bounds.size() * (rows - 1) / buckets < passed)
      bounds.push_back(*one.value);
  }
  return bounds;
}

std::size_t SummaryBytes(const ColumnStatistics& column) {
  std::string bytes;
  for (const Datum& value : column.common_values) AppendValue(column.type, value, bytes);
  for (const Datum& value : column.bounds) AppendValue(column.type, value, bytes);
  return bytes.size() + (column.common_shares.size() * sizeof(double));
}

}  // namespace

double EstimateDistinct(double seen, double once, double n, double total) {
  return std::clamp(n * seen / (n - once + (once * n / total)), seen, total);
}

void Summarize(const ColumnSample& sample, double rows, SummaryLimits limits,
               ColumnStatistics* out) {
  const auto n = static_cast<double>(sample.values.size() + sample.too_wide);
  out->sampled = n + static_cast<double>(sample.nulls);
  if (out->sampled == 0) return;
  out->null_share = static_cast<double>(sample.nulls) / out->sampled;
  if (n == 0) return;
  out->average_width = static_cast<double>(sample.bytes) / n;
  if (!IsOrdered(out->type)) return;

  std::vector<SampledValue> counted = CountSampledValues(sample.values, out);
  const auto wide = static_cast<double>(sample.too_wide);
  const auto once = static_cast<double>(std::ranges::count(counted, 1U, &SampledValue::count));
  rows = std::max(rows, out->sampled);
  const double distinct = EstimateDistinct(static_cast<double>(counted.size()) + wide, once + wide,
                                           n, std::max(n, rows * n / out->sampled));
  out->distinct = distinct > rows / 10 ? -distinct / rows : std::round(distinct);

  for (std::size_t target = limits.target;; target /= 2) {
    out->common_values.clear();
    out->common_shares.clear();
    for (SampledValue& one : counted) one.common = false;
    MarkCommonValues(&counted, n, distinct, target);
    for (const SampledValue& one : counted) {
      if (!one.common) continue;
      out->common_values.push_back(*one.value);
      out->common_shares.push_back(static_cast<double>(one.count) / out->sampled);
    }
    out->bounds = HistogramBounds(counted, target);
    if (SummaryBytes(*out) <= limits.bytes) return;
  }
}

}  // namespace coterie::sql
