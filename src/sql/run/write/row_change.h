#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include "sql/types/datum.h"

namespace coterie::sql {

/// A row of what a view reads, as it came, went or changed: its columns are view::Definition's.
struct RowChange {
  std::string key;  ///< what it is called where a view does not group
  std::optional<Row> before{};
  std::optional<Row> after{};
  std::uint64_t moment = 0;  ///< changes of one moment belong together
  std::string position{};    ///< behind it
  std::uint64_t at = 0;      ///< the same as view::Progress has it
  bool joined = false;       ///< of the table behind JOIN, with that one's columns
};

}  // namespace coterie::sql
