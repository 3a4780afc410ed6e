#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/catalog/layout.h"
#include "sql/define/violations.h"
#include "sql/state/work.h"

namespace coterie::sql {

/// Runs one statement that changes the catalog, within the session's transaction: the rest of that
/// sees it at once, others when it is committed. Whoever meanwhile changed the catalog, or rows
/// that a new index or constraint is about, makes all of it begin anew: 40001.
class Definer {
 public:
  /// All outlive it.
  Definer(SessionState& session, Work& work, std::string_view text);

  /// Whether it is such a statement.
  static bool Takes(const Node* statement);
  static bool IsTemporary(const PgQuery__RangeVar& name);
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

  /// Something that needs an object which the statement has dropped.
  struct Dependent {
    enum class Kind : std::uint8_t { kObject, kDefault, kColumn, kCheck, kIndex, kForeignKey };
    Kind kind = Kind::kObject;
    Oid object = 0;     ///< a view or a function; of the other kinds: their table
    int at = 0;         ///< among the table's columns, checks, indexes or foreign keys
    std::string name;   ///< as errors describe it
    std::string needs;  ///< the same
  };
  /// One that a foreign key to these columns, from 1, can rest on; null: there is none.
  static const catalog::Index* UniqueIndexOver(const catalog::Relation& table,
                                               const std::vector<std::uint32_t>& columns);

 private:
  using Done = runtime::Task<SqlStatus>;
  using Relation = catalog::Relation;

  /// Of a table, or of one of its columns.
  struct Constraint {
    PgQuery__Constraint written;
    std::string column{};
  };
  /// What a change of a table leaves to do with its rows.
  struct Todo {
    bool rebuild = false;                           // their keys or their values change
    std::vector<std::pair<int, ExprPtr>> values{};  // that columns get, over the old rows
    std::set<Oid> indexes{};                        // that are new
    std::vector<Violation> checks{};                // that there must not be
    std::vector<Constraint> constraints{};          // that wait until all columns are there
  };

  // create.cc
  Done CreateTable(const PgQuery__CreateStmt* statement);
  Done CreateTableAs(const PgQuery__CreateTableAsStmt* statement);
  Done CreateView(const PgQuery__ViewStmt* statement);
  Done CreateSchema(const PgQuery__CreateSchemaStmt* statement);
  SqlStatus CheckSupported(const PgQuery__CreateStmt& statement);
  /// In which a new relation of the name lies. Errors: 3F000, 42501, 42P16, 0A000.
  SqlResult<Oid> SchemaFor(const PgQuery__RangeVar& name);
  SqlResult<Relation> NewRelation(const PgQuery__RangeVar& name, std::string_view kind);
  /// IF NOT EXISTS: whether NewRelation has found the name taken; the client is told so.
  bool SkipsExisting(const SqlResult<Relation>& fresh);
  /// IF EXISTS: the same of Find, which has not found it.
  bool SkipsMissing(const SqlResult<TablePtr>& found);
  /// With an oid of its own, and nothing looked up.
  Relation EmptyRelation(std::string_view name, Oid schema, std::string_view kind);
  SqlStatus SetAtCommit(PgQuery__OnCommitAction action, const PgQuery__RangeVar& name);
  /// Those of a query, the first of them by other `names`. Errors: 42601, 42701.
  static SqlStatus AddColumns(const std::vector<Column>& columns, Nodes names, Relation* relation);
  /// Stores the query of a view or materialized view, and what its names mean.
  SqlStatus SetQuery(const Node* query, Relation* view);
  /// What is made from now on is the session's own (kTemporary).
  void BeTemporary();

  /// Inserts the rows of a query into a table whose storage is new, and returns their number.
  runtime::Task<SqlResult<std::uint64_t>> InsertAll(PlanPtr rows, Oid table);

  // materialized_views.cc
  Done CreateMaterializedView(const PgQuery__CreateTableAsStmt* statement);
  Done Refresh(const PgQuery__RefreshMatViewStmt* statement);
  runtime::Task<SqlResult<std::uint64_t>> Populate(Oid view);

  // extensions.cc
  SqlStatus CreateExtension(const PgQuery__CreateExtensionStmt& statement);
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

  // columns.cc
  SqlStatus AddColumn(const PgQuery__ColumnDef& definition, Relation* table, Todo* todo);
  SqlStatus SetDefault(const Node* expression, int column, Relation* table);
  SqlStatus ConstrainColumn(const PgQuery__Constraint& constraint, int column, Relation* table,
                            Todo* todo);
  SqlStatus OwnSequence(Nodes options, int column, Relation* table);

