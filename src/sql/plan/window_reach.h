#pragma once

#include <cstdint>
#include <string_view>

#include "sql/logical/operands.h"

namespace coterie::sql {

/// How far a window function looks beyond the current row.
enum class WindowReach : std::uint8_t { kNowhere, kOffset, kFrame, kPartition };

inline WindowReach ReachOf(const WindowCall& call) {
  const std::string_view name = call.name;
  if (name == "row_number" || name == "rank" || name == "dense_rank") return WindowReach::kNowhere;
  if (name == "lag" || name == "lead") return WindowReach::kOffset;
  const bool needs_size = name == "percent_rank" || name == "cume_dist" || name == "ntile";
  return needs_size || call.frame.end == WindowFrame::Bound::kUnboundedFollowing
             ? WindowReach::kPartition
             : WindowReach::kFrame;
}

}  // namespace coterie::sql
