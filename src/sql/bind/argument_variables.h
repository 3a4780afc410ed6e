#pragma once

#include <utility>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/expr/variables.h"

namespace coterie::sql {

/// The input parameters of a SQL function, as its body names them [PG15 §38.5.1].
class ArgumentVariables final : public Variables {
 public:
  /// `function` outlives it. `values`: one for each of its arguments().
  ArgumentVariables(const catalog::Function& function, std::vector<ExprPtr> values)
      : function_(function), values_(std::move(values)) {}
  /// $1, $2 and so on, of these types.
  static std::vector<ExprPtr> Parameters(std::span<const Oid> types, Oid collation = 0);

  SqlResult<Found> Find(std::span<const std::string_view> words) override;
  SqlResult<ExprPtr> FindNumbered(int number) override;
  Conflict conflict() const override { return Conflict::kUseColumn; }

 private:
  ExprPtr Named(std::string_view name) const;

  const catalog::Function& function_;
  const std::vector<ExprPtr> values_;
};

}  // namespace coterie::sql
