#include <algorithm>
#include <cmath>

#include "sql/types/accumulators.h"
#include "sql/types/arrays.h"
#include "sql/types/json.h"
#include "sql/types/json_value.h"
#include "sql/types/jsonb_writer.h"
#include "sql/types/names.h"
#include "sql/types/times.h"
#include "sql/types/type_methods.h"
#include "sql/types/value_size.h"

// Values as JSON. Jsonb is made of the same text, and then put into its own form.

namespace coterie::sql {
namespace {

/// Times as ISO 8601 has them, whatever DateStyle says.
std::string IsoText(Oid type, const Datum& value, const CallContext& context) {
  TextStyle style = context.style;
  style.date_style = "ISO, YMD";
  std::string text = ToText(type, value, style);
  if (type == type_oid::kDate) return text;
  if (const std::size_t blank = text.find(' ');
      blank != std::string::npos && !text.starts_with('-')) {
    text[blank] = 'T';
  }
  if (type == type_oid::kTimestamptz && text.size() > 3) {
    const std::size_t sign = text.find_first_of("+-", text.size() - 3);
    if (sign == text.size() - 3) text += ":00";
  }
  return text;
}

void Append(Oid type, const Datum& value, const CallContext& context, std::string& out);

void AppendDimension(const Array& array, std::size_t depth, std::size_t& next,
                     const CallContext& context, std::string& out, std::string_view comma = ",") {
  out += '[';
  for (std::int32_t i = 0; i < array.dimensions[depth].length; ++i) {
    if (i > 0) out += comma;
    if (depth + 1 < array.dimensions.size()) {
      AppendDimension(array, depth + 1, next, context, out);
    } else {
      Append(array.element, array.elements[next++], context, out);
    }
  }
  out += ']';
}

void AppendRecord(Oid type, const Array& record, const CallContext& context, std::string& out,
                  std::string_view comma = ",") {
  const auto names = FieldNamesOf(type, record, context.style);
  out += '{';
  for (std::size_t i = 0; i < record.elements.size(); ++i) {
    if (i > 0) out += comma;
    AppendJsonString(names != nullptr ? (*names)[i] : fmt::format("f{}", i + 1), out);
    out += ':';
    Append(record.fields[i], record.elements[i], context, out);
  }
  out += '}';
}

void Append(Oid type, const Datum& value, const CallContext& context, std::string& out) {
  if (value.is_null()) {
    out += "null";
    return;
  }
  if (IsComposite(type)) return AppendRecord(type, value.array(), context, out);
  type = RepresentationOf(type);
  switch (type) {
    case type_oid::kBool:
      out += value.boolean() ? "true" : "false";
      return;
    case type_oid::kJson:
    case type_oid::kJsonb:
      out += value.text();
      return;
    case type_oid::kDate:
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      AppendJsonString(IsoText(type, value, context), out);
      return;
    case type_oid::kInt2:
    case type_oid::kInt4:
    case type_oid::kInt8:
    case type_oid::kFloat4:
    case type_oid::kFloat8:
    case type_oid::kNumeric: {
      const std::string text = ToText(type, value, context.style);
      const bool number = text.find_first_of("NI") == std::string::npos;
      if (number) {
        out += text;
      } else {
        AppendJsonString(text, out);
      }
      return;
    }
    default:
      break;
  }
  if (const TypeMethods* const methods = MethodsOf(type); methods && methods->to_json) {
    out += methods->to_json(type, value.text());
    return;
  }
  if (!value.is_array() || CategoryOf(type) != 'A') {
    AppendJsonString(ToText(type, value, context.style), out);
    return;
  }
  std::size_t next = 0;
  if (value.array().dimensions.empty()) {
    out += "[]";
  } else {
    AppendDimension(value.array(), 0, next, context, out);
  }
}

SqlResult<Datum> AsJsonb(const std::string& json) {
  return Then(CanonicalJsonb(json), [](std::string jsonb) { return Datum(std::move(jsonb)); });
}

SqlStatus AppendKey(Oid type, const Datum& value, const CallContext& context, std::string& out) {
  if (value.is_null()) {
    return Refuse(state::kBadParameter, "field name must not be null");
  }
  type = RepresentationOf(type);
  if (value.is_array() || type == type_oid::kJson || type == type_oid::kJsonb) {
    return Refuse(state::kBadParameter, "key value must be scalar, not array, composite, or json");
  }
  AppendJsonString(type == type_oid::kBool ? value.boolean() ? "true" : "false"
                                           : ToText(type, value, context.style),
                   out);
  return {};
}

SqlResult<std::string> BuildObject(Arguments a, Types types, const CallContext& context) {
  if (a.size() % 2 != 0) {
    auto error = Refuse(state::kBadParameter, "argument list must have even number of elements");
    error.error().hint =
        "The arguments of json_build_object() must consist of alternating keys and values.";
    return error;
  }
  std::string out = "{";
  for (std::size_t i = 0; i < a.size(); i += 2) {
    if (i > 0) out += ", ";
    if (a[i].is_null()) {
      auto error = Refuse(state::kBadParameter, fmt::format("argument {} cannot be null", i + 1));
      error.error().hint = "Object keys should be text.";
      return error;
    }
    if (auto key = AppendKey(types[i], a[i], context, out); !key) {
      return std::unexpected(std::move(key.error()));
    }
    out += " : ";
    Append(types[i + 1], a[i + 1], context, out);
    if (auto checked = CheckSize(out.size(), context); !checked)
      return std::unexpected(checked.error());
  }
  return out + '}';
}

SqlResult<std::string> BuildArray(Arguments a, Types types, const CallContext& context) {
  std::string out = "[";
  for (std::size_t i = 0; i < a.size(); ++i) {
    if (i > 0) out += ", ";
    Append(types[i], a[i], context, out);
    if (auto checked = CheckSize(out.size(), context); !checked)
      return std::unexpected(checked.error());
  }
  return out + ']';
}

/// json_object('{a,1,b,2}'), or of keys and values apart.
SqlResult<std::string> ObjectOfTexts(Arguments a) {
  const auto& keys = a[0].array().elements;
  const bool apart = a.size() > 1;
  const auto& dimensions = a[0].array().dimensions;
  if (dimensions.size() > (apart ? 1u : 2u) ||
      (apart && a[1].array().dimensions.size() != dimensions.size())) {
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  }
  if (dimensions.size() == 2 && dimensions[1].length != 2) {
    return Refuse(state::kSubscript, "array must have two columns");
  }
  if (!apart && keys.size() % 2 != 0) {
    return Refuse(state::kSubscript, "array must have even number of elements");
  }
  if (apart && keys.size() != a[1].array().elements.size()) {
    return Refuse(state::kSubscript, "mismatched array dimensions");
  }
  std::string out = "{";
  for (std::size_t i = 0; i < keys.size(); i += apart ? 1 : 2) {
    if (i > 0) out += ", ";
    if (keys[i].is_null()) {
      return Refuse(state::kNullNotAllowed, "null value not allowed for object key");
    }
    AppendJsonString(keys[i].text(), out);
    out += " : ";
    const Datum& value = apart ? a[1].array().elements[i] : keys[i + 1];
    if (value.is_null()) {
      out += "null";
    } else {
      AppendJsonString(value.text(), out);
    }
  }
  return out + '}';
}

/// json_agg, json_object_agg and the same for jsonb: NULLs count.
class JsonAggregate final : public Accumulator {
 public:
  JsonAggregate(Types types, bool jsonb, const CallContext& context)
      : types_(types.begin(), types.end()), jsonb_(jsonb), context_(context) {}

