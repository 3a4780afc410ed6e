// ATTACH PARTITION and DETACH PARTITION, and what PARTITION OF has in common with the former.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/extension_members.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/partition_map.h"
#include "sql/catalog/partition_text.h"
#include "sql/define/routines/triggers.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/tables/table_placement.h"
#include "sql/guard.h"
#include "sql/print/definitions.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A transaction that wrote to such a table under its old bounds must not commit, so its entry
/// changes. Writers of other partitions are not disturbed.
void NoteNewBounds(TableDrafts& drafts, Oid root, bool checks_rows) {
  for (const Oid oid : drafts.TreeOf(root)) {
    if (drafts.Peek(oid).has_partition_key()) continue;
    TableDraft& leaf = drafts.Open(oid);
    if (leaf.old == nullptr) continue;
    leaf.table.set_bound_revision(leaf.table.bound_revision() + 1);
    leaf.checks_bounds = checks_rows;
  }
}

bool AreKeysAlike(const catalog::ForeignKey& a, const catalog::ForeignKey& b) {
  return a.table() == b.table() && std::ranges::equal(a.columns(), b.columns()) &&
         std::ranges::equal(a.references(), b.references()) &&
         std::ranges::equal(a.delete_sets(), b.delete_sets()) && a.on_update() == b.on_update() &&
         a.on_delete() == b.on_delete() && a.deferrable() == b.deferrable() &&
         a.deferred() == b.deferred() && a.match_full() == b.match_full() &&
         a.not_valid() == b.not_valid();
}

SqlStatus CheckAttachable(const TableDrafts& drafts, const Table& parent, const Table& table) {
  const Catalog& catalog = drafts.definer().current();
  const auto refuse = [](std::string_view what) {
    return Refuse("42809", fmt::format("cannot attach {} as partition", what));
  };
  if (table.is_partition())
    return Refuse("42809", fmt::format("\"{}\" is already a partition", table.name()));
  if (table.stored.of_type() != 0) return refuse("a typed table");
  if (!table.stored.parents().empty()) return refuse("inheritance child");
  if (!table.is_partitioned() && catalog.HasChildren(table.oid()))
    return refuse("inheritance parent");
  if (std::ranges::count(PartitionPathOf(catalog, parent.oid()), table.oid()) > 0)
    return Refuse("42P07", "circular inheritance not allowed");
  if (table.is_temporary() != parent.is_temporary()) {
    return Refuse("42809",
                  fmt::format("cannot attach a {} relation as partition of {} relation \"{}\"",
                              table.is_temporary() ? "temporary" : "permanent",
                              table.is_temporary() ? "permanent" : "temporary", parent.name()));
  }
  for (const catalog::Column& column : table.stored.columns()) {
    if (column.dropped() || parent.ColumnOf(column.name()) >= 0) continue;
    return Refuse("42804",
                  fmt::format("table \"{}\" contains column \"{}\" not found in parent \"{}\"",
                              table.name(), column.name(), parent.name()));
  }
  for (const catalog::ForeignKey& key : parent.stored.foreign_keys()) {
    if (key.table() != table.oid()) continue;
    return Refuse("42809", fmt::format("cannot attach table \"{}\" as a partition because it is "
                                       "referenced by foreign key \"{}\"",
                                       table.name(), key.name()));
  }
  return {};
}

/// Finds a row of `table` that references a row of the partition.
Violation ViolationOfDetach(const Definer& definer, const catalog::ForeignKey& key,
                            const Table& table, const Table& referenced, const Table& partition) {
  std::vector<std::string> equal;
  for (int i = 0; i < key.columns_size(); ++i) {
    const auto name = [](const Table& of, std::uint32_t number) {
      return Quoted(of.stored.columns(static_cast<int>(number) - 1).name());
    };
    const Oid type = referenced.types[key.references(i) - 1];
    equal.push_back(fmt::format("p.{} {} c.{}", name(referenced, key.references(i)),
                                EqualityOperatorOf(definer.current(), type),
                                name(table, key.columns(i))));
  }
  Violation out{.query = fmt::format("SELECT 1 FROM {} AS c JOIN {} AS p ON {} LIMIT 1",
                                     definer.OnlyNameOf(table.stored),
                                     definer.NameOf(partition.stored), fmt::join(equal, " AND ")),
                .error = {.state = "23503", .table = table.name(), .constraint = key.name()}};
  out.error.message =
      fmt::format("removing partition \"{}\" violates foreign key constraint \"{}\"",
                  partition.name(), key.name());
  return out;
}

/// DETACH CONCURRENTLY leaves the bounds behind as a check.
SqlStatus KeepBoundsAsCheck(TableDrafts& drafts, const Table& parent, const Table& partition) {
  Definer& definer = drafts.definer();
  const Catalog& catalog = definer.current();
  if (PartitionMap::Of(catalog, parent)->default_partition() >= 0)
    return Refuse("55000", "cannot detach partitions concurrently when a default partition exists");
  const CatalogNames names = definer.names();
  catalog::Check check;
  check.set_expression(PartitionConstraintText(
      catalog, partition, names, {.names = &names},
      [&](const Table& above) { return ShownPartitionKey(above, definer.session()); }));
  if (check.expression().empty() || check.expression().contains("satisfies_hash_partition("))
    return {};
  catalog::Relation& table = drafts.Open(partition.oid()).table;
  const std::set<Oid> before = ConstraintOidsOf(table);
  COT_TRY(definer.AddCheck(std::move(check), &table, nullptr));
  return PassOnConstraints(drafts, partition.oid(), before, true);
}

}  // namespace

