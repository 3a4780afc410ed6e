#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sql/parse/tree.h"
#include "sql/plan/nodes.h"
#include "sql/session.h"

namespace coterie::sql {

/// A column that a query's expressions may name.
struct VisibleColumn {
  std::string name;
  ExprPtr value;
  int source = -1;  ///< of QueryLevel::sources; -1: JOIN USING made one of two
};

/// What an index has in the places of a wide row that is over expressions, or has some rows only.
struct IndexForm {
  std::vector<ExprPtr> parts{};      ///< null: a column
  std::vector<ExprPtr> predicate{};  ///< all hold for the rows that it has
};

/// What FROM has under one name.
struct Source {
  std::string name;
  std::vector<VisibleColumn> columns{};
  TablePtr table{};           ///< null: it is no table
  std::string_view schema{};  ///< of a table that was given no other name
  Places places{};
  std::set<int> used{};              ///< columns that are looked at, from 0
  std::map<Oid, IndexForm> forms{};  ///< of a table, by index; none of those that are plain
  bool hidden = false;               ///< a JOIN around it has a name of its own
  bool nullable = false;             ///< an outer join may find no row of it
  bool scalar = false;               ///< a function whose only column is also its whole row
  bool recursive = false;            ///< the working table of a recursive query
};

/// FROM as it was written: tables and the like, and how they are joined.
struct FromItem {
  enum class Kind : std::uint8_t { kTable, kQuery, kFunction, kJoin } kind = Kind::kTable;
  int source = 0;
  PlanPtr query{};
  std::vector<ExprPtr> calls{};  ///< functions
  bool ordinality = false;
  int key_place = -1;     ///< of a table: where the keys of its rows are wanted
  std::set<int> needs{};  ///< places of others that it looks at: they come before it
  // Of a join.
  HashJoin::Kind join = HashJoin::Kind::kInner;
  std::unique_ptr<FromItem> left{};
  std::unique_ptr<FromItem> right{};
  std::vector<ExprPtr> conditions{};  ///< all of which must hold
};
using FromItemPtr = std::unique_ptr<FromItem>;
/// Whether the item refers laterally to one of the places.
bool RefersTo(const FromItem& item, Places places);

struct SharedScope;

/// One query while it is bound, and the places of its wide row.
struct QueryLevel {
  QueryLevel* outer = nullptr;
  int width = 0;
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
  bool arguments = false;               ///< no query: its row has a function's arguments

  int NewPlace() { return width++; }
  int NewPlace(Computed what) {
    computed[width] = what;
    return width++;
  }
  /// Whether an expression of this query has a call of that kind in it.
  bool Has(const Expr& expression, Computed what) const;
};

/// A bound query: opened with the row of the query around it.
struct Query {
  PlanPtr plan;
  std::vector<Column> columns{};
  std::set<Place> captures{};
};

/// A query of WITH, and those around that can be seen, too.
struct SharedName {
  std::string name;
  std::shared_ptr<SharedQuery> query;  ///< null: of WITH RECURSIVE, and not bound yet
  std::vector<Column> columns{};
  bool in_step = false;               ///< bound now is the part of it that refers to itself
  Oid changes = 0;                    ///< the table that it changes; 0: none
  const QueryLevel* outer = nullptr;  ///< the query around its WITH
  std::set<Place> captures{};         ///< as Query's
  std::size_t height = 0;             ///< of its plan
  int sublinks = 0;                   ///< subqueries in expressions that its WITH is inside of
  mutable int references = 0;
};
struct SharedScope {
  const SharedScope* outer = nullptr;
  std::vector<SharedName> names{};
};

}  // namespace coterie::sql
