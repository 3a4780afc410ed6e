#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/shown_text.h"
#include "sql/run/execution.h"
#include "sql/run/session_functions.h"
#include "sql/run/session_state.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using Arguments = std::span<const Datum>;

Oid OidOf(const Datum& value) { return static_cast<Oid>(value.integer()); }

SqlResult<Datum> FormatTypeOf(Arguments arguments, Execution& x) {
  if (arguments[0].is_null()) return Datum();
  const Oid type = OidOf(arguments[0]);
  const std::int32_t modifier =
      arguments[1].is_null() ? -1 : static_cast<std::int32_t>(arguments[1].integer());
  if (FindType(type) != nullptr) return Datum::Text(FormatType(type, modifier));
  const std::string own = x.call.style.names->NameOf(type_oid::kRegtype, type);
  return Datum::Text(own.empty() ? "???" : own);
}

SqlResult<Datum> IsTableVisible(Arguments arguments, Execution& x) {
  return Datum(
      static_cast<const CatalogNames*>(x.call.style.names)->IsVisible(OidOf(arguments[0])));
}
SqlResult<Datum> IsTypeVisible(Arguments arguments, Execution& x) {
  return Datum(
      static_cast<const CatalogNames*>(x.call.style.names)->IsTypeVisible(OidOf(arguments[0])));
}
SqlResult<Datum> Yes(Arguments, Execution&) { return Datum(true); }
/// What is not kept, or not known: there are no triggers, and nobody counts bytes by table.
SqlResult<Datum> Nothing(Arguments, Execution&) { return Datum(); }

SqlResult<Datum> ExpressionText(Arguments arguments, Execution&) { return arguments[0]; }

SqlResult<Datum> IndexText(Arguments arguments, Execution& x) {
  const Catalog& catalog = *x.session.catalog;
  const Catalog::Index found = catalog.FindIndex(OidOf(arguments[0]));
  if (found.index == nullptr) return Datum();
  const std::int64_t column = arguments.size() > 1 ? arguments[1].integer() : 0;
  const bool pretty = arguments.size() > 2 && arguments[2].boolean();
  const catalog::Index index = ShownIndex(*found.index, catalog, *x.context()->names);
  if (column == 0) return Datum::Text(DefinitionOf(catalog, *found.table, index, pretty));
  if (column < 0 || column > index.parts_size()) return Datum();
  catalog::IndexPart part = index.parts(static_cast<int>(column) - 1);
  part.set_descending(false);
  return Datum::Text(PartOf(*found.table, part));
}

SqlResult<Datum> ConstraintText(Arguments arguments, Execution& x) {
  const Catalog& catalog = *x.session.catalog;
  const Oid oid = OidOf(arguments[0]);
  for (const auto& [number, table] : catalog.tables()) {
    for (const catalog::Index& index : table->stored.indexes()) {
      if (index.constraint() && index.constraint_oid() == oid)
        return Datum::Text(ConstraintOf(*table, index));
    }
    for (const catalog::Check& check : table->stored.checks()) {
      if (check.oid() != oid) continue;
      catalog::Check shown = check;
      shown.set_expression(
          ShownText(check.expression(), check.bindings(), catalog, *x.context()->names));
      return Datum::Text(ConstraintOf(shown, arguments.size() > 1 && arguments[1].boolean()));
    }
    for (const catalog::ForeignKey& key : table->stored.foreign_keys()) {
      if (key.oid() == oid) return Datum::Text(ConstraintOf(catalog, *table, key));
    }
  }
  return Datum();
}

SqlResult<Datum> ViewText(Arguments arguments, Execution& x) {
  const TablePtr view = x.session.catalog->Find(OidOf(arguments[0]));
  if (view == nullptr || view->stored.query().empty()) return Datum();
  const std::string query = ShownText(view->stored.query(), view->stored.bindings(),
                                      *x.session.catalog, *x.context()->names);
  return Datum::Text(" " + query + ";");
}

FunctionPtr OwnFunction(const Datum& oid, const Execution& x) {
  const auto found = x.session.catalog->functions().find(OidOf(oid));
  return found == x.session.catalog->functions().end() ? nullptr : found->second;
}

