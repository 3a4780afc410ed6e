#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/column_name.h"
#include "sql/catalog/building.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/extension_members.h"
#include "sql/define/clauses.h"
#include "sql/define/indexes/exclusion.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/violations.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

bool HasConstraint(const catalog::Relation& table, std::string_view name) {
  const auto is_it = [&](const catalog::Index& index) {
    return index.constraint() && index.name() == name;
  };
  return std::ranges::any_of(table.indexes(), is_it) ||
         std::ranges::count(table.checks(), name, &catalog::Check::name) > 0 ||
         std::ranges::count(table.foreign_keys(), name, &catalog::ForeignKey::name) > 0;
}

/// CREATE TABLE makes one index of `id int PRIMARY KEY UNIQUE`.
bool IsRedundant(const catalog::Index& index, const catalog::Relation& table) {
  return table.storage() == 0 &&
         std::ranges::any_of(table.indexes(), [&](const catalog::Index& other) {
           return !IsExclusion(other) && index.deferrable() == other.deferrable() &&
                  index.deferred() == other.deferred() &&
                  index.nulls_not_distinct() == other.nulls_not_distinct() && other.parent() == 0 &&
                  std::ranges::equal(index.include(), other.include()) &&
                  std::ranges::equal(index.parts(), other.parts(), {}, &catalog::IndexPart::column,
                                     &catalog::IndexPart::column);
         });
}

/// The index of a deferrable constraint holds duplicates for a while, so it is a plain one.
void MakeConstraint(const PgQuery__Constraint& c, catalog::Index* index) {
  const bool primary = c.contype == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY;
  index->set_constraint(true);
  index->set_deferrable(c.deferrable != 0);
  index->set_deferred(c.initdeferred != 0);
  index->set_unique(!index->deferrable());
  index->set_primary(primary && !index->deferrable());
  index->set_deferrable_primary(primary && index->deferrable());
}

/// "a_b_lower", as its generated name has them.
std::string ColumnsInNameOf(const catalog::Index& index, const catalog::Relation& table) {
  std::vector<std::string> names;
  const auto add = [&](std::uint32_t number) {
    names.push_back(table.columns(static_cast<int>(number) - 1).name());
  };
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() != 0) {
      add(part.column());
      continue;
    }
    const SqlResult<Parsed> parsed = ParseExpression(part.expression());
    names.push_back(parsed ? NameFor(parsed->statement) : "?column?");
    if (names.back() == "?column?") names.back() = "expr";
  }
  std::ranges::for_each(index.include(), add);
  return IndexColumnNames(names);
}

SqlStatus CheckMayBackConstraint(const catalog::Index& index) {
  const auto refuse = [&](std::string_view what) {
    return Refuse("42809", fmt::format("index \"{}\" {}", index.name(), what));
  };
  if (index.constraint()) {
    return Refuse(
        "55000", fmt::format("index \"{}\" is already associated with a constraint", index.name()));
  }
  if (IsBuilding(index))
    return Refuse("55000", fmt::format("index \"{}\" is not valid", index.name()));
  if (!index.unique()) return refuse("is not a unique index");
  if (!index.predicate().empty()) return refuse("is a partial index");
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() == 0) return refuse("contains expressions");
    if (part.descending() || part.nulls_reversed() || part.key_type() != 0)
      return refuse("does not have default sorting behavior");
  }
  return {};
}

SqlStatus SetActions(const PgQuery__Constraint& c, const catalog::Relation& table,
                     catalog::ForeignKey* key) {
  key->set_on_update(*c.fk_upd_action == '\0' ? "a" : c.fk_upd_action);
  key->set_on_delete(*c.fk_del_action == '\0' ? "a" : c.fk_del_action);
  const auto column = [&table](std::uint32_t number) -> const catalog::Column& {
    return table.columns(static_cast<int>(number) - 1);
  };
  const bool updates = key->on_update() != "a" && key->on_update() != "r";
  const bool sets = updates || key->on_delete() == "n" || key->on_delete() == "d";
  if (sets && std::ranges::any_of(key->columns(), [&](auto n) { return column(n).generated(); })) {
    return Refuse("42601", fmt::format("invalid ON {} action for foreign key constraint containing "
                                       "generated column",
                                       updates ? "UPDATE" : "DELETE"));
  }
  for (const std::uint32_t number : key->delete_sets()) {
    if (std::ranges::count(key->columns(), number) > 0) continue;
    return Refuse("42P10", fmt::format("column \"{}\" referenced in ON DELETE SET action must be "
                                       "part of foreign key",
                                       column(number).name()));
  }
  return {};
}

}  // namespace

