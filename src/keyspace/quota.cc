#include "keyspace/quota.h"
#include "keyspace/data_model.h"

#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

constexpr Boundable kLed{.bytes = true,
                         .keys = true,
                         .writes_per_second = true,
                         .how = "exactly, by the leader; concurrent writes may exceed the quota"};
constexpr Boundable kByRange{.bytes = true,
                             .how =
                                 "once a second, from the reports of all shard leaders; writes in "
                                 "between may exceed the quota"};
constexpr Boundable kLogged{
    .bytes = true,
    .added_up = true,
    .how =
        "once a second, from the replicas of all shards; writes in between may exceed the quota"};
constexpr Boundable kWithoutLeader{
    .bytes = true,
    .keys = true,
    .writes_per_second = true,
    .added_up = true,
    .how =
        "by each replica, summed once a second; writes in between may exceed the quota. "
        "writes_per_second applies to each node separately"};
constexpr Boundable kOfTables{
    .bytes = true,
    .writes_per_second = true,
    .added_up = true,
    .how =
        "from the storage engine's estimate, summed once a second, deleted rows included until "
        "they are compacted. writes_per_second applies to each node separately"};
constexpr Boundable kProven{.how =
                                "Its replicas do not trust a node's usage reports; a pbft keyspace "
                                "has a fixed limit of 64 MiB."};
constexpr Boundable kShardedRedis{
    .how = "A Redis database of several shards has no quotas; limit it with CONFIG SET maxmemory."};

}  // namespace

const Boundable& BoundableOf(const Promise& promise) {
  if (promise.replication == Replication::kPbft) return kProven;
  if (IsShardedRedis(promise)) return kShardedRedis;
  const Model model = TraitsOf(promise).model;
  if (model == Model::kRanges) return kByRange;
  if (model == Model::kTables) return kOfTables;
  if (model == Model::kStreams || model == Model::kEvents) return kLogged;
  return model == Model::kKv ? kLed : kWithoutLeader;
}

}  // namespace coterie::keyspace
