#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/bind/binder.h"

namespace coterie::sql {

/// The SEARCH and CYCLE clauses of a recursive query [PG15 §7.8.2.1, §7.8.2.2]. They add columns to
/// both of its terms: the order of the search, the cycle's mark, and the path.
class SearchCycleBinder {
 public:
  /// Both outlive it.
  SearchCycleBinder(Binder& binder, const PgQuery__CommonTableExpr& query)
      : binder_(binder), query_(query) {}

  static bool IsWanted(const PgQuery__CommonTableExpr& query) {
    return query.search_clause != nullptr || query.cycle_clause != nullptr;
  }
  /// Adds the columns to the non-recursive term, and to `shared`, which has that term's so far.
  /// Errors: 42601, 42701, 42804, 42883.
  SqlStatus ExtendBase(Query* base, SharedName* shared);
  /// Binds the recursive term, with the added columns of the row that each row has come from.
  SqlResult<Query> BindStep(const PgQuery__SelectStmt& step, QueryLevel* outer,
                            std::span<const Oid> wanted);
  /// Computes the added columns from those, and stops at a cycle. Requires: `step` has the types of
  /// the non-recursive term.
  SqlStatus ExtendStep(Query* step);

 private:
  using Exprs = std::vector<ExprPtr>;

  /// The positions of a clause's columns. `clause`: "search" or "cycle".
  SqlResult<std::vector<std::size_t>> FindColumns(Nodes names, std::string_view clause,
                                                  const std::vector<Column>& columns) const;
  SqlStatus AddName(std::string_view what, const char* name, const std::vector<Column>& columns);
  SqlStatus BindMarks();
  /// Makes `added` the outputs of the query after its own.
  void Replace(Query* query, Exprs added);

  Binder& binder_;
  const PgQuery__CommonTableExpr& query_;
  std::size_t own_columns_ = 0;
  std::vector<std::size_t> search_columns_;
  std::vector<std::size_t> cycle_columns_;
  std::vector<std::string> names_;  // of the added columns
  ExprPtr cycle_mark_;
  ExprPtr default_mark_;
};

}  // namespace coterie::sql
