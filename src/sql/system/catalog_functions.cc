#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/run/session_functions.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/types/arrays.h"
#include "sql/types/calls.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

Oid OidOf(const Datum& value) { return static_cast<Oid>(value.integer()); }

Datum FormattedTypeName(Arguments arguments, Execution& x) {
  if (arguments[0].is_null()) return Datum();
  const Oid type = OidOf(arguments[0]);
  if (type == 0) return Datum::Text("-");
  const std::int32_t modifier =
      arguments[1].is_null() ? -1 : static_cast<std::int32_t>(arguments[1].integer());
  // The keywords bit and character would mean a length of 1.
  if (modifier == -1 && !arguments[1].is_null()) {
    if (type == type_oid::kBit) return Text("\"bit\"");
    if (type == ArrayTypeOf(type_oid::kBit)) return Text("\"bit\"[]");
    if (type == type_oid::kBpchar) return Text("bpchar");
    if (type == ArrayTypeOf(type_oid::kBpchar)) return Text("bpchar[]");
  }
  if (IsExtensionMember(type)) return Datum::Text(x.names().TypeName(type, modifier));
  if (FindType(type) != nullptr)
    return Datum::Text(FormatBuiltInType(type, modifier, x.call.style.names));
  const std::string own = x.call.style.names->NameOf(type_oid::kRegtype, type);
  return Datum::Text(own.empty() ? "???" : own);
}

SqlResult<Datum> FormatTypeOf(Arguments arguments, Execution& x) {
  Datum name = FormattedTypeName(arguments, x);
  if (name.is_null() || !x.call.style.quote_all_identifiers) return name;
  return Datum::Text(QuoteAllIdentifiers(name.text()));
}

SqlResult<Datum> IsTableVisible(Arguments arguments, Execution& x) {
  const CatalogNames& names = x.names();
  const Oid oid = OidOf(arguments[0]);
  if (names.IsVisible(oid)) return Datum(true);
  return names.NameOf(type_oid::kRegclass, oid).empty() ? Datum() : Datum(false);
}
SqlResult<Datum> IsTypeVisible(Arguments arguments, Execution& x) {
  const CatalogNames& names = x.names();
  const Oid oid = OidOf(arguments[0]);
  if (oid >= kFirstUserOid && names.NameOf(type_oid::kRegtype, oid).empty()) return Datum();
  return Datum(names.IsTypeVisible(oid));
}
SqlResult<Datum> Yes(Arguments, Execution&) { return Datum(true); }
/// For the kinds of objects that do not exist here.
SqlResult<Datum> Nothing(Arguments, Execution&) { return Datum(); }

/// The catalogs hold expressions as text, in the form that is not pretty.
SqlResult<Datum> ExpressionText(Arguments arguments, Execution& x) {
  if (arguments.size() < 3 || !arguments[2].boolean()) return arguments[0];
  return Datum(PrettyExpressions(arguments[0].text(), x.session.catalog->Find(OidOf(arguments[1])),
                                 x.session));
}

/// The only tablespace is the default one, which has no location of its own.
SqlResult<Datum> TablespaceLocation(Arguments, Execution&) { return Text(""); }

SqlResult<Datum> IndexText(Arguments arguments, Execution& x) {
  const Catalog& catalog = *x.session.catalog;
  const Catalog::Index found = catalog.FindIndex(OidOf(arguments[0]));
  if (found.index == nullptr) return Datum();
  const std::int64_t column = arguments.size() > 1 ? arguments[1].integer() : 0;
  const bool pretty = arguments.size() > 2 && arguments[2].boolean();
  const catalog::Index index = ShownIndex(found.table, *found.index, x.session, {.pretty = pretty});
  if (column == 0) return Datum::Text(DefinitionOf(x.names(), *found.table, index, pretty));
  if (column < 0 || column > index.parts_size() + index.include_size()) return Datum();
  if (column > index.parts_size()) {
    const std::uint32_t included = index.include(static_cast<int>(column) - index.parts_size() - 1);
    return Datum(Quoted(found.table->stored.columns(static_cast<int>(included) - 1).name()));
  }
  return Datum::Text(PartOf(*found.table, index.parts(static_cast<int>(column) - 1)));
}

