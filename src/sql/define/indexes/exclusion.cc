#include "sql/define/indexes/exclusion.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "sql/bind/overloads.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/routines.h"
#include "sql/define/clauses.h"
#include "sql/define/indexes/index_parts.h"
#include "sql/parse/fields.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The OID of the operator for two values of a type. Errors: 42883, 42725.
SqlResult<Oid> FindExclusionOperator(const Definer& definer, std::string_view name, Oid type) {
  for (const FunctionPtr& one : definer.current().FunctionsNamed(name)) {
    if (KindOf(*one) == RoutineKind::kOperator && one->extension() != 0 &&
        std::ranges::count(one->arguments(), type, &catalog::Argument::type) == 2) {
      return one->oid();
    }
  }
  const CatalogNames names = definer.names();
  COT_ASSIGN(const FunctionCall call, ResolveOperator(name, type, type, &names));
  return std::ranges::find(OperatorsNamed(name), call.function->oid, &Operator::function)->oid;
}

/// Errors: 0A000, it means a user's operator; those of CheckQualifier.
SqlStatus CheckExclusionOperatorName(const CatalogNames& names, const DottedName& name,
                                     const catalog::Relation& table,
                                     const catalog::IndexPart& part) {
  COT_TRY(CheckQualifier(names, name));
  const Oid type =
      part.column() == 0 ? part.type() : table.columns(static_cast<int>(part.column()) - 1).type();
  COT_ASSIGN(const FunctionPtr own, ChooseCatalogOperator(name, type, type, names));
  if (own == nullptr || own->extension() != 0) return {};
  return Refuse("0A000", "a user-defined operator in an exclusion constraint is not supported");
}

/// The commutative operators of a class, which are the ones that run/constraints/exclusion.cc can
/// test.
bool IsExclusionOperatorOf(std::string_view name, const OperatorClass* used) {
  if (name == "=") return true;
  if (used == nullptr) return false;
  if (used->keys == &kRangeKeys) return name == "&&" || name == "-|-";
  if (used->keys == &kNetworkKeys) return name == "&&" || name == "<>";
  return name == "<>" && used->method == method_oid::kGist && used->keys == &kScalarKeys;
}

SqlStatus SetExclusionOperators(const Definer& definer, const Table& table, catalog::Index* index) {
  constexpr std::string_view kOneSided[] = {"<",   "<=",  ">",  ">=", "<<", ">>",
                                            "<<=", ">>=", "&<", "&>", "@>", "<@"};
  for (catalog::IndexPart& part : *index->mutable_parts()) {
    const std::string_view name = part.exclusion_operator();
    const Oid declared = part.column() != 0 ? table.types[part.column() - 1] : part.type();
    const CatalogNames names = definer.names();
    const Oid type = BaseType(declared, &names);
    COT_ASSIGN(const Oid oid, FindExclusionOperator(definer, name, type));
    part.set_exclusion_operator_oid(oid);
    const OperatorClass* const used = OperatorClassOf(table, part);
    const std::string shown = fmt::format("operator {0}({1},{1})", name, definer.NameOf(type));
    if (RangeContains(kOneSided, name)) {
      return std::unexpected(
          SqlError{.state = "42809",
                   .message = shown + " is not commutative",
                   .detail = "Only commutative operators can be used in exclusion constraints."});
    }
    if (!IsExclusionOperatorOf(name, used)) {
      if (used != nullptr && IsExtensionMember(oid) && name != "<>")
        return Refuse("0A000", shown + " is not supported in an exclusion constraint");
      return std::unexpected(
          SqlError{.state = "42809",
                   .message = fmt::format("{} is not a member of operator family \"{}\"", shown,
                                          used != nullptr ? used->family_name : "btree"),
                   .detail = "The exclusion operator must be related to the index operator class "
                             "for the constraint."});
    }
    COT_TRY(definer.CheckOrdered(type));
  }
  return {};
}

/// CREATE TABLE keeps one of several equal constraints.
bool RepeatsExclusion(const catalog::Index& index, const catalog::Relation& table) {
  return table.storage() == 0 && index.name().empty() &&
         std::ranges::any_of(table.indexes(), [&](catalog::Index other) {
           other.clear_oid();
           other.clear_name();
           other.clear_constraint_oid();
           return other.SerializeAsString() == index.SerializeAsString();
         });
}

}  // namespace

SqlStatus AddExclusion(Definer& definer, const PgQuery__Constraint& c, catalog::Relation* table,
                       Definer::Todo* todo) {
  COT_TRY(CheckFields(c.base,
                      "contype conname exclusions including options indexspace access_method "
                      "where_clause deferrable initdeferred"));
  COT_TRY(CheckPlacement(c.indexspace));
  const AccessMethod* const method = FindAccessMethod(std::string_view(c.access_method));
  if (method != nullptr && !method->can_exclude)
    return RefuseForMethod(*method, "exclusion constraints");
  const Nodes pairs = COT_NODES(&c, exclusions);
  std::vector<const PgQuery__IndexElem*> elements;
  elements.reserve(pairs.size());
  for (const Node* const pair : pairs) elements.push_back(pair->list->items[0]->index_elem);
  COT_ASSIGN(catalog::Index index, ReadIndexDefinition(definer, *table, c.access_method, elements,
                                                       COT_NODES(&c, options)));
  for (std::size_t i = 0; i < pairs.size(); ++i) {
    const Nodes name = COT_NODES(pairs[i]->list->items[1]->list, items);
    COT_TRY(CheckExclusionOperatorName(definer.names(), DottedNameOf(name), *table,
                                       index.parts(static_cast<int>(i))));
    index.mutable_parts(static_cast<int>(i))->set_exclusion_operator(std::string(LastWord(name)));
  }
  COT_TRY(SetExclusionOperators(definer, Table(*table), &index));
  COT_ASSIGN(const std::vector<std::uint32_t> include,
             definer.NumbersOf(COT_NODES(&c, including), *table));
  if (!include.empty() && !AccessMethodOf(index).can_include)
    return RefuseForMethod(AccessMethodOf(index), "included columns");
  for (const std::uint32_t number : include) index.add_include(number);
  if (c.where_clause != nullptr) {
    COT_ASSIGN(*index.mutable_predicate(), StoredTextOf(c.where_clause, *table, definer.current()));
  }
  index.set_name(c.conname);
  index.set_constraint(true);
  index.set_deferrable(c.deferrable != 0);
  index.set_deferred(c.initdeferred != 0);
  index.set_unicode_case(true);
  index.set_common_types(true);
  if (!RepeatsExclusion(index, *table)) COT_TRY(definer.AddIndex(std::move(index), table, todo));
  return {};
}

SqlStatus RenewExclusionOperators(const Definer& definer, catalog::Relation* table) {
  for (catalog::Index& index : *table->mutable_indexes()) {
    if (IsExclusion(index)) COT_TRY(SetExclusionOperators(definer, Table(*table), &index));
  }
  return {};
}

}  // namespace coterie::sql
