#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/bind/scope.h"
#include "sql/bind/security.h"
#include "sql/catalog/privileges.h"
#include "sql/expr/routine_call.h"
#include "sql/expr/variables.h"
#include "sql/parse/tree.h"
#include "sql/plan/write.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// Finds out what a statement means: which tables and columns its names are, which types its
/// expressions have, which functions are called. The result is a logical plan, for PlanQuery. One
/// for each statement. Errors have PostgreSQL's states; their positions are in characters of
/// `text`.
class Binder {
 public:
  /// All outlive it. `parameters`: types that are known; 0: to be found out.
  Binder(SessionState& session, std::string_view text, std::vector<Oid> parameters);
  Binder(const Binder&) = delete;
  Binder& operator=(const Binder&) = delete;

  /// SELECT, VALUES, INSERT, UPDATE, DELETE. `outer`: the query whose rows it may look at.
  SqlResult<Query> BindStatement(const Node* statement, QueryLevel* outer = nullptr);
  /// Of all parameters, once the statement is bound. Error: 42P18.
  SqlResult<std::vector<Oid>> Parameters() const;

  /// Names and $n may mean these, which outlive the binding. Views and defaults do not see them.
  void SetVariables(Variables* variables) { variables_ = variables; }
  /// CALL. Errors: 42883, 42725, 42809; 0A000, an argument has a subquery.
  SqlResult<ProcedureCall> BindProcedureCall(const PgQuery__FuncCall& call);

  /// Those that the statement has taken.
  const ColumnIds& column_ids() const { return *ids_; }

  /// Whether it changes a table, be it within WITH.
  bool writes() const { return writes_; }
  /// Whether it calls a volatile function of a user, which may turn out to write.
  bool may_write() const { return may_write_; }
  /// Grows whenever it tries to inline the body of a user's function.
  std::size_t inlined_bodies() const { return inlined_; }
  /// Whether it names a function, an aggregate or an operator of a user, inlined or not.
  bool calls_routines() const { return calls_routines_; }
  /// Whether it calls redis(), or a function of schema `coterie` that writes.
  bool has_effects() const { return has_effects_; }
  bool calls_redis() const { return calls_redis_; }
  /// Whether it says so that it locks rows.
  bool locks() const { return locks_; }
  /// The tables and views that it uses, and the privileges that its user needs on each.
  const TableUses& uses() const { return uses_; }

  // For statements about the catalog.

  const Catalog& objects() const { return *session_.catalog; }
  /// An expression without columns, as a value to be stored in a column of the type.
  SqlResult<ExprPtr> BindDefault(const Node* expression, const catalog::Column& column);
  /// The same, from the catalog. Null: the column has none.
  SqlResult<ExprPtr> DefaultOf(const Table& table, int column);
  /// What goes with a table's rows; checks that its expressions can be read. Error also: 40001, the
  /// migration has to rebuild something that depends on them first.
  SqlResult<TableRulesPtr> RulesOf(const TablePtr& table);
  using TypeRef = sql::TypeRef;
  /// Errors: 42704, 0A000.
  SqlResult<TypeRef> FindTypeOf(const PgQuery__TypeName& name);
  /// What a COLLATE clause means for a value of the type, or without one, the type's own collation;
  /// 0: the default. `type` 0: it is not known yet. Errors: 42704, 42804, 0A000.
  SqlResult<Oid> FindCollation(Nodes name, Oid type);
  SqlResult<Oid> FindCollation(const PgQuery__CollateClause* clause, Oid type) {
    return FindCollation(clause == nullptr ? Nodes() : COT_NODES(clause, collname), type);
  }
  SqlResult<TablePtr> FindTable(const PgQuery__RangeVar& name,
                                Privileges needed = privilege::kSelect);
  /// The stored query of a view or a materialized view. `locking`: the clauses that cover it.
  SqlResult<Query> BindView(const Table& view, const LockingClauses& locking = {});
  /// What COPY FROM puts into columns of a table.
  SqlResult<std::shared_ptr<Insert>> BindCopy(const TablePtr& table, std::vector<int> columns,
                                              const Node* where);
  /// All rows of a table, by some of its columns.
  SqlResult<Query> BindReading(const TablePtr& table, std::vector<int> columns);
  /// A table that may be changed. Errors: 42P01, 42501, 42809.
  SqlResult<TablePtr> FindWritten(const PgQuery__RangeVar& name,
                                  Privileges needed = privilege::kInsert);
  /// Columns by their names; none: all. Errors: 42703, 42701.
  SqlResult<std::vector<int>> ColumnsOf(Nodes names, const Table& table);
  /// An expression over a row of the table; `type` 0: whatever it is of.
  SqlResult<ExprPtr> BindOver(const TablePtr& table, const std::string& text, Oid type,
                              std::int32_t modifier = -1);
  /// One that rests on nothing; `type` 0: whatever it is of.
  SqlResult<ExprPtr> BindAlone(const Node* expression, Oid type);
  /// The same, but a literal stays without a type. Subqueries, aggregates and set-returning calls
  /// are refused.
  SqlResult<ExprPtr> BindExpression(const Node* expression);