  // binding.cc
  /// What the names in `text` mean when `bind` binds it, for a definition of `owner`. Nullopt: not
  /// all nodes can keep that yet. Errors: those of `bind`; 0A000, it names a temporary relation.
  SqlResult<std::optional<catalog::Bindings>> Record(const Relation& owner, std::string_view text,
                                                     const std::function<SqlStatus(Binder&)>& bind);
  /// The generated columns, checks and index expressions that `old`, which may be null, lacks.
  SqlStatus BindExpressions(const Table* old, Relation* table);

  // constraints.cc
  /// Those that `todo` has: keys first, foreign keys last, which may refer to them.
  SqlStatus AddConstraints(Relation* table, Todo* todo);
  SqlStatus AddConstraint(const PgQuery__Constraint& constraint, const std::string& column,
                          Relation* table, Todo* todo);
  SqlStatus AddUnique(const PgQuery__Constraint& constraint, const std::string& column,
                      Relation* table, Todo* todo);
  SqlStatus AddCheck(const PgQuery__Constraint& constraint, Relation* table, Todo* todo);
  SqlStatus AddForeignKey(const PgQuery__Constraint& constraint, const std::string& column,
                          Relation* table, Todo* todo);
  SqlResult<std::vector<std::uint32_t>> FindReferences(const PgQuery__Constraint& constraint,
                                                       const Relation& parent);
  /// What REFERENCES names: `table` itself, as it is by now, or another.
  SqlResult<Relation> FindParent(const PgQuery__RangeVar& name, const Relation& table);
  /// Error: 42804, its columns cannot be compared.
  static SqlStatus CheckComparable(const catalog::ForeignKey& key, const Relation& table,
                                   const Relation& parent);
  /// From 1; 0: there is none of that name.
  static std::uint32_t NumberOf(std::string_view column, const Relation& table);
  SqlResult<std::vector<std::uint32_t>> NumbersOf(Nodes names, const Relation& table);
  /// "table_columns_label", with a number behind it if that is taken.
  std::string FreeName(const Relation& table, std::string_view columns,
                       std::string_view label) const;
  /// By a relation or an index in the table's schema. Error: 42P07.
  SqlStatus RefuseTakenName(const Relation& table, std::string_view name) const;
  /// Error: 42710.
  static SqlStatus RefuseTakenConstraint(const Relation& table, std::string_view name);

  // indexes.cc
  Done CreateIndex(const PgQuery__IndexStmt* statement);
  SqlStatus AddPart(const PgQuery__IndexElem& element, const Table& table, catalog::Index* index);

  // alter.cc
  Done AlterTable(const PgQuery__AlterTableStmt* statement);
  SqlStatus Alter(const PgQuery__AlterTableCmd& command, const TablePtr& old, Relation* table,
                  Todo* todo);
  SqlStatus KeepDefault(int column, Relation* table, Todo* todo);
  SqlStatus AlterColumn(const PgQuery__AlterTableCmd& command, const TablePtr& old, Relation* table,
                        Todo* todo);
  SqlStatus ChangeType(const PgQuery__AlterTableCmd& command, int column, const TablePtr& old,
                       Relation* table, Todo* todo);
  SqlStatus DropColumn(const PgQuery__AlterTableCmd& command, Relation* table, Todo* todo);
  /// With its indexes, constraints and sequences.
  SqlStatus RemoveColumn(int column, bool cascade, Relation* table, Todo* todo);
  SqlStatus ChangeIdentity(const PgQuery__AlterTableCmd& command, int column, Relation* table,
                           Todo* todo);
  /// What rests on a column that has a new type.
  SqlStatus FollowType(int column, Relation* table, Todo* todo);
  /// Whether defaults and foreign keys fit the new types, once all commands are applied.
  SqlStatus CheckNewTypes(const Relation& table, const Todo& todo);
  SqlStatus Validate(std::string_view constraint, Relation* table, Todo* todo);
  SqlStatus DropConstraint(const PgQuery__AlterTableCmd& command, Relation* table, Todo* todo);

  // rename.cc
  SqlStatus Rename(const PgQuery__RenameStmt& statement);
  SqlStatus RenameSchema(const std::string& from, std::string name);
  SqlStatus RenameRelation(const std::string& name, Relation* table);
  SqlStatus RenameIndex(Oid oid, const std::string& name, Relation* table);
  SqlStatus RenameConstraint(const std::string& from, const std::string& to, Relation* table);

  // types.cc
  SqlStatus CreateEnum(const PgQuery__CreateEnumStmt& statement);
  SqlStatus AddValue(const PgQuery__AlterEnumStmt& statement);
  SqlStatus RenameType(const PgQuery__RenameStmt& statement);
  SqlStatus DropType(Nodes name, bool missing_ok);
  SqlResult<EnumPtr> FindEnum(Nodes name);
  /// Types are named like tables: "type "t" already exists".
  SqlStatus RefuseTakenType(Oid schema, std::string_view name) const;

