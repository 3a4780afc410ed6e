#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "coterie/sql.pb.h"
#include "coterie/txn.pb.h"
#include "sql/catalog/objects.h"
#include "sql/catalog/persistent_map.h"
#include "sql/error.h"
#include "sql/types/datum.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

/// Objects that every database has.
inline constexpr Oid kPgCatalog = 11, kPublic = 2200, kInformationSchema = 13000,
                     kPostgresRole = 10;
/// It is built in, and cannot be changed. pg_dump skips extensions with such low OIDs.
inline constexpr Oid kPlpgsqlExtension = 13500;
/// The schema of a session's own tables, which no other sees.
inline constexpr Oid kTemporary = 12;
/// The first that users' objects have; enums have those of types/enums.h.
inline constexpr Oid kFirstUserOid = 16384;
/// The first that objects of kTemporary have, each session's for itself.
inline constexpr Oid kFirstTemporaryOid = 0x7000'0000;
inline constexpr std::size_t kColumnsMax = 1600;
inline constexpr std::size_t kRelationsMax = 100'000;

/// A table, view or sequence, and what follows from what the catalog keeps of it.
struct Table {
  explicit Table(catalog::Relation relation);

  catalog::Relation stored;
  std::vector<Oid> types;  ///< by column, dropped ones too; of a domain: its PlainType
  RowShapePtr shape;       ///< of its row type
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
  bool is_partitioned() const { return stored.has_partition_key(); }
  bool is_partition() const { return stored.has_partition_bound(); }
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
using DomainPtr = std::shared_ptr<const catalog::Domain>;
using FunctionPtr = std::shared_ptr<const catalog::Function>;

class PartitionMap;

/// A table in two versions of the catalog; null in the one that lacks it.
struct TableChanged {
  TablePtr was;
  TablePtr is;
};

/// The objects of a database, as of one version. Copies share all unchanged entries, so a copy
/// takes constant time. Lookups and changes take logarithmic time, plus that of the answer. Lists
/// are in the order of OIDs. Only listings of the whole database should walk tables().
class Catalog {
 public:
  /// Of a database that nobody has used yet.
  Catalog();
  /// What is stored: the version's value, "" if there is none, and all entries. Error: XX001.
  static SqlResult<std::shared_ptr<const Catalog>> Read(std::string_view version,
                                                        const std::vector<txn::Item>& entries);
  /// A later version, given the stored entry of each object that has changed since this one;
  /// nullopt for a dropped one. Error: XX001.
  SqlResult<std::shared_ptr<const Catalog>> Advance(
      std::string_view version, std::span<const Oid> changed,
      std::span<const std::optional<std::string>> entries) const;

  std::uint64_t version() const { return version_.number(); }
  Oid next_oid() const { return version_.next_oid(); }
  /// False: the migration has yet to rebuild what splits words by the rules of version 11.
  bool has_postgres_words() const { return version() == 0 || version_.postgres_words(); }
  /// An estimate of its memory.
  std::size_t bytes() const { return bytes_; }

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
  const PersistentMap<Oid, catalog::Schema>& schemas() const { return schemas_; }
  const PersistentMap<Oid, TablePtr>& tables() const { return tables_; }
  /// Whether a relation or an index has the name.
  bool IsTaken(Oid schema, std::string_view name) const;
  /// Null: there is none.
  EnumPtr FindEnum(Oid oid) const;
  EnumPtr FindEnum(Oid schema, std::string_view name) const;
  DomainPtr FindDomain(Oid oid) const;
  DomainPtr FindDomain(Oid schema, std::string_view name) const;
  /// The relation that has this row type.
  TablePtr FindRowType(Oid type) const;
  FunctionPtr FindFunction(Oid oid) const;
  ObjectPtr FindObject(Oid oid) const;
  ObjectPtr FindObject(ObjectKind kind, Oid schema, std::string_view name) const;
  const PersistentMap<Oid, ObjectPtr>& objects() const { return objects_; }
  /// Null: it is not installed. The result is valid until the catalog changes.
  const catalog::Extension* FindExtension(std::string_view name) const;
  const PersistentMap<Oid, DomainPtr>& domains() const { return domains_; }
  const PersistentMap<Oid, EnumPtr>& enums() const { return enums_; }
  const PersistentMap<Oid, FunctionPtr>& functions() const { return functions_; }
  const PersistentMap<Oid, catalog::Extension>& extensions() const { return extensions_; }

