#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"
#include "sql/types/forms.h"

namespace coterie::sql {

/// The keys of a hash join's build side, as Bloom filters for the scans of its probe side. Shards
/// then leave out most rows that would match nothing. It only saves work: any row may still come.
class RuntimeFilter {
 public:
  /// Both outlive it. It does nothing if the join's kind, keys or probe side do not allow it.
  RuntimeFilter(const HashJoin& join, Execution& execution);
  RuntimeFilter(const RuntimeFilter&) = delete;
  RuntimeFilter& operator=(const RuntimeFilter&) = delete;
  ~RuntimeFilter();

  /// The values of `right_keys` in a row of the build side.
  void Add(const Row& keys);
  /// Call it once, after the last such row. Scans use it from their next request on.
  void Publish();

  /// Of one of the join's keys, which is a column of `scan`.
  struct Key {
    const TableScan* scan;
    std::size_t column;
    std::size_t position;  ///< among the join's keys
    Form form;
    std::vector<std::uint64_t> hashes{};
    std::string filter{};  ///< "": it is not published
    Key* next = nullptr;   ///< for the same scan
  };
  /// The one that was published last for the scan; null: none.
  static const Key* PublishedFor(const TableScan& scan, const Execution& execution);
  /// Whether a wide row of their scan passes `first` and the keys that follow it.
  static bool Passes(const Key* first, const Row& row);

 private:
  Execution& x_;
  std::vector<Key> keys_;
};

}  // namespace coterie::sql
