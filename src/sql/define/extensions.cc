// CREATE, ALTER and DROP EXTENSION, for those that are built in.
#include "sql/run/extensions.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "sql/catalog/extension_members.h"
#include "sql/catalog/routines.h"
#include "sql/define/definer.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/define/statements.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

/// The members that are catalog entries of their own. They have no OIDs or schemas yet.
std::vector<catalog::Function> MembersToStore(std::string_view extension) {
  if (extension != "pgcrypto" && extension != "uuid-ossp") return {};
  std::vector<catalog::Function> out(1);
  out[0].set_name(extension == "pgcrypto" ? "gen_random_uuid" : "uuid_generate_v4");
  out[0].set_result(type_oid::kUuid);
  out[0].set_volatility("v");
  if (extension == "pgcrypto") return out;
  for (const SessionFunction& built_in : UuidOsspFunctions()) {
    catalog::Function& function = out.emplace_back();
    function.set_name(std::string(built_in.name));
    function.set_result(built_in.result);
    function.set_strict(built_in.strict);
    function.set_volatility(built_in.ask != nullptr ? "v" : "i");
    for (const Oid type : built_in.arguments) function.add_arguments()->set_type(type);
  }
  return out;
}

std::vector<FunctionPtr> StoredMembersOf(const Catalog& catalog,
                                         const catalog::Extension& extension) {
  std::vector<FunctionPtr> out;
  for (const catalog::Function& member : MembersToStore(extension.name())) {
    for (FunctionPtr& one : catalog.FunctionsNamed(member.name())) {
      if (one->extension() == extension.oid()) out.push_back(std::move(one));
    }
  }
  return out;
}

SqlStatus RefuseTakenMemberSignature(const Catalog& catalog, const catalog::Function& member) {
  if (KindOf(member) == RoutineKind::kCast || YieldsToUsers(member) ||
      FindSameSignature(catalog, member) == nullptr) {
    return {};
  }
  if (!IsRoutine(member))
    return Refuse("42723", fmt::format("operator {} already exists", member.name()));
  return Refuse("42723", fmt::format("function \"{}\" already exists with same argument types",
                                     member.name()));
}

/// In the schema that the extension is about to get.
SqlStatus RefuseTakenMemberNames(const Definer& definer, const catalog::Extension& extension) {
  const Catalog& catalog = definer.current();
  const Oid schema = extension.schema();
  const MemberEntries members = MemberEntriesOf(extension);
  for (const ObjectPtr& object : members.objects) {
    const ObjectKind kind = KindOf(*object);
    if (kind == ObjectKind::kType) COT_TRY(definer.RefuseTakenType(schema, object->name()));
    // The operator classes of btree_gin and btree_gist are for different methods.
    if (kind == ObjectKind::kOperatorClass || !catalog.FindObject(kind, schema, object->name()))
      continue;
    return Refuse("42710",
                  fmt::format("{} \"{}\" already exists", WordOfObjectKind(kind), object->name()));
  }
  for (const TablePtr& view : members.views) {
    if (catalog.IsTaken(schema, view->name()))
      return Refuse("42P07", fmt::format("relation \"{}\" already exists", view->name()));
  }
  for (const FunctionPtr& one : members.functions)
    COT_TRY(RefuseTakenMemberSignature(catalog, *one));
  return {};
}

SqlResult<Oid> SchemaForExtension(const Definer& definer, std::string_view name) {
  if (name != "pg_catalog" || !CurrentActor(definer.session())->owns_all())
    return definer.session().CreationSchema(name);
  return kPgCatalog;
}

struct ExtensionOptions {
  std::string_view schema;
  std::optional<std::string_view> version;
};

// No extension requires another, so CASCADE has no effect.
ExtensionOptions ReadExtensionOptions(Nodes options) {
  ExtensionOptions out;
  for (const Node* node : options) {
    const std::string_view option = node->def_elem->defname;
    if (option == "schema") out.schema = WordOf(node->def_elem->arg);
    if (option == "new_version") out.version = WordOf(node->def_elem->arg);
  }
  return out;
}

/// The versions are in ascending order; -1: there is no such version.
std::ptrdiff_t RankOfVersion(const ExtensionDefinition& definition, std::string_view version) {
  const std::vector<std::string_view>& older = definition.older_versions;
  const auto found = std::ranges::find(older, version);
  return found != older.end() || version == definition.version ? found - older.begin() : -1;
}

