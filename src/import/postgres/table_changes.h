#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "import/postgres/connection.h"
#include "import/postgres/schema.h"

namespace coterie::cli::postgres {

/// A row of a pgoutput message.
struct ChangedRow {
  Tuple values;
  std::vector<std::size_t> unchanged{};  ///< columns whose large values were left out
};

/// Collects the changes of one table, and applies only what is left of each row: all deletes, and
/// then one COPY. That order lets rows pass unique values among them. A change whose row the target
/// lacks stops the import.
class TableChanges {
 public:
  /// `target` outlives it. The table has the columns of the changes, in their order.
  TableChanges(PgConnection& target, SourceTable table);

  const SourceTable& table() const { return table_; }
  std::size_t bytes() const { return bytes_; }

  void Insert(Tuple row);
  /// `before`: the old key or row; null: the key is that of `after`.
  PgStatus Update(const Tuple* before, ChangedRow after);
  PgStatus Delete(const Tuple& before);
  PgStatus Flush();

 private:
  struct Net {
    bool was_stored = false;
    std::optional<Tuple> row{};
  };

  /// As SQL: the key's values in parentheses.
  std::string KeyOf(const Tuple& row) const;
  PgResult<Tuple> CurrentRow(const Tuple& with_key);
  PgStatus DeleteKeyless();
  PgStatus DeleteStored();
  std::unexpected<ImportError> Conflict() const;

  PgConnection& target_;
  const SourceTable table_;
  std::vector<std::size_t> key_;  // positions of columns
  std::string key_list_;
  std::map<std::string, Net> by_key_;
  std::map<Tuple, std::int64_t> keyless_;  // how many such rows there are more
  std::size_t bytes_ = 0;
};

}  // namespace coterie::cli::postgres
