#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/definer.h"
#include "sql/define/violations.h"
#include "sql/parse/columns.h"
#include "sql/parse/parser.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// From 1; 0: there is none of that name.
std::uint32_t NumberOf(const std::string& column, const catalog::Relation& table) {
  for (int i = 0; i < table.columns_size(); ++i) {
    if (table.columns(i).name() == column && !table.columns(i).dropped()) {
      return static_cast<std::uint32_t>(i) + 1;
    }
  }
  return 0;
}

}  // namespace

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
std::string Definer::FreeName(const Relation& table, std::string base,
                              std::string_view suffix) const {
  base.resize(std::min(base.size(), kNameMax - suffix.size() - 4));
  for (int n = 0;; ++n) {
    const std::string name =
        n == 0 ? fmt::format("{}_{}", base, suffix) : fmt::format("{}_{}{}", base, suffix, n);
    const auto has = [&](const auto& all) {
      return std::ranges::any_of(all, [&](const auto& one) { return one.name() == name; });
    };
    if (!catalog_->IsTaken(table.schema(), name) && !has(table.indexes()) && !has(table.checks()) &&
        !has(table.foreign_keys())) {
      return name;
    }
  }
}

SqlResult<std::vector<std::uint32_t>> Definer::NumbersOf(Nodes names, const Relation& table) {
  std::vector<std::uint32_t> out;
  for (const Node* node : names) {
    const std::string_view name = WordOf(node);
    const auto found = std::ranges::find_if(table.columns(), [&](const catalog::Column& column) {
      return column.name() == name && !column.dropped();
    });
    if (found == table.columns().end()) {
      return Refuse("42703", fmt::format("column \"{}\" named in key does not exist", name));
    }
    out.push_back(static_cast<std::uint32_t>(found - table.columns().begin()) + 1);
  }
  return out;
}

