#include <cmath>

#include "sql/types/accumulators.h"
#include "sql/types/numeric.h"

// Variances and what comes of them: of numbers exactly, of reals by the method of Youngs and
// Cramer.

namespace coterie::sql {
namespace {

enum class Measure : std::uint8_t { kVariance, kDeviation };

/// Of integers and numerics.
struct NumericSpread {
  bool integers;
  bool sample;  ///< of all but one
  Measure measure;
  std::int64_t count = 0;
  Numeric sum{}, squares{};

  NumericSpread(Oid type, bool of_sample, Measure wanted)
      : integers(type != type_oid::kNumeric), sample(of_sample), measure(wanted) {}

  SqlStatus Add(Arguments a) {
    const Numeric value = integers ? Numeric(a[0].integer()) : Unpack(a[0].text());
    ++count;
    sum = Sum(sum, value);
    squares = Sum(squares, Product(value, value));
    return {};
  }
  SqlStatus Join(const NumericSpread& later) {
    count += later.count;
    sum = Sum(sum, later.sum);
    squares = Sum(squares, later.squares);
    return {};
  }
  SqlResult<Datum> Finish() const {
    if (count < (sample ? 2 : 1)) return Datum();
    if (!sum.finite() || !squares.finite()) return ToDatum(Numeric(Numeric::Kind::kNan));
    const int scale = sum.scale * 2;
    const Numeric above = Difference(Rounded(Product(Numeric(count), squares), scale),
                                     Rounded(Product(sum, sum), scale));
    if (above.units <= 0) return NumericOf(0);
    const Numeric below = Product(Numeric(count), Numeric(sample ? count - 1 : count));
    auto variance = Quotient(above, below);
    if (!variance || measure == Measure::kVariance) return Then(std::move(variance), ToDatum);
    return ToDatum(SquareRoot(*variance, variance->scale));
  }
};

/// Count, sums, and sums of squares and products of distances from the mean.
struct Moments {
  double count = 0, x = 0, xx = 0, y = 0, yy = 0, xy = 0;

  /// Of a pair, or, where `next_y` is 0, of one. Both are rounded as PostgreSQL does it.
  SqlStatus Add(double next_x, double next_y, bool pair) {
    const double before = count;
    count += 1;
    x += next_x;
    y += next_y;
    if (before > 0) {
      const double away_x = next_x * count - x, away_y = next_y * count - y;
      const double weight = count * before, scale = 1 / weight;
      xx += pair ? away_x * away_x * scale : away_x * away_x / weight;
      yy += away_y * away_y * scale;
      xy += away_x * away_y * scale;
    }
    return Check(std::isfinite(next_x) && std::isfinite(next_y), before == 0);
  }
  SqlStatus Join(const Moments& later) {
    if (later.count == 0) return {};
    if (count == 0) {
      *this = later;
      return {};
    }
    const double all = count + later.count;
    const double away_x = x / count - later.x / later.count;
    const double away_y = y / count - later.y / later.count;
    const double scale = count * later.count / all;
    xx += later.xx + scale * away_x * away_x;
    yy += later.yy + scale * away_y * away_y;
    xy += later.xy + scale * away_x * away_y;
    x += later.x;
    y += later.y;
    count = all;
    return {};
  }
  /// Only their sum is known: that is enough for a mean.
  SqlStatus AddSum(std::int64_t values, double sum) {
    count += static_cast<double>(values);
    x += sum;
    return Check(true, false);
  }

 private:
  /// What is infinite must come from infinity; squares are then no number.
  SqlStatus Check(bool finite, bool first) {
    const bool overflow =
        std::isinf(x) || std::isinf(xx) || std::isinf(y) || std::isinf(yy) || std::isinf(xy);
    if (!overflow && (finite || !first)) return {};
    if (finite && !saw_infinity_) {
      return Refuse(state::kOutOfRange, "value out of range: overflow");
    }
    saw_infinity_ = true;
    xx = yy = xy = std::numeric_limits<double>::quiet_NaN();
    return {};
  }
  bool saw_infinity_ = false;
};

using Finisher = std::optional<double> (*)(const Moments&);

/// Of reals: one argument, or two of which the second is the independent one.
struct RealStatistic {
  Finisher finish;
  Moments moments{};

  explicit RealStatistic(Finisher of) : finish(of) {}
  SqlStatus Add(Arguments a) {
    if (a.size() == 1) return moments.Add(a[0].real(), 0, false);
    return moments.Add(a[1].real(), a[0].real(), true);
  }
  SqlStatus Join(const RealStatistic& later) { return moments.Join(later.moments); }
  SqlStatus Take(const Folded& part) { return moments.AddSum(part.values, part.value.real()); }
  SqlResult<Datum> Finish() const {
    const auto value = moments.count == 0 ? std::nullopt : finish(moments);
    return value ? Datum(*value) : Datum();
  }
};

/// Counts the rows in which neither argument is NULL.
class PairCount final : public Accumulator {
 public:
  SqlStatus Add(Arguments arguments) override {
    if (!arguments[0].is_null() && !arguments[1].is_null()) ++count_;
    return {};
  }
  SqlStatus Join(const Accumulator& later) override {
    count_ += static_cast<const PairCount&>(later).count_;
    return {};
  }
  SqlResult<Datum> Finish() const override { return Integer(count_); }

