#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "sql/types/datum.h"

namespace coterie::sql {

namespace type_oid {
inline constexpr Oid kTxidSnapshot = 2970, kPgSnapshot = 5038;
}

/// A value of pg_snapshot or txid_snapshot. Requires: `in_progress` ascends within [xmin, xmax).
std::string MakeTransactionSnapshot(std::uint64_t xmin, std::uint64_t xmax,
                                    std::span<const std::uint64_t> in_progress);

}  // namespace coterie::sql
