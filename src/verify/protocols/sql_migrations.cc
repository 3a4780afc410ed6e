#include "verify/protocols/sql_migrations.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/assert.h"

namespace coterie::verify {
namespace {

/// {0} is the table, and {1} its columns.
struct SqlMigrationTemplate {
  std::string_view method;
  std::string_view copy;
  std::string_view replace;
};

constexpr SqlMigrationTemplate kSqlMigrationTemplates[] = {
    {"table-copy",
     "ALTER TABLE {0} RENAME TO {0}_old; CREATE TABLE {0} ({1}); "
     "INSERT INTO {0} SELECT id, list FROM {0}_old",
     "DROP TABLE {0}_old"},
    {"column-copy", "ALTER TABLE {0} ADD list2 text; UPDATE {0} SET list2 = list",
     "ALTER TABLE {0} DROP list; ALTER TABLE {0} RENAME list2 TO list"},
    {"refill",
     "ALTER TABLE {0} ALTER list SET DEFAULT ''; CREATE TABLE {0}_old ({1}); "
     "INSERT INTO {0}_old SELECT id, list FROM {0}; TRUNCATE {0}",
     "INSERT INTO {0} SELECT id, list FROM {0}_old; DROP TABLE {0}_old"},
    {"rewrite", "ALTER TABLE {0} ALTER list TYPE text USING list || ''",
     "ALTER TABLE {0} ALTER list SET NOT NULL"},
    {"new-index", "DROP INDEX IF EXISTS {0}_index; CREATE UNIQUE INDEX {0}_index ON {0} (id, list)",
     "UPDATE {0} SET list = list"},
};

}  // namespace

std::vector<std::string> SqlMigrationMethods() {
  std::vector<std::string> methods;
  for (const SqlMigrationTemplate& one : kSqlMigrationTemplates) methods.emplace_back(one.method);
  return methods;
}

SqlMigration SqlMigrationOf(std::string_view method, std::string_view table) {
  const auto* const found =
      std::ranges::find(kSqlMigrationTemplates, method, &SqlMigrationTemplate::method);
  COT_ASSERT(found != std::end(kSqlMigrationTemplates));
  return {fmt::format(fmt::runtime(found->copy), table, kSqlListColumns),
          fmt::format(fmt::runtime(found->replace), table)};
}

}  // namespace coterie::verify
