#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "keyspace/placement.h"

namespace coterie::keyspace {

inline constexpr std::size_t kNameBytesMax = 64;
inline constexpr std::uint32_t kReplicasMax = 15;
inline constexpr std::uint32_t kShardsMax = 1024;
/// The limit of a keyspace that is partitioned by range.
inline constexpr std::uint32_t kRangeShardsMax = 1'000'000;
inline constexpr std::uint32_t kRedisDatabaseMax = 1023;
inline constexpr std::size_t kSplitKeyBytesMax = 1024;

/// Who orders the events of a keyspace, and when (design: one table of promises).
enum class Replication : std::uint8_t {
  kRaft = 1,
  kPaxos = 2,
  kLeaderless = 3,
  kPrimary = 4,
  kPbft = 5,  ///< ordered by replicas of which some may lie (consensus/pbft/)
  /// Each site, the nodes of one failure domain, orders its own writes, and sites merge each
  /// other's (replication/multi_leader/).
  kMultiLeader = 6,
};
/// What becomes of concurrent writes in a leaderless keyspace.
enum class Conflict : std::uint8_t { kNone = 0, kLww = 1, kSiblings = 2, kCrdt = 3 };
/// When an acknowledged write is on disk, and on how many.
enum class Durability : std::uint8_t {
  kQuorumFsync = 0,  ///< on every replica that the acknowledgement counts
  kOneFsync = 1,     ///< on the one that coordinated
  kInterval = 2,     ///< on each within a second
  kMemory = 3,       ///< whenever it is convenient
};

/// Which copies have a write of a primary keyspace on disk before its answer, beside the primary.
enum class Ack : std::uint8_t {
  kQuorum = 0,    ///< not chosen: the kind decides
  kSync = 1,      ///< all that are in sync
  kSemiSync = 2,  ///< `copies` of them
  kAsync = 3,     ///< none
};
/// What a semi-sync primary does when too few copies answer.
enum class OnTimeout : std::uint8_t {
  kBlock = 0,    ///< it waits for them
  kDegrade = 1,  ///< it goes on with those there are, and says so
};

/// How keys are dealt to shards, where the kind of replication leaves a choice.
enum class Partition : std::uint8_t {
  kUsual = 0,        ///< as the kind does
  kRange = 1,        ///< in their order, and transactions go over all of them
  kByStream = 2,     ///< each shard holds whole partitions of streams (model/streams/)
  kByAggregate = 3,  ///< all events are in one order, each in a stream of its own (model/events/)
  kByToken = 4,      ///< rows of tables, by the token of their partition (model/tables/)
  kBySlot = 5,       ///< Redis keys, by their hash slot (model/redis/)
};

/// A keyspace as its owner declares it.
struct Promise {
  std::string name;
  Replication replication = Replication::kRaft;
  std::uint32_t replicas = 3;
  std::uint32_t read = 0;   ///< leaderless: replicas a read waits for
  std::uint32_t write = 0;  ///< leaderless: replicas a write waits for
  Conflict conflict = Conflict::kNone;
  Durability durability = Durability::kQuorumFsync;
  std::uint32_t shards = 0;  ///< a power of two; 0: the kind's default (raft 1, others 16)
  std::uint32_t redis_database = 0;
  // Of primary keyspaces.
  Ack ack = Ack::kQuorum;
  std::uint32_t copies = 0;  ///< semi-sync: beside the primary
  OnTimeout on_timeout = OnTimeout::kBlock;
  Partition partition = Partition::kUsual;
  /// Partitioned by range: the keys at which its second shard and all later ones begin, ascending.
  /// Of a keyspace that exists the cluster map has them, in its shards.
  std::vector<std::string> split_at{};
  /// Of wide-column keyspaces: the replicas in each data center, whose sum is `replicas`. Empty:
  /// replicas may be in any.
  std::map<std::string, std::uint32_t, std::less<>> data_centers{};
  /// No user has chosen `replicas`, so it follows the cluster (node/control/default_replicas.h).
  bool default_replicas = false;
  Placement placement{};
  /// It may hold etcd's keys, so Redis's key patterns do not cover it (HasEtcdModel). Needs
  /// Feature::kClosedToRedisPatterns.
  bool closed_to_redis_patterns = false;
  friend bool operator==(const Promise&, const Promise&) = default;
};

std::string_view ToText(Replication replication);
std::string_view ToText(Conflict conflict);
std::string_view ToText(Durability durability);
std::string_view ToText(Ack ack);
std::string_view ToText(OnTimeout on_timeout);
std::string_view ToText(Partition partition);
/// Errors of all six: kInvalidArgument, naming the words there are.
Result<Replication> ParseReplication(std::string_view text);
Result<Conflict> ParseConflict(std::string_view text);
Result<Durability> ParseDurability(std::string_view text);
Result<Ack> ParseAck(std::string_view text);
Result<OnTimeout> ParseOnTimeout(std::string_view text);
Result<Partition> ParsePartition(std::string_view text);

/// Fills in what was left to defaults (a leaderless keyspace: R and W a majority, conflict crdt; a
/// primary one: sync, and one copy where some are counted) and refuses contradictions. Errors, all
/// kPromiseContradiction (not applied), naming both sides.
Result<Promise> Complete(Promise promise);

}  // namespace coterie::keyspace
