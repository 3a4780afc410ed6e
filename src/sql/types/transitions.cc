// The transition and final functions of built-in aggregates, which CREATE AGGREGATE can name.
#include <algorithm>
#include <array>
#include <cmath>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"

namespace coterie::sql::functions {
namespace {

constexpr Oid kNumericAddition = 1724, kNumericDivision = 1727;

SqlResult<Datum> CheckedInt8Sum(std::int64_t a, std::int64_t b) {
  std::int64_t sum = 0;
  if (__builtin_add_overflow(a, b, &sum)) return OutOfRange<std::int64_t>();
  return Integer(sum);
}

SqlResult<Datum> NumericOfInt8(const Datum& value, const CallContext& context) {
  return Cast(value, type_oid::kInt8, type_oid::kNumeric, -1, CastContext::kImplicit, context);
}

SqlResult<Datum> CombineNumerics(Oid function, Datum a, Datum b, const CallContext& context) {
  const Function& found = *FindFunction(function);
  return found.call(std::array{std::move(a), std::move(b)}, found.arguments, context);
}

/// The elements of a state array. Error: XX000, as in PostgreSQL.
SqlResult<std::span<const Datum>> TransitionState(const Datum& state, std::size_t size,
                                                  std::string_view type) {
  const Array& array = state.array();
  if (array.dimensions.size() == 1 && array.elements.size() == size &&
      std::ranges::none_of(array.elements, &Datum::is_null)) {
    return std::span(array.elements);
  }
  return Refuse("XX000", fmt::format("expected {}-element {} array", size, type));
}

}  // namespace

COT_SQL(IncrementCount, "int8inc int8inc_any") { return CheckedInt8Sum(a[0].integer(), 1); }
COT_SQL(DecrementCount, "int8dec int8dec_any") { return CheckedInt8Sum(a[0].integer(), -1); }

COT_SQL(AddToSum, "int2_sum int4_sum") {
  if (a[0].is_null() || a[1].is_null()) return a[0].is_null() ? a[1] : a[0];
  return CheckedInt8Sum(a[0].integer(), a[1].integer());
}
COT_SQL(AddToNumericSum, "int8_sum") {
  if (a[1].is_null()) return a[0];
  COT_ASSIGN(Datum value, NumericOfInt8(a[1], context));
  if (a[0].is_null()) return value;
  return CombineNumerics(kNumericAddition, a[0], std::move(value), context);
}

COT_SQL(AddToAverage, "int2_avg_accum int4_avg_accum") {
  COT_ASSIGN(const auto totals, TransitionState(a[0], 2, "int8"));
  COT_ASSIGN(Datum count, CheckedInt8Sum(totals[0].integer(), 1));
  COT_ASSIGN(Datum sum, CheckedInt8Sum(totals[1].integer(), a[1].integer()));
  Array next = a[0].array();  // PostgreSQL changes the state in place, so it keeps its bounds
  next.elements = {std::move(count), std::move(sum)};
  return Datum(std::move(next));
}
COT_SQL(FinishAverage, "int8_avg") {
  COT_ASSIGN(const auto totals, TransitionState(a[0], 2, "int8"));
  if (totals[0].integer() == 0) return Datum();
  COT_ASSIGN(Datum count, NumericOfInt8(totals[0], context));
  COT_ASSIGN(Datum sum, NumericOfInt8(totals[1], context));
  return CombineNumerics(kNumericDivision, std::move(sum), std::move(count), context);
}

/// The count, the sum, and the sum of squared differences from the mean.
COT_SQL(AddToMoments, "float4_accum float8_accum") {
  COT_ASSIGN(const auto totals, TransitionState(a[0], 3, "float8"));
  const double value = a[1].real(), before = totals[0].real();
  const double count = before + 1, sum = totals[1].real() + value;
  const double distance = (value * count) - sum;
  double squares = totals[2].real() + (before > 0 ? distance * distance / (count * before) : 0);
  if (before > 0 && (std::isinf(sum) || std::isinf(squares))) {
    if (!std::isinf(totals[1].real()) && !std::isinf(value))
      return Refuse(state::kOutOfRange, "value out of range: overflow");
    squares = NAN;
  }
  if (!std::isfinite(value)) squares = NAN;
  return ArrayOf(type_oid::kFloat8, {Datum(count), Datum(sum), Datum(squares)});
}
COT_SQL(FinishRealAverage, "float8_avg") {
  COT_ASSIGN(const auto totals, TransitionState(a[0], 3, "float8"));
  return totals[0].real() == 0 ? Datum() : Datum(totals[1].real() / totals[0].real());
}

COT_SQL(KeepLarger, "int2larger int4larger int8larger text_larger date_larger array_larger") {
  return Compare(types[0], a[0], a[1]) > 0 ? a[0] : a[1];
}
COT_SQL(KeepSmaller,
        "int2smaller int4smaller int8smaller text_smaller date_smaller array_smaller") {
  return Compare(types[0], a[0], a[1]) < 0 ? a[0] : a[1];
}
COT_SQL(BothTrue, "booland_statefunc") { return Datum(a[0].boolean() && a[1].boolean()); }
COT_SQL(EitherTrue, "boolor_statefunc") { return Datum(a[0].boolean() || a[1].boolean()); }

}  // namespace coterie::sql::functions
