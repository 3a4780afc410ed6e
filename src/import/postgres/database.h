#pragma once

#include <string>
#include <vector>

#include "import/postgres/schema.h"

// What belongs to the source's database as a whole, or to its server, and so is not in the output
// of pg_dump: its owner, privileges, settings and locale, and the roles that it names.
namespace coterie::cli::postgres {

/// What gives the database `target` the owner, privileges and settings of the source's.
PgResult<std::vector<Definition>> DefineDatabase(PgConnection& source, const std::string& target);
/// Its name among those. Operators turn this setting on to stop the source's writers.
inline constexpr std::string_view kReadOnlySetting = "SETTING default_transaction_read_only";

/// The options of CREATE DATABASE for the source's order of text, as far as there are any.
PgResult<std::string> LocaleOptionsOf(PgConnection& source);
/// An obstacle if the target sorts text in another way, else "".
PgResult<std::string> FindLocaleObstacle(PgConnection& source, PgConnection& target);

struct RoleObstacles {
  std::vector<std::string> lines;    ///< for people
  std::vector<std::string> missing;  ///< the roles that the target lacks
};
/// The roles and memberships that must be created or changed before the copied owners, privileges
/// and policies mean what they do at the source.
PgResult<RoleObstacles> FindRoleObstacles(PgConnection& source, PgConnection& target);

}  // namespace coterie::cli::postgres
