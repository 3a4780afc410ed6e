#pragma once

#include <cstdint>
#include <vector>

#include "coterie/sql.pb.h"
#include "sql/types/datum.h"

// What each part of a catalog entry needs in order to exist. The catalog's reverse index, DROP,
// pg_depend and the restore of one table all use these lists, so a new reference in sql.proto is
// added here and nowhere else.

namespace coterie::sql {

class Catalog;

/// The unit that DROP ... CASCADE removes.
enum class PartKind : std::uint8_t {
  kWhole,
  kColumn,
  kDefault,
  kCheck,  ///< of a table or a domain
  kIndex,
  kForeignKey,
  kTrigger,
  kPolicy,
};

struct Dependency {
  PartKind kind = PartKind::kWhole;
  int at = 0;  ///< the part's position in its list, from 0
  /// A user's relation, index, function, Object or type, which may be an array type or a row type;
  /// or a member of an extension, with the element type in place of an array type.
  Oid object = 0;
  std::uint32_t column = 0;  ///< of that relation, from 1; 0: the object as a whole
  bool automatic = false;    ///< the part is dropped with the object even without CASCADE

  auto operator<=>(const Dependency&) const = default;
};

/// Sorted and without duplicates. They leave out built-in objects, the entry's schema, and the
/// entry that owns it, with which it is dropped in any case.
std::vector<Dependency> DependenciesOf(const catalog::Relation& relation);
std::vector<Dependency> DependenciesOf(const catalog::Domain& type);
std::vector<Dependency> DependenciesOf(const catalog::Function& function);
std::vector<Dependency> DependenciesOf(const catalog::Object& object);
/// Of whichever kind the entry is; none if there is no such entry.
std::vector<Dependency> DependenciesOfEntry(const Catalog& catalog, Oid entry);

}  // namespace coterie::sql
