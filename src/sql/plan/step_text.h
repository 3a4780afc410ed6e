#pragma once

#include <string_view>

#include "sql/plan/nodes.h"

namespace coterie::sql {

/// "Inner", "Left", "Right Anti" and so on.
std::string_view JoinTypeOf(JoinKind kind);
/// "": the expression is no call.
std::string_view FunctionNameOf(const Expr& call);

}  // namespace coterie::sql