/// "a integer, b text DEFAULT 'x'"; of functions that every database has: their types.
SqlResult<Datum> FunctionArguments(Arguments arguments, Execution& x) {
  const CatalogNames& names = *static_cast<const CatalogNames*>(x.call.style.names);
  std::string out;
  const auto add = [&out](const std::string& one) { out += (out.empty() ? "" : ", ") + one; };
  if (const FunctionPtr own = OwnFunction(arguments[0], x)) {
    for (const catalog::Argument& argument : own->arguments()) {
      const std::string name = argument.name().empty() ? "" : Quoted(argument.name()) + " ";
      const std::string& text = argument.default_text();
      add(name + names.TypeName(argument.type()) + (text.empty() ? "" : " DEFAULT " + text));
    }
    return Datum(std::move(out));
  }
  for (const Function& function : AllFunctions()) {
    if (function.oid != OidOf(arguments[0])) continue;
    for (const Oid type : function.arguments) add(FormatType(type, -1));
    return Datum(std::move(out));
  }
  return Datum();
}

SqlResult<Datum> FunctionResult(Arguments arguments, Execution& x) {
  const CatalogNames& names = *static_cast<const CatalogNames*>(x.call.style.names);
  if (const FunctionPtr own = OwnFunction(arguments[0], x)) {
    const std::string row = names.NameOf(type_oid::kRegtype, own->result());
    if (!own->columns().empty() && !row.empty()) return Datum((own->set() ? "SETOF " : "") + row);
    if (own->columns().empty())
      return Datum((own->set() ? "SETOF " : "") + names.TypeName(own->result()));
    std::string out;
    for (const catalog::Argument& column : own->columns())
      out +=
          (out.empty() ? "" : ", ") + Quoted(column.name()) + " " + names.TypeName(column.type());
    return Datum("TABLE(" + out + ")");
  }
  for (const Function& function : AllFunctions()) {
    if (function.oid == OidOf(arguments[0]))
      return Datum((function.set ? "SETOF " : "") + FormatType(function.result, -1));
  }
  return Datum();
}

SqlResult<Datum> UserName(Arguments arguments, Execution&) {
  const Oid role = OidOf(arguments[0]);
  return Datum::Text(role == kPostgresRole ? "postgres" : fmt::format("unknown (OID={})", role));
}

SqlResult<Datum> Comment(Arguments arguments, Execution& x) {
  const Oid object = OidOf(arguments[0]);
  const TablePtr table = x.session.catalog->Find(object);
  const EnumPtr type = x.session.catalog->FindEnum(object);
  const std::string comment = table != nullptr  ? table->stored.comment()
                              : type != nullptr ? type->comment()
                                                : std::string();
  return comment.empty() ? Datum() : Datum::Text(comment);
}

SqlResult<Datum> ColumnComment(Arguments arguments, Execution& x) {
  const TablePtr table = x.session.catalog->Find(OidOf(arguments[0]));
  const std::int64_t column = arguments[1].integer();
  if (table == nullptr || column < 1 || column > table->stored.columns_size()) return Datum();
  const std::string& comment = table->stored.columns(static_cast<int>(column) - 1).comment();
  return comment.empty() ? Datum() : Datum::Text(comment);
}

SqlResult<Datum> ToRegclass(Arguments arguments, Execution& x) {
  const auto found = x.call.style.names->Find(type_oid::kRegclass, arguments[0].text());
  return found ? Datum(std::int64_t{*found}) : Datum();
}

/// A type that there is none of is NULL, as a relation is.
SqlResult<Datum> ToRegtype(Arguments arguments, Execution& x) {
  const auto found = x.call.style.names->Find(type_oid::kRegtype, arguments[0].text());
  return found ? Datum(std::int64_t{*found}) : Datum();
}

SqlResult<Datum> SerialSequence(Arguments arguments, Execution& x) {
  const Catalog& catalog = *x.session.catalog;
  COT_ASSIGN(const Oid oid, x.call.style.names->Find(type_oid::kRegclass, arguments[0].text()));
  const TablePtr table = catalog.Find(oid);
  const int column = table == nullptr ? -1 : table->ColumnOf(arguments[1].text());
  if (column < 0)
    return Refuse("42703", fmt::format("column \"{}\" does not exist", arguments[1].text()));
  const std::vector<TablePtr> owned =
      SequencesOf(catalog, oid, static_cast<std::uint32_t>(column) + 1);
  if (owned.empty()) return Datum();
  const TablePtr& sequence = owned.back();
  return Datum::Text(Quoted(catalog.SchemaName(sequence->stored.schema())) + "." +
                     Quoted(sequence->name()));
}