std::uint32_t Definer::NumberOf(std::string_view column, const Relation& table) {
  for (int i = 0; i < table.columns_size(); ++i) {
    if (table.columns(i).name() == column && !table.columns(i).dropped()) {
      return static_cast<std::uint32_t>(i) + 1;
    }
  }
  return 0;
}

catalog::Bindings BindingsWithTable(catalog::Bindings bound, const catalog::Relation& table,
                                    const Catalog& catalog) {
  catalog::Bindings::Name& name = *bound.add_names();
  name.set_kind("r");
  name.set_oid(table.oid());
  name.add_words(std::string(catalog.SchemaName(table.schema())));
  name.add_words(table.name());
  for (const catalog::Column& column : table.columns())
    name.add_columns(column.dropped() ? "" : column.name());
  return bound;
}

Violation ViolationOf(const catalog::Check& check, const catalog::Relation& table,
                      const std::string& name) {
  Violation out{
      .query = fmt::format("SELECT 1 FROM {} WHERE NOT ({}) LIMIT 1", name, check.expression()),
      .error = {.state = "23514", .table = table.name(), .constraint = check.name()}};
  out.error.message =
      fmt::format("check constraint \"{}\" of relation \"{}\" is violated by some row",
                  check.name(), table.name());
  return out;
}

Violation ViolationOf(const catalog::Column& column, const catalog::Relation& table,
                      const std::string& name) {
  return {.query =
              fmt::format("SELECT 1 FROM {} WHERE {} IS NULL LIMIT 1", name, Quoted(column.name())),
          .error = {.state = "23502",
                    .message = fmt::format("column \"{}\" of relation \"{}\" contains null values",
                                           column.name(), table.name())}};
}

Violation ViolationOf(const catalog::ForeignKey& key, const catalog::Relation& table,
                      const std::string& name, const catalog::Relation& parent,
                      const std::string& parent_name, const Catalog& catalog) {
  std::string joined, nulls, any;
  for (int i = 0; i < key.columns_size(); ++i) {
    const std::string from = Quoted(table.columns(static_cast<int>(key.columns(i)) - 1).name());
    const std::string to = Quoted(parent.columns(static_cast<int>(key.references(i)) - 1).name());
    joined += fmt::format(
        "{}p.{} {} c.{}", joined.empty() ? "" : " AND ", to,
        EqualityOperatorOf(catalog, parent.columns(static_cast<int>(key.references(i)) - 1).type()),
        from);
    joined += ReferenceCollateClause(catalog, table.columns(static_cast<int>(key.columns(i)) - 1),
                                     parent.columns(static_cast<int>(key.references(i)) - 1));
    nulls += fmt::format("c.{} IS NOT NULL AND ", from);
    any += fmt::format("{}c.{} IS NOT NULL", i == 0 ? "" : " OR ", from);
  }
  if (key.match_full()) nulls = fmt::format("({}) AND ", any);
  Violation out{
      .query = fmt::format(
          "SELECT 1 FROM {} AS c WHERE {} NOT EXISTS (SELECT 1 FROM {} AS p WHERE {}) LIMIT 1",
          name, nulls, parent_name, joined),
      .error = {.state = "23503", .table = table.name(), .constraint = key.name()}};
  out.error.message =
      fmt::format("insert or update on table \"{}\" violates foreign key constraint \"{}\"",
                  table.name(), key.name());
  return out;
}

