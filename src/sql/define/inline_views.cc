// CREATE MATERIALIZED VIEW ... WITH (inline), and what other statements have to do for such views.
#include "sql/views/inline_views.h"
#include "sql/catalog/old_definitions.h"

#include <algorithm>
#include <utility>

#include "sql/bind/no_parameters.h"
#include "sql/define/definer.h"
#include "sql/define/tables/writer_locks.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/run/open_plan.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

SqlStatus CheckInline(const PgQuery__IntoClause& into) {
  const auto says_so = [](const Node* node) {
    const PgQuery__DefElem& option = *node->def_elem;
    if (std::string_view(option.defname) != "inline") return false;
    if (option.arg == nullptr) return true;
    return option.arg->node_case == COT_NODE(STRING) &&
           (WordOf(option.arg) == "true" || WordOf(option.arg) == "on");
  };
  const Nodes options = COT_NODES(&into, options);
  if (!options.empty() && std::ranges::all_of(options, says_so)) return {};
  return Refuse("0A000", "an inline view takes no option but inline = true");
}

}  // namespace

Task<SqlStatus> Definer::CreateInlineView(const PgQuery__CreateTableAsStmt* s) {
  tag_ = "CREATE MATERIALIZED VIEW";
  COT_CO_TRY(CheckInline(*s->into));
  // pg_dump writes WITH NO DATA, but an inline view always has its rows.
  COT_CO_TRY(CheckFields(s->into->base, "rel col_names options skip_data"));
  if (BecomesTemporary(*s->into->rel))
    co_return Refuse("0A000", "materialized views cannot be temporary");
  auto fresh = NewRelation(*s->into->rel, "r");
  if (s->if_not_exists && SkipsExisting(fresh)) co_return SqlStatus();
  COT_CO_ASSIGN(Relation view, std::move(fresh));
  Binder binder = NewBinder();
  COT_CO_TRY(binder.BindStatement(s->query));
  if (binder.calls_routines()) {
    co_return Refuse(
        "0A000", "an incrementally maintained view cannot use user-defined functions or operators");
  }
  COT_CO_TRY(RefuseParameters(binder));
  COT_CO_TRY(CheckRights(session_, binder.uses(), binder.locks()));
  COT_CO_ASSIGN(*view.mutable_query(), TextOfStatement(s->query));
  COT_CO_TRY(CheckNotConverted(view.query()));
  COT_CO_ASSIGN(const std::vector<ViewTable> tables, TablesOfView(view.query()));
  if (tables.size() > 1) co_return Refuse("0A000", "an inline view cannot have joins");
  COT_CO_ASSIGN(const TablePtr from, Find(*s->query->select_stmt->from_clause[0]->range_var, "r"));
  if (from->is_temporary() || view.schema() == kTemporary) {
    co_return Refuse("0A000", "materialized views must not be temporary, nor use temporary tables");
  }
  if (from->is_partitioned() || catalog_->HasChildren(from->oid()))
    co_return Refuse("0A000", "an inline view cannot read a table with partitions or children");
  COT_CO_TRY(CheckMayReadAll(from->stored));
  view.set_source(from->oid());
  view.set_unicode_case(true);
  view.set_exact_text_rules(true);
  view.set_common_types(true);
  COT_CO_ASSIGN(const auto query, ViewQuery::Open(session_.database, *catalog_, view));
  COT_CO_TRY(AddColumns(query->select().columns, COT_NODES(s->into, col_names), &view));
  COT_CO_TRY(co_await Place(&view));
  const Oid oid = view.oid();
  Relation source = from->stored;
  source.add_inline_views(oid);
  const TableChange change{from->stored, source, false, true};
  COT_CO_TRY(co_await KeepWritersOut(&session_, &work_, change));
  COT_CO_TRY(Save(std::move(source)));
  COT_CO_TRY(Save(std::move(view)));
  Show();
  co_return co_await FillInlineView(oid);
}

Task<SqlStatus> Definer::FillInlineView(Oid oid) {
  const TablePtr view = catalog_->Find(oid);
  std::vector<TableRules::View> only(1);
  COT_CO_ASSIGN(only[0].rules, NewBinder().RulesOf(view));
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  const PlanPtr plan = ReadAll(catalog_->Find(view->stored.source()));
  const std::unique_ptr<Cursor> cursor = OpenPlan(*plan, x, Frame{.row = &none});
  InlineViews filled(only, x, /*anew=*/true);
  for (;;) {
    COT_CO_ASSIGN(Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) co_return co_await filled.Write();
    if (x.Count(rows.size() * 2)) COT_CO_TRY(co_await x.Rest());
    for (Row& row : rows) {
      RowChange came{.key = row.back().text()};
      row.pop_back();
      came.after = std::move(row);
      COT_CO_TRY(co_await filled.Take(std::move(came)));
    }
  }
}

Task<SqlStatus> Definer::EmptyInlineViews(Oid oid) {
  const TablePtr source = catalog_->Find(oid);
  for (const Oid one : source->stored.inline_views()) {
    Relation view = catalog_->Find(one)->stored;
    COT_CO_TRY(co_await PlaceAnew(&view));
    COT_CO_TRY(Save(std::move(view)));
    Show();
    COT_CO_TRY(co_await FillInlineView(one));
  }
  co_return SqlStatus();
}

SqlStatus Definer::DropInlineViews(const Table& table) {
  for (const Oid view : table.stored.inline_views()) COT_TRY(DropRelation(view, /*cascade=*/true));
  if (!table.is_inline_view()) return {};
  COT_TRY(work_.EndStorage(table.stored.group_storage()));
  Relation source = catalog_->Find(table.stored.source())->stored;
  auto& views = *source.mutable_inline_views();
  views.erase(std::ranges::find(views, table.oid()));
  return Save(std::move(source));
}

SqlStatus Definer::CheckInlineViews() {
  std::set<Oid> affected;
  for (const Oid oid : catalog_->EntriesChangedSince(*before_)) {
    const TablePtr table = catalog_->Find(oid);
    if (table == nullptr && before_->Find(oid) == nullptr) {
      // A type, a function or a schema may change the meaning of any of them.
      for (const TablePtr& view : catalog_->InlineViews()) affected.insert(view->oid());
      break;
    }
    if (table == nullptr) continue;
    if (table->is_inline_view()) affected.insert(oid);
    for (const Oid view : table->stored.inline_views()) affected.insert(view);
  }
  for (const Oid view : affected)
    COT_TRY(OpenInlineView(session_.database, *catalog_, *catalog_->Find(view)));
  return {};
}

}  // namespace coterie::sql
