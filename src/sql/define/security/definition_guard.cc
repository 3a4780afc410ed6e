#include "sql/define/security/definition_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/catalog/routines.h"
#include "sql/define/security/access_changes.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

/// Whatever the statement has copied from another relation or left out, `to` gets the column
/// privileges and policies of `from`; none if that is null.
void CopyRelationSecurity(const Table* from, catalog::Relation* to) {
  const catalog::Relation& stored =
      from != nullptr ? from->stored : catalog::Relation::default_instance();
  *to->mutable_policies() = stored.policies();
  to->set_row_security(stored.row_security());
  to->set_force_row_security(stored.force_row_security());
  for (int i = 0; i < to->columns_size(); ++i) {
    to->mutable_columns(i)->clear_acl();
    if (i < stored.columns_size() && stored.columns(i).has_acl())
      *to->mutable_columns(i)->mutable_acl() = stored.columns(i).acl();
  }
}

SqlStatus CheckMayReference(const SessionState& session, const Table& parent,
                            const catalog::ForeignKey& key) {
  const ActorPtr actor = CurrentActor(session);
  const auto allows = [&](std::uint32_t column) {
    const HeldPrivileges held = HeldOnColumn(*actor, parent, static_cast<int>(column) - 1);
    return (held.privileges & privilege::kReferences) != 0;
  };
  if (std::ranges::all_of(key.references(), allows)) return {};
  return CheckAnyPrivilege(session, parent, privilege::kReferences);
}

/// The types and tables that `relation` uses and `old`, which may be null, does not.
SqlStatus CheckNewReferences(const SessionState& session, const Catalog& now, const Table* old,
                             const catalog::Relation& relation) {
  const catalog::Relation& was =
      old != nullptr ? old->stored : catalog::Relation::default_instance();
  for (int i = 0; i < relation.columns_size(); ++i) {
    const catalog::Column& column = relation.columns(i);
    if (!column.dropped() && (i >= was.columns_size() || was.columns(i).type() != column.type()))
      COT_TRY(CheckTypeUsage(session, now, column.type()));
  }
  if (relation.of_type() != was.of_type())
    COT_TRY(CheckTypeUsage(session, now, relation.of_type()));
  // A partition gets its parent's keys, which were checked there.
  const auto has_key = [](const catalog::Relation& table, const catalog::ForeignKey& key) {
    return std::ranges::count(table.foreign_keys(), key.oid(), &catalog::ForeignKey::oid) > 0;
  };
  const TablePtr above = relation.has_partition_bound() && !relation.parents().empty()
                             ? now.Find(relation.parents(0))
                             : nullptr;
  for (const catalog::ForeignKey& key : relation.foreign_keys()) {
    const TablePtr parent = key.table() == relation.oid() ? nullptr : now.Find(key.table());
    const bool inherited =
        above != nullptr && std::ranges::count(above->stored.foreign_keys(), key.table(),
                                               &catalog::ForeignKey::table) > 0;
    if (parent != nullptr && !inherited && !has_key(was, key))
      COT_TRY(CheckMayReference(session, *parent, key));
  }
  return {};
}

/// A cast changes what other users' queries do, so one of its types must be the user's own.
SqlStatus CheckMayCreateCast(const SessionState& session, const Catalog& now,
                             const catalog::Function& cast) {
  for (const Oid type : {cast.arguments(0).type(), cast.result()}) {
    const TablePtr table = now.FindRowType(DefiningType(type));
    const std::optional<SecuredEntry> entry =
        table != nullptr ? FindSecured(now, table->oid()) : FindSecuredType(now, type);
    if (entry && IsOwner(session, entry->security)) return {};
  }
  return Refuse("42501", "must be owner of the source type or of the target type");
}

}  // namespace

SqlStatus DefinitionGuard::Authorize(const Node& statement) {
  grants_ = statement.node_case == COT_NODE(GRANT_STMT);
  if (statement.node_case == COT_NODE(CREATE_SCHEMA_STMT) &&
      statement.create_schema_stmt->authrole != nullptr) {
    COT_ASSIGN(new_owner_, RoleIdOf(session_, *statement.create_schema_stmt->authrole));
    COT_TRY(CheckMayBecomeOwner(session_, *new_owner_));
    AdmitGuest(session_, *new_owner_);
  }
  authorized_ = CurrentActor(session_)->owns_all();
  if (authorized_) return {};
  COT_ASSIGN(authorized_, AuthorizeByName(session_, statement));
  return {};
}

