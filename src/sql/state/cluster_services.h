#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/status.h"
#include "base/time.h"
#include "runtime/task.h"

namespace coterie::files {
class Service;
}

namespace coterie::node {
class Directory;
class Queues;
class RelayClient;
class ShardClient;
class Streams;
struct HistoryHold;
}  // namespace coterie::node

namespace coterie::sql {

/// What the functions of schema `coterie` use of the other data models. All belong to the session's
/// reactor, and outlive its statements.
struct ClusterServices {
  const node::Directory* directory = nullptr;
  node::ShardClient* shards = nullptr;
  node::Streams* streams = nullptr;
  node::Queues* queues = nullptr;
  node::RelayClient* relay = nullptr;
  /// Empty: the node has no file storage.
  std::function<files::Service&()> files{};
  std::uint64_t cluster_id = 0;
  /// Sets a history hold that expires after `lease`, or releases it if that is 0.
  std::function<runtime::Task<Status>(const node::HistoryHold& hold, Duration lease)>
      hold_history{};
  std::function<bool(const std::string& keyspace, const std::string& name)> has_setting{};
};

}  // namespace coterie::sql