SqlResult<Datum> ConstraintText(Arguments arguments, Execution& x) {
  const Catalog& catalog = *x.session.catalog;
  const CatalogNames& names = x.names();
  const Oid oid = OidOf(arguments[0]);
  const PrintStyle style{.pretty = arguments.size() > 1 && arguments[1].boolean()};
  if (const DomainPtr domain = catalog.FindDomain(catalog.EntryOfPart(oid))) {
    const auto check = std::ranges::find(domain->checks(), oid, &catalog::Check::oid);
    return Datum(ConstraintOf(*check, ShownCheck(*domain, *check, x.session, style)));
  }
  const TablePtr table = catalog.TableOfPart(oid);
  if (table == nullptr) return Datum();
  for (const catalog::Index& index : table->stored.indexes()) {
    if (index.constraint() && index.constraint_oid() == oid)
      return Datum::Text(ConstraintOf(names, *table, ShownIndex(table, index, x.session, style)));
  }
  for (const catalog::Check& check : table->stored.checks()) {
    if (check.oid() != oid) continue;
    return Datum(ConstraintOf(check, ShownCheck(table, check, x.session, style)));
  }
  for (const catalog::ForeignKey& key : table->stored.foreign_keys()) {
    if (key.oid() == oid) return Datum::Text(ConstraintOf(catalog, *table, key, names));
  }
  for (const catalog::Trigger& trigger : table->stored.triggers()) {
    if (trigger.constraint_oid() != oid) continue;
    return Datum(fmt::format("TRIGGER{}{}", trigger.deferrable() ? " DEFERRABLE" : "",
                             trigger.deferred() ? " INITIALLY DEFERRED" : ""));
  }
  return Datum();
}

/// The view is given by its number, or by its name as text.
SqlResult<Datum> StyledViewText(Arguments arguments, Execution& x, PrintStyle style) {
  COT_ASSIGN(const Oid oid, arguments[0].is_text()
                                ? x.call.style.names->Find(type_oid::kRegclass, arguments[0].text())
                                : SqlResult<Oid>(OidOf(arguments[0])));
  const TablePtr view = x.session.catalog->Find(oid);
  if (view == nullptr || view->stored.query().empty()) return Datum();
  return Datum(ShownQuery(*view, x.session, style) + ";");
}

SqlResult<Datum> ViewText(Arguments arguments, Execution& x) {
  return StyledViewText(arguments, x, {.pretty = arguments.size() > 1 && arguments[1].boolean()});
}

SqlResult<Datum> WrappedViewText(Arguments arguments, Execution& x) {
  return StyledViewText(arguments, x,
                        {.pretty = true, .wrap_column = static_cast<int>(arguments[1].integer())});
}

/// The only rules are those of views, and have their numbers.
SqlResult<Datum> RuleText(Arguments arguments, Execution& x) {
  COT_ASSIGN(const Datum query, ViewText(arguments, x));
  if (query.is_null()) return Datum();
  const TablePtr view = x.session.catalog->Find(OidOf(arguments[0]));
  const bool is_bare =
      arguments.size() > 1 && arguments[1].boolean() && x.names().IsVisible(view->oid());
  return Datum(
      fmt::format("CREATE RULE \"_RETURN\" AS\n    ON SELECT TO {}{} DO INSTEAD {}",
                  is_bare ? "" : Quoted(x.session.catalog->SchemaName(view->stored.schema())) + ".",
                  Quoted(view->name()), query.text()));
}

