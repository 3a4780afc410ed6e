// What partitions and the children of INHERITS have in common, and typed tables.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/define/routines/triggers.h"
#include "sql/define/tables/table_commands.h"
#include "sql/state/rights.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

SqlStatus MatchParentColumn(const catalog::Column& theirs, catalog::Relation* child) {
  const std::uint32_t number = Definer::NumberOf(theirs.name(), *child);
  if (number == 0)
    return Refuse("42804", fmt::format("child table is missing column \"{}\"", theirs.name()));
  catalog::Column& own = *child->mutable_columns(static_cast<int>(number) - 1);
  if (own.type() != theirs.type() || own.modifier() != theirs.modifier()) {
    return Refuse("42804", fmt::format("child table \"{}\" has different type for column \"{}\"",
                                       child->name(), own.name()));
  }
  COT_TRY(CheckSameCollation(own, theirs));
  const std::string_view fault = theirs.not_null() && !own.not_null() ? "must be marked NOT NULL"
                                 : theirs.generated() && !own.generated()
                                     ? "must be a generated column"
                                 : theirs.generated() && own.default_text() != theirs.default_text()
                                     ? "has a conflicting generation expression"
                                     : "";
  if (!fault.empty())
    return Refuse("42804", fmt::format("column \"{}\" in child table {}", own.name(), fault));
  if (child->has_partition_bound()) own.set_only_inherited(true);
  return {};
}

SqlStatus CheckMergesWithParent(const catalog::Check& own, const catalog::Check& theirs,
                                const catalog::Relation& child) {
  if (!own.no_inherit() && (!own.not_valid() || theirs.not_valid())) return {};
  return Refuse("42P17", fmt::format("constraint \"{}\" conflicts with {} constraint on relation "
                                     "\"{}\"",
                                     own.name(), own.no_inherit() ? "non-inherited" : "NOT VALID",
                                     child.name()));
}

SqlStatus MatchParentCheck(const catalog::Check& theirs, catalog::Relation* child) {
  const auto own =
      std::ranges::find(*child->mutable_checks(), theirs.name(), &catalog::Check::name);
  if (own == child->mutable_checks()->end())
    return Refuse("42804", fmt::format("child table is missing constraint \"{}\"", theirs.name()));
  if (own->expression() != theirs.expression()) {
    return Refuse("42804", fmt::format("child table \"{}\" has different definition for check "
                                       "constraint \"{}\"",
                                       child->name(), theirs.name()));
  }
  if (child->has_partition_bound()) own->set_only_inherited(true);
  return CheckMergesWithParent(*own, theirs, *child);
}

SqlStatus AddParent(const AlterCommand& c, const Table& parent) {
  const catalog::Relation& child = c.draft().table;
  if (child.of_type() != 0) return Refuse("42809", "cannot change inheritance of typed table");
  if (child.has_partition_key())
    return Refuse("42809", "cannot change inheritance of partitioned table");
  COT_TRY(CheckOwner(c.definer().session(), parent));
  COT_TRY(CheckParent(parent, child));
  if (std::ranges::count(c.drafts.TreeOf(c.table), parent.oid()) > 0)
    return Refuse("42P07", "circular inheritance not allowed");
  COT_TRY(CheckTriggersOfChild(child));
  return LinkToParent(c.drafts, parent, c.table);
}

}  // namespace

int ParentsWithColumn(const TableDrafts& drafts, const catalog::Relation& table,
                      std::string_view column) {
  return static_cast<int>(std::ranges::count_if(table.parents(), [&](Oid parent) {
    return Definer::NumberOf(column, drafts.Peek(parent)) != 0;
  }));
}

int ParentsWithCheck(const TableDrafts& drafts, const catalog::Relation& table,
                     std::string_view check) {
  const auto is_it = [&](const catalog::Check& one) {
    return one.name() == check && !one.no_inherit();
  };
  return static_cast<int>(std::ranges::count_if(table.parents(), [&](Oid parent) {
    return std::ranges::any_of(drafts.Peek(parent).checks(), is_it);
  }));
}

bool InheritsFromOutside(const TableDrafts& drafts, const std::vector<Oid>& tree,
                         std::string_view column) {
  const std::set<Oid> inside(tree.begin(), tree.end());
  return std::ranges::any_of(tree, [&](Oid oid) {
    return std::ranges::any_of(drafts.Peek(oid).parents(), [&](Oid parent) {
      return !inside.contains(parent) && Definer::NumberOf(column, drafts.Peek(parent)) != 0;
    });
  });
}

void CopyDefault(const Definer& definer, const catalog::Column& from, catalog::Column* to) {
  to->set_default_text(from.default_text());
  to->set_generated(from.generated());
  to->set_unicode_case(from.unicode_case());
  to->set_common_types(from.common_types());
  to->clear_bindings();
  if (from.has_bindings()) *to->mutable_bindings() = from.bindings();
  if (IsSerial(definer.current(), from))
    definer.DrawFrom(definer.current().Find(from.sequence())->stored, to);
}

catalog::Column InheritedColumn(const Definer& definer, const catalog::Column& column) {
  catalog::Column out;
  out.set_name(column.name());
  out.set_type(column.type());
  out.set_modifier(column.modifier());
  out.set_collation(column.collation());
  out.set_not_null(column.not_null());
  out.set_storage(column.storage());
  out.set_compression(column.compression());
  out.set_only_inherited(true);
  CopyDefault(definer, column, &out);
  return out;
}

