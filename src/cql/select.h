#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "cql/call.h"
#include "cql/where.h"

namespace coterie::cql {

struct SelectPlan {
  KeyspacePtr keyspace;
  const Table* table = nullptr;
  ViewRef of;  ///< if `table` is that of a view
  std::vector<Restriction> view_filter;
  Where where;
  const Index* index = nullptr;
  std::size_t indexed_filter = 0;  ///< in where.filters
  bool indexed_range = false;      ///< that filter is a bound or LIKE

  std::vector<Expression> selectors;
  std::vector<Aggregate> aggregates;
  ColumnSpecs selected;                        ///< one for each selector
  std::shared_ptr<const ColumnSpecs> columns;  ///< of the result
  bool json = false;
  bool distinct = false;
  /// Of GROUP BY: how many clustering columns a group's rows share.
  std::optional<std::size_t> group_columns;
  bool reverse = false;
  bool sorts_partitions = false;  ///< ORDER BY merges the rows of several partitions
  std::vector<const Column*> order;
  /// Of ORDER BY ... ANN OF: the score of a row, which is null if it has no usable vector.
  std::optional<Expression> similarity;
  std::optional<Expression> limit;
  std::optional<Expression> partition_limit;

  /// The table whose permissions apply.
  const std::string& granted_table() const { return (of.base != nullptr ? of.base : table)->name; }
  bool aggregates_rows() const { return group_columns || !aggregates.empty(); }
};

CqlResult<SelectPlan> BindSelect(KeyspacePtr keyspace, const ast::Select& select,
                                 ColumnSpecs& variables);
/// Returns one page. All outlive the task.
runtime::Task<CqlResult<Response>> RunSelect(const Call* call, const SelectPlan* plan,
                                             const Bindings* bindings);

/// The table of a statement. Error kInvalid.
CqlResult<const Table*> GetTable(const Keyspace& keyspace, const std::string& name);

}  // namespace coterie::cql
