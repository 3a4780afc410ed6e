#include "keyspace/traits.h"

#include <algorithm>
#include <array>

#include "base/assert.h"
#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"

namespace coterie::keyspace {
namespace {

constexpr std::array kKinds = {
    Traits{.replication = Replication::kRaft,
           .name = "raft",
           .agreement = Agreement::kLog,
           .model = Model::kKv,
           .sharding = Sharding::kOne,
           .membership = Membership::kLog,
           .shards_default = 1,
           .has_quorums = false,
           .counts_domains = false},
    Traits{.replication = Replication::kPaxos,
           .name = "paxos",
           .agreement = Agreement::kBallots,
           .model = Model::kRegisters,
           .sharding = Sharding::kHash,
           .membership = Membership::kMap,
           .shards_default = 16,
           .has_quorums = false,
           .counts_domains = false},
    Traits{.replication = Replication::kLeaderless,
           .name = "leaderless",
           .agreement = Agreement::kNone,
           .model = Model::kCells,
           .sharding = Sharding::kHash,
           .membership = Membership::kMap,
           .shards_default = 16,
           .has_quorums = true,
           .counts_domains = true},
    Traits{.replication = Replication::kPrimary,
           .name = "primary",
           .agreement = Agreement::kLog,
           .model = Model::kKv,
           .sharding = Sharding::kOne,
           .membership = Membership::kLog,
           .shards_default = 1,
           .appointed = true,
           .has_quorums = false,
           .counts_domains = false},
    // Its order is settled by votes as well, of all keys together.
    Traits{.replication = Replication::kPbft,
           .name = "pbft",
           .agreement = Agreement::kBallots,
           .model = Model::kRegisters,
           .sharding = Sharding::kOne,
           .membership = Membership::kMap,
           .shards_default = 1,
           .has_quorums = false,
           .counts_domains = false},
    Traits{.replication = Replication::kMultiLeader,
           .name = "multi-leader",
           .agreement = Agreement::kNone,
           .model = Model::kCells,
           .sharding = Sharding::kOne,
           .membership = Membership::kMap,
           .shards_default = 1,
           .has_quorums = true,
           .counts_domains = false},
};

constexpr Traits kByRange{.replication = Replication::kRaft,
                          .name = "raft",
                          .agreement = Agreement::kLog,
                          .model = Model::kRanges,
                          .sharding = Sharding::kRange,
                          .membership = Membership::kLog,
                          .shards_default = 1,
                          .has_quorums = false,
                          .counts_domains = false};

constexpr Traits kOfStreams{.replication = Replication::kRaft,
                            .name = "raft",
                            .agreement = Agreement::kLog,
                            .model = Model::kStreams,
                            .sharding = Sharding::kHash,
                            .membership = Membership::kLog,
                            .shards_default = 4,
                            .has_quorums = false,
                            .counts_domains = false};

constexpr Traits kOfEvents{.replication = Replication::kRaft,
                           .name = "raft",
                           .agreement = Agreement::kLog,
                           .model = Model::kEvents,
                           .sharding = Sharding::kOne,
                           .membership = Membership::kLog,
                           .shards_default = 1,
                           .has_quorums = false,
                           .counts_domains = false};

constexpr Traits kOfTables{.replication = Replication::kLeaderless,
                           .name = "leaderless",
                           .agreement = Agreement::kNone,
                           .model = Model::kTables,
                           .sharding = Sharding::kHash,
                           .membership = Membership::kMap,
                           .shards_default = 16,
                           .has_quorums = true,
                           .counts_domains = false};

constexpr Traits kOfRedis{.replication = Replication::kRaft,
                          .name = "raft",
                          .agreement = Agreement::kLog,
                          .model = Model::kKv,
                          .sharding = Sharding::kHash,
                          .membership = Membership::kLog,
                          .shards_default = 1,
                          .has_quorums = false,
                          .counts_domains = false};

// Asked for each command of a client: found without a search.
constexpr std::size_t PlaceOf(Replication replication) {
  return static_cast<std::size_t>(replication) - 1;
}
static_assert(std::ranges::all_of(kKinds, [](const Traits& kind) {
  return &kKinds[PlaceOf(kind.replication)] == &kind;
}));

}  // namespace

const Traits& TraitsOf(Replication replication) {
  const std::size_t place = PlaceOf(replication);
  COT_ASSERT(place < kKinds.size());
  return kKinds[place];
}

const Traits& TraitsOf(const Promise& promise) {
  if (HoldsRedis(promise)) return kOfRedis;
  if (HoldsStreams(promise)) return kOfStreams;
  if (HoldsEvents(promise)) return kOfEvents;
  if (HoldsTables(promise)) return kOfTables;
  return promise.partition == Partition::kRange ? kByRange : TraitsOf(promise.replication);
}

const Traits* FindTraits(std::string_view name) {
  const auto found = std::ranges::find(kKinds, name, &Traits::name);
  return found == kKinds.end() ? nullptr : &*found;
}

std::span<const Traits> AllTraits() { return kKinds; }

}  // namespace coterie::keyspace
