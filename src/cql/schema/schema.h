#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cql/parse/ast.h"
#include "cql/types/error.h"
#include "cql/types/type.h"
#include "model/tables/requests.h"
#include "placement/cluster_map.h"

namespace coterie::cql {

struct Column {
  /// In the order of SELECT *.
  enum class Kind : std::uint8_t { kPartitionKey, kClustering, kStatic, kRegular };
  std::string name;
  Type type;
  tables::ColumnId id = 0;  ///< never used again in its table
  Kind kind = Kind::kRegular;
  bool descending = false;
  std::size_t position = 0;  ///< in Table::columns

  bool is_key() const { return kind <= Kind::kClustering; }
  bool is_static() const { return kind == Kind::kStatic; }
};

struct Index {
  std::string name;
  tables::TableId id = 0;  ///< of the table of its entries
  tables::ColumnId column = 0;
  ast::IndexTarget target = ast::IndexTarget::kDefault;  ///< kDefault: of a scalar
  std::string custom_class;
  bool built = false;  ///< it has the rows that were written before it was created
  std::map<std::string, std::string> options{};
  bool scans = false;  ///< it has no entries, and its queries read the table
};

struct View;

struct Table {
  std::string keyspace;
  std::string name;
  tables::TableVersion version;    ///< TRUNCATE gives it a new ID
  tables::TableId created_id = 0;  ///< its first ID
  std::vector<Column> columns;     ///< in the order of SELECT *
  std::size_t partition_columns = 0;
  std::size_t clustering_columns = 0;
  tables::ColumnId next_column = 0;
  std::vector<tables::ColumnId> dropped_columns;
  ast::Options options;  ///< those that differ from the defaults
  std::vector<Index> indexes;
  std::vector<View> views;

  std::span<const Column> partition_key() const { return {columns.data(), partition_columns}; }
  std::span<const Column> clustering() const {
    return std::span(columns).subspan(partition_columns, clustering_columns);
  }
  std::size_t key_columns() const { return partition_columns + clustering_columns; }
  bool has_counters() const { return columns.back().type.id == TypeId::kCounter; }
  /// Null: there is none.
  const Column* FindColumn(std::string_view column) const;
  const Column& ColumnById(tables::ColumnId id) const;
  /// Error kInvalid.
  CqlResult<const Column*> GetColumn(std::string_view column) const;
  /// Sorts `columns`, and derives their positions and the counts.
  void Arrange();
};

/// A materialized view of the table that lists it.
struct View {
  Table table;  ///< its columns have the base table's IDs, and its own ID is that of its entries
  std::string where;
  bool selects_all = false;
  bool built = false;  ///< it has the rows that were written before it was created
};

/// Both are null if there is no such view.
struct ViewRef {
  const Table* base = nullptr;
  const View* view = nullptr;
};

struct Keyspace {
  std::string name;
  bool is_system = false;
  // From the cluster map.
  std::string stored_name;
  ShardId first_shard;
  std::uint32_t replicas = 1;
  decltype(keyspace::Promise::data_centers) data_centers;
  std::size_t shards = 1;
  bool durable_writes = true;
  /// Its built indexes and views are known to miss no rows (cql/entry_repair.h). It is stored only
  /// if there are any, and needs Feature::kCqlCheckedEntries.
  bool entries_checked = false;
  std::uint64_t revision = 0;
  tables::TableId next_table = 1;

  std::map<std::string, std::string> replication;  ///< as it was declared
  std::map<std::string, Type, std::less<>> types;  ///< not frozen
  std::map<std::string, Table, std::less<>> tables;

  /// The table that has the index; null: there is none.
  const Table* FindIndexed(std::string_view index) const;
  ViewRef FindView(std::string_view view) const;
  /// Whether any table has an index or a view.
  bool HasEntries() const;
  /// Tables and views share their names.
  bool HasTableOrView(std::string_view wanted) const {
    return tables.contains(wanted) || FindView(wanted).view != nullptr;
  }
};
using KeyspacePtr = std::shared_ptr<const Keyspace>;

/// Coterie's names have no capitals and CQL's have no hyphens, so "-a" stands for "A".
std::string StoredName(std::string_view keyspace);
std::string KeyspaceName(std::string_view stored);

/// Errors: kInvalid, for an unknown type or an invalid combination.
CqlResult<Type> ResolveType(const Keyspace& keyspace, const ast::TypeName& name);
/// Whether `type` is, or contains, the user-defined type with this name.
bool UsesType(const Type& type, std::string_view name);

/// The schema of the revision after `keyspace.revision`.
placement::TableSchema EncodeSchema(const Keyspace& keyspace);
/// Errors: kServerError if it is malformed; kInvalid if its types are cyclic or too large.
CqlResult<Keyspace> DecodeSchema(const placement::Keyspace& stored);

}  // namespace coterie::cql
