#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/sql.pb.h"
#include "coterie/txn.pb.h"
#include "sql/error.h"
#include "sql/types/datum.h"

namespace coterie::sql {

/// Objects that every database has.
inline constexpr Oid kPgCatalog = 11, kPublic = 2200, kInformationSchema = 13000,
                     kPostgresRole = 10;
/// The schema of a session's own tables, which no other sees.
inline constexpr Oid kTemporary = 12;
/// The first that users' objects have; enums have those of types/enums.h.
inline constexpr Oid kFirstUserOid = 16384;
/// The first that objects of kTemporary have, each session's for itself.
inline constexpr Oid kFirstTemporaryOid = 0x7000'0000;
inline constexpr std::size_t kColumnsMax = 1600;
inline constexpr std::size_t kRelationsMax = 20'000;

/// A table, view or sequence, and what follows from what the catalog keeps of it.
struct Table {
  explicit Table(catalog::Relation relation);

  catalog::Relation stored;
  std::vector<Oid> types;  ///< by column, dropped ones too
  Row missing;             ///< what rows have that are older than the column
  std::string prefix;      ///< of its rows' keys; of a sequence: the key of its state

  Oid oid() const { return stored.oid(); }
  const std::string& name() const { return stored.name(); }
  bool is_table() const { return stored.kind() == "r"; }
  /// A table whose rows are what a SELECT gives of another's (views/inline_views.h).
  bool is_inline_view() const { return stored.source() != 0; }
  /// As pg_class has it.
  char kind() const { return is_inline_view() || stored.materialized() ? 'm' : stored.kind()[0]; }
  bool is_temporary() const { return stored.schema() == kTemporary; }
  /// It is computed from the catalog.
  bool is_system() const { return is_table() && stored.storage() == 0; }
  /// Null: it has none.
  const catalog::Index* primary() const;
  /// Those of its rows and of its indexes.
  std::set<std::uint32_t> Storages() const;
  /// From 0; -1: none of that name.
  int ColumnOf(std::string_view column) const;
};
using TablePtr = std::shared_ptr<const Table>;
using EnumPtr = std::shared_ptr<const catalog::Enum>;
using FunctionPtr = std::shared_ptr<const catalog::Function>;

/// What there is in a database, as of one version. A copy is cheap enough for each transaction that
/// changes it.
class Catalog {
 public:
  /// Of a database that nobody has used yet.
  Catalog();
  /// What is stored: the version's value, "" if there is none, and all entries. Error: XX001.
  static SqlResult<std::shared_ptr<const Catalog>> Read(std::string_view version,
                                                        const std::vector<txn::Item>& entries);

  std::uint64_t version() const { return version_.number(); }

  /// Null: there is none.
  TablePtr Find(Oid schema, std::string_view name) const;
  TablePtr Find(Oid table) const;
  /// With the table that has it.
  struct Index {
    TablePtr table;
    const catalog::Index* index = nullptr;
  };
  Index FindIndex(Oid oid) const;
  Index FindIndex(Oid schema, std::string_view name) const;
  /// 0: there is none.
  Oid SchemaOf(std::string_view name) const;
  std::string_view SchemaName(Oid oid) const;
  const std::map<Oid, catalog::Schema>& schemas() const { return schemas_; }
  const std::map<Oid, TablePtr>& tables() const { return tables_; }
  /// Whether a relation or an index has the name.
  bool IsTaken(Oid schema, std::string_view name) const;
  /// Null: there is none.
  EnumPtr FindEnum(Oid oid) const;
  EnumPtr FindEnum(Oid schema, std::string_view name) const;
  const std::map<Oid, EnumPtr>& enums() const { return enums_; }
  const std::map<Oid, FunctionPtr>& functions() const { return functions_; }
  const std::map<Oid, catalog::Extension>& extensions() const { return extensions_; }
  /// The same with a session's own tables, or without any.
  std::shared_ptr<Catalog> With(const std::vector<TablePtr>& temporary) const;

  // What changes it. Each gives the record that is to be stored, for EntryKey.

  std::string Put(catalog::Relation relation);
  std::string Put(catalog::Schema schema);
  std::string Put(catalog::Enum type);
  std::string Put(catalog::Function function);
  std::string Put(catalog::Extension extension);
  void Remove(Oid oid);
  Oid NewOid();
  /// From now on they are a session's own, from `next` on; null: everybody's.
  void DrawOids(Oid* next) { own_oids_ = next; }
  /// To be called once before a transaction's first change.
  void NextVersion() { version_.set_number(version_.number() + 1); }
  std::string VersionRecord() const { return version_.SerializeAsString(); }

 private:
  void Enter(TablePtr table);
  void Leave(Oid oid);

  catalog::Version version_;
  std::map<Oid, TablePtr> tables_;
  std::map<Oid, catalog::Schema> schemas_;
  std::map<Oid, EnumPtr> enums_;
  std::map<Oid, FunctionPtr> functions_;
  std::map<Oid, catalog::Extension> extensions_;
  Oid* own_oids_ = nullptr;
  std::map<std::pair<Oid, std::string>, Oid, std::less<>> names_;  // of tables and indexes
  std::map<Oid, Oid> index_tables_;
};
using CatalogPtr = std::shared_ptr<const Catalog>;

/// The tables of pg_catalog, by name: their columns. What is in them system/system_tables.cc
/// computes.
const std::map<std::string, TablePtr, std::less<>>& SystemTables();
/// Those of information_schema, which are queries over them.
const std::map<std::string, TablePtr, std::less<>>& InformationViews();

}  // namespace coterie::sql
