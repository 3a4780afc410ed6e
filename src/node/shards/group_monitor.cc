#include "node/shards/group_monitor.h"

#include <algorithm>

#include "consensus/raft/configuration.h"

namespace coterie::node {

namespace {
// Longer than the intervals of all loops that read the active groups.
constexpr Duration kActiveFor = 5s;
constexpr int kLeaderlessAfterElections = 5;
}  // namespace

GroupTotals GroupTotals::Of(const RaftReplica& replica) {
  const raft::Raft& core = replica.core();
  return {.groups = 1,
          .led = core.role() == raft::Role::kLeader ? 1 : 0,
          .without_leader = core.leader() == NodeId() ? 1 : 0,
          .quiesced = core.quiesced() ? 1 : 0,
          .proposals = static_cast<std::int64_t>(replica.proposals()),
          .log_bytes = static_cast<std::int64_t>(core.log_bytes()),
          .malformed = static_cast<std::int64_t>(replica.malformed_messages())};
}

void GroupTotals::Add(const GroupTotals& other, std::int64_t factor) {
  groups += factor * other.groups;
  led += factor * other.led;
  without_leader += factor * other.without_leader;
  quiesced += factor * other.quiesced;
  proposals += factor * other.proposals;
  log_bytes += factor * other.log_bytes;
  malformed += factor * other.malformed;
}

void GroupMonitor::Add(ShardId shard, ModelGroup& group) {
  const auto [entry, added] = entries_.try_emplace(shard);
  if (!added) return;
  entry->second.group = &group;
  entry->second.active_until = host_.world.Now() + kActiveFor;
  active_.insert(shard);
  group.group().replica().OnActivity([this, shard] { active_.insert(shard); });
}

void GroupMonitor::Remove(ShardId shard) {
  const auto entry = entries_.find(shard);
  if (entry == entries_.end()) return;
  entry->second.group->group().replica().OnActivity(nullptr);
  totals_.Add(entry->second.counted, -1);
  entries_.erase(entry);
  active_.erase(shard);
  summaries_.groups.erase(shard);
}

void GroupMonitor::SampleLog(const RaftReplica& replica, std::optional<LogSample>& sample) const {
  const ReplicaStatus status = replica.status();
  LogSample next{
      .earlier_commit = status.commit, .commit = status.commit, .led_at = host_.world.Now()};
  if (sample) {
    next.earlier_commit = sample->commit;
    if (status.leader == NodeId()) next.led_at = sample->led_at;
  }
  sample = next;
}

void GroupMonitor::SampleGroup(Entry& entry) {
  ++samples_;
  RaftReplica& replica = entry.group->group().replica();
  SampleLog(replica, entry.sample);
  replica.CheckLog();
}

std::vector<ShardId> GroupMonitor::Sample(RaftGroup* control, std::size_t swept) {
  if (control != nullptr) SampleLog(control->replica(), control_sample_);
  std::vector<ShardId> shards;
  auto next = entries_.upper_bound(last_swept_);
  for (swept = std::min(swept, entries_.size()); swept > 0; --swept, ++next) {
    if (next == entries_.end()) next = entries_.begin();
    last_swept_ = next->first;
    shards.push_back(last_swept_);
    if (active_.contains(last_swept_)) continue;
    SampleGroup(next->second);
    Count(next->second);
    Summarize(last_swept_, next->second);
  }
  const Instant now = host_.world.Now();
  for (auto shard = active_.begin(); shard != active_.end();) {
    Entry& entry = entries_.at(*shard);
    // An idle group had a leader until it became active, however old its last sample is.
    if (entry.sample && entry.active_until == Instant::min()) entry.sample->led_at = now;
    SampleGroup(entry);
    RaftReplica& replica = entry.group->group().replica();
    const bool active = replica.TakeActivity() || replica.status().leader == NodeId() ||
                        entry.group->kv() != nullptr;
    if (active) entry.active_until = now + kActiveFor;
    if (now < entry.active_until) {
      ++shard;
      continue;
    }
    entry.active_until = Instant::min();
    Count(entry);
    Summarize(*shard, entry);
    shard = active_.erase(shard);
  }
  return shards;
}

// Lag is measured in time: a count of entries says nothing about how long catching up takes.
LogHealth GroupMonitor::HealthOf(RaftGroup& group, const std::optional<LogSample>& sample) const {
  const Instant long_ago =
      host_.world.Now() - (kLeaderlessAfterElections * host_.config.election_timeout);
  const ReplicaStatus status = group.replica().status();
  LogHealth health{.shard = group.shard(), .leads = status.leading};
  health.leaderless = status.leader == NodeId() && sample && sample->led_at < long_ago;
  if (!status.leading) return health;
  const LogIndex needed = sample ? sample->earlier_commit : status.commit;
  const raft::Raft& core = group.replica().core();
  for (const NodeId voter : core.configuration().voters) {
    if (voter != host_.self && core.MatchIndex(voter) < needed) health.behind.push_back(voter);
  }
  return health;
}

LogHealth GroupMonitor::HealthOf(const Entry& entry) const {
  LogHealth health = HealthOf(entry.group->group(), entry.sample);
  if (entry.active_until == Instant::min()) health.leaderless = false;  // as in Sample
  if (entry.group->kv() == nullptr) return health;
  const Replica& replica = entry.group->group().replica();
  health.details = {replica.status(), replica.group(), replica.relays()};
  return health;
}

std::vector<LogHealth> GroupMonitor::Health(RaftGroup* control) const {
  std::vector<LogHealth> all;
  all.reserve(entries_.size() + 1);
  if (control != nullptr) all.push_back(HealthOf(*control, control_sample_));
  for (const auto& [shard, entry] : entries_) all.push_back(HealthOf(entry));
  return all;
}

void GroupMonitor::Count(Entry& entry) {
  totals_.Add(entry.counted, -1);
  entry.counted = GroupTotals::Of(entry.group->group().replica());
  totals_.Add(entry.counted);
}

GroupTotals GroupMonitor::Totals() {
  for (const ShardId shard : active_) Count(entries_.at(shard));
  return totals_;
}

void GroupMonitor::Summarize(ShardId shard, const Entry& entry) {
  if (shared_ == nullptr) return;
  ModelGroup& group = *entry.group;
  summaries_.groups[shard] = {
      .health = HealthOf(entry),
      .members = raft::MembersOf(group.group().replica().core().configuration()),
      .bytes = group.bytes(),
      .quota_use = group.kv() == nullptr ? std::nullopt : group.kv()->quota_use()};
}

std::shared_ptr<const GroupSummaries> GroupMonitor::Summaries() {
  if (shared_ == nullptr) {
    shared_ = std::make_shared<const GroupSummaries>();
    for (const auto& [shard, entry] : entries_) Summarize(shard, entry);
  } else {
    for (const ShardId shard : active_) Summarize(shard, entries_.at(shard));
  }
  shared_ = std::make_shared<const GroupSummaries>(summaries_);
  return shared_;
}

}  // namespace coterie::node