SqlStatus PassOnForeignKey(TableDrafts& drafts, Oid parent, const catalog::ForeignKey& key,
                           Oid partition) {
  COT_TRY(CheckStack());
  Definer& definer = drafts.definer();
  TableDraft& draft = drafts.Open(partition);
  catalog::ForeignKey copy = key;
  for (auto* const numbers : {copy.mutable_columns(), copy.mutable_delete_sets()}) {
    for (std::uint32_t& number : *numbers)
      number = MapColumn(drafts.Peek(parent), number, draft.table);
  }
  for (catalog::ForeignKey& own : *draft.table.mutable_foreign_keys()) {
    if (own.parent() != 0 || !AreKeysAlike(own, copy)) continue;
    own.set_parent(key.oid());
    return {};
  }
  if (!Definer::RefuseTakenConstraint(draft.table, copy.name()))
    copy.set_name(definer.ForeignKeyName(copy, draft.table));
  copy.set_oid(definer.current().NewOid());
  copy.set_parent(key.oid());
  copy.clear_comment();
  *draft.table.add_foreign_keys() = copy;
  if (draft.old != nullptr)
    draft.todo.checks.push_back(
        definer.ViolationOfKey(copy, draft.table, drafts.Peek(copy.table())));
  for (const Oid below : drafts.ChildrenOf(partition))
    COT_TRY(PassOnForeignKey(drafts, partition, copy, below));
  return {};
}

SqlStatus CompletePartition(TableDrafts& drafts, const Table& parent, Oid partition) {
  Catalog& catalog = drafts.definer().current();
  for (const catalog::Index& index : parent.stored.indexes())
    COT_TRY(PassOnIndex(drafts, parent.oid(), index, partition, /*takes_invalid=*/false));
  for (const catalog::ForeignKey& key : parent.stored.foreign_keys())
    COT_TRY(PassOnForeignKey(drafts, parent.oid(), key, partition));
  for (const Oid oid : drafts.TreeOf(partition)) {
    catalog::Relation& table = drafts.Open(oid).table;
    COT_TRY(InheritTriggers(drafts.Peek(table.parents(0)), &table, &catalog));
  }
  NoteNewBounds(drafts, partition, /*checks_rows=*/true);
  const std::shared_ptr<const PartitionMap> map = PartitionMap::Of(catalog, parent);
  if (map->default_partition() >= 0)
    NoteNewBounds(drafts, map->partitions().back()->oid(), /*checks_rows=*/true);
  return {};
}

Task<SqlStatus> AlterAttachPartition(const AlterCommand* c) {
  Definer& definer = c->definer();
  const PgQuery__PartitionCmd& written = *c->written.def->partition_cmd;
  const TablePtr parent = definer.current().Find(c->table);
  if (!parent->is_partitioned())
    co_return Refuse("42P17", fmt::format("table \"{}\" is not partitioned", parent->name()));
  COT_CO_ASSIGN(catalog::PartitionBound bound,
                co_await ReadPartitionBound(&definer, written.bound, parent));
  COT_CO_ASSIGN(const TablePtr table, definer.Find(*written.name, "r"));
  COT_CO_TRY(CheckAttachable(c->drafts, *parent, *table));
  COT_CO_TRY(CheckPartitionPlacement(parent->stored, table->stored));
  COT_CO_TRY(CheckPartitionBound(definer.current(), *parent, bound, table->name()));
  *c->drafts.Open(table->oid()).table.mutable_partition_bound() = std::move(bound);
  COT_CO_TRY(LinkToParent(c->drafts, *parent, table->oid()));
  co_return CompletePartition(c->drafts, *parent, table->oid());
}

SqlStatus AlterDetachPartition(const AlterCommand& c) {
  Definer& definer = c.definer();
  const Catalog& catalog = definer.current();
  const PgQuery__PartitionCmd& written = *c.written.def->partition_cmd;
  const TablePtr parent = catalog.Find(c.table);
  if (!parent->is_partitioned())
    return Refuse("42P17", fmt::format("table \"{}\" is not partitioned", parent->name()));
  COT_ASSIGN(const TablePtr partition, definer.Find(*written.name, "r"));
  if (!partition->is_partition() || partition->stored.parents(0) != c.table) {
    return Refuse("42P01", fmt::format("relation \"{}\" is not a partition of relation \"{}\"",
                                       partition->name(), parent->name()));
  }
  if (c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_DetachPartitionFinalize)
    return Refuse("55000",
                  fmt::format("cannot complete detaching partition \"{}\"", partition->name()));
  TableDraft& draft = c.drafts.Open(partition->oid());
  draft.table.clear_partition_bound();
  UnlinkFromParent(c.drafts, c.table, partition->oid());
  if (written.concurrent) COT_TRY(KeepBoundsAsCheck(c.drafts, *parent, *partition));
  for (catalog::Index& index : *draft.table.mutable_indexes()) index.clear_parent();
  for (catalog::ForeignKey& key : *draft.table.mutable_foreign_keys()) key.clear_parent();
  for (const Oid oid : c.drafts.TreeOf(partition->oid())) {
    catalog::Relation& table = c.drafts.Open(oid).table;
    DisinheritTriggers(table.parents().empty() ? nullptr : &c.drafts.Peek(table.parents(0)),
                       &table);
    table.clear_inverted_actions();
  }
  NoteNewBounds(c.drafts, partition->oid(), /*checks_rows=*/false);
  for (const TablePtr& above : PartitionAncestors(catalog, *partition)) {
    for (const TablePtr& other : catalog.ReferencingTables(above->oid())) {
      for (const catalog::ForeignKey& key : other->stored.foreign_keys()) {
        if (key.table() != above->oid() || other->is_partitioned()) continue;
        COT_TRY(definer.CheckMayReadAll(other->stored));
        draft.todo.checks.push_back(ViolationOfDetach(definer, key, *other, *above, *partition));
      }
    }
  }
  return {};
}

}  // namespace coterie::sql
