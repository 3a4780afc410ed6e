#pragma once

#include <cstddef>
#include <vector>

#include "sql/bind/routine_binder.h"
#include "sql/catalog/session_function.h"

// Calls of the functions of schema `coterie`. No catalog has that schema, so a database may have
// one of its own with the name, whose objects take precedence.

namespace coterie::sql {

/// By the name alone; null: there is none.
const SessionFunction* ClusterFunctionNamed(const DottedName& name);
/// Null: the call means something else, such as a user's function.
const SessionFunction* ChooseClusterFunction(const CallSignature& call, const CatalogNames& names);
/// The parameter of each argument. Error: 42883.
SqlResult<std::vector<std::size_t>> PlaceClusterArguments(const CallSignature& call,
                                                          const SessionFunction& function);

/// The part of a Binder that binds them.
class ClusterCallBinder {
 public:
  explicit ClusterCallBinder(Binder& binder) : binder_(binder) {}

  /// Null: the call means something else, and `written` is unchanged. Error: 42883.
  SqlResult<ExprPtr> Bind(RoutineBinder::Written* written);
  /// `FROM coterie.f` for a set-returning function that needs no arguments. Null: the name means
  /// something else.
  SqlResult<FromItemPtr> BindAsTable(const PgQuery__RangeVar& name);

 private:
  bool IsStoringDefinition() const;
  SqlResult<ExprPtr> BindArgument(ExprPtr value, const SessionFunction& function,
                                  std::size_t parameter);

  Binder& binder_;
};

}  // namespace coterie::sql
