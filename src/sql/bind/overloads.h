#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/resolver.h"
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

/// Nullopt: no function takes these arguments. Errors: 42725, and those of CheckQualifier.
SqlResult<std::optional<Overload>> ChooseOverload(const CallSignature& call,
                                                  const CatalogNames& names);
/// The operator of a user or an extension that the name means for these operands [PG15 §10.2].
/// Null: a built-in one, or none. `left` 0: it is a prefix. Error: 42725.
SqlResult<FunctionPtr> ChooseCatalogOperator(const DottedName& name, Oid left, Oid right,
                                             const CatalogNames& names);
/// The same among `candidates`, which are in the order of the path.
SqlResult<FunctionPtr> ChooseOperatorAmong(const std::vector<FunctionPtr>& candidates,
                                           const DottedName& name, Oid left, Oid right,
                                           const CatalogNames& names);
/// A user's function with one argument for each input parameter.
Overload PositionalOverload(FunctionPtr function);

/// "s.f(integer, b => text)".
std::string DescribeCall(const CallSignature& call);
/// 42883.
SqlError NoSuchFunction(const CallSignature& call);

}  // namespace coterie::sql
