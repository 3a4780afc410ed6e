#include "cql/schema/define.h"

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "base/user_text.h"
#include "cql/schema/define_view.h"
#include "cql/schema/index_options.h"
#include "cql/schema/options.h"
#include "cql/types/text.h"

namespace coterie::cql {
namespace {

using ast::Definition;
using ast::IndexTarget;
using Action = Definition::Action;

constexpr std::size_t kTableNameBytesMax = 222;
constexpr std::size_t kColumnsMax = 4096;
constexpr std::string_view kNameCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

CqlStatus AddColumn(const Keyspace& keyspace, Table& table,
                    const ast::ColumnDefinition& definition) {
  if (table.columns.size() == kColumnsMax)
    return Invalid("A table may have at most {} columns", kColumnsMax);
  if (table.FindColumn(definition.name) != nullptr) {
    return Invalid("Column with name '{}' already exists", definition.name);
  }
  COT_ASSIGN(Type type, ResolveType(keyspace, definition.type));
  if (type.is_multi_cell() && std::ranges::any_of(type.parts, &Type::is_multi_cell)) {
    return Invalid("Non-frozen UDTs with nested non-frozen collections are not supported");
  }
  table.columns.push_back({definition.name, std::move(type), table.next_column++,
                           definition.is_static ? Column::Kind::kStatic : Column::Kind::kRegular});
  return {};
}

CqlStatus CheckColumns(const Table& table) {
  const auto values = std::span(table.columns).subspan(table.key_columns());
  const auto counters = std::ranges::count_if(
      values, [](const Column& column) { return column.type.id == TypeId::kCounter; });
  if (counters != 0 && counters != std::ssize(values)) {
    return Invalid("Cannot mix counter and non counter columns in the same table");
  }
  if (table.clustering_columns == 0 && std::ranges::any_of(values, &Column::is_static)) {
    return Invalid(
        "Static columns are only useful (and thus allowed) if the table has at least one "
        "clustering column");
  }
  return {};
}

CqlResult<SchemaChange> CreateTable(Keyspace& keyspace, const Definition& definition) {
  const std::string& name = definition.name.name;
  if (definition.conditional && keyspace.HasTableOrView(name)) return SchemaChange();
  COT_ASSIGN(Table table, NewTable(keyspace, name));
  for (const ast::ColumnDefinition& column : definition.columns)
    COT_TRY(AddColumn(keyspace, table, column));
  COT_TRY(SetPrimaryKey(table, definition));
  COT_TRY(CheckColumns(table));
  ast::Options options = definition.options;
  // It is only shown back. DESCRIBE WITH INTERNALS and Cassandra's snapshots write it.
  if (auto given = options.extract("id")) {
    if (ParseScalar({TypeId::kUuid}, given.mapped().text).value_or("").empty())
      return Refuse(Code::kConfiguration, "Invalid table id");
    table.options.insert(std::move(given));
  }
  COT_TRY(SetOptions(table, options));
  keyspace.tables[name] = std::move(table);
  return SchemaChange{"CREATED", "TABLE", keyspace.name, name};
}

CqlStatus DropColumn(Table& table, const Column& column) {
  if (column.is_key()) return Invalid("Cannot drop PRIMARY KEY column {}", column.name);
  if (RangeContains(table.indexes, column.id, &Index::column)) {
    return Invalid("Cannot drop column {} because it has dependent secondary indexes", column.name);
  }
  table.dropped_columns.push_back(column.id);
  table.columns.erase(table.columns.begin() + (&column - table.columns.data()));
  return {};
}

CqlStatus RenameColumn(Table& table, const Column& column, const std::string& name) {
  if (!column.is_key()) return Invalid("Cannot rename non PRIMARY KEY column {}", column.name);
  if (table.FindColumn(name) != nullptr)
    return Invalid("Column with name '{}' already exists", name);
  if (RangeContains(table.indexes, column.id, &Index::column)) {
    return Invalid("Cannot rename column {} because it has dependent secondary indexes",
                   column.name);
  }
  table.columns[column.position].name = name;
  return {};
}

CqlStatus AlterTable(Keyspace& keyspace, Table& table, const Definition& definition) {
  for (const ast::ColumnDefinition& column : definition.columns) {
    const bool adds = definition.action == Action::kAddColumns;
    if (definition.column_conditional && adds == (table.FindColumn(column.name) != nullptr))
      continue;
    if (adds) {
      COT_TRY(AddColumn(keyspace, table, column));
    } else {
      COT_ASSIGN(const Column* const dropped, table.GetColumn(column.name));
      COT_TRY(DropColumn(table, *dropped));
    }
  }
  for (const auto& [from, to] : definition.renames) {
    if (definition.column_conditional && table.FindColumn(from) == nullptr) continue;
    COT_ASSIGN(const Column* const renamed, table.GetColumn(from));
    COT_TRY(RenameColumn(table, *renamed, to));
  }
  if (definition.action == Action::kTruncate) {
    table.version.id = keyspace.next_table++;
    table.dropped_columns.clear();
    for (Index& index : table.indexes) index.id = keyspace.next_table++;
  }
  table.Arrange();
  COT_TRY(CheckColumns(table));
  return SetOptions(table, definition.options);
}

CqlResult<IndexTarget> TargetOf(const Table& table, const Column& column, IndexTarget asked) {
  const Type& type = column.type;
  if (table.has_counters()) return Invalid("Secondary indexes on counter tables aren't supported");
  if (column.kind == Column::Kind::kPartitionKey && table.partition_columns == 1) {
    return Invalid("Cannot create secondary index on the only partition key column {}",
                   column.name);
  }
  if (type.Contains(TypeId::kDuration) || (type.id == TypeId::kUser && !type.frozen)) {
    return Invalid("Secondary indexes are not supported on columns of type {}", ToText(type));
  }
  const bool frozen_collection = type.is_collection() && type.frozen;
  if (frozen_collection != (asked == IndexTarget::kFull)) {
    return Invalid("full() indexes are for frozen collections, which can have no other index");
  }
  if (frozen_collection || (asked == IndexTarget::kDefault && !type.is_collection())) return asked;
  if (!type.is_collection() || (asked > IndexTarget::kValues && type.id != TypeId::kMap)) {
    return Invalid("Cannot create this index on column {} of type {}", column.name, ToText(type));
  }
  return std::max(asked, IndexTarget::kValues);
}

/// False: it exists.
CqlResult<bool> CreateIndex(Keyspace& keyspace, Table& table, const Definition& definition) {
  COT_ASSIGN(const Column* const column, table.GetColumn(definition.columns.front().name));
  Index index{.name = definition.index, .column = column->id};
  COT_TRY(ConfigureIndex(*column, definition, index));
  COT_ASSIGN(index.target, TargetOf(table, *column, definition.index_target));
  const bool duplicate = std::ranges::any_of(table.indexes, [&](const Index& other) {
    return other.column == index.column && other.target == index.target;
  });
  if (duplicate || keyspace.FindIndexed(index.name) != nullptr) {
    if (definition.conditional) return false;
    return Invalid("An index with this name, or on this column, already exists");
  }
  if (index.name.empty()) {
    std::string base = fmt::format("{}_{}_idx", table.name, column->name);
    std::erase_if(base, [](char c) { return !kNameCharacters.contains(c); });
    index.name = base;
    for (int i = 1; keyspace.FindIndexed(index.name) != nullptr; ++i)
      index.name = fmt::format("{}_{}", base, i);
  }
  COT_TRY(CheckName("Index", index.name, 2 * kTableNameBytesMax));
  index.id = keyspace.next_table++;
  table.indexes.push_back(std::move(index));
  return true;
}

CqlResult<SchemaChange> ChangeTable(Keyspace& keyspace, const Definition& definition) {
  const bool of_index = definition.object == Definition::Object::kIndex;
  std::string name = definition.name.name;
  if (of_index && definition.action == Action::kDrop) {
    const Table* const indexed = keyspace.FindIndexed(name);
    if (indexed == nullptr && definition.conditional) return SchemaChange();
    if (indexed == nullptr) return Invalid("Index '{}.{}' doesn't exist", keyspace.name, name);
    name = indexed->name;
  }
  const auto found = keyspace.tables.find(name);
  if (found == keyspace.tables.end()) {
    if (keyspace.HasTableOrView(name))
      return Invalid("{} is a materialized view, not a table", name);
    if (definition.conditional && !of_index) return SchemaChange();
    return Invalid("Table '{}.{}' doesn't exist", keyspace.name, name);
  }
  Table& table = found->second;
  if (of_index && definition.action == Action::kDrop) {
    std::erase_if(table.indexes,
                  [&](const Index& index) { return index.name == definition.name.name; });
  } else if (of_index) {
    COT_ASSIGN(const bool created, CreateIndex(keyspace, table, definition));
    if (!created) return SchemaChange();
  } else if (definition.action == Action::kDrop) {
    if (!table.views.empty())
      return Invalid("Cannot drop a table when materialized views still depend on it ({})",
                     table.views.front().table.name);
    keyspace.tables.erase(found);
    return SchemaChange{"DROPPED", "TABLE", keyspace.name, name};
  } else {
    COT_TRY(AlterTable(keyspace, table, definition));
    COT_TRY(AlterViews(keyspace, table, definition));
  }
  table.version.revision = keyspace.revision + 1;
  return SchemaChange{"UPDATED", "TABLE", keyspace.name, name};
}

CqlStatus ChangeFields(const Keyspace& keyspace, Type& type, const Definition& definition) {
  for (const ast::ColumnDefinition& field : definition.columns) {
    if (type.FindField(field.name) && definition.column_conditional) continue;
    if (type.FindField(field.name))
      return Invalid("Duplicate field name '{}' in type {}", field.name, type.name);
    COT_ASSIGN(Type part, ResolveType(keyspace, field.type));
    if (part.id == TypeId::kCounter || (part.id == TypeId::kUser && !part.frozen) ||
        field.is_static) {
      return Invalid("A user type cannot contain counters, statics or non-frozen UDTs");
    }
    if (UsesType(part, type.name)) return Invalid("Type {} cannot contain itself", type.name);
    type.fields.push_back(field.name);
    type.parts.push_back(std::move(part));
    if (type.fields.size() > kColumnsMax)
      return Invalid("A type may have at most {} fields", kColumnsMax);
  }
  for (const auto& [from, to] : definition.renames) {
    const std::optional<std::size_t> field = type.FindField(from);
    if (!field && definition.column_conditional) continue;
    if (!field || type.FindField(to))
      return Invalid("Cannot rename field {} of type {} to {}", from, type.name, to);
    type.fields[*field] = to;
  }
  return {};
}

/// Checks the columns that use a type that is changed or dropped, and gives their tables the next
/// revision.
CqlStatus ReviseUsers(Keyspace& keyspace, const Type& type, Action action) {
  for (const auto& [name, other] : keyspace.types) {
    if (action == Action::kDrop && name != type.name && UsesType(other, type.name)) {
      return Invalid("Cannot drop user type '{}' as it is still used by user type {}", type.name,
                     name);
    }
  }
  for (auto& [name, table] : keyspace.tables) {
    for (const Column& column : table.columns) {
      if (!UsesType(column.type, type.name)) continue;
      // A longer value of a partition key would have another token.
      const bool breaks =
          action == Action::kAddColumns &&
          (column.kind == Column::Kind::kPartitionKey || IsInViewKey(table, column) ||
           (column.type.name == type.name && !column.type.frozen &&
            type.parts.back().is_multi_cell()));
      if (action == Action::kDrop || breaks) {
        return Invalid("Cannot change or drop user type '{}' as it is used by column {}.{}",
                       type.name, name, column.name);
      }
      table.version.revision = keyspace.revision + 1;
    }
  }
  return {};
}

CqlResult<SchemaChange> ChangeType(Keyspace& keyspace, const Definition& definition) {
  const std::string& name = definition.name.name;
  const bool creates = definition.action == Action::kCreate;
  if (creates == keyspace.types.contains(name)) {
    if (definition.conditional) return SchemaChange();
    return Invalid("Type '{}.{}' {}", keyspace.name, name,
                   creates ? "already exists" : "doesn't exist");
  }
  Type type = creates ? Type{.id = TypeId::kUser, .keyspace = keyspace.name, .name = name}
                      : keyspace.types.at(name);
  COT_TRY(ChangeFields(keyspace, type, definition));
  COT_TRY(ReviseUsers(keyspace, type, definition.action));
  keyspace.types[name] = std::move(type);
  const bool drops = definition.action == Action::kDrop;
  if (drops) keyspace.types.erase(name);
  return SchemaChange{creates ? "CREATED"
                      : drops ? "DROPPED"
                              : "UPDATED",
                      "TYPE", keyspace.name, name};
}

}  // namespace

CqlStatus SetPrimaryKey(Table& table, const Definition& definition) {
  if (definition.primary_keys != 1) return Invalid("A table needs exactly one PRIMARY KEY");
  auto next = table.columns.begin();
  for (const auto* names : {&definition.partition_key, &definition.clustering}) {
    for (const std::string& name : *names) {
      const auto found = std::ranges::find(next, table.columns.end(), name, &Column::name);
      if (found == table.columns.end())
        return Invalid("Unknown or repeated column '{}' in PRIMARY KEY", name);
      if (found->is_static())
        return Invalid("Static column '{}' cannot be part of the PRIMARY KEY", name);
      const Type& type = found->type;
      if (type.is_multi_cell() || type.id == TypeId::kCounter || type.Contains(TypeId::kDuration)) {
        return Invalid("Invalid type {} for PRIMARY KEY column '{}'", ToText(type), name);
      }
      found->kind =
          names == &definition.clustering ? Column::Kind::kClustering : Column::Kind::kPartitionKey;
      std::iter_swap(next++, found);
    }
  }
  table.Arrange();
  for (std::size_t i = 0; i < definition.order.size(); ++i) {
    if (i >= table.clustering_columns || table.clustering()[i].name != definition.order[i].first) {
      return Invalid("CLUSTERING ORDER must name the clustering columns in their order");
    }
    table.columns[table.partition_columns + i].descending = definition.order[i].second;
  }
  return {};
}

CqlResult<Table> NewTable(Keyspace& keyspace, const std::string& name) {
  if (keyspace.HasTableOrView(name)) {
    return std::unexpected(CqlError{
        .code = Code::kAlreadyExists,
        .message = fmt::format("Cannot add already existing table \"{}\" to keyspace \"{}\"", name,
                               keyspace.name),
        .subject = name,
        .keyspace = keyspace.name});
  }
  if (const CqlStatus named = CheckName("Table", name, kTableNameBytesMax); !named) {
    return Refuse(Code::kConfiguration, "{}", named.error().message);
  }
  const tables::TableId id = keyspace.next_table++;
  return Table{.keyspace = keyspace.name,
               .name = name,
               .version = {id, keyspace.revision + 1},
               .created_id = id};
}

CqlStatus CheckName(std::string_view what, std::string_view name, std::size_t bytes_max) {
  if (name.size() <= bytes_max && name.find_first_not_of(kNameCharacters) == std::string_view::npos)
    return {};
  return Invalid("{} name must have at most {} letters, digits and underscores", what, bytes_max);
}

CqlResult<SchemaChange> Define(Keyspace& keyspace, const Definition& definition) {
  if (definition.object == Definition::Object::kType) return ChangeType(keyspace, definition);
  if (definition.object == Definition::Object::kView) return DefineView(keyspace, definition);
  const bool creates =
      definition.object == Definition::Object::kTable && definition.action == Action::kCreate;
  return creates ? CreateTable(keyspace, definition) : ChangeTable(keyspace, definition);
}

}  // namespace coterie::cql