  // coerce.cc
  SqlResult<ExprPtr> Coerce(ExprPtr value, Oid type, std::int32_t modifier, CastContext context);
  /// As PL/pgSQL assigns: by an assignment cast, or field by field, or through text.
  SqlResult<ExprPtr> CoerceAssigned(ExprPtr value, Oid type, std::int32_t modifier);

  // domains.cc
  /// Checks the domains in a value that was read from text or bytes; `value` if it has none.
  SqlResult<ExprPtr> CheckInput(ExprPtr value);
  /// A domain's default, or else its checked NULL. Null: the type is no domain.
  SqlResult<ExprPtr> DefaultOfType(Oid type);

  // row_values.cc
  /// Null: it is not composite, or a record whose fields are not known.
  RowShapePtr FieldsOf(Oid type, std::int32_t modifier) const;
  /// Errors: 42703, 42809.
  SqlResult<ExprPtr> SelectField(ExprPtr record, std::string_view name, int location);

  // subscripts.cc
  struct AssignedPart {
    Nodes indirection;
    ExprPtr value;
    int location = -1;
  };
  /// `whole`, which is called `name`, after its fields, elements or slices are assigned in order.
  SqlResult<ExprPtr> AssignParts(ExprPtr whole, std::string_view name,
                                 std::span<const AssignedPart> parts, bool loose = false);
  /// What an assignment to that part takes; text if there is no such part.
  Oid TypeOfPart(Oid type, Nodes indirection) const;

  // security.cc
  /// Checks no privileges and applies no policies: for the queries of constraints.
  void BypassSecurity();
  /// An expression of a policy over a row of `table` whose column ids begin at `first`.
  SqlResult<ExprPtr> BindPolicy(const TablePtr& table, const catalog::PolicyExpression& expression,
                                ColumnId first);
  /// Notes that the statement needs a privilege on some columns, from 0, of a relation.
  void UseColumns(const Table& relation, Privileges privilege, std::span<const int> columns);
  /// Empty: row-level security does not apply. `command`: kSelect, kInsert, kUpdate or kDelete.
  /// Errors: 42501, 42P17.
  SqlResult<PolicyConditions> BindPolicies(const TablePtr& table, ColumnId first,
                                           Privileges command, PolicyClause clause);

 private:
  friend class ClusterCallBinder;
  friend class CollationBinder;
  friend class DomainBinder;
  friend class FunctionRowsBinder;
  friend class OrderedSetBinder;
  friend class RoutineBinder;
  friend class RoutineInliner;
  friend class RowBinder;
  friend class SearchCycleBinder;
  friend class SubscriptBinder;
  friend class SystemColumnBinder;
  friend class TriggerBinder;
  friend class UserOperatorBinder;
  friend class WriteBinder;
  friend class WriteTarget;

  using Exprs = std::vector<ExprPtr>;
  using NodePtr = logical::NodePtr;
  struct Target {
    std::string name;
    ExprPtr value;
  };

  // trace.cc
  SqlResult<ExprPtr> Bind(const Node* node);
  SqlResult<FromItemPtr> BindItem(const Node* node);

