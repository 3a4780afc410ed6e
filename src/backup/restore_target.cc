#include "backup/restore_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <utility>
#include <vector>

#include "backup/restore_placement.h"
#include "client/keyspace_view.h"
#include "keyspace/files.h"
#include "keyspace/placement_rules.h"
#include "keyspace/sites.h"
#include "mesh/keys.h"

namespace coterie::cli {
namespace {

/// As node::kDefaultReplicas.
constexpr std::uint32_t kRedundantReplicas = 3;

/// A keyspace that grew by splits may have more split keys than one declaration can hold. The
/// larger shards that result split again as they fill.
void ThinSplitKeys(keyspace::Promise& promise) {
  constexpr std::size_t kSplitKeysBytesMax = 2U << 20;
  constexpr std::size_t kKeyOverheadBytes = 4;
  std::size_t bytes = 0;
  for (const std::string& key : promise.split_at) bytes += key.size() + kKeyOverheadBytes;
  if (bytes <= kSplitKeysBytesMax) return;
  std::vector<std::string> kept;
  for (std::size_t i = 1; i < promise.split_at.size(); i += 2)
    kept.push_back(std::move(promise.split_at[i]));
  promise.split_at = std::move(kept);
  promise.shards = static_cast<std::uint32_t>(promise.split_at.size()) + 1;
  ThinSplitKeys(promise);
}

void SetRestoredReplicas(keyspace::Promise& promise, std::uint32_t replicas) {
  promise.replicas = replicas;
  promise.data_centers.clear();
  promise.read = std::min(promise.read, replicas);
  promise.write = std::min(promise.write, replicas);
  promise.copies = std::min(promise.copies, replicas - 1);
}

/// A number of replicas that no operator has chosen follows the size of this cluster.
void FitReplicas(const BackedUpKeyspace& from, std::uint32_t nodes, keyspace::Promise& promise) {
  const std::uint32_t had = promise.replicas;
  const std::uint32_t usual = std::min(nodes, kRedundantReplicas);
  const bool placed =
      !keyspace::IsDefault(promise.placement) || !from.declared["spans"].items().empty();
  // Backups of version 11 and earlier do not say who chose.
  if (promise.name == keyspace::kFilesKeyspace || promise.name == mesh::kMeshKeyspace)
    promise.default_replicas = promise.default_replicas || had > nodes || had == usual;
  if (promise.default_replicas) promise.replicas = std::clamp(had, placed ? 1U : usual, nodes);
  if (promise.replicas != had) {
    fmt::print(stderr, "Note: '{}' had {} replicas, and gets {}: {}.\n", promise.name, had,
               promise.replicas,
               had > nodes ? "this cluster has no more nodes" : "the default of this cluster");
  } else if (had == 1 && usual == kRedundantReplicas && !placed && !keyspace::HasSites(promise)) {
    fmt::print(stderr,
               "Warning: '{0}' gets one replica, as in the backup, and so survives no failure. "
               "`coterie keyspace alter {0} --replicas 3` changes that.\n",
               promise.name);
  }
}

Result<std::uint32_t> CountStayingNodes(const ClusterChoice& cluster) {
  COT_ASSIGN(const Json map, NewestMap(cluster, "/nodes", kChangePatience));
  const auto staying = std::ranges::count_if(
      map["nodes"].items(), [](const Json& node) { return !node["draining"].Bool(); });
  return std::max(static_cast<std::uint32_t>(staying), 1U);
}

}  // namespace

Result<keyspace::Promise> PromiseLike(const Json& declared) {
  COT_ASSIGN(keyspace::Promise promise, PromiseFromJson(declared));
  promise.default_replicas = declared["default_replicas"].Bool();
  ThinSplitKeys(promise);
  return promise;
}

Result<keyspace::Promise> PromiseToRestore(const RestoreSpec& spec, const BackedUpKeyspace& from,
                                           const std::string& name, const Json* replaced) {
  COT_ASSIGN(keyspace::Promise promise, PromiseLike(from.declared));
  promise.name = name;
  promise.placement = PlacementToRestore(spec, from, replaced);
  COT_ASSIGN(const std::uint32_t nodes, CountStayingNodes(spec.cluster));
  if (spec.replicas != 0) {
    SetRestoredReplicas(promise, spec.replicas);
    promise.default_replicas =
        name == keyspace::kFilesKeyspace && spec.replicas == std::min(nodes, kRedundantReplicas);
  } else {
    FitReplicas(from, nodes, promise);
  }
  if (promise.replicas > nodes && !keyspace::HasSites(promise)) {
    return Fail(ErrorCode::kTooFewNodes,
                fmt::format("Keyspace '{0}' wants {1} replicas, and {2} nodes are available. "
                            "Pass --replicas {2}.",
                            name, promise.replicas, nodes));
  }
  COT_TRY(keyspace::Complete(promise));
  return promise;
}

Result<keyspace::Promise> PromiseForCopyOfMain(const ClusterChoice& cluster,
                                               const std::string& name) {
  COT_ASSIGN(const std::uint32_t nodes, CountStayingNodes(cluster));
  return keyspace::Complete({.name = name, .replicas = std::min(nodes, kRedundantReplicas)});
}

Result<Json> CreateForRestore(const ClusterChoice& cluster, const keyspace::Promise& promise,
                              bool name_database) {
  return AskCluster(cluster,
                    {.method = "POST",
                     .path = "/keyspaces",
                     .query = promise.default_replicas ? "default_replicas=1" : "",
                     .body = DeclarationOf(promise, name_database)},
                    kChangePatience);
}

Status CheckEmpty(const BackupCopy& reading, const Json& declared) {
  COT_ASSIGN(const BackedUpKeyspace held, CopyOut(reading, declared, nullptr));
  const storage::BackupDigest digest = held.digest();
  if (digest.records == 0 && (digest.passing == 0 || HasRedisModel(declared))) return Ok();
  return Fail(ErrorCode::kNotEmpty, fmt::format("Keyspace '{}' is not empty: it holds {} records.",
                                                held.name, digest.records));
}

std::unexpected<Error> PartlyApplied(Error error, const std::string& state) {
  error.outcome = Outcome::kUnknown;
  if (!error.message.empty()) error.message += error.message.ends_with('.') ? " " : ". ";
  error.message += state;
  return std::unexpected(std::move(error));
}

}  // namespace coterie::cli
