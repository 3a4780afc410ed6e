#pragma once

#include <string_view>
#include "sql/error.h"
#include "sql/logical/node.h"

namespace coterie::sql {

/// Checks that `rule` has kept the types of the outputs, and that each column is still produced
/// below its use, also in subqueries. Error: XX000, which names the rule.
SqlStatus VerifyRewrite(std::string_view rule, const logical::Query& before,
                        const logical::Query& after);

}  // namespace coterie::sql
