#include "sql/state/locks/catalog_change.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "sql/catalog/building.h"
#include "sql/catalog/dependencies.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/inheritance.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {

namespace {

const google::protobuf::MessageLite* RecordOfEntry(const Catalog& catalog, Oid oid) {
  if (const TablePtr* const table = catalog.tables().Get(oid)) return &(*table)->stored;
  if (const EnumPtr type = catalog.FindEnum(oid)) return type.get();
  if (const DomainPtr type = catalog.FindDomain(oid)) return type.get();
  if (const FunctionPtr function = catalog.FindFunction(oid)) return function.get();
  if (const ObjectPtr object = catalog.FindObject(oid)) return object.get();
  if (const catalog::Extension* const extension = catalog.extensions().Get(oid)) return extension;
  return catalog.schemas().Get(oid);
}

void ClearRelationPrivileges(catalog::Relation& relation) {
  relation.clear_security();
  for (catalog::Column& column : *relation.mutable_columns()) column.clear_acl();
}

/// Clears what no running statement depends on.
void ClearRelationAnnotations(catalog::Relation& relation) {
  relation.clear_comment();
  if (relation.kind() != "v") relation.clear_options();
  for (catalog::Column& column : *relation.mutable_columns()) {
    column.clear_comment();
    column.clear_statistics();
    column.clear_options();
  }
  for (catalog::Index& index : *relation.mutable_indexes()) {
    index.set_predicate(PredicateOf(index));
    index.clear_name();
    index.clear_comment();
    index.clear_constraint_comment();
    index.clear_options();
    index.clear_clustered();
    index.clear_invalid();
    index.clear_parent();
  }
  for (catalog::Check& check : *relation.mutable_checks()) {
    check.clear_comment();
    check.clear_not_valid();
  }
  for (catalog::ForeignKey& key : *relation.mutable_foreign_keys()) {
    key.clear_comment();
    key.clear_not_valid();
  }
  for (catalog::Trigger& trigger : *relation.mutable_triggers()) {
    trigger.clear_comment();
    trigger.clear_constraint_comment();
  }
  for (catalog::Policy& policy : *relation.mutable_policies()) policy.clear_comment();
}

/// Clears what only writers depend on, apart from indexes.
void ClearRelationWriteRules(catalog::Relation& relation) {
  relation.clear_triggers();
  relation.clear_foreign_keys();
  relation.clear_inline_views();
  relation.clear_sequence();
  if (relation.kind() == "S") relation.clear_storage();
}

/// Clears what REFRESH MATERIALIZED VIEW CONCURRENTLY changes.
void ClearMaterializedStorages(catalog::Relation& relation) {
  if (!relation.materialized()) return;
  relation.clear_storage();
  for (catalog::Index& index : *relation.mutable_indexes()) {
    index.clear_storage();
    index.clear_records_values();
  }
}

/// The names and OIDs that an entry takes, and the entries that it needs, as locks.
class EntryClaims {
 public:
  EntryClaims(const Catalog& catalog, Oid oid) : catalog_(catalog), oid_(oid) {
    if (!HasCatalogEntry(catalog, oid)) return;
    AddOid(oid);
    if (const TablePtr table = catalog.Find(oid)) {
      AddRelation(table->stored);
    } else if (const EnumPtr type = catalog.FindEnum(oid)) {
      AddName(type->schema(), type->name());
      for (const catalog::EnumValue& value : type->values()) AddOid(value.oid());
    } else if (const DomainPtr domain = catalog.FindDomain(oid)) {
      AddName(domain->schema(), domain->name());
      for (const catalog::Check& check : domain->checks()) AddOid(check.oid());
    } else if (const FunctionPtr function = catalog.FindFunction(oid)) {
      std::string signature = function->name() + '(';
      for (const catalog::Argument& argument : function->arguments())
        signature += fmt::format("{},", argument.type());
      AddName(function->schema(), signature);
    } else if (const ObjectPtr object = catalog.FindObject(oid)) {
      AddName(object->schema(), object->name());
    } else if (const catalog::Extension* const extension = catalog.extensions().Get(oid)) {
      AddName(0, extension->name());
      Need(extension->schema());
    } else {
      AddName(0, catalog.SchemaName(oid));
    }
  }

  /// Adds the objects and columns that it did not depend on in `before`.
  void AddNewDependencies(const Catalog& before) {
    std::set<std::pair<Oid, std::uint32_t>> known;
    for (const Dependency& one : DependenciesOfEntry(before, oid_))
      known.emplace(one.object, one.column);
    for (const Dependency& one : DependenciesOfEntry(catalog_, oid_)) {
      if (known.emplace(one.object, one.column).second) Need(one.object);
    }
  }

