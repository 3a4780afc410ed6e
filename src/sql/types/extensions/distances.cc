#include "sql/types/extensions/distances.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "base/assert.h"
#include "sql/types/extensions/builder.h"
#include "sql/types/names.h"
#include "sql/types/times.h"

namespace coterie::sql {

namespace {

/// The larger minus the smaller, with the errors of the type's subtraction.
COT_EXTENSION_FUNCTION(DistanceOfValues) {
  const Oid type = types[0];
  if (type == type_oid::kOid) return Integer(std::abs(a[0].integer() - a[1].integer()));
  if ((type == type_oid::kTimestamp || type == type_oid::kTimestamptz) &&
      (!IsFiniteTimestamp(a[0].integer()) || !IsFiniteTimestamp(a[1].integer()))) {
    return Datum(Interval{.microseconds = INT64_MAX, .days = INT32_MAX, .months = INT32_MAX});
  }
  const std::span<const Operator> named = OperatorsNamed("-");
  const auto minus = std::ranges::find_if(
      named, [type](const Operator& one) { return one.left == type && one.right == type; });
  COT_ASSERT(minus != named.end());
  const bool swaps = Compare(type, a[0], a[1]) < 0;
  return FindFunction(minus->function)
      ->call(Row{a[swaps ? 1 : 0], a[swaps ? 0 : 1]}, types, context);
}

}  // namespace

ExtensionDefinition WithDistanceOperators(ExtensionDefinition btree_gist) {
  using namespace type_oid;
  struct Distance {
    std::string_view function;
    Oid type;
    Oid result;
  };
  constexpr Distance kDistances[] = {
      {"cash_dist", kMoney, kMoney},      {"date_dist", kDate, kInt4},
      {"float4_dist", kFloat4, kFloat4},  {"float8_dist", kFloat8, kFloat8},
      {"int2_dist", kInt2, kInt2},        {"int4_dist", kInt4, kInt4},
      {"int8_dist", kInt8, kInt8},        {"interval_dist", kInterval, kInterval},
      {"oid_dist", kOid, kOid},           {"time_dist", kTime, kInterval},
      {"ts_dist", kTimestamp, kInterval}, {"tstz_dist", kTimestamptz, kInterval}};
  constexpr Oid kOidsOfClasses = 100;
  ExtensionBuilder out(kBtreeGistOids + kOidsOfClasses, std::move(btree_gist));
  for (const auto& [function, type, result] : kDistances)
    out.AddOperators({"<->"}, function, {type, type}, result, DistanceOfValues);
  return std::move(out).Finish();
}

}  // namespace coterie::sql
