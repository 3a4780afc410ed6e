// The order of ranges and multiranges, and their table of methods.
#include <algorithm>
#include <optional>
#include <utility>

#include "sql/types/ranges/range_set.h"
#include "sql/types/ranges/range_text.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// What a bound begins with in a sort key. A finite one goes on with its value, and ends with the
/// side of the value that it cuts at. No byte is zero, which a key would have to escape.
constexpr char kBoundBelow = '\1', kBoundAtValue = '\2', kBoundAbove = '\3';

void AppendBoundKey(Oid subtype, const RangeBound& bound, std::string& out) {
  if (bound.infinite()) {
    out += bound.lower ? kBoundBelow : kBoundAbove;
    return;
  }
  out += kBoundAtValue;
  AppendKey(subtype, bound.value, false, out);
  out += bound.inclusive == bound.lower ? kBoundBelow : kBoundAbove;
}

bool TakeBoundKey(Oid subtype, std::string_view& key, RangeBound* bound) {
  const auto take = [&key](char wanted) {
    const bool found = key.starts_with(wanted);
    key.remove_prefix(found ? 1 : 0);
    return found;
  };
  if (!take(kBoundAtValue)) return take(bound->lower ? kBoundBelow : kBoundAbove);
  SqlResult<Datum> value = TakeKey(subtype, false, key);
  if (!value || value->is_null()) return false;
  bound->value = std::move(*value);
  const bool below = take(kBoundBelow);
  bound->inclusive = below == bound->lower;
  return below || take(kBoundAbove);
}

/// The key of a user's type begins with the subtype, which its OID does not tell.
std::string SortKeyOfRanges(Oid type, std::string_view value) {
  const RangeSet set = UnpackRanges(value);
  std::string out;
  if (IsOfCatalog(type) && !set.empty()) AppendBigEndian(set.kind.subtype, 4, out);
  for (const Range& range : set.ranges) {
    AppendBoundKey(set.kind.subtype, range.lower, out);
    AppendBoundKey(set.kind.subtype, range.upper, out);
  }
  return out;
}

std::optional<std::string> RangesOfSortKey(Oid type, std::string_view key) {
  RangeSet set;
  if (const BuiltInRange* const known = FindBuiltInRange(type)) {
    set.kind = BuiltInRangeKind(known->subtype);
  } else {
    WireReader in(key);
    set.kind.subtype = static_cast<Oid>(in.BigEndian(4));
    key = in.rest();
    const Oid held = RepresentationOf(set.kind.subtype);
    if (IsRange(held) || IsMultirange(held)) return std::nullopt;
  }
  while (!key.empty()) {
    Range& range = set.ranges.emplace_back();
    if (!TakeBoundKey(set.kind.subtype, key, &range.lower) ||
        !TakeBoundKey(set.kind.subtype, key, &range.upper))
      return std::nullopt;
  }
  return PackRanges(set);
}

int CompareRangeValues(Oid /*type*/, std::string_view a, std::string_view b) {
  if (a == b) return 0;
  const RangeSet x = UnpackRanges(a), y = UnpackRanges(b);
  const Oid subtype = x.kind.subtype;
  if (subtype != y.kind.subtype) return subtype < y.kind.subtype ? -1 : 1;  // 0 if it is empty
  for (std::size_t i = 0; i < std::min(x.ranges.size(), y.ranges.size()); ++i) {
    if (const int order = CompareBounds(subtype, x.ranges[i].lower, y.ranges[i].lower))
      return order;
    if (const int order = CompareBounds(subtype, x.ranges[i].upper, y.ranges[i].upper))
      return order;
  }
  return x.ranges.size() < y.ranges.size() ? -1 : x.ranges.size() > y.ranges.size() ? 1 : 0;
}

bool AreRangesExactInKey(Oid type) {
  const BuiltInRange* const known = FindBuiltInRange(type);
  return known != nullptr && IsExactInKey(known->subtype);
}

}  // namespace

namespace functions {

COT_SQL_TYPE(kRangeMethods,
             "int4range int8range numrange tsrange tstzrange daterange int4multirange "
             "int8multirange nummultirange tsmultirange tstzmultirange datemultirange"){
    .from_text = RangesFromText,
    .to_text = RangesToText,
    .from_binary = RangesFromBinary,
    .to_binary = RangesToBinary,
    .is_valid = IsPackedRanges,
    .sort_key = SortKeyOfRanges,
    .from_sort_key = RangesOfSortKey,
    .compare = CompareRangeValues,
    .is_exact_in_key = AreRangesExactInKey};

}  // namespace functions

const TypeMethods* MethodsOfCatalogType(Oid type) {
  return IsUserRangeOrMultirange(type) ? &functions::kRangeMethods : nullptr;
}

}  // namespace coterie::sql