SqlResult<Datum> IsRoutineVisible(Arguments arguments, Execution& x) {
  const CatalogNames& names = x.names();
  const Oid oid = OidOf(arguments[0]);
  if (const FunctionPtr own = x.session.catalog->FindFunction(oid))
    return IsRoutine(*own) ? Datum(IsFunctionVisible(names, *own)) : Datum();
  if (const Function* const built_in = FindFunction(oid)) {
    const Oid meant = LookUpSignature(names, RoutineKind::kFunction, {std::string(built_in->name)},
                                      {built_in->arguments.begin(), built_in->arguments.end()});
    return Datum(names.objects().FindFunction(meant) == nullptr);
  }
  const bool exists = oid < kFirstUserOid || !names.NameOf(type_oid::kRegproc, oid).empty();
  return exists ? Datum(true) : Datum();
}

SqlResult<Datum> TemporarySchema(Arguments, Execution& x) {
  return Number(x.session.catalog->SchemaName(kTemporary).empty() ? 0 : kTemporary);
}

/// A session's catalog has no temporary schema but its own.
SqlResult<Datum> IsOtherTemporarySchema(Arguments, Execution&) { return Datum(false); }

SqlResult<Datum> Comment(Arguments arguments, Execution& x) {
  return DescriptionOf(*x.session.catalog, OidOf(arguments[0]));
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
  if (!found && found.error().Is("42501")) return std::unexpected(found.error());
  return found ? Datum(std::int64_t{*found}) : Datum();
}

/// A type that there is none of is NULL, as a relation is.
SqlResult<Datum> ToRegtype(Arguments arguments, Execution& x) {
  if (const auto built_in = ReadTypeName(arguments[0].text()); built_in && *built_in)
    return RegFromText(type_oid::kRegtype, arguments[0].text(), x.call.style);
  const auto found = x.call.style.names->Find(type_oid::kRegtype, arguments[0].text());
  if (!found && found.error().Is("42501")) return std::unexpected(found.error());
  return found ? Datum(std::int64_t{*found}) : Datum();
}

/// NULL if nothing has that name.
template <Oid kRegType>
SqlResult<Datum> ToRegObject(Arguments arguments, Execution& x) {
  const SqlResult<Oid> found = x.call.style.names->Find(kRegType, arguments[0].text());
  if (found) return Number(*found);
  if (found.error().Is("42704") || found.error().Is("3F000")) return Datum();
  return std::unexpected(found.error());
}

/// As pg_class.relfilenode; NULL for a relation without storage.
SqlResult<Datum> FileNodeOf(Arguments arguments, Execution& x) {
  const Oid oid = OidOf(arguments[0]);
  TablePtr table = x.session.catalog->Find(oid);
  if (table == nullptr) table = x.session.catalog->FindIndex(oid).table;
  const bool stored = table != nullptr && !table->is_partitioned() &&
                      (table->is_table() || table->stored.has_sequence());
  return stored ? Number(oid) : Datum();
}

