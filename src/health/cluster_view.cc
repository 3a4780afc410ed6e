#include "health/cluster_view.h"

#include <algorithm>
#include <map>
#include <set>

#include "client/byte_size.h"
#include "health/mutants.h"
#include "health/raft_judge.h"
#include "health/shard_judge.h"

namespace coterie::cli {
namespace {

/// Whether `from` hears the node with `id`, by its own report.
bool Hears(const NodeReport& from, std::uint64_t id) {
  const auto peer = std::ranges::find(from.peers, id, &PeerReport::id);
  return peer != from.peers.end() && !Suspects(*peer);
}

/// Whether what `from` sends to the node with `id` is thrown away, by an injected fault.
bool CutsTo(const NodeReport& from, std::uint64_t id) {
  const auto peer = std::ranges::find(from.peers, id, &PeerReport::id);
  return peer != from.peers.end() && std::ranges::find(peer->faults, "cut") != peer->faults.end();
}

void AddData(DataView data, KeyspaceView& view) {
  if (data.total > 0 || !data.IsHealthy()) {
    view.can_lose = std::min(view.can_lose, data.can_lose.value_or(view.can_lose));
    view.sentence += "; " + DataText(data);
  }
  view.healthy = view.healthy && data.IsHealthy();
  if (data.degraded > 0)
    view.pending.push_back(ByteSizeText(data.repair_bytes) + " left to repair");
  view.pending.insert(view.pending.end(), data.pending.begin(), data.pending.end());
  view.data = std::move(data);
}

std::vector<KeyspaceView> JudgeKeyspaces(const Evidence& evidence, const Json& keyspaces) {
  std::map<std::string, KeyspaceView> by_name;
  for (const Json& declared : keyspaces.items())
    by_name.emplace(declared["name"].Text(), JudgeShards(declared, evidence));
  // The newest map knows better than old reports.
  for (const NodeReport* report : evidence.reports) {
    for (const KeyspaceReport& keyspace : report->keyspaces) {
      if (keyspaces.items().empty() && !by_name.contains(keyspace.name))
        by_name.emplace(keyspace.name, JudgeShardsWithoutMap(keyspace, evidence));
    }
  }
  for (DataView& data : JudgeData(evidence)) {
    const auto view = by_name.find(data.keyspace);
    if (view != by_name.end() && !COT_HEALTH_MUTANT(kIgnoreChunks))
      AddData(std::move(data), view->second);
  }
  std::vector<KeyspaceView> views;
  views.reserve(by_name.size());
  for (auto& [name, view] : by_name) views.push_back(std::move(view));
  return views;
}

}  // namespace

bool ClusterView::AllServed() const {
  return !keyspaces.empty() && std::ranges::all_of(keyspaces, &KeyspaceView::served);
}

bool ClusterView::AnyAnswered() const {
  return std::ranges::any_of(nodes, [](const NodeView& node) { return node.report.has_value(); });
}

bool ClusterView::AnyCritical() const {
  return std::ranges::any_of(nodes, [](const NodeView& node) {
    if (!node.report || node.standing == Standing::kOutside) return false;
    return std::ranges::find(node.report->conditions, "critical", &ConditionReport::severity) !=
           node.report->conditions.end();
  });
}

bool ClusterView::IsHealthy() const {
  const auto ready = [](const NodeView& node) {
    return node.standing == Standing::kOutside || (node.report && node.report->ready);
  };
  return AllServed() && !AnyCritical() && std::ranges::all_of(nodes, ready) &&
         std::ranges::all_of(keyspaces, &KeyspaceView::healthy);
}

Evidence EvidenceOf(const std::vector<NodeView>& nodes) {
  Evidence evidence;
  for (const NodeView& node : nodes) {
    const bool stands_still =
        node.process == ProcessState::kGone || node.process == ProcessState::kPaused;
    const bool outside = node.standing == Standing::kOutside;
    if (outside || (stands_still && !node.report)) evidence.down.insert(node.id);
    if (node.report && !outside) evidence.reports.push_back(&*node.report);
  }
  // A node that is silent here, or of an older release, may lead the others.
  evidence.complete = std::ranges::all_of(nodes, [&](const NodeView& node) {
    return evidence.down.contains(node.id) || (node.report && !node.report->raw["logs"].IsNull());
  });
  return evidence;
}

bool Suspects(const PeerReport& peer) {
  return !peer.connected || !peer.last_heard_ms || *peer.last_heard_ms > kSuspectAfterMs;
}

bool Joined(const NodeReport& center, const PeerReport& peer, const Evidence& evidence) {
  if (Suspects(peer) || CutsTo(center, peer.id) || evidence.down.contains(peer.id)) return false;
  const auto other = std::ranges::find(evidence.reports, peer.id, &NodeReport::id);
  if (other == evidence.reports.end()) return true;
  return Hears(**other, center.id) && !CutsTo(**other, center.id);
}

bool Joined(const NodeReport& center, std::uint64_t id, const Evidence& evidence) {
  if (center.id == id) return true;
  const auto peer = std::ranges::find(center.peers, id, &PeerReport::id);
  return peer != center.peers.end() && Joined(center, *peer, evidence);
}

ClusterView Judge(std::vector<NodeView> nodes, const Json& keyspaces) {
  ClusterView view{.nodes = std::move(nodes)};
  const Evidence evidence = EvidenceOf(view.nodes);
  for (const NodeReport* report : evidence.reports) view.cluster = report->cluster;
  view.leader = RaftLeader("main", evidence);
  view.keyspaces = JudgeKeyspaces(evidence, keyspaces);
  view.reclamation = CollectReclamation(evidence);
  return view;
}

std::vector<KeyspaceView> JudgeAlone(const NodeReport& report, const Json& keyspaces,
                                     std::map<std::string, std::string> domains) {
  Evidence evidence{.reports = {&report}, .domains = std::move(domains)};
  for (const PeerReport& peer : report.peers) {
    if (Joined(report, peer, evidence)) evidence.vouched.insert(peer.id);
  }
  return JudgeKeyspaces(evidence, keyspaces);
}

}  // namespace coterie::cli
