#include "sql/define/indexes/index_parts.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/bind/column_name.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/define/clauses.h"
#include "sql/define/indexes/index_collations.h"
#include "sql/define/indexes/index_options.h"
#include "sql/define/tables/table_commands.h"
#include "sql/parse/fields.h"
#include "sql/state/binding_scope.h"
#include "sql/state/rights.h"
#include "sql/types/inverted/key_scheme.h"

namespace coterie::sql {

namespace {

/// The number of a part is one byte of an inverted index's keys. PostgreSQL has the same limit.
constexpr std::size_t kInvertedPartsMax = 32;

SqlStatus CheckDistinctOptions(Nodes options) {
  std::set<std::string_view> seen;
  for (const Node* node : options) {
    if (seen.insert(node->def_elem->defname).second) continue;
    return Refuse(
        "22023", fmt::format("parameter \"{}\" specified more than once", node->def_elem->defname));
  }
  return {};
}

SqlResult<const OperatorClass*> FindDefaultClass(const Definer& definer, const AccessMethod& method,
                                                 Oid type) {
  const OperatorClass* const found = DefaultOperatorClass(method.oid, RepresentationOf(type));
  if (found != nullptr && SchemaOfOperatorClass(definer.current(), *found) != 0) return found;
  SqlError error{.state = "42704"};
  error.message = fmt::format("data type {} has no default operator class for access method \"{}\"",
                              definer.NameOf(type), method.name);
  error.hint = found == nullptr
                   ? "Name an operator class for the column."
                   : fmt::format("The extension {} has one.", ExtensionOfMember(found->oid)->name);
  return std::unexpected(std::move(error));
}

SqlStatus CheckClassAccepts(const Definer& definer, const OperatorClass& named, Oid type) {
  if (AcceptsType(named, RepresentationOf(type))) return {};
  return Refuse("42804", fmt::format("operator class \"{}\" does not accept data type {}",
                                     named.name, definer.NameOf(type)));
}

class IndexPartReader {
 public:
  IndexPartReader(Definer& definer, const catalog::Relation& table, catalog::Index* index)
      : definer_(definer),
        table_(std::make_shared<const Table>(table)),
        index_(*index),
        method_(AccessMethodOf(*index)) {}

  SqlStatus Add(const PgQuery__IndexElem& element) {
    COT_TRY(CheckFields(element.base,
                        "name expr collation opclass opclassopts ordering nulls_ordering"));
    catalog::IndexPart& part = *index_.add_parts();
    COT_ASSIGN(const Node* const expression,
               ReadPartCollation(definer_, COT_NODES(&element, collation), element.expr, &part));
    COT_ASSIGN(const Oid type, ReadValue(element, expression, &part));
    if (part.names_collation() && !IsCollatable(type)) return RefusePartCollation(definer_, type);
    COT_TRY(IsInverted(index_) ? ReadClass(element, type, &part)
                               : ReadBtreeClass(element, type, &part));
    COT_TRY(ReadClassOptions(COT_NODES(&element, opclassopts), &part));
    if (IsVectorMethod(index_.method())) COT_TRY(CheckDimensionsOf(part));
    return ReadOrder(element, &part);
  }

 private:
  /// Returns its type.
  SqlResult<Oid> ReadValue(const PgQuery__IndexElem& element, const Node* expression,
                           catalog::IndexPart* part) const {
    if (expression != nullptr && expression->node_case != COT_NODE(COLUMN_REF)) {
      COT_ASSIGN(*part->mutable_expression(),
                 StoredTextOf(expression, table_->stored, definer_.current()));
      COT_ASSIGN(const ExprPtr value, definer_.NewBinder().BindOver(table_, part->expression(), 0));
      part->set_type(value->type);
      return value->type;
    }
    const std::string name = expression == nullptr ? element.name : NameFor(expression);
    const int column = table_->ColumnOf(name);
    if (column < 0 && !CheckColumnName(name))
      return Refuse("0A000", "index creation on system columns is not supported");
    if (column < 0) return Refuse("42703", fmt::format("column \"{}\" does not exist", name));
    part->set_column(static_cast<std::uint32_t>(column) + 1);
    return table_->types[static_cast<std::size_t>(column)];
  }