  const std::set<LockRequest>& locks() const { return locks_; }

 private:
  void AddRelation(const catalog::Relation& relation) {
    AddName(relation.schema(), relation.name());
    AddOid(relation.row_type());
    Need(relation.sequence().owner_table());
    for (const catalog::Index& index : relation.indexes()) {
      AddName(relation.schema(), index.name());
      AddOid(index.oid());
      AddOid(index.constraint_oid());
    }
    for (const catalog::Check& check : relation.checks()) AddOid(check.oid());
    for (const catalog::ForeignKey& key : relation.foreign_keys()) AddOid(key.oid());
    for (const catalog::Policy& policy : relation.policies()) AddOid(policy.oid());
    for (const catalog::Trigger& trigger : relation.triggers()) {
      AddOid(trigger.oid());
      AddOid(trigger.constraint_oid());
    }
  }

  void AddOid(Oid oid) {
    if (oid != 0) locks_.insert(ExclusiveLock(LockTag::Kind::kOid, oid));
  }

  void AddName(Oid schema, std::string_view name) {
    locks_.insert(ExclusiveLock(LockTag::Kind::kName,
                                XXH3_64bits_withSeed(name.data(), name.size(), schema)));
    Need(schema);
  }

  void Need(Oid object) {
    for (std::vector<Oid> left(1, object); !left.empty();) {
      const Oid next = left.back();
      left.pop_back();
      NeedOne(next, &left);
    }
  }

  void NeedOne(Oid object, std::vector<Oid>* left) {
    if (object == 0) return;
    Oid entry = DefiningType(object);
    if (const catalog::Extension* const extension = InstalledExtensionOf(catalog_, entry))
      entry = extension->oid();
    if (!HasCatalogEntry(catalog_, entry)) entry = catalog_.EntryOfPart(entry);
    if (entry == 0 || entry == oid_ || !locks_.insert(Lock(catalog_, entry)).second) return;
    // Its values contain those of the types within this one.
    if (const DomainPtr domain = catalog_.FindDomain(entry)) left->push_back(domain->base());
    if (const TablePtr row = catalog_.FindRowType(DefiningType(object))) {
      for (const catalog::Column& column : row->stored.columns()) left->push_back(column.type());
    }
  }

  static LockRequest Lock(const Catalog& catalog, Oid entry) {
    if (catalog.tables().contains(entry)) return RelationLock(entry, TableLockMode::kAccessShare);
    return {.tag = {.kind = LockTag::Kind::kObject, .id = entry},
            .mode = TableLockMode::kAccessShare};
  }

  const Catalog& catalog_;
  const Oid oid_;
  std::set<LockRequest> locks_;
};

/// Locks the tables that those foreign keys of `table` reference which `other` lacks.
void LockTablesOfExtraKeys(const Catalog& catalog, const catalog::Relation& table,
                           const catalog::Relation& other, TableLockMode mode, LockList* locks) {
  for (const catalog::ForeignKey& key : table.foreign_keys()) {
    const TablePtr parent = catalog.Find(key.table());
    if (parent == nullptr ||
        std::ranges::count(other.foreign_keys(), key.oid(), &catalog::ForeignKey::oid) > 0) {
      continue;
    }
    // The key of the partitioned table stays when a partition is dropped with its copy.
    if (mode == TableLockMode::kAccessExclusive && key.parent() != 0) continue;
    locks->push_back(RelationLock(parent->oid(), mode));
    if (!parent->is_partitioned()) continue;
    for (const TablePtr& one : TableAndDescendants(catalog, parent))
      locks->push_back(RelationLock(one->oid(), mode));
  }
}

std::set<std::uint32_t> StoragesThatQueriesRead(const catalog::Relation& relation) {
  if (relation.kind() != "r") return {};
  std::set<std::uint32_t> storages = {relation.storage()};
  if (relation.group_storage() != 0) storages.insert(relation.group_storage());
  for (const catalog::Index& index : relation.indexes()) {
    if (!IsBuilding(index)) storages.insert(index.storage());
  }
  return storages;
}

void AddRelationChange(const Catalog& before, const Catalog& after, Oid oid,
                       CatalogChange* change) {
  using enum TableLockMode;
  const TablePtr old = before.Find(oid), now = after.Find(oid);
  const catalog::Relation& none = catalog::Relation::default_instance();
  const catalog::Relation& was = old != nullptr ? old->stored : none;
  const catalog::Relation& is = now != nullptr ? now->stored : none;
  LockList& locks = change->locks;
  if (old != nullptr) {
    const TableLockMode mode = now == nullptr ? kAccessExclusive : ModeOfRelationChange(was, is);
    if (mode != kAccessShare) locks.push_back(RelationLock(oid, mode));
  }
  for (const Oid parent : is.parents()) {
    if (std::ranges::count(was.parents(), parent) == 0)
      locks.push_back(RelationLock(parent, kShareUpdateExclusive));
  }
  for (const Oid parent : was.parents()) {
    if (was.has_partition_bound() && std::ranges::count(is.parents(), parent) == 0)
      locks.push_back(RelationLock(parent, kAccessExclusive));
  }
  LockTablesOfExtraKeys(after, is, was, kShareRowExclusive, &locks);
  LockTablesOfExtraKeys(before, was, is, kAccessExclusive, &locks);
  std::ranges::set_difference(StoragesThatQueriesRead(is), StoragesThatQueriesRead(was),
                              std::back_inserter(change->new_storages));
}

bool IsSessionsOwnEntry(const Catalog& catalog, Oid oid) {
  if (const TablePtr* const table = catalog.tables().Get(oid)) return (*table)->is_temporary();
  const FunctionPtr function = catalog.FindFunction(oid);
  return (function != nullptr ? function->schema() : oid) == kTemporary;
}

}  // namespace