  /// In all schemas.
  std::vector<FunctionPtr> FunctionsNamed(std::string_view name) const;
  bool HasFunctionNamed(std::string_view name) const;
  /// The tables that have the name or an index of that name, in all schemas.
  std::vector<TablePtr> TablesNamed(std::string_view name) const;
  /// Those of a schema that have a constraint of that name, of any kind.
  std::vector<TablePtr> TablesWithConstraint(Oid schema, std::string_view name) const;
  /// The entry that an index, constraint, trigger, policy or row type is stored in; 0: none.
  Oid EntryOfPart(Oid part) const;
  /// The same if that entry is a relation; otherwise null.
  TablePtr TableOfPart(Oid part) const { return Find(EntryOfPart(part)); }
  /// The table whose rows or index entries are in a storage; null: there is none.
  TablePtr TableOfStorage(std::uint32_t storage) const;
  /// The tables with a foreign key that references `table`, which may be among them.
  std::vector<TablePtr> ReferencingTables(Oid table) const;
  bool IsReferenced(Oid table) const;
  /// The direct partitions or inheritance children of a table.
  std::vector<Oid> ChildrenOf(Oid table) const;
  bool HasChildren(Oid table) const;
  /// What `build` returns for a partitioned table. All threads and versions share the result until
  /// the table or one of its direct partitions changes, so it must not depend on anything else.
  std::shared_ptr<const PartitionMap> CachedPartitions(
      Oid table, const std::function<std::shared_ptr<const PartitionMap>()>& build) const;
  /// The sequences that a table's columns own.
  std::vector<TablePtr> OwnedSequences(Oid table) const;
  /// The entries of a schema, without the members of its extensions.
  std::vector<Oid> MembersOf(Oid schema) const;
  /// The entries that have a dependency on an object or on its array type (dependencies.h). A row
  /// type is an object of its own.
  std::vector<Oid> DependentsOf(Oid object) const;
  /// The tables that have a view's query or a default without bindings, except serial columns
  /// whose sequence has none of the names.
  std::vector<TablePtr> UnboundDefinitions(const std::vector<std::string>& sequences) const;
  std::vector<TablePtr> InlineViews() const;

  /// The tables that differ between `before` and this. The time depends on their number if one
  /// catalog was derived from the other. Otherwise all tables count as different.
  std::vector<TableChanged> TablesChangedSince(const Catalog& before) const;
  /// The same for entries of all kinds.
  std::vector<Oid> EntriesChangedSince(const Catalog& before) const;

  /// The same with a session's own tables and functions, or without any.
  std::shared_ptr<Catalog> With(const std::vector<TablePtr>& temporary,
                                const std::vector<FunctionPtr>& functions = {}) const;

  /// This catalog of an open transaction, as the next version after `newer`. `changed`: the entries
  /// that others have changed since it began. Requires: the transaction has changed none of those.
  std::shared_ptr<Catalog> Rebased(const Catalog& newer, std::span<const Oid> changed) const;

  // What changes it. Each gives the record that is to be stored, for EntryKey.

  std::string Put(catalog::Relation relation);
  std::string Put(catalog::Schema schema);
  std::string Put(catalog::Enum type);
  std::string Put(catalog::Domain type);
  std::string Put(catalog::Function function);
  /// Also enters its members, which have no record of their own.
  std::string Put(catalog::Extension extension);
  std::string Put(catalog::Object object);
  void Remove(Oid oid);
  Oid NewOid();
  void SetPostgresWords(bool has) { version_.set_postgres_words(has); }
  void SetNextOid(Oid next) { version_.set_next_oid(next); }
  /// From now on they are a session's own, from `next` on; null: everybody's.
  void DrawOids(Oid* next) { own_oids_ = next; }
  /// To be called once before a transaction's first change.
  void NextVersion();
  std::string VersionRecord() const { return version_.SerializeAsString(); }
  /// The entry of an object is written in this version.
  void NoteChange(Oid oid);
  /// For ChangesKey: the entries that were noted since NextVersion.
  std::string ChangesRecord() const;

