#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/index_entry.h"
#include "sql/catalog/building.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/publications.h"
#include "sql/define/definer.h"
#include "sql/define/indexes/backfill.h"
#include "sql/define/indexes/exclusion.h"
#include "sql/define/indexes/index_collations.h"
#include "sql/define/indexes/index_parts.h"
#include "sql/define/tables/table_placement.h"
#include "sql/define/tables/writer_locks.h"
#include "sql/plan/table_scan.h"
#include "sql/run/inner.h"
#include "sql/run/open_plan.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/table_writer.h"
#include "sql/run/write/table_loader.h"
#include "sql/state/rights.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Gives rows of all columns and the row's key, in which only the `wanted` columns have values.
PlanPtr ScanOfColumns(const TablePtr& table, std::vector<bool> wanted) {
  auto scan = std::make_shared<TableScan>();
  scan->table = table;
  scan->key_place = static_cast<int>(table->types.size());
  while (!wanted.empty() && !wanted.back()) wanted.pop_back();
  for (std::size_t i = 0; i < wanted.size(); ++i)
    scan->places.push_back(wanted[i] ? static_cast<int>(i) : -1);
  scan->outputs = std::move(wanted);
  auto level = std::make_shared<Level>();
  level->width = scan->key_place + 1;
  level->inner = std::move(scan);
  return level;
}

std::vector<bool> IndexedColumns(const TableRules& rules) {
  std::vector<bool> wanted(rules.table->types.size());
  const auto want = [&wanted](Place place) {
    const auto column = static_cast<std::size_t>(place.slot);
    if (column < wanted.size()) wanted[column] = true;
  };
  for (const TableRules::Entry& rule : rules.entries) {
    for (const ExprPtr& part : rule.parts) ForEachPlace(*part, want);
    for (const ExprPtr& condition : rule.predicate) ForEachPlace(*condition, want);
    for (const std::uint32_t column : rule.index->include()) wanted[column - 1] = true;
  }
  return wanted;
}

/// An index that cannot be bound yet gets them too, since they are never wrong.
bool NeedsValueRecords(SessionState& session, const catalog::Relation& table,
                       const catalog::Index& index) {
  if (!IsComputedIndex(index)) return false;
  const auto rule = BindStoredIndex(session, std::make_shared<const Table>(table), index);
  return !rule || rule->drift != IndexDrift::kNever;
}

}  // namespace

PlanPtr Definer::ReadAll(const TablePtr& table) {
  return ScanOfColumns(table, std::vector<bool>(table->types.size(), true));
}

// Today's rules fill a new storage, so a definition that is older gets their marks.
Task<SqlStatus> Definer::Place(Relation* table) {
  COT_CO_ASSIGN(const keyspace::Placement placement, PlacementOfRelation(*catalog_, *table));
  if (table->source() != 0 && table->group_storage() == 0) {
    COT_CO_ASSIGN(const std::uint32_t storage, co_await work_.BeginStorage(placement));
    table->set_group_storage(storage);
    table->set_unicode_case(true);
    table->set_common_types(true);
    table->set_exact_text_rules(true);
  }
  if (table->storage() == 0) {
    COT_CO_ASSIGN(const std::uint32_t storage, co_await work_.BeginStorage(placement));
    table->set_storage(storage);
  }
  for (catalog::Index& index : *table->mutable_indexes()) {
    if (index.primary()) {
      index.set_storage(table->storage());
    } else if (index.storage() == 0) {
      COT_CO_ASSIGN(const std::uint32_t storage, co_await work_.BeginStorage(placement));
      index.set_storage(storage);
      if (index.has_bindings()) {
        index.set_unicode_case(true);
        index.set_common_types(true);
        index.mutable_bindings()->set_exact_text_rules(true);
      }
      index.set_records_values(NeedsValueRecords(session_, *table, index));
    }
  }
  co_return SqlStatus();
}

Task<SqlStatus> Definer::PlaceAnew(Relation* table) {
  COT_CO_TRY(work_.EndStorage(table->storage()));
  if (table->group_storage() != 0) COT_CO_TRY(work_.EndStorage(table->group_storage()));
  table->set_storage(0);
  table->clear_first_storage();
  table->set_group_storage(0);
  for (catalog::Index& index : *table->mutable_indexes()) {
    if (index.storage() != 0 && !index.primary()) COT_CO_TRY(work_.EndStorage(index.storage()));
    index.set_storage(0);
  }
  co_return co_await Place(table);
}

// Rows that others commit after they were read would escape the change.
SqlStatus Definer::CheckMayReadAll(const Relation& table) const {
  work_.WatchStorage(table.storage());
  return {};
}

Task<SqlStatus> Definer::Finish(TablePtr old, Relation table, Todo todo) {
  COT_CO_TRY(BindExpressions(old.get(), &table));
  if (todo.rebuild) COT_CO_TRY(RenewOperatorClasses(*this, &table));
  if (todo.rebuild) COT_CO_TRY(RenewExclusionOperators(*this, &table));
  COT_CO_TRY(CollateIndexes(*this, todo.rebuild, &table));
  const bool reads = todo.rebuild || !todo.indexes.empty() || !todo.checks.empty();
  if (reads) COT_CO_TRY(CheckMayReadAll(table));
  if (old != nullptr) {
    const bool verifies = !todo.indexes.empty() || !todo.checks.empty();
    const TableChange change{old->stored, table, todo.rebuild, verifies};
    COT_CO_TRY(co_await KeepWritersOut(&session_, &work_, change));
  }
  if (todo.rebuild) {
    COT_CO_TRY(co_await PlaceAnew(&table));
    if (old->stored.first_storage() != 0 || IsPublished(*catalog_, old))
      table.set_first_storage(OriginalStorageOf(old->stored));
  }
  COT_CO_TRY(co_await Place(&table));
  COT_CO_TRY(co_await PlaceSequences());  // before its rows draw from one
  const Oid oid = table.oid();
  COT_CO_TRY(Save(std::move(table)));
  Show();
  const TablePtr now = catalog_->Find(oid);
  if (todo.rebuild) {
    COT_CO_TRY(co_await EmptyInlineViews(oid));
    const bool was_modified = session_.statistics.modified.contains(oid);
    COT_CO_TRY(co_await Refill(std::move(old), now, std::move(todo.values)));
    if (!was_modified) session_.statistics.modified.erase(oid);
  } else if (!todo.indexes.empty()) {
    COT_CO_TRY(co_await FillIndexes(now, &todo.indexes));
  } else {
    COT_CO_TRY(NewBinder().RulesOf(now));
  }
  co_return co_await Verify(&todo.checks);
}

