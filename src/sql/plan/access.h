#pragma once

#include <set>
#include <vector>

#include "sql/bind/scope.h"

namespace coterie::sql {

/// One way to read a table's rows for which conditions hold.
struct Access {
  const catalog::Index* index = nullptr;  ///< null: all of it, from end to end
  Bounds bounds{};
  std::vector<Oid> part_types{};
  std::set<std::size_t> used{};  ///< conditions that the bounds see to, by their number
  bool unique = false;           ///< it finds one row at most
  bool covered = false;
  bool may_be_wide = false;  ///< only an assumption makes it cheaper than a scan of the table
  double rows = 0;           ///< that it may find
  double cost = 0;           ///< in rows that are read one after the other
};

inline constexpr double kRequestCost = 20;
inline constexpr double kLookupCost = 10;  ///< of a row that is asked for by its key, among others

/// The cheapest way. `known`: places that have their values before the table is read.
Access ChooseAccess(const Source& source, const std::vector<ExprPtr>& conditions,
                    const std::set<int>& known, double table_rows);

/// Whether what is wanted of the rows says that this holds, too: in the same words, or, of a value
/// that is compared with another, that it is not NULL.
bool IsImplied(const Expr& condition, const std::vector<ExprPtr>& wanted);

/// Whether an index holds all columns of its table that are looked at.
bool IsCovered(const catalog::Index& index, const Source& source);

/// Whether all that it looks at of its own query's row is in there.
bool RestsOn(const Expr& expression, const std::set<int>& places);

}  // namespace coterie::sql
