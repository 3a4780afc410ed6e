#pragma once

#include <cstddef>
#include <vector>
#include "sql/plan/append.h"

namespace coterie::sql {

/// The members that can have rows for the frame, in the order in which they are read. All outlive
/// the call. Errors: those of the values that the partition keys are compared with.
runtime::Task<SqlResult<std::vector<std::size_t>>> MembersToRead(const Append* plan,
                                                                 Execution* execution, Frame frame);

}  // namespace coterie::sql
