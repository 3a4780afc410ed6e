#include <charconv>

#include "sql/types/arrays.h"
#include "sql/types/json_walk.h"
#include "sql/types/numeric.h"
#include "sql/types/reals.h"
#include "sql/types/text_cursor.h"
#include "sql/types/value_size.h"

// What is in a json or a jsonb: both are texts that are known to be valid.

namespace coterie::sql::functions {
namespace {

using Found = std::optional<std::string_view>;

Datum Whole(Found found) { return found ? Datum::Text(*found) : Datum(); }
SqlResult<Datum> AsText(Found found) { return found ? TextOfJson(*found) : Datum(); }

Found FollowPath(std::string_view value, const Array& path) {
  Found at = Trimmed(value);
  for (const Datum& step : path.elements) {
    if (step.is_null()) return std::nullopt;
    const std::string& name = step.text();
    if (KindOfJson(*at) == '{') {
      at = FieldOfJson(*at, name);
    } else {
      std::int32_t index = 0;
      const auto read = std::from_chars(name.data(), name.data() + name.size(), index);
      if (read.ec != std::errc{} || read.ptr != name.data() + name.size()) return std::nullopt;
      at = ElementOfJson(*at, index);
    }
    if (!at) return at;
  }
  return at;
}

std::string_view NameOf(std::string_view value) {
  switch (KindOfJson(value)) {
    case '{':
      return "object";
    case '[':
      return "array";
    case '"':
      return "string";
    case '-':
      return "number";
    case 'n':
      return "null";
    default:
      return "boolean";
  }
}

std::unexpected<SqlError> Wrong(std::string_view why) {
  return Refuse(state::kBadParameter, std::string(why));
}

/// Rows of an object's keys and values.
SqlResult<Datum> Each(Arguments a, Oid type, std::string_view function,
                      const CallContext& context) {
  if (KindOfJson(a[0].text()) != '{') {
    return Wrong(fmt::format("cannot call {} on a non-object", function));
  }
  BoundedElements rows(context);
  for (JsonWalk walk(a[0].text()); walk.Next();) {
    auto key = TextOfJson(walk.key());
    if (!key) return key;
    auto value = type == type_oid::kText ? TextOfJson(walk.value()) : Datum::Text(walk.value());
    if (!value) return value;
    Array row{.elements = {std::move(*key), std::move(*value)}, .fields = {type_oid::kText, type}};
    if (!rows.Add(Datum(std::move(row)))) break;
  }
  return rows.Finish(type_oid::kRecord);
}

SqlResult<Datum> Elements(Arguments a, Oid type, std::string_view function,
                          const CallContext& context) {
  const char kind = KindOfJson(a[0].text());
  if (kind != '[') {
    return Wrong(kind == '{' ? fmt::format("cannot call {} on a non-array", function)
                             : fmt::format("cannot call {} on a scalar", function));
  }
  BoundedElements rows(context);
  for (JsonWalk walk(a[0].text()); walk.Next();) {
    auto value = type == type_oid::kText ? TextOfJson(walk.value()) : Datum::Text(walk.value());
    if (!value) return value;
    if (!rows.Add(std::move(*value))) break;
  }
  return rows.Finish(type);
}

/// A jsonb scalar as a number. Error: 22023.
SqlResult<Numeric> NumberIn(const Datum& jsonb, std::string_view type) {
  const std::string& text = jsonb.text();
  if (KindOfJson(text) == '-') return NumericFromText(text);
  return Wrong(fmt::format("cannot cast jsonb {} to type {}", NameOf(text), type));
}

}  // namespace

COT_SQL(JsonField, "json_object_field jsonb_object_field") {
  return Whole(FieldOfJson(a[0].text(), a[1].text()));
}
COT_SQL(JsonFieldText, "json_object_field_text jsonb_object_field_text") {
  return AsText(FieldOfJson(a[0].text(), a[1].text()));
}
namespace {
/// A jsonb scalar is the only element of itself.
Found ElementAt(Arguments a, Types types) {
  const char kind = KindOfJson(a[0].text());
  const bool scalar = kind != '{' && kind != '[';
  if (types[0] == type_oid::kJsonb && scalar && (a[1].integer() == 0 || a[1].integer() == -1)) {
    return a[0].text();
  }
  return ElementOfJson(a[0].text(), a[1].integer());
}
}  // namespace
COT_SQL(JsonElement, "json_array_element jsonb_array_element") {
  return Whole(ElementAt(a, types));
}
COT_SQL(JsonElementText, "json_array_element_text jsonb_array_element_text") {
  return AsText(ElementAt(a, types));
}
COT_SQL(JsonPath, "json_extract_path jsonb_extract_path") {
  return Whole(FollowPath(a[0].text(), a[1].array()));
}
COT_SQL(JsonPathText, "json_extract_path_text jsonb_extract_path_text") {
  return AsText(FollowPath(a[0].text(), a[1].array()));
}

COT_SQL(JsonType, "json_typeof jsonb_typeof") { return Datum::Text(NameOf(a[0].text())); }
COT_SQL(JsonLength, "json_array_length jsonb_array_length") {
  const char kind = KindOfJson(a[0].text());
  if (kind != '[') {
    return Wrong(kind == '{' ? "cannot get array length of a non-array"
                             : "cannot get array length of a scalar");
  }
  std::int64_t count = 0;
  for (JsonWalk walk(a[0].text()); walk.Next();) ++count;
  return Integer(count);
}
COT_SQL(JsonKeys, "json_object_keys jsonb_object_keys") {
  const char kind = KindOfJson(a[0].text());
  if (kind != '{') {
    const std::string_view name = types[0] == type_oid::kJson ? "json" : "jsonb";
    return Wrong(fmt::format("cannot call {}_object_keys on {}", name,
                             kind == '[' ? "an array" : "a scalar"));
  }
  std::vector<Datum> keys;
  for (JsonWalk walk(a[0].text()); walk.Next();) {
    auto key = TextOfJson(walk.key());
    if (!key) return key;
    keys.push_back(std::move(*key));
  }
  return ArrayOf(type_oid::kText, std::move(keys));
}
COT_SQL(JsonEach, "json_each") { return Each(a, type_oid::kJson, "json_each", context); }
COT_SQL(JsonEachText, "json_each_text") {
  return Each(a, type_oid::kText, "json_each_text", context);
}
COT_SQL(JsonbEach, "jsonb_each") { return Each(a, type_oid::kJsonb, "jsonb_each", context); }
COT_SQL(JsonbEachText, "jsonb_each_text") {
  return Each(a, type_oid::kText, "jsonb_each_text", context);
}
COT_SQL(JsonElements, "json_array_elements") {
  return Elements(a, type_oid::kJson, "json_array_elements", context);
}
COT_SQL(JsonElementsText, "json_array_elements_text") {
  return Elements(a, type_oid::kText, "json_array_elements_text", context);
}
COT_SQL(JsonbElements, "jsonb_array_elements") {
  return Elements(a, type_oid::kJsonb, "jsonb_array_elements", context);
}
COT_SQL(JsonbElementsText, "jsonb_array_elements_text") {
  return Elements(a, type_oid::kText, "jsonb_array_elements_text", context);
}

namespace {
/// The next string, number, word, bracket or colon of a valid JSON text; empty at its end.
std::string_view TakeJsonToken(TextCursor& in) {
  in.TakeWhile([](char c) { return ascii::IsSpace(c) || c == ','; });
  if (in.IsAtOneOf("[]{}:")) return in.TakeBytes(1);
  if (in.Peek() != '"') {
    return in.TakeWhile(
        [](char c) { return !ascii::IsSpace(c) && c != ',' && c != ']' && c != '}'; });
  }
  std::size_t end = 1;
  while (in.Peek(end) != '"') end += in.Peek(end) == '\\' ? 2 : 1;
  return in.TakeBytes(end + 1);
}
}  // namespace
// Token by token, since json that functions build may be nested to any depth.
COT_SQL(StripNullsFromJson, "json_strip_nulls") {
  std::string out;
  TextCursor in(a[0].text());
  for (std::string_view token = TakeJsonToken(in); !token.empty(); token = TakeJsonToken(in)) {
    if (TextCursor ahead = in; TakeJsonToken(ahead) == ":" && TakeJsonToken(ahead) == "null") {
      in = ahead;
      continue;
    }
    const bool follows = !out.empty() && !std::string_view("[{:").contains(out.back());
    if (follows && !std::string_view("]}:").contains(token[0])) out += ',';
    out += token;
  }
  return Datum(std::move(out));
}

COT_SQL(JsonbToBoolean, "jsonb_bool") {
  const char kind = KindOfJson(a[0].text());
  if (kind == 't' || kind == 'f') return Datum(kind == 't');
  return Wrong(fmt::format("cannot cast jsonb {} to type boolean", NameOf(a[0].text())));
}
COT_SQL(JsonbToNumeric, "jsonb_numeric") { return Then(NumberIn(a[0], "numeric"), ToDatum); }
COT_SQL(JsonbToInt2, "jsonb_int2") {
  return Then(NumberIn(a[0], "smallint"), NumericToInteger<std::int16_t>);
}
COT_SQL(JsonbToInt4, "jsonb_int4") {
  return Then(NumberIn(a[0], "integer"), NumericToInteger<std::int32_t>);
}
COT_SQL(JsonbToInt8, "jsonb_int8") {
  return Then(NumberIn(a[0], "bigint"), NumericToInteger<std::int64_t>);
}
namespace {
SqlResult<Datum> ToReal(SqlResult<Numeric> number, bool single) {
  return Then(
      Then(std::move(number),
           [&](const Numeric& value) { return RealFromText(NumericToText(value), single); }),
      [](double real) { return Datum(real); });
}
}  // namespace
COT_SQL(JsonbToFloat4, "jsonb_float4") { return ToReal(NumberIn(a[0], "real"), true); }
COT_SQL(JsonbToFloat8, "jsonb_float8") { return ToReal(NumberIn(a[0], "double precision"), false); }

}  // namespace coterie::sql::functions
