// The commands of ALTER TABLE about constraints.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/tables/table_commands.h"
#include "sql/guard.h"

namespace coterie::sql {

namespace {

std::string ConstraintOfRelation(std::string_view name, const catalog::Relation& table) {
  return fmt::format("constraint \"{}\" of relation \"{}\"", name, table.name());
}

/// Null: there is none.
template <class All>
auto* NamedIn(All* all, std::string_view name) {
  const auto found =
      std::ranges::find_if(*all, [&](const auto& one) { return one.name() == name; });
  return found == all->end() ? nullptr : &*found;
}

catalog::Index* ConstraintIndexNamed(catalog::Relation* table, std::string_view name) {
  catalog::Index* const index = NamedIn(table->mutable_indexes(), name);
  return index != nullptr && index->constraint() ? index : nullptr;
}

SqlStatus PassOnCheck(TableDrafts& drafts, Oid parent, const catalog::Check& check) {
  COT_TRY(CheckStack());
  for (const Oid oid : drafts.ChildrenOf(parent)) {
    TableDraft& child = drafts.Open(oid);
    COT_ASSIGN(const bool added, AddOrMergeCheck(drafts.definer(), check, &child.table));
    if (!added) continue;
    if (!check.not_valid()) ValidateCheck(drafts.definer(), check, &child);
    COT_TRY(PassOnCheck(drafts, oid, check));
  }
  return {};
}

SqlStatus PassOnNewIndex(TableDrafts& drafts, catalog::Relation* table, catalog::Index* index,
                         bool recurses) {
  for (int i = 0; IsPrimaryKey(*index) && i < index->parts_size(); ++i) {
    const int column = static_cast<int>(index->parts(i).column()) - 1;
    COT_TRY(SetNotNull(drafts, table->oid(), table->columns(column).name(), recurses));
  }
  if (!table->has_partition_key()) return {};
  COT_TRY(CheckCoversPartitionKey(*table, *index));
  for (const Oid partition : drafts.ChildrenOf(table->oid())) {
    bool valid = false;
    if (recurses) {
      COT_ASSIGN(valid, PassOnIndex(drafts, table->oid(), *index, partition, true));
    }
    if (!valid) index->set_invalid(true);
  }
  return {};
}

/// Calls `visit` with the table and the OID of an index or foreign key, and then of its copies in
/// all partitions. `list` gives a table's indexes or keys.
template <class List, class Visit>
SqlStatus ForEachCopy(TableDrafts& drafts, Oid table, Oid part, List list, Visit visit) {
  std::vector<std::pair<Oid, Oid>> all = {{table, part}};
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto [above, original] = all[i];
    for (const Oid partition : drafts.ChildrenOf(above)) {
      for (const auto& one : std::invoke(list, drafts.Peek(partition))) {
        if (one.parent() == original) all.emplace_back(partition, one.oid());
      }
    }
  }
  for (const auto& [oid, copy] : all) COT_TRY(visit(drafts.Open(oid), copy));
  return {};
}
const auto& ForeignKeysIn(const catalog::Relation& table) { return table.foreign_keys(); }
const auto& IndexesIn(const catalog::Relation& table) { return table.indexes(); }

SqlStatus DropCheckInTree(const AlterCommand& c, Oid oid) {
  COT_TRY(CheckStack());
  const std::string_view name = c.written.name;
  auto* const checks = c.drafts.Open(oid).table.mutable_checks();
  const bool is_passed_on = !NamedIn(checks, name)->no_inherit();
  EraseFrom(checks, [&](const catalog::Check& check) { return check.name() == name; });
  if (!is_passed_on) return {};
  for (const Oid below : c.drafts.ChildrenOf(oid)) {
    catalog::Relation& child = c.drafts.Open(below).table;
    catalog::Check* const check = NamedIn(child.mutable_checks(), name);
    if (check == nullptr) continue;
    if (!c.recurses) check->set_only_inherited(false);
    if (check->only_inherited() && ParentsWithCheck(c.drafts, child, name) == 0)
      COT_TRY(DropCheckInTree(c, below));
  }
  return {};
}

}  // namespace

