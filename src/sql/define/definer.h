#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "sql/bind/binder.h"
#include "sql/catalog/dependencies.h"
#include "sql/catalog/layout.h"
#include "sql/define/security/definition_guard.h"
#include "sql/define/violations.h"
#include "sql/state/work.h"

namespace coterie::sql {

/// Runs one statement that changes the catalog, within the session's transaction: the rest of that
/// sees it at once, others when it is committed. serve/schema_change.h takes its locks.
class Definer {
 public:
  /// All outlive it.
  Definer(SessionState& session, Work& work, std::string_view text);

  /// Whether it is such a statement.
  static bool Takes(const Node* statement);
  static bool IsTemporary(const PgQuery__RangeVar& name);
  /// The same, or search_path makes it so.
  bool BecomesTemporary(const PgQuery__RangeVar& name) const;
  /// Whether it is CREATE TEMP TABLE, which leaves everybody's catalog as it is.
  static bool MakesTemporary(const Node* statement);
  /// Answers its tag. Errors: 42P07, 42P01, 2BP01, 0A000 ...
  runtime::Task<SqlResult<std::string>> Run(const Node* statement);

  /// An index that Run makes is only there for writers at first: see catalog/building.h.
  void BuildOnline() { online_ = true; }
  /// That one; 0: none was made.
  Oid building() const { return building_; }
  /// It is there for all; if not `good`, for nobody any more. Instead of Run.
  runtime::Task<SqlStatus> EndBuilding(Oid index, bool good);

  // The rest is for the code that runs statements (statements.h).

  using Done = runtime::Task<SqlStatus>;
  using Relation = catalog::Relation;

  SessionState& session() const { return session_; }
  Work& work() const { return work_; }
  std::string_view text() const { return text_; }
  /// With the statement's changes so far. The session sees them after Show.
  Catalog& current() const { return *catalog_; }
  /// As it was before the statement.
  const CatalogPtr& before() const { return before_; }
  /// Over `current`, along the session's search path.
  CatalogNames names() const { return {catalog_, session_.SearchPath(), session_.names().rules}; }
  DefinitionGuard& guard() { return guard_; }
  void SetTag(std::string tag) { tag_ = std::move(tag); }

#include "sql/define/definer_tables.inc"

  // materialized_views.cc
  Done CreateMaterializedView(const PgQuery__CreateTableAsStmt* statement);
  Done Refresh(const PgQuery__RefreshMatViewStmt* statement);
  runtime::Task<SqlResult<std::uint64_t>> Populate(Oid view);

  // extensions.cc
  /// Keeps a member's owner, privileges and comment in the entry of its extension.
  SqlStatus StoreMember(Oid member, const catalog::Security& security, const std::string& comment);
  SqlStatus DropExtension(std::string_view name, bool missing_ok);
  /// Error: 42704.
  SqlResult<catalog::Extension> FindExtension(std::string_view name) const;

  // comments.cc
  SqlStatus Comment(const PgQuery__CommentStmt& statement);
  SqlStatus CommentOnRelation(const PgQuery__CommentStmt& statement);
  SqlStatus CommentOnIndex(const std::vector<std::string>& name, const char* comment);

  // inline_views.cc
  Done CreateInlineView(const PgQuery__CreateTableAsStmt* statement);
  /// From all rows of its source. Requires: it has none, and the session sees it.
  Done FillInlineView(Oid view);
  /// Their source has a new storage, which is empty.
  Done EmptyInlineViews(Oid source);
  /// Those that are made from a table that goes; or that it is one itself.
  SqlStatus DropInlineViews(const Table& table);
  /// Error: 2BP01, the statement has changed what one of them means.
  SqlStatus CheckInlineViews();

  // rename.cc
  SqlStatus Rename(const PgQuery__RenameStmt& statement);
  SqlStatus RenameSchema(const std::string& from, std::string name);
  SqlStatus RenameRelation(const std::string& name, Relation* table);
  SqlStatus RenameIndex(Oid oid, const std::string& name, Relation* table);
  SqlStatus RenameConstraint(const std::string& from, const std::string& to, Relation* table);

  // types.cc
  /// Types are named like tables: "type "t" already exists".
  SqlStatus RefuseTakenType(Oid schema, std::string_view name) const;

  // drop.cc
  Done Drop(const PgQuery__DropStmt* statement);
  /// With its partitions, sequences and inline views.
  SqlStatus DropRelation(Oid oid, bool cascade);
  /// Error: 2BP01, a constraint or a partitioned index requires it.
  SqlStatus DropIndex(Oid oid);
  /// With the partitions' indexes that are attached to it.
  SqlStatus RemoveIndex(Oid oid);
  Done DropSchema(std::string name, bool cascade);
  /// Entries of any kind that are still there, and then their dependents.
  Done DropObjects(std::vector<Oid> entries, bool cascade);
  /// A relation, type, function or extension, with the functions of the extension.
  SqlStatus DropMember(Oid oid, bool cascade);
  /// With where it is.
  SqlStatus ForgetSequence(const Table& sequence);
  /// In the order of the statement, with descendants and cascades. Errors: 42501, 42809, 0A000.
  SqlResult<std::vector<Oid>> TruncatedTables(const PgQuery__TruncateStmt& statement);
  Done Truncate(const PgQuery__TruncateStmt* statement);

