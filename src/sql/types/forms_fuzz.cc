#include <cstdint>
#include <cstdlib>

#include "base/testing/fuzzer.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/jsonpath/evaluator.h"
#include "sql/types/type_methods.h"

namespace {

using namespace coterie::sql;

void Require(bool holds) {
  if (!holds) std::abort();
}

const Type& FuzzedType(std::size_t number) {
  static const std::vector<Type> all = [] {
    std::vector<Type> types(AllTypes().begin(), AllTypes().end());
    for (const ExtensionDefinition& extension : AvailableExtensions())
      types.insert(types.end(), extension.types.begin(), extension.types.end());
    return types;
  }();
  return all[number % all.size()];
}

void EvaluateFuzzedPath(std::string_view path) {
  constexpr std::string_view kDocument =
      R"({"a": [1, -2.5, "2020-01-02", {"b": null}], "b": true})";
  if (IsCostlyJsonpath(path, kDocument.size())) return;
  const CallContext context;
  JsonpathEvaluator evaluator(path, kDocument, kDocument, true, true, context);
  JsonpathItems items;
  evaluator.Query(items);
}

}  // namespace

// Arbitrary bytes as a text, a binary form, a key and a stored value of any type: refused, or a
// value that has all of these forms and comes back from them.
COT_FUZZER(sql_types_forms_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  if (size < 2) return 0;
  const Type& type = FuzzedType(bytes[0]);
  const std::string_view rest(reinterpret_cast<const char*>(bytes) + 2, size - 2);
  std::string_view stored = rest;
  const auto read = [&]() -> SqlResult<Datum> {
    switch (bytes[1] % 4) {
      case 0:
        return FromText(type.oid, -1, rest, {});
      case 1:
        return FromBinary(type.oid, -1, rest);
      case 2:
        return TakeValue(type.oid, stored);
      default:
        return IsOrdered(type.oid) ? TakeKey(type.oid, bytes[1] > 127, stored) : SqlResult<Datum>();
    }
  }();
  if (!read || read->is_null()) return 0;
  if (type.oid == type_oid::kJsonpath) EvaluateFuzzedPath(read->text());
  // Only the types with methods check their stored bytes.
  if (bytes[1] % 4 == 2 && MethodsOf(type.oid) != nullptr) ToText(type.oid, *read, {});
  if (bytes[1] % 4 == 2) return 0;
  std::string value;
  AppendValue(type.oid, *read, value);
  std::string_view all = value;
  const auto again = TakeValue(type.oid, all);
  Require(again.has_value() && all.empty());
  const std::string text = ToText(type.oid, *read, {});
  Require(ToText(type.oid, *again, {}) == text);
  if (!IsOrdered(type.oid)) return 0;
  std::string key;
  AppendKey(type.oid, *read, false, key);
  all = key;
  const auto of_key = TakeKey(type.oid, false, all);
  Require(of_key.has_value() && all.empty());
  Require(Compare(type.oid, *of_key, *read) == 0);
  return 0;
}
