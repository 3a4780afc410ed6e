#include "sql/types/accumulators.h"
#include "sql/types/numeric.h"
#include "sql/types/numeric_total.h"
#include "sql/types/reals.h"
#include "sql/types/times.h"

namespace coterie::sql {
namespace {

class Count final : public FoldingAccumulator {
 public:
  SqlStatus Add(Arguments arguments) override {
    if (arguments.empty() || !arguments[0].is_null()) ++count_;
    return {};
  }
  SqlStatus Join(const Accumulator& later) override {
    count_ += static_cast<const Count&>(later).count_;
    return {};
  }
  SqlStatus Take(const Folded& part) override {
    count_ += part.values;
    return {};
  }
  SqlResult<Datum> Finish() const override { return Integer(count_); }

 private:
  std::int64_t count_ = 0;
};

/// A fold of values of one type by a function of two.
template <class Value, Value (*kRead)(const Datum&), SqlResult<Value> (*kFold)(Value, Value)>
struct Fold {
  std::optional<Value> value;

  SqlStatus Put(Value next) {
    if (!value) {
      value = next;
      return {};
    }
    auto folded = kFold(*value, next);
    if (!folded) return std::unexpected(std::move(folded.error()));
    value = *folded;
    return {};
  }
  SqlStatus Add(Arguments a) { return Put(kRead(a[0])); }
  SqlStatus Join(const Fold& later) { return later.value ? Put(*later.value) : SqlStatus(); }
  SqlStatus Take(const Folded& part) { return Put(kRead(part.value)); }
  SqlResult<Datum> Finish() const { return value ? Datum(*value) : Datum(); }
};

std::int64_t ReadInteger(const Datum& value) { return value.integer(); }
double ReadReal(const Datum& value) { return value.real(); }
bool ReadBoolean(const Datum& value) { return value.boolean(); }
Interval ReadInterval(const Datum& value) { return value.interval(); }

SqlResult<std::int64_t> SumIntegers(std::int64_t a, std::int64_t b) {
  std::int64_t sum = 0;
  if (__builtin_add_overflow(a, b, &sum)) return OutOfRange<std::int64_t>();
  return sum;
}
template <class T>
SqlResult<double> SumReals(double a, double b) {
  const double sum = static_cast<T>(a + b);
  if (std::isinf(sum) && !std::isinf(a) && !std::isinf(b)) {
    return Refuse(state::kOutOfRange, "value out of range: overflow");
  }
  return sum;
}
SqlResult<Interval> SumIntervals(Interval a, Interval b) { return SumOf(a, b); }
SqlResult<bool> And(bool a, bool b) { return a && b; }
SqlResult<bool> Or(bool a, bool b) { return a || b; }
SqlResult<std::int64_t> BitAnd(std::int64_t a, std::int64_t b) { return a & b; }
SqlResult<std::int64_t> BitOr(std::int64_t a, std::int64_t b) { return a | b; }
SqlResult<std::int64_t> BitXor(std::int64_t a, std::int64_t b) { return a ^ b; }

template <auto kFold>
using IntegerFold = Accumulated<Fold<std::int64_t, ReadInteger, kFold>>;
template <auto kFold>
using BooleanFold = Accumulated<Fold<bool, ReadBoolean, kFold>>;
template <class T>
using RealSum = Accumulated<Fold<double, ReadReal, SumReals<T>>>;

/// Sums and means of integers and numerics are numerics.
struct NumericSum {
  Oid type;
  bool mean;
  std::int64_t count = 0;
  NumericTotal total{};

  NumericSum(Oid of, bool wants_mean) : type(of), mean(wants_mean) {}

  SqlStatus Add(Arguments a) {
    ++count;
    type == type_oid::kNumeric ? total.Add(a[0].text()) : total.Add(a[0].integer());
    return {};
  }
  SqlStatus Join(const NumericSum& later) {
    count += later.count;
    total.Add(later.total);
    return {};
  }
  SqlStatus Take(const Folded& part) {
    count += part.values;
    const bool narrow = type == type_oid::kInt2 || type == type_oid::kInt4;
    narrow ? total.Add(part.value.integer()) : total.Add(part.value.text());
    return {};
  }
  SqlResult<Datum> Finish() const {
    if (count == 0) return Datum();
    if (!mean && total.is_small()) return Datum(total.Packed());
    return mean ? Then(Quotient(total.Value(), Numeric(count)), ToDatum) : ToDatum(total.Value());
  }
};

struct IntervalMean {
  std::int64_t count = 0;
  Interval sum{};

