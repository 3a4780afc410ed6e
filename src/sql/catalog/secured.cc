#include "sql/catalog/secured.h"

#include "sql/catalog/extension_members.h"
#include "sql/catalog/routines.h"

namespace coterie::sql {

namespace {

constexpr Oid kTypeTable = 1247, kClassTable = 1259, kLanguageTable = 2612, kNamespaceTable = 2615,
              kExtensionTable = 3079, kPolicyTable = 3256;

template <class Object>
SecuredEntry SecuredEntryOf(const Object& object, Oid system_table, AclKind kind,
                            std::string_view word) {
  return {.oid = object.oid(),
          .system_table = system_table,
          .schema = object.schema(),
          .kind = kind,
          .word = word,
          .name = object.name(),
          .security = object.security()};
}

std::string_view WordOfRoutine(const catalog::Function& function) {
  switch (KindOf(function)) {
    case RoutineKind::kProcedure:
      return "procedure";
    case RoutineKind::kAggregate:
      return "aggregate";
    case RoutineKind::kOperator:
      return "operator";
    case RoutineKind::kCast:
      return "cast";
    default:
      return "function";
  }
}

using VisitReference = std::function<void(const RoleReference&)>;

/// `reference` describes the object.
void VisitAclRoles(const catalog::Acl& acl, RoleId owner, RoleReference reference,
                   const VisitReference& visit) {
  reference.type = RoleReference::Type::kAcl;
  const bool whole = reference.column == 0 && reference.system_table != kPgDefaultAcl;
  for (const catalog::AclItem& item : acl.items()) {
    reference.role = item.grantee();
    reference.is_simple_grant = whole && item.grantable() == 0;
    if (reference.role != owner) visit(reference);
    reference.role = item.grantor();
    reference.is_simple_grant = false;
    if (reference.role != owner) visit(reference);
  }
}

void VisitRelationParts(const Table& table, RoleReference reference, const VisitReference& visit) {
  for (const catalog::Column& column : table.stored.columns()) {
    ++reference.column;
    if (!column.dropped())
      VisitAclRoles(column.acl(), OwnerOf(table.stored.security()), reference, visit);
  }
  for (const catalog::Policy& policy : table.stored.policies()) {
    for (const RoleId role : policy.roles()) {
      visit({.role = role,
             .type = RoleReference::Type::kPolicy,
             .system_table = kPolicyTable,
             .object = policy.oid(),
             .word = "policy",
             .name = policy.name()});
    }
  }
}

void VisitSchemaParts(const catalog::Schema& schema, const VisitReference& visit) {
  for (const catalog::DefaultAcl& one : schema.default_acls()) {
    const bool global = schema.oid() == kPgCatalog;
    const RoleReference reference{
        .role = one.role(),
        .system_table = kPgDefaultAcl,
        .object = one.oid(),
        .word = global ? "default privileges" : "default privileges in schema",
        .name = global ? std::string_view("in the database") : std::string_view(schema.name())};
    visit(reference);
    VisitAclRoles(one.acl(), one.role(), reference, visit);
  }
  for (const catalog::LanguageAcl& one : schema.language_acls()) {
    VisitAclRoles(one.acl(), kBootstrapRole,
                  {.system_table = kLanguageTable, .word = "language", .name = one.language()},
                  visit);
  }
}

}  // namespace

AclKind AclKindOf(const Table& relation) {
  if (relation.kind() == 'c') return AclKind::kType;
  return relation.kind() == 'S' ? AclKind::kSequence : AclKind::kTable;
}

std::string_view WordOfRelation(const Table& relation) {
  switch (relation.kind()) {
    case 'v':
      return "view";
    case 'm':
      return "materialized view";
    case 'S':
      return "sequence";
    case 'c':
      return "type";
    default:
      return "table";
  }
}

catalog::Security SecurityOf(const catalog::Schema& schema) {
  if (schema.security().owner() != 0) return schema.security();
  catalog::Security out;
  out.set_owner(schema.oid() == kPublic ? kDatabaseOwnerRole : kBootstrapRole);
  *out.mutable_acl() = DefaultAclOf(AclKind::kSchema, out.owner());
  catalog::AclItem& usage = *out.mutable_acl()->add_items();
  usage.set_grantor(out.owner());
  usage.set_privileges(privilege::kUsage);
  return out;
}

std::optional<SecuredEntry> FindSecured(const Catalog& catalog, Oid entry) {
  if (const auto schema = catalog.schemas().find(entry); schema != catalog.schemas().end()) {
    return SecuredEntry{.oid = entry,
                        .system_table = kNamespaceTable,
                        .kind = AclKind::kSchema,
                        .word = "schema",
                        .name = schema->second.name(),
                        .security = SecurityOf(schema->second)};
  }
  if (const TablePtr table = catalog.Find(entry))
    return SecuredEntryOf(table->stored, kClassTable, AclKindOf(*table), WordOfRelation(*table));
  if (const FunctionPtr routine = catalog.FindFunction(entry)) {
    return SecuredEntryOf(*routine, SystemTableOf(*routine), AclKind::kRoutine,
                          WordOfRoutine(*routine));
  }
  if (const EnumPtr type = catalog.FindEnum(entry))
    return SecuredEntryOf(*type, kTypeTable, AclKind::kType, "type");
  if (const DomainPtr type = catalog.FindDomain(entry))
    return SecuredEntryOf(*type, kTypeTable, AclKind::kType, "type");
  if (const ObjectPtr object = catalog.FindObject(entry)) {
    const ObjectKind kind = KindOf(*object);
    return SecuredEntryOf(*object, SystemTableOf(kind), AclKind::kType, WordOfObjectKind(kind));
  }
  const auto extension = catalog.extensions().find(entry);
  if (extension == catalog.extensions().end()) return std::nullopt;
  return SecuredEntryOf(extension->second, kExtensionTable, AclKind::kType, "extension");
}

std::optional<SecuredEntry> FindSecuredType(const Catalog& catalog, Oid type) {
  if (IsExtensionMember(type)) return FindSecured(catalog, EntryOfMember(type));
  if (!IsOfCatalog(type)) return std::nullopt;
  const Oid defining = DefiningType(type);
  if (!IsRowType(defining)) return FindSecured(catalog, defining);
  const TablePtr relation = catalog.FindRowType(defining);
  if (relation == nullptr || relation->kind() != 'c') return std::nullopt;
  return FindSecured(catalog, relation->oid());
}

std::vector<Oid> AllEntries(const Catalog& catalog) {
  std::vector<Oid> out;
  const auto add = [&out](const auto& entries) {
    for (const auto& [oid, entry] : entries) out.push_back(oid);
  };
  add(catalog.tables());
  add(catalog.functions());
  add(catalog.enums());
  add(catalog.domains());
  add(catalog.objects());
  add(catalog.extensions());
  add(catalog.schemas());
  return out;
}

const catalog::Acl* FindLanguageAcl(const Catalog& catalog, std::string_view language) {
  for (const catalog::LanguageAcl& one :
       catalog.schemas().find(kPgCatalog)->second.language_acls()) {
    if (one.language() == language) return &one.acl();
  }
  return nullptr;
}

const catalog::DefaultAcl* FindDefaultAcl(const Catalog& catalog, Oid schema, RoleId role,
                                          AclKind kind) {
  const auto found = catalog.schemas().find(schema);
  if (found == catalog.schemas().end()) return nullptr;
  for (const catalog::DefaultAcl& one : found->second.default_acls()) {
    if (one.role() == role && one.kind()[0] == static_cast<char>(kind)) return &one;
  }
  return nullptr;
}

void ForEachRoleReference(const Catalog& catalog, const VisitReference& visit) {
  for (const Oid oid : AllEntries(catalog)) {
    const SecuredEntry entry = *FindSecured(catalog, oid);
    const RoleReference reference{.role = OwnerOf(entry.security),
                                  .system_table = entry.system_table,
                                  .object = oid,
                                  .word = entry.word,
                                  .name = entry.name};
    visit(reference);
    VisitAclRoles(entry.security.acl(), reference.role, reference, visit);
    if (entry.system_table == kClassTable) VisitRelationParts(*catalog.Find(oid), reference, visit);
  }
  for (const auto& [oid, schema] : catalog.schemas()) VisitSchemaParts(schema, visit);
}

}  // namespace coterie::sql
