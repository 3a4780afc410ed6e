#include "sql/catalog/definitions.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/catalog/building.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/names.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

namespace {

template <class Numbers>
std::string NamesOf(const Table& table, const Numbers& columns) {
  std::string out;
  for (const std::uint32_t column : columns) {
    out += out.empty() ? "" : ", ";
    out += Quoted(table.stored.columns(static_cast<int>(column) - 1).name());
  }
  return out;
}

std::string PartsOf(const CatalogNames& names, const Table& table, const catalog::Index& index) {
  std::string out;
  for (int i = 0; i < index.parts_size(); ++i)
    out += (out.empty() ? "" : ", ") + KeyPartOf(names, table, index, i);
  return out;
}

std::string IncludedBy(const Table& table, const catalog::Index& index) {
  return index.include().empty() ? ""
                                 : fmt::format(" INCLUDE ({})", NamesOf(table, index.include()));
}

/// "fillfactor='70'".
std::string OptionListText(const google::protobuf::RepeatedPtrField<std::string>& options) {
  std::string out;
  for (const std::string& option : options) {
    const std::size_t equals = std::min(option.find('='), option.size());
    std::string value;
    for (const char c : option.substr(std::min(equals + 1, option.size())))
      value.append(c == '\'' ? 2 : 1, c);
    if (Quoted(value) != value) value = "'" + value + "'";
    out += fmt::format("{}{}={}", out.empty() ? "" : ", ", Quoted(option.substr(0, equals)), value);
  }
  return out;
}

std::string StorageOptionsText(const catalog::Index& index) {
  return index.options().empty() ? "" : " WITH (" + OptionListText(index.options()) + ")";
}

/// " public.gist_trgm_ops (siglen='32')"; "": it is the default class, without options.
std::string OperatorClassText(const CatalogNames& names, const Table& table,
                              const catalog::IndexPart& part) {
  const OperatorClass* const used = FindOperatorClass(part.operator_class());
  if (used == nullptr) return "";
  if (part.class_options().empty() &&
      used == DefaultOperatorClass(used->method, TypeOfIndexPart(table, part))) {
    return "";
  }
  const Catalog& catalog = names.objects();
  std::string out = " ";
  if (!IsOperatorClassVisible(names, *used))
    out += Quoted(catalog.SchemaName(SchemaOfOperatorClass(catalog, *used))) + ".";
  out += used->name;
  return part.class_options().empty() ? out
                                      : out + " (" + OptionListText(part.class_options()) + ")";
}

std::string_view ActionOf(std::string_view letter) {
  return letter == "c"   ? "CASCADE"
         : letter == "n" ? "SET NULL"
         : letter == "d" ? "SET DEFAULT"
                         : "RESTRICT";
}

/// AT TIME ZONE and its like are calls in the tree, but not in the text.
bool IsInfixCall(const Node& node) {
  if (node.node_case != COT_NODE(FUNC_CALL) ||
      node.func_call->funcformat != PG_QUERY__COERCION_FORM__COERCE_SQL_SYNTAX) {
    return false;
  }
  const std::string_view name = LastWord(COT_NODES(node.func_call, funcname));
  return name == "timezone" || name == "overlaps" || name == "is_normalized";
}

/// A call stands alone, as PostgreSQL shows it; other expressions have parentheses around them.
std::string InParentheses(const std::string& expression) {
  const SqlResult<Parsed> parsed = ParseExpression(expression);
  const auto kind = parsed ? parsed->statement->node_case : COT_NODE(A_CONST);
  const bool is_call =
      kind == COT_NODE(FUNC_CALL)
          ? !IsInfixCall(*parsed->statement) || expression.starts_with('(')
          : kind == COT_NODE(COALESCE_EXPR) || kind == COT_NODE(MIN_MAX_EXPR) ||
                (kind == COT_NODE(A_EXPR) &&
                 parsed->statement->a_expr->kind == PG_QUERY__A__EXPR__KIND__AEXPR_NULLIF);
  return is_call ? expression : "(" + expression + ")";
}

std::string ExclusionText(const CatalogNames& names, const Table& table,
                          const catalog::Index& index) {
  std::string parts;
  for (int i = 0; i < index.parts_size(); ++i) {
    std::string sign = index.parts(i).exclusion_operator();
    const FunctionPtr own = names.objects().FindFunction(index.parts(i).exclusion_operator_oid());
    if (own != nullptr && std::ranges::count(names.path(), own->schema()) == 0)
      sign =
          fmt::format("OPERATOR({}.{})", Quoted(names.objects().SchemaName(own->schema())), sign);
    parts +=
        fmt::format("{}{} WITH {}", i == 0 ? "" : ", ", KeyPartOf(names, table, index, i), sign);
  }
  const std::string out = fmt::format("EXCLUDE USING {} ({}){}{}", IndexMethodName(index), parts,
                                      IncludedBy(table, index), StorageOptionsText(index));
  return index.predicate().empty() ? out : fmt::format("{} WHERE ({})", out, index.predicate());
}

}  // namespace

std::string PartOf(const Table& table, const catalog::IndexPart& part) {
  return part.column() == 0
             ? InParentheses(part.expression())
             : Quoted(table.stored.columns(static_cast<int>(part.column()) - 1).name());
}

std::string KeyPartOf(const CatalogNames& names, const Table& table, const catalog::Index& index,
                      int part) {
  const catalog::IndexPart& shown = index.parts(part);
  std::string out = PartOf(table, shown) + PartCollateClause(names, table, shown);
  out += OperatorClassText(names, table, shown);
  if (shown.descending()) out += " DESC";
  if (shown.nulls_reversed()) out += shown.descending() ? " NULLS LAST" : " NULLS FIRST";
  return out;
}

