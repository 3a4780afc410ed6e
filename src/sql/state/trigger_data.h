#pragma once

#include <memory>
#include <span>

#include <string_view>
#include "sql/catalog/triggers.h"

namespace coterie::sql {

class RowStore;
struct SessionState;

/// One firing of a trigger. Rows have a value for each of the table's columns, dropped ones too.
/// The trigger's name, timing and arguments are in `trigger`.
struct TriggerData {
  const catalog::Trigger* trigger = nullptr;
  TablePtr table{};
  TriggerEvent event{};
  const Row* old_row = nullptr;    ///< null: OLD is NULL
  const Row* new_row = nullptr;    ///< null: NEW is NULL
  std::span<const int> updated{};  ///< for a BEFORE ROW trigger, the columns that an UPDATE sets
  // The rows of the trigger's transition tables; null: it has no such table.
  std::shared_ptr<RowStore> old_table{};
  std::shared_ptr<RowStore> new_table{};
};

// No other relation has such an OID.
inline constexpr Oid kOldTransitionTable = 1;
inline constexpr Oid kNewTransitionTable = 2;

/// The transition table of that name of the trigger that is firing; null: there is none. It is a
/// table without storage, which a SystemScan reads.
TablePtr FindTransitionTable(const SessionState& session, std::string_view name);

bool IsTransitionTable(const Table& table);

}  // namespace coterie::sql
