#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"
#include "sql/run/hooks.h"
#include "sql/views/folding.h"

namespace coterie::sql {

/// The SELECT of an inline view in `catalog`. Error 2BP01: it does not give the view's columns
/// there.
SqlResult<std::unique_ptr<ViewQuery>> OpenInlineView(const Database& database,
                                                     const Catalog& catalog, const Table& view);

/// What one statement's changes of a table do to its inline views, which are tables themselves and
/// written in the same transaction. Errors of all: those of their SELECTs, and of a TableWriter.
class InlineViews final : public ViewMaintainer {
 public:
  /// Both outlive it. `anew`: the views have nothing yet, not even the row of a SELECT that
  /// aggregates all there is.
  InlineViews(const std::vector<TableRules::View>& views, Execution& execution, bool anew = false)
      : views_(views), x_(execution), anew_(anew), foldings_(views.size()) {}

  runtime::Task<SqlStatus> Take(RowChange change) override;
  runtime::Task<SqlStatus> Write() override;

 private:
  SqlResult<Folding*> FoldingOf(std::size_t view);
  runtime::Task<SqlStatus> WriteOne(std::size_t view);
  /// What these rows of a view hold now; nobody else changes them, or their groups, from then on.
  runtime::Task<SqlResult<GroupStore::Values>> Hold(std::vector<std::string> keys);

  const std::vector<TableRules::View>& views_;
  Execution& x_;
  const bool anew_;
  const Extents unknown_;
  std::vector<std::optional<Folding>> foldings_;
};

}  // namespace coterie::sql
