#include "cql/describe.h"

#include <algorithm>
#include <set>
#include <utility>

#include "cql/schema/statements.h"

namespace coterie::cql {
namespace {

using Object = ast::Describe::Object;

class Description {
 public:
  void AddKeyspace(const Keyspace& keyspace, bool with_contents) {
    Add(keyspace.name, "keyspace", keyspace.name, CreateStatement(keyspace));
    if (!with_contents) return;
    std::set<std::string> added;
    for (const auto& [name, type] : keyspace.types) AddWithParts(keyspace, type, added);
    for (const auto& [name, table] : keyspace.tables) AddTable(table, true);
  }
  void AddType(const Type& type) { Add(type.keyspace, "type", type.name, CreateStatement(type)); }
  void AddTable(const Table& table, bool with_indexes) {
    Add(table.keyspace, "table", table.name, CreateStatement(table));
    for (const Index& index : table.indexes) {
      if (with_indexes) AddIndex(table, index);
    }
    for (const View& view : table.views) {
      if (with_indexes) AddView(table, view);
    }
  }
  void AddView(const Table& base, const View& view) {
    Add(base.keyspace, "materialized_view", view.table.name, CreateStatement(base, view));
  }
  void AddIndex(const Table& table, const Index& index) {
    Add(table.keyspace, "index", index.name, CreateStatement(table, index));
  }
  bool empty() const { return rows_.empty(); }

  Response Finish(bool with_statements) {
    ColumnSpecs columns;
    for (const char* const name : {"keyspace_name", "type", "name", "create_statement"})
      columns.push_back({"system", "describe", name, {TypeId::kText}});
    if (with_statements) return RowsOf(std::move(columns), std::move(rows_));
    columns.pop_back();
    for (Values& row : rows_) row.pop_back();
    return RowsOf(std::move(columns), std::move(rows_));
  }

 private:
  void Add(const std::string& keyspace, std::string type, const std::string& name,
           std::string statement) {
    rows_.push_back({QuoteName(keyspace), std::move(type), QuoteName(name), std::move(statement)});
  }
  /// A type comes after those that it uses, so that the statements can be run in order.
  void AddWithParts(const Keyspace& keyspace, const Type& type, std::set<std::string>& added) {
    if (type.id == TypeId::kUser && !added.insert(type.name).second) return;
    for (const Type& part : type.parts) AddWithParts(keyspace, part, added);
    if (type.id == TypeId::kUser) AddType(keyspace.types.at(type.name));
  }

  std::vector<Values> rows_;
};

Response DescribeCluster(const Call& call) {
  ColumnSpecs columns;
  for (const char* const name : {"cluster", "partitioner", "snitch"})
    columns.push_back({"system", "describe", name, {TypeId::kText}});
  return RowsOf(std::move(columns), {{call.engine.host().cluster_name, "Murmur3Partitioner",
                                      "GossipingPropertyFileSnitch"}});
}

Response DescribeMany(const Call& call, const Catalog& catalog, const ast::Describe& describe) {
  const Object object = describe.object;
  Description description;
  for (const auto& [name, keyspace] : catalog.keyspaces()) {
    if (object == Object::kKeyspaces) description.AddKeyspace(*keyspace, false);
    if (object == Object::kSchema && (describe.full || !keyspace->is_system))
      description.AddKeyspace(*keyspace, true);
    if (!call.keyspace.empty() && call.keyspace != name) continue;
    for (const auto& [table_name, table] : keyspace->tables) {
      if (object == Object::kTables) description.AddTable(table, false);
    }
    for (const auto& [type_name, type] : keyspace->types) {
      if (object == Object::kTypes) description.AddType(type);
    }
  }
  return description.Finish(object == Object::kSchema);
}

}  // namespace

CqlResult<Response> RunDescribe(const Call& call, const ast::Describe& describe) {
  const std::shared_ptr<const Catalog> catalog = call.engine.catalog();
  const Object object = describe.object;
  const std::string& name = describe.name.name;
  if (object == Object::kCluster) return DescribeCluster(call);
  if (name.empty() && object != Object::kKeyspace) return DescribeMany(call, *catalog, describe);
  Description description;
  const bool unqualified = object == Object::kAny && describe.name.keyspace.empty();
  if (object == Object::kKeyspace ||
      (unqualified && (call.keyspace.empty() || catalog->Find(name) != nullptr))) {
    COT_ASSIGN(const KeyspacePtr keyspace, catalog->Get(name.empty() ? call.keyspace : name));
    description.AddKeyspace(*keyspace, !describe.only);
    return description.Finish(true);
  }
  COT_ASSIGN(const KeyspacePtr keyspace, catalog->Get(call.KeyspaceOf(describe.name)));
  const auto may_be = [&](Object kind) {
    return description.empty() && (object == kind || object == Object::kAny);
  };
  if (may_be(Object::kTable) && keyspace->tables.contains(name))
    description.AddTable(keyspace->tables.at(name), true);
  if (const Table* const table = keyspace->FindIndexed(name);
      may_be(Object::kIndex) && table != nullptr) {
    description.AddIndex(*table, *std::ranges::find(table->indexes, name, &Index::name));
  }
  if (const ViewRef found = keyspace->FindView(name);
      may_be(Object::kView) && found.view != nullptr)
    description.AddView(*found.base, *found.view);
  if (may_be(Object::kType) && keyspace->types.contains(name))
    description.AddType(keyspace->types.at(name));
  if (description.empty()) return Invalid("'{}' not found in keyspace '{}'", name, keyspace->name);
  return description.Finish(true);
}

}  // namespace coterie::cql