bool HasCatalogEntry(const Catalog& catalog, Oid oid) {
  return RecordOfEntry(catalog, oid) != nullptr;
}

TableLockMode ModeOfRelationChange(catalog::Relation was, catalog::Relation is) {
  const auto same_after = [&](const auto& clear) {
    clear(was);
    clear(is);
    return was.SerializeAsString() == is.SerializeAsString();
  };
  std::set<Oid> read_indexes;
  for (const catalog::Index& index : was.indexes()) {
    if (!IsBuilding(index)) read_indexes.insert(index.oid());
  }
  const auto clear_unread_indexes = [&read_indexes](catalog::Relation& relation) {
    auto& all = *relation.mutable_indexes();
    const auto is_unread = [&](const auto& index) { return !read_indexes.contains(index.oid()); };
    all.erase(std::remove_if(all.begin(), all.end(), is_unread), all.end());
    relation.clear_type_revision();
  };
  if (same_after(ClearRelationPrivileges)) return TableLockMode::kAccessShare;
  if (same_after(ClearRelationAnnotations)) return TableLockMode::kShareUpdateExclusive;
  if (same_after(clear_unread_indexes)) return TableLockMode::kShare;
  if (same_after(ClearRelationWriteRules)) return TableLockMode::kShareRowExclusive;
  if (same_after(ClearMaterializedStorages)) return TableLockMode::kExclusive;
  return TableLockMode::kAccessExclusive;
}

CatalogChange CompareCatalogs(const Catalog& before, const Catalog& after) {
  CatalogChange change{.from_version = before.version(), .to_version = after.version()};
  for (const Oid oid : after.EntriesChangedSince(before)) {
    if (IsExtensionMember(oid) || IsSessionsOwnEntry(before, oid) || IsSessionsOwnEntry(after, oid))
      continue;
    const auto* const was = RecordOfEntry(before, oid);
    const auto* const is = RecordOfEntry(after, oid);
    if (was != nullptr && is != nullptr && was->SerializeAsString() == is->SerializeAsString())
      continue;
    change.entries.push_back(oid);
    if (was != nullptr) change.locks.push_back(ExclusiveLock(LockTag::Kind::kEntry, oid));
    EntryClaims claims(after, oid);
    claims.AddNewDependencies(before);
    std::ranges::set_difference(claims.locks(), EntryClaims(before, oid).locks(),
                                std::back_inserter(change.locks));
    if (before.tables().contains(oid) || after.tables().contains(oid)) {
      AddRelationChange(before, after, oid, &change);
    } else if (is == nullptr || before.domains().contains(oid) || before.enums().contains(oid)) {
      // A change of a type has to find all tables that store its values.
      change.locks.push_back({.tag = {.kind = LockTag::Kind::kObject, .id = oid},
                              .mode = TableLockMode::kAccessExclusive});
    }
  }
  std::ranges::sort(change.locks);
  change.locks.erase(std::ranges::unique(change.locks).begin(), change.locks.end());
  return change;
}

bool CatalogChange::ConflictsWith(const LockRequest& lock) const {
  return std::ranges::any_of(std::ranges::equal_range(locks, lock.tag, {}, &LockRequest::tag),
                             [&lock](const LockRequest& one) { return LocksConflict(one, lock); });
}

}  // namespace coterie::sql