 private:
  enum class NameKind : std::uint8_t {
    kRelation,
    kType,
    kFunction,
    kConstraint,
    kUnbound,
    kObject
  };
  /// Kind, name, schema and object. The name is a view of the object's entry.
  using NameKey = std::tuple<NameKind, std::string_view, Oid, Oid>;
  enum class LinkKind : std::uint8_t {
    kMember,
    kPart,
    kStorage,
    kForeignKey,
    kChild,
    kSequence,
    kInlineView,
    kDependent
  };
  /// Kind, the object or storage that is looked up, and the entry that is found.
  using LinkKey = std::tuple<LinkKind, Oid, Oid>;
  /// What one entry adds to names_, links_ and bytes_.
  struct Keys {
    std::vector<NameKey> names;
    std::vector<LinkKey> links;
    std::size_t bytes = 0;
  };

  // catalog_keys.cc
  static Keys KeysOf(const catalog::Relation& relation);
  static Keys KeysOf(const catalog::Enum& type);
  static Keys KeysOf(const catalog::Domain& type);
  static Keys KeysOf(const catalog::Function& function);
  static Keys KeysOf(const catalog::Extension& extension);
  static Keys KeysOf(const catalog::Object& object);
  static std::size_t BytesOf(const Keys& keys);
  void AddKeys(const Keys& keys);
  void RemoveKeys(const Keys& keys);
  /// `schema` 0: in any.
  std::vector<Oid> Named(NameKind kind, std::string_view name, Oid schema) const;
  Oid FirstNamed(NameKind kind, std::string_view name, Oid schema) const;
  std::vector<Oid> Linked(LinkKind kind, Oid key) const;
  Oid FirstLinked(LinkKind kind, Oid key) const;
  /// The relations among them, and the tables of the indexes among them.
  std::vector<TablePtr> TablesOf(const std::vector<Oid>& oids) const;

  struct PartitionCache;
  void ResetPartitionCaches(const Table& changed);

  /// Returns false if it is not an entry.
  bool Load(const std::string& record);
  // Each replaces the entry that has the same OID.
  void Enter(TablePtr table);
  void Enter(catalog::Schema schema);
  void Enter(EnumPtr type);
  void Enter(DomainPtr type);
  void Enter(FunctionPtr function);
  void Enter(catalog::Extension extension);
  void Enter(ObjectPtr object);

  catalog::Version version_;
  PersistentMap<Oid, TablePtr> tables_;
  PersistentMap<Oid, catalog::Schema> schemas_;
  PersistentMap<Oid, EnumPtr> enums_;
  PersistentMap<Oid, DomainPtr> domains_;
  PersistentMap<Oid, FunctionPtr> functions_;
  PersistentMap<Oid, catalog::Extension> extensions_;
  PersistentMap<Oid, ObjectPtr> objects_;
  PersistentMap<std::string, Oid> schema_names_;
  PersistentMap<NameKey, bool> names_;
  PersistentMap<LinkKey, bool> links_;
  PersistentMap<Oid, std::shared_ptr<PartitionCache>> partitions_;
  PersistentMap<Oid, bool> changed_;  // since NextVersion
  std::size_t bytes_ = 0;
  Oid* own_oids_ = nullptr;
};
using CatalogPtr = std::shared_ptr<const Catalog>;

/// The tables of pg_catalog, by name: their columns. What is in them system/system_tables.cc
/// computes.
const std::map<std::string, TablePtr, std::less<>>& SystemTables();
/// Those of information_schema, which are queries over them.
const std::map<std::string, TablePtr, std::less<>>& InformationViews();

}  // namespace coterie::sql
