#pragma once

#include "node/control/operator_control.h"
#include "node/route/directory.h"
#include "service/migration/migrations.h"

namespace coterie::node {

/// Removes the cluster's stored values of settings that no longer exist. The arguments outlive it.
Migration WithdrawnSettingsMigration(runtime::World& world, const Directory& directory,
                                     OperatorControl& operators);

}  // namespace coterie::node
