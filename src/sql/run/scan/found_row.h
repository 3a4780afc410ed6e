#pragma once

#include <memory>
#include <string>

#include "sql/run/write/row_changer.h"

/// The table's row within a wide row that a Modify step has found.
namespace coterie::sql {

/// The table that stores it.
const Table& TableOfRow(const Modify& plan, const Row& wide);
/// Its key with that table's prefix.
std::string WholeKeyOf(const Modify& plan, const Row& wide);
RowChanger::Found FoundRowOf(const Modify& plan, const Row& wide);
RowChanger::Checks ChecksOf(const Modify& plan, const Frame& frame);

/// The cursor of a Modify step that has actions.
std::unique_ptr<Cursor> OpenMerge(const Modify& plan, Execution& execution, const Frame& frame);

}  // namespace coterie::sql
