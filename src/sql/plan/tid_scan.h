#pragma once

#include <memory>

#include "sql/plan/scan_choice.h"

namespace coterie::sql::indexing {

/// A scan that looks rows up by the ctids that a condition names, for SetBuilder. It gives no
/// order. Null: there is no such condition.
std::shared_ptr<TableScan> DraftTidScan(const AccessContext& context,
                                        const TableConditions& conditions);

/// Bounds a sequential scan by the conditions that compare its ctid with <, <=, > or >=. It still
/// tests them.
void BoundByTidRange(const AccessContext& context, const TableConditions& conditions,
                     TableScan* scan);

}  // namespace coterie::sql::indexing
