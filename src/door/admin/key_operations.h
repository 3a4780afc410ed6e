#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "door/common/door.h"
#include "keyspace/promise.h"
#include "net/http.h"
#include "node/route/directory.h"
#include "runtime/task.h"
#include "service/commit/operations.h"

namespace coterie::door::admin {

/// One attempt at an optimistic transaction. The steps run on what this node has; the caller then
/// commits `written` on the condition that `read` still holds. nullopt: the key is absent.
struct OptimisticAttempt {
  using Values = std::map<std::string, std::optional<std::string>>;
  std::function<Result<std::optional<std::string>>(const std::string& key)> peek;
  Values read{}, written{};
  json::Array results{};     ///< one for each step
  std::string unexpected{};  ///< the key of an `expect` step that failed; else ""

  /// Runs a step that is not a scan. Errors: those of `peek` and SumOf.
  Status Do(const node::RangeOperation& operation);
  /// The response, once the attempt has been validated.
  net::HttpResponse Response() const;

 private:
  Result<std::optional<std::string>> Find(const std::string& key);
};

/// What ServeKeys uses. All outlive the request.
struct KeysHost {
  runtime::World* world;
  const node::Directory* directory;
  const std::vector<std::unique_ptr<Door>>* doors;  ///< null: none
  Instant deadline;
};

/// False for range and pbft keyspaces, which have transactions of their own.
bool IsServedByKeyOperations(const keyspace::Promise& promise);

/// POST /keyspaces/NAME/txn, or /remove if `removes`, on a keyspace for which the above is
/// true. Raft and primary keyspaces run transactions, a lone scan and prefix removals.
/// Paxos, leaderless and multi-leader keyspaces run one get, put, delete or add. Everything else is
/// refused with kUnimplemented; a node without a replica answers kNotReplica.
runtime::Task<net::HttpResponse> ServeKeys(KeysHost host, keyspace::Promise promise, bool removes,
                                           net::HttpRequest request);

}  // namespace coterie::door::admin
