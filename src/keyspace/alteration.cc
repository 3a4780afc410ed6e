#include "keyspace/alteration.h"

#include <fmt/format.h>

#include <tuple>
#include <utility>

#include "keyspace/data_model.h"
#include "keyspace/pbft.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

std::unexpected<Error> Stays(std::string_view what, auto before, auto after, std::string_view why) {
  return Fail(ErrorCode::kPromiseContradiction,
              fmt::format("Cannot change {} from {} to {}: {}.", what, before, after, why));
}

/// What is in a keyspace is laid out for these.
Status CheckKept(const Promise& before, const Promise& after) {
  constexpr std::string_view kAnew = "create another keyspace and copy the data with a client";
  if (after.replication != before.replication) {
    return Stays("replication", ToText(before.replication), ToText(after.replication), kAnew);
  }
  if (HoldsRedis(before) && !HoldsRedis(after)) {
    return Stays("partition", ToText(before.partition), ToText(after.partition),
                 "a keyspace keeps the Redis model; create another keyspace");
  }
  if (HoldsRedis(after) && !HoldsRedis(before) && !ConvertsToRedis(before, after)) {
    return Stays("partition", ToText(before.partition), ToText(after.partition),
                 "only a plain raft keyspace can be converted to the Redis model");
  }
  if ((after.partition != before.partition && !HoldsRedis(after)) || !after.split_at.empty()) {
    return Stays("partition", ToText(before.partition), ToText(after.partition),
                 "range shards are split and merged with `coterie shard`");
  }
  if (after.conflict != before.conflict) {
    return Stays("conflict", ToText(before.conflict), ToText(after.conflict),
                 "the stored data depends on it; create another keyspace");
  }
  if (after.shards != before.shards) {
    return Stays("shards", before.shards, after.shards,
                 "keys are assigned to shards by hash; create another keyspace");
  }
  if (after.replicas < before.replicas && MovesSeldom(before)) {
    return Stays("replicas", before.replicas, after.replicas,
                 "the remaining replicas could include all faulty ones");
  }
  if (after.replicas != before.replicas && HasSites(before)) {
    return Stays("replicas", before.replicas, after.replicas,
                 "each site's leader depends on a fixed majority");
  }
  if (MovesSeldom(before) && (after.write == 1) != (before.write == 1)) {
    return Stays("write", before.write, after.write,
                 "sharing of failure domains is decided when the replicas are placed");
  }
  return Ok();
}

}  // namespace

Result<Promise> Altered(const Promise& before, Promise after) {
  // As many failure domains as there are replicas, however many those are.
  if (MovesSeldom(before) && after.write == before.replicas) after.write = after.replicas;
  COT_TRY(CheckKept(before, after));
  // Of one that is partitioned by range the map has the shards, however many there are by now.
  const bool by_range = before.partition == Partition::kRange;
  if (by_range) after.shards = 0;
  COT_ASSIGN(after, Complete(std::move(after)));
  if (by_range) after.shards = before.shards;
  return after;
}

bool ChangesAck(const Promise& before, const Promise& after) {
  return std::tuple(before.ack, before.copies, before.on_timeout) !=
         std::tuple(after.ack, after.copies, after.on_timeout);
}

std::vector<std::string> NotesOnAlteration(const Promise& before, const Promise& after) {
  std::vector<std::string> notes;
  const bool has_quorums = TraitsOf(after).has_quorums;
  const bool met = before.read + before.write > before.replicas;
  const bool meets = after.read + after.write > after.replicas;
  // Those that join have everything; of those that were there any may leave.
  if (has_quorums && meets && after.read + before.write <= before.replicas) {
    notes.push_back(
        fmt::format("Earlier writes may be on only {} of {} replicas, so a read with R={} may miss "
                    "them until `coterie keyspace digest` reports convergence.",
                    before.write, before.replicas, after.read));
  }
  if (has_quorums && met && !meets) {
    notes.push_back(
        fmt::format("Reads may now miss acknowledged writes: R={} plus W={} does not exceed N={}.",
                    after.read, after.write, after.replicas));
  }
  if (after.durability < before.durability) {
    notes.push_back("Earlier writes become durable with the next write to their shard.");
  }
  if (after.replicas > before.replicas) {
    notes.push_back(
        "The new replicas count once they have caught up; see `coterie keyspace list`.");
  }
  if (!after.placement.confined_to.empty() &&
      after.placement.confined_to != before.placement.confined_to) {
    notes.emplace_back(
        "Replicas in other data centers keep receiving writes until they have moved; `coterie "
        "status` counts the shards that still have one.");
  }
  if (ConvertsToRedis(before, after)) {
    notes.emplace_back(
        "The keyspace is converted while it serves; `coterie jobs` shows the progress. It no "
        "longer has leases or reads at earlier revisions, and it cannot be converted back.");
  }
  return notes;
}

}  // namespace coterie::keyspace
