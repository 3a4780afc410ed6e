#include "cql/schema/schema.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/contains.h"
#include "cql/parse/parse.h"
#include "cql/schema/options.h"
#include "cql/types/text.h"
#include "placement/hash_range.h"

namespace coterie::cql {
namespace {

constexpr std::uint64_t kDefinitionFormat = 1;
/// Each index is followed by its options. It is written only for a keyspace that needs it.
constexpr std::uint64_t kFormatWithIndexOptions = 2;
/// Each table is also followed by its views.
constexpr std::uint64_t kFormatWithViews = 3;
/// The same layout, for a keyspace with `entries_checked`.
constexpr std::uint64_t kFormatWithCheckedEntries = 4;
/// User-defined types are expanded where they are used, so these bound what a few of them can cost.
constexpr std::size_t kTypeSizeMax = 2000;
constexpr int kTypeDepthMax = 32;
/// An entry that a late write brings back is only stale, so its tombstone need not wait.
constexpr std::uint32_t kIndexGraceSeconds = 0;

using FindUserType = std::function<CqlResult<Type>(const std::string& name, int depth)>;

void Freeze(Type& type) {
  type.frozen = !type.is_scalar();
  for (Type& part : type.parts) Freeze(part);
}

CqlStatus CheckParts(const Type& type) {
  for (const Type& part : type.parts) {
    if (part.id == TypeId::kCounter)
      return Invalid("Counters are not allowed inside {}", ToText(type));
    if (part.is_multi_cell()) {
      return Invalid("Non-frozen collections and types are not allowed inside collections: {}",
                     ToText(type));
    }
  }
  const bool sorts = type.id == TypeId::kSet || type.id == TypeId::kMap;
  if (sorts && type.parts.front().Contains(TypeId::kDuration)) {
    return Invalid("Durations are not allowed inside sets or as map keys: {}", ToText(type));
  }
  return {};
}

CqlResult<Type> Resolve(const std::string& keyspace, const ast::TypeName& name, bool frozen,
                        int depth, const FindUserType& find) {
  if (depth > kTypeDepthMax) return Invalid("Types may nest at most {} deep", kTypeDepthMax);
  if (name.is_class) {
    if (const auto known = FindClass(name.name.name)) return *known;
    return Invalid("Coterie does not support custom types");
  }
  const std::string_view word =
      name.quoted || !name.name.keyspace.empty() ? "" : std::string_view(name.name.name);
  const std::size_t count = name.parameters.size();
  Type type;
  if (const auto scalar = FindScalar(word); scalar && count == 0) return Type{*scalar};
  if (word == "frozen" && count == 1) {
    COT_ASSIGN(type, Resolve(keyspace, name.parameters.front(), true, depth, find));
    if (type.is_scalar())
      return Invalid("frozen<> is only allowed on collections, tuples, and user-defined types");
    return type;
  }
  if (count == 0) {
    if (!name.name.keyspace.empty() && name.name.keyspace != keyspace) {
      return Invalid("A user-defined type can only be used in its own keyspace, {}",
                     name.name.keyspace);
    }
    COT_ASSIGN(type, find(name.name.name, depth + 1));
  } else if (!name.dimension.empty()) {
    const std::int64_t dimension =
        DecodeInteger(ParseScalar({TypeId::kInt}, name.dimension).value_or(""));
    if (dimension < 1) return Invalid("The dimension of a vector must be a positive int");
    type = {
        .id = TypeId::kVector, .frozen = true, .dimension = static_cast<std::uint32_t>(dimension)};
    COT_ASSIGN(type.parts.emplace_back(),
               Resolve(keyspace, name.parameters.front(), true, depth + 1, find));
    if (ClassOf(type).size() > UINT16_MAX)
      return Invalid("The type of this vector's elements is too large");
  } else if (word == "tuple" || (word == "map" && count == 2) ||
             ((word == "list" || word == "set") && count == 1)) {
    type.id = word == "tuple" ? TypeId::kTuple
              : word == "map" ? TypeId::kMap
              : word == "set" ? TypeId::kSet
                              : TypeId::kList;
    frozen |= type.id == TypeId::kTuple;
    for (const ast::TypeName& parameter : name.parameters) {
      COT_ASSIGN(Type part, Resolve(keyspace, parameter, frozen, depth + 1, find));
      type.parts.push_back(std::move(part));
      if (type.Size() > kTypeSizeMax) break;
    }
    COT_TRY(CheckParts(type));
  } else {
    return Refuse(Code::kSyntax, "Type {} does not take {} parameters", name.name.name, count);
  }
  if (type.Size() > kTypeSizeMax)
    return Invalid("A type may consist of at most {} types", kTypeSizeMax);
  if (frozen) Freeze(type);
  return type;
}

int DepthOf(const Type& type) {
  int depth = 0;
  for (const Type& part : type.parts) depth = std::max(depth, 1 + DepthOf(part));
  return depth;
}

void PutPairs(std::string& out, const std::map<std::string, std::string>& pairs) {
  PutList(out, pairs, [&](const auto& pair) {
    PutLengthPrefixed(out, pair.first);
    PutLengthPrefixed(out, pair.second);
  });
}

using Pairs = std::vector<std::pair<std::string, std::string>>;
Pairs GetPairs(VarintReader& in) {
  return in.List([&] { return Pairs::value_type{in.Bytes(), in.Bytes()}; });
}

void PutTable(std::string& out, const Table& table, std::uint64_t format) {
  PutLengthPrefixed(out, table.name);
  PutVarint(out, table.version.id);
  PutVarint(out, table.created_id);
  PutVarint(out, table.next_column);
  PutList(out, table.columns, [&](const Column& column) {
    PutLengthPrefixed(out, column.name);
    PutLengthPrefixed(out, ToText(column.type));
    PutVarint(out, column.id);
    PutVarint(out, static_cast<std::uint64_t>(column.kind));
    PutVarint(out, column.descending);
  });
  PutList(out, table.options, [&](const auto& option) {
    PutLengthPrefixed(out, option.first);
    PutLengthPrefixed(out, option.second.text);
    PutVarint(out, option.second.map.has_value());
    if (option.second.map) PutPairs(out, *option.second.map);
  });
  PutList(out, table.indexes, [&](const Index& index) {
    PutLengthPrefixed(out, index.name);
    PutVarint(out, index.id);
    PutVarint(out, index.column);
    PutVarint(out, static_cast<std::uint64_t>(index.target));
    PutLengthPrefixed(out, index.custom_class);
    PutVarint(out, index.built);
    if (format == kDefinitionFormat) return;
    PutPairs(out, index.options);
    PutVarint(out, index.scans);
  });
}

std::unexpected<CqlError> Malformed(const Keyspace& keyspace) {
  return Refuse(Code::kServerError, "The stored schema of keyspace {} is malformed", keyspace.name);
}

CqlResult<Table> GetTable(VarintReader& in, const Keyspace& keyspace,
                          const placement::TableSchema& schema, std::uint64_t format) {
  Table table{.keyspace = keyspace.name,
              .name = in.Bytes(),
              .version = {in.Varint()},
              .created_id = in.Varint()};
  table.next_column = in.Varint32();
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    std::string name = in.Bytes();
    COT_ASSIGN(const ast::TypeName type_name, ParseTypeName(in.View()));
    COT_ASSIGN(Type type, ResolveType(keyspace, type_name));
    table.columns.push_back({std::move(name), std::move(type), in.Varint32(),
                             static_cast<Column::Kind>(in.Varint() % 4), in.Flag()});
  }
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    ast::Option& option = table.options[in.Bytes()];
    option.text = in.Bytes();
    if (!in.Flag()) continue;
    const Pairs pairs = GetPairs(in);
    option.map.emplace(pairs.begin(), pairs.end());
  }
  table.indexes = in.List([&] {
    Index index{in.Bytes(), in.Varint(), in.Varint32(), static_cast<ast::IndexTarget>(in.Varint()),
                in.Bytes(), in.Flag()};
    if (format == kDefinitionFormat) return index;
    for (auto& option : GetPairs(in)) index.options.insert(std::move(option));
    index.scans = in.Flag();
    return index;
  });
  table.Arrange();
  const auto stored = schema.tables.find(table.version.id);
  const bool indexes_known = std::ranges::all_of(table.indexes, [&](const Index& index) {
    return RangeContains(table.columns, index.column, &Column::id);
  });
  if (stored == schema.tables.end() || table.partition_columns == 0 || !indexes_known) {
    return Malformed(keyspace);
  }
  table.version.revision = stored->second.revision;
  table.dropped_columns = stored->second.dropped_columns;
  return table;
}

