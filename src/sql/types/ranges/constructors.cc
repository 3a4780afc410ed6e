#include "sql/types/ranges/constructors.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/status.h"
#include "sql/types/calls.h"
#include "sql/types/ranges/range_set.h"
#include "sql/types/value_parts.h"

namespace coterie::sql {
namespace {

/// (lower, upper), or (lower, upper, brackets). A NULL bound is infinite.
SqlResult<Datum> ConstructRange(RangeKind kind, Arguments a) {
  if (a.size() > 2 && a[2].is_null())
    return Refuse(state::kDataException, "range constructor flags argument must not be null");
  const std::string_view brackets = a.size() > 2 ? std::string_view(a[2].text()) : "[)";
  if (brackets != "[)" && brackets != "[]" && brackets != "(]" && brackets != "()") {
    return std::unexpected(
        SqlError{.state = state::kSyntax,
                 .message = "invalid range bound flags",
                 .hint = R"hint(Valid values are "[]", "[)", "(]", and "()".)hint"});
  }
  COT_ASSIGN(
      std::optional<Range> range,
      MakeRange(kind, {.lower = {.value = a[0], .inclusive = brackets[0] == '[', .lower = true},
                       .upper = {.value = a[1], .inclusive = brackets[1] == ']'}}));
  RangeSet set{.kind = kind};
  if (range) set.ranges.push_back(std::move(*range));
  return Datum(PackRanges(set));
}

SqlResult<Datum> ConstructUserRange(Arguments a, Types types, const CallContext& /*context*/) {
  return ConstructRange({.subtype = GenericTypeOf(types[0])}, a);
}

}  // namespace

namespace functions {

COT_SQL(BuiltInRangeOfBounds, "range_constructor2 range_constructor3") {
  return ConstructRange(BuiltInRangeKind(types[0]), a);
}

COT_SQL(MultirangeOfOneRange, "multirange_constructor0 multirange_constructor1") {
  return a.empty() ? Datum(std::string()) : a[0];
}

COT_SQL(MultirangeOfRanges, "multirange_constructor2") {
  const Array& given = a[0].array();
  if (given.dimensions.size() > 1)
    return Refuse("21000", "multiranges cannot be constructed from multidimensional arrays");
  RangeSet all;
  for (const Datum& element : given.elements) {
    if (element.is_null())
      return Refuse(state::kNullNotAllowed, "multirange values cannot contain null members");
    RangeSet one = UnpackRanges(element.text());
    if (all.empty()) all.kind = one.kind;
    if (one.kind == all.kind) std::ranges::move(one.ranges, std::back_inserter(all.ranges));
  }
  COT_TRY(Normalize(&all));
  return Datum(PackRanges(all));
}

}  // namespace functions

const Function* FindRangeConstructor(std::string_view body) {
  static constexpr Function kAll[] = {
      InternalFunction("range_constructor2", 'i', false, ConstructUserRange),
      InternalFunction("range_constructor3", 'i', false, ConstructUserRange),
      InternalFunction("multirange_constructor0", 'i', true, functions::MultirangeOfOneRange),
      InternalFunction("multirange_constructor1", 'i', true, functions::MultirangeOfOneRange),
      InternalFunction("multirange_constructor2", 'i', true, functions::MultirangeOfRanges)};
  const auto* const found = std::ranges::find(kAll, body, &Function::name);
  return found == std::end(kAll) ? nullptr : found;
}

}  // namespace coterie::sql
