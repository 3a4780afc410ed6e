// What pg_catalog says of triggers, and of the views that can be written.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "sql/bind/write_target.h"
#include "sql/catalog/triggers.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/system/system_rows.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

void FillTriggers(const Catalog& catalog, Execution& /*execution*/, Rows& rows) {
  const auto text_or_null = [](const std::string& text) {
    return text.empty() ? Datum() : Text(text);
  };
  for (const TablePtr& table : rows.Relations(catalog)) {
    for (const catalog::Trigger& trigger : table->stored.triggers()) {
      std::string arguments;
      for (const std::string& argument : trigger.arguments()) arguments += argument + '\0';
      rows.Add({{"oid", Number(trigger.oid())},
                {"tgrelid", Number(table->oid())},
                {"tgparentid", Number(trigger.parent())},
                {"tgname", Text(trigger.name())},
                {"tgfoid", Number(trigger.function())},
                {"tgtype", Number(trigger.type())},
                {"tgenabled", Letter(trigger.enabled()[0])},
                {"tgconstrrelid", Number(trigger.referenced_table())},
                {"tgconstraint", Number(trigger.constraint_oid())},
                {"tgdeferrable", Datum(trigger.deferrable())},
                {"tginitdeferred", Datum(trigger.deferred())},
                {"tgnargs", Number(trigger.arguments_size())},
                {"tgattr", NumberVector(type_oid::kInt2, trigger.columns())},
                {"tgargs", Text(arguments)},
                {"tgqual", text_or_null(trigger.condition())},
                {"tgoldtable", text_or_null(trigger.old_table())},
                {"tgnewtable", text_or_null(trigger.new_table())}});
    }
  }
}

void FillTriggerConstraints(const Catalog& catalog, Execution& /*execution*/, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    for (const catalog::Trigger& trigger : table->stored.triggers()) {
      if (trigger.constraint_oid() == 0) continue;
      rows.Add({{"oid", Number(trigger.constraint_oid())},
                {"conname", Text(trigger.name())},
                {"connamespace", Number(table->stored.schema())},
                {"contype", Letter('t')},
                {"condeferrable", Datum(trigger.deferrable())},
                {"condeferred", Datum(trigger.deferred())},
                {"convalidated", Datum(true)},
                {"conrelid", Number(table->oid())},
                {"confupdtype", Letter(' ')},
                {"confdeltype", Letter(' ')},
                {"confmatchtype", Letter(' ')},
                {"conislocal", Datum(true)},
                {"connoinherit", Datum(true)}});
    }
  }
}

/// "INSERT OR UPDATE OF a, b".
std::string ShownTriggerEvents(const catalog::Trigger& trigger, const Table& table) {
  std::vector<std::string> events, columns;
  for (const std::uint32_t column : trigger.columns())
    columns.push_back(Quoted(table.stored.columns(static_cast<int>(column) - 1).name()));
  for (const TriggerEvent event : {TriggerEvent::kInsert, TriggerEvent::kDelete,
                                   TriggerEvent::kUpdate, TriggerEvent::kTruncate}) {
    if (!HasEvent(trigger, event)) continue;
    events.emplace_back(EventName(event));
    if (event == TriggerEvent::kUpdate && !columns.empty())
      events.back() += fmt::format(" OF {}", fmt::join(columns, ", "));
  }
  return fmt::format("{}", fmt::join(events, " OR "));
}

std::string ShownTriggerCall(const catalog::Trigger& trigger, const Catalog& catalog,
                             const CatalogNames& names) {
  std::string name;
  for (const auto& [oid, built_in] : kBuiltInTriggers) {
    if (oid == trigger.function()) name = built_in;
  }
  if (const FunctionPtr function = catalog.FindFunction(trigger.function())) {
    name = Quoted(function->name());
    if (!IsFunctionVisible(names, *function))
      name = Quoted(catalog.SchemaName(function->schema())) + "." + name;
  }
  std::vector<std::string> arguments;
  for (const std::string& argument : trigger.arguments())
    arguments.push_back(QuoteLiteral(argument));
  return fmt::format("{}({})", name, fmt::join(arguments, ", "));
}

