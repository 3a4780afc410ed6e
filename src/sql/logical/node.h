#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/column_set.h"
#include "sql/logical/write_command.h"

/// What a statement computes, as a tree of relational operators. The binder makes it, the rules of
/// rewrite/ transform it, and the planner chooses how to run it. Wherever the structures that it
/// shares with executable plans have a place, it has a ColumnId, and the depth means nothing.
namespace coterie::sql::logical {

using Exprs = std::vector<ExprPtr>;

struct Node;
using NodePtr = std::shared_ptr<const Node>;

/// A tree, and the columns of its result.
struct Query {
  NodePtr root;
  Exprs outputs{};  ///< each is a column of `root`; one may be there twice
  /// Of a subquery. Its copies have the same, so that a constant one is still run only once.
  int id = -1;
};

/// The parts and the predicate of an index that is over expressions, or has some rows only.
struct IndexForm {
  Exprs parts{};           ///< null: a column
  Exprs predicate{};       ///< all hold for the rows that it has
  bool may_drift = false;  ///< see IndexDrift
};

/// A table's columns are followed by the ids of its key, its tableoid and its xmin.
inline constexpr int kHiddenColumns = 3, kVersionAfterKey = 2;

/// A table that is read.
struct Scan {
  TablePtr table;
  std::string alias{};
  ColumnId first = 0;  ///< of its columns, which have consecutive ids, dropped ones too
  /// Of the rows' own keys, the id after those; -1: they are not wanted. Such rows are locked or
  /// changed, so all their columns are read, into consecutive places.
  ColumnId key = -1;
  std::map<Oid, IndexForm> forms{};  ///< by index; none of those that are plain
  TableTreePtr tree{};               ///< not null: its descendants are read too
  bool has_version =
      false;  ///< it gives its rows' xmin. Requires: `key`, unless it is inserted into.

  int width() const { return static_cast<int>(table->types.size()); }
  ColumnId table_oid() const { return first + width() + 1; }  ///< of a tree
  ColumnId version() const { return first + width() + kVersionAfterKey; }
};

/// A query of WITH. Its address tells it from others.
struct Shared {
  std::string name;
  enum class Materialized : std::uint8_t { kIfShared, kAlways, kNever } materialized{};
  bool eager = false;  ///< it changes something: it is run to its end whoever refers to it
};

enum class Kind : std::uint8_t {
  kOneRow,      ///< a row without columns
  kScan,        ///< scan
  kValues,      ///< columns, rows
  kFunction,    ///< columns, values: the calls, side by side; ordinality, whole_records
  kSharedScan,  ///< columns, shared; step: only what the last step of a kRecursion gave
  kFilter,      ///< conditions; fixed: tested one row at a time, and only here
  kCompute,     ///< adds columns with values
  /// join, conditions. The right input may look at the left one's columns. fixed: it is opened for
  /// each of its rows, in their order.
  kJoin,
  /// columns: those of the keys, which are the values; sets, groupings, aggregates. The input's
  /// columns have the values of each group's first row.
  kGroup,
  kWindow,    ///< partition, keys: its order; calls. The input is sorted by both.
  kSort,      ///< keys; none: the whole input is read before a row is given
  kDistinct,  ///< the first row of those that are equal in the keys; fixed: of DISTINCT ON
  kLimit,     ///< count, offset; keys: of WITH TIES, by which the input is sorted
  /// columns, types, operation, all; rows: the outputs of each input. UNION may have more than two.
  kSetOperation,
  /// columns, types, all; rows: the outputs of its first input, and of the step.
  kRecursion,
  /// The first input may read the others: shared, and rows with their outputs, for each of those.
  kWith,
  /// Nothing is merged across it, and only leakproof conditions are moved below it. fixed: none
  /// are, and the columns that its values name are computed even if nothing looks at them.
  kBarrier,
  /// locks, words. If a row has changed, rows and then conditions are evaluated again. Each of rows
  /// is a condition, and then pairs of a column and a value (LockRows::Recheck).
  kLock,
  /// insert; rows: the input's outputs; assigned, values and conditions: of ON CONFLICT, over the
  /// columns of scan and of the excluded row; checks, columns, returning.
  kInsert,
  /// modify, scan, assigned, values, checks, columns, returning. Of a view: rows has the values of
  /// OLD, and scan has new columns, for the row that the triggers return. Of MERGE: conditions is
  /// ON, and rows has the condition and the values of each action.
  kModify,
};

/// An operator. Kind tells which fields it uses. It gives the columns of its inputs and its own,
/// except that a semi-join, an anti-join and kWith give only their first input's, and
/// kSetOperation, kRecursion, kInsert and kModify only their own.
struct Node {
  Kind kind;
  std::vector<NodePtr> inputs{};
  std::vector<ColumnId> columns{};
  Exprs values{};
  Exprs conditions{};  ///< all must hold; none is an AND
  std::vector<Exprs> rows{};
  bool fixed = false;

