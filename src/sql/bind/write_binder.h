#pragma once

#include <memory>
#include <span>
#include <vector>

#include "sql/bind/write_target.h"
#include "sql/scoped_assign.h"

namespace coterie::sql {

/// Binds one INSERT, UPDATE, DELETE, MERGE or COPY FROM, without its WITH clause.
class WriteBinder {
 public:
  /// Both outlive it. `outer`: the query around the statement; null: none.
  WriteBinder(Binder& binder, QueryLevel* outer)
      : binder_(binder),
        outer_(outer),
        level_{.outer = outer},
        target_(binder),
        around_(binder.level_, binder.level_) {}

  // insert.cc
  SqlResult<Query> BindInsert(const PgQuery__InsertStmt& insert);
  SqlResult<std::shared_ptr<Insert>> BindCopy(const TablePtr& table, std::vector<int> columns,
                                              const Node* where);
  /// The WHERE of COPY, over a row of the table.
  SqlResult<ExprPtr> BindCopyFilter(const TablePtr& table, const Node* where);

  // write.cc
  struct ModifyClauses {
    bool remove = false;
    const PgQuery__RangeVar* relation = nullptr;
    Nodes others{};  ///< FROM or USING
    const Node* where = nullptr;
    Nodes targets{};
    Nodes returning{};
  };
  SqlResult<Query> BindModify(const ModifyClauses& clauses);

  // merge.cc
  SqlResult<Query> BindMerge(const PgQuery__MergeStmt& merge);

 private:
  using Exprs = std::vector<ExprPtr>;

  // write.cc
  /// Finds the relation, and gives `command_` its rules and `row_` a row of it.
  SqlStatus OpenTarget(const PgQuery__RangeVar& name, TriggerEvent event, Privileges needed);
  SqlStatus UseTarget(TablePtr relation, const PgQuery__RangeVar& name, TriggerEvent event,
                      Privileges needed);
  /// Makes the statement's level the current one, and `row_` a source of it.
  SqlStatus EnterTarget();
  /// Notes the columns of a source of the target that the statement has named so far.
  void NoteReads(const Source& source);
  /// The target's rows that the statement may see and change, by policies and views.
  SqlResult<logical::NodePtr> RowsToChange(logical::NodePtr rows, Privileges command,
                                           Exprs* recheck);
  /// The rows of a view with INSTEAD OF triggers.
  SqlResult<logical::NodePtr> RowsOfView();
  SqlResult<logical::NodePtr> RowsToModify(const ModifyClauses& clauses, Exprs* recheck);
  /// Has the target stand for the row that a view's triggers return.
  SqlStatus EnterReturnedRow();
  SqlStatus AddPolicyChecks(RowCheck::Kind kind, Privileges command, PolicyClause clause);
  /// WITH CHECK of the command's policies, and those of SELECT if the statement reads the target.
  SqlStatus AddNewRowChecks(RowCheck::Kind kind, Privileges command);
  /// `rows`, locked. After a wait, `recheck` and then `conditions` are tested again.
  logical::NodePtr Locked(logical::NodePtr rows, Exprs recheck, const Exprs& conditions,
                          bool is_current) const;
  /// Returns a query whose root is still to be set.
  SqlResult<Query> BindReturning(Nodes list);
  /// Whether a function of `node_`, of the defaults or of a constraint may use the written rows,
  /// or session state that changes with each of them.
  bool NeedsSingleRows(std::span<const ExprPtr> defaults) const;
  /// Error: 0A000, an expression uses a view's ctid column for a row whose key is not known.
  SqlStatus RefuseKeysOfNewRows(std::span<const ExprPtr> expressions) const;
  /// Makes `node_` the root.
  Query Close(Query query);

  // assignments.cc
  /// SET. Adds the base's columns and their values.
  SqlStatus BindAssignments(Nodes targets, std::vector<int>* columns, Exprs* values);
  /// The value of one item of SET, before it is coerced; null: DEFAULT. `row` keeps the values of
  /// SET (a, b) = ... for the next items.
  SqlResult<ExprPtr> BindAssigned(const PgQuery__ResTarget& target, Exprs* row);
  SqlResult<Exprs> BindAssignedRow(const PgQuery__MultiAssignRef& part, int location);
  /// Expands `x.*`. DEFAULT gives null.
  SqlResult<Exprs> BindValueList(Nodes items);
  /// Error: 42703.
  SqlResult<int> FindColumn(std::string_view name, int location) const;
  std::unexpected<SqlError> RefuseDefaultPart(Nodes indirection, int location) const;

  // insert.cc
  /// An item of INSERT's column list.
  struct InsertColumn {
    int column = 0;  ///< of the named relation
    int base = 0;
    bool repeats = false;  ///< an item before it assigns another part of the same column
    Nodes indirection{};
    int location = -1;
  };
  /// `names` empty: all columns. Their `base` is still to be set.
  SqlResult<std::vector<InsertColumn>> InsertColumns(Nodes names);
  /// Leaves the first `count` of them. Returns the base's columns that they write.
  SqlResult<std::vector<int>> FitColumns(std::vector<InsertColumn>* columns, bool listed,
                                         std::size_t count);
  /// The values of the columns that FitColumns has returned. A null value is DEFAULT.
  SqlResult<Exprs> InsertedRow(std::span<const InsertColumn> columns, Exprs values,
                               PgQuery__OverridingKind overriding);
  SqlResult<logical::Query> BindSource(const PgQuery__InsertStmt& insert, InsertTarget* plan);
  SqlResult<logical::Query> BindRows(const PgQuery__InsertStmt& insert,
                                     std::vector<InsertColumn> columns, InsertTarget* plan);

  // conflict.cc
  SqlStatus BindConflict(const PgQuery__OnConflictClause& clause, InsertTarget* plan);
  SqlStatus FindArbiters(const PgQuery__InferClause& infer, InsertTarget* plan);
  SqlStatus FindNamedArbiter(std::string_view name, InsertTarget* plan);
  SqlStatus AddConflictChecks();

  // merge.cc
  SqlStatus BindWhen(const PgQuery__MergeWhenClause& clause, ModifyTarget* plan);
  SqlStatus BindMergeInsert(const PgQuery__MergeWhenClause& clause, MergeAction* action,
                            Exprs* values);
  SqlStatus AddMergeChecks();

  // current_of.cc
  /// The row on which a cursor stands, or none.
  SqlResult<logical::NodePtr> CurrentRow(const PgQuery__CurrentOfExpr& current);

  Binder& binder_;
  QueryLevel* const outer_;
  QueryLevel level_;
  WriteTarget target_;
  WriteTarget::Instance row_;
  std::size_t source_ = 0;  // the target's, among those of level_
  WriteCommand* command_ = nullptr;
  logical::Node node_{.kind = logical::Kind::kModify};
  bool reads_target_ = false;
  const ScopedAssign<QueryLevel*> around_;
};

}  // namespace coterie::sql