  // functions.cc
  SqlStatus CreateFunction(const PgQuery__CreateFunctionStmt& statement);
  SqlStatus ReadSignature(const PgQuery__CreateFunctionStmt& statement, catalog::Function* out);
  /// Errors: 42883, 42725.
  SqlResult<FunctionPtr> FindFunction(const PgQuery__ObjectWithArgs& named);
  SqlStatus DropFunction(const PgQuery__ObjectWithArgs& named, bool missing_ok);

  // drop.cc
  Done Drop(const PgQuery__DropStmt* statement);
  SqlStatus DropOther(const PgQuery__DropStmt& statement);
  SqlStatus DropRelation(Oid oid, bool cascade);
  SqlStatus DropIndex(Oid oid);
  Done DropSchema(std::string name, bool cascade);
  /// With where it is.
  SqlStatus ForgetSequence(const Table& sequence);
  Done Truncate(const PgQuery__TruncateStmt* statement);

  // dependencies.cc
  /// Of all that the statement has dropped. Error: 2BP01, there are some and it is not to cascade.
  Done DropDependents(bool cascade);
  std::optional<Dependent> FindDependent();
  /// A view or a default without bindings, whose text the statement has taken its meaning from.
  std::optional<Dependent> FindUnboundDependent();
  bool IsSound(const Table& table, int column, CatalogPtr catalog);
  /// Error: 0A000, a view reads it.
  SqlStatus RefuseUsedColumn(const Relation& table, int column) const;
  static std::unexpected<SqlError> Depended(std::string_view what, std::string_view by);

  // sequences.cc
  SqlStatus CreateSequence(const PgQuery__CreateSeqStmt& statement);
  Done AlterSequence(const PgQuery__AlterSeqStmt* statement);
  /// It is not saved yet.
  SqlResult<Relation> NewSequence(const std::string& name, Oid schema, Oid type, Nodes options);
  /// `fresh`: what is not said gets its default, instead of staying.
  SqlStatus ReadOptions(Nodes options, bool fresh, Relation* sequence,
                        std::optional<std::int64_t>* restart);
  /// OWNED BY.
  SqlStatus SetOwner(Nodes column, Relation* sequence);
  /// Its column keeps drawing from it, like from any other sequence.
  SqlStatus Disown(const Relation& sequence);
  /// Bounds that were those of its type follow. Error: 22023, it is no integer type.
  static SqlStatus SetSequenceType(Oid type, catalog::Sequence* sequence);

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
  /// Checks that the object exists; serve/owners.h does the rest.
  SqlStatus AlterOwner(const PgQuery__AlterOwnerStmt& statement);
  /// Statements that read and write no rows.
  SqlStatus RunWithoutRows(const Node* statement);
  /// Error: 0A000, some node does not have format version 10 yet.
  SqlStatus CheckUpgraded(std::string_view feature) const;
  SqlStatus Save(Relation relation);
  SqlStatus Forget(Oid oid);
  /// The same for what is no relation.
  template <class Object>
  SqlStatus Store(Object object) {
    const Oid oid = object.oid();
    COT_TRY(Touch());
    return work_.Put(EntryKey(oid), catalog_->Put(std::move(object)));
  }
  /// Error: 55006.
  Done SparePrepared();
  /// Writes down that the catalog has changed, if it has.
  SqlStatus NoteVersion();
  /// The catalog that everybody sees changes. Error: 42501.
  SqlStatus Touch();
  /// Numbers are drawn outside of transactions. So a sequence that is new, or begins anew, has
  /// where it is in a storage that only this transaction knows of yet.
  Done PlaceSequences();
  bool MayMove(const Relation& sequence) const;
  /// `next`: what it gives first; nullopt: its start.
  Done Restart(Relation sequence, std::optional<std::int64_t> next);
  /// Has the session see what was saved so far.
  void Show() { session_.catalog = std::make_shared<Catalog>(*catalog_); }
  SqlResult<TablePtr> Find(const PgQuery__RangeVar& name, std::string_view kinds);
  /// Its `index` is null if the name means none.
  Catalog::Index FindIndex(const PgQuery__RangeVar& name) const;
  std::string NameOf(const Relation& table) const;
  std::string NameOf(Oid type, std::int32_t modifier = -1) const {
    return CatalogNames(catalog_, session_.SearchPath()).TypeName(type, modifier);
  }
  Binder NewBinder() { return Binder(session_, text_, {}); }

  SessionState& session_;
  Work& work_;
  const std::string_view text_;
  const CatalogPtr before_;
  std::shared_ptr<Catalog> catalog_;
  bool touched_ = false;
  bool granted_ = false;  // the user's privileges on single tables suffice for the statement
  bool online_ = false;
  Oid building_ = 0;
  SessionState::Temporary::AtCommit at_commit_{};
  std::string tag_;
};

}  // namespace coterie::sql
