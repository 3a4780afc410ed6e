#pragma once

#include <memory>
#include "sql/estimate/hooks.h"

namespace coterie::sql {

/// Both arguments outlive the result. `parameters` is null if their values are not known.
std::unique_ptr<ConstantExecution> BeginConstantExecution(SessionState& session,
                                                          const Row* parameters);

}  // namespace coterie::sql
