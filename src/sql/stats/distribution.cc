#include "sql/stats/distribution.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <string_view>
#include <utility>

#include "sql/types/forms.h"
#include "sql/types/function.h"
#include "sql/types/names.h"
#include "sql/types/numeric.h"

namespace coterie::sql {

namespace {

constexpr double kDefaultDistinctValues = 200;

/// Whether Compare of either type orders the values of both.
bool AreHeldAlike(Oid a, Oid b) {
  if (a == b) return true;
  const char category = CategoryOf(a);
  return category == CategoryOf(b) &&
         ((category == 'S' && a != type_oid::kChar && b != type_oid::kChar) ||
          (category == 'N' && FormOf(a) == FormOf(b)));
}

/// A number that grows with the value; nullopt: its type has none.
std::optional<double> ScalarOf(Oid type, const Datum& value) {
  switch (FormOf(type)) {
    case Form::kInteger:
      return static_cast<double>(value.integer());
    case Form::kReal:
      return value.real();
    case Form::kNumeric: {
      const Numeric number = Unpack(value.text());
      return number.finite() ? std::optional(NumericToReal(number)) : std::nullopt;
    }
    case Form::kInterval:
      return static_cast<double>(SpanOf(value.interval()));
    default:
      return std::nullopt;
  }
}

/// Reads texts as fractions, behind what the bounds have in common. The base is the range of
/// characters that the bounds use, since decimal digits would otherwise leave most of it empty.
double TextPosition(std::string_view low, std::string_view high, std::string_view value) {
  constexpr std::size_t kDigits = 10;
  const auto common = static_cast<std::size_t>(std::ranges::mismatch(low, high).in1 - low.begin());
  const auto rest = [common](std::string_view text) {
    return text.substr(std::min(common, text.size()), kDigits);
  };
  int least = UINT8_MAX;
  int most = 0;
  for (const std::string_view bound : {rest(low), rest(high)}) {
    for (const unsigned char c : bound) {
      least = std::min<int>(least, c);
      most = std::max<int>(most, c);
    }
  }
  for (const auto& [first, last] :
       {std::pair('0', '9'), std::pair('A', 'Z'), std::pair('a', 'z')}) {
    if (least > last || most < first) continue;
    least = std::min<int>(least, first);
    most = std::max<int>(most, last);
  }
  const auto fraction = [&](std::string_view text) {
    double sum = 0;
    double weight = 1;
    for (const unsigned char c : rest(text)) {
      weight /= most - least + 1;
      sum += weight * (std::clamp<int>(c, least - 1, most + 1) - least);
    }
    return sum;
  };
  return (fraction(value) - fraction(low)) / (fraction(high) - fraction(low));
}

/// Where the value is on the line on which `low` is 0 and `high` is 1; nullopt: not known.
std::optional<double> PositionBetween(Oid type, const Datum& low, const Datum& high,
                                      const Datum& value) {
  double position = NAN;
  if (FormOf(type) == Form::kText || FormOf(type) == Form::kPaddedText) {
    position = TextPosition(low.text(), high.text(), value.text());
  } else if (const auto from = ScalarOf(type, low), to = ScalarOf(type, high),
             at = ScalarOf(type, value);
             from && to && at) {
    position = (*at - *from) / (*to - *from);
  }
  return std::isfinite(position) ? std::optional(position) : std::nullopt;
}

double UncommonDistinct(const Distribution& of) {
  const std::size_t common = of.statistics == nullptr ? 0 : of.statistics->common_values.size();
  const double all = of.Distinct().value_or(std::min(of.rows, kDefaultDistinctValues));
  return std::max(1.0, all - static_cast<double>(common));
}

/// The share of the histogram's rows that are below the value, or also equal to it.
double HistogramShareBelow(const Distribution& of, const Datum& value, bool inclusive) {
  const Row& bounds = of.statistics->bounds;
  if (bounds.empty()) return default_share::kUnknown;
  const auto above = std::ranges::partition_point(bounds, [&](const Datum& bound) {
    return Compare(of.type, bound, value) < (inclusive ? 1 : 0);
  });
  if (above == bounds.begin()) return 0;
  if (above == bounds.end()) return 1;
  const double within = PositionBetween(of.type, above[-1], *above, value).value_or(0.5);
  const double position =
      (static_cast<double>(above - bounds.begin() - 1) + std::clamp(within, 0.0, 1.0)) /
      static_cast<double>(bounds.size() - 1);
  // The rows with the value itself lie around that position.
  const double own = 1 / UncommonDistinct(of);
  return (position * (1 - own)) + (inclusive ? own : 0);
}

/// Times, and columns that follow the order of the keys, get their new values behind the old ones.
bool GrowsAtItsEnd(const Distribution& of) {
  constexpr double kAscending = 0.9;
  return of.added_share > 0 && !of.statistics->bounds.empty() &&
         ScalarOf(of.type, of.statistics->bounds.back()).has_value() &&
         (CategoryOf(of.type) == 'D' || of.statistics->correlation > kAscending);
}

double ShareBelow(const Distribution& of, const Datum& value, bool inclusive) {
  const ColumnStatistics& statistics = *of.statistics;
  const auto above = std::ranges::partition_point(statistics.common_values, [&](const Datum& one) {
    return Compare(of.type, one, value) < (inclusive ? 1 : 0);
  });
  const auto shares = statistics.common_shares.begin();
  const double sampled =
      std::accumulate(shares, shares + (above - statistics.common_values.begin()), 0.0) +
      (of.UncommonShare() * HistogramShareBelow(of, value, inclusive));
  if (!GrowsAtItsEnd(of)) return sampled;
  // The new rows continue the histogram at its average density.
  const double position =
      PositionBetween(of.type, statistics.bounds.front(), statistics.bounds.back(), value)
          .value_or(sampled < default_share::kUnknown ? 0 : 1);
  const double old_share = 1 - of.added_share;
  const double added = std::clamp((position - 1) * old_share, 0.0, of.added_share);
  return (sampled * old_share) + (added * (1 - of.NullShare()));
}

}  // namespace

bool Distribution::has_values() const {
  return statistics != nullptr &&
         (!statistics->common_values.empty() || !statistics->bounds.empty());
}

double Distribution::NullShare() const {
  if (not_null) return 0;
  return statistics != nullptr ? statistics->null_share : default_share::kEqual;
}

std::optional<double> Distribution::Distinct() const {
  if (unique) return std::max(1.0, statistics == nullptr ? rows : rows * (1 - NullShare()));
  if (statistics != nullptr && statistics->distinct != 0) {
    const double distinct = statistics->distinct;
    return std::clamp(distinct < 0 ? -distinct * rows : distinct, 1.0, rows);
  }
  if (statistics != nullptr && statistics->null_share == 1) return 1;
  return type == type_oid::kBool ? std::optional(2.0) : std::nullopt;
}

double Distribution::UncommonShare() const {
  if (statistics == nullptr) return 1;
  const std::vector<double>& shares = statistics->common_shares;
  return std::max(0.0, 1 - NullShare() - std::accumulate(shares.begin(), shares.end(), 0.0));
}

double Distribution::AverageShare() const {
  const std::optional<double> distinct = Distinct();
  if (!distinct) return std::max(default_share::kEqual, 1 / rows);
  return (statistics == nullptr ? 1 : 1 - NullShare()) / *distinct;
}

bool Distribution::IsSkewed() const {
  return !unique && statistics != nullptr && !statistics->common_values.empty();
}

double Distribution::ShareOf(const Datum& value) const {
  if (!IsSkewed()) return AverageShare();
  const Row& common = statistics->common_values;
  const auto found = std::ranges::partition_point(
      common, [&](const Datum& one) { return Compare(type, one, value) < 0; });
  if (found != common.end() && Compare(type, *found, value) == 0)
    return statistics->common_shares[static_cast<std::size_t>(found - common.begin())];
  return std::min(UncommonShare() / UncommonDistinct(*this),
                  std::ranges::min(statistics->common_shares));
}

double Distribution::ShareBetween(const std::optional<Bound>& low,
                                  const std::optional<Bound>& high) const {
  if (low && high && Compare(type, low->value, high->value) > 0) return 0;
  const double share = (high ? ShareBelow(*this, high->value, high->inclusive) : 1 - NullShare()) -
                       (low ? ShareBelow(*this, low->value, !low->inclusive) : 0);
  // The sample's first and last values are not the table's.
  const double unseen = low && high ? 1 / rows : 1 / statistics->sampled;
  return std::clamp(share, std::min(unseen, 1.0), 1.0);
}

std::optional<Datum> Distribution::Convert(Oid from, const Datum& value) const {
  if (AreHeldAlike(from, type)) return value;
  const char category = CategoryOf(type);
  if (category != CategoryOf(from) || (category != 'N' && category != 'D')) return std::nullopt;
  const Oid to = category == 'N' && FormOf(type) == Form::kInteger ? Oid{type_oid::kInt8} : type;
  if (!CanCast(from, to, CastContext::kExplicit)) return std::nullopt;
  SqlResult<Datum> converted = Cast(value, from, to, -1, CastContext::kExplicit, CallContext());
  if (!converted || converted->is_null()) return std::nullopt;
  return std::move(*converted);
}

double JoinShare(const Distribution& a, const Distribution& b) {
  const auto distinct = [](const Distribution& of) {
    return of.Distinct().value_or(std::min(of.rows, kDefaultDistinctValues));
  };
  const auto present = [](const Distribution& of) {
    return of.statistics == nullptr ? 1 : 1 - of.NullShare();
  };
  if (!a.IsSkewed() || !b.IsSkewed() || !AreHeldAlike(a.type, b.type))
    return present(a) * present(b) / std::max(distinct(a), distinct(b));
  // Values that are common on both sides match exactly. The rest is taken to be uniform.
  const ColumnStatistics& left = *a.statistics;
  const ColumnStatistics& right = *b.statistics;
  double pairs = 0;
  double matched_left = 0;
  double matched_right = 0;
  double matches = 0;
  for (std::size_t i = 0, k = 0; i < left.common_values.size() && k < right.common_values.size();) {
    const int order = Compare(a.type, left.common_values[i], right.common_values[k]);
    if (order == 0) {
      pairs += left.common_shares[i] * right.common_shares[k];
      matched_left += left.common_shares[i];
      matched_right += right.common_shares[k];
      ++matches;
    }
    if (order <= 0) ++i;
    if (order >= 0) ++k;
  }
  const double rest_left = std::max(0.0, present(a) - matched_left);
  const double rest_right = std::max(0.0, present(b) - matched_right);
  // Two values that are common on one side each are known to differ.
  const double different =
      std::max(0.0, rest_left - a.UncommonShare()) * std::max(0.0, rest_right - b.UncommonShare());
  return pairs + (((rest_left * rest_right) - different) /
                  std::max(1.0, std::max(distinct(a), distinct(b)) - matches));
}

}  // namespace coterie::sql
