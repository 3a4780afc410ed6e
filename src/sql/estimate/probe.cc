#include "sql/estimate/probe.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>
#include <utility>

#include "base/prefix_end.h"
#include "sql/stats/key_statistics.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

double MeasureEqual(const Probe& probe, Oid type, const Datum& value) {
  if (value.is_null()) return 0;
  const std::optional<Datum> converted = probe.of.Convert(type, value);
  return converted ? probe.of.ShareOf(*converted) : probe.of.AverageShare();
}

double MeasureAnyOf(const Probe& probe, const Datum& array) {
  constexpr std::size_t kElementsLookedAt = 100;
  if (array.is_null()) return 0;
  if (!array.is_array()) return probe.fallback;
  const Row& elements = array.array().elements;
  if (elements.empty()) return 0;
  const auto count = static_cast<double>(elements.size());
  if (!probe.of.IsSkewed()) return std::min(1.0, count * probe.of.AverageShare());
  const std::size_t step = 1 + (elements.size() / kElementsLookedAt);
  double sum = 0;
  double looked_at = 0;
  for (std::size_t i = 0; i < elements.size(); i += step, ++looked_at)
    sum += MeasureEqual(probe, ElementOf(probe.value->type), elements[i]);
  return std::min(1 - probe.of.NullShare(), sum * count / looked_at);
}

double MeasureRange(const Probe& probe, ConstantEvaluator& evaluator) {
  std::optional<Distribution::Bound> bounds[2];
  for (const bool high : {false, true}) {
    const ExprPtr& expression = high ? probe.high : probe.value;
    if (expression == nullptr) continue;
    std::optional<Datum> value = evaluator.ValueOf(expression);
    if (value && value->is_null()) return 0;
    if (value) value = probe.of.Convert(expression->type, *value);
    if (!value) return probe.fallback;
    bounds[high ? 1 : 0] = Distribution::Bound{
        .value = std::move(*value), .inclusive = high ? probe.high_inclusive : probe.low_inclusive};
  }
  return probe.of.ShareBetween(bounds[0], bounds[1]);
}

/// Takes the common values and the histogram's bounds for a sample of the rows.
double MeasureByTrying(const Probe& probe, ConstantEvaluator& evaluator) {
  const ColumnStatistics& statistics = *probe.of.statistics;
  bool failed = false;
  const auto holds = [&](const Datum& value) {
    const std::optional<Datum> result =
        failed ? std::nullopt : evaluator.ValueOf(probe.value, value);
    failed = !result;
    return result && result->is_boolean() && result->boolean();
  };
  double share = holds(Datum()) ? probe.of.NullShare() : 0;
  for (std::size_t i = 0; i < statistics.common_values.size(); ++i) {
    if (holds(statistics.common_values[i])) share += statistics.common_shares[i];
  }
  const auto bounds = static_cast<double>(statistics.bounds.size());
  const auto hits = static_cast<double>(std::ranges::count_if(statistics.bounds, holds));
  if (failed) return probe.fallback;
  constexpr double kUnseenHits = 0.2;
  const double uncommon = bounds == 0 ? probe.fallback : std::max(hits, kUnseenHits) / bounds;
  return share + (probe.of.UncommonShare() * uncommon);
}

/// The histogram tells the share of a pattern's prefix far more exactly than its bounds do.
double MeasureLike(const Probe& probe, ConstantEvaluator& evaluator) {
  const std::optional<Datum> pattern = evaluator.ValueOf(probe.high);
  if (!pattern) return probe.fallback;
  if (pattern->is_null()) return 0;
  std::string prefix;
  std::string_view rest = pattern->text();
  for (; !rest.empty() && rest.front() != '%' && rest.front() != '_'; rest.remove_prefix(1)) {
    if (rest.front() == '\\' && rest.size() > 1) rest.remove_prefix(1);
    prefix += rest.front();
  }
  if (rest.empty()) return probe.of.ShareOf(Datum(std::move(prefix)));
  if (prefix.empty()) return MeasureByTrying(probe, evaluator);
  double of_prefix =
      probe.of.ShareBetween(Distribution::Bound{.value = Datum(prefix), .inclusive = true},
                            Distribution::Bound{.value = Datum(PrefixEnd(prefix))});
  // Text is spread unevenly within a bucket, so interpolating around a bound gives far too little.
  const Row& bounds = probe.of.statistics->bounds;
  const auto hits = static_cast<double>(std::ranges::count_if(bounds, [&](const Datum& bound) {
    return bound.is_text() && bound.text().starts_with(prefix);
  }));
  if (hits > 0)
    of_prefix = std::max(
        of_prefix, probe.of.UncommonShare() * (hits - 0.5) / static_cast<double>(bounds.size()));
  return rest == "%" ? of_prefix : std::min(of_prefix, MeasureByTrying(probe, evaluator));
}

double MagnitudeOfValue(const Datum& value) {
  if (value.is_array()) return static_cast<double>(value.array().elements.size());
  if (value.is_integer()) return static_cast<double>(value.integer());
  return std::numeric_limits<double>::infinity();
}

}  // namespace

double Probe::Measure(ConstantEvaluator& evaluator) const {
  if (kind == Kind::kRange) return MeasureRange(*this, evaluator);
  if (kind == Kind::kMatch)
    return high != nullptr ? MeasureLike(*this, evaluator) : MeasureByTrying(*this, evaluator);
  const std::optional<Datum> known = evaluator.ValueOf(value);
  if (!known) return fallback;
  switch (kind) {
    case Kind::kEqual:
      return MeasureEqual(*this, value->type, *known);
    case Kind::kAnyOf:
      return MeasureAnyOf(*this, *known);
    case Kind::kKeys:
      return ShareOfKeyQuery(of, operation.QueryFor(*known, evaluator.context()));
    case Kind::kTruth:
      return known->is_boolean() && known->boolean() ? 1 : 0;
    default:
      return MagnitudeOfValue(*known);
  }
}

bool Probe::AreFarApart(double a, double b) const {
  constexpr double kFactor = 3;
  constexpr double kFewRows = 5;
  if (kind == Kind::kTruth) return a != b;
  // `of.rows` is 1 for a magnitude.
  return std::max(a, b) * of.rows > kFactor * std::max(kFewRows, std::min(a, b) * of.rows);
}

}  // namespace coterie::sql