SqlResult<const ExtensionDefinition*> FindInstallable(const Definer& definer,
                                                      std::string_view name) {
  const ExtensionDefinition* const definition = FindAvailableExtension(name);
  if (definition == nullptr) {
    return std::unexpected(
        SqlError{.state = "0A000",
                 .message = fmt::format("extension \"{}\" is not available", name),
                 .hint = "pg_available_extensions lists the available extensions."});
  }
  if (definition->trusted || CurrentActor(definer.session())->owns_all()) return definition;
  return Refuse("42501", fmt::format("permission denied to create extension \"{}\"", name));
}

SqlStatus RunCreateExtension(Definer& definer, const Node& statement) {
  const PgQuery__CreateExtensionStmt& s = *statement.create_extension_stmt;
  definer.SetTag("CREATE EXTENSION");
  Catalog& catalog = definer.current();
  const std::string_view name = s.extname;
  if (catalog.FindExtension(name) != nullptr) {
    const std::string message = fmt::format("extension \"{}\" already exists", name);
    if (!s.if_not_exists) return Refuse("42710", message);
    definer.session().Notice("NOTICE", {.state = "42710", .message = message + ", skipping"});
    return {};
  }
  COT_ASSIGN(const ExtensionDefinition* const definition, FindInstallable(definer, name));
  const ExtensionOptions options = ReadExtensionOptions(COT_NODES(&s, options));
  const std::string_view version = options.version.value_or(definition->version);
  if (RankOfVersion(*definition, version) < 0)
    return Refuse("22023", fmt::format("extension \"{}\" has no version \"{}\"", name, version));
  COT_ASSIGN(const Oid schema, SchemaForExtension(definer, options.schema));
  catalog::Extension extension;
  extension.set_oid(catalog.NewOid());
  extension.set_name(s.extname);
  extension.set_schema(schema);
  extension.set_version(std::string(version));
  extension.set_comment(std::string(definition->comment));
  COT_TRY(RefuseTakenMemberNames(definer, extension));
  for (catalog::Function& function : MembersToStore(name)) {
    function.set_oid(catalog.NewOid());
    function.set_schema(schema);
    function.set_extension(extension.oid());
    COT_TRY(RefuseTakenMemberSignature(catalog, function));
    COT_TRY(definer.Store(std::move(function)));
  }
  return definer.Store(std::move(extension));
}

SqlResult<catalog::Extension> BeginAlterExtension(Definer& definer, std::string_view name) {
  definer.SetTag("ALTER EXTENSION");
  COT_ASSIGN(catalog::Extension extension, definer.FindExtension(name));
  if (!IsOwner(definer.session(), extension.security())) return DenyOwnership("extension", name);
  return extension;
}

SqlStatus RunUpdateExtension(Definer& definer, const Node& statement) {
  const PgQuery__AlterExtensionStmt& s = *statement.alter_extension_stmt;
  COT_ASSIGN(catalog::Extension extension, BeginAlterExtension(definer, s.extname));
  const ExtensionOptions options = ReadExtensionOptions(COT_NODES(&s, options));
  const ExtensionDefinition* const definition = FindAvailableExtension(s.extname);
  const std::string version(options.version.value_or(
      definition != nullptr ? definition->version : std::string_view(extension.version())));
  if (version == extension.version()) {
    definer.session().Notice(
        "NOTICE", {.state = "00000",
                   .message = fmt::format("version \"{}\" of extension \"{}\" is already installed",
                                          version, s.extname)});
    return {};
  }
  if (definition == nullptr ||
      RankOfVersion(*definition, version) <= RankOfVersion(*definition, extension.version())) {
    return Refuse("22023", fmt::format("extension \"{}\" has no update path from version \"{}\" to "
                                       "version \"{}\"",
                                       s.extname, extension.version(), version));
  }
  extension.set_version(version);
  return definer.Store(std::move(extension));
}