void PutViews(std::string& out, const Table& base) {
  PutList(out, base.views, [&](const View& view) {
    PutTable(out, view.table, kFormatWithViews);
    PutLengthPrefixed(out, view.where);
    PutVarint(out, view.selects_all);
    PutVarint(out, view.built);
  });
}

CqlStatus GetViews(VarintReader& in, const Keyspace& keyspace, const placement::TableSchema& schema,
                   Table& base) {
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    COT_ASSIGN(Table table, GetTable(in, keyspace, schema, kFormatWithViews));
    for (const Column& column : table.columns) {
      if (!RangeContains(base.columns, column.id, &Column::id)) return Malformed(keyspace);
    }
    base.views.push_back({std::move(table), in.Bytes(), in.Flag(), in.Flag()});
  }
  return {};
}

/// A type may use one that is stored after it.
CqlStatus GetTypes(VarintReader& in, Keyspace& keyspace) {
  std::map<std::string, Pairs> stored;
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    Pairs& fields = stored[in.Bytes()];
    fields = GetPairs(in);
  }
  FindUserType find = [&](const std::string& name, int depth) -> CqlResult<Type> {
    if (const auto known = keyspace.types.find(name); known != keyspace.types.end())
      return known->second;
    const auto fields = stored.find(name);
    if (fields == stored.end() || fields->second.empty()) return Malformed(keyspace);
    Type type{.id = TypeId::kUser, .keyspace = keyspace.name, .name = name};
    for (const auto& [field, text] : fields->second) {
      COT_ASSIGN(const ast::TypeName type_name, ParseTypeName(text));
      COT_ASSIGN(Type part, Resolve(keyspace.name, type_name, false, depth, find));
      type.fields.push_back(field);
      type.parts.push_back(std::move(part));
      if (type.Size() > kTypeSizeMax || DepthOf(type) > kTypeDepthMax) {
        return Invalid("Type {} may consist of at most {} types, nested {} deep", name,
                       kTypeSizeMax, kTypeDepthMax);
      }
    }
    return keyspace.types[name] = std::move(type);
  };
  for (const auto& [name, fields] : stored) COT_TRY(find(name, 0));
  return {};
}

}  // namespace

