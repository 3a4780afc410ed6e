#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "model/redis/commands/cache_state.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis::ordered {

/// Sends the accesses of one replica to the others of its shard, outside the log and at most once.
/// So reads at a follower protect a key from eviction, and a new leader knows which keys are hot.
/// Reports are numbered: a replica that misses one lowers the idle times that it reports.
class AccessReports {
 public:
  struct Group {
    NodeId self;
    std::vector<NodeId> others;
  };
  using Call =
      std::function<runtime::Task<Result<std::string>>(NodeId, std::string request, Instant)>;

  /// `state` outlives it. `call` has the replica of another node run Serve.
  AccessReports(runtime::World& world, CacheState& state, std::function<Group()> group, Call call);
  AccessReports(const AccessReports&) = delete;
  AccessReports& operator=(const AccessReports&) = delete;
  AccessReports(AccessReports&&) = delete;
  AccessReports& operator=(AccessReports&&) = delete;
  ~AccessReports();

  /// Whether a request between replicas is for Serve. No ForwardedJobs is.
  static bool IsRequest(std::string_view request) { return request.starts_with('\0'); }
  runtime::Task<std::string> Serve(std::string request);

  /// Ends when the replicas that respond have sent all accesses from before this call.
  runtime::Task<void> Collect();

 private:
  struct Peer {
    std::uint64_t received = 0;  ///< the number of its last report
    Instant skipped_until{};     ///< after it has failed to respond
  };

  runtime::Task<void> ReportPeriodically();
  runtime::Task<void> Report();
  /// Sends `events` in report `number`, or asks for the others' reports if that is 0.
  runtime::Task<void> CallOthers(std::uint64_t number, std::string events);
  runtime::Task<bool> CallOne(NodeId node, const std::string* request, bool collects);

  runtime::World& world_;
  CacheState& state_;
  const std::function<Group()> group_;
  const Call call_;
  std::map<NodeId, Peer> peers_;
  std::uint64_t sent_ = 0;
  bool scheduled_ = false;
  bool reporting_ = false;
  runtime::Notification reported_;
  runtime::Scope scope_;  // last: its tasks use everything above
};

}  // namespace coterie::redis::ordered
