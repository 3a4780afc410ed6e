// ALTER TABLE ... ALTER COLUMN ... TYPE.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/building.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/define/clauses.h"
#include "sql/define/indexes/exclusion.h"
#include "sql/define/indexes/index_collations.h"
#include "sql/define/indexes/index_parts.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/tables/widening.h"
#include "sql/logical/expressions.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/state/binding_scope.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The table and those whose foreign keys reference it.
std::vector<Oid> TableAndReferencing(const Catalog& catalog, Oid table) {
  std::vector<Oid> out = {table};
  for (const TablePtr& other : catalog.ReferencingTables(table)) {
    if (other->oid() != table) out.push_back(other->oid());
  }
  return out;
}

/// What rests on a column that has a new type. `compares_alike`: the same values are equal as
/// before.
SqlStatus FollowNewType(TableDrafts& drafts, int at, bool compares_alike, TableDraft* draft) {
  Definer& definer = drafts.definer();
  const catalog::Relation& table = draft->table;
  const catalog::Column& column = table.columns(at);
  const auto number = static_cast<std::uint32_t>(at) + 1;
  for (const catalog::Column& other : table.columns()) {
    if (other.generated() && ColumnsIn(other.default_text()).contains(column.name()))
      return Refuse("0A000", "cannot alter type of a column used by a generated column");
  }
  for (const catalog::Index& index : table.indexes()) {
    if (!IsInverted(index) &&
        std::ranges::count(index.parts(), number, &catalog::IndexPart::column) > 0)
      COT_TRY(definer.CheckOrdered(column.type()));
  }
  if (!column.identity().empty()) {
    catalog::Relation sequence = definer.current().Find(column.sequence())->stored;
    COT_TRY(Definer::SetSequenceType(column.type(), sequence.mutable_sequence()));
    COT_TRY(definer.Save(std::move(sequence)));
  }
  if (compares_alike) return {};
  // USING may change the values on either side of a foreign key.
  for (const Oid oid : TableAndReferencing(definer.current(), table.oid())) {
    const catalog::Relation& child = drafts.Peek(oid);
    for (const catalog::ForeignKey& key : child.foreign_keys()) {
      const bool over_it =
          (oid == table.oid() && std::ranges::count(key.columns(), number) > 0) ||
          (key.table() == table.oid() && std::ranges::count(key.references(), number) > 0);
      if (over_it && !key.not_valid())
        draft->todo.checks.push_back(definer.ViolationOfKey(key, child, drafts.Peek(key.table())));
    }
  }
  return {};
}

SqlStatus ChangeTypeIn(const AlterCommand& c, Binder::TypeRef type, const std::string& source,
                       TableDraft* draft) {
  Definer& definer = c.definer();
  COT_ASSIGN(const int at, FindAlteredColumn(draft->table, c.written.name));
  catalog::Column& column = *draft->table.mutable_columns(at);
  if (IsInPartitionKey(draft->table, at)) {
    return Refuse("42P16", fmt::format("cannot alter column \"{}\" because it is part of the "
                                       "partition key of relation \"{}\"",
                                       column.name(), draft->table.name()));
  }
  COT_TRY(definer.CheckColumnOf(draft->table, column.name(), type.type));
  COT_TRY(definer.RefuseUsedColumn(draft->table, at));
  if (column.type() != draft->old->stored.columns(at).type())
    return Refuse("0A000", fmt::format("cannot alter type of column \"{}\" twice", column.name()));
  const CatalogNames names = definer.names();
  if (c.written.def->column_def->raw_default == nullptr &&
      !CanCast(column.type(), type.type, CastContext::kAssignment, &names)) {
    const std::string name = definer.NameOf(type.type, type.modifier);
    SqlError error{.state = "42804"};
    error.message =
        fmt::format("column \"{}\" cannot be cast automatically to type {}", column.name(), name);
    error.hint = fmt::format("You might need to specify \"USING {}::{}\".", source, name);
    return std::unexpected(std::move(error));
  }
  column.set_type(type.type);
  column.set_modifier(type.modifier);
  COT_ASSIGN(const Oid collation,
             definer.NewBinder().FindCollation(c.written.def->column_def->coll_clause, type.type));
  column.set_collation(collation);
  column.clear_storage();
  column.clear_compression();
  SqlResult<ExprPtr> value =
      definer.NewBinder().BindOver(draft->old, source, type.type, type.modifier);
  if (!value && value.error().state == "42846" &&
      definer.NewBinder().BindOver(draft->old, source, 0)) {
    return Refuse("42804", fmt::format("result of USING clause for column \"{}\" cannot be cast "
                                       "automatically to type {}",
                                       column.name(), definer.NameOf(type.type)));
  }
  COT_TRY(value);
  const catalog::Column& old = draft->old->stored.columns(at);
  const bool keeps_values =
      KeepsStoredValues(**value, at, {.type = old.type(), .modifier = old.modifier()},
                        definer.session().settings.frequent().time_zone, names);
  draft->todo.values.emplace_back(at, std::move(*value));
  if (!keeps_values) {
    column.clear_missing();
    draft->todo.rebuild = true;
  }
  const bool compares_alike =
      keeps_values && collation == old.collation() && KeepsStoredKeys(old.type(), type.type, names);
  return FollowNewType(c.drafts, at, compares_alike, draft);
}

/// The columns, from 0, that keep their values but get another type or collation. A new modifier
/// alone changes the result of no expression.
struct RelabeledColumns {
  ColumnSet all{};
  ColumnSet with_new_keys{};
};

