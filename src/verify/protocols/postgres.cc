#include "verify/protocols/postgres.h"

#include "verify/protocols/sql_foreign_keys.h"
#include "verify/protocols/sql_lists.h"
#include "verify/protocols/sql_pipeline.h"

namespace coterie::verify {
namespace {

bool IsSqlDatabase(const Subject& subject) {
  return subject.promise.partition == keyspace::Partition::kRange;
}

WorkloadType SqlWorkloadType(std::string_view name, std::string_view summary,
                             Workload (*create)(const Target&)) {
  return {.name = name,
          .summary = summary,
          .door = "postgres",
          .peer = "postgres",
          .applies = IsSqlDatabase,
          .create = create};
}

}  // namespace

std::vector<std::string> SqlTableBoundaries() {
  const std::string storages("\x01t\0\0\0", 5);
  return {storages + '\2', storages + '\3'};
}

std::vector<WorkloadType> PostgresWorkloads() {
  return {
      SqlWorkloadType("sql-serializable",
                      "SQL transactions append to lists and read them at serializable. It detects "
                      "lost, duplicated and stale elements, and G0 to G2.",
                      SqlSerializableWorkload),
      SqlWorkloadType("sql-repeatable-read",
                      "SQL transactions append to lists and read them at repeatable read. It "
                      "detects what snapshot isolation forbids, which does not include write skew.",
                      SqlRepeatableReadWorkload),
      SqlWorkloadType("sql-read-committed",
                      "SQL transactions append to lists and read them at read committed. It "
                      "detects lost, duplicated and stale elements, G0 and G1.",
                      SqlReadCommittedWorkload),
      SqlWorkloadType(
          "sql-snapshot",
          "Statements read two tables while transactions write both. It detects a statement that "
          "sees part of a commit, and a reader that fails because of a writer.",
          SqlSnapshotWorkload),
      SqlWorkloadType("sql-foreign-keys",
                      "Clients insert and delete referenced rows, and change their primary keys. "
                      "It detects orphans, lost rows, and statements that skip a row.",
                      SqlForeignKeyWorkload),
      SqlWorkloadType("sql-migration",
                      "Migrations replace tables, columns and indexes beside writers. It detects "
                      "lost writes, stale reads and false errors.",
                      SqlMigrationWorkload),
      {.name = "pipeline",
       .summary = "SQL transactions consume records, write rows and publish records. It detects "
                  "lost, duplicated, reordered and aborted records, and those that precede their "
                  "rows. It runs only if it is named.",
       .door = "postgres",
       .applies = IsSqlDatabase,
       .create = SqlPipelineWorkload,
       .uses_topics = true},
  };
}

}  // namespace coterie::verify
