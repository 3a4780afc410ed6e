#pragma once

#include <memory>

#include "sql/plan/scan_choice.h"

namespace coterie::sql::indexing {

/// A scan that looks rows up by the ctids that a condition names, for SetBuilder. It gives no
/// order. Null: there is no such condition.
std::shared_ptr<TableScan> DraftTidScan(const AccessContext& context,
                                        const TableConditions& conditions);

}  // namespace coterie::sql::indexing
