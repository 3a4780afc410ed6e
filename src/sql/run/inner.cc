#include "sql/run/inner.h"

#include <utility>

#include "sql/bind/binder.h"
#include "sql/parse/parser.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

SqlResult<PlanPtr> PlanOf(SessionState& session, const std::string& text, std::vector<Oid> types) {
  if (session.inner_catalog != session.catalog) {
    session.inner_plans.clear();
    session.inner_catalog = session.catalog;
  }
  std::string key = text;
  for (const Oid type : types) key += "," + std::to_string(type);
  PlanPtr& known = session.inner_plans[key];
  if (known != nullptr) return known;
  COT_ASSIGN(const Parsed parsed, Parse(text));
  Binder binder(session, text, std::move(types));
  COT_ASSIGN(Query query, binder.BindStatement(parsed.statement));
  known = std::move(query.plan);
  return known;
}

}  // namespace

Task<SqlResult<bool>> RunInner(Execution* around, std::string text, std::vector<Oid> types,
                               Row parameters) {
  COT_CO_ASSIGN(const PlanPtr plan, PlanOf(around->session, text, std::move(types)));
  Execution x({.world = around->world, .work = around->work, .session = around->session},
              parameters, around->context());
  const Row nothing;
  const std::unique_ptr<Cursor> cursor = plan->Open(x, Frame{.row = &nothing});
  bool any = false;
  for (;;) {
    COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) co_return any;
    any = true;
  }
}

Task<SqlResult<std::vector<std::string>>> FindRowKeys(Execution* around, std::string text,
                                                      std::vector<Oid> types, Row parameters) {
  COT_CO_ASSIGN(const PlanPtr plan, PlanOf(around->session, text, std::move(types)));
  Level finds = dynamic_cast<const Level&>(*plan);
  const auto& removes = dynamic_cast<const Modify&>(*finds.inner);
  finds.inner = dynamic_cast<const LockRows&>(*removes.inner).inner;
  Execution x({.world = around->world, .work = around->work, .session = around->session},
              parameters, around->context());
  const Row nothing;
  const std::unique_ptr<Cursor> cursor = finds.Open(x, Frame{.row = &nothing});
  std::vector<std::string> keys;
  for (;;) {
    COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) co_return keys;
    for (const Row& row : rows)
      keys.emplace_back(row[static_cast<std::size_t>(removes.key_place)].text());
  }
}

}  // namespace coterie::sql