/// As PostgreSQL names what nobody names: t_a_key, t_a_key1.
std::string Definer::FreeName(const Relation& table, std::string_view columns,
                              std::string_view label) const {
  for (int n = 0;; ++n) {
    std::string name = GeneratedName(table.name(), columns,
                                     n == 0 ? std::string(label) : fmt::format("{}{}", label, n));
    const auto is_other = [&](const TablePtr& other) { return other->oid() != table.oid(); };
    if (RefuseTakenName(table, name) && !HasConstraint(table, name) &&
        !new_index_names_.contains({table.schema(), name}) &&
        std::ranges::none_of(catalog_->TablesWithConstraint(table.schema(), name), is_other)) {
      return name;
    }
  }
}

Violation Definer::ViolationOfKey(const catalog::ForeignKey& key, const Relation& table,
                                  const Relation& referenced) const {
  return ViolationOf(key, table, OnlyNameOf(table), referenced,
                     referenced.has_partition_key() ? NameOf(referenced) : OnlyNameOf(referenced),
                     *catalog_);
}

SqlStatus Definer::CheckOrdered(Oid type) const {
  if (names().IsOrdered(type)) return {};
  return Refuse(
      "42704", fmt::format("data type {} has no default operator class for access method \"btree\"",
                           NameOf(type)));
}

// The statement may have dropped an index of the table already, or added one.
SqlStatus Definer::RefuseTakenName(const Relation& table, std::string_view name) const {
  const TablePtr indexed = catalog_->FindIndex(table.schema(), name).table;
  const bool own = indexed != nullptr && indexed->oid() == table.oid();
  if ((own || !catalog_->IsTaken(table.schema(), name)) && name != table.name() &&
      std::ranges::count(table.indexes(), name, &catalog::Index::name) == 0) {
    return {};
  }
  return Refuse("42P07", fmt::format("relation \"{}\" already exists", name));
}

SqlStatus Definer::RefuseTakenConstraint(const Relation& table, std::string_view name) {
  if (!HasConstraint(table, name)) return {};
  return Refuse("42710", fmt::format("constraint \"{}\" for relation \"{}\" already exists", name,
                                     table.name()));
}

SqlResult<std::vector<std::uint32_t>> Definer::NumbersOf(Nodes names, const Relation& table) {
  std::vector<std::uint32_t> out;
  for (const Node* node : names) {
    out.push_back(NumberOf(WordOf(node), table));
    if (out.back() == 0)
      return Refuse("42703",
                    fmt::format("column \"{}\" named in key does not exist", WordOf(node)));
  }
  return out;
}

SqlStatus Definer::AddConstraints(Relation* table, Todo* todo) {
  const std::vector<Constraint> all = std::exchange(todo->constraints, {});
  for (const int pass : {0, 1, 2}) {
    for (const Constraint& one : all) {
      const PgQuery__ConstrType type = one.written.contype;
      const int turn = type == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY   ? 0
                       : type == PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN ? 2
                                                                       : 1;
      if (turn == pass) COT_TRY(AddConstraint(one.written, one.column, table, todo));
    }
  }
  return {};
}

SqlStatus Definer::AddConstraint(const PgQuery__Constraint& c, const std::string& column,
                                 Relation* table, Todo* todo) {
  switch (c.contype) {
    case PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY:
    case PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE:
      return AddUnique(c, column, table, todo);
    case PG_QUERY__CONSTR_TYPE__CONSTR_CHECK: {
      COT_TRY(CheckFields(
          c.base, "contype conname raw_expr is_no_inherit skip_validation initially_valid"));
      catalog::Check check;
      COT_ASSIGN(*check.mutable_expression(), StoredTextOf(c.raw_expr, *table, current()));
      check.set_name(c.conname);
      check.set_not_valid(c.skip_validation != 0);
      check.set_no_inherit(c.is_no_inherit != 0);
      return AddCheck(std::move(check), table, todo);
    }
    case PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN:
      return AddForeignKey(c, column, table, todo);
    default:
      return AddExclusion(*this, c, table, todo);
  }
}

