#pragma once

#include "verify/run/target.h"

// The transactions of check/list_append.h in SQL. A list is a row in one of two tables.
namespace coterie::verify {

Workload SqlSerializableWorkload(const Target& target);
Workload SqlRepeatableReadWorkload(const Target& target);
Workload SqlReadCommittedWorkload(const Target& target);
/// At read committed, with statements that read both tables.
Workload SqlSnapshotWorkload(const Target& target);
/// At read committed, with the schema changes of sql_migrations.h.
Workload SqlMigrationWorkload(const Target& target);

}  // namespace coterie::verify
