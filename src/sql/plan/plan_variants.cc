#include "sql/plan/plan_variants.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/guard.h"
#include "sql/plan/by_key.h"
#include "sql/plan/planner.h"
#include "sql/rewrite/rewriter.h"
#include "sql/scoped_assign.h"
#include "sql/state/fiber.h"
#include "sql/state/offloader.h"
#include "sql/state/session_state.h"
#include "sql/state/statistics/statistics_cache.h"

namespace coterie::sql {

using runtime::Task;

PlanVariants::PlanVariants(logical::Query query, ColumnIds ids, std::size_t text_bytes)
    : query_(std::move(query)), ids_(ids), large_(text_bytes >= kLargeStatementBytes.value()) {}

PlanVariantPtr PlanVariants::Find(SessionState& session, const Row& parameters, double share) {
  const SessionState::Planning& planning = session.planning();
  if (variants_.empty() || (planning.always_custom && !parameters.empty())) return nullptr;
  ConstantEvaluator evaluator(session, planning.always_generic ? nullptr : &parameters);
  for (auto at = variants_.begin(); at != variants_.end();) {
    const PlanVariant& variant = **at;
    if (!variant.assumptions.HoldForTables(session.statistics)) {
      at = variants_.erase(at);
    } else if (variant.options == planning.options && variant.generic == planning.always_generic &&
               variant.share == share && variant.assumptions.HoldForValues(evaluator)) {
      std::rotate(variants_.begin(), at, at + 1);
      return variants_.front();
    } else {
      ++at;
    }
  }
  return nullptr;
}

SqlStatus PlanVariants::Fill(SessionState& session, const Row& parameters, PlanVariant* out) const {
  out->options = session.planning().options;
  out->generic = session.planning().always_generic;
  Estimator estimator(session, out->generic ? nullptr : &parameters);
  SqlResult<PlannedQuery> plan;
  COT_TRY(Contain([&] { plan = PlanQuery(query_, ids_, session, estimator, out->share); }));
  COT_ASSIGN(PlannedQuery planned, std::move(plan));
  out->plan = std::move(planned.plan);
  out->starts_early = planned.starts_early;
  out->begins_by_key = BeginsByKey(*out->plan);
  out->changes_one_table = ChangesOneTable(*out->plan);
  out->point_read = AsPointRead(*out->plan);
  out->reads = ReadsOfPlan(query_, *out->plan);
  out->assumptions = estimator.TakeAssumptions();
  return {};
}

Task<SqlStatus> PlanVariants::FillInTurns(SessionState* session, const Row* parameters,
                                          PlanVariant* out) const {
  // The fiber is destroyed first: an unfinished planner must still find it.
  const ScopedAssign<Fiber*> current(session->fiber, nullptr);
  Fiber fiber(session->database.world(), [&] { return Fill(*session, *parameters, out); });
  session->fiber = &fiber;
  co_return co_await fiber.Run();
}

Task<SqlResult<PlanVariantPtr>> PlanVariants::Make(SessionState* session, const Row* parameters,
                                                   double share) {
  static constexpr Knob kVariantsMax("sql.plan_variants", 8);
  if (std::exchange(planned_, true))
    session->database.world().metrics().counter(Metric::kSqlReplans).Add();
  const auto variant = std::make_shared<PlanVariant>();
  variant->share = share;
  StatisticsCache& cache = session->database.statistics();
  for (bool first = true;; first = false) {
    SqlStatus filled = large_ ? SqlStatus() : Fill(*session, *parameters, variant.get());
    large_ = large_ || (!filled && filled.error().state == Rewriter::kNeedsFiber);
    if (large_) filled = co_await FillInTurns(session, parameters, variant.get());
    COT_CO_TRY(std::move(filled));
    // Only planning shows which tables matter. Most were loaded with the first connection.
    bool loaded = false;
    for (const Assumptions::OfTable& one : variant->assumptions.tables) {
      if (!first || one.estimate.analyzed) continue;
      if (cache.NeedsLoad(*one.table)) {
        co_await cache.Load(one.table->oid(), one.table->stored.storage());
        loaded = true;
      }
    }
    if (!loaded || variant->assumptions.HoldForTables(session->statistics)) break;
  }
  if (variants_.size() >= kVariantsMax.value()) variants_.pop_back();
  variants_.insert(variants_.begin(), variant);
  co_return PlanVariantPtr(variant);
}

Task<SqlResult<PlanVariantPtr>> PlanVariants::Choose(SessionState* session, const Row* parameters) {
  if (PlanVariantPtr found = Find(*session, *parameters)) co_return found;
  co_return co_await Make(session, parameters);
}

}  // namespace coterie::sql
