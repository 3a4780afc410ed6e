#include "backup/salvage.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/process.h"
#include "keyspace/salvage.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"

namespace coterie::cli {
namespace {

constexpr Duration kSurvivorTimeout = 20s;
constexpr Duration kSurvivorPause = 500ms;
constexpr int kSurvivorAttempts = 3;

bool HasStreams(const Json& keyspace) {
  return keyspace["partition"].Text() == ToText(keyspace::Partition::kByStream);
}

bool IsActiveReplica(const Json& keyspace, std::int64_t shard, const NodeView& node) {
  for (const Json& each : keyspace["shards"].items()) {
    if (each["id"].Int() != shard) continue;
    return std::ranges::any_of(each["replicas"].items(), [&node](const Json& replica) {
      return replica["phase"].Text() == "active" &&
             replica["node"].Int() == static_cast<std::int64_t>(node.id);
    });
  }
  return false;
}

/// Waits while the node applies committed entries, as after a restart. If it runs an older version,
/// the result is the cluster map's.
std::vector<SurvivingReplica> ReplicasOn(AdminSession& session, const NodeView& node,
                                         const Json& keyspace) {
  std::vector<SurvivingReplica> replicas;
  for (std::int64_t backlog_before = INT64_MAX;; SleepFor(kSurvivorPause)) {
    const auto listed = AskSurvivor(session, node, keyspace["name"].Text(), "salvage=replicas");
    if (!listed) break;
    const Json document = Json::Parse(*listed).value_or(Json());
    replicas.clear();
    std::int64_t backlog = 0;
    for (const Json& each : document["replicas"].items()) {
      backlog += std::max<std::int64_t>(each["commit"].Int() - each["applied"].Int(), 0);
      // A replica with an empty state may be waiting for its first snapshot.
      if (each["logged"].Bool() ? each["applied"].Int() == 0
                                : !IsActiveReplica(keyspace, each["shard"].Int(), node)) {
        continue;
      }
      replicas.push_back({&node, each["shard"].Int(), each["applied"].Int(), each["last"].Int()});
    }
    if (backlog == 0 || backlog >= backlog_before) return replicas;
    backlog_before = backlog;
  }
  replicas.clear();
  for (const Json& shard : keyspace["shards"].items()) {
    if (IsActiveReplica(keyspace, shard["id"].Int(), node))
      replicas.push_back({.node = &node, .shard = shard["id"].Int()});
  }
  return replicas;
}

/// For a keyspace that one node reads whole: chooses the node with the highest revision.
void ChooseOneSurvivor(AdminSession& session, const std::vector<NodeView>& survivors,
                       SalvagePlan& plan) {
  const std::string path = fmt::format("/keyspaces/{}/backup", plan.keyspace["name"].Text());
  std::int64_t furthest = -1;
  for (const NodeView& node : survivors) {
    const auto ask = [&](std::string query) {
      return session.Ask(
          {.node = node.admin, .method = "POST", .path = path, .query = std::move(query)},
          kSurvivorTimeout);
    };
    const auto begun = ask("alone=1");
    if (!begun) {
      if (begun.error().code != ErrorCode::kNotReplica) plan.why_lost = begun.error().message;
      continue;
    }
    const Json cut = Json::Parse(*begun).value_or(Json());
    std::ignore = ask(fmt::format("cut={}&end=1", cut["cut"].Text()));
    if (cut["revision"].Int() <= furthest) continue;
    furthest = cut["revision"].Int();
    plan.sources = {{node.name, node.admin, ""}};
    plan.moment = cut["moment"].Text();
  }
  std::erase_if(plan.replicas, [&plan](const SurvivingReplica& replica) {
    return plan.sources.empty() || replica.node->name != plan.sources.front().name;
  });
}

/// Adds the furthest replica of each shard to the sources, in the order of the shards, and to
/// `chosen`. Returns the shards that have none.
std::vector<std::int64_t> ChooseShardSources(SalvagePlan& plan,
                                             std::vector<SurvivingReplica>& chosen) {
  std::map<std::int64_t, SurvivingReplica> furthest;
  for (const SurvivingReplica& replica : plan.replicas) {
    SurvivingReplica& best = furthest.try_emplace(replica.shard, replica).first->second;
    if (replica.applied > best.applied) best = replica;
  }
  std::vector<std::int64_t> lost;
  for (const Json& shard : plan.keyspace["shards"].items()) {
    const auto found = furthest.find(shard["id"].Int());
    if (found == furthest.end()) {
      lost.push_back(shard["id"].Int());
      continue;
    }
    const NodeView& node = *chosen.emplace_back(found->second).node;
    auto source = std::ranges::find(plan.sources, node.name, &BackupSource::name);
    if (source == plan.sources.end())
      source = plan.sources.insert(source, BackupSource{node.name, node.admin, ""});
    source->shards += fmt::format("{}{}", source->shards.empty() ? "" : ",", found->first);
  }
  plan.moment = fmt::format("{} of {} shards", chosen.size(), chosen.size() + lost.size());
  return lost;
}

/// The first source also saves the list of streams and the consumer groups' offsets, which are in
/// the default stream keyspace.
void PlanStreamLists(AdminSession& session, const std::vector<NodeView>& survivors,
                     const Json& keyspaces, SalvagePlan& plan) {
  const std::int64_t first = plan.keyspace["shards"].items().front()["id"].Int();
  if (plan.replicas.front().shard != first)
    plan.sources.front().shards += fmt::format(",{}", first);
  if (plan.replicas.front().applied == 0) {
    plan.losses.push_back(
        fmt::format("The offsets of consumer groups are missing: {} runs an older version.",
                    plan.sources.front().name));
  }
  for (const Json& groups : keyspaces.items()) {
    if (groups["name"].Text() != keyspace::kStreamKeyspace) continue;
    const std::vector<Json>& shards = groups["shards"].items();
    bool has_list = false;
    for (const NodeView& node : survivors) {
      const std::vector<SurvivingReplica> replicas = ReplicasOn(session, node, groups);
      has_list =
          has_list || (!replicas.empty() && replicas.front().shard == shards.front()["id"].Int());
      if (node.name != plan.sources.front().name || replicas.size() >= shards.size()) continue;
      plan.losses.push_back(fmt::format(
          "The offsets of some consumer groups may be missing: {} has {} of the {} shards that "
          "store them.",
          node.name, replicas.size(), shards.size()));
    }
    if (!has_list) {
      plan.losses.emplace_back(
          "The list of streams is lost. Only the streams that a survivor remembers are saved.");
    }
  }
}

}  // namespace

// An older node refuses a request for the cut 0 without a block, instead of opening a cut.
Result<std::string> AskSurvivor(AdminSession& session, const NodeView& node,
                                const std::string& keyspace, const std::string& query,
                                const std::string& body) {
  for (int attempt = 1;; ++attempt) {
    Result<std::string> response =
        session.Ask({.node = node.admin,
                     .method = "POST",
                     .path = fmt::format("/keyspaces/{}/backup", keyspace),
                     .query = "cut=0&" + query,
                     .body = body},
                    kSurvivorTimeout);
    if (response || attempt == kSurvivorAttempts) return response;
    const ErrorCode code = response.error().code;
    if (code == ErrorCode::kInvalidArgument || code == ErrorCode::kTooFewReplicas) return response;
    SleepFor(kSurvivorPause);
  }
}

void WarnOfUnappliedEntries(const std::vector<SurvivingReplica>& replicas,
                            BackedUpKeyspace& saved) {
  std::int64_t entries = 0;
  for (const SurvivingReplica& replica : replicas)
    entries += std::max<std::int64_t>(replica.last - replica.applied, 0);
  if (entries == 0) return;
  saved.warnings.push_back(fmt::format(
      "Log entries that are not known to be committed were left out: {}. They may include the last "
      "acknowledged writes.",
      entries));
}

SalvagePlan PlanSalvage(AdminSession& session, const std::vector<NodeView>& survivors,
                        const Json& keyspace, const Json& keyspaces) {
  SalvagePlan plan{.keyspace = keyspace, .why_lost = "no reachable node has a replica"};
  for (const NodeView& node : survivors) plan.survivors.push_back(&node);
  const std::string& replication = keyspace["replication"].Text();
  const keyspace::Traits* const traits = keyspace::FindTraits(replication);
  if (traits == nullptr) {
    plan.why_lost = "this version does not know its replication protocol";
    return plan;
  }
  if (traits->model == keyspace::Model::kRegisters || replication == "pbft") {
    plan.why_lost = fmt::format("a majority is needed to read a {} keyspace", replication);
    plan.salvageable = false;
    return plan;
  }
  for (const NodeView& node : survivors)
    std::ranges::copy(ReplicasOn(session, node, keyspace), std::back_inserter(plan.replicas));
  const std::string& partition = keyspace["partition"].Text();
  std::vector<SurvivingReplica> chosen;
  if (partition == "range") {
    // SalvageRanges goes by the bounds that the replicas have, which the map may not show.
    ChooseShardSources(plan, chosen);
    return plan;
  }
  const bool streams = HasStreams(keyspace);
  if (partition == "token" || (!streams && traits->model != keyspace::Model::kCells)) {
    ChooseOneSurvivor(session, survivors, plan);
    return plan;
  }
  const std::vector<std::int64_t> lost = ChooseShardSources(plan, chosen);
  plan.replicas = std::move(chosen);
  if (!lost.empty()) {
    plan.losses.push_back(fmt::format("The {} of these shards are missing: {}.",
                                      streams ? "records in the partitions" : "keys",
                                      fmt::join(lost, ", ")));
  }
  if (streams && !plan.sources.empty()) PlanStreamLists(session, survivors, keyspaces, plan);
  return plan;
}

Result<BackedUpKeyspace> Salvage(AdminSession& session, const ClusterChoice& cluster,
                                 const SalvagePlan& plan, OpenBackup& backup) {
  if (plan.keyspace["partition"].Text() == "range") return SalvageRanges(session, plan, backup);
  const BackupCopy copy{.session = session, .cluster = cluster, .survivors = plan.sources};
  COT_ASSIGN(BackedUpKeyspace saved, CopyOut(copy, plan.keyspace, &backup));
  saved.warnings = plan.losses;
  // A cut of tables reads from all nodes that it can reach, and names the other shards.
  const std::string& moment = saved.parts.front().moment;
  if (const std::size_t at = moment.find(keyspace::kWithoutShards); at != moment.npos) {
    saved.warnings.push_back(fmt::format("The rows of these shards are missing: {}.",
                                         moment.substr(at + keyspace::kWithoutShards.size())));
  }
  saved.partial = !saved.warnings.empty();
  WarnOfUnappliedEntries(plan.replicas, saved);
  if (HasStreams(plan.keyspace) && plan.replicas.size() > 1) {
    saved.warnings.emplace_back(
        "Kafka transactions that were open are aborted. One that was committing may be saved in "
        "only some of its partitions.");
  }
  return saved;
}

}  // namespace coterie::cli
