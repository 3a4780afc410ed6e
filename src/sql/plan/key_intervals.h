#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/plan/table_scan.h"

/// The values of one part of an index that pass a test, as ranges of their encoded bytes.
namespace coterie::sql {

/// From `begin` to before `end`, in the order of the index.
struct KeyInterval {
  /// An `end` behind all values. No encoded value begins with this byte.
  static constexpr std::string_view kBehindAll = "\xff";

  std::string begin;
  std::string end;
  bool point = false;  ///< `begin` is its only value
  bool null = false;   ///< and that is NULL
};

/// Sorted and disjoint. They may hold more than passes if the test compares different types of
/// time, or has a subquery that spilled. `zone`: the session's.
std::vector<KeyInterval> IntervalsOfTest(const KeyTest& test, const KeyPart& part,
                                         const Datum& value, std::string_view zone);

/// Requires: both are sorted and disjoint.
std::vector<KeyInterval> IntersectIntervals(const std::vector<KeyInterval>& a,
                                            const std::vector<KeyInterval>& b);

/// Whether the part can have the value at all: int2 = 100000 is compared as int8. Requires: it is
/// not NULL.
bool FitsKeyPart(const KeyPart& part, const Datum& value);

}  // namespace coterie::sql
