#pragma once

#include <cstdint>

#include "sql/plan/table_scan.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// Counts `scans` searches of a table or a B-tree, and the rows or entries that were read. A table
/// is stored in its primary key, so a scan with bounds or with an order is a scan of that index.
inline void CountScan(SessionState& session, const TableScan& plan, std::uint64_t scans,
                      std::uint64_t records) {
  UsageCounters& usage = session.database.usage();
  if (plan.is_secondary())
    return usage.CountIndexScan(plan.index->oid(), scans, records, plan.covered ? 0 : records);
  const bool by_key = !plan.bounds.empty() || plan.ordered;
  const catalog::Index* const primary = by_key ? plan.table->primary() : nullptr;
  if (primary == nullptr)
    return usage.CountSeqScan(plan.table->oid(), plan.by_tid ? 0 : scans, records);
  usage.CountIndexScan(primary->oid(), scans, records, records);
}

}  // namespace coterie::sql
