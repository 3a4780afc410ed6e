// Which groups lack a leader, and which replicas lag, for `GET /status`. Lag is measured in time: a
// count of entries says nothing about how long catching up takes.

#include "node/kind/log_health.h"

#include <utility>

#include "node/control/apply.h"
#include "node/kind/logged_shard.h"
#include "node/shards/raft_groups.h"

namespace coterie::node {

namespace {
constexpr Duration kSampleLogsEvery = 1s;
constexpr int kLeaderlessAfterElections = 5;
}  // namespace

void RaftGroups::SampleLogs() {
  const Instant now = host_.world.Now();
  if (now < sample_logs_at_) return;
  sample_logs_at_ = now + kSampleLogsEvery;
  std::map<ShardId, LogSample> samples;
  const auto sample = [&](ShardId shard, RaftGroup& group) {
    const ReplicaStatus status = group.replica().status();
    LogSample next{.earlier_commit = status.commit, .commit = status.commit, .led_at = now};
    if (const auto last = log_samples_.find(shard); last != log_samples_.end()) {
      next.earlier_commit = last->second.commit;
      if (status.leader == NodeId()) next.led_at = last->second.led_at;
    }
    samples.emplace(shard, next);
  };
  if (control_ != nullptr) sample(kControlShard, *control_);
  for (const auto& [shard, here] : groups_) sample(shard, here->group());
  log_samples_ = std::move(samples);
}

std::vector<LogHealth> RaftGroups::log_health() const {
  std::vector<LogHealth> all;
  const Instant long_ago =
      host_.world.Now() - kLeaderlessAfterElections * host_.config.election_timeout;
  const auto judge = [&](ShardId shard, RaftGroup& group) {
    const ReplicaStatus status = group.replica().status();
    const auto sample = log_samples_.find(shard);
    const bool sampled = sample != log_samples_.end();
    LogHealth& health = all.emplace_back(shard, status.leading);
    health.leaderless = status.leader == NodeId() && sampled && sample->second.led_at < long_ago;
    if (!status.leading) return;
    const LogIndex needed = sampled ? sample->second.earlier_commit : status.commit;
    const raft::Raft& core = group.replica().core();
    for (const NodeId voter : core.configuration().voters) {
      if (voter != host_.self && core.MatchIndex(voter) < needed) health.behind.push_back(voter);
    }
  };
  if (control_ != nullptr) judge(kControlShard, *control_);
  for (const auto& [shard, here] : groups_) {
    judge(shard, here->group());
    if (here->kv() == nullptr) continue;
    const Replica& replica = here->group().replica();
    all.back().details = {replica.status(), replica.group(), replica.relays()};
  }
  for (const auto& [reactor, report] : reports_) {
    all.insert(all.end(), report.health.begin(), report.health.end());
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