SqlResult<bool> AddOrMergeCheck(Definer& definer, catalog::Check check, catalog::Relation* table) {
  if (check.no_inherit() && table->has_partition_key()) {
    return Refuse(
        "42P16",
        fmt::format("cannot add NO INHERIT constraint to partitioned table \"{}\"", table->name()));
  }
  const bool is_new_table = table->storage() == 0;
  if (is_new_table) check.clear_not_valid();
  const auto own = std::ranges::find(*table->mutable_checks(), check.name(), &catalog::Check::name);
  const bool merges = own != table->mutable_checks()->end() &&
                      own->expression() == check.expression() &&
                      (check.only_inherited() ||
                       (own->only_inherited() && (is_new_table || !table->has_partition_bound())));
  if (!merges) {
    COT_TRY(Definer::RefuseTakenConstraint(*table, check.name()));
    check.set_oid(definer.current().NewOid());
    *table->add_checks() = std::move(check);
    return true;
  }
  COT_TRY(CheckMergesWithParent(*own, check, *table));
  if (check.no_inherit()) {
    return Refuse("42P17", fmt::format("constraint \"{}\" conflicts with inherited constraint on "
                                       "relation \"{}\"",
                                       check.name(), table->name()));
  }
  if (!is_new_table || !check.only_inherited())
    definer.Notice(
        fmt::format("merging constraint \"{}\" with inherited definition", check.name()));
  own->set_only_inherited(table->has_partition_bound() ||
                          (own->only_inherited() && check.only_inherited()));
  if (!check.comment().empty()) own->set_comment(check.comment());
  return false;
}

SqlStatus CheckParent(const Table& parent, const catalog::Relation& child) {
  if (parent.is_partitioned() || parent.is_partition()) {
    return Refuse("42809", fmt::format("cannot inherit from {} \"{}\"",
                                       parent.is_partitioned() ? "partitioned table" : "partition",
                                       parent.name()));
  }
  if (parent.is_temporary() && child.schema() != kTemporary)
    return Refuse("42809",
                  fmt::format("cannot inherit from temporary relation \"{}\"", parent.name()));
  if (std::ranges::count(child.parents(), parent.oid()) > 0) {
    return Refuse("42P07", fmt::format("relation \"{}\" would be inherited from more than once",
                                       parent.name()));
  }
  if (parent.stored.inline_views().empty()) return {};
  return Refuse("0A000", "inheriting from a table that has an inline view is not supported");
}

SqlStatus LinkToParent(TableDrafts& drafts, const Table& parent, Oid oid) {
  catalog::Relation& child = drafts.Open(oid).table;
  for (const catalog::Column& column : parent.stored.columns()) {
    if (!column.dropped()) COT_TRY(MatchParentColumn(column, &child));
  }
  for (const catalog::Check& check : parent.stored.checks()) {
    if (!check.no_inherit()) COT_TRY(MatchParentCheck(check, &child));
  }
  child.add_parents(parent.oid());
  FollowOnCommit(drafts, parent.oid(), oid);
  return {};
}

void UnlinkFromParent(TableDrafts& drafts, Oid parent, Oid oid) {
  catalog::Relation& child = drafts.Open(oid).table;
  EraseFrom(child.mutable_parents(), [parent](Oid one) { return one == parent; });
  for (catalog::Column& column : *child.mutable_columns()) {
    if (ParentsWithColumn(drafts, child, column.name()) == 0) column.clear_only_inherited();
  }
  for (catalog::Check& check : *child.mutable_checks()) {
    if (ParentsWithCheck(drafts, child, check.name()) == 0) check.clear_only_inherited();
  }
}

void FollowOnCommit(TableDrafts& drafts, Oid parent, Oid child) {
  constexpr auto kDrop = SessionState::Temporary::AtCommit::kDrop;
  SessionState& session = drafts.definer().session();
  const auto above = session.temporary.find(parent);
  if (above == session.temporary.end() || above->second.at_commit != kDrop) return;
  SessionState::Temporaries own = session.temporary;
  for (const Oid oid : drafts.TreeOf(child)) own.at(oid).at_commit = kDrop;
  session.ChangeTemporary(std::move(own));
}

SqlStatus AlterInherit(const AlterCommand& c) {
  const catalog::Relation& child = c.draft().table;
  if (child.has_partition_bound())
    return Refuse("42809", "cannot change inheritance of a partition");
  COT_ASSIGN(const TablePtr parent, c.definer().Find(*c.written.def->range_var, "r"));
  if (c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_AddInherit) return AddParent(c, *parent);
  if (std::ranges::count(child.parents(), parent->oid()) == 0) {
    return Refuse("42P01", fmt::format("relation \"{}\" is not a parent of relation \"{}\"",
                                       parent->name(), child.name()));
  }
  UnlinkFromParent(c.drafts, parent->oid(), c.table);
  return {};
}

SqlResult<TablePtr> FindTableType(Definer& definer, const PgQuery__TypeName& name) {
  COT_ASSIGN(const Binder::TypeRef type, definer.NewBinder().FindTypeOf(name));
  TablePtr composite = definer.current().FindRowType(type.type);
  if (composite != nullptr && composite->kind() == 'c') return composite;
  return Refuse("42809", fmt::format("type {} is not a composite type", definer.NameOf(type.type)));
}

SqlStatus AlterOfType(const AlterCommand& c) {
  catalog::Relation& table = c.draft().table;
  if (c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_DropOf) {
    if (table.of_type() == 0)
      return Refuse("42809", fmt::format("\"{}\" is not a typed table", table.name()));
    table.clear_of_type();
    return {};
  }
  COT_ASSIGN(const TablePtr type, FindTableType(c.definer(), *c.written.def->type_name));
  if (!table.parents().empty()) return Refuse("42809", "typed tables cannot inherit");
  if (Table(table).shape->fields() != type->shape->fields()) {
    return Refuse("42804", fmt::format("the columns of table \"{}\" are not those of type {}",
                                       table.name(), type->name()));
  }
  table.set_of_type(type->stored.row_type());
  return {};
}

}  // namespace coterie::sql
