#pragma once

#include <set>
#include <utility>
#include <vector>

#include "sql/estimate/probe.h"
#include "sql/state/statistics/transaction_statistics.h"

namespace coterie::sql {

/// What the estimates behind a plan took for granted.
struct Assumptions {
  struct OfTable {
    TablePtr table;
    TableEstimate estimate;  ///< it keeps the statistics that the probes point to
  };
  /// An estimate that came from parameters, settings or the clock.
  struct OfEstimate {
    Probe probe;
    double result;
  };
  /// A condition of parameters. The plan is wrong if it has another value.
  struct OfCondition {
    ExprPtr condition;
    Datum value;
  };
  std::vector<OfTable> tables{};
  std::vector<OfEstimate> estimates{};
  std::vector<OfCondition> conditions{};
  /// The partitions and children that the plan may scan, each after the table that the query names.
  /// It takes their definitions for granted, so they are locked before it runs.
  std::set<std::pair<Oid, Oid>> descendants{};
  bool has_more_descendants = false;  ///< too many to lock for each execution

  /// False: a table has been analyzed again, or has about doubled or halved.
  bool HoldForTables(const TransactionStatistics& statistics) const;
  bool HoldForValues(ConstantEvaluator& evaluator) const;
};

}  // namespace coterie::sql