  // expressions.cc
  SqlResult<ExprPtr> BindNode(const Node* node);
  SqlResult<Exprs> BindAll(Nodes nodes);
  SqlResult<ExprPtr> BindBool(const Node* node, std::string_view clause);
  SqlResult<ExprPtr> BindConstant(const PgQuery__AConst& constant);
  SqlResult<ExprPtr> BindParameter(const PgQuery__ParamRef& parameter);
  SqlResult<ExprPtr> BindLogic(const PgQuery__BoolExpr& logic);
  SqlResult<ExprPtr> BindTest(Expr::Kind kind, const Node* argument);
  SqlResult<ExprPtr> BindCase(const PgQuery__CaseExpr& expression);
  SqlResult<ExprPtr> BindChoice(Expr::Kind kind, Nodes arguments, std::string_view construct);
  SqlResult<ExprPtr> BindCast(const PgQuery__TypeCast& cast);
  SqlResult<ExprPtr> BindArray(const PgQuery__AArrayExpr& array, Oid element);
  SqlResult<ExprPtr> BindIndirection(const PgQuery__AIndirection& indirection);
  SqlResult<ExprPtr> BindRow(const PgQuery__RowExpr& row);
  SqlResult<ExprPtr> BindValueFunction(const PgQuery__SQLValueFunction& function);

  // row_values.cc
  /// The position of the field that the text calls so; -1: there is none.
  int FindField(const RowShape& shape, std::string_view name) const;
  SqlResult<std::vector<Target>> ExpandFields(ExprPtr record);

  // subqueries.cc
  SqlResult<ExprPtr> BindSubquery(const PgQuery__SubLink& link);
  std::shared_ptr<const logical::Query> AsSubquery(logical::Query query);
  /// Binds the query into `*query`, and returns a kSubquery of it whose type is still to be set.
  SqlResult<ExprPtr> BindInnerQuery(const PgQuery__SubLink& link, Query* query);
  /// x IN (SELECT ...): `out` gives the array of the values of `query`.
  SqlResult<ExprPtr> CompareWithValues(const PgQuery__SubLink& link, std::string_view sign,
                                       ExprPtr left, ExprPtr out, Query query);
  /// (a, b) IN (SELECT ...): what `subquery` gives is compared field by field.
  SqlResult<ExprPtr> CompareWithRows(const PgQuery__SubLink& link, ExprPtr row, ExprPtr subquery,
                                     Query query);
  /// The only row of a subquery, for `count` columns that are assigned.
  SqlResult<ExprPtr> BindAssignedRow(const PgQuery__SubLink& link, std::size_t count);

  // operators.cc
  SqlResult<ExprPtr> BindOperator(const PgQuery__AExpr& expression);
  SqlResult<ExprPtr> BindIn(const PgQuery__AExpr& expression);
  /// Moves the items of IN that are compared as one array to `*together`, and returns their type.
  Oid SplitInList(const PgQuery__AExpr& expression, const ExprPtr& left, Exprs* list,
                  Exprs* together);
  SqlResult<ExprPtr> CompareWithArray(const PgQuery__AExpr& expression, ExprPtr left, Exprs list,
                                      Oid type);
  /// IN as a chain of comparisons, for rows and for the other items. `together`: see SplitInList.
  SqlResult<ExprPtr> CompareWithEach(const PgQuery__AExpr& expression, ExprPtr left, Exprs list,
                                     Exprs together, Oid type);
  SqlResult<ExprPtr> BindNullIf(ExprPtr left, ExprPtr right, int location);
  SqlResult<ExprPtr> BindDistinct(ExprPtr left, ExprPtr right, bool distinct, int location);
  SqlResult<ExprPtr> BindBetween(const PgQuery__AExpr& expression);
  SqlResult<ExprPtr> BindQuantified(std::string_view sign, ExprPtr left, ExprPtr array, bool any,
                                    int location);
  SqlResult<ExprPtr> CompareRows(std::string_view sign, Exprs left, Exprs right, int location);
  SqlResult<ExprPtr> Operate(std::string_view sign, ExprPtr left, ExprPtr right, int location);
  /// The same for an operator that belongs to the operands' type, whatever users have defined.
  SqlResult<ExprPtr> OperateByType(std::string_view sign, ExprPtr left, ExprPtr right,
                                   int location);

