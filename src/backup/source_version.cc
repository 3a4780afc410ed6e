#include "backup/source_version.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/feature.h"
#include "client/process.h"
#include "node/host/config.h"
#include "resilience/backoff.h"

namespace coterie::cli {
namespace {

constexpr Duration kActivationTimeout = 5s;

/// Waits briefly for `wanted`, since a node that has just started may have an old map, or none.
Result<std::uint32_t> AwaitActiveVersion(const ClusterChoice& cluster, std::uint32_t wanted) {
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (const Instant give_up = MonotonicNow() + kActivationTimeout;; SleepFor(backoff.Next())) {
    COT_ASSIGN(const Json status,
               AskCluster(cluster, {.method = "GET", .path = "/status"}, kChangePatience));
    const auto active = static_cast<std::uint32_t>(status["active_version"].Int());
    if (active < std::max(wanted, kPreviousVersion) && MonotonicNow() < give_up) continue;
    COT_TRY(CheckSupportedVersion(active));
    return active;
  }
}

}  // namespace

Status CheckSupportedVersion(std::uint32_t active_version) {
  if (active_version >= kPreviousVersion && active_version <= node::kNewestVersion) return Ok();
  return Fail(ErrorCode::kUnimplemented,
              fmt::format("The cluster's format version is {}, and this `coterie` works with {} "
                          "and {}. Use the `coterie` of the cluster's release.",
                          active_version, kPreviousVersion, node::kNewestVersion));
}

Result<std::uint32_t> SupportedVersionOf(const ClusterChoice& cluster) {
  return AwaitActiveVersion(cluster, 0);
}

Status RecordSourceVersion(const ClusterChoice& cluster, BackupManifest& manifest) {
  COT_ASSIGN(const std::uint32_t active, SupportedVersionOf(cluster));
  manifest.source_version = std::max(manifest.source_version, active);
  return Ok();
}

Status CheckSourceVersion(const ClusterChoice& cluster, const BackupManifest& manifest) {
  COT_ASSIGN(const std::uint32_t active, AwaitActiveVersion(cluster, manifest.source_version));
  if (active >= manifest.source_version) return Ok();
  return Fail(ErrorCode::kUnimplemented,
              fmt::format("The backup needs cluster version {}, and {} is active. Upgrade all "
                          "nodes, and run `coterie upgrade finalize` if the version is held.",
                          manifest.source_version, active));
}

}  // namespace coterie::cli
