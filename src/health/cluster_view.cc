#include "health/cluster_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "client/listed.h"
#include "health/data_judge.h"
#include "health/keyspace_judge.h"
#include "health/primary_judge.h"
#include "health/raft_judge.h"
#include "keyspace/traits.h"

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

/// What the nodes say about the Raft groups of one keyspace.
struct Logs {
  std::int64_t unled = 0;   ///< shards that no node leads; 0 unless every member has said
  bool leaderless = false;  ///< some replica has known no leader for longer than an election takes
  std::set<std::string> behind{};  ///< nodes that are up and still catching up
};

Logs LogsOf(const std::string& keyspace, const std::vector<NodeView>& nodes) {
  const Evidence evidence = EvidenceOf(nodes);
  Logs logs;
  std::int64_t shards = 0, led = 0;
  for (const NodeReport* report : evidence.reports) {
    for (const Json& log : report->raw["logs"].items()) {
      if (log["keyspace"].Text() != keyspace) continue;
      shards = std::max(shards, log["shards"].Int());
      led += log["led"].Int();
      logs.leaderless = logs.leaderless || log["leaderless"].Int() > 0;
      for (const Json& id : log["behind"].items()) {
        const auto peer =
            std::ranges::find(report->peers, static_cast<std::uint64_t>(id.Int()), &PeerReport::id);
        if (peer != report->peers.end() && Joined(*report, *peer, evidence)) {
          logs.behind.insert(peer->name);
        }
      }
    }
  }
  // A node that is silent here, or of an older release, may lead the others.
  const bool all_said = std::ranges::all_of(nodes, [&](const NodeView& node) {
    return evidence.down.contains(node.id) || (node.report && !node.report->raw["logs"].IsNull());
  });
  if (all_said) logs.unled = std::max<std::int64_t>(shards - led, 0);
  return logs;
}

/// Replicas that reach each other are not enough: a shard needs a leader, and a replica that is
/// behind cannot acknowledge a write in the place of another.
void JudgeLogs(const Logs& logs, KeyspaceView& view) {
  if (!view.served) return;
  if (logs.unled > 0 && logs.leaderless) {
    view.served = false;
    view.can_lose = 0;
    view.reads_at.clear();
    view.writes_at.clear();
    view.sentence =
        fmt::format("{} ({}): no writes and no reads in {} {} without a leader", view.name,
                    view.replication, logs.unled, logs.unled == 1 ? "shard" : "shards");
  } else if (!logs.behind.empty()) {
    view.sentence += fmt::format("; stop no other node until {} {} caught up",
                                 Listed({logs.behind.begin(), logs.behind.end()}),
                                 logs.behind.size() == 1 ? "has" : "have");
  }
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
  const auto whole = [this](const KeyspaceView& keyspace) {
    const Logs logs = LogsOf(keyspace.name, nodes);
    return keyspace.reachable >= keyspace.replicas && logs.unled == 0 && logs.behind.empty();
  };
  return AllServed() && !AnyCritical() && std::ranges::all_of(nodes, ready) &&
         std::ranges::all_of(keyspaces, whole) &&
         std::ranges::all_of(JudgeData(nodes), &DataView::IsHealthy);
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
  std::map<std::string, KeyspaceReport> known;
  for (const NodeReport* report : evidence.reports) {
    view.cluster = report->cluster;
    for (const KeyspaceReport& keyspace : report->keyspaces) known.emplace(keyspace.name, keyspace);
  }
  std::map<std::string, PlacedKeyspace> placed;
  std::map<std::string, KeyspaceView> appointed;
  if (!keyspaces.items().empty()) known.clear();  // the newest map knows better than old reports
  for (const Json& keyspace : keyspaces.items()) {
    const keyspace::Traits* kind = keyspace::FindTraits(keyspace["replication"].Text());
    if (kind != nullptr && kind->appointed) {
      appointed.emplace(keyspace["name"].Text(), JudgePrimary(keyspace, evidence));
    }
    PlacedKeyspace one = ParsePlacedKeyspace(keyspace);
    known.emplace(one.name, KeyspaceReport{one.name, one.replication, one.replicas});
    placed.emplace(one.name, std::move(one));
  }
  view.leader = RaftLeader("main", evidence);
  for (const auto& [name, keyspace] : known) {
    const auto where = placed.find(name);
    const keyspace::Traits* kind = keyspace::FindTraits(keyspace.replication);
    if (const auto judged = appointed.find(name); judged != appointed.end()) {
      view.keyspaces.push_back(std::move(judged->second));
    } else if (where != placed.end() && where->second.by_range) {
      view.keyspaces.push_back(JudgePlaced(where->second, evidence));
    } else if (kind != nullptr && kind->agreement == keyspace::Agreement::kLog) {
      view.keyspaces.push_back(JudgeRaft(keyspace, evidence));
    } else if (where != placed.end()) {
      view.keyspaces.push_back(JudgePlaced(where->second, evidence));
    } else {
      view.keyspaces.push_back({.name = name,
                                .replication = keyspace.replication,
                                .replicas = keyspace.replicas,
                                .sentence = fmt::format("{} ({}): replica placement is unknown",
                                                        name, keyspace.replication)});
    }
    JudgeLogs(LogsOf(name, view.nodes), view.keyspaces.back());
  }
  for (const DataView& data : JudgeData(view.nodes)) {
    const auto keyspace = std::ranges::find(view.keyspaces, data.keyspace, &KeyspaceView::name);
    if (keyspace == view.keyspaces.end() || (data.total == 0 && data.IsHealthy())) continue;
    keyspace->can_lose = std::min(keyspace->can_lose, data.can_lose.value_or(keyspace->can_lose));
    keyspace->sentence += "; " + DataText(data);
  }
  return view;
}

}  // namespace coterie::cli