catalog::Security DefinitionGuard::NewSecurity(const Catalog& now, AclKind kind, Oid schema,
                                               RoleId owner) const {
  catalog::Security out;
  out.set_owner(owner);
  out.set_follows_path(true);
  if (kind == AclKind::kSequence || schema == kTemporary) out.set_exact(owner != 0);
  const catalog::DefaultAcl* const global = FindDefaultAcl(now, kPgCatalog, owner, kind);
  const catalog::DefaultAcl* const local = FindDefaultAcl(now, schema, owner, kind);
  if (global == nullptr && local == nullptr) return out;
  const catalog::Acl usual = DefaultAclOf(kind, owner);
  catalog::Acl acl = global != nullptr ? global->acl() : usual;
  if (local != nullptr) {
    for (const catalog::AclItem& item : local->acl().items()) MergeAclItem(item, &acl);
  }
  auto& items = *acl.mutable_items();
  // PostgreSQL sorts them by OID, which here does not follow the order of the roles' creation.
  const auto of_public = std::ranges::find(items, kPublicRoleId, &catalog::AclItem::grantee);
  if (of_public != items.end()) std::rotate(items.begin(), of_public, std::next(of_public));
  if (!IsSameAcl(acl, usual)) *out.mutable_acl() = std::move(acl);
  return out;
}

template <class Object>
SqlStatus DefinitionGuard::AdmitEntry(const Catalog& now, Oid schema, AclKind kind,
                                      Object* object) {
  const std::optional<SecuredEntry> old = FindSecured(now, object->oid());
  if (!old) {
    COT_TRY(schema == 0 ? SqlStatus() : CheckMayCreateIn(session_, now, schema));
    created_.insert(object->oid());
    object->clear_security();
    const RoleId owner = new_owner_.value_or(CurrentActor(session_)->id);
    if (owner == 0 && schema != kTemporary)
      return DenyPrivilege("database", session_.start.database);
    *object->mutable_security() = NewSecurity(now, kind, schema, owner);
    return {};
  }
  const bool fresh = created_.contains(object->oid());
  if (!authorized_ && !fresh && !BelongsToSession(old->schema, old->security) &&
      !IsOwner(session_, old->security))
    return DenyOwnership(old->word, old->name);
  if (old->schema != schema && schema != 0) COT_TRY(CheckMayCreateIn(session_, now, schema));
  // CREATE OR REPLACE builds a new entry, and CREATE may store its entry more than once.
  const bool keeps = kind != AclKind::kSchema && (!object->has_security() || (fresh && !grants_));
  if (keeps && old->security.owner() != 0) *object->mutable_security() = old->security;
  // Otherwise a rename would let any older object hide a built-in one.
  if (old->name != object->name() && object->has_security())
    object->mutable_security()->set_follows_path(true);
  return {};
}

SqlStatus DefinitionGuard::Admit(const Catalog& now, catalog::Relation* relation) {
  const TablePtr old = now.Find(relation->oid());
  const bool replaced = old != nullptr && !relation->has_security() && old->stored.has_security();
  if (old == nullptr || replaced || (created_.contains(relation->oid()) && !grants_))
    CopyRelationSecurity(old.get(), relation);
  const AclKind kind = relation->kind() == "S"   ? AclKind::kSequence
                       : relation->kind() == "c" ? AclKind::kType
                                                 : AclKind::kTable;
  COT_TRY(AdmitEntry(now, relation->schema(), kind, relation));
  const TablePtr table = now.Find(relation->sequence().owner_table());
  if (table != nullptr &&
      (old == nullptr || old->stored.sequence().owner_table() != table->oid())) {
    if (!created_.contains(table->oid())) COT_TRY(CheckOwner(session_, *table));
    if (old == nullptr) {
      *relation->mutable_security() =
          NewSecurity(now, kind, relation->schema(), OwnerOf(table->stored.security()));
    }
  }
  if (CurrentActor(session_)->owns_all()) return {};
  return CheckNewReferences(session_, now, old.get(), *relation);
}

