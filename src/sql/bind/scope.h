#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/privileges.h"
#include "sql/logical/node.h"
#include "sql/parse/tree.h"
#include "sql/session.h"

namespace coterie::sql {

class TableTree;

/// A column that a query's expressions may name.
struct VisibleColumn {
  std::string name;
  ExprPtr value;
  int source = -1;               ///< of QueryLevel::sources; -1: JOIN USING made one of two
  bool skipped_by_star = false;  ///< SEARCH or CYCLE has added it
};

/// A column of a function in FROM that is a field of a relation's row type.
struct FieldOrigin {
  ExprPtr value;
  TablePtr relation;
  int column;  ///< from 0
};

/// What FROM has under one name.
struct Source {
  std::string name;
  std::vector<VisibleColumn> columns{};
  TablePtr table{};      ///< null: it is no table
  Oid named = 0;         ///< the relation, if it has no alias, so that schema.table can mean it
  Places places{};       ///< the ids of its columns
  std::set<int> used{};  ///< columns that the statement names, from 0
  std::map<Oid, logical::IndexForm>
      forms{};  ///< of a table, by index; none of those that are plain
  /// The type of its whole row, if it is a view or a function of a row type or of a domain over
  /// one; 0: that of `table`, or else `record`.
  Oid row_type = 0;
  std::shared_ptr<const TableTree> tree{};  ///< not null: the table's descendants are read too
  Oid relation = 0;            ///< the table or view whose column privileges count; 0: none
  RoleId role = kCurrentRole;  ///< whose those are
  bool is_computed = false;    ///< a view that is written through: its columns are expressions
  bool hidden = false;         ///< a JOIN around it has a name of its own
  bool nullable = false;       ///< an outer join may find no row of it
  bool is_join = false;        ///< the alias of a JOIN or of its USING clause
  ExprPtr marker{};  ///< a column that is NULL only if an outer join found no row; null: none yet
  bool scalar = false;         ///< a function whose only column is also its whole row
  bool recursive = false;      ///< the working table of a recursive query
  bool gives_keys = false;     ///< a table whose scan can give its rows' keys, for ctid
  bool reads_keys = false;     ///< the statement needs them
  bool reads_version = false;  ///< and their xmin
  std::shared_ptr<logical::Scan> written{};  ///< of the table that the statement changes
  ExprPtr xmax{};                            ///< only in the RETURNING of an INSERT
  /// Of a view or a function in a stored definition: the columns that it has now, where `columns`
  /// are those that the definition knows. Empty: the same.
  std::vector<VisibleColumn> current_columns{};
  std::vector<FieldOrigin> fields{};
};

/// What a column reference has before the column's name.
struct SourceName {
  std::string_view table{};  ///< "": nothing
  Oid relation = 0;          ///< what schema.table means; 0: any source of that name

  bool empty() const { return table.empty(); }
  bool Matches(const Source& source) const {
    return !source.hidden && (empty() || source.name == table) &&
           (relation == 0 || source.named == relation);
  }
};

/// FROM as it was written: tables and the like, and how they are joined.
struct FromItem {
  enum class Kind : std::uint8_t { kTable, kQuery, kFunction, kJoin } kind = Kind::kTable;
  int source = 0;
  logical::NodePtr rows{};  ///< of a query or of functions
  bool shared = false;      ///< it is a query of WITH
  int key_place = -1;       ///< of a table: the column of its rows' keys, if they are wanted
  std::vector<ExprPtr> policies{};     ///< of a table: what its rows must satisfy to be seen
  std::vector<RowLockTarget> locks{};  ///< of a query: see Query::locks
  // Of a join.
  JoinKind join = JoinKind::kInner;
  std::unique_ptr<FromItem> left{};
  std::unique_ptr<FromItem> right{};
  std::vector<ExprPtr> conditions{};  ///< all of which must hold
};
using FromItemPtr = std::unique_ptr<FromItem>;
/// Whether the item refers laterally to one of the places.
bool RefersTo(const FromItem& item, Places places);

struct SharedScope;

using LockingClauses = std::vector<const PgQuery__LockingClause*>;

/// One query while it is bound. Its places are the ids of columns.
struct QueryLevel {
  QueryLevel* outer = nullptr;
  std::vector<Source> sources{};
  std::vector<VisibleColumn> visible{};  ///< SELECT *, and what names without a table find
  bool hidden = false;                   ///< what is bound now stands beside it, not inside
  std::set<Place> captures{};            ///< what it looks at of the rows around it
  std::vector<AggregateCall> aggregates{};
  std::vector<std::string> aggregate_texts{};
  /// Window functions over one order, and the expressions that it is of.
  struct WindowSet {
    std::string text;
    std::vector<ExprPtr> keys;
    std::vector<SortKey> partition;  ///< columns count from the first key
    std::vector<SortKey> order;
    std::vector<WindowCall> calls;
  };
  std::vector<WindowSet> windows{};
  std::map<std::string, const PgQuery__WindowDef*, std::less<>> window_names{};
  /// GROUPING of some keys, which are known later.
  struct Grouping {
    std::string text;
    std::vector<ExprPtr> arguments;
    int place;
    int location;
  };
  std::vector<Grouping> groupings{};
  std::string_view clause{};  ///< in which no aggregate may be; "": it may

  /// A set-returning function outside of FROM. Those of one rank run side by side.
  struct SetCall {
    std::string text;
    ExprPtr call;  ///< null once it is planned
    int place;
    int rank;  ///< how deep others are nested in its arguments
  };
  std::vector<SetCall> sets{};
  bool takes_sets = false;  ///< the clause that is bound now may have those
  enum class Computed : std::uint8_t { kAggregate, kWindow, kSet };
  std::map<int, Computed> computed{};  ///< places that FROM does not fill
  /// The ON of a join sees neither the sources nor the columns before these.
  std::size_t first_source = 0;
  std::size_t first_visible = 0;
  const SharedScope* shared = nullptr;  ///< the WITH queries that it sees
  Nodes locking{};                      ///< its own FOR UPDATE and similar clauses
  LockingClauses outer_locking{};       ///< those that cover it as an item of another query's FROM
  bool arguments = false;               ///< no query: its row has a function's arguments

  /// Whether an expression of this query has a call of that kind in it.
  bool Has(const Expr& expression, Computed what) const;
  /// The clauses that cover the item of FROM with that name.
  LockingClauses LockingOf(std::string_view name) const;
};

/// A bound query.
struct Query : logical::Query {
  std::vector<Column> columns{};
  std::set<Place> captures{};
  std::vector<RowLockTarget> locks{};  ///< its tables whose rows the query around it has to lock
};

/// A query of WITH, and those around that can be seen, too.
struct SharedName {
  std::string name;
  std::shared_ptr<logical::Shared> query;  ///< null: of WITH RECURSIVE, and not bound yet
  logical::Query body{};
  std::vector<Column> columns{};
  bool in_step = false;               ///< bound now is the part of it that refers to itself
  Oid changes = 0;                    ///< the table that it changes; 0: none
  const QueryLevel* outer = nullptr;  ///< the query around its WITH
  std::set<Place> captures{};         ///< as Query's
  std::size_t height = 0;             ///< of its plan
  int sublinks = 0;                   ///< subqueries in expressions that its WITH is inside of
  mutable int references = 0;
  std::size_t added_columns = 0;  ///< the last ones, of SEARCH and CYCLE
};
struct SharedScope {
  const SharedScope* outer = nullptr;
  std::vector<SharedName> names{};
};

}  // namespace coterie::sql
