#pragma once

#include <string>

#include "service/files/service.h"
#include "service/migration/migrations.h"

// The steps of the migrations of file storage, as node::Migration::step.
namespace coterie::files {

/// Stores the result of BindOldAllows, and logs the buckets with a name that has no user.
Task<Result<node::MigrationStep>> MigrateBucketPolicies(Service* service, std::string from);
/// Stores the result of BindOldNotifications.
Task<Result<node::MigrationStep>> MigrateBucketNotifications(Service* service, std::string from);

}  // namespace coterie::files
