#include "replication/primary/succession.h"

#include <algorithm>

#include "replication/primary/mutants.h"

namespace coterie::primary {
namespace {

/// Whether the log ends where this epoch is to begin. It does, unless the disk has lost some.
bool HasAll(const Leadership& leadership, const Replica& replica) {
  const auto begun = std::ranges::find(leadership.beginnings, leadership.epoch, &Beginning::epoch);
  return begun == leadership.beginnings.end() || replica.position.last == begun->after;
}

}  // namespace

Step NextStep(const Leadership& leadership, const Replica& replica) {
  if (replica.epoch > leadership.epoch) return {};
  if (replica.epoch < leadership.epoch) return Follow{leadership.epoch, NodeId()};
  if (replica.leads || replica.leader != NodeId()) return {};
  const auto diverges = DivergesAfter(leadership.beginnings, replica.position);
  if (diverges && !COT_PRIMARY_MUTANT(kSkipRewind)) return Rewind{*diverges};
  if (leadership.primary == NodeId()) {
    const auto known = std::ranges::find(leadership.positions, replica.self, &Position::node);
    if (!replica.settled || known != leadership.positions.end()) return {};
    return Report{leadership.epoch, replica.position};
  }
  if (leadership.primary != replica.self) return Follow{leadership.epoch, leadership.primary};
  // Whoever has started again, has given up, or has lost what it reported lets another lead.
  if (replica.spent || !HasAll(leadership, replica)) {
    return Vacate{leadership.epoch, true, replica.heir};
  }
  return Follow{leadership.epoch, replica.self};
}

std::optional<Change> Rule(const Leadership& leadership, const keyspace::Promise& promise,
                           std::span<const NodeId> gone, const Leases& leases, Instant since,
                           Duration patience, Instant now) {
  if (leadership.primary != NodeId()) {
    const bool removed = std::ranges::find(gone, leadership.primary) != gone.end();
    if (!removed && !leases.HasLapsed(leadership.primary, since, now)) return std::nullopt;
    return Vacate{leadership.epoch};
  }
  // The former primary may go on renewing its lease for other shards. Those answers do not name
  // this one, so only what it was given before the vacancy counts.
  const bool over = leadership.released || leases.IsOver(leadership.former, since, now);
  if (!over || !SuccessorOf(leadership, promise, gone)) return std::nullopt;
  if (!AllReported(leadership, gone) && now < since + patience) return std::nullopt;
  return Appoint{leadership.epoch};
}

}  // namespace coterie::primary