SqlResult<Datum> ReplicaIdentityIndex(Arguments arguments, Execution& x) {
  const TablePtr table = x.session.catalog->Find(OidOf(arguments[0]));
  if (table == nullptr) return Datum();
  const std::string& identity = table->stored.replica_identity();
  for (const catalog::Index& index : table->stored.indexes()) {
    if (identity.empty() || identity == "d" ? index.primary() : index.replica_identity())
      return Number(index.oid());
  }
  return Datum();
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
       .since = 10,
       .arguments = {kOid, kInt4},
       .result = kText,
       .strict = false,
       .call = FormatTypeOf},
      {.name = "pg_table_is_visible",
       .since = 10,
       .arguments = {kOid},
       .result = kBool,
       .call = IsTableVisible},
      {.name = "pg_type_is_visible",
       .since = 10,
       .arguments = {kOid},
       .result = kBool,
       .call = IsTypeVisible},
      {.name = "pg_get_expr",
       .since = 10,
       .arguments = {kText, kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = ExpressionText},
      {.name = "pg_get_indexdef",
       .since = 10,
       .arguments = {kOid, kInt4, kBool},
       .result = kText,
       .defaults = 2,
       .call = IndexText},
      {.name = "pg_get_constraintdef",
       .since = 10,
       .arguments = {kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = ConstraintText},
      {.name = "pg_get_viewdef",
       .since = 10,
       .arguments = {kText, kBool},
       .result = kText,
       .defaults = 1,
       .call = ViewText},
      {.name = "pg_get_viewdef",
       .since = 10,
       .arguments = {kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = ViewText},
      {.name = "pg_get_viewdef",
       .since = 10,
       .arguments = {kOid, kInt4},
       .result = kText,
       .call = WrappedViewText},
      {.name = "pg_get_serial_sequence",
       .since = 10,
       .arguments = {kText, kText},
       .result = kText,
       .call = SerialSequence},
  };
}

std::vector<SessionFunction> Particulars() {
  return {
      {.name = "pg_function_is_visible",
       .since = 10,
       .arguments = {kOid},
       .result = kBool,
       .call = IsRoutineVisible},
      {.name = "pg_my_temp_schema",
       .since = 10,
       .arguments = {},
       .result = kOid,
       .call = TemporarySchema},
      {.name = "pg_is_other_temp_schema",
       .since = 10,
       .arguments = {kOid},
       .result = kBool,
       .call = IsOtherTemporarySchema},
      {.name = "pg_tablespace_location",
       .since = 10,
       .arguments = {kOid},
       .result = kText,
       .call = TablespaceLocation},
      {.name = "pg_get_ruledef",
       .since = 10,
       .arguments = {kOid, kBool},
       .result = kText,
       .defaults = 1,
       .call = RuleText},
      {.name = "obj_description",
       .since = 10,
       .arguments = {kOid, kName},
       .result = kText,
       .defaults = 1,
       .call = Comment},
      {.name = "col_description",
       .since = 10,
       .arguments = {kOid, kInt4},
       .result = kText,
       .call = ColumnComment},
      {.name = "to_regclass",
       .since = 10,
       .arguments = {kText},
       .result = kRegclass,
       .call = ToRegclass},
      {.name = "to_regtype",
       .since = 10,
       .arguments = {kText},
       .result = kRegtype,
       .call = ToRegtype},
  };
}

std::vector<SessionFunction> ObjectLookups() {
  return {
      {.name = "to_regnamespace",
       .arguments = {kText},
       .result = type_oid::kRegnamespace,
       .call = ToRegObject<type_oid::kRegnamespace>},
      {.name = "to_regrole",
       .arguments = {kText},
       .result = type_oid::kRegrole,
       .call = ToRegObject<type_oid::kRegrole>},
      {.name = "to_regcollation",
       .arguments = {kText},
       .result = kRegcollation,
       .call = ToRegObject<kRegcollation>},
      {.name = "pg_relation_filenode",
       .arguments = {kRegclass},
       .result = kOid,
       .call = FileNodeOf},
      {.name = "pg_get_replica_identity_index",
       .arguments = {kRegclass},
       .result = kRegclass,
       .call = ReplicaIdentityIndex},
      {.name = "pg_column_compression", .arguments = {0}, .result = kText, .call = Nothing},
  };
}

}  // namespace

std::span<const SessionFunction> CatalogFunctions() {
  static const std::vector<SessionFunction> kAll = [] {
    std::vector<SessionFunction> all = Definitions();
    std::ranges::move(Particulars(), std::back_inserter(all));
    std::ranges::move(ObjectLookups(), std::back_inserter(all));
    // Users cannot create conversions, and pg_catalog is always searched.
    all.push_back({.name = "pg_conversion_is_visible",
                   .since = 10,
                   .arguments = {kOid},
                   .result = kBool,
                   .call = Yes});
    return all;
  }();
  return kAll;
}

}  // namespace coterie::sql