Task<SqlStatus> Definer::Refill(TablePtr from, TablePtr to,
                                std::vector<std::pair<int, ExprPtr>> values) {
  for (auto i = static_cast<int>(from->types.size()); i < to->stored.columns_size(); ++i) {
    if (to->stored.columns(i).generated() ||
        std::ranges::count(values, i, &std::pair<int, ExprPtr>::first) > 0) {
      continue;
    }
    COT_CO_ASSIGN(ExprPtr value, NewBinder().DefaultOf(*to, i));
    if (value != nullptr) values.emplace_back(i, std::move(value));
  }
  COT_CO_ASSIGN(const TableRulesPtr all, NewBinder().RulesOf(to));
  TableRules rules = *all;
  rules.tree = nullptr;
  for (const catalog::Check& check : to->stored.checks()) {
    if (!check.not_valid()) continue;
    std::erase_if(rules.checks, [&](const auto& one) { return one.name == check.name(); });
  }
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  const PlanPtr plan = ReadAll(from);
  const std::unique_ptr<Cursor> cursor = OpenPlan(*plan, x, Frame{.row = &none});
  TableWriter writer(rules, x);
  const auto loader = TableLoader::OpenIfNew(rules, x, TableLoader::Fills::kTable);
  std::vector<ExprPtr> sources;
  Row changed;
  for (const auto& [column, value] : values) sources.push_back(value);
  Backfill backfill(session_, *from, "rewrite of");
  backfill.Show(tag_ == "REINDEX" ? Progress::Command::kReindex : Progress::Command::kRewrite);
  for (;;) {
    COT_CO_ASSIGN(Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) break;
    co_await backfill.PaceBlocking(rows.size());
    if (x.Count(rows.size() * 2)) COT_CO_TRY(co_await x.Rest());
    for (Row& row : rows) {
      if (!x.TryInTurn(sources, Frame{.row = &row}, &changed))
        COT_CO_TRY(co_await x.Compute(&sources, Frame{.row = &row}, &changed));
      row.pop_back();  // its key
      row.resize(to->types.size());
      for (std::size_t i = 0; i < changed.size(); ++i) {
        row[static_cast<std::size_t>(values[i].first)] = std::move(changed[i]);
      }
    }
    auto written = loader != nullptr ? writer.Load(&rows, loader.get()) : writer.Insert(&rows);
    COT_CO_TRY(co_await std::move(written));
  }
  if (loader != nullptr) COT_CO_TRY(co_await loader->Finish());
  COT_CO_TRY(co_await writer.CheckUnique(/*may_defer=*/false));
  co_return co_await writer.KeepViews();
}

Task<SqlStatus> Definer::FillIndexes(TablePtr table, const std::set<Oid>* indexes) {
  const UserSwitch owner(session_, table->stored.security(), /*restricted=*/true);
  COT_CO_ASSIGN(const TableRulesPtr all, NewBinder().RulesOf(table));
  TableRules rules{.table = table};
  for (const TableRules::Entry& entry : all->entries) {
    if (indexes->contains(entry.index->oid())) rules.entries.push_back(entry);
  }
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  const auto loader = TableLoader::OpenIfNew(rules, x, TableLoader::Fills::kIndexes);
  const PlanPtr plan =
      loader != nullptr ? ScanOfColumns(table, IndexedColumns(rules)) : ReadAll(table);
  const std::unique_ptr<Cursor> cursor = OpenPlan(*plan, x, Frame{.row = &none});
  TableWriter writer(rules, x);
  Sorter entries(x, {{.column = 0, .type = type_oid::kBytea}});
  Backfill backfill(session_, *table, "indexes of");
  backfill.Show(tag_ == "REINDEX" ? Progress::Command::kReindex : Progress::Command::kCreateIndex);
  for (;;) {
    COT_CO_ASSIGN(Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) break;
    co_await backfill.PaceBlocking(rows.size());
    if (x.Count(rows.size() * 2)) COT_CO_TRY(co_await x.Rest());
    auto indexed = loader != nullptr ? loader->Add(&rows) : writer.Index(&rows, &entries);
    COT_CO_TRY(co_await std::move(indexed));
  }
  backfill.EndScan();
  if (loader != nullptr) co_return co_await loader->Finish();
  co_return co_await writer.WriteSorted(&entries);
}

Task<SqlStatus> Definer::Verify(const std::vector<Violation>* checks) {
  const Row none;
  for (const Violation& check : *checks) {
    Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
                session_.MakeContext());
    const catalog::Bindings* const bound = check.bindings ? &*check.bindings : nullptr;
    COT_CO_ASSIGN(const bool broken, co_await RunInner(&x, check.query, {}, {}, bound));
    if (broken) co_return std::unexpected(check.error);
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
