#pragma once

#include <string>
#include <string_view>
#include <vector>

// Schema changes that keep the rows and columns of a table of lists. In PostgreSQL, each one's
// first statement keeps writers out until the transaction ends.
namespace coterie::verify {

inline constexpr std::string_view kSqlListColumns = "id text PRIMARY KEY, list text";

/// Two strings of statements. A write between them would be lost, or be missing from an index.
struct SqlMigration {
  std::string copy{};
  std::string replace{};
};

std::vector<std::string> SqlMigrationMethods();
/// Requires: `method` is one of SqlMigrationMethods.
SqlMigration SqlMigrationOf(std::string_view method, std::string_view table);

}  // namespace coterie::verify
