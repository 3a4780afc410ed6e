#include "server/migration_table.h"

#include <string>
#include <utility>

#include "keyspace/files.h"
#include "service/files/bucket_migrations.h"
#include "service/migration/withdrawn_settings.h"
#include "sql/upgrade/definitions.h"
#include "sql/upgrade/grants.h"

namespace coterie::server {
namespace {

bool IsFileMetadata(const placement::Keyspace& keyspace) {
  return keyspace.promise.name == keyspace::kFilesKeyspace;
}

}  // namespace

std::vector<node::Migration> MigrationTable(files::Service* files,
                                            const sql::MigrationHost& databases,
                                            node::OperatorControl& operators) {
  const auto on_files = [files](auto step) {
    return [files, step](const std::string& /*keyspace*/, std::string from) {
      return step(files, std::move(from));
    };
  };
  return {
      node::WithdrawnSettingsMigration(*databases.world, *databases.directory, operators),
      sql::DatabaseMigration("SQL grants", databases, sql::MigrateGrants),
      {.name = "bucket policies",
       .applies_to = IsFileMetadata,
       .step = on_files(files::MigrateBucketPolicies)},
      {.name = "bucket notifications",
       .applies_to = IsFileMetadata,
       .step = on_files(files::MigrateBucketNotifications)},
      sql::DatabaseMigration("SQL definitions", databases, sql::MigrateDefinitions),
  };
}

}  // namespace coterie::server