SqlResult<Datum> TriggerDefinition(std::span<const Datum> arguments, Execution& x) {
  const Catalog& catalog = *x.session.catalog;
  const auto oid = static_cast<Oid>(arguments[0].integer());
  const TablePtr table = catalog.TableOfPart(oid);
  if (table == nullptr) return Datum();
  const auto found = std::ranges::find(table->stored.triggers(), oid, &catalog::Trigger::oid);
  if (found == table->stored.triggers().end()) return Datum();
  const catalog::Trigger& trigger = *found;
  const bool pretty = arguments.size() > 1 && arguments[1].boolean();
  const CatalogNames names(x.session.catalog, x.session.SearchPath());
  const bool is_constraint = trigger.constraint_oid() != 0;
  std::string out = fmt::format(
      "CREATE {}TRIGGER {} {} {} ON {} ", is_constraint ? "CONSTRAINT " : "",
      Quoted(trigger.name()), TimingName(trigger), ShownTriggerEvents(trigger, *table),
      pretty ? names.NameOf(type_oid::kRegclass, table->oid())
             : Quoted(catalog.SchemaName(table->stored.schema())) + "." + Quoted(table->name()));
  if (trigger.referenced_table() != 0)
    out += fmt::format("FROM {} ", names.NameOf(type_oid::kRegclass, trigger.referenced_table()));
  if (is_constraint) {
    out += fmt::format("{}DEFERRABLE INITIALLY {} ", trigger.deferrable() ? "" : "NOT ",
                       trigger.deferred() ? "DEFERRED" : "IMMEDIATE");
  }
  if (!trigger.old_table().empty() || !trigger.new_table().empty()) out += "REFERENCING ";
  if (!trigger.old_table().empty()) out += "OLD TABLE AS " + Quoted(trigger.old_table()) + " ";
  if (!trigger.new_table().empty()) out += "NEW TABLE AS " + Quoted(trigger.new_table()) + " ";
  out += IsForRows(trigger) ? "FOR EACH ROW " : "FOR EACH STATEMENT ";
  if (!trigger.condition().empty())
    out += "WHEN (" + ShownCondition(table, trigger, x.session, {.pretty = pretty}) + ") ";
  return Datum::Text(out + "EXECUTE FUNCTION " + ShownTriggerCall(trigger, catalog, names));
}

SqlResult<Datum> TriggerDepth(std::span<const Datum> /*arguments*/, Execution& x) {
  return Number(x.session.trigger_depth);
}

/// The bits of PostgreSQL's commands: 4 for UPDATE, 8 for INSERT and 16 for DELETE.
SqlResult<Datum> UpdatableEvents(std::span<const Datum> arguments, Execution& x) {
  const TablePtr relation = x.session.catalog->Find(static_cast<Oid>(arguments[0].integer()));
  if (relation == nullptr) return Number(0);
  std::int64_t events = 0;
  for (const auto& [event, bit] :
       {std::pair(TriggerEvent::kUpdate, 4), std::pair(TriggerEvent::kInsert, 8),
        std::pair(TriggerEvent::kDelete, 16)}) {
    const auto columns = UpdatableColumns(x.session, relation, event, arguments[1].boolean());
    if (columns && (event == TriggerEvent::kDelete || relation->is_table() ||
                    std::ranges::count(*columns, true) > 0)) {
      events += bit;
    }
  }
  return Number(events);
}

SqlResult<Datum> IsColumnUpdatable(std::span<const Datum> arguments, Execution& x) {
  const TablePtr relation = x.session.catalog->Find(static_cast<Oid>(arguments[0].integer()));
  const std::int64_t number = arguments[1].integer();
  if (relation == nullptr || number < 1 || number > relation->stored.columns_size())
    return Datum(false);
  const bool with_triggers = arguments[2].boolean();
  const auto columns = UpdatableColumns(x.session, relation, TriggerEvent::kUpdate, with_triggers);
  return Datum(columns && (*columns)[static_cast<std::size_t>(number) - 1] &&
               UpdatableColumns(x.session, relation, TriggerEvent::kDelete, with_triggers));
}

}  // namespace

std::span<const SystemRowSource> TriggerRowSources() {
  static constexpr SystemRowSource kSources[] = {{"pg_trigger", FillTriggers},
                                                 {"pg_constraint", FillTriggerConstraints}};
  return kSources;
}

std::span<const SessionFunction> TriggerCatalogFunctions() {
  static const std::vector<SessionFunction> functions = {
      {.name = "pg_get_triggerdef",
       .since = 10,
       .arguments = {type_oid::kOid, type_oid::kBool},
       .result = type_oid::kText,
       .defaults = 1,
       .call = TriggerDefinition},
      {.name = "pg_trigger_depth",
       .arguments = {},
       .result = type_oid::kInt4,
       .call = TriggerDepth},
      {.name = "pg_relation_is_updatable",
       .arguments = {type_oid::kRegclass, type_oid::kBool},
       .result = type_oid::kInt4,
       .call = UpdatableEvents},
      {.name = "pg_column_is_updatable",
       .arguments = {type_oid::kRegclass, type_oid::kInt2, type_oid::kBool},
       .result = type_oid::kBool,
       .call = IsColumnUpdatable},
  };
  return functions;
}

}  // namespace coterie::sql
