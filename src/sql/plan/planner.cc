#include "sql/plan/planner.h"

#include <utility>

#include "sql/guard.h"
#include "sql/plan/search.h"
#include "sql/rewrite/rules.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {

SqlResult<PlanPtr> RewriteAndSearch(const logical::Query& query, const SessionState& session,
                                    Rewriter& rewriter) {
  Search search(rewriter, session.database.host.knows_types());
  rewriter.estimate = [&](const logical::NodePtr& node) {
    const Path path = search.PathOf(node, {});
    return Rewriter::Estimate{.rows = path.rows, .cost = path.cost};
  };
  PlanPtr out;
  const SqlStatus contained = Contain([&] {
    const logical::Query rewritten = Rewrite(query, rewriter);
    if (rewriter.status()) out = search.PlanLevel(rewritten, Goal::kAll, nullptr);
  });
  COT_TRY(SqlStatus(rewriter.status()));
  COT_TRY(contained);
  return out;
}

}  // namespace

SqlResult<PlanPtr> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session,
                             Estimator& estimator) {
  Rewriter rewriter(session, estimator, ids);
  rewriter.may_restart = true;
  return RewriteAndSearch(query, session, rewriter);
}

SqlResult<PlanPtr> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session) {
  Estimator estimator(session, nullptr);
  Rewriter rewriter(session, estimator, ids);
  return RewriteAndSearch(query, session, rewriter);
}

}  // namespace coterie::sql
