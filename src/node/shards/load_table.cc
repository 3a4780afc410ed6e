#include "node/shards/load_table.h"

namespace coterie::node {

namespace {
// How long a new leader waits for nodes that do not report.
constexpr Duration kFirstReportsTimeout = 3s;
constexpr Duration kFirstReportsTimeoutLarge = 15s;
}  // namespace

void LoadTable::Reset(Term term, Instant now) {
  LoadTable empty;
  empty.term_ = term;
  empty.began_ = now;
  empty.revision_ = revision_ + 1;
  empty.major_revision_ = major_revision_ + 1;
  *this = std::move(empty);
}

void LoadTable::Follow(placement::ClusterMapPtr map) {
  if (map == map_) return;
  const placement::ClusterMapPtr before = std::exchange(map_, std::move(map));
  if (!load_.shards.empty()) {
    for (const ShardId shard : placement::ChangedShards(*before, *map_)) {
      if (map_->FindShard(shard) == nullptr) load_.shards.erase(shard);
    }
  }
  const auto forget = [this](NodeId id, const placement::NodeInfo*,
                             const placement::NodeInfo* now) {
    if (now != nullptr) return;
    load_.nodes.erase(id);
    newest_.erase(id);
    finished_.erase(id);
  };
  placement::NodeMap::ForEachChange(before->nodes, map_->nodes, forget);
}

void LoadTable::Add(const load::Report& report, Instant now) {
  const NodeId from(report.node());
  // The sender's map may be ahead of this one, so only what was removed is ignored.
  if (from.value < map_->next_node && !map_->nodes.contains(from)) return;
  const std::pair<std::uint32_t, std::uint64_t> number(report.incarnation(), report.sequence());
  if (number <= newest_[from]) return;
  newest_[from] = number;
  SetNode(from, {.disk_bytes = report.disk_bytes(),
                 .disk_full = report.disk_full(),
                 .unreachable = load_.nodes[from].unreachable});
  for (const load::Shard& shard : report.shards()) AddShard(from, shard, now);
  if (!report.more()) finished_.insert(from);
  all_finished_ = all_finished_ || finished_.size() >= map_->nodes.size();
}

void LoadTable::AddShard(NodeId from, const load::Shard& shard, Instant now) {
  const ShardId id(shard.id());
  const placement::Keyspace* const keyspace = map_->KeyspaceOf(id);
  if (keyspace == nullptr && id.value < map_->next_shard) return;
  const auto found = load_.shards.find(id);
  const bool is_new = found == load_.shards.end();
  const placement::ShardLoad known = is_new ? placement::ShardLoad() : found->second;
  placement::ShardLoad next{.term = Term(shard.term()),
                            .reported_at = now,
                            .sustained = placement::SustainedRequests(known, now)};
  if (shard.resigned()) {
    if (is_new || known.leader != from) return;
    next.bytes = known.bytes;
    next.end_hash = known.end_hash;
  } else {
    if (next.term < known.term && known.leader != NodeId()) return;  // from a deposed leader
    next.leader = from;
    next.bytes = shard.bytes();
    next.requests = shard.requests();
    next.balanced = shard.balanced();
    next.gateway = NodeId(shard.gateway());
    next.old_reader = shard.old_reader();
    next.end_hash = shard.end_hash();
  }
  load_.shards[id] = std::move(next);
  ++revision_;
  if (is_new) ++major_revision_;
  if (keyspace != nullptr) changed_keyspaces_.insert(keyspace->promise.name);
}

void LoadTable::NoteTransfer(ShardId shard, Term term, NodeId to) {
  placement::ShardLoad* const load = load_.shards.Edit(shard);
  if (load != nullptr && load->term == term) load->leader = to;
}

void LoadTable::SetNode(NodeId node, const placement::NodeLoad& load) {
  if (std::exchange(load_.nodes[node], load) == load) return;
  ++revision_;
  ++major_revision_;
}

void LoadTable::Probe(const std::function<bool(NodeId)>& reachable) {
  for (const auto& [id, info] : map_->nodes) {
    placement::NodeLoad load = load_.nodes[id];
    load.unreachable = !reachable(id);
    SetNode(id, load);
  }
}

bool LoadTable::IsComplete(Instant now) const {
  return all_finished_ ||
         now >= began_ + (map_->large ? kFirstReportsTimeoutLarge : kFirstReportsTimeout);
}

placement::ClusterLoad LoadTable::Snapshot(Instant now) const {
  placement::ClusterLoad load = load_;
  load.complete = IsComplete(now);
  load.from_reports = true;
  load.now = now;
  return load;
}

}  // namespace coterie::node
