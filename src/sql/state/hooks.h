#pragma once

#include "runtime/jobs.h"
#include "sql/error.h"
#include "sql/hooks.h"
#include "sql/stats/refresh_policy.h"

namespace coterie::sql {

struct SessionState;

struct StateHooks {
  /// Analyzes all columns of a table. That needs the executor, for the expressions of indexes.
  runtime::Task<SqlResult<Analysis>> (&analyze_table)(SessionState* session, TablePtr table,
                                                      runtime::Job* job);
};

}  // namespace coterie::sql