void ValidateCheck(Definer& definer, const catalog::Check& check, TableDraft* draft) {
  Violation violation = ViolationOf(check, draft->table, definer.OnlyNameOf(draft->table));
  if (check.has_bindings())
    violation.bindings = BindingsWithTable(check.bindings(), draft->table, definer.current());
  draft->todo.checks.push_back(std::move(violation));
}

std::set<Oid> ConstraintOidsOf(const catalog::Relation& table) {
  std::set<Oid> out;
  for (const catalog::Index& index : table.indexes())
    out.insert(index.constraint() ? index.constraint_oid() : index.oid());
  for (const catalog::Check& check : table.checks()) out.insert(check.oid());
  for (const catalog::ForeignKey& key : table.foreign_keys()) out.insert(key.oid());
  return out;
}

SqlStatus PassOnConstraints(TableDrafts& drafts, Oid oid, const std::set<Oid>& before,
                            bool recurses) {
  catalog::Relation& table = drafts.Open(oid).table;
  for (catalog::Index& index : *table.mutable_indexes()) {
    if (!before.contains(index.constraint() ? index.constraint_oid() : index.oid()))
      COT_TRY(PassOnNewIndex(drafts, &table, &index, recurses));
  }
  for (catalog::Check check : table.checks()) {
    if (before.contains(check.oid()) || check.no_inherit()) continue;
    if (!recurses && drafts.definer().current().HasChildren(oid))
      return Refuse("42P16", "constraint must be added to child tables too");
    check.set_only_inherited(true);
    COT_TRY(PassOnCheck(drafts, oid, check));
  }
  for (const catalog::ForeignKey& key : table.foreign_keys()) {
    if (before.contains(key.oid()) || !table.has_partition_key()) continue;
    if (!recurses || key.not_valid()) {
      return Refuse("42809", fmt::format("cannot {} foreign key on partitioned table \"{}\" "
                                         "referencing relation \"{}\"",
                                         recurses ? "add NOT VALID" : "use ONLY for", table.name(),
                                         drafts.Peek(key.table()).name()));
    }
    for (const Oid partition : drafts.ChildrenOf(oid))
      COT_TRY(PassOnForeignKey(drafts, oid, key, partition));
  }
  return {};
}

SqlStatus AlterAddConstraint(const AlterCommand& c) {
  TableDraft& draft = c.draft();
  const std::set<Oid> before = ConstraintOidsOf(draft.table);
  COT_TRY(c.definer().AddConstraint(*c.written.def->constraint, "", &draft.table, &draft.todo));
  return PassOnConstraints(c.drafts, c.table, before, c.recurses);
}