  // calls.cc
  SqlResult<ExprPtr> BindCall(const PgQuery__FuncCall& call);
  SqlResult<ExprPtr> BindFunction(std::string_view name, Exprs arguments, int location);
  /// The rest of BindCall for a name that may be a user's function, or with named arguments.
  SqlResult<ExprPtr> BindOverloadedCall(const PgQuery__FuncCall& call, bool in_from,
                                        std::vector<std::set<Place>> captures);
  /// The same for a built-in function or aggregate.
  SqlResult<ExprPtr> BindBuiltInCall(const PgQuery__FuncCall& call, Exprs arguments,
                                     std::vector<std::set<Place>> captures);
  /// f(x) as a field of x, or as a cast to a user's type. Null: it is neither.
  SqlResult<ExprPtr> BindFieldOrCast(const PgQuery__FuncCall& call, const ExprPtr& argument);
  /// A built-in function, whose arguments are still to be coerced.
  SqlResult<ExprPtr> BindResolved(FunctionCall call, Exprs arguments, int location);
  SqlResult<ExprPtr> BindSessionFunction(std::string_view name, Exprs* arguments, int location);
  /// Gives a call of a set-returning function outside of FROM a place in the row.
  SqlResult<ExprPtr> AddSetCall(ExprPtr call);
  /// Error: 0A000, one of the values has a set-returning function in it.
  SqlStatus CheckNoSets(std::span<const ExprPtr> values, std::string_view construct) const;
  /// Runs the set-returning functions that `needed` use (null: all) for each row of `plan`.
  SqlResult<NodePtr> PlanSets(NodePtr plan, const Exprs* needed);

  // aggregates.cc
  /// `aggregate`: with its own arguments, coerced. `captures`: of this query and those around it,
  /// before the arguments were bound.
  SqlResult<ExprPtr> BindAggregate(const PgQuery__FuncCall& call, AggregateCall aggregate,
                                   std::vector<std::set<Place>> captures);
  /// How many queries further out the aggregate belongs.
  int OwnerDepthOf(const AggregateCall& aggregate) const;
  /// Binds the call again in that query, and returns its result as this one sees it.
  SqlResult<ExprPtr> BindInOwner(const PgQuery__FuncCall& call, const AggregateCall& aggregate,
                                 int depth, std::vector<std::set<Place>> captures);
  /// Errors: 42803, 0A000, an argument of an aggregate has something that it may not have.
  SqlStatus CheckAggregated(const Exprs& values, int location) const;
  SqlStatus BindAggregateOrder(const PgQuery__FuncCall& call, AggregateCall* out);
  SqlResult<ExprPtr> AddAggregate(const PgQuery__FuncCall& call, AggregateCall aggregate);

  // windows.cc
  SqlStatus NameWindows(Nodes definitions);
  /// Reports the errors of named windows, even of those that no function uses.
  SqlStatus CheckWindows(Nodes definitions);
  /// The named window that a definition builds on; null: none. Errors: 42704, 42P20.
  SqlResult<const PgQuery__WindowDef*> BaseOf(const PgQuery__WindowDef& definition) const;
  /// Coerces the arguments of a window function that is no aggregate, and returns its type.
  SqlResult<Oid> TypeWindowFunction(const PgQuery__FuncCall& call, Exprs* arguments);
  SqlResult<ExprPtr> BindOffset(const Node* offset, std::string_view unit);
  SqlResult<ExprPtr> BindWindow(const PgQuery__FuncCall& call);
  /// The aggregate that a window function is, with its arguments. Error: 42809, it is none.
  SqlResult<WindowCall> BindWindowAggregate(const PgQuery__FuncCall& call);
  SqlResult<ExprPtr> BindWindowed(const PgQuery__FuncCall& call, WindowCall what, Oid type);
  SqlStatus BindWindowKeys(const PgQuery__WindowDef& definition, QueryLevel::WindowSet* out);
  SqlResult<WindowFrame> BindFrame(const PgQuery__WindowDef& definition,
                                   const QueryLevel::WindowSet& set);
  /// RANGE with offsets: what rows are compared by, and how far from that the frame reaches.
  SqlStatus BindRange(const PgQuery__WindowDef& definition, const QueryLevel::WindowSet& set,
                      WindowFrame* out);
  /// The value at which a RANGE frame begins or ends: `key` minus or plus the offset. `lowest`: it
  /// is the frame's lower limit, whichever way the rows are sorted.
  SqlResult<ExprPtr> BindRangeLimit(const Node* offset, const ExprPtr& key, bool subtract,
                                    bool lowest, int location);
  NodePtr PlanWindows(NodePtr plan);
  SqlResult<ExprPtr> BindGrouping(const PgQuery__GroupingFunc& grouping);

