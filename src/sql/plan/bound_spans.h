#pragma once

#include <string>
#include <string_view>
#include <vector>
#include "sql/plan/table_scan.h"

namespace coterie::sql {

/// A part of the keys of a table or an index.
struct KeySpan {
  std::string begin;
  std::string end;
  bool single = false;  ///< `begin` is the only key that it can have
};

/// The keys within the scan's bounds, in its order, given the values of Bounds::values. `zone` is
/// the session's time zone. Requires: the scan is not of an inverted index.
std::vector<KeySpan> SpansOfBounds(const TableScan& plan, const Row& values, std::string_view zone);

}  // namespace coterie::sql