const Column* Table::FindColumn(std::string_view column) const {
  const auto found = std::ranges::find(columns, column, &Column::name);
  return found == columns.end() ? nullptr : &*found;
}

const Column& Table::ColumnById(tables::ColumnId id) const {
  return *std::ranges::find(columns, id, &Column::id);
}

CqlResult<const Column*> Table::GetColumn(std::string_view column) const {
  if (const Column* const found = FindColumn(column)) return found;
  return Unknown("Undefined column name {} in table {}.{}", QuoteName(column), keyspace, name);
}

void Table::Arrange() {
  // Key columns keep their order. The others sort by name.
  for (std::size_t i = 0; i < columns.size(); ++i) columns[i].position = i;
  std::ranges::sort(columns, {}, [](const Column& column) {
    return std::tuple(column.kind, column.is_key() ? column.position : 0,
                      std::string_view(column.name));
  });
  for (std::size_t i = 0; i < columns.size(); ++i) columns[i].position = i;
  partition_columns = std::ranges::count(columns, Column::Kind::kPartitionKey, &Column::kind);
  clustering_columns = std::ranges::count(columns, Column::Kind::kClustering, &Column::kind);
}

const Table* Keyspace::FindIndexed(std::string_view index) const {
  for (const auto& [table_name, table] : tables) {
    if (RangeContains(table.indexes, index, &Index::name)) return &table;
  }
  return nullptr;
}

ViewRef Keyspace::FindView(std::string_view view) const {
  for (const auto& [table_name, table] : tables) {
    for (const View& one : table.views) {
      if (one.table.name == view) return {&table, &one};
    }
  }
  return {};
}

bool Keyspace::HasEntries() const {
  return std::ranges::any_of(tables, [](const auto& one) {
    return !one.second.indexes.empty() || !one.second.views.empty();
  });
}

std::string StoredName(std::string_view keyspace) {
  std::string stored;
  for (const char c : keyspace) {
    const bool capital = c >= 'A' && c <= 'Z';
    if (capital) stored.push_back('-');
    stored.push_back(capital ? static_cast<char>(c - 'A' + 'a') : c);
  }
  return stored;
}

