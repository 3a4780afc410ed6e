#include "sql/types/arrays.h"
#include "sql/types/numeric.h"
#include "sql/types/times.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace {

/// Whether a series that goes on by `step` has passed `stop`. Error: 22023.
SqlResult<bool> IsOver(Oid type, const Datum& at, const Datum& stop, const Datum& step) {
  int direction = 0;
  switch (type) {
    case type_oid::kNumeric: {
      const Numeric size = Unpack(step.text()), end = Unpack(stop.text());
      if (!size.finite() || !end.finite() || !Unpack(at.text()).finite()) {
        return Refuse(state::kBadParameter, "start, stop and step of a series must be finite");
      }
      direction = size.sign();
      break;
    }
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      direction = Compare(type_oid::kInterval, step, Datum(Interval{}));
      break;
    default:
      direction = step.integer() < 0 ? -1 : step.integer() > 0;
  }
  if (direction == 0) return Refuse(state::kBadParameter, "step size cannot equal zero");
  return Compare(type, at, stop) * (direction < 0 ? -1 : 1) > 0;
}

SqlResult<Datum> After(Oid type, const Datum& at, const Datum& step, const CallContext& context) {
  switch (type) {
    case type_oid::kNumeric:
      return ToDatum(Sum(Unpack(at.text()), Unpack(step.text())));
    case type_oid::kTimestamp:
      return Then(Later(at.integer(), step.interval()), Integer);
    case type_oid::kTimestamptz:
      return Then(LaterInZone(at.integer(), step.interval(), context.style.time_zone), Integer);
    default:
      break;
  }
  // One that does not fit is beyond every end.
  std::int64_t next = 0;
  const bool fits = !__builtin_add_overflow(at.integer(), step.integer(), &next) &&
                    (type == type_oid::kInt8 || std::in_range<std::int32_t>(next));
  return fits ? Integer(next) : Datum();
}

}  // namespace

SqlResult<Datum> NextInSeries(Oid type, const Datum& at, const Datum& stop, const Datum& step,
                              const CallContext& context) {
  const auto over_already = IsOver(type, at, stop, step);
  if (!over_already) return std::unexpected(over_already.error());
  auto next = After(type, at, step, context);
  if (!next || next->is_null()) return next;
  const auto over = IsOver(type, *next, stop, step);
  if (!over) return std::unexpected(over.error());
  return *over ? Datum() : std::move(*next);
}

namespace functions {

COT_SQL(GenerateSeries,
        "generate_series_int4 generate_series_step_int4 generate_series_int8 "
        "generate_series_step_int8 generate_series_numeric generate_series_step_numeric "
        "generate_series_timestamp generate_series_timestamptz") {
  const Oid type = types[0];
  const Datum step = a.size() > 2 ? a[2] : type == type_oid::kNumeric ? NumericOf(1) : Integer(1);
  const auto over = IsOver(type, a[0], a[1], step);
  if (!over) return std::unexpected(over.error());
  BoundedElements rows(context);
  for (Datum at = *over ? Datum() : a[0]; !at.is_null() && rows.Add(at);) {
    auto next = NextInSeries(type, at, a[1], step, context);
    if (!next) return next;
    at = std::move(*next);
  }
  return rows.Finish(type);
}

}  // namespace functions
}  // namespace coterie::sql
