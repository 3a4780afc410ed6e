#include "sql/catalog/dependencies.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/catalog.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/routines.h"

namespace coterie::sql {

namespace {

class DependencyList {
 public:
  /// The following calls are about this part.
  DependencyList& Of(PartKind kind, int at = 0) {
    kind_ = kind;
    at_ = at;
    return *this;
  }

  DependencyList& Add(Oid object, std::uint32_t column = 0) {
    if (object >= kFirstExtensionMember)
      all_.push_back({.kind = kind_, .at = at_, .object = EntryOfMember(object), .column = column});
    return *this;
  }

  void AddAutomatic(Oid object, std::uint32_t column = 0) {
    if (object >= kFirstUserOid)
      all_.push_back(
          {.kind = kind_, .at = at_, .object = object, .column = column, .automatic = true});
  }

  DependencyList& Add(const catalog::Bindings& bound) {
    for (const catalog::Bindings::Name& name : bound.names()) {
      if (name.kind() == "q") continue;  // the relation is in FROM too, or owns the definition
      if (name.used().empty()) Add(name.oid());
      for (const std::uint32_t column : name.used()) Add(name.oid(), column);
    }
    for (const catalog::Bindings::Literal& literal : bound.literals()) Add(literal.oid());
    return *this;
  }

  std::vector<Dependency> Take() {
    std::ranges::sort(all_);
    all_.erase(std::ranges::unique(all_).begin(), all_.end());
    return std::move(all_);
  }

 private:
  std::vector<Dependency> all_;
  PartKind kind_ = PartKind::kWhole;
  int at_ = 0;
};

}  // namespace

std::vector<Dependency> DependenciesOf(const catalog::Relation& relation) {
  using enum PartKind;
  DependencyList out;
  out.Add(relation.bindings()).Add(relation.partition_key().bindings()).Add(relation.of_type());
  if (!relation.has_partition_bound()) {
    for (const Oid parent : relation.parents()) out.Add(parent);
  }
  for (const Oid type : relation.partition_key().types()) out.Add(type);
  for (const catalog::IndexPart& part : relation.partition_key().parts()) out.Add(part.collation());
  for (int i = 0; i < relation.columns_size(); ++i) {
    const catalog::Column& column = relation.columns(i);
    if (column.dropped()) continue;
    out.Of(kColumn, i).Add(column.type()).Add(column.collation());
    out.Of(column.generated() ? kColumn : kDefault, i).Add(column.bindings());
  }
  for (int i = 0; i < relation.checks_size(); ++i)
    out.Of(kCheck, i).Add(relation.checks(i).bindings());
  for (int i = 0; i < relation.indexes_size(); ++i) {
    out.Of(kIndex, i).Add(relation.indexes(i).bindings());
    for (const catalog::IndexPart& part : relation.indexes(i).parts())
      out.Add(part.operator_class()).Add(part.collation());
  }
  for (int i = 0; i < relation.foreign_keys_size(); ++i) {
    const catalog::ForeignKey& key = relation.foreign_keys(i);
    for (const std::uint32_t column : key.references())
      out.Of(kForeignKey, i).Add(key.table(), column);
  }
  for (int i = 0; i < relation.triggers_size(); ++i) {
    const catalog::Trigger& trigger = relation.triggers(i);
    out.Of(kTrigger, i).Add(trigger.function()).Add(trigger.bindings());
    out.AddAutomatic(trigger.referenced_table());
    for (const std::uint32_t column : trigger.columns()) out.Add(relation.oid(), column);
  }
  for (int i = 0; i < relation.policies_size(); ++i) {
    const catalog::Policy& policy = relation.policies(i);
    for (const catalog::PolicyExpression* const one : {&policy.condition(), &policy.check()}) {
      out.Of(kPolicy, i).Add(one->bindings());
      for (const std::uint32_t column : one->used()) out.Add(relation.oid(), column);
    }
  }
  return out.Take();
}

std::vector<Dependency> DependenciesOf(const catalog::Domain& type) {
  DependencyList out;
  out.Add(type.base()).Add(type.collation()).Add(type.bindings());
  for (int i = 0; i < type.checks_size(); ++i)
    out.Of(PartKind::kCheck, i).Add(type.checks(i).bindings());
  return out.Take();
}

std::vector<Dependency> DependenciesOf(const catalog::Function& function) {
  const RoutineReferences references = ReferencesOf(function);
  DependencyList out;
  if (IsConstructor(function)) {
    out.AddAutomatic(function.result());
    return out.Take();
  }
  for (const Oid type : references.types) out.Add(type);
  for (const Oid other : references.functions) out.Add(other);
  for (const catalog::Bindings* const bound : references.bindings) out.Add(*bound);
  return out.Take();
}

std::vector<Dependency> DependenciesOf(const catalog::Object& object) {
  DependencyList out;
  for (const Oid needed : object.needs()) out.Add(needed);
  out.AddAutomatic(object.part_of());
  const catalog::ExtendedStatistics& statistics = object.statistics();
  out.Add(statistics.bindings());
  if (statistics.columns().empty()) out.AddAutomatic(statistics.table());
  for (const auto* const columns : {&statistics.columns(), &statistics.used()}) {
    for (const std::uint32_t column : *columns) out.AddAutomatic(statistics.table(), column);
  }
  const catalog::PublicationMember& member = object.publication_member();
  out.AddAutomatic(member.table());
  out.Add(member.bindings());
  for (const auto* const columns : {&member.columns(), &member.used()}) {
    for (const std::uint32_t column : *columns) out.Add(member.table(), column);
  }
  const catalog::RangeType& range = object.range();
  if (object.part_of() == 0)
    out.Add(range.subtype()).Add(range.collation()).Add(range.difference_function());
  out.Add(object.dictionary().template_oid());
  for (const catalog::SearchConfiguration::Mapping& mapping : object.configuration().mappings()) {
    for (const Oid dictionary : mapping.dictionaries()) out.Add(dictionary);
  }
  return out.Take();
}

std::vector<Dependency> DependenciesOfEntry(const Catalog& catalog, Oid entry) {
  if (const TablePtr table = catalog.Find(entry)) return DependenciesOf(table->stored);
  if (const DomainPtr domain = catalog.FindDomain(entry)) return DependenciesOf(*domain);
  if (const FunctionPtr function = catalog.FindFunction(entry)) return DependenciesOf(*function);
  if (const ObjectPtr object = catalog.FindObject(entry)) return DependenciesOf(*object);
  return {};
}

}  // namespace coterie::sql
