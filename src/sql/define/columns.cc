#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/rename.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/type_definer.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/types/missing_types.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// 0: it is no serial type.
Oid SerialType(const PgQuery__ColumnDef& definition) {
  if (definition.type_name == nullptr) return 0;
  const std::string_view name = LastWord(COT_NODES(definition.type_name, names));
  if (name == "serial" || name == "serial4") return type_oid::kInt4;
  if (name == "bigserial" || name == "serial8") return type_oid::kInt8;
  if (name == "smallserial" || name == "serial2") return type_oid::kInt2;
  return 0;
}

bool IsAttribute(PgQuery__ConstrType type) {
  return type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_DEFERRABLE ||
         type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_NOT_DEFERRABLE ||
         type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_DEFERRED ||
         type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_IMMEDIATE;
}

/// In a column's definition the grammar gives DEFERRABLE and INITIALLY as constraints of their own.
/// Folds them into the constraint that they follow.
SqlResult<std::vector<PgQuery__Constraint>> WithAttributes(Nodes constraints) {
  std::vector<PgQuery__Constraint> out;
  bool said_deferrable = false;
  bool said_initially = false;
  for (const Node* node : constraints) {
    const PgQuery__ConstrType type = node->constraint->contype;
    if (!IsAttribute(type)) {
      out.push_back(*node->constraint);
      said_deferrable = said_initially = false;
      continue;
    }
    const bool initially = type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_DEFERRED ||
                           type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_IMMEDIATE;
    const std::string_view clause = initially ? "INITIALLY" : "DEFERRABLE";
    if (out.empty() || (out.back().contype != PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN &&
                        out.back().contype != PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY &&
                        out.back().contype != PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE)) {
      return Refuse("42601", fmt::format("misplaced {} clause", clause));
    }
    if (std::exchange(initially ? said_initially : said_deferrable, true))
      return Refuse("42601", fmt::format("multiple {} clauses not allowed", clause));
    PgQuery__Constraint& last = out.back();
    if (initially) {
      last.initdeferred = type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_DEFERRED ? 1 : 0;
      if (!said_deferrable) last.deferrable = last.initdeferred;
    } else {
      last.deferrable = type == PG_QUERY__CONSTR_TYPE__CONSTR_ATTR_DEFERRABLE ? 1 : 0;
    }
    if (last.initdeferred != 0 && last.deferrable == 0)
      return Refuse("42601", "constraint declared INITIALLY DEFERRED must be DEFERRABLE");
  }
  return out;
}

SqlStatus CheckConsistent(const std::vector<PgQuery__Constraint>& all, bool serial,
                          std::string_view column) {
  const auto count = [&all](PgQuery__ConstrType type) {
    return std::ranges::count(all, type, &PgQuery__Constraint::contype);
  };
  const auto identities = count(PG_QUERY__CONSTR_TYPE__CONSTR_IDENTITY);
  if (count(PG_QUERY__CONSTR_TYPE__CONSTR_NULL) > 0 &&
      (serial || identities + count(PG_QUERY__CONSTR_TYPE__CONSTR_NOTNULL) > 0)) {
    return Refuse("42601",
                  fmt::format("conflicting NULL/NOT NULL declarations for column \"{}\"", column));
  }
  const auto sources = identities + count(PG_QUERY__CONSTR_TYPE__CONSTR_DEFAULT) +
                       count(PG_QUERY__CONSTR_TYPE__CONSTR_GENERATED) + (serial ? 1 : 0);
  if (sources <= 1) return {};
  return Refuse("42601", fmt::format("more than one default, identity or generation expression "
                                     "specified for column \"{}\"",
                                     column));
}

}  // namespace

SqlStatus Definer::CheckColumnOf(const Relation& relation, std::string_view name, Oid type) {
  COT_TRY(CheckColumnType(name, type));
  return TypeDefiner(this).CheckMember(relation, type);
}

SqlResult<catalog::Column> Definer::ReadColumn(const PgQuery__ColumnDef& definition) {
  COT_TRY(CheckFields(definition.base,
                      "colname type_name is_local constraints coll_clause compression"));
  catalog::Column column;
  column.set_name(definition.colname);
  column.set_modifier(-1);
  if (definition.type_name == nullptr) return column;
  column.set_type(SerialType(definition));
  if (column.type() != 0 && definition.type_name->n_array_bounds > 0)
    return Refuse("0A000", "array of serial is not implemented");
  if (column.type() != 0) return column;
  Binder binder = NewBinder();
  COT_ASSIGN(const Binder::TypeRef type,
             RefuseIfUnimplemented(binder.FindTypeOf(*definition.type_name),
                                   LastWord(COT_NODES(definition.type_name, names))));
  COT_ASSIGN(const Oid collation, binder.FindCollation(definition.coll_clause, type.type));
  column.set_collation(collation);
  column.set_type(type.type);
  column.set_modifier(type.modifier);
  return column;
}

SqlStatus Definer::AddColumn(const PgQuery__ColumnDef& definition, Relation* table, Todo* todo) {
  const std::string name = definition.colname;
  COT_TRY(CheckColumnName(name));
  if (NumberOf(name, *table) != 0) {
    return Refuse("42701", fmt::format("column \"{}\" of relation \"{}\" already exists", name,
                                       table->name()));
  }
  if (static_cast<std::size_t>(table->columns_size()) >= kColumnsMax) {
    return Refuse("54011", "tables can have at most 1600 columns");
  }
  COT_ASSIGN(catalog::Column column, ReadColumn(definition));
  COT_TRY(CheckColumnOf(*table, name, column.type()));
  KeepWholeRows(name, name, table);
  *table->add_columns() = std::move(column);
  return DefineColumn(definition, table->columns_size() - 1, table, todo);
}