  // functions.cc
  /// What another text does that is run as a part of this one: a view's, or a function's.
  void AddNeeds(const Binder& other);
  /// Null: no operator of a user is meant, and the operands are unchanged. `*left` null: a prefix.
  SqlResult<ExprPtr> BindUserOperator(std::string_view sign, ExprPtr* left, ExprPtr* right,
                                      int location);
  /// Null: no user has created such a cast.
  SqlResult<ExprPtr> BindUserCast(const ExprPtr& value, Oid type, CastContext context);
  /// `row.name` as name(row). Null: there is no such function.
  SqlResult<ExprPtr> BindFieldCall(ExprPtr row, std::string_view name, int location);
  /// A built-in operator, or one of an extension. `left` 0: a prefix. Errors: 42883, 42725.
  SqlResult<FunctionCall> FindOperator(std::string_view sign, Oid left, Oid right, int location);

  // security.cc
  /// Sets this up to bind the query of a view that `outer` names.
  void EnterView(const Table& view, const Binder& outer);
  /// Resolves names by these from now on.
  void UseNames(CatalogNames names);
  /// Whose privileges count for a relation that the text names so.
  RoleId RoleFor(const Table& relation, const PgQuery__RangeVar& name) const;
  SqlStatus UseRelation(const Table& relation, const PgQuery__RangeVar& name, Privileges needed);
  SqlStatus UseRoutine(const catalog::Function& function);
  /// Gives an item of FROM its column privileges and its policies.
  SqlStatus SecureItem(const TablePtr& relation, const PgQuery__RangeVar& name, FromItem* item);
  /// The same for FOR UPDATE and its like, once for each item.
  SqlStatus SecureLocked(FromItem* item);
  /// `rows` with only those that pass, behind a barrier.
  static NodePtr WithPolicies(NodePtr rows, const Exprs& policies);

  // variables.cc
  /// A variable's value as a part of this statement.
  ExprPtr AdoptVariable(ExprPtr value, int location);
  /// Null: the name is no variable, nor a field of one.
  SqlResult<ExprPtr> FindVariable(const PgQuery__ColumnRef& reference);
  /// As BindColumn, BindParameter and ExpandStar, which they call for what is no variable.
  SqlResult<ExprPtr> BindColumnOrVariable(const PgQuery__ColumnRef& reference);
  SqlResult<ExprPtr> BindParameterOrVariable(const PgQuery__ParamRef& parameter);
  SqlStatus ExpandStarOrVariable(const PgQuery__ColumnRef& reference, std::vector<Target>* out);

  // coerce.cc
  Oid TypeOf(const Expr& expression) const;
  SqlResult<ExprPtr> CoerceLiteral(ExprPtr value, Oid type, std::int32_t modifier,
                                   CastContext context);
  SqlResult<ExprPtr> CoerceColumn(ExprPtr value, const catalog::Column& column);
  /// What is of no type yet becomes text.
  SqlResult<ExprPtr> Settle(ExprPtr value);
  SqlResult<Oid> Common(std::span<const ExprPtr> values, std::string_view construct);
  /// The modifier that all values have, or -1. Requires: they have one type.
  static std::int32_t CommonModifier(std::span<const ExprPtr> values);
  SqlResult<Query> CoerceQuery(Query query, std::span<const Oid> types, CastContext context);

  // names.cc
  SqlResult<ExprPtr> BindColumn(const PgQuery__ColumnRef& reference);
  /// Errors: 42P09, two sources have the name; 42P01, schema.table is not in FROM; 42601, 0A000.
  SqlResult<SourceName> QualifierOf(const PgQuery__ColumnRef& reference);
  /// The same for a reference that has a schema.
  SqlResult<SourceName> QualifierWithSchema(Nodes words, int location);
  /// The innermost column of that name that can be seen; null: there is none.
  SqlResult<ExprPtr> FindVisible(SourceName table, std::string_view name, int location);
  SqlResult<ExprPtr> FindColumn(QueryLevel& level, SourceName table, std::string_view name);
  /// A whole row of what FROM has under a name, as a record; null: there is nothing of that name.
  /// `as_value`: that of a scalar function is its value.
  ExprPtr FindRow(SourceName table, int location, bool as_value = false);
  void Use(QueryLevel& level, const Expr& column);
  void Capture(int depth, const Expr& column);
  SqlStatus ExpandStar(const PgQuery__ColumnRef& reference, std::vector<Target>* out);