  SqlStatus CheckDimensionsOf(const catalog::IndexPart& part) const {
    TypeRef declared;
    if (part.column() != 0) {
      const catalog::Column& column = table_->stored.columns(static_cast<int>(part.column()) - 1);
      declared = {.type = column.type(), .modifier = column.modifier()};
    } else {
      COT_ASSIGN(const ExprPtr value, definer_.NewBinder().BindOver(table_, part.expression(), 0));
      declared = {.type = value->type, .modifier = value->modifier};
    }
    const CatalogNames names = definer_.names();
    const TypeRef base = BaseType(declared.type, declared.modifier, &names);
    return CheckIndexedDimensions(index_, base.type, base.modifier);
  }

  const OperatorClass* LookUp(Nodes name) const {
    return LookUpOperatorClass(definer_.names(), method_.oid, DottedNameOf(name));
  }

  std::unexpected<SqlError> RefuseUnknownClass(Nodes name) const {
    return Refuse("42704",
                  fmt::format("operator class \"{}\" does not exist for access method \"{}\"",
                              LastWord(name), method_.name));
  }

  SqlStatus ReadClass(const PgQuery__IndexElem& element, Oid type, catalog::IndexPart* part) const {
    COT_TRY(CheckQualifier(definer_.names(), DottedNameOf(COT_NODES(&element, opclass))));
    const Nodes name = COT_NODES(&element, opclass);
    const OperatorClass* found = name.empty() ? nullptr : LookUp(name);
    if (name.empty()) {
      COT_ASSIGN(found, FindDefaultClass(definer_, method_, type));
    }
    if (found == nullptr) return RefuseUnknownClass(name);
    COT_TRY(CheckClassAccepts(definer_, *found, type));
    part->set_operator_class(found->oid);
    part->set_both_word_rules(found->keys == &kTrigramKeys);
    return {};
  }

  SqlStatus ReadBtreeClass(const PgQuery__IndexElem& element, Oid type,
                           catalog::IndexPart* part) const {
    const Nodes name = COT_NODES(&element, opclass);
    if (!name.empty()) {
      const OperatorClass* const named = LookUp(name);
      if (named == nullptr) return RefuseUnknownClass(name);
      COT_TRY(CheckClassAccepts(definer_, *named, type));
      if (named != DefaultOperatorClass(method_.oid, RepresentationOf(type)))
        part->set_operator_class(named->oid);
      part->set_key_type(KeyTypeForClass(*named, type));
      if (named->name == "record_image_ops")
        return Refuse("0A000", "operator class \"record_image_ops\" is not supported");
    }
    if (part->column() == 0) return {};
    return definer_.CheckOrdered(
        table_->stored.columns(static_cast<int>(part->column()) - 1).type());
  }

  SqlStatus ReadClassOptions(Nodes options, catalog::IndexPart* part) const {
    if (options.empty()) return {};
    const OperatorClass* const used = OperatorClassOf(*table_, *part);
    if (!IsInverted(index_) || used == nullptr) {
      return Refuse("22023", fmt::format("operator class {} has no options",
                                         used != nullptr ? used->name : "of a B-tree"));
    }
    COT_TRY(CheckDistinctOptions(options));
    SetStoredOptions(options, part->mutable_class_options());
    for (const std::string& option : part->class_options())
      COT_TRY(CheckClassOption(*used, option));
    return {};
  }

  SqlStatus ReadOrder(const PgQuery__IndexElem& element, catalog::IndexPart* part) const {
    const bool says_nulls = element.nulls_ordering != PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_DEFAULT;
    if (IsInverted(index_) && element.ordering != PG_QUERY__SORT_BY_DIR__SORTBY_DEFAULT)
      return RefuseForMethod(method_, "ASC/DESC options");
    if (IsInverted(index_) && says_nulls)
      return RefuseForMethod(method_, "NULLS FIRST/LAST options");
    part->set_descending(element.ordering == PG_QUERY__SORT_BY_DIR__SORTBY_DESC);
    const bool nulls_first = element.nulls_ordering == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_FIRST;
    part->set_nulls_reversed(says_nulls && nulls_first != part->descending());
    return {};
  }

