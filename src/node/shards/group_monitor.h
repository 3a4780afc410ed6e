#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "node/kind/log_health.h"
#include "node/shards/kv_group.h"
#include "node/shards/model_group.h"
#include "placement/shared_map.h"

namespace coterie::node {

/// What the first reactor knows about the groups of another one. Successive versions share the
/// entries that have not changed.
struct GroupSummaries {
  struct Summary {
    LogHealth health{};
    std::vector<NodeId> members;
    std::uint64_t bytes = 0;
    std::optional<QuotaUse> quota_use;
  };
  placement::SharedMap<ShardId, Summary, 16> groups;
};

/// Sums over Raft groups, for metrics.
struct GroupTotals {
  static GroupTotals Of(const RaftReplica& replica);
  /// Adds `factor` times `other`.
  void Add(const GroupTotals& other, std::int64_t factor = 1);

  std::int64_t groups = 0;
  std::int64_t led = 0;
  std::int64_t without_leader = 0;
  std::int64_t quiesced = 0;
  std::int64_t proposals = 0;
  std::int64_t log_bytes = 0;
  std::int64_t malformed = 0;
};

/// Keeps the health, metrics and summaries of one reactor's groups up to date, at a cost that
/// follows the number of active groups. A group is active for some seconds after each message,
/// command or read, and while it has no leader. Key-value groups always are, because their
/// watchers, leases and quotas change without the log.
class GroupMonitor {
 public:
  /// `host` outlives this.
  explicit GroupMonitor(const GroupHost& host) : host_(host) {}

  /// `group` must live until Remove. Adding it again has no effect.
  void Add(ShardId shard, ModelGroup& group);
  void Remove(ShardId shard);

  /// Samples `control` (null: there is none), the active groups and the next `swept` of all groups,
  /// in rotation. Returns the latter. To be called once a second.
  std::vector<ShardId> Sample(RaftGroup* control, std::size_t swept);
  const std::set<ShardId>& active() const { return active_; }
  /// How many times a group has been sampled.
  std::uint64_t samples() const { return samples_; }

  /// Of `control` and of every group.
  std::vector<LogHealth> Health(RaftGroup* control) const;
  GroupTotals Totals();
  std::shared_ptr<const GroupSummaries> Summaries();

 private:
  struct LogSample {
    LogIndex earlier_commit;  // of the previous sample
    LogIndex commit;
    Instant led_at;  // when the group last had a leader, or was first sampled
  };
  struct Entry {
    ModelGroup* group = nullptr;
    std::optional<LogSample> sample;
    GroupTotals counted;  // in totals_
    Instant active_until{};
  };

  void SampleLog(const RaftReplica& replica, std::optional<LogSample>& sample) const;
  void SampleGroup(Entry& entry);
  LogHealth HealthOf(RaftGroup& group, const std::optional<LogSample>& sample) const;
  LogHealth HealthOf(const Entry& entry) const;
  void Count(Entry& entry);
  void Summarize(ShardId shard, const Entry& entry);

  const GroupHost& host_;
  std::map<ShardId, Entry> entries_;
  std::set<ShardId> active_;
  std::optional<LogSample> control_sample_;
  ShardId last_swept_;
  std::uint64_t samples_ = 0;
  GroupTotals totals_;
  GroupSummaries summaries_;
  /// The last result of Summaries; null: they are not maintained. Holding it ensures that nothing
  /// which another reactor has read is changed in place.
  std::shared_ptr<const GroupSummaries> shared_;
};

}  // namespace coterie::node
