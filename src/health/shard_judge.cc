#include "health/shard_judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "client/listed.h"
#include "health/keyspace_judge.h"
#include "health/primary_judge.h"
#include "health/raft_judge.h"
#include "keyspace/traits.h"

namespace coterie::cli {
namespace {

/// What the nodes say about the Raft groups of one keyspace.
struct Logs {
  std::int64_t unled = 0;   ///< shards that no node leads; 0 unless every member has said
  bool leaderless = false;  ///< some replica has known no leader for longer than an election takes
  std::set<std::string> behind{};  ///< nodes that are up and still catching up
};

Logs LogsOf(const std::string& keyspace, const Evidence& evidence) {
  Logs logs;
  std::int64_t shards = 0, led = 0;
  for (const NodeReport* report : evidence.reports) {
    for (const Json& log : report->raw["logs"].items()) {
      if (log["keyspace"].Text() != keyspace) continue;
      shards = std::max(shards, log["shards"].Int());
      led += log["led"].Int();
      logs.leaderless = logs.leaderless || log["leaderless"].Int() > 0;
      for (const Json& id : log["behind"].items()) {
        const auto peer = static_cast<std::uint64_t>(id.Int());
        if (peer != report->id && Joined(*report, peer, evidence))
          logs.behind.insert(PeerName(*report, peer, evidence));
      }
    }
  }
  if (evidence.complete) logs.unled = std::max<std::int64_t>(shards - led, 0);
  return logs;
}

/// Replicas that reach each other are not enough: a shard needs a leader, and a replica that is
/// behind cannot acknowledge a write in the place of another.
void JudgeLogs(const Logs& logs, KeyspaceView& view) {
  view.healthy =
      view.served && view.reachable >= view.replicas && logs.unled == 0 && logs.behind.empty();
  if (!logs.behind.empty())
    view.pending.push_back("catching up: " + Listed({logs.behind.begin(), logs.behind.end()}));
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

/// A leaderless shard waits for the writes of a node that was replaced as dead, and meanwhile
/// refuses the quorums above placement::QuorumMax.
void JudgeReplaced(const Json& declared, const PlacedKeyspace& placed, KeyspaceView& view) {
  std::set<std::string> names;
  int most = 0;
  for (const Json& shard : declared["shards"].items()) {
    most = std::max(most, static_cast<int>(shard["replaced"].items().size()));
    for (const Json& node : shard["replaced"].items()) names.insert(node["name"].Text());
  }
  if (names.empty()) return;
  const int quorum_max = placed.replicas - std::min(most, (placed.replicas - 1) / 2);
  if (placed.read > quorum_max) view.reads_at.clear();
  if (placed.write > quorum_max) view.writes_at.clear();
  if (view.served && (view.reads_at.empty() || view.writes_at.empty())) {
    view.served = false;
    view.can_lose = 0;
    const char* const lack = !view.reads_at.empty()    ? "no writes"
                             : !view.writes_at.empty() ? "no reads"
                                                       : "no writes and no reads";
    view.sentence = fmt::format("{} ({}): {}", view.name, view.replication, lack);
  }
  const std::string nodes = Listed({names.begin(), names.end()});
  view.healthy = false;
  view.pending.push_back("waiting for the writes of " + nodes);
  view.sentence += fmt::format(
      "; waiting for the writes of {0} (replaced as dead), which blocks requests for more than {1} "
      "replicas, splits, the purge of tombstones, CQL index builds, and Redis backups and stream "
      "readers: start {0}, or give those writes up with `coterie node remove`",
      nodes, quorum_max);
}

/// The target of an abandoned move may still vote, although it is no longer among the replicas.
void JudgeAbandonedMoves(const Json& declared, KeyspaceView& view) {
  std::set<std::string> names;
  for (const Json& shard : declared["shards"].items()) {
    for (const Json& node : shard["replaced"].items()) names.insert(node["name"].Text());
  }
  if (names.empty()) return;
  const std::string nodes = Listed({names.begin(), names.end()});
  view.pending.push_back("ending an abandoned move to " + nodes);
  view.sentence += fmt::format("; {} may still vote after an abandoned move", nodes);
}

}  // namespace

KeyspaceView JudgeShards(const Json& declared, const Evidence& evidence) {
  const PlacedKeyspace placed = ParsePlacedKeyspace(declared);
  const keyspace::Traits* const kind = keyspace::FindTraits(placed.replication);
  KeyspaceView view;
  if (kind != nullptr && kind->appointed) {
    view = JudgePrimary(declared, evidence);
  } else if (kind != nullptr && kind->agreement == keyspace::Agreement::kLog && !placed.by_range) {
    const Json& shard = declared["shards"][std::size_t{0}];
    // Each node that the map does not list as a voter of `main` stays its learner.
    const auto non_voters = placed.name == "main"
                                ? std::ssize(evidence.names) - std::ssize(shard["replicas"].items())
                                : std::ssize(shard["non_voters"].items());
    view = JudgeRaft({placed.name, placed.replication, placed.replicas}, evidence,
                     std::max(static_cast<int>(non_voters), 0));
  } else {
    view = JudgePlaced(placed, evidence);
  }
  JudgeLogs(LogsOf(view.name, evidence), view);
  if (kind != nullptr && kind->agreement == keyspace::Agreement::kLog) {
    JudgeAbandonedMoves(declared, view);
  } else {
    JudgeReplaced(declared, placed, view);
  }
  // A Raft group is judged by its own voters, which follow a raised replica count only later.
  if (view.served && view.replicas < placed.replicas) {
    view.healthy = false;
    view.sentence += fmt::format("; it is growing to {} replicas", placed.replicas);
  }
  if (placed.joining > 0)
    view.pending.push_back(fmt::format("replicas being copied: {}", placed.joining));
  return view;
}

KeyspaceView JudgeShardsWithoutMap(const KeyspaceReport& keyspace, const Evidence& evidence) {
  const keyspace::Traits* const kind = keyspace::FindTraits(keyspace.replication);
  if (kind == nullptr || kind->agreement != keyspace::Agreement::kLog) {
    return {.name = keyspace.name,
            .replication = keyspace.replication,
            .replicas = keyspace.replicas,
            .sentence = fmt::format("{} ({}): replica placement is unknown", keyspace.name,
                                    keyspace.replication),
            .unknown = true};
  }
  KeyspaceView view = JudgeRaft(keyspace, evidence);
  JudgeLogs(LogsOf(view.name, evidence), view);
  return view;
}

}  // namespace coterie::cli