SqlStatus Definer::AddConstraint(const PgQuery__Constraint& c, const std::string& column,
                                 Relation* table, Todo* todo) {
  switch (c.contype) {
    case PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY:
    case PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE:
      return AddUnique(c, column, table, todo);
    case PG_QUERY__CONSTR_TYPE__CONSTR_CHECK:
      return AddCheck(c, column, table, todo);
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
  const bool primary = c.contype == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY;
  if (primary && !table->indexes().empty() && table->indexes(0).primary()) {
    return Refuse("42P16", fmt::format("multiple primary keys for table \"{}\" are not allowed",
                                       table->name()));
  }
  COT_ASSIGN(std::vector<std::uint32_t> columns, NumbersOf(COT_NODES(&c, keys), *table));
  std::string base = table->name();
  if (!column.empty()) {
    for (int i = 0; i < table->columns_size(); ++i) {
      if (table->columns(i).name() == column && !table->columns(i).dropped())
        columns = {static_cast<std::uint32_t>(i) + 1};
    }
  }
  catalog::Index index;
  for (const std::uint32_t number : columns) {
    catalog::Column& part = *table->mutable_columns(static_cast<int>(number) - 1);
    if (!IsOrdered(part.type())) {
      return Refuse(
          "42704",
          fmt::format("data type {} has no default operator class for access method \"btree\"",
                      NameOf(part.type())));
    }
    if (primary) {
      if (!part.not_null() && table->storage() != 0) {
        todo->checks.push_back(
            {.query = fmt::format("SELECT 1 FROM {} WHERE {} IS NULL LIMIT 1", NameOf(*table),
                                  Quoted(part.name())),
             .error = {
                 .state = "23502",
                 .message = fmt::format("column \"{}\" of relation \"{}\" contains null values",
                                        part.name(), table->name())}});
      }
      part.set_not_null(true);
    }
    index.add_parts()->set_column(number);
    if (!primary) base += "_" + part.name();
  }
  COT_ASSIGN(const std::vector<std::uint32_t> include, NumbersOf(COT_NODES(&c, including), *table));
  for (const std::uint32_t number : include) index.add_include(number);
  const std::string name = c.conname;
  if (!name.empty() && catalog_->IsTaken(table->schema(), name)) {
    return Refuse("42P07", fmt::format("relation \"{}\" already exists", name));
  }
  index.set_name(name.empty() ? FreeName(*table, base, primary ? "pkey" : "key") : name);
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

SqlStatus Definer::AddCheck(const PgQuery__Constraint& c, const std::string& column,
                            Relation* table, Todo* todo) {
  catalog::Check check;
  COT_ASSIGN(std::string text, TextOverTable(c.raw_expr));
  std::set<std::string> over = ColumnsIn(text);
  if (!column.empty()) over = {column};
  const std::string base = over.size() == 1 ? table->name() + "_" + *over.begin() : table->name();
  const std::string name = c.conname;
  if (std::ranges::any_of(table->checks(),
                          [&](const catalog::Check& other) { return other.name() == name; })) {
    return Refuse("42710", fmt::format("constraint \"{}\" for relation \"{}\" already exists", name,
                                       table->name()));
  }
  check.set_name(name.empty() ? FreeName(*table, base, "check") : name);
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
  for (const catalog::Index& index : parent.indexes()) {
    std::vector<std::uint32_t> parts;
    for (const catalog::IndexPart& part : index.parts()) parts.push_back(part.column());
    if (references.empty() && index.primary()) references = parts;
    std::vector<std::uint32_t> sorted = references;
    std::ranges::sort(sorted);
    std::ranges::sort(parts);
    if (index.unique() && index.predicate().empty() && parts == sorted) return references;
  }
  if (references.empty()) {
    return Refuse(
        "42704", fmt::format("there is no primary key for referenced table \"{}\"", parent.name()));
  }
  return Refuse("42830", fmt::format("there is no unique constraint matching given keys for "
                                     "referenced table \"{}\"",
                                     parent.name()));
}

SqlStatus Definer::AddForeignKey(const PgQuery__Constraint& c, const std::string& column,
                                 Relation* table, Todo* todo) {
  if (c.fk_matchtype[0] == 'f') return Refuse("0A000", "MATCH FULL is not supported");
  const std::string_view wanted = c.pktable->relname;
  Relation parent = *table;  // of itself, which is not stored yet
  if (wanted != table->name() || (*c.pktable->schemaname != '\0' &&
                                  catalog_->SchemaOf(c.pktable->schemaname) != table->schema())) {
    COT_ASSIGN(const TablePtr found, Find(*c.pktable, "r"));
    parent = found->stored;
  }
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
  std::string base = table->name();
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const catalog::Column& from = table->columns(static_cast<int>(columns[i]) - 1);
    const catalog::Column& to = parent.columns(static_cast<int>(references[i]) - 1);
    if (!ResolveOperator("=", to.type(), from.type())) {
      return Refuse(
          "42804",
          fmt::format(
              "foreign key constraint cannot be implemented: key columns \"{}\" and \"{}\" are of "
              "incompatible types",
              from.name(), to.name()));
    }
    key.add_columns(columns[i]);
    key.add_references(references[i]);
    base += "_" + from.name();
  }
  const std::string name = c.conname;
  key.set_name(name.empty() ? FreeName(*table, base, "fkey") : name);
  key.set_oid(catalog_->NewOid());
  key.set_table(parent.oid());
  key.set_on_update(*c.fk_upd_action == '\0' ? "a" : c.fk_upd_action);
  key.set_on_delete(*c.fk_del_action == '\0' ? "a" : c.fk_del_action);
  key.set_deferred(c.initdeferred);
  if (table->storage() != 0 && !c.skip_validation) {
    todo->checks.push_back(ViolationOf(key, *table, NameOf(*table), parent, NameOf(parent)));
  }
  *table->add_foreign_keys() = std::move(key);
  return {};
}

}  // namespace coterie::sql
