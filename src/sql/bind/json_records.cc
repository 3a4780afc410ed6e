#include "sql/bind/json_records.h"

#include <utility>

#include "sql/types/arrays.h"
#include "sql/types/json_records.h"
#include "sql/types/value_parts.h"

namespace coterie::sql {

namespace {

/// The arguments are the base record, the JSON, a record of NULLs, and its fields' modifiers.
RowShapePtr DeclaredShapeOf(Arguments a, const CallContext& context) {
  if (!a[0].is_null()) return ShapeOfValue(a[0].array(), context.style);
  std::vector<Field> fields = ShapeOfValue(a[2].array(), context.style)->fields();
  for (std::size_t i = 0; i < fields.size(); ++i)
    fields[i].modifier = static_cast<std::int32_t>(a[3].array().elements[i].integer());
  return std::make_shared<const RowShape>(std::move(fields));
}

SqlResult<Datum> CallShapedRecord(Arguments a, Types /*types*/, const CallContext& context) {
  if (a[1].is_null()) return a[0];
  return PopulateRecord(*DeclaredShapeOf(a, context), a[0], a[1].text(), context);
}

SqlResult<Datum> CallShapedRecords(Arguments a, Types types, const CallContext& context) {
  if (a[1].is_null()) return ArrayOf(type_oid::kRecord, {});
  return PopulateRecords(types[1] == type_oid::kJsonb ? "jsonb_to_recordset" : "json_to_recordset",
                         *DeclaredShapeOf(a, context), a[0], a[1].text(), context);
}

constexpr Function kShapedRecord = InternalFunction("json_to_record", 's', false, CallShapedRecord);
constexpr Function kShapedRecords =
    InternalFunction("json_to_recordset", 's', false, CallShapedRecords, true);

}  // namespace

bool IsJsonRecordCall(const Expr& expression) {
  if (expression.kind != Expr::Kind::kCall) return false;
  const std::string_view name = expression.call.function->name;
  return name.starts_with("json") &&
         (name.contains("_populate_record") || name.contains("_to_record"));
}

SqlResult<ExprPtr> WithRecordShape(ExprPtr call, const RowShapePtr& shape) {
  if (!IsJsonRecordCall(*call) || call->type != type_oid::kRecord) return call;
  Row modifiers;
  for (const Field& field : shape->fields()) modifiers.push_back(Integer(field.modifier));
  const bool has_base = call->call.function->name.contains("populate");
  auto out = std::make_shared<Expr>(*call);
  out->arguments = {has_base ? call->arguments[0] : Expr::Constant(type_oid::kRecord, Datum()),
                    call->arguments[has_base ? 1 : 0],
                    Expr::Constant(type_oid::kRecord, shape->Record(Row(modifiers.size()))),
                    Expr::Constant(type_oid::kInt4Array, ArrayOf(type_oid::kInt4, modifiers))};
  out->call = {.function = call->call.function->set ? &kShapedRecords : &kShapedRecord,
               .arguments = {},
               .result = type_oid::kRecord};
  for (const ExprPtr& argument : out->arguments) out->call.arguments.push_back(argument->type);
  return out;
}

}  // namespace coterie::sql
