#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "sql/estimate/assumptions.h"
#include "sql/logical/node.h"
#include "sql/plan/plan_reads.h"
#include "sql/plan/point_read.h"
#include "sql/state/planner_options.h"

namespace coterie::sql {

struct SessionState;

/// A plan of a statement, and when it may be used.
struct PlanVariant {
  PlanPtr plan{};
  bool begins_by_key = false;      ///< see by_key.h
  bool changes_one_table = false;  ///< see there
  std::optional<PointRead> point_read{};
  PlanReads reads{};
  PlannerOptions options{};
  bool generic = false;       ///< it was made without the values of parameters
  double share = 1;           ///< see PlanQuery
  bool starts_early = false;  ///< see PlannedQuery
  Assumptions assumptions{};
};
using PlanVariantPtr = std::shared_ptr<const PlanVariant>;

/// A bound statement of one session, and the plans that its last executions have used. It is
/// planned when it is first executed, and again when no plan's assumptions hold.
class PlanVariants {
 public:
  /// `ids`: Binder::column_ids(). `text_bytes`: of the statement; a large one is planned in turns.
  PlanVariants(logical::Query query, ColumnIds ids, std::size_t text_bytes);

  /// A plan for these values, if it has one; else null. Requires: the session's catalog is the one
  /// in which the statement was bound.
  PlanVariantPtr Find(SessionState& session, const Row& parameters, double share = 1);
  /// A new one. Errors: those of PlanQuery.
  runtime::Task<SqlResult<PlanVariantPtr>> Make(SessionState* session, const Row* parameters,
                                                double share = 1);
  /// Find, or else Make.
  runtime::Task<SqlResult<PlanVariantPtr>> Choose(SessionState* session, const Row* parameters);

 private:
  SqlStatus Fill(SessionState& session, const Row& parameters, PlanVariant* out) const;
  runtime::Task<SqlStatus> FillInTurns(SessionState* session, const Row* parameters,
                                       PlanVariant* out) const;

  const logical::Query query_;
  const ColumnIds ids_;
  bool large_;  // it is planned on a Fiber
  bool planned_ = false;
  std::vector<PlanVariantPtr> variants_;  // the one that was used last comes first
};

}  // namespace coterie::sql
