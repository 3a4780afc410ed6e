#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/routines.h"
#include "sql/parse/tree.h"

// Finds the routine, operator or cast that a statement about the catalog names.

namespace coterie::sql {

class Definer;

/// `type`: FUNCTION, PROCEDURE, ROUTINE, AGGREGATE or OPERATOR. Errors: 42883, 42725, 42809; 0A000,
/// it is built in; those of its types and its schema.
SqlResult<FunctionPtr> FindRoutine(Definer& definer, const PgQuery__ObjectWithArgs& named,
                                   PgQuery__ObjectType type);
/// The same for the object of a statement, which may also be a CAST. Error: also 42704.
SqlResult<FunctionPtr> FindRoutine(Definer& definer, const Node& object, PgQuery__ObjectType type);

/// The entry that has the schema, name and argument types of `function`, and for a cast its result.
/// Null: there is none.
FunctionPtr FindSameSignature(const Catalog& catalog, const catalog::Function& function);

/// A function that an aggregate, an operator or a cast calls.
struct SupportFunction {
  Oid oid = 0;
  std::vector<Oid> types{};  ///< as it declares them
  Oid result = 0;            ///< for the given types, which may leave it polymorphic
  bool strict = false;
  bool set = false;
};
/// `exact`: it must declare these very types. Otherwise it must take them without a conversion.
/// Errors: 42883, 42804, 42809; 0A000, it is built in and depends on the session.
SqlResult<SupportFunction> FindSupportFunction(Definer& definer, Nodes name,
                                               const std::vector<Oid>& types, bool exact);

/// Whether a value of one type is a value of the other as it is.
bool NeedsNoConversion(Oid from, Oid to, const CatalogNames& names);

/// The schema in which a new routine or operator of this name lies. pg_temp makes it temporary.
SqlResult<Oid> SchemaForRoutine(Definer& definer, Nodes name);
/// "FUNCTION", "AGGREGATE" and so on, as in a command's tag.
std::string_view KeywordOfRoutine(PgQuery__ObjectType type);

}  // namespace coterie::sql
