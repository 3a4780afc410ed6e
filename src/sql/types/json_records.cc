// Records from JSON: json_populate_record and its relatives [PG15 §9.16.1].
#include "sql/types/json_records.h"

#include <map>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/json_walk.h"
#include "sql/types/names.h"
#include "sql/types/reals.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace {

class JsonPopulator {
 public:
  explicit JsonPopulator(const TextStyle& style) : style_(style) {}

  SqlResult<Datum> ReadRecord(const RowShape& shape, const Datum& base, std::string_view json,
                              int depth) const {
    if (depth > kTypeDepthMax) return Refuse(state::kTooDeep, "the type is nested too deep");
    if (const char kind = KindOfJson(json); kind != '{') {
      return Refuse(state::kBadParameter, fmt::format("cannot call populate_composite on {}",
                                                      kind == '[' ? "an array" : "a scalar"));
    }
    const std::vector<Field>& fields = shape.fields();
    // Only the fields' members are kept, since the object may have millions.
    std::map<std::string_view, std::string_view> members;
    for (const Field& field : fields) members[field.name];
    for (JsonWalk walk(json); walk.Next();) {
      COT_ASSIGN(const std::string key, ReadJsonString(walk.key()));
      if (const auto member = members.find(key); member != members.end())
        member->second = walk.value();
    }
    const bool has_base = !base.is_null() && base.array().elements.size() == fields.size();
    Row values = has_base ? base.array().elements : Row(fields.size());
    for (std::size_t i = 0; i < fields.size(); ++i) {
      const std::string_view member = members[fields[i].name];
      if (member.empty()) continue;
      const TypeRef type{.type = fields[i].type, .modifier = fields[i].modifier};
      COT_ASSIGN(values[i], ReadValue(type, values[i], member, depth + 1));
    }
    return shape.Record(std::move(values));
  }

 private:
  SqlResult<Datum> ReadValue(TypeRef type, const Datum& base, std::string_view json,
                             int depth) const {
    const char kind = KindOfJson(json);
    if (kind == 'n') return Datum();
    type = BaseType(type.type, type.modifier, style_.names);
    if (type.type == type_oid::kJson || type.type == type_oid::kJsonb)
      return FromText(type.type, -1, json, style_);
    if (kind == '"') {
      COT_ASSIGN(const std::string text, ReadJsonString(json));
      return FromText(type.type, type.modifier, text, style_);
    }
    if (CategoryOf(type.type) == 'A') return ReadArray(type, json, depth);
    if (!IsComposite(type.type)) return FromText(type.type, type.modifier, json, style_);
    if (type.type == type_oid::kRecord && !base.is_null())
      return ReadRecord(*ShapeOfValue(base.array(), style_), base, json, depth);
    COT_ASSIGN(const RowShapePtr shape, RequireShape(type.type, style_));
    return ReadRecord(*shape, base, json, depth);
  }

  /// The first item of each level decides the dimensions.
  SqlResult<Datum> ReadArray(TypeRef type, std::string_view json, int depth) const {
    if (KindOfJson(json) != '[') return Refuse(state::kBadText, "expected JSON array");
    Array array{.element = ElementOf(type.type)};
    for (std::string_view first = json; !first.empty() && KindOfJson(first) == '[';) {
      if (array.dimensions.size() == kDimensionsMax)
        return Refuse(state::kTooLarge, "number of array dimensions exceeds the maximum allowed");
      Array::Dimension& dimension = array.dimensions.emplace_back(0);
      for (JsonWalk walk(std::exchange(first, {})); walk.Next(); ++dimension.length) {
        if (dimension.length == 0) first = walk.value();
      }
    }
    COT_TRY(ReadDimension(0, type.modifier, json, depth, &array));
    if (array.elements.empty()) array.dimensions.clear();
    return Datum(std::move(array));
  }

  SqlStatus ReadDimension(std::size_t level, std::int32_t modifier, std::string_view json,
                          int depth, Array* array) const {
    if (KindOfJson(json) != '[') return Refuse(state::kBadText, "expected JSON array");
    std::int32_t count = 0;
    for (JsonWalk walk(json); walk.Next(); ++count) {
      if (level + 1 < array->dimensions.size()) {
        COT_TRY(ReadDimension(level + 1, modifier, walk.value(), depth, array));
        continue;
      }
      COT_ASSIGN(Datum element, ReadValue({array->element, modifier}, {}, walk.value(), depth + 1));
      array->elements.push_back(std::move(element));
    }
    if (count == array->dimensions[level].length) return {};
    auto error = Refuse(state::kBadText, "malformed JSON array");
    error.error().detail = "Multidimensional arrays must have sub-arrays with matching dimensions.";
    return error;
  }

