#include "sql/types/ordered_sets.h"

#include <array>
#include <cmath>
#include <map>
#include <utility>

#include "base/status.h"
#include "sql/types/accumulators.h"
#include "sql/types/names.h"
#include "sql/types/value_parts.h"

namespace coterie::sql {

namespace {

/// Gives their number, and then the values, as AppendValue writes them.
class PackedValues final : public Accumulator {
 public:
  explicit PackedValues(Oid type) : type_(type) {}

  SqlStatus Add(Arguments a) override {
    if (a[0].is_null()) return {};
    AppendValue(type_, a[0], values_);
    ++count_;
    return {};
  }
  SqlStatus Join(const Accumulator& later) override {
    const auto& other = static_cast<const PackedValues&>(later);
    values_ += other.values_;
    count_ += other.count_;
    return {};
  }
  SqlResult<Datum> Finish() const override {
    std::string out;
    AppendValue(type_oid::kInt8, Datum(count_), out);
    out += values_;
    return Datum(std::move(out));
  }
  std::size_t bytes() const override { return 64 + values_.capacity(); }

 private:
  const Oid type_;
  std::string values_;
  std::int64_t count_ = 0;
};

std::unique_ptr<Accumulator> BeginPackedValues(Types types, const CallContext&) {
  return std::make_unique<PackedValues>(types[0]);
}

/// The longest run of equal values.
struct LongestRun {
  Oid compared;
  Datum best{}, value{}, key{};
  std::int64_t best_length = 0, length = 0;

