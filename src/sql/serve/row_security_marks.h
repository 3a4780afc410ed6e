#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "node/access/access_control.h"
#include "node/control/control.h"
#include "node/route/directory.h"
#include "runtime/scope.h"
#include "sql/state/session_state.h"

// Marks the databases that have row-level security (node/access/row_security.h).

namespace coterie::sql {

/// Call it before a transaction that has changed the catalog commits, so that no row is ever under
/// a policy in an unmarked database. Error: 57P03.
runtime::Task<SqlStatus> MarkRowSecurityBeforeCommit(SessionState* session);

/// Marks the databases that got their policies in another way: from a restore, a template, or a
/// release that sets no mark. It reads only after users or keyspaces have changed.
class RowSecurityMarker {
 public:
  /// All of them outlive it.
  struct Surroundings {
    runtime::World* world = nullptr;
    const node::Directory* directory = nullptr;
    node::Control* control = nullptr;
    node::AccessControl* access = nullptr;
    std::function<runtime::Task<SqlResult<CatalogPtr>>(std::string)> catalog_of;
  };
  explicit RowSecurityMarker(Surroundings with);

 private:
  /// A keyspace's first shard, which identifies it, and the revision of the users.
  using Examined = std::pair<ShardId, std::uint64_t>;

  runtime::Task<void> Run();
  /// False: try again.
  runtime::Task<bool> Examine(std::string name);

  Surroundings with_;
  std::map<std::string, Examined> examined_;
  runtime::Scope scope_;  // last
};

}  // namespace coterie::sql
