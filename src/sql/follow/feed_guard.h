#pragma once

#include <functional>
#include <map>
#include <string>

#include "base/status.h"
#include "coterie/feed.pb.h"
#include "node/kind/ranges.h"
#include "node/route/directory.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::sql {

/// Keeps the change feed of a database with row-level security from the clients that policies can
/// limit, since a feed applies none. It goes by the stored catalog, so it does not matter how the
/// policies got there. For one reactor.
class FeedGuard {
 public:
  /// Call it with each page, after that was read. Returns the page without SQL's raw keys. All
  /// outlive the call. Errors: kPermissionDenied, a table has row-level security now, or had it at
  /// the time of the page; kBeingRestored; those of node::Ranges::Run.
  runtime::Task<Result<feed::Page>> Check(runtime::World* world, const node::Directory* directory,
                                          std::string name, feed::Page page);

 private:
  /// What one version of a database's catalog says.
  struct Examined {
    ShardId identity;
    std::string version;  ///< "": the keyspace has no catalog
    bool has_row_security = false;
  };

  /// Brings `known` up to date. It scans the catalog only if that has changed.
  static runtime::Task<Status> Examine(node::RangeTransaction* reader, Examined* known);

  std::map<std::string, Examined, std::less<>> examined_;
};

}  // namespace coterie::sql
