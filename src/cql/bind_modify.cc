#include <algorithm>
#include <utility>

#include "cql/modify.h"
#include "cql/schema/options.h"
#include "cql/select.h"
#include "cql/types/json.h"

namespace coterie::cql {
namespace {

using ast::Assignment;
using ast::Modify;

/// The type of the value that an assignment to the whole column takes.
CqlResult<Type> OperandType(const Column& column, Assignment::Kind kind) {
  const Type& type = column.type;
  const bool is_counter = type.id == TypeId::kCounter;
  if (kind == Assignment::Kind::kSet && is_counter) {
    return Invalid(
        "Cannot set the value of counter column {} (counters can only be incremented/decremented, "
        "not set)",
        column.name);
  }
  if (kind == Assignment::Kind::kSet || kind == Assignment::Kind::kDelete) return type;
  const bool fits = kind == Assignment::Kind::kPrepend ? type.id == TypeId::kList
                                                       : is_counter || type.is_collection();
  if (!fits || type.frozen)
    return Invalid("Invalid operation for column {} of type {}", column.name, ToText(type));
  return kind == Assignment::Kind::kSubtract && type.id == TypeId::kMap ? SetOf(type.parts.front())
                                                                        : type;
}

CqlResult<Operation> BindOperation(Binder& binder, const Assignment& assignment) {
  const ast::Target& target = assignment.target;
  COT_ASSIGN(const Column* const column, binder.table().GetColumn(target.column));
  if (column->is_key()) return Invalid("PRIMARY KEY part {} cannot be changed", column->name);
  const bool deletes = assignment.kind == Assignment::Kind::kDelete;
  const Type& type = column->type;
  Operation operation{.kind = assignment.kind, .column = column};
  COT_ASSIGN(Type operand, OperandType(*column, assignment.kind));
  std::string name = column->name;
  if (target.key) {
    if (!type.is_collection() || type.frozen || (type.id == TypeId::kSet && !deletes)) {
      return Invalid("Invalid operation on an element of column {} of type {}", name, ToText(type));
    }
    const bool by_index = type.id == TypeId::kList;
    COT_ASSIGN(operation.key,
               binder.Bind(*target.key, by_index ? Type{TypeId::kInt} : type.parts.front(),
                           fmt::format("{}({})",
                                       by_index                  ? "idx"
                                       : type.id == TypeId::kMap ? "key"
                                                                 : "value",
                                       name)));
    operand = type.parts.back();
    name = fmt::format("value({})", name);
  } else if (target.field) {
    operation.field = type.FindField(*target.field);
    if (!operation.field || type.frozen)
      return Unknown("Column {} of type {} has no field {} that can be changed", name, ToText(type),
                     *target.field);
    operand = type.parts[*operation.field];
    name += "." + *target.field;
  }
  if (deletes) return operation;
  COT_ASSIGN(operation.value, binder.Bind(assignment.value, operand, name));
  return operation;
}

/// Divides the values of an INSERT into its key and its operations.
CqlStatus SetInserted(ModifyPlan& plan, std::vector<std::pair<const Column*, Expression>> values) {
  std::ranges::sort(values, {}, [](const auto& value) { return value.first->position; });
  const Column* previous = nullptr;
  for (auto& [column, value] : values) {
    if (std::exchange(previous, column) == column)
      return Invalid("The column names contains duplicates");
    if (!column->is_key()) {
      plan.operations.push_back({.column = column, .value = std::move(value)});
      continue;
    }
    Restriction key{.columns = {column}, .type = column->type};
    key.values.push_back(std::move(value));
    (column->kind == Column::Kind::kPartitionKey ? plan.where.partition : plan.where.prefix)
        .push_back(std::move(key));
  }
  return {};
}

CqlStatus CheckKey(const ModifyPlan& plan) {
  const Where& where = plan.where;
  const Table& table = *plan.table;
  if (where.partition.size() != table.partition_columns || !where.token.empty()) {
    return Invalid("Some partition key parts are missing, or are not restricted by = or IN");
  }
  if (!where.filters.empty()) {
    return Invalid(
        "Column {} cannot be restricted here: only the primary key can, from its first column on",
        where.filters.front().column().name);
  }
  const bool is_delete = plan.kind == Modify::Kind::kDelete;
  if (plan.is_static_only()) {
    if (where.restricts_clustering()) {
      return Invalid(
          "Invalid restrictions on clustering columns since the statement modifies only static "
          "columns");
    }
  } else if (where.prefix_columns() != table.clustering_columns &&
             !(is_delete && plan.operations.empty())) {
    return Invalid("Some clustering keys are missing, or are not restricted by = or IN");
  }
  if (!plan.is_conditional()) return {};
  for (const auto* group : {&where.partition, &where.prefix}) {
    if (std::ranges::any_of(*group,
                            [&](const Restriction& r) { return !where.Fixes(r.column()); })) {
      return Invalid("IN on the primary key is not supported with conditional updates");
    }
  }
  const bool only_static_conditions =
      !plan.conditions.empty() && std::ranges::all_of(plan.conditions, [](const Restriction& r) {
        return r.column().is_static();
      });
  if (plan.deletes_ranges() && !only_static_conditions) {
    return Invalid(
        "DELETE statements must restrict all PRIMARY KEY columns with equality relations in order "
        "to use IF conditions on non static columns");
  }
  return {};
}

CqlStatus BindChanges(Binder& binder, const Modify& modify, ModifyPlan& plan) {
  if (modify.kind == Modify::Kind::kInsert) {
    if (plan.table->has_counters())
      return Invalid("INSERT statements are not allowed on counter tables, use UPDATE instead");
    if (modify.json) {
      COT_ASSIGN(plan.json, binder.Bind(*modify.json, {TypeId::kText}, "[json]"));
    }
    std::vector<std::pair<const Column*, Expression>> values;
    for (const Assignment& assignment : modify.assignments) {
      COT_ASSIGN(const Column* const column, plan.table->GetColumn(assignment.target.column));
      COT_ASSIGN(Expression value, binder.Bind(assignment.value, column->type, column->name));
      values.emplace_back(column, std::move(value));
    }
    return SetInserted(plan, std::move(values));
  }
  // For each column: whether an operation replaces all of it.
  std::map<const Column*, bool> replaced;
  for (const Assignment& assignment : modify.assignments) {
    COT_ASSIGN(Operation operation, BindOperation(binder, assignment));
    const bool replaces =
        operation.kind == Assignment::Kind::kSet && !operation.key && !operation.field;
    const auto [known, is_new] = replaced.try_emplace(operation.column, replaces);
    if (!is_new && (replaces || known->second)) {
      return Refuse(Code::kSyntax, "Multiple incompatible setting of column {}",
                    operation.column->name);
    }
    plan.operations.push_back(std::move(operation));
  }
  COT_ASSIGN(plan.where, BindWhere(binder, modify.where));
  return {};
}

}  // namespace

bool ModifyPlan::is_static_only() const {
  const bool inserts_row = kind == Modify::Kind::kInsert && !where.prefix.empty();
  const auto regular = [](const Column& column) { return !column.is_static(); };
  if (inserts_row ||
      std::ranges::any_of(operations, [&](const Operation& o) { return regular(*o.column); }) ||
      std::ranges::any_of(conditions, [&](const Restriction& r) { return regular(r.column()); })) {
    return false;
  }
  return !operations.empty();
}

bool ModifyPlan::deletes_ranges() const {
  return kind == Modify::Kind::kDelete && operations.empty() &&
         where.prefix_columns() < table->clustering_columns;
}

CqlResult<ModifyPlan> BindModify(KeyspacePtr keyspace, const Modify& modify,
                                 ColumnSpecs& variables) {
  ModifyPlan plan{.keyspace = std::move(keyspace),
                  .kind = modify.kind,
                  .precondition = modify.precondition,
                  .default_unset = modify.default_unset};
  COT_ASSIGN(plan.table, GetTable(*plan.keyspace, modify.table.name));
  if (plan.keyspace->is_system)
    return Refuse(Code::kUnauthorized, "{} keyspace is not user-modifiable", plan.keyspace->name);
  plan.default_ttl = IntegerOption(*plan.table, "default_time_to_live");
  Binder binder(*plan.keyspace, *plan.table, variables);
  COT_TRY(BindChanges(binder, modify, plan));
  for (const ast::Relation& relation : modify.conditions) {
    COT_ASSIGN(Restriction condition, BindRelation(binder, relation));
    if (condition.column().is_key())
      return Invalid("PRIMARY KEY column '{}' cannot have IF conditions", condition.column().name);
    plan.conditions.push_back(std::move(condition));
  }
  if (modify.timestamp) {
    if (plan.is_conditional())
      return Invalid("Cannot provide custom timestamp for conditional updates");
    COT_ASSIGN(plan.timestamp, binder.Bind(*modify.timestamp, {TypeId::kBigint}, "[timestamp]"));
  }
  if (modify.ttl) {
    COT_ASSIGN(plan.ttl, binder.Bind(*modify.ttl, {TypeId::kInt}, "[ttl]"));
  }
  if (plan.table->has_counters() && (plan.timestamp || plan.ttl || plan.is_conditional())) {
    return Invalid("Updates of counters cannot have a timestamp, a TTL or conditions");
  }
  if (!plan.json) COT_TRY(CheckKey(plan));
  return plan;
}

CqlResult<ModifyPlan> ExpandJson(const ModifyPlan& plan, const Context& context) {
  COT_ASSIGN(const Value document, plan.json->Evaluate(context));
  if (!document) return Invalid("Got null for INSERT JSON values");
  COT_ASSIGN(const auto members, SplitJsonObject(*document));
  const Table& table = *plan.table;
  std::vector<std::optional<Value>> given(table.columns.size());
  for (const auto& [name, json] : members) {
    COT_ASSIGN(const Column* const column, table.GetColumn(name));
    COT_ASSIGN(given[column->position], FromJson(column->type, json));
  }
  std::vector<std::pair<const Column*, Expression>> values;
  for (const Column& column : table.columns) {
    std::optional<Value>& value = given[column.position];
    if (!value && plan.default_unset && !column.is_key()) continue;
    values.emplace_back(&column, Constant(column.type, std::move(value).value_or(Value())));
  }
  ModifyPlan expanded = plan;
  expanded.json.reset();
  COT_TRY(SetInserted(expanded, std::move(values)));
  COT_TRY(CheckKey(expanded));
  return expanded;
}

}  // namespace coterie::cql
