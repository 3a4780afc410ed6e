// The keys of scalars and of arrays. Both are the values in the encoding of B-trees.
#include <algorithm>
#include <utility>

#include "sql/types/inverted/key_scheme.h"

namespace coterie::sql {

namespace {

SqlStatus AddScalarKey(const Datum& value, Oid type, std::vector<std::string>& keys) {
  AppendKey(type, value, /*descending=*/false, keys.emplace_back());
  return {};
}

/// An empty array has the empty key, which no element has.
SqlStatus AddElementKeys(const Datum& value, Oid /*type*/, std::vector<std::string>& keys) {
  const Array& array = value.array();
  if (array.elements.empty()) keys.emplace_back();
  for (const Datum& element : array.elements)
    AppendKey(array.element, element, /*descending=*/false, keys.emplace_back());
  return {};
}

/// NULL elements match nothing in @>, <@ and &&.
std::vector<std::string> KeysOfKnownElements(const Array& array) {
  std::vector<std::string> keys;
  for (const Datum& element : array.elements) {
    if (!element.is_null())
      AppendKey(array.element, element, /*descending=*/false, keys.emplace_back());
  }
  return keys;
}

KeyQuery HasAllElements(const KeyOperand& operand) {
  const Array& array = operand.value.array();
  if (std::ranges::any_of(array.elements, &Datum::is_null)) return KeyQuery::None();
  return KeyQuery::AllKeys(KeysOfKnownElements(array)).Exact();
}

KeyQuery HasAnyElement(const KeyOperand& operand) {
  return KeyQuery::AnyKey(KeysOfKnownElements(operand.value.array())).Exact();
}

KeyQuery HasOnlyElements(const KeyOperand& operand) {
  std::vector<std::string> keys = KeysOfKnownElements(operand.value.array());
  keys.emplace_back();
  return KeyQuery::AnyKey(std::move(keys));
}

KeyQuery HasSameElements(const KeyOperand& operand) {
  std::vector<std::string> keys;
  if (!AddElementKeys(operand.value, operand.type, keys)) return KeyQuery::All();
  return KeyQuery::AllKeys(std::move(keys));
}

constexpr IndexedOperator kIndexedArrayOperators[] = {
    {"arraycontains", 0, HasAllElements},
    {"arraycontains", 1, HasOnlyElements},
    {"arraycontained", 0, HasOnlyElements},
    {"arraycontained", 1, HasAllElements},
    {"arrayoverlap", 0, HasAnyElement},
    {"arrayoverlap", 1, HasAnyElement},
    {"=", 0, HasSameElements},
    {"=", 1, HasSameElements},
};

}  // namespace

const KeyScheme kScalarKeys = {.add_keys = AddScalarKey, .operators = {}};
const KeyScheme kArrayKeys = {.add_keys = AddElementKeys, .operators = kIndexedArrayOperators};

}  // namespace coterie::sql