std::string KeyspaceName(std::string_view stored) {
  std::string name;
  for (const char c : stored) {
    if (name.ends_with('-') && c >= 'a' && c <= 'z') {
      name.back() = static_cast<char>(c - 'a' + 'A');
    } else {
      name.push_back(c);
    }
  }
  return name;
}

CqlResult<Type> ResolveType(const Keyspace& keyspace, const ast::TypeName& name) {
  return Resolve(keyspace.name, name, false, 0,
                 [&](const std::string& type, int) -> CqlResult<Type> {
                   const auto found = keyspace.types.find(type);
                   if (found == keyspace.types.end())
                     return Unknown("Unknown type {}.{}", keyspace.name, type);
                   return found->second;
                 });
}

bool UsesType(const Type& type, std::string_view name) {
  return (type.id == TypeId::kUser && type.name == name) ||
         std::ranges::any_of(type.parts, [&](const Type& part) { return UsesType(part, name); });
}

placement::TableSchema EncodeSchema(const Keyspace& keyspace) {
  placement::TableSchema schema{.revision = keyspace.revision + 1,
                                .next_table = keyspace.next_table};
  std::string& out = schema.definition;
  std::uint64_t format = kDefinitionFormat;
  for (const auto& [name, table] : keyspace.tables) {
    for (const Index& index : table.indexes) {
      if (index.scans || !index.options.empty()) format = std::max(format, kFormatWithIndexOptions);
    }
    if (!table.views.empty()) format = kFormatWithViews;
  }
  if (keyspace.entries_checked && keyspace.HasEntries()) format = kFormatWithCheckedEntries;
  PutVarint(out, format);
  PutPairs(out, keyspace.replication);
  PutList(out, keyspace.types, [&](const auto& entry) {
    const Type& type = entry.second;
    PutLengthPrefixed(out, type.name);
    PutVarint(out, type.fields.size());
    for (std::size_t i = 0; i < type.fields.size(); ++i) {
      PutLengthPrefixed(out, type.fields[i]);
      PutLengthPrefixed(out, ToText(type.parts[i]));
    }
  });
  PutList(out, keyspace.tables, [&](const auto& entry) {
    const Table& table = entry.second;
    PutTable(out, table, format);
    if (format >= kFormatWithViews) PutViews(out, table);
    for (const View& view : table.views)
      schema.tables[view.table.version.id] = {table.version.revision, kIndexGraceSeconds};
    const auto grace_s = static_cast<std::uint32_t>(IntegerOption(table, "gc_grace_seconds"));
    schema.tables[table.version.id] = {table.version.revision, grace_s, table.dropped_columns};
    for (const Index& index : table.indexes)
      schema.tables[index.id] = {table.version.revision, kIndexGraceSeconds};
  });
  return schema;
}

CqlResult<Keyspace> DecodeSchema(const placement::Keyspace& stored) {
  const placement::TableSchema& schema = *stored.schema;
  Keyspace keyspace{
      .name = KeyspaceName(stored.promise.name),
      .stored_name = stored.promise.name,
      .first_shard = stored.shards.front().id,
      .replicas = stored.promise.replicas,
      .data_centers = stored.promise.data_centers,
      .shards = placement::HasSplit(stored.shards) ? stored.promise.shards : stored.shards.size(),
      .durable_writes = stored.promise.durability != keyspace::Durability::kMemory,
      .revision = schema.revision,
      .next_table = schema.next_table};
  if (schema.revision > 0) {
    VarintReader in(schema.definition);
    const std::uint64_t format = in.Varint();
    if (format < kDefinitionFormat || format > kFormatWithCheckedEntries)
      return Malformed(keyspace);
    keyspace.entries_checked = format == kFormatWithCheckedEntries;
    for (auto& [name, value] : GetPairs(in)) keyspace.replication[name] = std::move(value);
    COT_TRY(GetTypes(in, keyspace));
    for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
      COT_ASSIGN(Table table, GetTable(in, keyspace, schema, format));
      if (format >= kFormatWithViews) COT_TRY(GetViews(in, keyspace, schema, table));
      keyspace.tables[table.name] = std::move(table);
    }
    if (!in.Finished()) return Malformed(keyspace);
  }
  // A restore or the admin API may have placed it differently than CQL declared.
  if (keyspace.replication.empty() ||
      keyspace.replication.contains("replication_factor") != keyspace.data_centers.empty()) {
    keyspace.replication = ReplicationOf(stored.promise);
  }
  return keyspace;
}

}  // namespace coterie::cql
