#pragma once

#include <bit>
#include <cstdint>
#include <utility>
#include <vector>

#include "sql/catalog/catalog.h"

// The objects of CREATE STATISTICS.

namespace coterie::sql {

inline constexpr int kStatisticsColumnsMax = 8;

inline std::vector<ObjectPtr> StatisticsObjectsOf(const Catalog& catalog, Oid table) {
  std::vector<ObjectPtr> out;
  for (const Oid entry : catalog.DependentsOf(table)) {
    ObjectPtr object = catalog.FindObject(entry);
    if (object != nullptr && object->statistics().table() == table)
      out.push_back(std::move(object));
  }
  return out;
}

/// The combinations of its columns that ANALYZE counts, each with a bit for each of `columns`. Of
/// more than four columns there would be too many, so only all of them together are counted.
inline std::vector<int> CountedCombinations(const catalog::ExtendedStatistics& statistics) {
  std::vector<int> out;
  if (statistics.target() == 0 || statistics.columns_size() > kStatisticsColumnsMax) return out;
  const unsigned all = (1U << static_cast<unsigned>(statistics.columns_size())) - 1;
  for (unsigned bits = statistics.columns_size() > 4 ? all : 0; bits <= all; ++bits) {
    if (std::popcount(bits) > 1) out.push_back(static_cast<int>(bits));
  }
  return out;
}

/// The table's columns in one of those, from 0.
inline std::vector<int> ColumnsOfCombination(const catalog::ExtendedStatistics& statistics,
                                             int bits) {
  std::vector<int> out;
  for (const std::uint32_t column : statistics.columns()) {
    if (bits % 2 != 0) out.push_back(static_cast<int>(column) - 1);
    bits /= 2;
  }
  return out;
}

}  // namespace coterie::sql