  const TextStyle& style_;
};

std::unexpected<SqlError> RefuseUnknownRowType(std::string_view function) {
  auto error = Refuse(state::kNotSupported,
                      fmt::format("could not determine row type for result of {}", function));
  error.error().hint =
      "Provide a non-null record argument, or call the function in the FROM clause using a column "
      "definition list.";
  return error;
}

SqlResult<RowShapePtr> ShapeToPopulate(std::string_view function, Oid type, const Datum& base,
                                       const TextStyle& style) {
  if (!IsComposite(type)) {
    return Refuse(state::kMismatch,
                  fmt::format("first argument of {} must be a row type", function));
  }
  if (type != type_oid::kRecord) return RequireShape(type, style);
  if (base.is_null()) return RefuseUnknownRowType(function);
  return ShapeOfValue(base.array(), style);
}

std::string_view JsonPrefixOf(Oid type) { return type == type_oid::kJsonb ? "jsonb" : "json"; }

}  // namespace

RowShapePtr ShapeOfValue(const Array& record, const TextStyle& style) {
  const auto names = FieldNamesOf(type_oid::kRecord, record, style);
  std::vector<Field> fields;
  fields.reserve(record.fields.size());
  for (std::size_t i = 0; i < record.fields.size(); ++i) {
    fields.push_back({.name = names != nullptr ? (*names)[i] : fmt::format("f{}", i + 1),
                      .type = record.fields[i]});
  }
  return std::make_shared<const RowShape>(std::move(fields), record.row_type);
}

SqlResult<Datum> PopulateRecord(const RowShape& shape, const Datum& base, std::string_view json,
                                const CallContext& context) {
  return JsonPopulator(context.style).ReadRecord(shape, base, Trimmed(json), 0);
}

SqlResult<Datum> PopulateRecords(std::string_view function, const RowShape& shape,
                                 const Datum& base, std::string_view json,
                                 const CallContext& context) {
  json = Trimmed(json);
  if (const char kind = KindOfJson(json); kind != '[') {
    return Refuse(state::kBadParameter, fmt::format("cannot call {} on {}", function,
                                                    kind == '{' ? "an object" : "a scalar"));
  }
  BoundedElements rows(context);
  for (JsonWalk walk(json); walk.Next();) {
    if (KindOfJson(walk.value()) != '{') {
      return Refuse(state::kBadParameter,
                    fmt::format("argument of {} must be an array of objects", function));
    }
    COT_ASSIGN(Datum row, PopulateRecord(shape, base, walk.value(), context));
    if (!rows.Add(std::move(row))) break;
  }
  return rows.Finish(shape.row_type() != 0 ? shape.row_type() : type_oid::kRecord);
}

namespace functions {

COT_SQL(PopulateJsonRecord, "json_populate_record jsonb_populate_record") {
  const std::string function = fmt::format("{}_populate_record", JsonPrefixOf(types[1]));
  COT_ASSIGN(const RowShapePtr shape, ShapeToPopulate(function, types[0], a[0], context.style));
  if (a[1].is_null()) return a[0];
  return PopulateRecord(*shape, a[0], a[1].text(), context);
}
COT_SQL(PopulateJsonRecords, "json_populate_recordset jsonb_populate_recordset") {
  const std::string function = fmt::format("{}_populate_recordset", JsonPrefixOf(types[1]));
  COT_ASSIGN(const RowShapePtr shape, ShapeToPopulate(function, types[0], a[0], context.style));
  if (a[1].is_null()) return ArrayOf(types[0], {});
  return PopulateRecords(function, *shape, a[0], a[1].text(), context);
}
// With a column definition list the binder calls another function (bind/json_records.h).
COT_SQL(JsonToRecord, "json_to_record jsonb_to_record") {
  return RefuseUnknownRowType(fmt::format("{}_to_record", JsonPrefixOf(types[0])));
}
COT_SQL(JsonToRecords, "json_to_recordset jsonb_to_recordset") {
  return RefuseUnknownRowType(fmt::format("{}_to_recordset", JsonPrefixOf(types[0])));
}

}  // namespace functions
}  // namespace coterie::sql
