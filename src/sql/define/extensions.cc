// CREATE and DROP EXTENSION, for those that are built in.
#include "sql/run/extensions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "sql/define/definer.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Without oids and schemas.
std::vector<catalog::Function> MembersOf(const BuiltInExtension& extension) {
  std::vector<catalog::Function> out(1);
  out[0].set_name(std::string(extension.random_uuid));
  out[0].set_result(type_oid::kUuid);
  out[0].set_volatility("v");
  for (const SessionFunction& built_in : extension.functions) {
    catalog::Function& function = out.emplace_back();
    function.set_name(std::string(built_in.name));
    function.set_result(built_in.result);
    function.set_strict(built_in.strict);
    function.set_volatility(built_in.ask != nullptr ? "v" : "i");
    for (const Oid type : built_in.arguments) function.add_arguments()->set_type(type);
  }
  return out;
}

bool HasSignatureOf(const Catalog& catalog, const catalog::Function& function) {
  return std::ranges::any_of(catalog.FunctionsNamed(function.name()), [&](const FunctionPtr& one) {
    return one->schema() == function.schema() &&
           std::ranges::equal(one->arguments(), function.arguments(), {}, &catalog::Argument::type,
                              &catalog::Argument::type);
  });
}

}  // namespace

SqlResult<catalog::Extension> Definer::FindExtension(std::string_view name) const {
  for (const auto& [oid, extension] : catalog_->extensions()) {
    if (extension.name() == name) return extension;
  }
  return Refuse("42704", fmt::format("extension \"{}\" does not exist", name));
}

SqlStatus Definer::CreateExtension(const PgQuery__CreateExtensionStmt& s) {
  tag_ = "CREATE EXTENSION";
  const std::string_view name = s.extname;
  if (FindExtension(name)) {
    const std::string message = fmt::format("extension \"{}\" already exists", name);
    if (!s.if_not_exists) return Refuse("42710", message);
    session_.Notice("NOTICE", {.state = "42710", .message = message + ", skipping"});
    return {};
  }
  const auto all = BuiltInExtensions();
  const auto built_in = std::ranges::find(all, name, &BuiltInExtension::name);
  if (built_in == all.end()) {
    SqlError error{.state = "0A000",
                   .message = fmt::format("extension \"{}\" is not available", name)};
    error.hint = "The available extensions are \"uuid-ossp\", pgcrypto and plpgsql.";
    return std::unexpected(std::move(error));
  }
  COT_TRY(CheckUpgraded("CREATE EXTENSION"));
  std::string_view schema_name;
  for (const Node* node : COT_NODES(&s, options)) {
    const std::string_view option = node->def_elem->defname;
    const std::string_view value = WordOf(node->def_elem->arg);
    if (option == "schema") schema_name = value;
    if (option == "new_version" && value != built_in->version)
      return Refuse("22023", fmt::format("extension \"{}\" has no version \"{}\"", name, value));
  }
  COT_ASSIGN(const Oid schema, session_.CreationSchema(schema_name));
  catalog::Extension extension;
  extension.set_oid(catalog_->NewOid());
  extension.set_name(s.extname);
  extension.set_schema(schema);
  extension.set_version(std::string(built_in->version));
  extension.set_comment(std::string(built_in->comment));
  for (catalog::Function& function : MembersOf(*built_in)) {
    function.set_oid(catalog_->NewOid());
    function.set_schema(schema);
    function.set_extension(extension.oid());
    if (HasSignatureOf(*catalog_, function)) {
      return Refuse("42723", fmt::format("function \"{}\" already exists with same argument types",
                                         function.name()));
    }
    COT_TRY(Store(std::move(function)));
  }
  return Store(std::move(extension));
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
    // Old dumps with --clean begin with this, and it succeeded while there was no such extension.
    session_.Notice("NOTICE",
                    {.state = "00000", .message = "extension \"plpgsql\" is built in, skipping"});
    return {};
  }
  for (const auto& [oid, function] : catalog_->functions()) {
    if (function->extension() == found->oid()) COT_TRY(Forget(oid));
  }
  return Forget(found->oid());
}

}  // namespace coterie::sql