  SqlStatus Add(Arguments a) {
    if (length == 0 || Compare(compared, key, a.back()) != 0) {
      value = a.front();
      key = a.back();
      length = 0;
    }
    if (++length > best_length) {
      best = value;
      best_length = length;
    }
    return {};
  }
  static SqlStatus Join(const LongestRun&) {
    return Refuse("0A000", "mode() cannot be computed in parts");
  }
  SqlResult<Datum> Finish() const { return best; }
};

std::unique_ptr<Accumulator> BeginMode(Types types, const CallContext&) {
  return std::make_unique<Accumulated<LongestRun>>(LongestRun{.compared = types.back()});
}

/// The two values, from 0, between which a percentile lies, and how far from the first.
struct PercentilePlace {
  std::int64_t low = 0;
  std::int64_t high = 0;
  double share = 0;
};

SqlResult<PercentilePlace> PlaceOfPercentile(double fraction, std::int64_t count, bool continuous) {
  if (std::isnan(fraction) || fraction < 0 || fraction > 1) {
    return Refuse(state::kOutOfRange,
                  fmt::format("percentile value {:g} is not between 0 and 1", fraction));
  }
  if (!continuous) {
    const auto row = static_cast<std::int64_t>(std::ceil(fraction * static_cast<double>(count)));
    const std::int64_t at = std::max<std::int64_t>(row, 1) - 1;
    return PercentilePlace{.low = at, .high = at};
  }
  const double at = fraction * static_cast<double>(count - 1);
  return PercentilePlace{.low = static_cast<std::int64_t>(std::floor(at)),
                         .high = static_cast<std::int64_t>(std::ceil(at)),
                         .share = at - std::floor(at)};
}

SqlResult<Datum> Interpolated(const Datum& low, const Datum& high, double share,
                              const CallContext& context) {
  if (low.is_real()) return Datum(low.real() + (share * (high.real() - low.real())));
  constexpr Oid kIntervalPlus = 1169, kIntervalMinus = 1170, kIntervalTimes = 1618;
  const auto apply = [&](Oid oid, const Datum& a, const Datum& b) {
    const Function& function = *FindFunction(oid);
    return function.call(std::array{a, b}, function.arguments, context);
  };
  COT_ASSIGN(const Datum difference, apply(kIntervalMinus, high, low));
  COT_ASSIGN(const Datum part, apply(kIntervalTimes, difference, Datum(share)));
  return apply(kIntervalPlus, part, low);
}

template <bool kContinuous>
SqlResult<Datum> CallPercentile(Arguments a, Types types, const CallContext& context) {
  std::string_view packed = a[1].text();
  COT_ASSIGN(const Datum count, TakeValue(type_oid::kInt8, packed));
  const bool several = a[0].is_array();
  if (several && count.integer() == 0) return Datum();
  Array out = several ? a[0].array() : Array{.elements = {a[0]}};
  std::vector<PercentilePlace> places(out.elements.size());
  std::map<std::int64_t, Datum> wanted;
  for (std::size_t i = 0; i < places.size(); ++i) {
    if (out.elements[i].is_null()) continue;
    COT_ASSIGN(places[i], PlaceOfPercentile(out.elements[i].real(), count.integer(), kContinuous));
    wanted.try_emplace(places[i].low);
    wanted.try_emplace(places[i].high);
  }
  if (count.integer() == 0) return Datum();
  std::int64_t next = 0;
  for (auto& [at, value] : wanted) {
    for (; next <= at; ++next) {
      COT_ASSIGN(value, TakeValue(types[2], packed));
    }
  }
  for (std::size_t i = 0; i < places.size(); ++i) {
    if (out.elements[i].is_null()) continue;
    const auto& [low, high, share] = places[i];
    COT_ASSIGN(out.elements[i],
               low == high ? wanted[low] : Interpolated(wanted[low], wanted[high], share, context));
  }
  if (!several) return std::move(out.elements[0]);
  out.element = types[2];
  return Datum(std::move(out));
}

SqlResult<Datum> CallOrderingKey(Arguments a, Types types, const CallContext&) {
  std::string key;
  for (std::size_t i = 1; i < a.size(); ++i) {
    const int flags = a[0].text()[i - 1] - kOrderingBase;
    if (a[i].is_null()) {
      key += (flags & kOrderingNullsFirst) != 0 ? 'a' : 'z';
      continue;
    }
    key += 'm';
    AppendKey(types[i], a[i], (flags & kOrderingDescends) != 0, key);
  }
  return Datum(std::move(key));
}

enum class HypotheticalResult : std::uint8_t { kRank, kPercentRank, kCumeDist };

template <HypotheticalResult kResult>
SqlResult<Datum> CallHypothetical(Arguments a, Types, const CallContext&) {
  std::string_view packed = a[1].text();
  COT_ASSIGN(const Datum count, TakeValue(type_oid::kInt8, packed));
  std::int64_t before = 0;
  while (!packed.empty()) {
    COT_ASSIGN(const Datum key, TakeValue(type_oid::kBytea, packed));
    const int order = key.text().compare(a[0].text());
    if (order < 0 || (order == 0 && kResult == HypotheticalResult::kCumeDist)) ++before;
  }
  if (kResult == HypotheticalResult::kRank) return Datum(before + 1);
  const auto rows = static_cast<double>(count.integer());
  if (kResult == HypotheticalResult::kCumeDist)
    return Datum(static_cast<double>(before + 1) / (rows + 1));
  return Datum(count.integer() == 0 ? 0.0 : static_cast<double>(before) / rows);
}

}  // namespace

const Aggregate kPackedValues = {
    .oid = 0, .name = "packed_values", .arguments = {}, .result = 0, .begin = BeginPackedValues};
const Aggregate kMode = {
    .oid = 0, .name = "mode", .arguments = {}, .result = 0, .begin = BeginMode};

const Function kPercentileDisc =
    InternalFunction("percentile_disc", 'i', true, CallPercentile<false>);
const Function kPercentileCont =
    InternalFunction("percentile_cont", 'i', true, CallPercentile<true>);
const Function kOrderingKey = InternalFunction("ordering_key", 'i', false, CallOrderingKey);
const Function kHypotheticalRank =
    InternalFunction("rank", 'i', true, CallHypothetical<HypotheticalResult::kRank>);
const Function kHypotheticalPercentRank =
    InternalFunction("percent_rank", 'i', true, CallHypothetical<HypotheticalResult::kPercentRank>);
const Function kHypotheticalCumeDist =
    InternalFunction("cume_dist", 'i', true, CallHypothetical<HypotheticalResult::kCumeDist>);

}  // namespace coterie::sql