  // dependencies.cc
  /// Something that needs an object which the statement has dropped.
  struct Dependent {
    PartKind kind = PartKind::kWhole;
    Oid object = 0;  ///< the entry that has the part
    int at = 0;      ///< as in Dependency
    bool automatic = false;
    std::string name;   ///< as errors describe it
    std::string needs;  ///< the same
  };
  /// Of all objects and columns that the statement has dropped. Error: 2BP01, there are some and it
  /// is not to cascade.
  Done DropDependents(bool cascade);
  /// The first part of an entry that lacks something.
  std::optional<Dependent> FindDependent(Oid entry);
  /// `rewrites`: the tables, as they were, whose rows must be rewritten at the end.
  SqlStatus DropDependent(const Dependent& found, std::map<Oid, TablePtr>* rewrites);
  /// A view or a default without bindings, whose text the statement has taken its meaning from.
  std::optional<Dependent> FindUnboundDependent();
  bool IsSound(const Table& table, int column, CatalogPtr catalog);
  /// Error: 0A000, a view, trigger, policy or function reads it.
  SqlStatus RefuseUsedColumn(const Relation& table, int column) const;
  static std::unexpected<SqlError> Depended(std::string_view what, std::string_view by);

  // filling.cc
  /// Gives the table and its indexes storages where they have none.
  Done Place(Relation* table);
  /// Has the storages that they have go, and gives them new ones.
  Done PlaceAnew(Relation* table);
  /// Error 0A000: rows that others write to it meanwhile would not be noticed.
  SqlStatus CheckMayReadAll(const Relation& table) const;
  /// Reads a table from end to end, with the keys of its rows behind their columns.
  static PlanPtr ReadAll(const TablePtr& table);
  /// Stores a changed table, and does to its rows what is to be done.
  Done Finish(TablePtr old, Relation table, Todo todo);
  /// New columns get their defaults.
  Done Refill(TablePtr from, TablePtr to, std::vector<std::pair<int, ExprPtr>> values);
  Done FillIndexes(TablePtr table, const std::set<Oid>* indexes);
  Done Verify(const std::vector<Violation>* checks);

  // definer.cc
  /// Empty if the statement reads and writes no rows.
  Done Start(const Node* statement);
  /// Statements that read and write no rows.
  SqlStatus RunWithoutRows(const Node* statement);
  SqlStatus Save(Relation relation);
  SqlStatus Forget(Oid oid);
  /// The same for what is no relation.
  template <class Object>
  SqlStatus Store(Object object) {
    const Oid oid = object.oid();
    COT_TRY(Touch(oid));
    COT_TRY(guard_.Admit(*catalog_, &object));
    COT_TRY(work_.Put(EntryKey(oid), catalog_->Put(std::move(object))));
    return RefuseTemporaryDependencies(oid);
  }
  /// A function in pg_temp is stored in the session.
  SqlStatus Store(catalog::Function function);
  /// Requires: the caller has checked that all nodes know its kind. Error: 0A000, it is in pg_temp.
  SqlStatus Store(catalog::Object object);
  /// Error: 0A000.
  SqlStatus RefuseTemporaryDependencies(Oid entry) const;
  /// Error: 55006.
  Done SparePrepared();
  /// Writes down that the catalog has changed, if it has.
  SqlStatus NoteVersion();
  /// An entry of the shared catalog is about to be written. Error: 42501.
  SqlStatus Touch(Oid entry);
  const std::vector<Oid>& written_entries() const { return written_entries_; }
  /// Before a query runs. Errors: as SchemaLocks::UseUnchanged.
  Done LockQueryTables(const TableUses* uses);
  /// Numbers are drawn outside of transactions. So a sequence that is new, or begins anew, has
  /// where it is in a storage that only this transaction knows of yet.
  Done PlaceSequences();
  /// `next`: what it gives first; nullopt: its start.
  Done Restart(Relation sequence, std::optional<std::int64_t> next);
  /// Has the session see what was saved so far.
  void Show() { session_.catalog = std::make_shared<Catalog>(*catalog_); }
  SqlResult<TablePtr> Find(const PgQuery__RangeVar& name, std::string_view kinds);
  /// Its `index` is null if the name means none.
  Catalog::Index FindIndex(const PgQuery__RangeVar& name) const;
  std::string NameOf(const Relation& table) const;
  std::string NameOf(Oid type, std::int32_t modifier = -1) const {
    return names().TypeName(type, modifier);
  }
  Binder NewBinder() { return Binder(session_, text_, {}); }

 private:
  SessionState& session_;
  Work& work_;
  const std::string_view text_;
  const CatalogPtr before_;
  std::shared_ptr<Catalog> catalog_;
  DefinitionGuard guard_{session_};
  std::vector<Oid> written_entries_;
  bool touched_ = false;
  bool online_ = false;
  Oid building_ = 0;
  SessionState::Temporary::AtCommit at_commit_{};
  std::string tag_;
};

}  // namespace coterie::sql