  // from.cc
  SqlResult<FromItemPtr> BindFrom(Nodes items);
  SqlResult<FromItemPtr> BindItemNode(const Node* node);
  SqlResult<FromItemPtr> BindTable(const PgQuery__RangeVar& name);
  SqlResult<FromItemPtr> BindSharedScan(const SharedName& shared, const PgQuery__RangeVar& name);
  SqlResult<FromItemPtr> BindJoin(const PgQuery__JoinExpr& join);
  SqlStatus BindUsing(std::vector<std::string> names, std::size_t left, std::size_t right,
                      bool right_join, FromItem* item);
  SqlResult<FromItemPtr> BindRangeQuery(const PgQuery__RangeSubselect& range);
  SqlResult<FromItemPtr> BindRangeFunction(
      const PgQuery__RangeFunction& range);  // function_rows.cc
  /// What FROM gives; null `item`: one row.
  NodePtr RowsOf(const FromItem* item) const;
  std::shared_ptr<const logical::Scan> ScanOf(const FromItem& table) const;
  /// `view`: the relation whose query it is; 0: none.
  SqlResult<FromItemPtr> AddQuery(Query query, const PgQuery__Alias* alias, std::string name,
                                  Oid view = 0);
  FromItemPtr AddTable(const TablePtr& table, std::string name);
  /// Has a scan of the source's table read its partitions or children too, if `wanted`.
  void IncludeDescendants(Source* source, bool wanted);
  SqlStatus Rename(Source* source, const PgQuery__Alias* alias);
  SqlStatus Enter(Source source);
  void AddForms(Source* source);
  const SharedName* FindShared(std::string_view name) const;

  // select.cc
  struct Groups;
  /// `wanted`: types that what has none gets; may be shorter than the columns.
  SqlResult<Query> BindSelect(const PgQuery__SelectStmt& select, QueryLevel* outer,
                              std::span<const Oid> wanted = {});
  SqlResult<Query> BindBody(const PgQuery__SelectStmt& select, QueryLevel* outer,
                            std::span<const Oid> wanted);
  SqlResult<Query> BindSimple(const PgQuery__SelectStmt& select, QueryLevel* outer,
                              std::span<const Oid> wanted);
  /// Adds steps to the height of the plan. Error: 54001, running it would overflow the stack.
  SqlStatus Heighten(std::size_t steps);
  /// Error: 42P19, the query uses its working table in a way that recursion does not allow.
  SqlStatus CheckRecursion() const;
  /// Groups and windows, with the set-returning functions that their keys use.
  SqlResult<NodePtr> PlanComputed(NodePtr plan, Groups groups, ExprPtr having,
                                  std::vector<Target>* targets);
  SqlResult<std::vector<Target>> BindTargets(Nodes list);
  SqlResult<Target> BindTarget(const PgQuery__ResTarget& target);
  SqlStatus SettleTargets(std::vector<Target>* targets, std::span<const Oid> wanted);
  Column Describe(const Target& target) const;

  // locking.cc
  struct Ordering;
  /// A kLock without its input; null: it locks nothing. `from`, `conditions`: as they were bound.
  SqlResult<std::unique_ptr<logical::Node>> BindLocking(const PgQuery__SelectStmt& select,
                                                        FromItem* from, const Exprs& conditions);
  /// Adds the item's tables to `out`, and the names that the clauses cover to `found`.
  SqlStatus AddLocked(FromItem& item, bool nullable, std::set<std::string_view>* found,
                      logical::Node* out);
  /// Puts `lock` above `plan`, or moves its tables to `outer` for the query around this one.
  NodePtr PlanLocking(const PgQuery__SelectStmt& select, NodePtr plan, logical::Node* lock,
                      std::vector<Target>* targets, Ordering* order,
                      std::vector<RowLockTarget>* outer);

