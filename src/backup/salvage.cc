#include "backup/salvage.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/process.h"
#include "keyspace/promise.h"
#include "resilience/backoff.h"

namespace coterie::cli {
namespace {

constexpr Duration kSurvivorTimeout = 20s;
constexpr Duration kSurvivorPollInterval = 500ms;
constexpr int kSurvivorAttempts = 4;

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

/// Waits while the node applies committed entries, as after a restart. Sets `method` to how that
/// node salvages the keyspace.
Result<std::vector<SurvivingReplica>> ReplicasOn(AdminSession& session, const NodeView& node,
                                                 const Json& keyspace, Json& method) {
  std::vector<SurvivingReplica> replicas;
  for (std::int64_t backlog_before = INT64_MAX;; SleepFor(kSurvivorPollInterval)) {
    COT_ASSIGN(const std::string listed,
               AskSurvivor(session, node, keyspace["name"].Text(), "salvage=replicas"));
    const Json document = Json::Parse(listed).value_or(Json());
    method = document["method"];
    replicas.clear();
    std::int64_t backlog = 0;
    for (const Json& each : document["replicas"].items()) {
      backlog += std::max<std::int64_t>(each["commit"].Int() - each["applied"].Int(), 0);
      // A replica with an empty state may be waiting for its first snapshot.
      if (each["logged"].Bool() ? each["applied"].Int() == 0
                                : !IsActiveReplica(keyspace, each["shard"].Int(), node)) {
        continue;
      }
      replicas.push_back(
          {&node, each["shard"].Int(), each["applied"].Int(), each["unapplied_commands"].Int()});
    }
    if (backlog == 0 || backlog >= backlog_before) return replicas;
    backlog_before = backlog;
  }
}

/// For a keyspace that one node reads whole: chooses the node with the highest revision.
void ChooseOneSurvivor(AdminSession& session, const std::vector<NodeView>& survivors,
                       const std::string& shards, SalvagePlan& plan) {
  plan.sources.clear();
  const std::string path = fmt::format("/keyspaces/{}/backup", plan.keyspace["name"].Text());
  std::int64_t furthest = -1;
  for (const NodeView& node : survivors) {
    const auto ask = [&](std::string query) {
      return session.Ask(
          {.node = node.admin, .method = "POST", .path = path, .query = std::move(query)},
          kSurvivorTimeout);
    };
    const auto begun = ask("alone=1&shards=" + shards);
    if (!begun) {
      if (begun.error().code != ErrorCode::kNotReplica) plan.why_lost = begun.error().message;
      continue;
    }
    const Json cut = Json::Parse(*begun).value_or(Json());
    std::ignore = ask(fmt::format("cut={}&end=1", cut["cut"].Text()));
    if (cut["revision"].Int() <= furthest) continue;
    furthest = cut["revision"].Int();
    plan.sources = {{node.name, node.admin, shards}};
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

/// The first source also saves the catalog, which the cut of the first shard has. `method`: what
/// that node has said.
void PlanCatalog(const Json& method, SalvagePlan& plan) {
  const std::int64_t first = plan.keyspace["shards"].items().front()["id"].Int();
  if (plan.replicas.front().shard != first)
    plan.sources.front().shards += fmt::format(",{}", first);
  for (const Json& loss : method["catalog_losses"].items()) plan.losses.push_back(loss.Text());
}

}  // namespace

// `cut` selects the route that the owner of a data directory may call, and that is not audited.
Result<std::string> AskSurvivor(AdminSession& session, const NodeView& node,
                                const std::string& keyspace, const std::string& query,
                                const std::string& body) {
  resilience::Backoff backoff(resilience::kBackgroundRetry);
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
    SleepFor(backoff.Next());
  }
}

void WarnOfUnappliedEntries(const std::vector<SurvivingReplica>& replicas,
                            BackedUpKeyspace& saved) {
  std::int64_t entries = 0;
  for (const SurvivingReplica& replica : replicas) entries += replica.unapplied_commands;
  if (entries == 0) return;
  saved.partial = true;
  saved.warnings.push_back(fmt::format(
      "Log entries that are not known to be committed were left out: {}. They may include the last "
      "acknowledged writes.",
      entries));
}

SalvagePlan PlanSalvage(AdminSession& session, const std::vector<NodeView>& survivors,
                        const Json& keyspace) {
  SalvagePlan plan{.keyspace = keyspace, .why_lost = "no reachable node has a replica"};
  std::map<std::string, Json> methods;  // by node
  for (const NodeView& node : survivors) {
    plan.survivors.push_back(&node);
    Json& method = methods[node.name];
    const auto replicas = ReplicasOn(session, node, keyspace, method);
    if (!replicas) {
      if (replicas.error().code != ErrorCode::kNoKeyspace) {
        plan.losses.push_back(fmt::format("The replicas on {} were not read: {}", node.name,
                                          Describe(replicas.error())));
      }
      continue;
    }
    std::ranges::copy(*replicas, std::back_inserter(plan.replicas));
    plan.method = method;
  }
  if (plan.method.IsNull()) {
    if (!plan.losses.empty()) plan.why_lost = plan.losses.front();
    return plan;
  }
  const std::string source = plan.method["source"].Text();
  if (source != "pages" && source != "one_node" && source != "each_shard") {
    plan.why_lost = source == "none" ? plan.method["caveat"].Text() : "this version cannot read it";
    return plan;
  }
  std::vector<SurvivingReplica> chosen;
  const std::vector<std::int64_t> lost = ChooseShardSources(plan, chosen);
  // SalvageRanges goes by the bounds that the replicas have, which the map may not show.
  if (source == "pages" || chosen.empty()) return plan;
  if (!lost.empty()) {
    plan.losses.push_back(fmt::format("The {} of these shards are missing: {}.",
                                      plan.method["contents"].Text(), fmt::join(lost, ", ")));
  }
  if (source == "one_node") {
    std::string shards;
    for (const SurvivingReplica& replica : chosen)
      shards += fmt::format("{}{}", shards.empty() ? "" : ",", replica.shard);
    ChooseOneSurvivor(session, survivors, shards, plan);
    return plan;
  }
  plan.replicas = std::move(chosen);
  if (plan.method["has_catalog"].Bool()) PlanCatalog(methods[plan.sources.front().name], plan);
  return plan;
}

Result<BackedUpKeyspace> Salvage(AdminSession& session, const ClusterChoice& cluster,
                                 const SalvagePlan& plan, OpenBackup& backup) {
  if (plan.method["source"].Text() == "pages") return SalvageRanges(session, plan, backup);
  const BackupCopy copy{.session = session, .cluster = cluster, .survivors = plan.sources};
  COT_ASSIGN(BackedUpKeyspace saved, CopyOut(copy, plan.keyspace, &backup));
  saved.warnings = plan.losses;
  saved.partial = !saved.warnings.empty();
  WarnOfUnappliedEntries(plan.replicas, saved);
  const std::string& caveat = plan.method["caveat"].Text();
  if (!caveat.empty() && plan.replicas.size() > 1) saved.warnings.push_back(caveat);
  return saved;
}

}  // namespace coterie::cli
