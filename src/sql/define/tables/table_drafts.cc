#include "sql/define/tables/table_drafts.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/inheritance.h"
#include "sql/define/indexes/backfill.h"
#include "sql/define/indexes/index_collations.h"
#include "sql/define/tables/writer_locks.h"
#include "sql/run/inner.h"
#include "sql/run/open_plan.h"
#include "sql/run/write/routing.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

TableDraft& TableDrafts::Open(Oid oid) {
  if (const auto known = drafts_.find(oid); known != drafts_.end()) return known->second;
  const TablePtr old = definer_.current().Find(oid);
  COT_ASSERT(old != nullptr);
  opened_.push_back(oid);
  return drafts_.emplace(oid, TableDraft{.old = old, .table = old->stored}).first->second;
}

TableDraft& TableDrafts::Add(catalog::Relation table) {
  const Oid oid = opened_.emplace_back(table.oid());
  return drafts_.emplace(oid, TableDraft{.old = nullptr, .table = std::move(table)}).first->second;
}

const catalog::Relation& TableDrafts::Peek(Oid oid) const {
  if (const auto known = drafts_.find(oid); known != drafts_.end()) return known->second.table;
  const TablePtr table = definer_.current().Find(oid);
  return table != nullptr ? table->stored : catalog::Relation::default_instance();
}

std::vector<Oid> TableDrafts::TreeOf(Oid oid, bool recurses) const {
  const Catalog& catalog = definer_.current();
  if (!recurses || !catalog.HasChildren(oid)) return {oid};
  std::vector<Oid> out;
  for (const TablePtr& one : TableAndDescendants(catalog, catalog.Find(oid)))
    out.push_back(one->oid());
  return out;
}

Task<SqlStatus> TableDrafts::Create(TableDraft* draft) {
  COT_CO_TRY(co_await definer_.Place(&draft->table));
  // Its expressions may name it.
  COT_CO_TRY(definer_.Save(draft->table));
  definer_.Show();
  catalog::Relation saved = definer_.current().Find(draft->table.oid())->stored;  // with its owner
  COT_CO_TRY(definer_.BindExpressions(nullptr, &saved));
  COT_CO_TRY(CollateIndexes(definer_, /*rebuilds=*/true, &saved));
  COT_CO_TRY(co_await definer_.Place(&saved));  // a primary key may now need storage of its own
  co_return definer_.Save(std::move(saved));
}

Task<SqlResult<std::string>> TableDrafts::FillNewColumns(TableDraft* draft) {
  catalog::Relation& table = draft->table;
  Definer::Todo& todo = draft->todo;
  SessionState& session = definer_.session();
  const Row none;
  std::string fill;
  for (int i = draft->old->stored.columns_size(); i < table.columns_size(); ++i) {
    catalog::Column& column = *table.mutable_columns(i);
    const auto value = std::ranges::find(todo.values, i, &std::pair<int, ExprPtr>::first);
    if (column.generated()) {
      todo.rebuild = true;
    } else if (value == todo.values.end() || !IsFixed(*value->second)) {
      fill += fmt::format("{}{} = DEFAULT", fill.empty() ? "" : ", ", Quoted(column.name()));
    } else {
      Execution x({.world = session.database.world(), .work = definer_.work(), .session = session},
                  none, session.MakeContext());
      const std::vector<ExprPtr> only = {value->second};
      Row out;
      const SqlStatus computed = co_await x.Compute(&only, Frame{.row = &none}, &out);
      // A domain may reject its default, which is an error only if there is a row.
      if (!computed && computed.error().state.starts_with("23") && IsDomain(column.type())) {
        todo.rebuild = true;
        continue;
      }
      COT_CO_TRY(SqlStatus(computed));
      if (!out[0].is_null()) AppendValue(column.type(), out[0], *column.mutable_missing());
      if (out[0].is_null() && column.not_null())
        todo.checks.push_back(ViolationOf(column, table, definer_.OnlyNameOf(table)));
    }
  }
  // UPDATE keeps the rows' keys, which change feeds like, but no trigger or policy must see it.
  const bool is_observed = !table.triggers().empty() || table.row_security() ||
                           !table.parents().empty() || definer_.current().HasChildren(table.oid());
  if (!fill.empty() && is_observed) todo.rebuild = true;
  co_return todo.rebuild ? std::string() : fill;
}

Task<SqlStatus> TableDrafts::VerifyBounds(Oid partition) {
  SessionState& session = definer_.session();
  const TablePtr table = session.catalog->Find(partition);
  const TableTree tree(session.catalog, table);
  const Row none;
  Execution x({.world = session.database.world(), .work = definer_.work(), .session = session},
              none, session.MakeContext());
  const PlanPtr plan = Definer::ReadAll(table);
  const std::unique_ptr<Cursor> cursor = OpenPlan(*plan, x, Frame{.row = &none});
  for (Backfill backfill(session, *table, "bounds of");;) {
    COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) co_return SqlStatus();
    co_await backfill.PaceBlocking(rows.size());
    if (x.Count(rows.size())) COT_CO_TRY(co_await x.Rest());
    for (const Row& row : rows) {
      COT_CO_ASSIGN(const bool fits, co_await FitsPartition(&x, &tree, &row));
      if (fits) continue;
      SqlError error = OutsidePartition(*table, *session.catalog);
      const bool was_default = drafts_.at(partition).old->stored.partition_bound().is_default();
      error.message =
          was_default
              ? fmt::format(
                    "updated partition constraint for default partition \"{}\" would be "
                    "violated by some row",
                    table->name())
              : fmt::format("partition constraint of relation \"{}\" is violated by some row",
                            table->name());
      co_return std::unexpected(std::move(error));
    }
  }
}

// Checks may read several tables, so they wait until all tables have their new form.
Task<SqlStatus> TableDrafts::Finish(bool cascade) {
  SessionState& session = definer_.session();
  std::vector<std::string> updates;
  std::vector<Violation> checks;
  for (const Oid oid : opened_) {
    TableDraft& draft = drafts_.at(oid);
    if (draft.old == nullptr) {
      COT_CO_TRY(co_await Create(&draft));
      continue;
    }
    if (!draft.old->is_table()) {
      COT_CO_TRY(definer_.Save(draft.table));
      continue;
    }
    COT_CO_ASSIGN(const std::string fill, co_await FillNewColumns(&draft));
    if (!fill.empty())
      updates.push_back(fmt::format("UPDATE {} SET {}", definer_.NameOf(draft.table), fill));
    if (!draft.todo.checks.empty() || draft.checks_bounds) {
      COT_CO_TRY(definer_.CheckMayReadAll(draft.table));
      const TableChange change{draft.old->stored, draft.table, draft.todo.rebuild, true};
      COT_CO_TRY(co_await KeepWritersOut(&session, &definer_.work(), change));
    }
    std::ranges::move(std::exchange(draft.todo.checks, {}), std::back_inserter(checks));
    COT_CO_TRY(co_await definer_.Finish(draft.old, draft.table, std::move(draft.todo)));
    COT_CO_TRY(session.CheckRunning());
  }
  COT_CO_TRY(co_await definer_.DropDependents(cascade));
  const Row none;
  for (std::string& update : updates) {
    Execution x({.world = session.database.world(), .work = definer_.work(), .session = session},
                none, session.MakeContext());
    COT_CO_TRY(co_await RunInner(&x, std::move(update), {}, {}));
  }
  for (const Oid oid : opened_) {
    if (drafts_.at(oid).checks_bounds) COT_CO_TRY(co_await VerifyBounds(oid));
  }
  co_return co_await definer_.Verify(&checks);
}

}  // namespace coterie::sql