  SqlStatus Add(Arguments a) override {
    if (!text_.empty()) text_ += types_.size() == 2 || !a[0].is_array() || jsonb_ ? ", " : ", \n ";
    if (types_.size() == 2) {
      if (auto key = AppendKey(types_[0], a[0], context_, text_); !key) return key;
      text_ += " : ";
    }
    any_ = true;
    Append(types_.back(), a.back(), context_, text_);
    return CheckSize(text_.size(), context_);
  }
  SqlStatus Join(const Accumulator& later) override {
    const auto& other = static_cast<const JsonAggregate&>(later);
    if (!other.any_) return {};
    if (any_) text_ += ", ";
    any_ = true;
    text_ += other.text_;
    return CheckSize(text_.size(), context_);
  }
  SqlResult<Datum> Finish() const override {
    if (!any_) return Datum();
    std::string text = types_.size() == 2 ? "{ " + text_ + " }" : "[" + text_ + "]";
    return jsonb_ ? AsJsonb(text) : Datum(std::move(text));
  }
  std::size_t bytes() const override { return 64 + text_.capacity(); }

 private:
  const std::vector<Oid> types_;
  const bool jsonb_;
  const CallContext& context_;
  std::string text_;
  bool any_ = false;
};

Datum OfText(std::string text) { return Datum(std::move(text)); }

}  // namespace

void AppendJsonValue(Oid type, const Datum& value, const TextStyle& style, std::string& out) {
  Append(type, value, {.style = style}, out);
}

namespace functions {

COT_SQL(ToJson, "to_json array_to_json row_to_json") {
  std::string out;
  Append(types[0], a[0], context, out);
  return CheckedResult(std::move(out), context);
}
COT_SQL(ToPrettyJson, "array_to_json_pretty row_to_json_pretty") {
  const std::string_view comma = a[1].boolean() ? ",\n " : ",";
  std::string out;
  std::size_t next = 0;
  if (IsComposite(types[0])) {
    AppendRecord(types[0], a[0].array(), context, out, comma);
  } else if (a[0].array().dimensions.empty()) {
    out = "[]";
  } else {
    AppendDimension(a[0].array(), 0, next, context, out, comma);
  }
  return CheckedResult(std::move(out), context);
}
COT_SQL(ToJsonb, "to_jsonb") {
  std::string out;
  Append(types[0], a[0], context, out);
  return AsJsonb(out);
}
COT_SQL(BuildJsonObject, "json_build_object json_build_object_noargs") {
  return Then(BuildObject(a, types, context), OfText);
}
COT_SQL(BuildJsonbObject, "jsonb_build_object jsonb_build_object_noargs") {
  return Then(BuildObject(a, types, context), AsJsonb);
}
COT_SQL(BuildJsonArray, "json_build_array json_build_array_noargs") {
  return Then(BuildArray(a, types, context), OfText);
}
COT_SQL(BuildJsonbArray, "jsonb_build_array jsonb_build_array_noargs") {
  return Then(BuildArray(a, types, context), AsJsonb);
}
COT_SQL(JsonObjectOfTexts, "json_object json_object_two_arg") {
  return Then(ObjectOfTexts(a), OfText);
}
COT_SQL(JsonbObjectOfTexts, "jsonb_object jsonb_object_two_arg") {
  return Then(ObjectOfTexts(a), AsJsonb);
}

COT_SQL_AGGREGATE(BeginJson, "json_agg(anyelement) json_object_agg(any,any)") {
  return std::make_unique<JsonAggregate>(types, false, context);
}
COT_SQL_AGGREGATE(BeginJsonb, "jsonb_agg(anyelement) jsonb_object_agg(any,any)") {
  return std::make_unique<JsonAggregate>(types, true, context);
}

}  // namespace functions
}  // namespace coterie::sql
