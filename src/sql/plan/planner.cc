#include "sql/plan/planner.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/guard.h"
#include "sql/plan/search.h"
#include "sql/rewrite/rules.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {

/// A cheaper query is not worth a second search and a snapshot that outlasts its statement.
constexpr Knob kEarlyStartCost("sql.early_start_cost", 2000, 1);

PlannedQuery SearchForShare(const logical::Query& query, double share, Search& search) {
  PlanPtr whole = search.PlanLevel(query, Goal::kAll, nullptr);
  if (whole != nullptr && share < 1 && query.root->Has(logical::Kind::kSort) &&
      whole->estimated_cost >= static_cast<double>(kEarlyStartCost.value()) &&
      !search.rewriter().is_hurried()) {
    PlanPtr early = search.PlanLevel(query, std::max(1.0, whole->estimated_rows * share), nullptr);
    if (early != nullptr && early->estimated_cost < whole->estimated_cost)
      return {.plan = std::move(early), .starts_early = true};
  }
  return {.plan = std::move(whole)};
}

SqlResult<PlannedQuery> RewriteAndSearch(const logical::Query& query, Rewriter& rewriter,
                                         double share) {
  Search search(rewriter);
  rewriter.estimate = [&](const logical::NodePtr& node) {
    const Path path = search.PathOf(node, {});
    return Rewriter::Estimate{.rows = path.rows, .cost = path.cost};
  };
  PlannedQuery out;
  const SqlStatus contained = Contain([&] {
    const logical::Query rewritten = Rewrite(query, rewriter);
    if (rewriter.status()) out = SearchForShare(rewritten, share, search);
  });
  COT_TRY(SqlStatus(rewriter.status()));
  COT_TRY(contained);
  return out;
}

}  // namespace

SqlResult<PlannedQuery> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session,
                                  Estimator& estimator, double share) {
  Rewriter rewriter(session, estimator, ids);
  rewriter.may_restart = true;
  return RewriteAndSearch(query, rewriter, share);
}

SqlResult<PlanPtr> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session) {
  Estimator estimator(session, nullptr);
  Rewriter rewriter(session, estimator, ids);
  COT_ASSIGN(PlannedQuery planned, RewriteAndSearch(query, rewriter, /*share=*/1));
  return std::move(planned.plan);
}

}  // namespace coterie::sql