SqlStatus DefinitionGuard::Admit(const Catalog& now, catalog::Schema* schema) {
  if (now.SchemaName(schema->oid()) != schema->name())
    COT_TRY(CheckDatabasePrivilege(session_, privilege::kCreate));
  return AdmitEntry(now, 0, AclKind::kSchema, schema);
}

SqlStatus DefinitionGuard::Admit(const Catalog& now, catalog::Enum* type) {
  return AdmitEntry(now, type->schema(), AclKind::kType, type);
}

SqlStatus DefinitionGuard::Admit(const Catalog& now, catalog::Domain* type) {
  if (now.FindDomain(type->oid()) == nullptr) COT_TRY(CheckTypeUsage(session_, now, type->base()));
  return AdmitEntry(now, type->schema(), AclKind::kType, type);
}

SqlStatus DefinitionGuard::Admit(const Catalog& now, catalog::Function* function) {
  const FunctionPtr old = now.FindFunction(function->oid());
  const RoutineKind kind = KindOf(*function);
  // An extension was allowed as a whole, and a cast is in no schema.
  const bool placed = function->extension() == 0 && kind != RoutineKind::kCast;
  COT_TRY(AdmitEntry(now, placed ? function->schema() : 0, AclKind::kRoutine, function));
  if (CurrentActor(session_)->owns_all() || function->extension() != 0) return {};
  const bool has_body = (kind == RoutineKind::kFunction || kind == RoutineKind::kProcedure) &&
                        !IsConstructor(*function);
  const std::string& language = function->language();
  if (has_body &&
      (old == nullptr || old->body() != function->body() || old->language() != language))
    COT_TRY(CheckLanguageUsage(session_, language.empty() ? "sql" : language));
  if (old != nullptr) return {};
  if (kind == RoutineKind::kCast) COT_TRY(CheckMayCreateCast(session_, now, *function));
  const RoutineReferences references = ReferencesOf(*function);
  for (const Oid type : references.types) COT_TRY(CheckTypeUsage(session_, now, type));
  for (const Oid oid : references.functions) {
    const FunctionPtr called = now.FindFunction(oid);
    if (called == nullptr) continue;
    COT_TRY(CheckOpenSchemaCall(session_, *called));
    COT_TRY(CheckMayExecute(session_, *called));
  }
  return {};
}

SqlStatus DefinitionGuard::Admit(const Catalog& now, catalog::Extension* extension) {
  if (!now.extensions().contains(extension->oid()))
    COT_TRY(CheckDatabasePrivilege(session_, privilege::kCreate));
  COT_TRY(AdmitEntry(now, 0, AclKind::kType, extension));
  if (extension->has_security()) extension->mutable_security()->clear_acl();
  return {};
}

SqlStatus DefinitionGuard::Admit(const Catalog& now, catalog::Object* object) {
  if (object->has_range() && now.FindObject(object->oid()) == nullptr)
    COT_TRY(CheckTypeUsage(session_, now, object->range().subtype()));
  // A publication is in no schema of a user. Its members have no owner, and its statements check
  // who may change them.
  if (object->has_publication_member()) return {};
  COT_TRY(
      AdmitEntry(now, object->has_publication() ? 0 : object->schema(), AclKind::kType, object));
  if (KindOf(*object) != ObjectKind::kType && object->has_security())
    object->mutable_security()->clear_acl();
  return {};
}

SqlStatus DefinitionGuard::AdmitDrop(const Catalog& now, Oid entry) const {
  const std::optional<SecuredEntry> old = authorized_ ? std::nullopt : FindSecured(now, entry);
  if (!old || BelongsToSession(old->schema, old->security) || IsOwner(session_, old->security))
    return {};
  const std::optional<SecuredEntry> schema = FindSecured(now, old->schema);
  if (schema && IsOwner(session_, schema->security)) return {};
  return DenyOwnership(old->word, old->name);
}

}  // namespace coterie::sql
