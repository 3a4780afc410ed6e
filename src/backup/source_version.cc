#include "backup/source_version.h"

#include <fmt/format.h>

#include <string_view>

#include "base/feature.h"
#include "client/process.h"
#include "keyspace/files.h"
#include "resilience/backoff.h"

namespace coterie::cli {
namespace {

constexpr const char* kSourceVersion = "source_version";

void RecordSourceVersion(std::uint32_t version, Json& saved) {
  if (IsRecordedVersion(version) && version > saved[kSourceVersion].Int())
    saved.Replace(kSourceVersion, std::int64_t{version});
}

Status CheckSourceVersion(const ClusterChoice& cluster, const Json& saved, std::string_view what) {
  const auto version = static_cast<std::uint32_t>(saved[kSourceVersion].Int());
  if (!IsRecordedVersion(version)) return Ok();
  return AwaitClusterVersion(
      cluster, version, fmt::format("The backup of {} needs cluster version {}", what, version));
}

}  // namespace

Result<std::uint32_t> ActiveVersionOf(const ClusterChoice& cluster) {
  COT_ASSIGN(const Json status,
             AskCluster(cluster, {.method = "GET", .path = "/status"}, kChangePatience));
  return static_cast<std::uint32_t>(status["active_version"].Int());
}

Result<bool> ReachesVersion(const ClusterChoice& cluster, std::uint32_t version, Duration limit) {
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (const Instant give_up = MonotonicNow() + limit;; SleepFor(backoff.Next())) {
    COT_ASSIGN(const std::uint32_t active, ActiveVersionOf(cluster));
    if (active >= version || MonotonicNow() >= give_up) return active >= version;
  }
}

Status AwaitClusterVersion(const ClusterChoice& cluster, std::uint32_t version,
                           const std::string& reason) {
  COT_ASSIGN(const bool reached, ReachesVersion(cluster, version, 5s));
  if (reached) return Ok();
  return Fail(ErrorCode::kUnimplemented, reason + "; upgrade all nodes.");
}

bool IsRecordedVersion(std::uint32_t version) {
  return HasFeature(version, Feature::kSqlRowVersions);
}

void RecordVersionOfUsers(std::uint32_t version, Json& users) {
  RecordSourceVersion(version, users);
}

void RecordVersionOfKeyspace(std::uint32_t version, Json& declared) {
  // The files have checks of their own (file_features.h).
  if (declared["partition"].Text() == "range" &&
      declared["name"].Text() != keyspace::kFilesKeyspace) {
    RecordSourceVersion(version, declared);
  }
}

Status CheckVersionOfUsers(const ClusterChoice& cluster, const Json& users) {
  return CheckSourceVersion(cluster, users, "the users");
}

Status CheckVersionOfKeyspace(const ClusterChoice& cluster, const Json& declared) {
  return CheckSourceVersion(cluster, declared, fmt::format("'{}'", declared["name"].Text()));
}

}  // namespace coterie::cli
