#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/clauses.h"
#include "sql/define/definer.h"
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
           return std::ranges::equal(index.include(), other.include()) &&
                  std::ranges::equal(index.parts(), other.parts(), {}, &catalog::IndexPart::column,
                                     &catalog::IndexPart::column);
         });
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
                      const std::string& parent_name) {
  std::string joined, nulls;
  for (int i = 0; i < key.columns_size(); ++i) {
    const std::string from = Quoted(table.columns(static_cast<int>(key.columns(i)) - 1).name());
    const std::string to = Quoted(parent.columns(static_cast<int>(key.references(i)) - 1).name());
    joined += fmt::format("{}p.{} = c.{}", joined.empty() ? "" : " AND ", to, from);
    nulls += fmt::format("c.{} IS NOT NULL AND ", from);
  }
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
    const std::string name = GeneratedName(
        table.name(), columns, n == 0 ? std::string(label) : fmt::format("{}{}", label, n));
    const auto has_it = [&](const auto& other) {
      const Relation& stored = other.second->stored;
      return stored.schema() == table.schema() && other.first != table.oid() &&
             HasConstraint(stored, name);
    };
    if (RefuseTakenName(table, name) && !HasConstraint(table, name) &&
        std::ranges::none_of(catalog_->tables(), has_it)) {
      return name;
    }
  }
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

const catalog::Index* Definer::UniqueIndexOver(const Relation& table,
                                               const std::vector<std::uint32_t>& columns) {
  for (const catalog::Index& index : table.indexes()) {
    std::vector<std::uint32_t> parts;
    for (const catalog::IndexPart& part : index.parts()) parts.push_back(part.column());
    if (index.unique() && index.predicate().empty() && std::ranges::is_permutation(parts, columns))
      return &index;
  }
  return nullptr;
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
    case PG_QUERY__CONSTR_TYPE__CONSTR_CHECK:
      return AddCheck(c, table, todo);
    case PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN:
      return AddForeignKey(c, column, table, todo);
    default:
      return Refuse("0A000", "EXCLUDE constraints are not supported");
  }
}

SqlStatus Definer::AddUnique(const PgQuery__Constraint& c, const std::string& column,
                             Relation* table, Todo* todo) {
  if (*c.indexname != '\0') return Refuse("0A000", "constraints USING INDEX are not supported");
  if (c.nulls_not_distinct) return Refuse("0A000", "NULLS NOT DISTINCT is not supported");
  if (c.deferrable) return Refuse("0A000", "deferrable unique constraints are not supported");
  COT_TRY(CheckFields(c.base, "contype conname keys including options indexspace"));
  COT_TRY(CheckPlacement(c.indexspace));
  COT_TRY(CheckStorageOptions(COT_NODES(&c, options), 'i'));
  const bool primary = c.contype == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY;
  if (primary && !table->indexes().empty() && table->indexes(0).primary()) {
    return Refuse("42P16", fmt::format("multiple primary keys for table \"{}\" are not allowed",
                                       table->name()));
  }
  COT_ASSIGN(std::vector<std::uint32_t> columns, NumbersOf(COT_NODES(&c, keys), *table));
  if (!column.empty()) columns = {NumberOf(column, *table)};
  std::vector<std::string> names;
  catalog::Index index;
  for (const std::uint32_t number : columns) {
    catalog::Column& part = *table->mutable_columns(static_cast<int>(number) - 1);
    if (std::ranges::count(columns, number) > 1)
      return Refuse("42701", fmt::format("column \"{}\" appears twice in key", part.name()));
    if (!IsOrdered(part.type())) {
      return Refuse(
          "42704",
          fmt::format("data type {} has no default operator class for access method \"btree\"",
                      NameOf(part.type())));
    }
    if (primary) {
      if (!part.not_null() && table->storage() != 0)
        todo->checks.push_back(ViolationOf(part, *table, NameOf(*table)));
      part.set_not_null(true);
    }
    index.add_parts()->set_column(number);
    names.push_back(part.name());
  }
  COT_ASSIGN(const std::vector<std::uint32_t> include, NumbersOf(COT_NODES(&c, including), *table));
  for (const std::uint32_t number : include) {
    index.add_include(number);
    names.push_back(table->columns(static_cast<int>(number) - 1).name());
  }
  std::string name = c.conname;
  if (name.empty() && IsRedundant(index, *table)) return {};
  if (name.empty())
    name = FreeName(*table, primary ? "" : IndexColumnNames(names), primary ? "pkey" : "key");
  COT_TRY(RefuseTakenName(*table, name));
  COT_TRY(RefuseTakenConstraint(*table, name));
  index.set_name(std::move(name));
  index.set_oid(catalog_->NewOid());
  index.set_constraint_oid(catalog_->NewOid());
  index.set_unique(true);
  index.set_primary(primary);
  index.set_constraint(true);
  todo->indexes.insert(index.oid());
  todo->rebuild = todo->rebuild || (primary && table->storage() != 0);
  *table->add_indexes() = std::move(index);
  if (primary) {  // it comes first
    for (int i = table->indexes_size() - 1; i > 0; --i)
      table->mutable_indexes()->SwapElements(i, i - 1);
  }
  return {};
}

