#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/types/extensions/extension.h"

// The catalog's entries for the members of an installed extension. They are derived from its
// definition whenever its own entry is read, so a later release can add members.

namespace coterie::sql {

struct MemberEntries {
  std::vector<FunctionPtr> functions;  ///< also operators, aggregates and casts
  std::vector<ObjectPtr> objects;
  std::vector<TablePtr> views;
};
MemberEntries MemberEntriesOf(const catalog::Extension& extension);
/// The OIDs of those entries.
std::vector<Oid> MemberOids(std::string_view extension);

/// The functions among the members of a schema's extensions.
std::vector<Oid> MemberFunctionsIn(const Catalog& catalog, Oid schema);

/// The element type for the array type of an extension; any other object itself.
Oid EntryOfMember(Oid object);
/// The installed extension that has this member; null: there is none.
const catalog::Extension* InstalledExtensionOf(const Catalog& catalog, Oid member);

/// The operator that compares a type's values for equality, as SQL that means it along any search
/// path, such as "OPERATOR(public.=)".
std::string EqualityOperatorOf(const Catalog& catalog, Oid type);

/// A database or a dump may have pgcrypto beside users' functions of the same names, such as
/// digest(). Those keep their meaning, and can be created and dropped.
bool YieldsToUsers(const catalog::Function& function);

}  // namespace coterie::sql
