#include "sql/stats/key_statistics.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <utility>

#include "sql/catalog/inverted_layout.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kSampledKeyBytes = 32;
constexpr std::size_t kCountedKeysMax = 20'000;
constexpr std::size_t kCommonKeysOfTarget = 10;
/// A key that fewer rows of the sample have may be there by chance.
constexpr std::size_t kCommonKeyRowsMin = 3;

std::size_t SampledKeysBelow(const Row& sorted, std::string_view key) {
  const auto found = std::ranges::partition_point(
      sorted, [&](const Datum& one) { return one.text() < key.substr(0, kSampledKeyBytes); });
  return static_cast<std::size_t>(found - sorted.begin());
}

double ShareOfKeyOrSpan(const Distribution& of, const KeyQuery& query) {
  if (of.statistics == nullptr) return default_share::kEqual / 10;
  const ColumnStatistics& known = *of.statistics;
  const double rare = std::max(known.average_width / std::max(known.distinct, 1.0), 1 / of.rows);
  const Row& common = known.common_values;
  const std::size_t first = SampledKeysBelow(common, query.key);
  if (query.kind == KeyQuery::Kind::kKey) {
    const bool is_common =
        first < common.size() && common[first].text() == query.key.substr(0, kSampledKeyBytes);
    return is_common ? known.common_shares[first] : rare;
  }
  const auto end_in = [&query](const Row& sorted) {
    return query.end.empty() ? sorted.size() : SampledKeysBelow(sorted, query.end);
  };
  double share = rare;
  for (std::size_t i = first, end = end_in(common); i < end; ++i) share += known.common_shares[i];
  // Only whole buckets count: a single bound may lie in a very narrow span.
  const std::size_t bounds = end_in(known.bounds) - SampledKeysBelow(known.bounds, query.key);
  if (bounds > 1) {
    share += known.average_width * static_cast<double>(bounds - 1) /
             static_cast<double>(known.bounds.size() - 1);
  }
  return share;
}

}  // namespace

const KeyScheme* SampledKeyScheme(const catalog::Index& index, int part) {
  const KeyScheme* const scheme = IsInverted(index) ? KeySchemeOf(index.parts(part)) : nullptr;
  return scheme == &kScalarKeys ? nullptr : scheme;
}

double KeySample::RateAfter(double rows) {
  constexpr double kRowsOfFullRate = 3000;
  return kRowsOfFullRate / std::max(rows, kRowsOfFullRate);
}

void KeySample::Add(const std::vector<std::string>& keys, double rate) {
  ++all_rows_.taken;
  all_rows_.rows += 1 / rate;
  std::string_view last;
  for (std::size_t i = 0; i < std::min(keys.size(), kCountedKeysMax / 4); ++i) {
    const std::string_view key = std::string_view(keys[i]).substr(0, kSampledKeyBytes);
    if (i > 0 && key == last) continue;
    last = key;
    Count& count = counts_[std::string(key)];
    ++count.taken;
    count.rows += 1 / rate;
  }
  if (counts_.size() > kCountedKeysMax) DropRareKeys();
}

void KeySample::DropRareKeys() {
  for (std::size_t most = 1; counts_.size() > kCountedKeysMax / 2; most *= 2) {
    std::erase_if(counts_, [&](const auto& entry) {
      if (entry.second.taken > most) return false;
      dropped_.taken += entry.second.taken;
      dropped_.rows += entry.second.rows;
      return true;
    });
  }
}

std::size_t KeySample::bytes() const { return counts_.size() * (80 + kSampledKeyBytes); }

void KeySample::Summarize(SummaryLimits limits, ColumnStatistics* out) const {
  out->sampled = static_cast<double>(all_rows_.taken);
  if (all_rows_.taken == 0) return;
  std::vector<std::pair<std::string_view, Count>> keys;
  std::ranges::copy(counts_, std::back_inserter(keys));
  // The key comes last in the order, so nothing depends on the order of the hash table.
  std::ranges::sort(keys, {}, [](const auto& one) {
    return std::tuple(one.second.taken < kCommonKeyRowsMin, -one.second.rows, one.first);
  });
  const std::size_t room = limits.bytes / (2 * (kSampledKeyBytes + sizeof(double)));
  const std::size_t most = std::min({keys.size(), limits.target * kCommonKeysOfTarget, room});
  std::size_t common = 0;
  while (common < most && keys[common].second.taken >= kCommonKeyRowsMin) ++common;
  const std::span frequent = std::span(keys).first(common),
                  others = std::span(keys).subspan(common);
  const auto by_key = [](const auto& one) { return one.first; };
  std::ranges::sort(frequent, {}, by_key);
  std::ranges::sort(others, {}, by_key);
  for (const auto& [key, count] : frequent) {
    out->common_values.push_back(Datum::Text(key));
    out->common_shares.push_back(std::min(count.rows / all_rows_.rows, 1.0));
  }
  Count total = dropped_;
  std::size_t once = dropped_.taken;
  for (const auto& [key, count] : others) {
    total.taken += count.taken;
    total.rows += count.rows;
    once += count.taken == 1 ? 1 : 0;
  }
  if (total.taken == 0) return;
  out->average_width = total.rows / all_rows_.rows;
  out->distinct = EstimateDistinct(static_cast<double>(others.size() + dropped_.taken),
                                   static_cast<double>(once), static_cast<double>(total.taken),
                                   std::max(total.rows, static_cast<double>(total.taken)));
  const std::size_t bounds = std::min({others.size(), limits.target + 1, room});
  for (std::size_t i = 0; bounds > 1 && i < bounds; ++i)
    out->bounds.push_back(Datum::Text(others[i * (others.size() - 1) / (bounds - 1)].first));
}

double ShareOfKeyQuery(const Distribution& of, const KeyQuery& query) {
  if (query.kind == KeyQuery::Kind::kAll) return 1;
  if (query.kind == KeyQuery::Kind::kNone) return 0;
  if (query.kind != KeyQuery::Kind::kAtLeast) return std::min(ShareOfKeyOrSpan(of, query), 1.0);
  std::vector<double> shares;
  shares.reserve(query.children.size());
  for (const KeyQuery& child : query.children) shares.push_back(ShareOfKeyQuery(of, child));
  double product = 1;
  if (query.count == 1) {
    for (const double share : shares) product *= 1 - share;
    return 1 - product;
  }
  // Keys that are asked for together often occur together, so each further one counts for less.
  std::ranges::sort(shares);
  double weight = 1;
  for (const double share : std::span(shares).last(query.count)) {
    product *= std::pow(share, weight);
    weight /= 2;
  }
  return product;
}

}  // namespace coterie::sql