SqlStatus Definer::AddCheck(const PgQuery__Constraint& c, Relation* table, Todo* todo) {
  // No table has children, so NO INHERIT changes nothing.
  COT_TRY(CheckFields(c.base,
                      "contype conname raw_expr is_no_inherit skip_validation initially_valid"));
  catalog::Check check;
  COT_ASSIGN(std::string text, StoredTextOf(c.raw_expr));
  const std::set<std::string> over = ColumnsIn(text);
  const std::string name = c.conname;
  COT_TRY(RefuseTakenConstraint(*table, name));
  check.set_name(name.empty() ? FreeName(*table, over.size() == 1 ? *over.begin() : "", "check")
                              : name);
  check.set_not_valid(table->storage() != 0 && c.skip_validation);
  check.set_unicode_case(session_.database.host.knows_bindings());
  check.set_common_types(session_.database.host.knows_common_types());
  check.set_oid(catalog_->NewOid());
  check.set_expression(std::move(text));
  if (table->storage() != 0 && !c.skip_validation) {
    todo->checks.push_back(ViolationOf(check, *table, NameOf(*table)));
  }
  *table->add_checks() = std::move(check);
  return {};
}

/// The columns of the other table: those that are named, or its primary key's.
SqlResult<std::vector<std::uint32_t>> Definer::FindReferences(const PgQuery__Constraint& c,
                                                              const Relation& parent) {
  COT_ASSIGN(std::vector<std::uint32_t> references, NumbersOf(COT_NODES(&c, pk_attrs), parent));
  if (references.empty() && !parent.indexes().empty() && parent.indexes(0).primary()) {
    for (const catalog::IndexPart& part : parent.indexes(0).parts())
      references.push_back(part.column());
  }
  if (UniqueIndexOver(parent, references) != nullptr) return references;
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
    std::vector<Oid> path = session_.SearchPath();
    if (table.schema() == kTemporary) path.insert(path.begin(), kTemporary);
    if (*name.schemaname != '\0') path = {catalog_->SchemaOf(name.schemaname)};
    const auto first = std::ranges::find_if(path, [&](Oid schema) {
      return schema == table.schema() || catalog_->IsTaken(schema, name.relname);
    });
    if (first != path.end() && *first == table.schema()) return table;
  }
  COT_ASSIGN(const TablePtr found, Find(name, "r"));
  return found->stored;
}

SqlStatus Definer::CheckComparable(const catalog::ForeignKey& key, const Relation& table,
                                   const Relation& parent) {
  for (int i = 0; i < key.columns_size(); ++i) {
    const catalog::Column& from = table.columns(static_cast<int>(key.columns(i)) - 1);
    const catalog::Column& to = parent.columns(static_cast<int>(key.references(i)) - 1);
    const auto is_integer = [](Oid type) {
      return type == type_oid::kInt2 || type == type_oid::kInt4 || type == type_oid::kInt8;
    };
    // Equality alone would allow a fraction to refer to an integer.
    const bool narrows = is_integer(to.type()) && !is_integer(from.type());
    if (!narrows && ResolveOperator("=", to.type(), from.type())) continue;
    return Refuse("42804", fmt::format("foreign key constraint cannot be implemented: key columns "
                                       "\"{}\" and \"{}\" are of incompatible types",
                                       from.name(), to.name()));
  }
  return {};
}

SqlStatus Definer::AddForeignKey(const PgQuery__Constraint& c, const std::string& column,
                                 Relation* table, Todo* todo) {
  if (c.fk_matchtype[0] == 'f') return Refuse("0A000", "MATCH FULL is not supported");
  COT_TRY(CheckFields(c.base,
                      "contype conname deferrable initdeferred pktable fk_attrs pk_attrs "
                      "fk_matchtype fk_upd_action fk_del_action fk_del_set_cols skip_validation "
                      "initially_valid"));
  if (c.n_fk_del_set_cols > 0 && !session_.database.host.knows_bindings()) {
    return Refuse("0A000",
                  "columns in ON DELETE SET are not supported before all nodes are upgraded");
  }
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
  std::string names;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    key.add_columns(columns[i]);
    key.add_references(references[i]);
    names += (i == 0 ? "" : "_") + table->columns(static_cast<int>(columns[i]) - 1).name();
  }
  COT_TRY(CheckComparable(key, *table, parent));
  COT_ASSIGN(const std::vector<std::uint32_t> sets,
             NumbersOf(COT_NODES(&c, fk_del_set_cols), *table));
  for (const std::uint32_t number : std::set(sets.begin(), sets.end())) key.add_delete_sets(number);
  COT_TRY(SetActions(c, *table, &key));
  const std::string name = c.conname;
  COT_TRY(RefuseTakenConstraint(*table, name));
  key.set_name(name.empty() ? FreeName(*table, names, "fkey") : name);
  key.set_oid(catalog_->NewOid());
  key.set_table(parent.oid());
  key.set_deferrable(c.deferrable);
  key.set_deferred(c.initdeferred);
  key.set_not_valid(table->storage() != 0 && c.skip_validation);
  if (table->storage() != 0 && !c.skip_validation) {
    todo->checks.push_back(ViolationOf(key, *table, NameOf(*table), parent, NameOf(parent)));
  }
  *table->add_foreign_keys() = std::move(key);
  return {};
}

}  // namespace coterie::sql
