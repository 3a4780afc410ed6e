#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sql/expr/expression.h"

namespace coterie::sql {

/// The constraints of a domain, and of the domains within an array or a row: what Expr::kCheck
/// tests.
struct TypeChecks {
  struct Constraint {
    std::string name;
    std::vector<ExprPtr> holds;  ///< one condition, over a row whose only value is VALUE
  };

  // Of a domain.
  std::string schema{};
  std::string name{};
  std::string shown_name{};  ///< as messages have it
  bool not_null = false;
  std::vector<Constraint> constraints{};  ///< those of the base domains first, then by name
  std::shared_ptr<const TypeChecks> elements{};
  std::vector<std::pair<std::size_t, std::shared_ptr<const TypeChecks>>> fields{};
  bool waits = false;  ///< a condition, here or within, needs Execution::Compute
};
using TypeChecksPtr = std::shared_ptr<const TypeChecks>;

}  // namespace coterie::sql
