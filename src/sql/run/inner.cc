#include "sql/run/inner.h"

#include <utility>

#include "sql/bind/binder.h"
#include "sql/parse/parser.h"
#include "sql/plan/plan_variants.h"
#include "sql/run/open_plan.h"
#include "sql/run/scan/found_row.h"
#include "sql/run/scan/statement_snapshot.h"
#include "sql/run/write/after_events.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

Task<SqlResult<PlanVariantPtr>> PlanOf(SessionState* session, std::string text,
                                       std::vector<Oid> types, const Row* parameters,
                                       const catalog::Bindings* bindings = nullptr) {
  if (session->inner_catalog != session->catalog) {
    session->inner_plans.clear();
    session->inner_catalog = session->catalog;
  }
  std::string key = text;
  for (const Oid type : types) key += "," + std::to_string(type);
  std::shared_ptr<PlanVariants> plans = bindings == nullptr ? session->inner_plans[key] : nullptr;
  if (plans == nullptr) {
    COT_CO_ASSIGN(const Parsed parsed, Parse(text));
    const BindingScope scope(*session, bindings);
    Binder binder(*session, text, std::move(types));
    binder.BypassSecurity();
    COT_CO_ASSIGN(const Query query, binder.BindStatement(parsed.statement));
    plans = std::make_shared<PlanVariants>(query, binder.column_ids(), /*text_bytes=*/0);
    if (bindings == nullptr) session->inner_plans[key] = plans;
  }
  co_return co_await plans->Choose(session, parameters);
}

}  // namespace

Task<SqlResult<bool>> RunInner(Execution* around, std::string text, std::vector<Oid> types,
                               Row parameters, const catalog::Bindings* bindings) {
  COT_CO_ASSIGN(
      const PlanVariantPtr variant,
      co_await PlanOf(&around->session, std::move(text), std::move(types), &parameters, bindings));
  Execution x({.world = around->world, .work = around->work, .session = around->session},
              parameters, around->context());
  x.after_events = around->after_events;
  // PostgreSQL runs all steps of a cascade in triggers of the statement that began it.
  const bool begins_cascade = x.after_events != nullptr && &x.after_events->execution() == around;
  int& depth = x.session.trigger_depth;
  const ScopedAssign deeper(depth, depth + (begins_cascade ? 1 : 0));
  if (x.work.isolation() == txn::Isolation::kReadCommitted)
    COT_CO_TRY(co_await FixStatementSnapshot(&variant->reads, &x));
  const Row nothing;
  const std::unique_ptr<Cursor> cursor = OpenPlan(*variant->plan, x, Frame{.row = &nothing});
  bool any = false;
  for (;;) {
    COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) co_return any;
    any = true;
  }
}

Task<SqlResult<bool>> FindsRow(Execution* around, std::string text, std::vector<Oid> types,
                               Row parameters, std::function<bool(const std::string&)> wanted) {
  COT_CO_ASSIGN(const PlanVariantPtr variant,
                co_await PlanOf(&around->session, std::move(text), std::move(types), &parameters));
  Level finds = dynamic_cast<const Level&>(*variant->plan);
  const auto& removes = dynamic_cast<const Modify&>(*finds.inner);
  finds.inner = dynamic_cast<const LockRows&>(*removes.inner).inner;
  Execution x({.world = around->world, .work = around->work, .session = around->session},
              parameters, around->context());
  if (x.work.isolation() == txn::Isolation::kReadCommitted)
    COT_CO_TRY(co_await FixStatementSnapshot(&variant->reads, &x));
  const Row nothing;
  const std::unique_ptr<Cursor> cursor = OpenPlan(finds, x, Frame{.row = &nothing});
  for (;;) {
    COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) co_return false;
    for (const Row& row : rows) {
      if (wanted(WholeKeyOf(removes, row))) co_return true;
    }
  }
}

}  // namespace coterie::sql
