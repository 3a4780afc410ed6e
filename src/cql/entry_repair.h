#pragma once

#include "runtime/task.h"

namespace coterie::cql {

class Engine;

/// A restore by a release before version 12 could leave out entries of indexes and views, and
/// nothing records such a restore. So this writes all entries of each keyspace that lacks
/// Keyspace::entries_checked again, and then sets that. Queries use the indexes meanwhile.
///
/// It is no node::Migration, because these keyspaces have no leader, and because it needs every
/// replica, which an upgrade must not wait for. Run it on one reactor of each node; only the first
/// node that serves CQL does the work. It never ends, and `engine` outlives it.
runtime::Task<void> RepairEntries(Engine* engine);

}  // namespace coterie::cql