  SqlStatus Put(const Interval& interval, std::int64_t rows) {
    const auto total = SumOf(sum, interval);
    if (!total) return std::unexpected(total.error());
    sum = *total;
    count += rows;
    return {};
  }
  SqlStatus Add(Arguments a) { return Put(a[0].interval(), 1); }
  SqlStatus Join(const IntervalMean& later) { return Put(later.sum, later.count); }
  SqlResult<Datum> Finish() const {
    if (count == 0) return Datum();
    return Then(Divided(sum, static_cast<double>(count)),
                [](const Interval& mean) { return Datum(mean); });
  }
};

/// The least or the greatest, by the type's order.
struct Extreme {
  Oid type;
  int sign;  ///< 1: the greatest
  Datum best{};

  Extreme(Oid of, int direction) : type(of), sign(direction) {}

  SqlStatus Put(const Datum& value) {
    if (best.is_null() || Compare(type, value, best) * sign > 0) best = value;
    return {};
  }
  SqlStatus Add(Arguments a) { return Put(a[0]); }
  SqlStatus Join(const Extreme& later) {
    return later.best.is_null() ? SqlStatus() : Put(later.best);
  }
  SqlStatus Take(const Folded& part) { return Put(part.value); }
  SqlResult<Datum> Finish() const { return best; }
};

}  // namespace

namespace functions {

COT_SQL_AGGREGATE(BeginCount, "count(any) count()") { return std::make_unique<Count>(); }
COT_SQL_AGGREGATE(BeginIntegerSum, "sum(int2) sum(int4)") {
  return std::make_unique<IntegerFold<SumIntegers>>();
}
COT_SQL_AGGREGATE(BeginNumericSum, "sum(int8) sum(numeric)") {
  return std::make_unique<Accumulated<NumericSum>>(types[0], false);
}
COT_SQL_AGGREGATE(BeginNumericMean, "avg(int2) avg(int4) avg(int8) avg(numeric)") {
  return std::make_unique<Accumulated<NumericSum>>(types[0], true);
}
COT_SQL_AGGREGATE(BeginFloat4Sum, "sum(float4)") { return std::make_unique<RealSum<float>>(); }
COT_SQL_AGGREGATE(BeginFloat8Sum, "sum(float8)") { return std::make_unique<RealSum<double>>(); }
COT_SQL_AGGREGATE(BeginIntervalSum, "sum(interval)") {
  return std::make_unique<Accumulated<Fold<Interval, ReadInterval, SumIntervals>>>();
}
COT_SQL_AGGREGATE(BeginIntervalMean, "avg(interval)") {
  return std::make_unique<Accumulated<IntervalMean>>();
}

COT_SQL_AGGREGATE(BeginGreatest,
                  "max(int2) max(int4) max(int8) max(oid) max(float4) max(float8) max(date) "
                  "max(time) max(timetz) max(timestamp) max(timestamptz) max(interval) max(text) "
                  "max(numeric) max(bpchar) max(anyarray) max(anyenum) max(xid8) max(inet) "
                  "max(money) max(pg_lsn) max(tid)") {
  return std::make_unique<Accumulated<Extreme>>(types[0], 1);
}
COT_SQL_AGGREGATE(BeginLeast,
                  "min(int2) min(int4) min(int8) min(oid) min(float4) min(float8) min(date) "
                  "min(time) min(timetz) min(timestamp) min(timestamptz) min(interval) min(text) "
                  "min(numeric) min(bpchar) min(anyarray) min(anyenum) min(xid8) min(inet) "
                  "min(money) min(pg_lsn) min(tid)") {
  return std::make_unique<Accumulated<Extreme>>(types[0], -1);
}

COT_SQL_AGGREGATE(BeginAnd, "bool_and(bool) every(bool)") {
  return std::make_unique<BooleanFold<And>>();
}
COT_SQL_AGGREGATE(BeginOr, "bool_or(bool)") { return std::make_unique<BooleanFold<Or>>(); }
COT_SQL_AGGREGATE(BeginBitAnd, "bit_and(int2) bit_and(int4) bit_and(int8)") {
  return std::make_unique<IntegerFold<BitAnd>>();
}
COT_SQL_AGGREGATE(BeginBitOr, "bit_or(int2) bit_or(int4) bit_or(int8)") {
  return std::make_unique<IntegerFold<BitOr>>();
}
COT_SQL_AGGREGATE(BeginBitXor, "bit_xor(int2) bit_xor(int4) bit_xor(int8)") {
  return std::make_unique<IntegerFold<BitXor>>();
}

}  // namespace functions
}  // namespace coterie::sql
