#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "import/postgres/connection.h"

// What the source database consists of.
namespace coterie::cli::postgres {

struct SourceTable {
  std::uint32_t oid = 0;
  std::string name;                  ///< with its schema, quoted as needed
  std::vector<std::string> columns;  ///< without generated ones; not quoted
  std::vector<std::string> types;    ///< of those
  std::vector<std::string> key;  ///< the columns that identify a row; none: it has no such index
  bool has_identity = false;     ///< the source can publish its updates and deletes
  bool unlogged = false;

  /// Quoted, with commas between them.
  std::string ColumnList() const;
};
/// Those that have rows of their own, without the tables of extensions.
PgResult<std::vector<SourceTable>> ListTables(PgConnection& source);

/// Keeps the tables as the source's open transaction sees them. The error is transient if one has
/// already changed.
PgStatus LockTables(PgConnection& source, const std::vector<SourceTable>& tables);

/// One object of pg_dump's output.
struct Definition {
  /// Stored, so the numbers never change.
  enum class Stage : std::uint8_t {
    kBeforeRows,
    kAfterRows,
    kWhenConsistent,  ///< a foreign key, which holds only once all tables are of one moment
  };
  std::string name;  ///< "TABLE public.film"
  std::string sql;
  Stage stage = Stage::kBeforeRows;
};

struct DumpOptions {
  std::string program;
  std::string url;
};
/// Runs pg_dump, and returns the definitions in an order in which they can be run.
PgResult<std::vector<Definition>> DumpSchema(const DumpOptions& options);

/// What keeps the import from starting, each as a line for people. It tries the definitions in a
/// transaction that it rolls back. `follows`: the source must be able to publish its changes.
/// `missing_roles` are created in that transaction, so that they fail no definition.
PgResult<std::vector<std::string>> FindObstacles(PgConnection& source, PgConnection& target,
                                                 const std::vector<Definition>& definitions,
                                                 const std::vector<std::string>& missing_roles,
                                                 bool follows);

/// What will hinder the way back, each as a line for people.
PgResult<std::vector<std::string>> FindWarnings(PgConnection& source);

/// What pg_dump's scripts expect of the session that runs them.
inline constexpr const char* kDefinitionSettings =
    "SET check_function_bodies = false; SET search_path = ''; SET client_min_messages = warning";

}  // namespace coterie::cli::postgres