SqlStatus Definer::DefineColumn(const PgQuery__ColumnDef& definition, int at, Relation* table,
                                Todo* todo) {
  catalog::Column& column = *table->mutable_columns(at);
  // A partition or a typed table has the collation of its parent or type, whatever it says.
  if (definition.coll_clause != nullptr)
    COT_TRY(NewBinder().FindCollation(definition.coll_clause, column.type()));
  if (*definition.compression != '\0') {
    COT_ASSIGN(*column.mutable_compression(), CompressionOf(definition.compression));
  }
  const bool serial = SerialType(definition) != 0;
  COT_ASSIGN(const auto constraints, WithAttributes(COT_NODES(&definition, constraints)));
  COT_TRY(CheckConsistent(constraints, serial, column.name()));
  if (serial) {
    COT_TRY(OwnSequence({}, at, table));
    column.set_not_null(true);
  }
  for (const PgQuery__Constraint& constraint : constraints)
    COT_TRY(ConstrainColumn(constraint, at, table, todo));
  return {};
}

void Definer::DrawFrom(const Relation& sequence, catalog::Column* column) const {
  const std::string name = NameOf(sequence);
  column->set_default_text(fmt::format("nextval({}::regclass)", QuoteLiteral(name)));
  catalog::Bindings::Literal& literal = *column->mutable_bindings()->add_literals();
  literal.set_type(type_oid::kRegclass);
  literal.set_text(name);
  literal.set_oid(sequence.oid());
}

/// A sequence that lives and dies with the column, and its default.
SqlStatus Definer::OwnSequence(Nodes options, int column, Relation* table) {
  catalog::Column& owner = *table->mutable_columns(column);
  std::string name = FreeName(*table, owner.name(), "seq");
  std::vector<Node*> others;
  for (Node* const node : options) {
    const std::string_view option = node->def_elem->defname;
    if (option == "as" || option == "owned_by")
      return Refuse("42601", "conflicting or redundant options");
    if (option != "sequence_name") {
      others.push_back(node);
      continue;
    }
    const Nodes words = COT_NODES(node->def_elem->arg->list, items);
    name = LastWord(words);
    if (words.size() > 1 && catalog_->SchemaOf(WordOf(words[words.size() - 2])) != table->schema())
      return Refuse("55000", "sequence must be in same schema as table it is linked to");
    if (catalog_->IsTaken(table->schema(), name) || name == table->name())
      return Refuse("42P07", fmt::format("relation \"{}\" already exists", name));
  }
  COT_ASSIGN(Relation sequence, NewSequence(name, table->schema(), owner.type(), others));
  sequence.set_unlogged(table->unlogged());
  sequence.mutable_sequence()->set_owner_table(table->oid());
  sequence.mutable_sequence()->set_owner_column(static_cast<std::uint32_t>(column) + 1);
  owner.set_sequence(sequence.oid());
  if (owner.identity().empty()) owner.set_default_text(NextOf(*catalog_, sequence));
  return Save(std::move(sequence));
}

SqlStatus Definer::SetDefault(const Node* expression, int at, Relation* table) {
  catalog::Column& column = *table->mutable_columns(at);
  COT_TRY(CheckQueryFields(*expression));
  COT_TRY(CheckWithoutColumns(*expression, "DEFAULT"));
  // Once as it was written, for the positions of errors.
  COT_TRY(NewBinder().BindDefault(expression, column));
  COT_ASSIGN(std::string text, TextOfExpression(expression));
  const bool literal = expression->node_case == COT_NODE(A_CONST) &&
                       expression->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL;
  // "character" would mean char(1). An interval's fields decide how its text is read.
  const CatalogNames types = names();
  const auto [base, modifier] = BaseType(column.type(), column.modifier(), &types);
  if (literal && base == type_oid::kBpchar) {
    text += "::bpchar";
  } else if (literal && ElementOf(base) == type_oid::kBpchar) {
    text += "::bpchar[]";
  } else if (literal) {
    text += "::" + NameOf(base, base == type_oid::kInterval ? modifier : -1);
  }
  COT_ASSIGN(catalog::Bindings bound, Record(*table, text, [&](Binder& binder) -> SqlStatus {
               COT_ASSIGN(const Parsed parsed, ParseExpression(text));
               COT_TRY(binder.BindDefault(parsed.statement, column));
               return {};
             }));
  column.set_default_text(std::move(text));
  *column.mutable_bindings() = std::move(bound);
  return {};
}

SqlStatus Definer::ConstrainColumn(const PgQuery__Constraint& c, int at, Relation* table,
                                   Todo* todo) {
  catalog::Column& column = *table->mutable_columns(at);
  switch (c.contype) {
    case PG_QUERY__CONSTR_TYPE__CONSTR_NULL:
      return {};
    case PG_QUERY__CONSTR_TYPE__CONSTR_NOTNULL:
      column.set_not_null(true);
      return {};
    case PG_QUERY__CONSTR_TYPE__CONSTR_DEFAULT:
      return SetDefault(c.raw_expr, at, table);
    case PG_QUERY__CONSTR_TYPE__CONSTR_IDENTITY:
      column.set_identity(c.generated_when);
      column.set_not_null(true);
      return OwnSequence(COT_NODES(&c, options), at, table);
    case PG_QUERY__CONSTR_TYPE__CONSTR_GENERATED: {
      COT_ASSIGN(std::string text, StoredTextOf(c.raw_expr, *table, current()));
      column.set_default_text(std::move(text));
      column.set_generated(true);
      column.set_unicode_case(true);
      column.set_common_types(true);
      return {};
    }
    default:
      todo->constraints.push_back({.written = c, .column = column.name()});
      return {};
  }
}

}  // namespace coterie::sql
