#include "cli/verify/sync_probe.h"

#include <string>
#include "base/text.h"
#include "runtime/real/real_world.h"
#include "verify/protocols/redis_client.h"

namespace coterie::cli {
namespace {

constexpr std::int64_t kSyncProbeWrites = 30;

/// The counter of each node.
Result<std::vector<std::int64_t>> ReadSyncCounters(AdminSession& session,
                                                   const verify::Target& target) {
  constexpr std::string_view kMetric = "\ncoterie_wal_syncs_total ";
  std::vector<std::int64_t> counters;
  for (const runtime::Address& node : target.admin) {
    COT_ASSIGN(const std::string metrics, session.Ask({node, "GET", "/metrics"}, 10s));
    const std::size_t found = metrics.find(kMetric);
    if (found == std::string::npos) return Fail(ErrorCode::kMalformed);
    const std::string_view rest = std::string_view(metrics).substr(found + kMetric.size());
    const auto count = text::ParseUnsigned(rest.substr(0, rest.find('\n')));
    if (!count || *count > std::uint64_t{1} << 53) return Fail(ErrorCode::kMalformed);
    counters.push_back(static_cast<std::int64_t>(*count));
  }
  return counters;
}

Result<verify::SyncCount> ProbeSyncs(AdminSession& session, const verify::Target& target) {
  COT_ASSIGN(const auto client, BlockOn(session.world(), verify::RedisClient::Connect(&target, 0)));
  COT_ASSIGN(const std::vector<std::int64_t> before, ReadSyncCounters(session, target));
  verify::SyncCount count;
  for (; count.writes < kSyncProbeWrites; ++count.writes) {
    COT_TRY(
        BlockOn(session.world(), client->Call({"SET", "fsyncs", std::to_string(count.writes)})));
  }
  COT_ASSIGN(const std::vector<std::int64_t> after, ReadSyncCounters(session, target));
  for (std::size_t node = 0; node < after.size(); ++node) {
    if (after[node] < before[node]) return Fail(ErrorCode::kStopped, "A node has restarted.");
    count.syncs += after[node] - before[node];
  }
  return count;
}

}  // namespace

std::optional<verify::SyncCount> CountSyncs(AdminSession& session, const verify::Target& target) {
  const Result<verify::SyncCount> count = ProbeSyncs(session, target);
  return count ? std::optional(*count) : std::nullopt;
}

}  // namespace coterie::cli