SqlResult<Oid> Definer::AddIndex(catalog::Index index, Relation* table, Todo* todo) {
  if (IsExclusion(index) && table->has_partition_key())
    return Refuse("0A000", "exclusion constraints are not supported on partitioned tables");
  const bool primary = IsPrimaryKey(index);
  if (primary && std::ranges::any_of(table->indexes(), IsPrimaryKey)) {
    return Refuse("42P16", fmt::format("multiple primary keys for table \"{}\" are not allowed",
                                       table->name()));
  }
  for (int i = 0; primary && i < index.parts_size(); ++i) {
    catalog::Column& column =
        *table->mutable_columns(static_cast<int>(index.parts(i).column()) - 1);
    if (!column.not_null() && table->storage() != 0)
      todo->checks.push_back(ViolationOf(column, *table, OnlyNameOf(*table)));
    column.set_not_null(true);
  }
  if (index.name().empty()) {
    index.set_name(primary ? FreeName(*table, "", "pkey")
                           : FreeName(*table, ColumnsInNameOf(index, *table),
                                      IsExclusion(index)   ? "excl"
                                      : index.constraint() ? "key"
                                                           : "idx"));
  }
  COT_TRY(RefuseTakenName(*table, index.name()));
  if (index.constraint()) COT_TRY(RefuseTakenConstraint(*table, index.name()));
  new_index_names_.emplace(table->schema(), index.name());
  const Oid oid = catalog_->NewOid();
  index.set_oid(oid);
  if (index.constraint()) index.set_constraint_oid(catalog_->NewOid());
  if (index.storage() == 0) todo->indexes.insert(oid);
  const bool orders_rows = index.primary();
  *table->add_indexes() = std::move(index);
  if (!orders_rows) return oid;
  todo->rebuild = todo->rebuild || table->storage() != 0;
  for (int i = table->indexes_size() - 1; i > 0; --i)  // it comes first
    table->mutable_indexes()->SwapElements(i, i - 1);
  return oid;
}

SqlStatus Definer::AddUnique(const PgQuery__Constraint& c, const std::string& column,
                             Relation* table, Todo* todo) {
  COT_TRY(CheckFields(c.base,
                      "contype conname keys including options indexspace indexname deferrable "
                      "initdeferred nulls_not_distinct"));
  if (*c.indexname != '\0') return AddUniqueUsingIndex(c, table, todo);
  COT_TRY(CheckPlacement(c.indexspace));
  COT_TRY(CheckStorageOptions(COT_NODES(&c, options), 'i'));
  COT_ASSIGN(std::vector<std::uint32_t> columns, NumbersOf(COT_NODES(&c, keys), *table));
  if (!column.empty()) columns = {NumberOf(column, *table)};
  catalog::Index index;
  for (const std::uint32_t number : columns) {
    const catalog::Column& part = table->columns(static_cast<int>(number) - 1);
    if (std::ranges::count(columns, number) > 1)
      return Refuse("42701", fmt::format("column \"{}\" appears twice in key", part.name()));
    COT_TRY(CheckOrdered(part.type()));
    index.add_parts()->set_column(number);
  }
  COT_ASSIGN(const std::vector<std::uint32_t> include, NumbersOf(COT_NODES(&c, including), *table));
  for (const std::uint32_t number : include) index.add_include(number);
  MakeConstraint(c, &index);
  index.set_name(c.conname);
  index.set_nulls_not_distinct(c.nulls_not_distinct != 0);
  SetStoredOptions(COT_NODES(&c, options), index.mutable_options());
  if (index.name().empty() && !IsPrimaryKey(index) && IsRedundant(index, *table)) return {};
  COT_TRY(AddIndex(std::move(index), table, todo));
  return {};
}

