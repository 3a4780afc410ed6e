#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"
#include "sql/run/join/runtime_filter.h"

namespace coterie::sql {

/// How a scan's work is divided between the shards and the session.
struct PushedScan {
  /// For the shards (types/scan/row_scan.h); null: they send the rows as they are.
  std::shared_ptr<const std::string> program{};
  std::vector<std::size_t> columns{};  ///< that they send of a row that passes, ascending
  Condition residual{};                ///< what the session still has to test of such a row
  bool filters = false;                ///< the shards leave out or aggregate rows
  bool provisional = false;            ///< more may be pushed once the session has tested rows
};

/// Whether the reader of a scan may not need all its rows. `group`: as below.
bool MayStopEarly(const TableScan& scan, const Group* group);

/// `group`: directly above the scan, for the shards to aggregate if they can; null: none.
/// `filters`: for them to test too; null: none. `frame`: what the scan is opened with.
std::shared_ptr<const PushedScan> PushScan(const TableScan& scan, const Group* group,
                                           const RuntimeFilter::Key* filters, Execution& x,
                                           const Frame& frame);

}  // namespace coterie::sql
