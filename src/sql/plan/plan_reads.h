#pragma once

#include <cstdint>
#include <vector>

#include "sql/logical/node.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

struct Append;

/// What a plan reads by its statement's snapshot. The pointers are into the plan.
struct PlanReads {
  bool anything = false;  ///< it may read tables that are not listed
  /// It has one scan, which is opened once and reads one key of each of its tables.
  bool by_one_key = false;
  std::vector<std::uint32_t> storages{};  ///< of tables
  std::vector<const Append*> trees{};     ///< whose members may depend on parameters

  bool empty() const { return !anything && storages.empty() && trees.empty(); }
};

/// `plan` is that of `query`.
PlanReads ReadsOfPlan(const logical::Query& query, const Plan& plan);

}  // namespace coterie::sql