SqlStatus AlterDropConstraint(const AlterCommand& c) {
  catalog::Relation& table = c.draft().table;
  const std::string_view name = c.written.name;
  const catalog::Check* const check = NamedIn(table.mutable_checks(), name);
  const catalog::ForeignKey* const key = NamedIn(table.mutable_foreign_keys(), name);
  const catalog::Index* const index = ConstraintIndexNamed(&table, name);
  if (check == nullptr && key == nullptr && index == nullptr) {
    const catalog::Trigger* const trigger = NamedIn(table.mutable_triggers(), name);
    if (trigger != nullptr && trigger->constraint_oid() != 0) {
      return Refuse("2BP01", fmt::format("cannot drop constraint {0} because trigger {0} on table "
                                         "{1} requires it",
                                         name, table.name()));
    }
    const std::string message = ConstraintOfRelation(name, table) + " does not exist";
    if (!c.written.missing_ok) return Refuse("42704", message);
    c.definer().Notice(message + ", skipping", "42704");
    return {};
  }
  if (check != nullptr ? ParentsWithCheck(c.drafts, table, name) > 0
                       : (key != nullptr ? key->parent() : index->parent()) != 0) {
    return Refuse("42P16", "cannot drop inherited " + ConstraintOfRelation(name, table));
  }
  if (check != nullptr && table.has_partition_key() && c.skips_children()) {
    return Refuse("42P16",
                  "cannot remove constraint from only the partitioned table when partitions exist");
  }
  if (check != nullptr) return DropCheckInTree(c, c.table);
  if (key != nullptr) {
    return ForEachCopy(c.drafts, c.table, key->oid(), ForeignKeysIn,
                       [](TableDraft& draft, Oid oid) {
                         EraseFrom(draft.table.mutable_foreign_keys(),
                                   [&](const auto& one) { return one.oid() == oid; });
                         return SqlStatus();
                       });
  }
  Work& work = c.definer().work();
  return ForEachCopy(c.drafts, c.table, index->oid(), IndexesIn, [&](TableDraft& draft, Oid oid) {
    auto& all = *draft.table.mutable_indexes();
    const auto found = std::ranges::find(all, oid, &catalog::Index::oid);
    draft.todo.rebuild = draft.todo.rebuild || found->primary();
    SqlStatus ended = found->primary() ? SqlStatus() : work.EndStorage(found->storage());
    all.erase(found);
    return ended;
  });
}

SqlStatus AlterValidateConstraint(const AlterCommand& c) {
  TableDraft& root = c.draft();
  const std::string_view name = c.written.name;
  if (catalog::ForeignKey* const key = NamedIn(root.table.mutable_foreign_keys(), name)) {
    key->set_not_valid(false);
    root.todo.checks.push_back(
        c.definer().ViolationOfKey(*key, root.table, c.drafts.Peek(key->table())));
    return {};
  }
  const catalog::Check* const named = NamedIn(root.table.mutable_checks(), name);
  if (named == nullptr) {
    const std::string which = ConstraintOfRelation(name, root.table);
    if (ConstraintIndexNamed(&root.table, name) == nullptr)
      return Refuse("42704", which + " does not exist");
    return Refuse("42809", which + " is not a foreign key or check constraint");
  }
  if (named->not_valid() && !named->no_inherit() && c.skips_children())
    return Refuse("42P16", "constraint must be validated on child tables too");
  for (const Oid oid : c.drafts.TreeOf(c.table, named->not_valid() && !named->no_inherit())) {
    TableDraft& draft = c.drafts.Open(oid);
    catalog::Check* const check = NamedIn(draft.table.mutable_checks(), name);
    if (check == nullptr || (!check->not_valid() && oid != c.table)) continue;
    check->set_not_valid(false);
    ValidateCheck(c.definer(), *check, &draft);
  }
  return {};
}

SqlStatus AlterDeferral(const AlterCommand& c) {
  const PgQuery__Constraint& wanted = *c.written.def->constraint;
  catalog::Relation& table = c.draft().table;
  const std::string which = ConstraintOfRelation(wanted.conname, table);
  const catalog::ForeignKey* const key = NamedIn(table.mutable_foreign_keys(), wanted.conname);
  if (key == nullptr) {
    if (Definer::RefuseTakenConstraint(table, wanted.conname))
      return Refuse("42704", which + " does not exist");
    return Refuse("42809", which + " is not a foreign key constraint");
  }
  if (key->parent() != 0) {
    return Refuse("55000", fmt::format("cannot alter constraint \"{}\" on relation \"{}\"",
                                       key->name(), table.name()));
  }
  return ForEachCopy(c.drafts, c.table, key->oid(), ForeignKeysIn, [&](TableDraft& draft, Oid oid) {
    const auto copy =
        std::ranges::find(*draft.table.mutable_foreign_keys(), oid, &catalog::ForeignKey::oid);
    copy->set_deferrable(wanted.deferrable != 0);
    copy->set_deferred(wanted.initdeferred != 0);
    return SqlStatus();
  });
}

}  // namespace coterie::sql
