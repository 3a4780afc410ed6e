#pragma once

#include <string>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/catalog/privileges.h"
#include "sql/plan/expression.h"

namespace coterie::sql {

/// Whose privileges and policies apply to what a Binder binds. A Binder for an inlined function
/// copies only `expanding`.
struct Authority {
  RoleId role = kCurrentRole;  ///< or the owner of the view whose query it binds
  /// The tables whose policies are being bound, innermost first.
  struct Expanding {
    Oid table;
    const Expanding* outer;
  };
  const Expanding* expanding = nullptr;
};

/// One condition that row-level security puts on a table's rows. It is true or false, never NULL,
/// and may have subqueries.
struct PolicyCondition {
  std::string policy;  ///< a restrictive one; "": the OR of the permissive ones
  ExprPtr holds;
};
using PolicyConditions = std::vector<PolicyCondition>;

enum class PolicyClause : std::uint8_t {
  kUsing,      ///< for existing rows, and for new rows that must be visible
  kWithCheck,  ///< for new rows; a policy without WITH CHECK gives its USING
};

}  // namespace coterie::sql
