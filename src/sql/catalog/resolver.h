#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/names.h"
#include "sql/catalog/routines.h"
#include "sql/parse/tree.h"

// The rules by which a name finds an object [PG15 §5.9.3].
//
// The Resolve functions are for names that a user wrote. They fail as CheckQualifier does, and
// return nothing if there is no such object. The other functions check nothing, and serve to print
// names and to take locks. A stored definition's names mean what its bindings say.

namespace coterie::sql {

/// A name with the schema and the database before it, as far as they were written.
using DottedName = std::vector<std::string>;

DottedName DottedNameOf(Nodes words);
DottedName DottedNameOf(const PgQuery__RangeVar& relation);
/// "": the name has no schema.
std::string_view WrittenSchema(const DottedName& name);
/// Whether the name has no schema or has pg_catalog.
bool MayNameBuiltIn(const DottedName& name);

/// What a value of search_path means. Schemas that are missing or lack USAGE are left out.
struct SchemaPath {
  std::vector<Oid> listed;    ///< pg_temp is among them if it exists or comes first
  std::vector<Oid> searched;  ///< pg_temp and pg_catalog come first unless they are listed
};
SchemaPath ReadSearchPath(std::string_view setting, std::string_view user, const Catalog& catalog,
                          const NameRules& rules);

/// Errors: 42601, too many words; 0A000, another database; 3F000, no such schema; 42501, no USAGE.
SqlStatus CheckQualifier(const CatalogNames& names, const DottedName& name);

/// The path leads into pg_temp only for relations and types. Otherwise any user could replace a
/// function or an operator within a SECURITY DEFINER function.
enum class TemporarySchemaUse : std::uint8_t { kSearched, kSkipped };
/// The name's own schema, or else the path.
std::vector<Oid> SchemasToSearch(const CatalogNames& names, const DottedName& name,
                                 TemporarySchemaUse temporary);
/// Of two candidates with the same signature, that with the lower position hides the other.
int PathPositionOf(const CatalogNames& names, Oid schema);
/// An object from before format version 12 hides the built-in ones that version 10 lacks, since
/// programs defined substitutes for those.
inline bool HidesNewerBuiltIns(const catalog::Security& of_object) {
  return !of_object.follows_path();
}

/// Any relation but an index; null: there is none.
TablePtr LookUpTable(const CatalogNames& names, const DottedName& name);
/// A missing schema counts as a missing relation.
SqlResult<TablePtr> ResolveTable(const CatalogNames& names, const DottedName& name);

/// Null: the name means no built-in type.
const Type* LookUpBuiltInType(const CatalogNames& names, const DottedName& name);
/// A built-in type or a user's, which a definition that is being stored records.
SqlResult<Oid> ResolveType(const CatalogNames& names, const DottedName& name);

/// A collation, a text search object or an operator class. `built_in`: the built-in object of that
/// kind that has the name; 0: there is none.
Oid LookUpObjectOid(const CatalogNames& names, ObjectKind kind, const DottedName& name,
                    Oid built_in);
/// A definition that is being stored records the result.
SqlResult<Oid> ResolveObject(const CatalogNames& names, ObjectKind kind, const DottedName& name,
                             Oid built_in);

/// The catalog's entries that a name can mean, in the order of the path. `kind` kFunction includes
/// procedures and aggregates. Casts have no schema, so all of them are in scope.
std::vector<FunctionPtr> FunctionsInScope(const CatalogNames& names, RoutineKind kind,
                                          const DottedName& name);
/// The same without those that an earlier one with the same input types hides.
SqlResult<std::vector<FunctionPtr>> ResolveFunctions(const CatalogNames& names, RoutineKind kind,
                                                     const DottedName& name);
/// The routine or operator with exactly these input types, built in or not; 0: there is none.
Oid LookUpSignature(const CatalogNames& names, RoutineKind kind, const DottedName& name,
                    const std::vector<Oid>& types);
std::vector<Oid> InputTypesOf(const catalog::Function& function);
/// Whether the routine's or operator's name and input types mean it without its schema.
bool IsFunctionVisible(const CatalogNames& names, const catalog::Function& function);

}  // namespace coterie::sql
