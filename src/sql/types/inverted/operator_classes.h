#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "sql/types/extensions/extension.h"
#include "sql/types/type.h"

// Index access methods and their operator classes, with those of the built-in extensions.

namespace coterie::sql {

struct KeyScheme;

namespace method_oid {
inline constexpr Oid kBtree = 403, kHash = 405, kGist = 783, kGin = 2742, kBrin = 3580,
                     kSpgist = 4000;
/// Those of the extension `vector`, which have one implementation (vectors/README.md).
inline constexpr Oid kIvfflat = kVectorOids + 6, kHnsw = kVectorOids + 7;
}  // namespace method_oid

/// A row of pg_am, and what its indexes can be declared with.
struct AccessMethod {
  Oid oid;
  std::string_view name;
  Oid handler;
  bool is_multicolumn = false;
  bool can_include = false;
  bool can_exclude = false;  ///< it can back an exclusion constraint
  bool can_cluster = false;
};
inline bool IsVectorMethod(Oid method) {
  return method == method_oid::kIvfflat || method == method_oid::kHnsw;
}
std::span<const AccessMethod> AllAccessMethods();
/// Null: there is none.
const AccessMethod* FindAccessMethod(Oid oid);
const AccessMethod* FindAccessMethod(std::string_view name);

/// A row of pg_opclass. The catalog stores its OID.
struct OperatorClass {
  Oid oid;
  Oid method;
  std::string_view name;
  Oid type;  ///< may be polymorphic
  bool is_default;
  /// Null: a class of B-trees, or one whose values get no index entries.
  const KeyScheme* keys;
  Oid family;
  std::string_view family_name;
  Oid key_type = 0;
};
/// Sorted by OID.
std::span<const OperatorClass> AllOperatorClasses();
/// Null: there is none.
const OperatorClass* FindOperatorClass(Oid oid);
/// Whether the class can index values of the type. Requires: `type` is not a domain.
bool AcceptsType(const OperatorClass& operator_class, Oid type);
/// Null: there is none. It may belong to an extension that is not installed. Requires: `type` is
/// not a domain.
const OperatorClass* DefaultOperatorClass(Oid method, Oid type);

/// The classes of an extension, by the first OID of its block, for its ExtensionDefinition.
std::vector<ExtensionObject> OperatorClassesOfExtension(Oid first_oid);

}  // namespace coterie::sql
