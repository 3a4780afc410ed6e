#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/parse/tree.h"
#include "sql/state/session_state.h"
#include "sql/types/function.h"

// Which of the users' and the built-in functions of one name a call means [PG15 §10.3].

namespace coterie::sql {

/// A call as it was written.
struct CallSignature {
  std::vector<std::string> name{};  ///< with its schema, if that was written
  std::vector<Oid> types{};
  std::vector<std::string_view> names{};  ///< of the last arguments, if they are named
  bool variadic = false;                  ///< VARIADIC precedes the last argument
  bool procedure = false;                 ///< of CALL, in which OUT parameters take arguments
  bool exact_count = false;               ///< neither defaults nor VARIADIC parameters apply
};

/// A function, and how a call's arguments go to its parameters.
struct Overload {
  FunctionPtr user{};                  ///< null: it is built in
  const Function* built_in = nullptr;  ///< null also for an aggregate or a session's function
  /// Those that take arguments. Only a built-in function's have their defaults here.
  std::vector<catalog::Argument> parameters{};
  /// For each argument: its parameter, and the type declared for it.
  std::vector<std::size_t> positions{};
  std::vector<Oid> types{};
  bool gathers = false;  ///< the last parameter is an array of the remaining arguments
};

/// The users' functions, operators or casts that a name can mean.
std::vector<FunctionPtr> VisibleFunctions(const std::vector<std::string>& name,
                                          const Catalog& catalog, const CatalogNames& names);
/// The schema in OPERATOR(schema.sign); "": none is written.
inline std::string_view SchemaOfOperator(Nodes name) {
  return name.size() > 1 ? WordOf(name[name.size() - 2]) : std::string_view();
}
/// Where a function that `name` can mean is in the search path. The lowest hides the others.
int PathPositionOf(Oid schema, const SessionState& session, const CatalogNames& names);

/// Nullopt: no function takes these arguments. Error: 42725.
SqlResult<std::optional<Overload>> ChooseOverload(const CallSignature& call,
                                                  const SessionState& session,
                                                  const CatalogNames& names);
/// A user's function with one argument for each input parameter.
Overload PositionalOverload(FunctionPtr function);

/// "s.f(integer, b => text)".
std::string DescribeCall(const CallSignature& call);
/// 42883.
SqlError NoSuchFunction(const CallSignature& call);

}  // namespace coterie::sql
