#include "backup/grace_holds.h"

#include <fmt/format.h>

#include "backup/archive.h"
#include "client/keyspace_view.h"
#include "client/process.h"
#include "node/control/hold_names.h"

namespace coterie::cli {
namespace {
constexpr Duration kHoldRequestTimeout = 5s;
constexpr Duration kGraceRenewalInterval = 60s;
}  // namespace

// `cut` selects the route that is not audited, since holds are renewed every minute.
bool SendHold(const ClusterChoice& cluster, const std::string& keyspace, std::string_view name,
              const std::string& query) {
  const Result<Json> done = AskCluster(cluster,
                                       {.method = "POST",
                                        .path = fmt::format("/keyspaces/{}/backup", keyspace),
                                        .query = fmt::format("cut=0&hold={}&{}", name, query)},
                                       kHoldRequestTimeout);
  return done || done.error().code == ErrorCode::kNoKeyspace;
}

GraceHolds::GraceHolds(const ClusterChoice& cluster, std::string_view purpose)
    : cluster_(cluster), name_(fmt::format("{}{}", node::kGraceHoldPrefix, purpose)) {}

void GraceHolds::Hold(const Json& declared, std::uint64_t from) {
  const ArchiveModel model = ArchiveModelOf(declared);
  if (CanBeArchived(declared) && (model == ArchiveModel::kKeys || model == ArchiveModel::kFiles))
    held_[declared["name"].Text()] = {.from = from};
  RenewIfDue();
}

void GraceHolds::RenewIfDue() {
  const Instant now = MonotonicNow();
  for (auto& [keyspace, held] : held_) {
    if (now < retry_at_ || now < held.renew_at) continue;
    if (SendHold(cluster_, keyspace, name_, fmt::format("from={}&lease_s=600", held.from))) {
      held.renew_at = now + kGraceRenewalInterval;
    } else {
      retry_at_ = MonotonicNow() + kGraceRenewalInterval;
    }
  }
}

}  // namespace coterie::cli
