// A materialized view is a read-only table with a stored query. REFRESH fills a new storage, so
// readers keep the old rows until it commits.
#include "sql/define/materialized_views.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/tables/table_placement.h"
#include "sql/parse/fields.h"
#include "sql/plan/planner.h"
#include "sql/state/actor.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// PostgreSQL's conditions, so that what runs here also runs there.
SqlStatus CheckConcurrentRefresh(const PgQuery__RefreshMatViewStmt& s, const Table& view) {
  if (view.stored.unpopulated()) {
    return Refuse("0A000",
                  "CONCURRENTLY cannot be used when the materialized view is not populated");
  }
  if (s.skip_data)
    return Refuse("42601", "CONCURRENTLY and WITH NO DATA options cannot be used together");
  const auto identifies_rows = [](const catalog::Index& index) {
    return index.unique() && index.predicate().empty() &&
           std::ranges::count(index.parts(), 0U, &catalog::IndexPart::column) == 0;
  };
  if (std::ranges::any_of(view.stored.indexes(), identifies_rows)) return {};
  SqlError error{.state = "55000"};
  error.message = fmt::format("cannot refresh materialized view \"{}\" concurrently", view.name());
  error.hint = "Create a unique index on its columns, without a WHERE clause.";
  return std::unexpected(std::move(error));
}

}  // namespace

SqlStatus CheckPopulated(const Catalog& catalog, const TableUses& uses) {
  for (const auto& [oid, needed] : uses) {
    const TablePtr table = catalog.Find(oid);
    if (table == nullptr || !table->stored.unpopulated()) continue;
    SqlError error{.state = "55000"};
    error.message = fmt::format("materialized view \"{}\" has not been populated", table->name());
    error.hint = "Run REFRESH MATERIALIZED VIEW.";
    return std::unexpected(std::move(error));
  }
  return {};
}

Task<SqlStatus> Definer::CreateMaterializedView(const PgQuery__CreateTableAsStmt* s) {
  const Nodes options = COT_NODES(s->into, options);
  const auto is_inline = [](const Node* node) {
    return std::string_view(node->def_elem->defname) == "inline";
  };
  if (std::ranges::any_of(options, is_inline)) co_return co_await CreateInlineView(s);
  tag_ = "CREATE MATERIALIZED VIEW";
  COT_CO_TRY(
      CheckFields(s->into->base, "rel col_names access_method options table_space_name skip_data"));
  COT_CO_TRY(CheckPlacement(s->into->table_space_name, s->into->access_method));
  COT_CO_TRY(CheckStorageOptions(options, 'r'));
  if (BecomesTemporary(*s->into->rel) || s->into->rel->relpersistence[0] == 'u')
    co_return Refuse("0A000", "materialized views cannot be temporary or unlogged");
  auto fresh = NewRelation(*s->into->rel, "r");
  if (s->if_not_exists && SkipsExisting(fresh)) co_return SqlStatus();
  COT_CO_ASSIGN(Relation view, std::move(fresh));
  Binder binder = NewBinder();
  COT_CO_ASSIGN(const Query query, binder.BindStatement(s->query));
  if (binder.writes() || binder.has_effects())
    co_return Refuse("0A000", "materialized views must not use data-modifying statements");
  COT_CO_TRY(SetQuery(s->query, &view));
  COT_CO_TRY(AddColumns(query.columns, COT_NODES(s->into, col_names), &view));
  SetViewPlacement(options, &view);
  view.set_materialized(true);
  view.set_unpopulated(s->into->skip_data != 0);
  COT_CO_TRY(co_await Place(&view));
  const Oid oid = view.oid();
  COT_CO_TRY(Save(std::move(view)));
  if (s->into->skip_data) co_return SqlStatus();
  COT_CO_ASSIGN(const std::uint64_t count, co_await Populate(oid));
  tag_ = fmt::format("SELECT {}", count);
  co_return SqlStatus();
}

Task<SqlStatus> Definer::Refresh(const PgQuery__RefreshMatViewStmt* s) {
  tag_ = "REFRESH MATERIALIZED VIEW";
  COT_CO_ASSIGN(const TablePtr old, Find(*s->relation, "m"));
  // An inline view is never behind.
  if (old->is_inline_view()) co_return CheckFields(s->base, "relation concurrent");
  if (s->concurrent) COT_CO_TRY(CheckConcurrentRefresh(*s, *old));
  Relation view = old->stored;
  view.set_unpopulated(s->skip_data != 0);
  COT_CO_TRY(co_await PlaceAnew(&view));
  COT_CO_TRY(Save(std::move(view)));
  if (!s->skip_data) COT_CO_TRY(co_await Populate(old->oid()));
  co_return SqlStatus();
}

Task<SqlResult<std::uint64_t>> Definer::Populate(Oid oid) {
  Show();
  const TablePtr view = catalog_->Find(oid);
  // The owner chose the functions that the query calls, so it runs with the owner's privileges.
  const UserSwitch owner(session_, view->stored.security(), /*restricted=*/true);
  Binder binder = NewBinder();
  COT_CO_ASSIGN(const Query query, binder.BindView(*view));
  COT_CO_TRY(CheckRights(session_, binder.uses(), binder.locks()));
  COT_CO_TRY(co_await LockQueryTables(&binder.uses()));
  COT_CO_TRY(CheckPopulated(*catalog_, binder.uses()));
  COT_CO_ASSIGN(PlanPtr rows, PlanQuery(query, binder.column_ids(), session_));
  co_return co_await InsertAll(std::move(rows), oid);
}

}  // namespace coterie::sql