SqlStatus Definer::AddUniqueUsingIndex(const PgQuery__Constraint& c, Relation* table, Todo* todo) {
  const std::string_view name = c.indexname;
  if (table->storage() == 0) return Refuse("0A000", "cannot use an existing index in CREATE TABLE");
  if (table->has_partition_key())
    return Refuse("0A000", "ADD CONSTRAINT USING INDEX is not supported on partitioned tables");
  auto& all = *table->mutable_indexes();
  const auto found = std::ranges::find(all, name, &catalog::Index::name);
  if (found == all.end()) {
    if (!catalog_->IsTaken(table->schema(), name))
      return Refuse("42704", fmt::format("index \"{}\" does not exist", name));
    return Refuse("55000",
                  fmt::format("index \"{}\" does not belong to table \"{}\"", name, table->name()));
  }
  COT_TRY(CheckMayBackConstraint(*found));
  catalog::Index index = *found;
  const Oid oid = index.oid();
  all.erase(found);
  MakeConstraint(c, &index);
  if (*c.conname != '\0' && c.conname != name) {
    index.set_name(c.conname);
    Notice(
        fmt::format("ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"{}\" to \"{}\"",
                    name, c.conname));
  }
  // The entries of a primary key are the rows, and those of a deferrable one have other keys.
  const bool keeps_entries = index.unique() && !index.primary();
  if (!keeps_entries) {
    COT_TRY(work_.EndStorage(index.storage()));
    index.clear_storage();
  }
  COT_ASSIGN(const Oid added, AddIndex(std::move(index), table, todo));
  std::ranges::find(all, added, &catalog::Index::oid)->set_oid(oid);
  if (todo->indexes.erase(added) > 0) todo->indexes.insert(oid);
  return {};
}

SqlStatus Definer::AddCheck(catalog::Check check, Relation* table, Todo* todo) {
  if (check.name().empty()) {
    const std::set<std::string> over = ColumnsIn(check.expression());
    check.set_name(FreeName(*table, over.size() == 1 ? *over.begin() : "", "check"));
  }
  check.set_unicode_case(true);
  check.set_common_types(true);
  COT_ASSIGN(const bool added, AddOrMergeCheck(*this, check, table));
  if (added && todo != nullptr && table->storage() != 0 && !check.not_valid())
    todo->checks.push_back(ViolationOf(check, *table, OnlyNameOf(*table)));
  return {};
}

/// The columns of the other table: those that are named, or its primary key's.
SqlResult<std::vector<std::uint32_t>> Definer::FindReferences(const PgQuery__Constraint& c,
                                                              const Relation& parent) {
  COT_ASSIGN(std::vector<std::uint32_t> references, NumbersOf(COT_NODES(&c, pk_attrs), parent));
  const auto primary = std::ranges::find_if(parent.indexes(), IsPrimaryKey);
  if (references.empty() && primary != parent.indexes().end()) {
    for (const catalog::IndexPart& part : primary->parts()) references.push_back(part.column());
  }
  if (UniqueIndexOver(parent, references) != nullptr) return references;
  for (const catalog::Index& index : parent.indexes()) {
    if (!index.deferrable() || IsExclusion(index) ||
        !std::ranges::is_permutation(index.parts(), references, {}, &catalog::IndexPart::column)) {
      continue;
    }
    return Refuse("55000", fmt::format("cannot use a deferrable {} for referenced table \"{}\"",
                                       c.n_pk_attrs == 0 ? "primary key" : "unique constraint",
                                       parent.name()));
  }
  if (references.empty()) {
    return Refuse(
        "42704", fmt::format("there is no primary key for referenced table \"{}\"", parent.name()));
  }
  return Refuse("42830", fmt::format("there is no unique constraint matching given keys for "
                                     "referenced table \"{}\"",
                                     parent.name()));
}

SqlResult<catalog::Relation> Definer::FindParent(const PgQuery__RangeVar& name,
                                                 const Relation& table) {
  if (name.relname == table.name()) {
    std::vector<Oid> path =
        SchemasToSearch(names(), DottedNameOf(name), TemporarySchemaUse::kSearched);
    // The path has pg_temp only once that has an object.
    if (table.schema() == kTemporary && *name.schemaname == '\0' &&
        std::ranges::count(path, kTemporary) == 0)
      path.insert(path.begin(), kTemporary);
    const auto first = std::ranges::find_if(path, [&](Oid schema) {
      return schema == table.schema() || catalog_->IsTaken(schema, name.relname);
    });
    if (first != path.end() && *first == table.schema()) return table;
  }
  COT_ASSIGN(const TablePtr found, Find(name, "r"));
  return found->stored;
}

