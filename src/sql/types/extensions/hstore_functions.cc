// The functions, operators and casts of hstore.
#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "base/assert.h"
#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/extensions/hstore.h"
#include "sql/types/inverted/operator_classes.h"
#include "sql/types/json.h"
#include "sql/types/json_records.h"
#include "sql/types/value_size.h"

namespace coterie::sql {

namespace {

Datum ValueOfPair(const HstorePair* pair) {
  return pair != nullptr && pair->value ? Datum::Text(*pair->value) : Datum();
}

/// Error: 22004.
SqlResult<HstorePair> PairOfTexts(const Datum& key, const Datum& value) {
  if (key.is_null()) return Refuse(state::kNullNotAllowed, "null value not allowed for hstore key");
  HstorePair pair{.key = key.text(), .value = std::nullopt};
  if (!value.is_null()) pair.value = value.text();
  return pair;
}

std::set<std::string_view> TextsOfArray(const Datum& array) {
  std::set<std::string_view> out;
  for (const Datum& element : array.array().elements) {
    if (!element.is_null()) out.insert(element.text());
  }
  return out;
}

bool HasPair(const HstorePairs& pairs, const HstorePair& wanted) {
  const HstorePair* const found = FindHstoreKey(pairs, wanted.key);
  return found != nullptr && *found == wanted;
}

template <class Drops>
SqlResult<Datum> HstoreWithout(const Datum& hstore, const Drops& drops) {
  HstorePairs pairs = PairsOfHstore(hstore.text());
  std::erase_if(pairs, drops);
  return Datum(HstoreOfPairs(pairs));
}

COT_EXTENSION_FUNCTION(HstoreValue) {
  return ValueOfPair(FindHstoreKey(PairsOfHstore(a[0].text()), a[1].text()));
}

COT_EXTENSION_FUNCTION(HstoreValues) {
  const HstorePairs pairs = PairsOfHstore(a[0].text());
  BoundedElements values(context);
  for (const Datum& key : a[1].array().elements) {
    if (!values.Add(key.is_null() ? Datum() : ValueOfPair(FindHstoreKey(pairs, key.text())))) break;
  }
  COT_ASSIGN(Datum out, values.Finish(type_oid::kText));
  out.OwnArray().dimensions = a[1].array().dimensions;
  return out;
}

COT_EXTENSION_FUNCTION(HstoreHasKey) {
  return Datum(FindHstoreKey(PairsOfHstore(a[0].text()), a[1].text()) != nullptr);
}

COT_EXTENSION_FUNCTION(HstoreHasValue) {
  const HstorePairs pairs = PairsOfHstore(a[0].text());
  const HstorePair* const found = FindHstoreKey(pairs, a[1].text());
  return Datum(found != nullptr && found->value.has_value());
}

template <bool kAll>
COT_EXTENSION_FUNCTION(HstoreHasKeys) {
  const HstorePairs pairs = PairsOfHstore(a[0].text());
  for (const Datum& key : a[1].array().elements) {
    if (!key.is_null() && (FindHstoreKey(pairs, key.text()) != nullptr) != kAll)
      return Datum(!kAll);
  }
  return Datum(kAll);
}

/// `kWhole`: the argument that is to contain the other.
template <std::size_t kWhole>
COT_EXTENSION_FUNCTION(HstoreContains) {
  const HstorePairs whole = PairsOfHstore(a[kWhole].text());
  return Datum(
      std::ranges::all_of(PairsOfHstore(a[1 - kWhole].text()),
                          [&whole](const HstorePair& one) { return HasPair(whole, one); }));
}

COT_EXTENSION_FUNCTION(HstoreDeleteKey) {
  return HstoreWithout(a[0], [&a](const HstorePair& one) { return one.key == a[1].text(); });
}

template <bool kKeeps>
COT_EXTENSION_FUNCTION(HstoreSelectKeys) {
  const std::set<std::string_view> keys = TextsOfArray(a[1]);
  return HstoreWithout(a[0],
                       [&keys](const HstorePair& one) { return keys.contains(one.key) != kKeeps; });
}

COT_EXTENSION_FUNCTION(HstoreDeletePairs) {
  const HstorePairs dropped = PairsOfHstore(a[1].text());
  return HstoreWithout(a[0], [&dropped](const HstorePair& one) { return HasPair(dropped, one); });
}

COT_EXTENSION_FUNCTION(HstoreConcatenate) {
  HstorePairs pairs = PairsOfHstore(a[1].text());
  std::ranges::copy(PairsOfHstore(a[0].text()), std::back_inserter(pairs));
  return HstoreResult(pairs, context);
}

COT_EXTENSION_FUNCTION(HstoreOfTexts) {
  if (a[0].is_null()) return Datum();
  COT_ASSIGN(const HstorePair pair, PairOfTexts(a[0], a[1]));
  return HstoreResult({pair}, context);
}

COT_EXTENSION_FUNCTION(HstoreOfArrays) {
  if (a[0].is_null()) return Datum();
  const Array& keys = a[0].array();
  const Array* const values = a[1].is_null() ? nullptr : &a[1].array();
  if (keys.dimensions.size() > 1 || (values != nullptr && values->dimensions.size() > 1))
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  if (values != nullptr &&
      (values->elements.size() != keys.elements.size() ||
       (!keys.elements.empty() && values->dimensions[0].lower != keys.dimensions[0].lower))) {
    return Refuse(state::kSubscript, "arrays must have same bounds");
  }
  const Datum null;
  HstorePairs pairs;
  for (std::size_t i = 0; i < keys.elements.size(); ++i) {
    COT_ASSIGN(pairs.emplace_back(),
               PairOfTexts(keys.elements[i], values != nullptr ? values->elements[i] : null));
  }
  return HstoreResult(pairs, context);
}

COT_EXTENSION_FUNCTION(HstoreOfArray) {
  const Array& array = a[0].array();
  if (array.dimensions.size() > 2)
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  if (array.dimensions.size() == 2 && array.dimensions[1].length != 2)
    return Refuse(state::kSubscript, "array must have two columns");
  if (array.elements.size() % 2 != 0)
    return Refuse(state::kSubscript, "array must have even number of elements");
  HstorePairs pairs;
  for (std::size_t i = 0; i < array.elements.size(); i += 2) {
    COT_ASSIGN(pairs.emplace_back(), PairOfTexts(array.elements[i], array.elements[i + 1]));
  }
  return HstoreResult(pairs, context);
}

/// Errors: 42804; 42809, it is a NULL of no named type.
SqlResult<RowShapePtr> ShapeOfRecordArgument(const Datum& record, Oid type,
                                             const TextStyle& style) {
  if (!IsComposite(type)) return Refuse(state::kMismatch, "first argument must be a rowtype");
  if (type != type_oid::kRecord) return RequireShape(type, style);
  if (record.is_null()) return Refuse("42809", "record type has not been registered");
  return ShapeOfValue(record.array(), style);
}

COT_EXTENSION_FUNCTION(HstoreOfRecord) {
  COT_ASSIGN(const RowShapePtr shape, ShapeOfRecordArgument(a[0], types[0], context.style));
  const std::vector<Field>& fields = shape->fields();
  Row texts(fields.size());
  HstorePairs pairs;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    pairs.push_back({.key = fields[i].name, .value = std::nullopt});
    if (a[0].is_null() || i >= a[0].array().elements.size()) continue;
    const Datum& value = a[0].array().elements[i];
    if (value.is_null()) continue;
    texts[i] = Datum(ToText(a[0].array().fields[i], value, context.style));
    pairs.back().value = texts[i].text();
  }
  return HstoreResult(pairs, context);
}

COT_EXTENSION_FUNCTION(HstorePopulateRecord) {
  if (a[1].is_null() && IsComposite(types[0])) return a[0];
  COT_ASSIGN(const RowShapePtr shape, ShapeOfRecordArgument(a[0], types[0], context.style));
  const HstorePairs pairs = PairsOfHstore(a[1].text());
  Row values = a[0].is_null() ? Row() : a[0].array().elements;
  values.resize(shape->fields().size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    const Field& field = shape->fields()[i];
    const HstorePair* const pair = FindHstoreKey(pairs, field.name);
    if (pair == nullptr) continue;
    values[i] = Datum();
    if (!pair->value) continue;
    COT_ASSIGN(values[i], FromText(field.type, field.modifier, *pair->value, context.style));
  }
  return shape->Record(std::move(values));
}

template <bool kKeys, bool kValues>
COT_EXTENSION_FUNCTION(HstoreToArray) {
  BoundedElements out(context);
  for (const HstorePair& pair : PairsOfHstore(a[0].text())) {
    if ((kKeys && !out.Add(Datum::Text(pair.key))) || (kValues && !out.Add(ValueOfPair(&pair))))
      break;
  }
  return out.Finish(type_oid::kText);
}

COT_EXTENSION_FUNCTION(HstoreToMatrix) {
  COT_ASSIGN(Datum out, (HstoreToArray<true, true>(a, types, context)));
  const auto rows = static_cast<std::int32_t>(out.array().elements.size() / 2);
  if (rows > 0) out.OwnArray().dimensions = {{.length = rows}, {.length = 2}};
  return out;
}

std::vector<Field> FieldsOfHstorePair() {
  return {{.name = "key", .type = type_oid::kText}, {.name = "value", .type = type_oid::kText}};
}

COT_EXTENSION_FUNCTION(HstoreEach) {
  const RowShape shape(FieldsOfHstorePair());
  BoundedElements rows(context);
  for (const HstorePair& pair : PairsOfHstore(a[0].text())) {
    if (!rows.Add(shape.Record({Datum::Text(pair.key), ValueOfPair(&pair)}))) break;
  }
  return rows.Finish(type_oid::kRecord);
}

template <Oid kType, bool kLoose>
COT_EXTENSION_FUNCTION(HstoreAsJson) {
  std::string json = HstoreToJson(a[0].text(), kLoose);
  COT_TRY(CheckSize(json.size(), context));
  if (kType == type_oid::kJson) return Datum(std::move(json));
  return FromText(kType, -1, json, context.style);
}

COT_EXTENSION_FUNCTION(HstoreOrder) {
  return Integer(std::clamp(Compare(types[0], a[0], a[1]), -1, 1));
}
COT_EXTENSION_FUNCTION(HstoreFormatVersion) { return Integer(2); }

/// PostgreSQL hashes the value as it lies in memory: a count, where each string ends, the strings.
COT_EXTENSION_FUNCTION(HstoreHash) {
  constexpr std::uint32_t kMarked = 0x8000'0000, kNull = 0x4000'0000;
  const HstorePairs pairs = PairsOfHstore(a[0].text());
  std::string numbers, strings;
  const auto add = [&numbers](std::size_t number) {
    for (unsigned shift = 0; shift < 32; shift += 8) numbers += static_cast<char>(number >> shift);
  };
  add(pairs.size() | kMarked);
  for (const HstorePair& pair : pairs) {
    strings += pair.key;
    add(strings.size() | (&pair == pairs.data() ? kMarked : 0));
    strings += pair.value.value_or("");
    add(strings.size() | (pair.value ? 0 : kNull));
  }
  return HashAsText(numbers + strings, a.subspan(1), context);
}

void AddHstoreLookups(ExtensionBuilder& out) {
  using namespace type_oid;
  const std::vector<Oid> with_key = {kHstore, kText}, with_keys = {kHstore, kTextArray},
                         both = {kHstore, kHstore};
  const Oid fetch = out.AddOperators({"->"}, "fetchval", with_key, kText, HstoreValue).oid;
  COT_ASSERT(fetch == kHstoreValueOfKey);
  out.AddOperators({"->"}, "slice_array", with_keys, kTextArray, HstoreValues);
  out.AddFunction("slice", with_keys, kHstore, HstoreSelectKeys<true>);
  out.AddOperators({"?"}, "exist", with_key, kBool, HstoreHasKey);
  out.AddFunction("isexists", with_key, kBool, HstoreHasKey);
  out.AddOperators({"?|"}, "exists_any", with_keys, kBool, HstoreHasKeys<false>);
  out.AddOperators({"?&"}, "exists_all", with_keys, kBool, HstoreHasKeys<true>);
  out.AddFunction("defined", with_key, kBool, HstoreHasValue);
  out.AddFunction("isdefined", with_key, kBool, HstoreHasValue);
  out.AddOperators({"-"}, "delete", with_key, kHstore, HstoreDeleteKey);
  out.AddOperators({"-"}, "delete", with_keys, kHstore, HstoreSelectKeys<false>);
  out.AddOperators({"-"}, "delete", both, kHstore, HstoreDeletePairs);
  out.AddOperators({"||"}, "hs_concat", both, kHstore, HstoreConcatenate);
  out.AddOperators({"@>"}, "hs_contains", both, kBool, HstoreContains<0>);
  out.AddOperators({"<@"}, "hs_contained", both, kBool, HstoreContains<1>);
  out.AddOperators({"="}, "hstore_eq", both, kBool, CompareByTypeOrder<std::equal_to<>>);
  out.AddOperators({"<>"}, "hstore_ne", both, kBool, CompareByTypeOrder<std::not_equal_to<>>);
  out.AddOperators({"#<#"}, "hstore_lt", both, kBool, CompareByTypeOrder<std::less<>>);
  out.AddOperators({"#<=#"}, "hstore_le", both, kBool, CompareByTypeOrder<std::less_equal<>>);
  out.AddOperators({"#>#"}, "hstore_gt", both, kBool, CompareByTypeOrder<std::greater<>>);
  out.AddOperators({"#>=#"}, "hstore_ge", both, kBool, CompareByTypeOrder<std::greater_equal<>>);
  out.AddFunction("hstore_cmp", both, kInt4, HstoreOrder);
  out.AddFunction("hstore_hash", {kHstore}, kInt4, HstoreHash);
  out.AddFunction("hstore_hash_extended", {kHstore, kInt8}, kInt8, HstoreHash);
  out.AddFunction("hstore_version_diag", {kHstore}, kInt4, HstoreFormatVersion);
}

void AddHstoreConversions(ExtensionBuilder& out) {
  using namespace type_oid;
  out.AddFunction("hstore", {kText, kText}, kHstore, HstoreOfTexts).strict = false;
  out.AddFunction("tconvert", {kText, kText}, kHstore, HstoreOfTexts).strict = false;
  out.AddFunction("hstore", {kTextArray, kTextArray}, kHstore, HstoreOfArrays).strict = false;
  out.AddFunction("hstore", {kRecord}, kHstore, HstoreOfRecord).strict = false;
  out.AddOperators({"#="}, "populate_record", {kAnyelement, kHstore}, kAnyelement,
                   HstorePopulateRecord)
      .strict = false;
  const auto add_cast = [&out](std::string_view name, Oid from, Oid to,
                               ExtensionBuilder::Call call) {
    out.AddCast(from, to, 'e', out.AddFunction(name, {from}, to, call).oid);
  };
  add_cast("hstore", kTextArray, kHstore, HstoreOfArray);
  add_cast("hstore_to_json", kHstore, kJson, HstoreAsJson<kJson, false>);
  add_cast("hstore_to_jsonb", kHstore, kJsonb, HstoreAsJson<kJsonb, false>);
  out.AddFunction("hstore_to_json_loose", {kHstore}, kJson, HstoreAsJson<kJson, true>);
  out.AddFunction("hstore_to_jsonb_loose", {kHstore}, kJsonb, HstoreAsJson<kJsonb, true>);
  out.AddOperators({"%%"}, "hstore_to_array", {kHstore}, kTextArray, HstoreToArray<true, true>);
  out.AddOperators({"%#"}, "hstore_to_matrix", {kHstore}, kTextArray, HstoreToMatrix);
  out.AddFunction("akeys", {kHstore}, kTextArray, HstoreToArray<true, false>);
  out.AddFunction("avals", {kHstore}, kTextArray, HstoreToArray<false, true>);
  out.AddFunction("skeys", {kHstore}, kText, HstoreToArray<true, false>).set = true;
  out.AddFunction("svals", {kHstore}, kText, HstoreToArray<false, true>).set = true;
  ExtensionFunction& each = out.AddFunction("each", {kHstore}, kRecord, HstoreEach);
  each.set = true;
  each.names = {"hs"};
  each.outputs = FieldsOfHstorePair();
}

}  // namespace

ExtensionDefinition HstoreExtension() {
  ExtensionBuilder out(kHstoreOids, {.name = "hstore",
                                     .version = "1.8",
                                     .comment = "data type for storing sets of (key, value) pairs",
                                     .older_versions = {"1.4", "1.5", "1.6", "1.7"},
                                     .objects = OperatorClassesOfExtension(kHstoreOids)});
  out.AddType({.oid = type_oid::kHstore, .name = "hstore", .category = 'U'}, "_hstore", "hstore[]");
  AddHstoreLookups(out);
  AddHstoreConversions(out);
  out.AddIoFunctions<type_oid::kHstore>({"hstore_in", "hstore_out", "hstore_recv", "hstore_send"});
  return std::move(out).Finish();
}

}  // namespace coterie::sql
