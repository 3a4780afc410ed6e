#pragma once

#include <cstdint>
#include <optional>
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

enum class LatestRow : std::uint8_t { kSame, kChanged, kGone };
/// Puts what its key holds now, `stored`, in its place.
runtime::Task<SqlResult<LatestRow>> TakeLatestRow(Execution* execution, const Modify* plan,
                                                  std::optional<std::string> stored, Row* wide);

/// The cursor of a Modify step that has actions.
std::unique_ptr<Cursor> OpenMerge(const Modify& plan, Execution& execution, const Frame& frame);

}  // namespace coterie::sql
