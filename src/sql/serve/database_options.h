#pragma once

#include <optional>
#include <string>

#include "coterie/sql.pb.h"
#include "sql/error.h"
#include "sql/parse/tree.h"

namespace coterie::sql {

/// The options of CREATE DATABASE and ALTER DATABASE. An empty one is not given.
struct DatabaseOptions {
  std::string owner{};
  std::string source{};  ///< TEMPLATE
  std::optional<bool> is_template{};
  std::optional<bool> allows_connections{};
  std::string provider{};
  std::string icu_locale{};
  std::string collate{};
  std::string ctype{};
};

/// Errors: 42601, 0A000.
SqlResult<DatabaseOptions> ReadDatabaseOptions(Nodes options, bool creates);

/// The locale of a new database whose template has `inherited`. Errors: 22023, 42P17; 0A000, it is
/// one of the operating system.
SqlResult<catalog::Locale> LocaleOfOptions(const DatabaseOptions& options,
                                           catalog::Locale inherited);

}  // namespace coterie::sql
