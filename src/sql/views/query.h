#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sql/run/execution.h"
#include "sql/state/work.h"
#include "sql/views/select.h"

namespace coterie::sql {

/// A view's SELECT on a node: what SQL computes of rows that no transaction reads.
class ViewQuery {
 public:
  /// Both outlive it. Errors: those of TakeApart.
  static SqlResult<std::unique_ptr<ViewQuery>> Open(runtime::World& world, node::Ranges& ranges,
                                                    const view::Definition& definition);
  /// Of an inline view, in a catalog that has its source. Errors: the same.
  static SqlResult<std::unique_ptr<ViewQuery>> Open(const Database& database,
                                                    const Catalog& catalog,
                                                    const catalog::Relation& view);

  const ViewSelect& select() const { return select_; }
  /// The expressions' values for a wide row; false: one of them fails.
  bool Compute(const std::vector<ExprPtr>& expressions, const Row& row, Row* out) {
    return execution_.TryCompute(expressions, {.row = &row}, out);
  }
  /// The same, and how it does.
  runtime::Task<SqlStatus> Explain(const std::vector<ExprPtr>* expressions, const Row* row,
                                   Row* out) {
    return execution_.Compute(expressions, {.row = row}, out);
  }
  /// Whether a condition's value for a row is true; none always is.
  static bool Holds(const Row& value) {
    return value.empty() || (!value[0].is_null() && value[0].boolean());
  }
  const CallContext& call() const { return execution_.call; }
  /// Lets others have the reactor.
  auto Rest() { return runtime::Yield(execution_.world.executor()); }

 private:
  ViewQuery(runtime::World& world, node::Ranges& ranges, const std::string& name,
            CatalogPtr catalog);

  Database database_;
  SessionState session_;
  Work work_;
  const Row parameters_;
  Execution execution_;
  ViewSelect select_;
};

}  // namespace coterie::sql
