// What operators see of the leaderless keyspaces.

#include "keyspace/traits.h"
#include "node/leaderless/state.h"

namespace coterie::node {
namespace {

double Seconds(std::int64_t ms) { return static_cast<double>(ms) / 1000; }

}  // namespace

void LeaderlessReplicas::Tell(MetricSamples& out) const {
  const Stats now = stats();
  out.Add(Metric::kLeaderlessWritten, now.written);
  out.Add(Metric::kLeaderlessApplied, now.applied);
  out.Add(Metric::kLeaderlessResent, now.resent);
  out.Add(Metric::kLeaderlessPulled, now.pulled);
  out.Add(Metric::kLeaderlessReconciled, now.reconciled);

  out.Add(Metric::kLaneShards, state_->slots.size(), {std::to_string(state_->host.lane)});

  const placement::ClusterMapPtr map = state_->host.control.map();
  const Clocks clock = clocks();
  if (state_->host.lane == 0) {
    for (const auto& [peer, ms] : clock.ahead_ms)
      out.Add(Metric::kClockAhead, Seconds(ms), {map->NameOf(peer)});
    out.Add(Metric::kClockAheadOfDate, Seconds(clock.ahead_of_date_ms));
    out.Add(Metric::kClockAheadLimit, Seconds(clock.drift_max_ms));
  }
  out.Add(Metric::kClockRefusedWrites, clock.writes_refused);
  out.Add(Metric::kClockRefusedMutations, clock.mutations_refused);

  for (const auto& [name, keyspace] : map->keyspaces) {
    if (keyspace::TraitsOf(keyspace.promise).agreement != keyspace::Agreement::kNone) continue;
    out.Add(Metric::kLeaderlessConflicts, conflicts(keyspace).count, {name});
    for (const Lag& lag : this->lag(keyspace)) {
      const std::string peer = map->NameOf(lag.node);
      out.Add(Metric::kLeaderlessPendingMutations, lag.mutations, {name, peer});
      out.Add(Metric::kLeaderlessPendingBytes, lag.bytes, {name, peer});
    }
    double tombstones = 0;
    for (const auto& [id, slot] : state_->slots) {
      if (keyspace.shards.Find(id) != nullptr) tombstones += state_->store.tombstones(id);
    }
    out.Add(Metric::kLeaderlessTombstones, tombstones, {name});
  }
}

}  // namespace coterie::node