/// One that cannot be bound counts, so that using it reports the error.
bool ReadsAnyColumn(Definer& definer, const TablePtr& table, const catalog::Bindings* bindings,
                    const std::string& text, const ColumnSet& columns) {
  if (text.empty()) return false;
  const BindingScope scope(definer.session(), bindings);
  const SqlResult<ExprPtr> value = definer.NewBinder().BindOver(table, text, 0);
  return !value || ColumnsOf(**value).Intersects(columns);
}

/// All of an index's definition that decides its entries. A collation does so by its sort keys.
std::string EntryRulesOf(catalog::Index index) {
  for (catalog::IndexPart& part : *index.mutable_parts()) part.clear_collation();
  return index.SerializeAsString();
}

/// Adapts the index to the columns, and has it built again unless its entries stay the same.
SqlStatus RelabelIndex(Definer& definer, const RelabeledColumns& columns, TableDraft* draft,
                       catalog::Index* index) {
  const auto reads = [&](const std::string& text) {
    return ReadsAnyColumn(definer, draft->old, BindingsOf(*index), text, columns.all);
  };
  bool is_stale = reads(index->predicate());
  ColumnSet keys;
  for (const catalog::IndexPart& part : index->parts()) {
    if (part.column() != 0) keys.Add(static_cast<int>(part.column()) - 1);
    is_stale = is_stale || reads(part.expression());
  }
  if (!is_stale && !keys.Intersects(columns.all)) return {};
  catalog::Relation alone = draft->table;
  alone.clear_indexes();
  *alone.add_indexes() = *index;
  COT_TRY(RenewOperatorClasses(definer, &alone));
  COT_TRY(RenewExclusionOperators(definer, &alone));
  COT_TRY(CollateIndexes(definer, /*rebuilds=*/true, &alone));
  is_stale = is_stale || keys.Intersects(columns.with_new_keys) ||
             EntryRulesOf(alone.indexes(0)) != EntryRulesOf(*index);
  if (is_stale && (index->primary() || IsBuilding(*index))) {
    draft->todo.rebuild = true;
    return {};
  }
  *index = alone.indexes(0);
  if (!is_stale) return {};
  COT_TRY(definer.work().EndStorage(index->storage()));
  index->clear_storage();
  draft->todo.indexes.insert(index->oid());
  return {};
}

/// Does for the indexes and checks what a rewrite would, unless there is one.
SqlStatus FollowRelabeledColumns(Definer& definer, TableDraft* draft) {
  if (draft->todo.rebuild) return {};
  RelabeledColumns columns;
  for (int i = 0; i < draft->old->stored.columns_size(); ++i) {
    const catalog::Column& was = draft->old->stored.columns(i);
    const catalog::Column& is = draft->table.columns(i);
    if (is.dropped() || (is.type() == was.type() && is.collation() == was.collation())) continue;
    columns.all.Add(i);
    if (!KeepsStoredKeys(was.type(), is.type(), definer.names())) columns.with_new_keys.Add(i);
  }
  if (columns.all.empty()) return {};
  for (catalog::Index& index : *draft->table.mutable_indexes()) {
    if (index.storage() != 0) COT_TRY(RelabelIndex(definer, columns, draft, &index));
  }
  for (const catalog::Check& check : draft->table.checks()) {
    if (!check.not_valid() &&
        ReadsAnyColumn(definer, draft->old, BindingsOf(check), check.expression(), columns.all))
      ValidateCheck(definer, check, draft);
  }
  return {};
}

}  // namespace

SqlStatus AlterColumnType(const AlterCommand& c) {
  const PgQuery__ColumnDef& definition = *c.written.def->column_def;
  const catalog::Relation& table = c.draft().table;
  const std::string_view name = c.written.name;
  if (table.of_type() != 0) return Refuse("42809", "cannot alter column type of typed table");
  COT_TRY(FindAlteredColumn(table, name));
  const std::vector<Oid> tree = c.drafts.TreeOf(c.table);
  if (InheritsFromOutside(c.drafts, tree, name))
    return Refuse("42P16", fmt::format("cannot alter inherited column \"{}\"", name));
  if (c.skips_children()) {
    return Refuse("42P16", fmt::format("type of inherited column \"{}\" must be changed in child "
                                       "tables too",
                                       name));
  }
  COT_ASSIGN(const Binder::TypeRef type, c.definer().NewBinder().FindTypeOf(*definition.type_name));
  COT_TRY(CheckFields(definition.base, "type_name coll_clause raw_default"));
  std::string source = Quoted(name);
  if (definition.raw_default != nullptr) {
    COT_TRY(CheckQueryFields(*definition.raw_default));
    // A child does not know the name of its parent.
    COT_ASSIGN(source, tree.size() > 1 ? TextOverTable(definition.raw_default)
                                       : TextOfExpression(definition.raw_default));
  }
  for (const Oid oid : tree) COT_TRY(ChangeTypeIn(c, type, source, &c.drafts.Open(oid)));
  return {};
}

SqlStatus FinishNewTypes(TableDrafts& drafts, Oid oid) {
  Definer& definer = drafts.definer();
  TableDraft& draft = drafts.Open(oid);
  const Table now(draft.table);
  for (const auto& [at, value] : draft.todo.values) {
    const catalog::Column& column = draft.table.columns(at);
    if (column.generated() || definer.NewBinder().DefaultOf(now, at)) continue;
    return Refuse("42804",
                  fmt::format("default for column \"{}\" cannot be cast automatically to type {}",
                              column.name(), definer.NameOf(column.type())));
  }
  for (const Oid other : TableAndReferencing(definer.current(), oid)) {
    const catalog::Relation& child = drafts.Peek(other);
    for (const catalog::ForeignKey& key : child.foreign_keys()) {
      if (other == oid || key.table() == oid)
        COT_TRY(definer.CheckComparable(key, child, drafts.Peek(key.table())));
    }
  }
  return FollowRelabeledColumns(definer, &draft);
}

}  // namespace coterie::sql
