#pragma once

#include <optional>
#include <span>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/plan/expression.h"

// A key of a system table is a column whose value tells which relations a row can be about. A scan
// with a condition on a key computes only their rows.

namespace coterie::sql {

struct SystemKey {
  enum class Kind : std::uint8_t {
    kOid,         ///< of the relation, or of one of its parts
    kName,        ///< of the relation, of one of its indexes, or of its array type
    kReferenced,  ///< the OID of a table that its foreign keys reference
  };
  Kind kind = Kind::kOid;
  int column = 0;  ///< from 0
};

/// Whether it has rows for each relation, and keys to find them by.
bool HasSystemKeys(const Table& system_table);

/// `column = value` or `column = ANY (value)`, where the value is known before the scan.
struct SystemKeyCondition {
  SystemKey key;
  ExprPtr value;
  bool any = false;
};
/// `first`: the slot of the table's first column. Nullopt: no condition is on a key.
std::optional<SystemKeyCondition> FindSystemKeyCondition(const Table& system_table, int first,
                                                         std::span<const ExprPtr> conjuncts);

/// In the order of their OIDs, at least the relations that have a row with one of the key's values.
std::vector<TablePtr> RelationsWithKey(const Catalog& catalog, SystemKey::Kind kind,
                                       std::span<const Datum> values);

}  // namespace coterie::sql
