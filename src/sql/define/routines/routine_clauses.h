#pragma once

#include <string>

#include "sql/catalog/routines.h"
#include "sql/parse/tree.h"

// The clauses that the statements about routines share.

namespace coterie::sql {

class Definer;

/// Sets the parameters, the arguments and the columns of a routine whose kind and schema are set.
/// Errors: 42P13, 42704, 54023, and those of the defaults.
SqlStatus ReadParameters(Definer& definer, Nodes parameters, catalog::Function* routine);
/// Error: 42P13, no input parameter tells what the polymorphic type `result` stands for.
SqlStatus CheckDetermined(Oid result, const catalog::Function& routine, std::string_view what);

/// The options that CREATE and ALTER share. It skips AS and LANGUAGE. Errors: 42601, 42P13, 22023,
/// 42501, 0A000, and those of settings.
SqlStatus ReadRoutineOptions(Definer& definer, Nodes options, catalog::Function* routine);
/// Error: 42601.
SqlStatus SetParallel(std::string_view word, catalog::Function* routine);

/// Gives a new routine its oid, or that of the one which it replaces, and stores it. Errors: 42723,
/// 42809, 42P13.
SqlStatus StoreRoutine(Definer& definer, bool replace, catalog::Function* routine);

/// The value of an attribute of CREATE AGGREGATE or CREATE OPERATOR. Error: 42601, it has none, or
/// one of another form.
SqlResult<std::string> AttributeText(const PgQuery__DefElem& attribute);
SqlResult<Nodes> AttributeName(const PgQuery__DefElem& attribute);
SqlResult<Oid> AttributeType(Definer& definer, const PgQuery__DefElem& attribute);

}  // namespace coterie::sql
