#include "sql/upgrade/grants.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "base/knob.h"
#include "base/text.h"
#include "node/access/access_control.h"
#include "runtime/executor.h"
#include "sql/catalog/withdrawn_settings.h"
#include "sql/define/definer.h"
#include "sql/define/security/access_changes.h"
#include "sql/state/key_grants.h"
#include "sql/state/object_rights.h"
#include "sql/state/stored_settings.h"
#include "sql/upgrade/grants_schemas.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kGrantedRelationsPerStep("sql.migrated_grants", 64);
constexpr Duration kGrantMigrationTimeout = 10s;
constexpr Duration kEarlierRevokeDelay = 1s;

bool MayHaveEarlierNodes(const MigratedDatabase& database) {
  return !database.database().host.has_feature(Feature::kWithdrawnSettings);
}

void RemoveWithdrawnSettings(std::string_view database, access::Users& users) {
  catalog::DatabaseSecurity record = DatabaseSecurityIn(users, database);
  auto& settings = *record.mutable_settings();
  const auto is_withdrawn = [](const auto& one) { return IsWithdrawnSetting(one.name()); };
  if (std::ranges::none_of(settings, is_withdrawn)) return;
  settings.erase(std::remove_if(settings.begin(), settings.end(), is_withdrawn), settings.end());
  StoreDatabaseRecord(database, record, &users);
}

/// Also brings the node's users up to date, which a restore may have changed through another node.
Task<SqlStatus> MigrateStoredSettings(MigratedDatabase* database) {
  node::AccessControl* const control = database->database().host.access;
  if (control == nullptr) co_return SqlStatus();
  const auto edit = [name = database->name(),
                     removes = !MayHaveEarlierNodes(*database)](access::Users& users) {
    if (!removes) return access::Refusal::kNone;  // they obey the settings
    RemoveWithdrawnSettings(kAllDatabases, users);
    RemoveWithdrawnSettings(name, users);
    return access::Refusal::kNone;
  };
  const Result<access::Refusal> changed =
      co_await control->Change(edit, database->database().world().Now() + kGrantMigrationTimeout);
  if (!changed) co_return std::unexpected(ErrorOf(changed.error()));
  co_return SqlStatus();
}

/// A grant whose key is no relation's stays: a restore may still bring the relation.
std::vector<Oid> RelationsWithOldGrants(const MigratedDatabase& database, Oid first) {
  const node::AccessControl* const control = database.database().host.access;
  const std::set<std::string> keys =
      control == nullptr ? std::set<std::string>() : GrantKeysIn(control->users(), database.name());
  std::vector<Oid> out;
  for (const auto& [oid, relation] : database.catalog()->tables()) {
    if (oid < first) continue;
    const bool implies_usage = relation->kind() == 'S' && !relation->stored.security().exact();
    if (implies_usage || (!keys.empty() && keys.contains(GrantKey(*relation)))) out.push_back(oid);
    if (out.size() == kGrantedRelationsPerStep.value()) break;
  }
  return out;
}

Task<SqlStatus> ConvertRelationGrants(Definer* definer, const Catalog* seen,
                                      const std::vector<Oid>* relations) {
  for (const Oid oid : *relations) {
    if (definer->current().Find(oid) != seen->Find(oid))
      co_return Refuse("40001", "a relation has changed during the migration of its grants");
  }
  for (const Oid oid : *relations) COT_CO_TRY(ConvertOldGrants(*definer, oid));
  co_return SqlStatus();
}

Task<SqlStatus> MigrateRelationGrants(MigratedDatabase* database, std::vector<Oid> relations) {
  // The previous release's REVOKE writes the relation first, and then removes the grant on keys. A
  // conversion between the two would undo it, so the relations must stay unchanged for a while.
  if (MayHaveEarlierNodes(*database)) {
    co_await runtime::Sleep(database->database().world().executor(), kEarlierRevokeDelay);
    COT_CO_TRY(co_await MigrateStoredSettings(database));
  }
  const auto convert = [database, &relations](Definer* definer) {
    return ConvertRelationGrants(definer, database->catalog().get(), &relations);
  };
  co_return co_await database->Change(convert);
}

Task<SqlStatus> ConvertSchemaGrants(Definer* definer, Oid oid) {
  const catalog::Schema* const schema = definer->current().schemas().Get(oid);
  if (schema == nullptr || !IsOpenWithoutGrant(*schema)) co_return SqlStatus();
  std::optional<ClosedSchema> closed = CloseSchema(definer->session(), definer->current(), *schema);
  if (!closed) co_return SqlStatus();
  for (auto& [routine, security] : closed->routines)
    COT_CO_TRY(StoreSecurity(*definer, routine, std::move(security)));
  // Statements with older snapshots must obey the new ACLs too.
  NoteAccessChange(definer->session());
  co_return definer->Store(std::move(closed->schema));
}

/// 0: no schema can be closed.
Oid FirstClosableSchema(MigratedDatabase& database) {
  const Catalog& catalog = *database.catalog();
  for (const auto& [oid, schema] : catalog.schemas()) {
    if (IsOpenWithoutGrant(schema) && CloseSchema(database.session().state(), catalog, schema))
      return oid;
  }
  return 0;
}

}  // namespace

Task<SqlResult<node::MigrationStep>> MigrateGrants(MigratedDatabase* database, std::string from) {
  COT_CO_TRY(co_await MigrateStoredSettings(database));
  const auto first = static_cast<Oid>(text::ParseUnsigned(from).value_or(0));
  const std::vector<Oid> relations = RelationsWithOldGrants(*database, first);
  if (!relations.empty()) {
    COT_CO_TRY(co_await MigrateRelationGrants(database, relations));
    co_return node::MigrationStep{.converted = relations.size(),
                                  .next = std::to_string(relations.back() + 1)};
  }
  // Schemas come last, because the ACLs of their relations decide who needs USAGE.
  const Oid schema = FirstClosableSchema(*database);
  if (schema == 0) co_return node::MigrationStep();
  const auto close = [schema](Definer* definer) { return ConvertSchemaGrants(definer, schema); };
  COT_CO_TRY(co_await database->Change(close));
  co_return node::MigrationStep{.converted = 1, .next = std::to_string(first)};
}

}  // namespace coterie::sql