 private:
  std::int64_t count_ = 0;
};

std::unique_ptr<Accumulator> Real(Finisher finish) {
  return std::make_unique<Accumulated<RealStatistic>>(finish);
}
std::optional<double> SampleVariance(const Moments& m) {
  if (m.count < 2) return std::nullopt;
  return m.xx / (m.count - 1);
}
std::optional<double> SampleDeviation(const Moments& m) {
  if (m.count < 2) return std::nullopt;
  return std::sqrt(m.xx / (m.count - 1));
}

}  // namespace

namespace functions {

COT_SQL_AGGREGATE(BeginSampleVariance,
                  "variance(int2) variance(int4) variance(int8) variance(numeric) var_samp(int2) "
                  "var_samp(int4) var_samp(int8) var_samp(numeric)") {
  return std::make_unique<Accumulated<NumericSpread>>(types[0], true, Measure::kVariance);
}
COT_SQL_AGGREGATE(BeginVariance, "var_pop(int2) var_pop(int4) var_pop(int8) var_pop(numeric)") {
  return std::make_unique<Accumulated<NumericSpread>>(types[0], false, Measure::kVariance);
}
COT_SQL_AGGREGATE(BeginSampleDeviation,
                  "stddev(int2) stddev(int4) stddev(int8) stddev(numeric) stddev_samp(int2) "
                  "stddev_samp(int4) stddev_samp(int8) stddev_samp(numeric)") {
  return std::make_unique<Accumulated<NumericSpread>>(types[0], true, Measure::kDeviation);
}
COT_SQL_AGGREGATE(BeginDeviation,
                  "stddev_pop(int2) stddev_pop(int4) stddev_pop(int8) stddev_pop(numeric)") {
  return std::make_unique<Accumulated<NumericSpread>>(types[0], false, Measure::kDeviation);
}

COT_SQL_AGGREGATE(BeginRealMean, "avg(float4) avg(float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.x / m.count; });
}
COT_SQL_AGGREGATE(BeginRealSampleVariance,
                  "variance(float4) variance(float8) var_samp(float4) var_samp(float8)") {
  return Real(SampleVariance);
}
COT_SQL_AGGREGATE(BeginRealVariance, "var_pop(float4) var_pop(float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.xx / m.count; });
}
COT_SQL_AGGREGATE(BeginRealSampleDeviation,
                  "stddev(float4) stddev(float8) stddev_samp(float4) stddev_samp(float8)") {
  return Real(SampleDeviation);
}
COT_SQL_AGGREGATE(BeginRealDeviation, "stddev_pop(float4) stddev_pop(float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return std::sqrt(m.xx / m.count); });
}

COT_SQL_AGGREGATE(BeginPairCount, "regr_count(float8,float8)") {
  return std::make_unique<PairCount>();
}
COT_SQL_AGGREGATE(BeginCovariance, "covar_pop(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.xy / m.count; });
}
COT_SQL_AGGREGATE(BeginSampleCovariance, "covar_samp(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> {
    if (m.count < 2) return std::nullopt;
    return m.xy / (m.count - 1);
  });
}
COT_SQL_AGGREGATE(BeginCorrelation, "corr(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> {
    if (m.xx == 0 || m.yy == 0) return std::nullopt;
    return m.xy / std::sqrt(m.xx * m.yy);
  });
}
COT_SQL_AGGREGATE(BeginSlope, "regr_slope(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> {
    if (m.xx == 0) return std::nullopt;
    return m.xy / m.xx;
  });
}
COT_SQL_AGGREGATE(BeginIntercept, "regr_intercept(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> {
    if (m.xx == 0) return std::nullopt;
    return (m.y - m.x * m.xy / m.xx) / m.count;
  });
}
COT_SQL_AGGREGATE(BeginPairMeanX, "regr_avgx(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.x / m.count; });
}
COT_SQL_AGGREGATE(BeginPairMeanY, "regr_avgy(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.y / m.count; });
}
COT_SQL_AGGREGATE(BeginSquaresX, "regr_sxx(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.xx; });
}
COT_SQL_AGGREGATE(BeginSquaresY, "regr_syy(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.yy; });
}
COT_SQL_AGGREGATE(BeginProducts, "regr_sxy(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> { return m.xy; });
}
COT_SQL_AGGREGATE(BeginDetermination, "regr_r2(float8,float8)") {
  return Real([](const Moments& m) -> std::optional<double> {
    if (m.xx == 0) return std::nullopt;
    return m.yy == 0 ? 1 : m.xy * m.xy / (m.xx * m.yy);
  });
}

}  // namespace functions
}  // namespace coterie::sql