  std::shared_ptr<const Scan> scan{};
  JoinKind join = JoinKind::kInner;  ///< up to kAnti
  /// A hash join must keep the order of the left input, as the subquery that it replaces did.
  bool keeps_order = false;
  bool ordinality = false;
  bool whole_records = false;  ///< one column for each call, as in a select list
  std::vector<SortKey> partition{};
  std::vector<SortKey> keys{};
  std::vector<std::vector<bool>> sets{};
  std::vector<GroupingCall> groupings{};
  std::vector<AggregateCall> aggregates{};
  std::vector<WindowCall> calls{};
  ExprPtr count{};  ///< null: all
  ExprPtr offset{};
  SetOperationKind operation = SetOperationKind::kUnion;
  bool all = false;
  std::vector<Oid> types{};
  std::vector<std::shared_ptr<const Shared>> shared{};
  bool step = false;
  std::vector<RowLockTarget> locks{};
  std::string_view words{};
  std::shared_ptr<const InsertTarget> insert{};
  std::shared_ptr<const ModifyTarget> modify{};
  ColumnId excluded = -1;       ///< the first column of that row; -1: there is none
  std::vector<int> assigned{};  ///< columns of the table, from 0
  Exprs returning{};
  Exprs checks{};  ///< the conditions of WriteCommand::checks

  // Make derives these. They include the subqueries in its expressions.

  ColumnSet outputs{};
  ColumnSet outer{};         ///< the columns that the tree looks at and does not have
  bool is_volatile = false;  ///< the tree has a volatile call, locks rows or writes
  std::uint32_t kinds = 0;   ///< a bit for each Kind in the tree
  bool has_subquery = false;

  const NodePtr& input() const { return inputs.front(); }
  bool Has(Kind wanted) const { return (kinds >> static_cast<int>(wanted) & 1U) != 0; }
};

/// Calls `visit` with each expression of the node itself, or a null one.
template <class AnyNode, class Visit>
void ForEachExpression(AnyNode& node, Visit visit) {
  const auto each = [&](auto& list) {
    for (auto& expression : list) visit(expression);
  };
  each(node.values);
  each(node.conditions);
  each(node.returning);
  each(node.checks);
  for (auto& row : node.rows) each(row);
  for (auto& aggregate : node.aggregates) each(aggregate.arguments), each(aggregate.filter);
  for (auto& call : node.calls) {
    each(call.arguments);
    each(call.filter);
    visit(call.frame.begin_offset), visit(call.frame.end_offset), visit(call.frame.value);
  }
  visit(node.count);
  visit(node.offset);
}

/// Adds the columns that the node itself looks at.
void AddUsedColumns(const Node& node, ColumnSet* out);
/// Adds those that it makes.
void AddOwnColumns(const Node& node, ColumnSet* out);

NodePtr Make(Node node);
/// `input` itself if there are no conditions. They are split at AND, and tested after those of a
/// kFilter that `input` is.
NodePtr MakeFilter(NodePtr input, const Exprs& conditions);
/// `input` itself if there are no values.
NodePtr MakeCompute(NodePtr input, std::vector<ColumnId> columns, Exprs values);
NodePtr MakeJoin(JoinKind kind, NodePtr left, NodePtr right, const Exprs& conditions = {});
NodePtr MakeLimit(NodePtr input, std::int64_t count);
/// `node` itself if these are its inputs.
NodePtr WithInputs(const NodePtr& node, std::vector<NodePtr> inputs);

}  // namespace coterie::sql::logical
