// The periodic checks of a reactor's groups, and their health for `GET /status`.

#include "node/kind/log_health.h"

#include "node/host/disk_watch.h"
#include "node/kind/logged_shard.h"
#include "node/shards/group_monitor.h"
#include "node/shards/raft_groups.h"

namespace coterie::node {

namespace {
constexpr Duration kSampleLogsEvery = 1s;
constexpr Duration kCheckIdleLogsEvery = 10s;
// Idle groups are sampled in rotation, because an engine's compactions change their sizes.
constexpr std::size_t kSweptGroups = 64;
constexpr std::size_t kSparseSweepSamples = 600;
// With more groups the WAL must grow further between checks, which bounds their cost for each byte.
constexpr std::size_t kGroupsPerWalGrowth = 512;
}  // namespace

void RaftGroups::SampleLogs() {
  const Instant now = host_.world.Now();
  if (now < sample_logs_at_) return;
  sample_logs_at_ = now + kSampleLogsEvery;
  const std::size_t swept = sparse_ ? 1 + (groups_.size() / kSparseSweepSamples) : kSweptGroups;
  for (const ShardId shard : monitor_->Sample(control_.get(), swept)) pending_.insert(shard);
  if (sparse_ && now >= check_logs_at_) CheckIdleLogs();
}

void RaftGroups::CheckIdleLogs() {
  check_logs_at_ = host_.world.Now() + kCheckIdleLogsEvery;
  const std::uint64_t wal_bytes = host_.wal.stats().bytes;
  const bool due = wal_bytes - checked_wal_bytes_ >= host_.config.wal_segment_bytes ||
                   host_.log_memory->bytes > host_.log_memory->bytes_max ||
                   !CheckDiskSpace(host_.world);
  if (!due) return;
  checked_wal_bytes_ = wal_bytes;
  for (const auto& [shard, here] : groups_) here->group().replica().CheckLog();
}

/// Busy groups can write gigabytes between two timers of a quiet one, which would keep all of that.
runtime::Task<void> RaftGroups::WatchWalGrowth() {
  for (;;) {
    for (std::size_t step = 0; step <= groups_.size() / kGroupsPerWalGrowth; ++step) {
      co_await host_.wal.AwaitGrowth();
    }
    if (control_ != nullptr) control_->replica().OnWalGrowth();
    for (const auto& [shard, here] : groups_) here->group().replica().OnWalGrowth();
  }
}

const std::set<ShardId>& RaftGroups::active() const { return monitor_->active(); }

std::vector<LogHealth> RaftGroups::log_health() const {
  std::vector<LogHealth> all = monitor_->Health(control_.get());
  if (control_ != nullptr && !ServesMain()) {
    std::erase_if(all, [this](const LogHealth& one) { return one.shard <= main_shard_; });
  }
  for (const auto& [reactor, report] : reports_) {
    for (const auto& [shard, summary] : report.summaries->groups) all.push_back(summary.health);
  }
  return all;
}

std::uint64_t CountUnappliedCommands(const LoggedShard& here) {
  const raft::Raft& core = static_cast<const RaftReplica*>(here.replica)->core();
  const ReplicaStatus status = here.replica->status();
  std::uint64_t count = 0;
  for (std::uint64_t index = status.last.value; index > status.applied.value; --index) {
    const raft::EntryPtr entry = core.EntryAt(LogIndex(index));
    if (entry == nullptr || entry->kind == raft::EntryKind::kCommand) ++count;
  }
  return count;
}

std::vector<LogHealth> LogHealthOf(Kind& ordered) {
  return static_cast<RaftGroups&>(ordered).log_health();
}

}  // namespace coterie::node