SqlStatus RunMoveExtension(Definer& definer, const Node& statement) {
  const PgQuery__AlterObjectSchemaStmt& s = *statement.alter_object_schema_stmt;
  COT_ASSIGN(catalog::Extension extension, BeginAlterExtension(definer, WordOf(s.object)));
  COT_ASSIGN(const Oid schema, SchemaForExtension(definer, s.newschema));
  if (schema == extension.schema()) return {};
  if (extension.oid() == kPlpgsqlExtension)
    return Refuse("0A000", "extension \"plpgsql\" does not support SET SCHEMA");
  COT_TRY(CheckMayCreateIn(definer.session(), definer.current(), schema));
  extension.set_schema(schema);
  COT_TRY(RefuseTakenMemberNames(definer, extension));
  definer.guard().AllowAll();
  for (const FunctionPtr& member : StoredMembersOf(definer.current(), extension)) {
    catalog::Function moved = *member;
    moved.set_schema(schema);
    COT_TRY(RefuseTakenMemberSignature(definer.current(), moved));
    COT_TRY(definer.Store(std::move(moved)));
  }
  return definer.Store(std::move(extension));
}

SqlStatus RunChangeMembers(Definer& /*definer*/, const Node& /*statement*/) {
  return Refuse("0A000", "ALTER EXTENSION ... ADD and DROP are not supported");
}

SqlStatus RunDropExtensions(Definer& definer, const Node& statement) {
  const PgQuery__DropStmt& s = *statement.drop_stmt;
  definer.SetTag("DROP EXTENSION");
  for (const Node* node : COT_NODES(&s, objects)) {
    const bool is_repeated = definer.before()->FindExtension(WordOf(node)) != nullptr &&
                             definer.current().FindExtension(WordOf(node)) == nullptr;
    if (!is_repeated) COT_TRY(definer.DropExtension(WordOf(node), s.missing_ok != 0));
  }
  return {};
}

}  // namespace

std::span<const DefinitionStatement> ExtensionStatements() {
  constexpr PgQuery__ObjectType kExtension = PG_QUERY__OBJECT_TYPE__OBJECT_EXTENSION;
  static constexpr DefinitionStatement kStatements[] = {
      {.node = COT_NODE(CREATE_EXTENSION_STMT), .run = RunCreateExtension},
      {.node = COT_NODE(ALTER_EXTENSION_STMT), .run = RunUpdateExtension},
      {.node = COT_NODE(ALTER_EXTENSION_CONTENTS_STMT), .run = RunChangeMembers},
      {.node = COT_NODE(ALTER_OBJECT_SCHEMA_STMT), .object = kExtension, .run = RunMoveExtension},
      {.node = COT_NODE(DROP_STMT), .object = kExtension, .run = RunDropExtensions},
  };
  return kStatements;
}

SqlResult<catalog::Extension> Definer::FindExtension(std::string_view name) const {
  if (const catalog::Extension* const found = catalog_->FindExtension(name)) return *found;
  return Refuse("42704", fmt::format("extension \"{}\" does not exist", name));
}

SqlStatus Definer::StoreMember(Oid member, const catalog::Security& security,
                               const std::string& comment) {
  const catalog::Extension* const installed = InstalledExtensionOf(*catalog_, member);
  COT_ASSERT(installed != nullptr);
  catalog::Extension extension = *installed;
  auto& members = *extension.mutable_members();
  const auto found = std::ranges::find(members, member, &catalog::Extension::Member::oid);
  catalog::Extension::Member& changed = found != members.end() ? *found : *members.Add();
  changed.set_oid(member);
  *changed.mutable_security() = security;
  changed.set_comment(comment);
  // The guard has admitted the member, whose owner need not own the extension.
  const Oid oid = extension.oid();
  COT_TRY(Touch(oid));
  return work_.Put(EntryKey(oid), catalog_->Put(std::move(extension)));
}

SqlStatus Definer::DropExtension(std::string_view name, bool missing_ok) {
  const SqlResult<catalog::Extension> found = FindExtension(name);
  if (!found && missing_ok) {
    session_.Notice("NOTICE", {.state = "00000", .message = found.error().message + ", skipping"});
    return {};
  }
  COT_TRY(found);
  if (found->oid() == kPlpgsqlExtension) {
    if (!missing_ok) return Refuse("0A000", "DROP EXTENSION plpgsql is not supported");
    // Dumps of PostgreSQL 10 with --clean begin with this.
    session_.Notice("NOTICE",
                    {.state = "00000", .message = "extension \"plpgsql\" is built in, skipping"});
    return {};
  }
  for (const FunctionPtr& member : StoredMembersOf(*catalog_, *found))
    COT_TRY(Forget(member->oid()));
  return Forget(found->oid());
}

}  // namespace coterie::sql
