#include "sql/types/collation/collated.h"

#include <utility>

#include "base/status.h"
#include "sql/types/accumulators.h"
#include "sql/types/collation/icu.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/forms.h"
#include "sql/types/letter_case.h"
#include "sql/types/names.h"
#include "sql/types/value_parts.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kSortKeyBytesMax = 64U << 20U;

Oid TextTypeWithin(Oid type) {
  return RepresentationOf(CategoryOf(type) == 'A' ? ElementOf(type) : type);
}

/// `map` of a text, or of each element of an array, as values of the type `element`.
template <class Map>
SqlResult<Datum> MapTexts(const Datum& value, Oid element, Map map) {
  if (value.is_null()) return Datum();
  if (!value.is_array()) {
    COT_ASSIGN(std::string text, map(value.text()));
    return Datum(std::move(text));
  }
  Array out{.element = element, .dimensions = value.array().dimensions};
  out.elements.reserve(value.array().elements.size());
  std::size_t bytes = 0;
  for (const Datum& one : value.array().elements) {
    COT_ASSIGN(Datum mapped, MapTexts(one, element, map));
    bytes += mapped.is_null() ? 0 : mapped.text().size();
    if (bytes > kSortKeyBytesMax) return Refuse(state::kTooLarge, "sort key is too large");
    out.elements.push_back(std::move(mapped));
  }
  return Datum(std::move(out));
}

template <bool kNondeterministic>
SqlResult<Datum> CallSortKey(Arguments a, Types types, const CallContext&) {
  return SortKeyOf(types[0], a[0], a[1].text(), kNondeterministic);
}

template <CaseMapping kMapping>
SqlResult<Datum> CallCaseMapping(Arguments a, Types, const CallContext&) {
  return MapTexts(a[0], type_oid::kText,
                  [&](std::string_view text) { return IcuMapCase(a[1].text(), text, kMapping); });
}

/// The greatest or the least of the values so far.
struct CollatedExtreme {
  Oid type;
  int sign;  ///< 1: the greatest
  Datum best{};
  Datum best_key{};

  /// `rules`: nondeterministic, locale.
  SqlStatus Put(const Datum& value, Arguments rules, bool later_wins) {
    COT_ASSIGN(Datum key, SortKeyOf(type, value, rules[1].text(), rules[0].boolean()));
    Keep(value, std::move(key), later_wins);
    return {};
  }
  void Keep(const Datum& value, Datum key, bool later_wins) {
    if (value.is_null()) return;
    const int order = best.is_null() ? 1 : Compare(SortKeyType(type), key, best_key) * sign;
    if (order < 0 || (order == 0 && !later_wins)) return;
    best = value;
    best_key = std::move(key);
  }

  // Of equal values, PostgreSQL's min and max give the last one, except for char.
  bool later_wins() const { return FormOf(type) != Form::kPaddedText; }
  SqlStatus Add(Arguments a) { return Put(a[0], a.last(2), later_wins()); }
  SqlStatus Join(const CollatedExtreme& later) {
    Keep(later.best, later.best_key, later_wins());
    return {};
  }
  SqlResult<Datum> Finish() const { return best; }
};

template <int kSign>
SqlResult<Datum> CallCollatedExtreme(Arguments a, Types types, const CallContext&) {
  CollatedExtreme extreme{.type = types[0], .sign = kSign};
  for (const Datum& value : a.first(a.size() - 2))
    COT_TRY(extreme.Put(value, a.last(2), /*later_wins=*/false));
  return extreme.best;
}

template <int kSign>
std::unique_ptr<Accumulator> BeginCollatedExtreme(Types types, const CallContext&) {
  return std::make_unique<Accumulated<CollatedExtreme>>(
      CollatedExtreme{.type = types[0], .sign = kSign});
}

struct FirstOfGroup {
  Datum first{};

  SqlStatus Add(Arguments a) {
    if (first.is_null()) first = a[0];
    return {};
  }
  SqlStatus Join(const FirstOfGroup& later) { return Add({&later.first, 1}); }
  SqlResult<Datum> Finish() const { return first; }
};

std::unique_ptr<Accumulator> BeginFirstOfGroup(Types, const CallContext&) {
  return std::make_unique<Accumulated<FirstOfGroup>>();
}

}  // namespace

bool HasSortKeys(Oid type) {
  const Oid text = TextTypeWithin(type);
  return text == type_oid::kText || text == type_oid::kVarchar || text == type_oid::kBpchar ||
         text == type_oid::kName || text == type_oid::kUnknown;
}

Oid SortKeyType(Oid type) {
  return CategoryOf(type) == 'A' ? type_oid::kByteaArray : type_oid::kBytea;
}

SqlResult<Datum> SortKeyOf(Oid type, const Datum& value, std::string_view locale,
                           bool nondeterministic) {
  const bool padded = type != type_oid::kText && TextTypeWithin(type) == type_oid::kBpchar;
  const bool folds = type != type_oid::kText && TextTypeWithin(type) == type_oid::kCitext;
  return MapTexts(value, type_oid::kBytea, [&](std::string_view text) {
    if (padded) text = WithoutBlanks(text);
    const std::string lower = folds ? UnicodeLower(text) : "";
    if (folds) text = lower;
    SqlResult<std::string> key = IcuSortKey(locale, text, kSortKeyBytesMax);
    if (key && !nondeterministic) key->append(text);
    return key;
  });
}

const Function kDeterministicSortKey = InternalFunction("sort_key", 'i', true, CallSortKey<false>);
const Function kNondeterministicSortKey =
    InternalFunction("nondeterministic_sort_key", 'i', true, CallSortKey<true>);
const Function kCollatedLower =
    InternalFunction("icu_lower", 'i', true, CallCaseMapping<CaseMapping::kLower>);
const Function kCollatedUpper =
    InternalFunction("icu_upper", 'i', true, CallCaseMapping<CaseMapping::kUpper>);
const Function kCollatedInitcap =
    InternalFunction("icu_initcap", 'i', true, CallCaseMapping<CaseMapping::kTitle>);
const Function kCollatedGreatest =
    InternalFunction("icu_greatest", 'i', false, CallCollatedExtreme<1>);
const Function kCollatedLeast = InternalFunction("icu_least", 'i', false, CallCollatedExtreme<-1>);

const Aggregate kCollatedMax = {
    .oid = 0, .name = "icu_max", .arguments = {}, .result = 0, .begin = BeginCollatedExtreme<1>};
const Aggregate kCollatedMin = {
    .oid = 0, .name = "icu_min", .arguments = {}, .result = 0, .begin = BeginCollatedExtreme<-1>};
const Aggregate kFirstOfGroup = {
    .oid = 0, .name = "first", .arguments = {}, .result = 0, .begin = BeginFirstOfGroup};

}  // namespace coterie::sql