std::string_view IndexMethodName(const catalog::Index& index) { return AccessMethodOf(index).name; }

std::string DefinitionOf(const CatalogNames& names, const Table& table, const catalog::Index& index,
                         bool pretty) {
  const std::string schema = Quoted(names.objects().SchemaName(table.stored.schema())) + ".";
  std::string out = fmt::format(
      "CREATE {}INDEX {} ON {}{}{} USING {} ({}){}", IsDeclaredUnique(index) ? "UNIQUE " : "",
      Quoted(index.name()), table.is_partitioned() ? "ONLY " : "",
      pretty && names.IsVisible(table.oid()) ? "" : schema, Quoted(table.name()),
      IndexMethodName(index), PartsOf(names, table, index), IncludedBy(table, index));
  if (index.nulls_not_distinct()) out += " NULLS NOT DISTINCT";
  out += StorageOptionsText(index);
  const std::string predicate = PredicateOf(index);
  if (!predicate.empty()) out += " WHERE " + predicate;
  return out;
}

std::string ConstraintOf(const CatalogNames& names, const Table& table,
                         const catalog::Index& index) {
  std::string out = IsDeclaredPrimary(index) ? "PRIMARY KEY" : "UNIQUE";
  if (index.nulls_not_distinct()) out += " NULLS NOT DISTINCT";
  // USING INDEX may have brought an operator class, which a constraint cannot name.
  std::vector<std::uint32_t> columns;
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() != 0) columns.push_back(part.column());
  }
  out += fmt::format(" ({}){}", NamesOf(table, columns), IncludedBy(table, index));
  if (IsExclusion(index)) out = ExclusionText(names, table, index);
  if (index.deferrable()) out += " DEFERRABLE";
  if (index.deferred()) out += " INITIALLY DEFERRED";
  return out;
}

std::string ConstraintOf(const catalog::Check& check, std::string_view shown) {
  std::string out = fmt::format("CHECK ({})", shown);
  if (check.no_inherit()) out += " NO INHERIT";
  return check.not_valid() ? out + " NOT VALID" : out;
}

std::string ConstraintOf(const Catalog& catalog, const Table& table, const catalog::ForeignKey& key,
                         const CatalogNames& names) {
  const TablePtr parent = catalog.Find(key.table());
  const std::string name = names.NameOf(type_oid::kRegclass, key.table());
  std::string out = fmt::format("FOREIGN KEY ({}) REFERENCES {}({})", NamesOf(table, key.columns()),
                                name, NamesOf(*parent, key.references()));
  if (key.match_full()) out += " MATCH FULL";
  if (key.on_update() != "a") out += fmt::format(" ON UPDATE {}", ActionOf(key.on_update()));
  if (key.on_delete() != "a") out += fmt::format(" ON DELETE {}", ActionOf(key.on_delete()));
  if (!key.delete_sets().empty()) out += fmt::format(" ({})", NamesOf(table, key.delete_sets()));
  if (key.deferrable() || key.deferred()) out += " DEFERRABLE";
  if (key.deferred()) out += " INITIALLY DEFERRED";
  if (key.not_valid()) out += " NOT VALID";
  return out;
}

Oid ReferencedIndexOf(const Catalog& catalog, const catalog::ForeignKey& key) {
  const TablePtr parent = catalog.Find(key.table());
  if (parent == nullptr) return 0;
  const catalog::Index* const index =
      UniqueIndexOver(parent->stored, {key.references().begin(), key.references().end()});
  return index == nullptr ? 0 : index->oid();
}

std::string NextOf(const Catalog& catalog, const catalog::Relation& sequence) {
  std::string name = Quoted(sequence.name());
  if (sequence.schema() != kPublic) {
    name = Quoted(catalog.SchemaName(sequence.schema())) + "." + name;
  }
  return fmt::format("nextval('{}'::regclass)", name);
}

bool IsSerial(const Catalog& catalog, const catalog::Column& column) {
  if (column.sequence() == 0 || column.has_bindings()) return false;
  const TablePtr sequence = catalog.Find(column.sequence());
  return sequence != nullptr && column.default_text() == NextOf(catalog, sequence->stored);
}

bool HasListedDefault(const Table& table, const catalog::Column& column) {
  if (column.default_text() != "NULL") return !column.default_text().empty();
  return table.kind() == 'v' || column.generated() || column.modifier() >= 0 ||
         IsDomain(column.type());
}

bool IsAltered(const TableChanged& change) {
  if (change.was == nullptr || change.is == nullptr) return change.was != nullptr;
  const auto without_privileges = [](catalog::Relation relation) {
    relation.clear_security();
    for (catalog::Column& column : *relation.mutable_columns()) column.clear_acl();
    return relation.SerializeAsString();
  };
  return without_privileges(change.was->stored) != without_privileges(change.is->stored);
}

std::vector<TablePtr> SequencesOf(const Catalog& catalog, Oid table, std::uint32_t column) {
  std::vector<TablePtr> out;
  for (const TablePtr& one : catalog.OwnedSequences(table)) {
    if (column == 0 || one->stored.sequence().owner_column() == column) out.push_back(one);
  }
  return out;
}

const catalog::Index* UniqueIndexOver(const catalog::Relation& table,
                                      const std::vector<std::uint32_t>& columns) {
  for (const catalog::Index& index : table.indexes()) {
    std::vector<std::uint32_t> parts;
    for (const catalog::IndexPart& part : index.parts()) parts.push_back(part.column());
    if (index.unique() && !index.invalid() && index.predicate().empty() &&
        std::ranges::is_permutation(parts, columns)) {
      return &index;
    }
  }
  return nullptr;
}

}  // namespace coterie::sql