SqlStatus Definer::CheckComparable(const catalog::ForeignKey& key, const Relation& table,
                                   const Relation& parent) const {
  const CatalogNames types = names();
  for (int i = 0; i < key.columns_size(); ++i) {
    const catalog::Column& from = table.columns(static_cast<int>(key.columns(i)) - 1);
    const catalog::Column& to = parent.columns(static_cast<int>(key.references(i)) - 1);
    const auto is_integer = [](Oid type) {
      return type == type_oid::kInt2 || type == type_oid::kInt4 || type == type_oid::kInt8;
    };
    // Equality alone would allow a fraction to refer to an integer.
    const Oid own = BaseType(from.type(), &types), theirs = BaseType(to.type(), &types);
    const bool narrows = (is_integer(theirs) && !is_integer(own)) || theirs == type_oid::kCitext;
    if (own == theirs || (!narrows && ResolveOperator("=", theirs, own))) continue;
    return Refuse("42804", fmt::format("foreign key constraint cannot be implemented: key columns "
                                       "\"{}\" and \"{}\" are of incompatible types",
                                       from.name(), to.name()));
  }
  return {};
}

std::string Definer::ForeignKeyName(const catalog::ForeignKey& key, const Relation& table) {
  std::string columns;
  for (const std::uint32_t number : key.columns())
    columns += (columns.empty() ? "" : "_") + table.columns(static_cast<int>(number) - 1).name();
  return FreeName(table, columns, "fkey");
}

SqlStatus Definer::AddForeignKey(const PgQuery__Constraint& c, const std::string& column,
                                 Relation* table, Todo* todo) {
  COT_TRY(CheckFields(c.base,
                      "contype conname deferrable initdeferred pktable fk_attrs pk_attrs "
                      "fk_matchtype fk_upd_action fk_del_action fk_del_set_cols skip_validation "
                      "initially_valid"));
  COT_ASSIGN(const Relation parent, FindParent(*c.pktable, *table));
  const bool temporary = table->schema() == kTemporary;
  if (temporary != (parent.schema() == kTemporary)) {
    return Refuse("42P16", fmt::format("constraints on {0} tables may reference only {0} tables",
                                       temporary ? "temporary" : "permanent"));
  }
  catalog::ForeignKey key;
  std::vector<std::uint32_t> columns = {NumberOf(column, *table)};
  if (column.empty()) {
    COT_ASSIGN(columns, NumbersOf(COT_NODES(&c, fk_attrs), *table));
  }
  COT_ASSIGN(const std::vector<std::uint32_t> references, FindReferences(c, parent));
  if (columns.size() != references.size()) {
    return Refuse("42830", "number of referencing and referenced columns for foreign key disagree");
  }
  for (std::size_t i = 0; i < columns.size(); ++i) {
    key.add_columns(columns[i]);
    key.add_references(references[i]);
  }
  COT_TRY(CheckComparable(key, *table, parent));
  COT_ASSIGN(const std::vector<std::uint32_t> sets,
             NumbersOf(COT_NODES(&c, fk_del_set_cols), *table));
  for (const std::uint32_t number : std::set(sets.begin(), sets.end())) key.add_delete_sets(number);
  COT_TRY(SetActions(c, *table, &key));
  const std::string name = c.conname;
  COT_TRY(RefuseTakenConstraint(*table, name));
  key.set_name(name.empty() ? ForeignKeyName(key, *table) : name);
  key.set_match_full(c.fk_matchtype[0] == 'f');
  key.set_oid(catalog_->NewOid());
  key.set_table(parent.oid());
  key.set_deferrable(c.deferrable);
  key.set_deferred(c.initdeferred);
  key.set_not_valid(table->storage() != 0 && c.skip_validation);
  if (table->storage() != 0 && !c.skip_validation) {
    todo->checks.push_back(ViolationOfKey(key, *table, parent));
  }
  *table->add_foreign_keys() = std::move(key);
  return {};
}

}  // namespace coterie::sql
