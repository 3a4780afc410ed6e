#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/names.h"
#include "sql/catalog/objects.h"
#include "sql/types/search/configuration.h"

// Text search configurations, dictionaries and templates: those of pg_catalog and those of users.

namespace coterie::sql {

inline bool IsSearchRegType(Oid type) {
  return type == type_oid::kRegconfig || type == type_oid::kRegdictionary;
}
/// Requires: IsSearchRegType(reg_type).
inline ObjectKind SearchKindOf(Oid reg_type) {
  return reg_type == type_oid::kRegconfig ? ObjectKind::kConfiguration : ObjectKind::kDictionary;
}

/// Empty for other kinds of objects.
std::span<const BuiltInSearchObject> BuiltInSearchObjects(ObjectKind kind);
/// 0: there is none.
Oid FindBuiltInSearchObject(ObjectKind kind, std::string_view name);
/// Along the search path. Errors: 42704, 3F000.
SqlResult<Oid> FindSearchObject(const CatalogNames& names, ObjectKind kind,
                                const std::vector<std::string>& name);
/// Whether its name alone means it. Nullopt: there is no such object of that kind.
std::optional<bool> IsSearchObjectVisible(const CatalogNames& names, ObjectKind kind, Oid object);
/// As regconfig and regdictionary show it. Empty: there is none.
std::string ShownSearchObjectName(const CatalogNames& names, Oid reg_type, Oid object);

/// Errors: those of MakeSearchDictionary.
SqlResult<SearchDictionary> DictionaryOfEntry(const catalog::Object& entry);
/// The mappings of a built-in or a user's configuration, in the order of the token types.
catalog::SearchConfiguration MappingsOf(const Catalog& catalog, Oid configuration);

}  // namespace coterie::sql
