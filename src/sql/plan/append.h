#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/logical/table_tree.h"
#include "sql/plan/table_scan.h"

namespace coterie::sql {

/// Chooses the partitions of one partitioned table that can have rows for some conditions.
struct PruningStep {
  std::shared_ptr<const PartitionMap> map;
  /// The conditions as a scan of `key_index`, an index over the partition key that does not exist.
  /// Its spans are the keys that can pass.
  TableScan keys{};
  std::shared_ptr<const catalog::Index> key_index{};
  /// What stands for a partition; neither: it was pruned when the statement was planned.
  struct Child {
    int member = -1;  ///< in Append::members
    int step = -1;    ///< in Append::steps
  };
  std::vector<Child> children{};  ///< as PartitionMap::partitions

  /// Their sorted numbers in the map, if the bounds of `keys` have these values.
  std::vector<int> PartitionsFor(const Row& values, std::string_view zone) const;
};

/// Reads the tables of a partition or inheritance tree. All scans fill in the same places.
struct Append final : PlanStep<StepKind::kAppend> {
  struct Member {
    TablePtr table;
    std::size_t pattern = 0;  ///< in `patterns`
  };

  TablePtr table;  ///< the root
  std::string alias{};
  std::vector<Member> members{};  ///< partitions are in the order of their bounds
  /// Scans of some members. A member with the same columns and indexes is read the same way.
  std::vector<PlanPtr> patterns{};
  /// Prune when the step is opened, beginning with the first. None: all members are read.
  std::vector<PruningStep> steps{};
  bool reverse = false;  ///< the last member comes first
  /// Not empty: each scan is sorted by these, and their rows are merged.
  std::vector<SortKey> merge_keys{};
  int oid_place = -1;  ///< for the OID of a row's table, if that is wanted

  /// The scan of a member. It is made from its pattern when it is first needed.
  const Plan& ScanOf(std::size_t member) const;
  COT_PLAN_STEP;

 private:
  mutable std::vector<PlanPtr> scans_;
};

/// Whether a scan of one table can serve as the pattern for the other.
bool HaveSameShape(const Table& a, const Table& b);

}  // namespace coterie::sql
