#pragma once

#include <cstdint>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/state/locks/lock_request.h"

namespace coterie::sql {

/// The difference between two catalogs, without temporary objects.
struct CatalogChange {
  std::uint64_t from_version = 0;
  std::uint64_t to_version = 0;
  std::vector<Oid> entries{};  ///< whose contents differ
  /// The weakest locks under which the change can be made, sorted. Those of several changes in a
  /// row conflict with nothing that the locks of the single changes would allow.
  LockList locks{};
  /// Those that queries read only after the change. An older snapshot would miss their rows.
  std::vector<std::uint32_t> new_storages{};

  bool ConflictsWith(const LockRequest& lock) const;
};

CatalogChange CompareCatalogs(const Catalog& before, const Catalog& after);

/// The weakest mode that keeps out all statements which the difference would make wrong. ACCESS
/// SHARE: only privileges differ.
TableLockMode ModeOfRelationChange(catalog::Relation was, catalog::Relation is);

/// Whether the catalog has an entry of any kind with this OID.
bool HasCatalogEntry(const Catalog& catalog, Oid oid);

}  // namespace coterie::sql
