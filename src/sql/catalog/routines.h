#pragma once

#include <string>
#include <vector>

#include "sql/catalog/names.h"

// What follows from a catalog::Function. Such an entry is a function, a procedure or an aggregate,
// or an operator or a cast, which have a signature and a function too.

namespace coterie::sql {

inline constexpr std::size_t kRoutineParametersMax = 100;
/// The name of every cast.
inline constexpr std::string_view kCastName = "cast";

enum class RoutineKind : char {
  kFunction = 'f',
  kProcedure = 'p',
  kAggregate = 'a',
  kOperator = 'o',
  kCast = 'c',
};
inline RoutineKind KindOf(const catalog::Function& function) {
  return function.kind().empty() ? RoutineKind::kFunction
                                 : static_cast<RoutineKind>(function.kind()[0]);
}
/// Whether pg_proc lists it.
inline bool IsRoutine(const catalog::Function& function) {
  return KindOf(function) != RoutineKind::kOperator && KindOf(function) != RoutineKind::kCast;
}
inline bool IsPlpgsql(const catalog::Function& function) {
  return function.language() == "plpgsql";
}
/// It was created with its result type, a range or a multirange, and is dropped with that.
inline bool IsConstructor(const catalog::Function& function) {
  return function.language() == "internal";
}
/// The oid of pg_proc, pg_operator or pg_cast.
Oid SystemTableOf(const catalog::Function& function);

/// All parameters in the order of their declaration, each with its mode: "i", "o", "b" (INOUT),
/// "v"ariadic or "t"able. The inputs among them are function.arguments(), which have the defaults.
std::vector<catalog::Argument> ParametersOf(const catalog::Function& function);
inline bool IsInput(const catalog::Argument& parameter) {
  return parameter.mode() != "o" && parameter.mode() != "t";
}
inline bool IsOutput(const catalog::Argument& parameter) {
  return parameter.mode() == "o" || parameter.mode() == "b" || parameter.mode() == "t";
}
bool IsVariadic(const catalog::Function& function);
/// The type of each argument that a VARIADIC parameter of this type gathers. 0: it is no array.
Oid GatheredType(Oid declared);

/// What it cannot exist without. Built-in objects are included.
struct RoutineReferences {
  std::vector<Oid> types{};
  std::vector<Oid> functions{};                      ///< of an aggregate, an operator or a cast
  std::vector<const catalog::Bindings*> bindings{};  ///< of defaults and of a SQL-standard body
};
RoutineReferences ReferencesOf(const catalog::Function& function);

/// As errors about dependencies name it: "function f(integer)", "operator ===(text,text)".
std::string DescribeRoutine(const catalog::Function& function, const CatalogNames& names);

/// Whether calling it changes settings or the current user, so that it needs RunAsRoutine.
bool HasOwnEnvironment(const catalog::Function& function);

}  // namespace coterie::sql