using namespace type_oid;

/// What an object's definition says.
std::vector<SessionFunction> Definitions() {
  return {
      {.name = "format_type",
       .arguments = {kOid, kInt4},
       .result = kText,
       .strict = false,
       .call = FormatTypeOf},
      {.name = "pg_table_is_visible", .arguments = {kOid}, .result = kBool, .call = IsTableVisible},
      {.name = "pg_type_is_visible", .arguments = {kOid}, .result = kBool, .call = IsTypeVisible},
      {.name = "pg_function_is_visible", .arguments = {kOid}, .result = kBool, .call = Yes},
      {.name = "pg_collation_is_visible", .arguments = {kOid}, .result = kBool, .call = Yes},
      {.name = "pg_operator_is_visible", .arguments = {kOid}, .result = kBool, .call = Yes},
      {.name = "pg_get_expr",
       .arguments = {kText, kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = ExpressionText},
      {.name = "pg_get_indexdef",
       .arguments = {kOid, kInt4, kBool},
       .result = kText,
       .defaults = 2,
       .call = IndexText},
      {.name = "pg_get_constraintdef",
       .arguments = {kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = ConstraintText},
      {.name = "pg_get_viewdef",
       .arguments = {kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = ViewText},
      {.name = "pg_get_function_arguments",
       .arguments = {kOid},
       .result = kText,
       .call = FunctionArguments},
      {.name = "pg_get_function_result",
       .arguments = {kOid},
       .result = kText,
       .call = FunctionResult},
      {.name = "pg_get_userbyid", .arguments = {kOid}, .result = kName, .call = UserName},
      {.name = "pg_get_serial_sequence",
       .arguments = {kText, kText},
       .result = kText,
       .call = SerialSequence},
  };
}

std::vector<SessionFunction> Particulars() {
  return {
      {.name = "pg_get_partkeydef", .arguments = {kOid}, .result = kText, .call = Nothing},
      {.name = "pg_get_statisticsobjdef_columns",
       .arguments = {kOid},
       .result = kText,
       .call = Nothing},
      {.name = "pg_get_triggerdef",
       .arguments = {kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = Nothing},
      {.name = "pg_get_ruledef",
       .arguments = {kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = Nothing},
      {.name = "pg_relation_is_publishable",
       .arguments = {kRegclass},
       .result = kBool,
       .call = Yes},
      {.name = "obj_description",
       .arguments = {kOid, kName},
       .result = kText,
       .defaults = 1,
       .call = Comment},
      {.name = "col_description",
       .arguments = {kOid, kInt4},
       .result = kText,
       .call = ColumnComment},
      {.name = "shobj_description", .arguments = {kOid, kName}, .result = kText, .call = Nothing},
      {.name = "to_regclass", .arguments = {kText}, .result = kRegclass, .call = ToRegclass},
      {.name = "to_regtype", .arguments = {kText}, .result = kRegtype, .call = ToRegtype},
      {.name = "pg_table_size", .arguments = {kRegclass}, .result = kInt8, .call = Nothing},
      {.name = "pg_total_relation_size",
       .arguments = {kRegclass},
       .result = kInt8,
       .call = Nothing},
      {.name = "pg_relation_size",
       .arguments = {kRegclass, kText},
       .result = kInt8,
       .defaults = 1,
       .call = Nothing},
      {.name = "pg_database_size", .arguments = {0}, .result = kInt8, .call = Nothing},
  };
}

}  // namespace

std::span<const SessionFunction> CatalogFunctions() {
  static const std::vector<SessionFunction> kAll = [] {
    std::vector<SessionFunction> all = Definitions();
    std::ranges::move(Particulars(), std::back_inserter(all));
    return all;
  }();
  return kAll;
}

}  // namespace coterie::sql
