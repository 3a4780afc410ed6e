#include "sql/define/indexes/index_collations.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/feature.h"
#include "sql/bind/index_entry.h"
#include "sql/catalog/collations.h"
#include "sql/expr/collations.h"
#include "sql/state/binding_scope.h"
#include "sql/types/collation/collated.h"
#include "sql/types/inverted/operator_classes.h"

namespace coterie::sql {

namespace {

bool IsNondeterministicPart(const catalog::IndexPart& part) {
  return part.sort_key().nondeterministic();
}

/// Equal rows must meet in one partition.
SqlStatus CheckUniqueAcrossPartitions(const catalog::Relation& table, const catalog::Index& index) {
  if (!index.unique() && !index.deferrable()) return {};
  for (const catalog::IndexPart& key : table.partition_key().parts()) {
    const auto routes = [&](const catalog::IndexPart& part) {
      return part.column() == key.column() &&
             (!IsNondeterministicPart(part) || part.collation() == key.collation());
    };
    if (std::ranges::count(index.parts(), key.column(), &catalog::IndexPart::column) == 0 ||
        std::ranges::any_of(index.parts(), routes)) {
      continue;
    }
    return Refuse("0A000",
                  "unique constraint on partitioned table must have the collation of the partition "
                  "key");
  }
  return {};
}

SqlStatus CollateIndexPart(const Definer& definer, const catalog::Index& index, const Expr& value,
                           catalog::IndexPart* part) {
  const OperatorClass* const used = FindOperatorClass(part->operator_class());
  const bool for_patterns = used != nullptr && used->name.ends_with("_pattern_ops");
  // A primary key stays in byte order, so that the rows do not depend on the version of ICU.
  const bool ordered =
      !for_patterns && !index.primary() && IsCollatable(value.type) && HasSortKeys(value.type);
  COT_TRY(CollatePart(definer, value, ordered, part));
  if (for_patterns && IsNondeterministicPart(*part)) {
    return Refuse("0A000",
                  fmt::format("nondeterministic collations are not supported for operator class "
                              "\"{}\"",
                              used->name));
  }
  const bool excludes = !part->exclusion_operator().empty();
  if (excludes &&
      (IsNondeterministicPart(*part) || (part->has_sort_key() && part->names_collation())))
    return Refuse("0A000", "this collation is not supported for an EXCLUDE constraint");
  // Other methods index the bytes, and no comparison of sort keys matches them.
  if (index.method() != 0) part->clear_sort_key();
  return {};
}

SqlStatus CollateIndex(Definer& definer, const TablePtr& table, catalog::Index* index) {
  index->clear_collators();
  for (catalog::IndexPart& part : *index->mutable_parts()) part.clear_sort_key();
  const BindingScope scope(definer.session(), BindingsOf(*index));
  Binder binder = definer.NewBinder();
  COT_ASSIGN(TableRules::Entry entry, EntryOf(binder, table, *index));
  std::set<std::string> locales;
  const auto note = [&](std::string_view locale) { locales.emplace(locale); };
  for (int i = 0; i < index->parts_size(); ++i) {
    catalog::IndexPart& part = *index->mutable_parts(i);
    ExprPtr value = entry.parts[static_cast<std::size_t>(i)];
    if (part.column() != 0)
      value = ColumnSlot(0, table->stored.columns(static_cast<int>(part.column()) - 1));
    COT_TRY(CollateIndexPart(definer, *index, *value, &part));
    ForEachLocale(*KeyExpressionOf(part, std::move(value)), note);
  }
  for (const ExprPtr& condition : entry.predicate) ForEachLocale(*condition, note);
  for (const std::string& locale : locales) index->add_collators()->set_locale(locale);
  COT_TRY(SetCollatorVersions(index));
  // The keys of rows are made of their values, so this one is stored like a unique index.
  if (index->primary() && std::ranges::any_of(index->parts(), IsNondeterministicPart)) {
    index->set_primary(false);
    index->set_deferrable_primary(true);
    index->clear_storage();
  }
  return CheckUniqueAcrossPartitions(table->stored, *index);
}

}  // namespace

std::unexpected<SqlError> RefusePartCollation(const Definer& definer, Oid type) {
  return Refuse("42804",
                fmt::format("collations are not supported by type {}", definer.NameOf(type)));
}

SqlResult<const Node*> ReadPartCollation(Definer& definer, Nodes clause, const Node* expression,
                                         catalog::IndexPart* part) {
  while (expression != nullptr && expression->node_case == COT_NODE(COLLATE_CLAUSE)) {
    const Nodes inner = COT_NODES(expression->collate_clause, collname);
    COT_TRY(definer.NewBinder().FindCollation(inner, 0));
    if (clause.empty()) clause = inner;
    expression = expression->collate_clause->arg;
  }
  COT_ASSIGN(const Oid collation, definer.NewBinder().FindCollation(clause, 0));
  part->set_collation(collation);
  part->set_names_collation(!clause.empty());
  return expression;
}

SqlStatus CollatePart(const Definer& definer, const Expr& value, bool ordered,
                      catalog::IndexPart* part) {
  if (part->names_collation() && !IsCollatable(value.type)) {
    // A stored index may have one of these on any expression, where it has no effect.
    if (!IsLegacyCollation(part->collation())) return RefusePartCollation(definer, value.type);
    part->clear_names_collation();
  }
  if (!part->names_collation()) {
    const Derivation derived = DerivationOf(value);
    if (derived.is_unknown()) {
      return std::unexpected(
          SqlError{.state = "42P22",
                   .message = "could not determine which collation to use for key expression",
                   .hint = "Use the COLLATE clause to set the collation explicitly."});
    }
    part->set_collation(derived.oid);
  }
  const Derivation named{.oid = part->collation(), .strength = Derivation::Strength::kExplicit};
  const Oid collation =
      EffectiveCollation(part->names_collation() ? named : DerivationOf(value), value, value);
  if (collation == 0 || (collation == kDefaultCollation && !ordered)) return {};
  COT_ASSIGN(const CollationRules rules, RulesOfCollation(definer.current(), collation));
  if (rules.is_icu && !HasSortKeys(value.type)) {
    return Refuse("0A000", fmt::format("ICU collations are not supported for type {}",
                                       definer.NameOf(value.type)));
  }
  if (!rules.nondeterministic && !(rules.is_icu && ordered)) return {};
  part->mutable_sort_key()->set_locale(rules.locale);
  part->mutable_sort_key()->set_nondeterministic(rules.nondeterministic);
  return {};
}

SqlStatus CollateIndexes(Definer& definer, bool rebuilds, catalog::Relation* table) {
  TablePtr now;
  for (catalog::Index& index : *table->mutable_indexes()) {
    if (index.storage() != 0 && !rebuilds) continue;
    if (now == nullptr) now = std::make_shared<const Table>(*table);
    COT_TRY(CollateIndex(definer, now, &index));
  }
  return {};
}

}  // namespace coterie::sql
