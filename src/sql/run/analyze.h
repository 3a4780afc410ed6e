#pragma once

#include <cstddef>
#include <vector>

#include "runtime/jobs.h"
#include "runtime/task.h"
#include "sql/error.h"
#include "sql/stats/refresh_policy.h"

namespace coterie::sql {

class Work;
struct SessionState;

struct AnalysisRequest {
  TablePtr table;  ///< a stored one
  /// From 0; the other columns keep the statistics that they have. None: all, and the expressions
  /// of its indexes.
  std::vector<int> columns{};
  std::size_t target = 100;  ///< default_statistics_target
  /// The transaction whose rows it is to see. Null: each page has what is committed by then, so it
  /// conflicts with nobody and keeps no old versions.
  Work* work = nullptr;
  runtime::Job* job = nullptr;  ///< that paces it; null: a client waits for it
};

/// Counts a table's rows and summarizes a sample of them, which the shards draw. Errors: 57014, and
/// those of Work::ScanMany.
runtime::Task<SqlResult<Analysis>> AnalyzeTable(SessionState* session, AnalysisRequest request);

}  // namespace coterie::sql
