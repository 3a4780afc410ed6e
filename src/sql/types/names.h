#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sql/types/calls.h"

namespace coterie::sql {

/// A type with its modifier, as written: "numeric(10, 2)", "timestamp(3) with time zone[]".
struct TypeWritten {
  Oid type;
  std::int32_t modifier;
};
/// Nothing: it is none of those that every database has. Errors: 42601, 22023.
SqlResult<std::optional<TypeWritten>> ReadTypeName(std::string_view text);

/// A regclass, regtype, regproc ... by its text: a number, or a name. Errors: 42704, 42883, 42P01,
/// 42725.
SqlResult<Datum> RegFromText(Oid reg_type, std::string_view text, const TextStyle& style);
/// As FormatType, with pg_catalog if a user's type hides it. `names` may be null.
std::string FormatBuiltInType(Oid type, std::int32_t modifier, const ObjectNames* names);
std::string RegToText(Oid reg_type, std::int64_t object, const TextStyle& style);

/// Rows of the tables by name, in order; by number, or null.
std::span<const Function> FunctionsNamed(std::string_view name);
std::span<const Aggregate> AggregatesNamed(std::string_view name);
std::span<const Operator> OperatorsNamed(std::string_view name);
const Function* FindFunction(Oid oid);

/// 'S' for texts, 'N' for numbers, 'A' for arrays, 'E' for enums, 'C' for row types ... A domain
/// has that of its base type.
char CategoryOf(Oid type);
bool IsPreferred(Oid type);
/// 0: it is no array. A domain counts as RepresentationOf it, so the binder takes its BaseType
/// first.
Oid ElementOf(Oid type);

}  // namespace coterie::sql