  // order.cc
  struct Ordering {
    std::vector<SortKey> keys{};
    std::vector<SortKey> distinct{};  // DISTINCT, or DISTINCT ON
    bool on = false;
    ExprPtr count{};  // of LIMIT and OFFSET; null: there is none
    ExprPtr offset{};
    bool with_ties = false;
    std::vector<SortKey> ties{};  // the keys of WITH TIES as columns, once they are sorted by
    // For the first of `keys` and of `distinct`: see CollationBinder::KeyCollation.
    std::vector<Oid> key_collations{};
    std::vector<Oid> distinct_collations{};
  };
  SqlResult<Ordering> BindOrder(const PgQuery__SelectStmt& select, std::vector<Target>* targets);
  /// Its number among the targets. `*written` gets the expression, which may name a collation.
  SqlResult<int> BindSortTarget(const Node* node, std::vector<Target>* targets, std::size_t shown,
                                ExprPtr* written);
  SqlStatus AddSortKey(const PgQuery__SortBy& sort, int column, const Expr& written,
                       Ordering* order);
  SqlStatus AddDistinctKey(int column, const Expr& written, Ordering* order);
  /// A key needs its type now, so a set operation around this query cannot choose it.
  Oid TypeOfKey(const Expr& value);
  SqlResult<SortKey> KeyOf(const PgQuery__SortBy& sort, int column, Oid type);
  SqlResult<SortKey> EqualityOf(int column, Oid type) const;
  /// Binds LIMIT and OFFSET into `order`.
  /// `captures`: not null if the plan is opened with the row of the query around it, which is then
  /// the current one; gets what LIMIT and OFFSET look at.
  SqlStatus BindLimit(const PgQuery__SelectStmt& select, Ordering* order,
                      std::set<Place>* captures = nullptr);
  /// ORDER BY and DISTINCT, whose keys are numbers of `columns`.
  NodePtr PlanSort(NodePtr plan, Ordering* order, const Exprs& columns);
  static NodePtr PlanLimit(NodePtr plan, const Ordering& order);
  /// The same as PlanSort before the select list is computed. Clears the keys of `order`. A
  /// volatile target that is a key is replaced by the value that was sorted.
  NodePtr SortWide(NodePtr plan, std::vector<Target>* targets, Ordering* order);
  /// The select list with its set-returning functions, ORDER BY, DISTINCT and LIMIT. The targets
  /// behind the first `shown` are only sort keys.
  SqlResult<logical::Query> PlanOutput(NodePtr plan, std::vector<Target> targets, std::size_t shown,
                                       Ordering order);
  SqlResult<ExprPtr> BindCount(const Node* node, std::string_view clause,
                               std::set<Place>* captures);
  /// ORDER BY and LIMIT over a query whose columns are all that can be named.
  SqlResult<Query> OrderOutput(Query query, const PgQuery__SelectStmt& select, QueryLevel* outer);

  // set_operations.cc
  SqlResult<Query> BindValues(const PgQuery__SelectStmt& select, QueryLevel* outer,
                              std::span<const Oid> wanted);
  SqlResult<Query> BindSetOperation(const PgQuery__SelectStmt& select, QueryLevel* outer);
  /// Adds a branch to `*node`, which has `columns` so far. If that is another operation or has
  /// other types, it becomes the first branch of a new one.
  SqlStatus Combine(const PgQuery__SelectStmt& select, Query right, Query* left,
                    logical::Node* node);
  /// Makes `*query` the set operation, if that has branches.
  void Close(logical::Node* node, Query* query);
  /// The same, for one that compares columns by nondeterministic collations, and otherwise nothing.
  SqlStatus CloseCollated(logical::Node* node, Query* query);

  // groups.cc
  struct Groups {
    Exprs keys;
    std::vector<std::vector<bool>> sets;  // none: no groups
    int first_place = 0;
    std::vector<std::string> texts;
    std::set<int> free;     // places that may be named beside the keys
    std::set<int> in_keys;  // places that the keys look at
    /// For the keys that are sort keys: what stands for the value itself.
    std::map<std::size_t, ExprPtr> values;
  };
  SqlResult<Groups> BindGroups(const PgQuery__SelectStmt& select, std::vector<Target>& targets,
                               bool having);
  SqlResult<std::size_t> BindGroupKey(const Node* node, std::vector<Target>& targets, Exprs* keys);
  using KeySets = std::vector<std::vector<std::size_t>>;
  SqlResult<KeySets> BindGroupingSet(const Node* node, std::vector<Target>& targets, Exprs* keys);
  SqlResult<NodePtr> PlanGroups(Groups groups, NodePtr plan, ExprPtr having,
                                std::vector<Target>* targets);
  /// Has the keys with a nondeterministic collation grouped by their sort keys.
  SqlStatus CollateGroups(Groups* groups);
  SqlStatus Regroup(ExprPtr& expression, const Groups& groups);
  SqlResult<std::vector<GroupingCall>> PlanGroupings(const Groups& groups);

