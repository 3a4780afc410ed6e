#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "keyspace/placement.h"
#include "runtime/task.h"
#include "sql/error.h"

namespace coterie::sql {

class Database;

/// Commits a reservation of storage numbers, and returns them, the lowest last. Empty: the
/// placement has no tablespace with free numbers, and `may_create` is false. Errors: 54000; as
/// ErrorOf.
runtime::Task<SqlResult<std::vector<std::uint32_t>>> ReserveStorages(Database* database,
                                                                     keyspace::Placement placement,
                                                                     bool may_create);

/// Allocates the storages of tables with a placement, for one reactor (catalog/tablespaces.h).
class Tablespaces {
 public:
  /// The database outlives it.
  explicit Tablespaces(Database& database) : database_(database) {}

  /// Returns once no replica of the new storage's keys is outside the placement. Errors: 22023, the
  /// cluster cannot meet it; 55000, its shards are still moving; those of ReserveStorages.
  runtime::Task<SqlResult<std::uint32_t>> NewStorage(keyspace::Placement placement);

 private:
  /// Without a storage, it only validates the placement.
  runtime::Task<SqlStatus> Place(std::optional<std::uint32_t> storage,
                                 keyspace::Placement placement);

  Database& database_;
};

}  // namespace coterie::sql
