#pragma once

#include <map>
#include <memory>
#include <vector>

#include "runtime/memory_budget.h"
#include "sql/plpgsql/binding.h"

namespace coterie::sql::plpgsql {

class Interpreter;

/// A routine as it was compiled for some types of its parameters, or for one trigger.
struct CompiledRoutine {
  FunctionPtr function;
  CatalogPtr catalog;  ///< null: it holds in any
  std::shared_ptr<const Program> program;
  /// Stands for its source in the node's budget for cached statements.
  Prepared charged{};

  bool IsCurrent(const SessionState& session, const FunctionPtr& now) const {
    return function == now && (catalog == nullptr || catalog == session.catalog);
  }
};
using CompiledRoutinePtr = std::shared_ptr<CompiledRoutine>;

/// SessionState::plpgsql_cache.
struct SessionCache {
  static SessionCache& Of(SessionState& session);

  /// The one that holds now.
  const EnvironmentPtr& EnvironmentOf(const SessionState& session);

  /// The function's OID, and then the types of its arguments, or the OIDs of a trigger and a table.
  using Key = std::vector<Oid>;
  /// Null: none is kept, or it is out of date.
  CompiledRoutinePtr Find(const SessionState& session, const Key& key, const FunctionPtr& function);
  /// Keeps it if the node has memory for that.
  void Keep(SessionState& session, Key key, const CompiledRoutinePtr& routine);

  const Interpreter* innermost = nullptr;  ///< of the routines that are running

 private:
  std::vector<EnvironmentPtr> environments_;  // of one catalog; the last one used comes first
  // A routine is dropped once a generation has passed without it.
  std::map<Key, CompiledRoutinePtr> young_;
  std::map<Key, CompiledRoutinePtr> old_;
};

}  // namespace coterie::sql::plpgsql