  // with.cc
  /// Null: there is no WITH. `inner` is bound where its queries can be seen.
  SqlResult<Query> BindWith(const PgQuery__WithClause* with, QueryLevel* outer,
                            const std::function<SqlResult<Query>()>& inner);
  /// Binds the queries of a WITH into `scope`, which is the current one, and adds them to `plan`.
  SqlStatus BindWithQueries(const PgQuery__WithClause& with, QueryLevel* outer, SharedScope* scope,
                            logical::Node* plan, std::set<Place>* captures);
  SqlResult<SharedName> BindShared(const PgQuery__CommonTableExpr& query, QueryLevel* outer,
                                   std::set<Place>* captures);
  SqlResult<SharedName> BindRecursive(const PgQuery__CommonTableExpr& query, QueryLevel* outer,
                                      std::set<Place>* captures);

  // write.cc
  SqlResult<Query> BindInsert(const PgQuery__InsertStmt& insert, QueryLevel* outer);
  SqlResult<Query> BindUpdate(const PgQuery__UpdateStmt& update, QueryLevel* outer);
  SqlResult<Query> BindDelete(const PgQuery__DeleteStmt& remove, QueryLevel* outer);
  SqlResult<Query> BindMerge(const PgQuery__MergeStmt& merge, QueryLevel* outer);

  // columns.cc
  int NewPlace() { return ids_->Take(); }
  int NewPlace(QueryLevel::Computed what);
  /// Gives `*node` a new column for each of these, and returns them.
  Exprs AddColumns(const std::vector<Column>& columns, logical::Node* node);
  /// The values as columns: those that are none of `rows` yet are computed.
  logical::Query WithValues(NodePtr rows, Exprs values);
  /// Rows of values. Requires: there is one, and all have the same types.
  logical::Query ValuesOf(std::vector<Exprs> rows);

  /// Whether it binds a stored definition.
  bool IsStoredText() const { return view_schema_ != 0 || context_->names->bound() != nullptr; }
  /// Counts a step of work, so that a large statement is bound in turns (state/fiber.h).
  SqlStatus Step();
  /// Reads a literal; a long one off the reactor.
  SqlResult<Datum> ReadLiteral(const Datum& text, Oid type, std::int32_t modifier);
  SqlError At(SqlError error, int location) const;
  std::unexpected<SqlError> Refuse(std::string_view state, std::string message,
                                   int location = -1) const {
    return std::unexpected(At({.state = state, .message = std::move(message)}, location));
  }

  SessionState& session_;
  std::shared_ptr<const Context> context_;
  const std::string_view text_;
  std::vector<Oid> parameters_;
  ColumnIds own_ids_;
  ColumnIds* ids_ = &own_ids_;  // that of the statement, if this binds a view or a function of it
  QueryLevel* level_ = nullptr;
  const SharedScope* shared_ = nullptr;
  /// The view or subquery in FROM that is being bound, and the locking clauses that cover it.
  struct LockedQuery {
    const PgQuery__SelectStmt* select = nullptr;
    LockingClauses clauses{};
  };
  LockedQuery locked_query_;
  TableUses uses_;
  Authority authority_;
  Oid view_schema_ = 0;        // of the view whose query it binds; 0: of none
  bool takes_sets_ = false;    // a function that gives rows may be called here
  bool in_step_ = false;       // of a recursive query
  int sublinks_ = 0;           // subqueries in expressions that are being bound
  std::size_t height_ = 0;     // of the tallest plan bound so far within the current query
  std::size_t queries_ = 0;    // bound so far, with those of views and functions
  std::size_t volatiles_ = 0;  // volatile calls and writes that were bound so far
  bool has_collate_ = false;   // it has bound a COLLATE clause
  Variables* variables_ = nullptr;
  std::vector<Oid> inlining_;  // the functions whose bodies it is within
  std::size_t inlined_ = 0;    // bodies that the statement has taken in so far
  std::map<Oid, std::shared_ptr<const TypeChecks>> type_checks_;  // null: the type has none
  bool writes_ = false;
  bool may_write_ = false;
  bool uses_row_versions_ = false;
  bool uses_transaction_ids_ = false;
  bool calls_routines_ = false;
  Nodes operator_name_;  // of the operator that is being resolved; empty: a construct implies it
  bool operates_by_type_ = false;
  bool has_effects_ = false;
  bool calls_redis_ = false;
  bool locks_ = false;
  bool counts_ = true;          // the rows that are changed are what the tag tells
  bool keeps_unknown_ = false;  // whoever wants the next query settles what has no type
  int depth_ = 0;
};

}  // namespace coterie::sql
