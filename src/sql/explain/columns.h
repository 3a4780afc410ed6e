#pragma once

#include <vector>

#include "sql/plan/expression_text.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

/// Names for the columns of a table or a function that the step reads itself. They need no
/// DisplayScope. Empty: it reads none.
ShownRow ColumnsReadBy(const Plan& plan);

/// The places of ColumnsReadBy that only the step's own condition looks at.
std::vector<int> PlacesDroppedBy(const Plan& plan);

/// Names for the values that the step computes, in a DisplayScope over its input. It goes through
/// all the step's expressions that Details does not show, so the scope learns of their subplans.
ShownRow ColumnsComputedBy(const Plan& plan);

/// Whether the step's rows have only ColumnsComputedBy, and nothing of its input.
bool ReplacesColumns(const Plan& plan);

/// About how many bytes a row of these columns has.
int WidthOfColumns(const ShownRow& columns);

}  // namespace coterie::sql