  Definer& definer_;
  const TablePtr table_;
  catalog::Index& index_;
  const AccessMethod& method_;
};

/// A default class gives way to that of the new type. A B-tree drops a class that no longer fits.
SqlStatus RenewOperatorClass(const Definer& definer, const catalog::Index& index, Oid type,
                             catalog::IndexPart* part) {
  if (part->type() != 0) part->set_type(type);
  const OperatorClass* const old = FindOperatorClass(part->operator_class());
  if (old == nullptr) return {};
  if (!IsInverted(index)) {
    if (part->key_type() != 0) part->set_key_type(KeyTypeForClass(*old, type));
    if (!AcceptsType(*old, RepresentationOf(type))) part->clear_operator_class();
    return {};
  }
  if (!old->is_default || !part->class_options().empty())
    return CheckClassAccepts(definer, *old, type);
  const SqlResult<const OperatorClass*> found =
      FindDefaultClass(definer, AccessMethodOf(index), type);
  if (!found && AcceptsType(*old, RepresentationOf(type))) return {};
  COT_TRY(SqlResult<const OperatorClass*>(found));
  part->set_operator_class((*found)->oid);
  return {};
}

}  // namespace

SqlResult<Catalog::Index> FindOwnIndex(Definer& definer, const PgQuery__RangeVar& name) {
  Catalog::Index found = definer.FindIndex(name);
  if (found.index == nullptr) {
    COT_TRY(definer.NewBinder().FindTable(name));
    return Refuse("42809", fmt::format("\"{}\" is not an index", name.relname));
  }
  COT_TRY(CheckOwner(definer.session(), *found.table));
  return found;
}

std::unexpected<SqlError> RefuseForMethod(const AccessMethod& method, std::string_view ability) {
  return Refuse("0A000",
                fmt::format("access method \"{}\" does not support {}", method.name, ability));
}

SqlResult<catalog::Index> ReadIndexDefinition(
    Definer& definer, const catalog::Relation& table, std::string_view method,
    const std::vector<const PgQuery__IndexElem*>& elements, Nodes options) {
  const AccessMethod* const found = FindAccessMethod(method.empty() ? "btree" : method);
  if (found == nullptr ||
      (IsVectorMethod(found->oid) && definer.current().FindExtension("vector") == nullptr))
    return Refuse("42704", fmt::format("access method \"{}\" does not exist", method));
  catalog::Index index;
  if (found->oid != method_oid::kBtree) {
    if (elements.size() > kInvertedPartsMax)
      return Refuse("54011", "cannot use more than 32 columns in an index");
    index.set_method(found->oid);
  }
  if (elements.size() > 1 && !found->is_multicolumn)
    return RefuseForMethod(*found, "multicolumn indexes");
  COT_TRY(SetIndexOptions(options, &index));
  IndexPartReader reader(definer, table, &index);
  for (const PgQuery__IndexElem* element : elements) COT_TRY(reader.Add(*element));
  return index;
}

SqlStatus SetIndexOptions(Nodes options, catalog::Index* index) {
  COT_TRY(IsInverted(*index) ? CheckDistinctOptions(options) : CheckStorageOptions(options, 'i'));
  SetStoredOptions(options, index->mutable_options());
  if (!IsInverted(*index)) return {};
  for (const std::string& option : index->options())
    COT_TRY(CheckMethodOption(index->method(), option));
  return CheckOptionsTogether(*index);
}

SqlStatus RenewOperatorClasses(Definer& definer, catalog::Relation* table) {
  const auto now = std::make_shared<const Table>(*table);
  for (catalog::Index& index : *table->mutable_indexes()) {
    for (catalog::IndexPart& part : *index.mutable_parts()) {
      if (part.operator_class() == 0 && part.type() == 0) continue;
      Oid type = part.column() == 0 ? 0 : now->types[part.column() - 1];
      if (type == 0) {
        const BindingScope scope(definer.session(), BindingsOf(index));
        COT_ASSIGN(const ExprPtr value, definer.NewBinder().BindOver(now, part.expression(), 0));
        type = value->type;
      }
      COT_TRY(RenewOperatorClass(definer, index, type, &part));
      if (!IsVectorMethod(index.method()) || part.column() == 0) continue;
      const std::int32_t modifier = table->columns(static_cast<int>(part.column()) - 1).modifier();
      if (modifier >= 0) COT_TRY(CheckIndexedDimensions(index, type, modifier));
    }
  }
  return {};
}

}  // namespace coterie::sql
