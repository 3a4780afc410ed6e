#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/catalog/layout.h"
#include "sql/define/violations.h"
#include "sql/run/work.h"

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

 private:
  using Done = runtime::Task<SqlStatus>;
  using Relation = catalog::Relation;

  /// What a change of a table leaves to do with its rows.
  struct Todo {
    bool rebuild = false;                           // their keys or their values change
    std::vector<std::pair<int, ExprPtr>> values{};  // that columns get, over the old rows
    std::set<Oid> indexes{};                        // that are new
    std::vector<Violation> checks{};                // that there must not be
  };

  // create.cc
  Done CreateTable(const PgQuery__CreateStmt* statement);
  Done CreateTableAs(const PgQuery__CreateTableAsStmt* statement);
  Done CreateView(const PgQuery__ViewStmt* statement);
  Done CreateSchema(const PgQuery__CreateSchemaStmt* statement);
  SqlStatus CheckSupported(const PgQuery__CreateStmt& statement);
  SqlResult<Relation> NewRelation(const PgQuery__RangeVar& name, std::string_view kind);
  /// IF NOT EXISTS: whether NewRelation has found the name taken; the client is told so.
  bool SkipsExisting(const SqlResult<Relation>& fresh);
  /// Those of a query, the first of them by other `names`. Errors: 42601, 42701.
  static SqlStatus AddColumns(const std::vector<Column>& columns, Nodes names, Relation* relation);
  /// What is made from now on is the session's own (kTemporary).
  void BeTemporary();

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

  // constraints.cc
  SqlStatus AddConstraint(const PgQuery__Constraint& constraint, const std::string& column,
                          Relation* table, Todo* todo);
  SqlStatus AddUnique(const PgQuery__Constraint& constraint, const std::string& column,
                      Relation* table, Todo* todo);
  SqlStatus AddCheck(const PgQuery__Constraint& constraint, const std::string& column,
                     Relation* table, Todo* todo);
  SqlStatus AddForeignKey(const PgQuery__Constraint& constraint, const std::string& column,
                          Relation* table, Todo* todo);
  SqlResult<std::vector<std::uint32_t>> FindReferences(const PgQuery__Constraint& constraint,
                                                       const Relation& parent);
  SqlResult<std::vector<std::uint32_t>> NumbersOf(Nodes names, const Relation& table);
  std::string FreeName(const Relation& table, std::string base, std::string_view suffix) const;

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
  SqlStatus DropConstraint(const PgQuery__AlterTableCmd& command, Relation* table, Todo* todo);
  Done Rename(const PgQuery__RenameStmt* statement);
  SqlStatus RenameSchema(Oid oid, std::string name);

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
  SqlStatus DropFunction(const PgQuery__ObjectWithArgs& named, bool missing_ok);

  // drop.cc
  Done Drop(const PgQuery__DropStmt* statement);
  SqlStatus DropOther(const PgQuery__DropStmt& statement);
  SqlStatus DropRelation(Oid oid, bool cascade);
  SqlStatus DropIndex(Oid oid);
  Done DropSchema(std::string name, bool cascade);
  /// Something whose text names what there is no more.
  struct Broken {
    std::string name;  // as people are told of it
    Oid relation;
    int column = -1;  // whose default it is; -1: a view
  };
  std::optional<Broken> FindBroken();
  bool IsSound(const Table& table, int column, CatalogPtr catalog);
  SqlStatus DropBroken(bool cascade);
  SqlStatus DropReferences(const TablePtr& table, bool cascade);
  Done Truncate(const PgQuery__TruncateStmt* statement);

  // sequences.cc
  SqlStatus CreateSequence(const PgQuery__CreateSeqStmt& statement);
  Done AlterSequence(const PgQuery__AlterSeqStmt* statement);
  SqlResult<Oid> NewSequence(const std::string& name, Oid schema, Oid type, Nodes options);
  SqlStatus ReadOptions(Nodes options, catalog::Sequence* sequence,
                        std::optional<std::int64_t>* restart);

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
  Done Comment(const PgQuery__CommentStmt* statement);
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
  bool online_ = false;
  Oid building_ = 0;
  SessionState::Temporary::AtCommit at_commit_{};
  std::string tag_;
};

}  // namespace coterie::sql
