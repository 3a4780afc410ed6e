#pragma once

// The tables of a large database are in different shards. Tests get that layout with a few rows.

#include <cstdint>

namespace coterie::sql {

/// Each new table, index or sequence gets a shard of its own if its storage number is at most this.
/// Set from `--sql-table-shards` before any reactor starts.
inline std::uint32_t table_shards_max = 0;

}  // namespace coterie::sql
