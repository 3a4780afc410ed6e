#include "keyspace/promise.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>
#include <vector>

#include "base/contains.h"
#include "base/user_text.h"
#include "base/utf8.h"
#include "keyspace/data_model.h"
#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/placement_rules.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

template <class Value>
struct Word {
  Value value;
  std::string_view text;
};

constexpr std::array kConflicts = {Word{Conflict::kNone, "none"}, Word{Conflict::kLww, "lww"},
                                   Word{Conflict::kSiblings, "siblings"},
                                   Word{Conflict::kCrdt, "crdt"}};
constexpr std::array kDurabilities = {
    Word{Durability::kQuorumFsync, "quorum-fsync"}, Word{Durability::kOneFsync, "one-fsync"},
    Word{Durability::kInterval, "interval"}, Word{Durability::kMemory, "memory"}};
// What users may choose.
constexpr std::array kAcks = {Word{Ack::kSync, "sync"}, Word{Ack::kSemiSync, "semi-sync"},
                              Word{Ack::kAsync, "async"}};
constexpr std::array kOnTimeouts = {Word{OnTimeout::kBlock, "block"},
                                    Word{OnTimeout::kDegrade, "degrade"}};
constexpr std::array kPartitions = {
    Word{Partition::kUsual, "usual"},     Word{Partition::kRange, "range"},
    Word{Partition::kByStream, "stream"}, Word{Partition::kByAggregate, "events"},
    Word{Partition::kByToken, "token"},   Word{Partition::kBySlot, "slot"}};
constexpr std::array kDataModels = {
    Word{Partition::kByStream, "stream"}, Word{Partition::kByAggregate, "events"},
    Word{Partition::kByToken, "tables"}, Word{Partition::kBySlot, "redis"}};

std::vector<Word<Replication>> Replications() {
  std::vector<Word<Replication>> words;
  for (const Traits& kind : AllTraits()) words.push_back({kind.replication, kind.name});
  return words;
}

template <class Words, class Value>
std::string_view TextOf(const Words& words, Value value) {
  for (const auto& word : words) {
    if (word.value == value) return word.text;
  }
  return "?";
}

template <class Value, class Words>
Result<Value> Parse(const Words& words, std::string_view what, std::string_view text) {
  const std::string lowercase = user_text::Lowercase(text);
  std::string known;
  for (const auto& word : words) {
    if (word.text == lowercase) return word.value;
    known += (known.empty() ? "" : ", ") + std::string(word.text);
  }
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Unknown {} '{}'; use one of {}.", what, text, known));
}

std::unexpected<Error> Contradiction(std::string message) {
  return Fail(ErrorCode::kPromiseContradiction, std::move(message));
}

Status CheckName(std::string_view name) {
  constexpr std::string_view kAllowed = "abcdefghijklmnopqrstuvwxyz0123456789_-";
  if (!name.empty() && name.size() <= kNameBytesMax &&
      name.find_first_not_of(kAllowed) == std::string_view::npos) {
    return Ok();
  }
  return Contradiction(
      fmt::format("Invalid keyspace name '{}': use 1 to {} characters of a-z, 0-9, '_' and '-'.",
                  utf8::Prefix(name, kNameBytesMax), kNameBytesMax));
}

/// A promise can come from an older or newer version's bytes.
Status CheckKnown(const Promise& promise) {
  if (ToText(promise.replication) == "?" || ToText(promise.conflict) == "?" ||
      ToText(promise.durability) == "?" || ToText(promise.ack) == "?" ||
      ToText(promise.on_timeout) == "?" || ToText(promise.partition) == "?") {
    return Contradiction(
        "The declaration has a replication, conflict, durability, ack or partition that this "
        "version does not know.");
  }
  return Ok();
}

Status CheckRanges(const Promise& promise) {
  if (promise.replicas < 1 || promise.replicas > kReplicasMax) {
    return Contradiction(fmt::format("{} replicas is outside the range of 1 to {}.",
                                     promise.replicas, kReplicasMax));
  }
  const bool by_range = promise.partition == Partition::kRange;
  if (by_range && promise.shards > kRangeShardsMax) {
    return Contradiction(fmt::format(
        "A keyspace that is partitioned by range has at most {} shards.", kRangeShardsMax));
  }
  if (!by_range && (!std::has_single_bit(promise.shards) || promise.shards > kShardsMax)) {
    return Contradiction(fmt::format(
        "{} shards is invalid: use at most {}, and a power of two for hash partitioning.",
        promise.shards, kShardsMax));
  }
  if (promise.redis_database > kRedisDatabaseMax && promise.redis_database != kNoRedisDatabase) {
    return Contradiction(fmt::format("redis database {} is outside the range of 0 to {}.",
                                     promise.redis_database, kRedisDatabaseMax));
  }
  return Ok();
}

/// Agreement before the answer leaves nothing to choose.
Status CheckAgreed(const Promise& promise) {
  const std::string_view kind = ToText(promise.replication);
  const bool writes = promise.write != 0 && promise.replication != Replication::kPbft;
  if (promise.read != 0 || writes) {
    return Contradiction(fmt::format(
        "replication {} conflicts with {} {}: {}; R and W are for leaderless.", kind,
        promise.read != 0 ? "read" : "write", promise.read != 0 ? promise.read : promise.write,
        TraitsOf(promise).appointed
            ? std::string("ack sets which copies a write waits for")
            : fmt::format("a {} keyspace always waits for a majority", kind)));
  }
  if (promise.conflict != Conflict::kNone) {
    return Contradiction(fmt::format(
        "replication {} does not take conflict {}: it orders all writes, so they never conflict.",
        kind, ToText(promise.conflict)));
  }
  if (promise.durability != Durability::kQuorumFsync) {
    return Contradiction(
        fmt::format("replication {} conflicts with durability {}: consensus requires every vote to "
                    "be on disk; use quorum-fsync, or leaderless.",
                    kind, ToText(promise.durability)));
  }
  if (TraitsOf(promise).sharding == Sharding::kOne && promise.shards != 1) {
    return Contradiction(
        fmt::format("replication {} conflicts with {} shards: a {} keyspace is one log.", kind,
                    promise.shards, kind));
  }
  return Ok();
}

Status CheckRedisModel(const Promise& promise) {
  if (promise.replication != Replication::kRaft) {
    return Contradiction(
        fmt::format("model redis conflicts with replication {}: the Redis model needs raft. Redis "
                    "clients can use such a keyspace without that model.",
                    ToText(promise.replication)));
  }
  // The keyspaces of etcd clients, of the service mesh and of the keys that encrypt events.
  constexpr std::array<std::string_view, 3> kReserved = {"main", "coterie-mesh", "event-keys"};
  if (!RangeContains(kReserved, promise.name)) return Ok();
  return Contradiction(
      fmt::format("model redis conflicts with keyspace '{}', whose clients need the etcd model. "
                  "Create another keyspace for Redis clients.",
                  promise.name));
}

/// Who may be partitioned by range, and where. Fills in how many shards that makes.
Status CheckPartition(Promise& promise) {
  const auto bytes_over = [](const std::string& key) { return key.size() > kSplitKeyBytesMax; };
  if (HoldsStreams(promise) && promise.replication != Replication::kRaft) {
    return Contradiction(
        fmt::format("partition stream conflicts with replication {}: streams need raft.",
                    ToText(promise.replication)));
  }
  if (HoldsEvents(promise) && promise.replication != Replication::kRaft) {
    return Contradiction(
        fmt::format("partition events conflicts with replication {}: events need raft.",
                    ToText(promise.replication)));
  }
  if (HoldsTables(promise) && promise.replication != Replication::kLeaderless) {
    return Contradiction(
        fmt::format("partition token conflicts with replication {}: tables need leaderless.",
                    ToText(promise.replication)));
  }
  if (HoldsRedis(promise)) COT_TRY(CheckRedisModel(promise));
  if (promise.partition != Partition::kRange) {
    if (promise.split_at.empty()) return Ok();
    return Contradiction("Split keys require partition range.");
  }
  if (promise.replication != Replication::kRaft) {
    return Contradiction(fmt::format(
        "partition range conflicts with replication {}: transactions over ranges need raft.",
        ToText(promise.replication)));
  }
  const std::size_t shards = promise.split_at.size() + 1;
  if (promise.shards != 0 && promise.shards != shards) {
    return Contradiction(
        fmt::format("{} shards conflict with {} split keys, which create {} shards; shards split "
                    "automatically as they grow.",
                    promise.shards, promise.split_at.size(), shards));
  }
  promise.shards = static_cast<std::uint32_t>(std::min<std::size_t>(shards, kRangeShardsMax + 1));
  const bool ascending = std::ranges::adjacent_find(promise.split_at, std::greater_equal<>()) ==
                         promise.split_at.end();
  if (!ascending || (!promise.split_at.empty() && promise.split_at.front().empty())) {
    return Contradiction("Split keys must be unique, non-empty and in ascending order.");
  }
  if (std::ranges::any_of(promise.split_at, bytes_over)) {
    return Contradiction(
        fmt::format("A split key exceeds the limit of {} bytes.", kSplitKeyBytesMax));
  }
  return Ok();
}

/// Whom a primary waits for. Requires: the defaults are filled in.
Status CheckAck(const Promise& promise) {
  const bool semi_sync = promise.ack == Ack::kSemiSync;
  if (!TraitsOf(promise).appointed && promise.ack != Ack::kQuorum) {
    return Contradiction(
        fmt::format("ack {} conflicts with replication {}: ack is for primary keyspaces.",
                    ToText(promise.ack), ToText(promise.replication)));
  }
  if (!semi_sync && promise.copies != 0) {
    return Contradiction(fmt::format("copies {} conflicts with ack {}: copies is for semi-sync.",
                                     promise.copies, ToText(promise.ack)));
  }
  if (!semi_sync && promise.on_timeout != OnTimeout::kBlock) {
    return Contradiction(
        fmt::format("on-timeout {} conflicts with ack {}: only semi-sync may degrade.",
                    ToText(promise.on_timeout), ToText(promise.ack)));
  }
  if (promise.ack == Ack::kSync && promise.replicas < 2) {
    return Contradiction("ack sync conflicts with replicas 1: it needs at least 2 replicas.");
  }
  if (semi_sync && promise.copies >= promise.replicas) {
    return Contradiction(
        fmt::format("copies {} conflicts with replicas {}: one replica is the primary, so copies "
                    "is at most {}.",
                    promise.copies, promise.replicas, promise.replicas - 1));
  }
  return Ok();
}

Status CheckQuorums(const Promise& promise) {
  if (promise.read > promise.replicas) {
    return Contradiction(
        fmt::format("read {} exceeds replicas {}.", promise.read, promise.replicas));
  }
  if (promise.write > promise.replicas) {
    return Contradiction(
        fmt::format("write {} exceeds replicas {}.", promise.write, promise.replicas));
  }
  return Ok();
}

Status CheckDataCenters(const Promise& promise) {
  if (promise.data_centers.empty()) return Ok();
  if (!HoldsTables(promise)) return Contradiction("data_centers needs partition token.");
  std::uint64_t sum = 0;
  for (const auto& [name, replicas] : promise.data_centers) {
    if (name.empty() || replicas == 0)
      return Contradiction("each data center needs a name and a replica.");
    sum += replicas;
  }
  if (sum == promise.replicas) return Ok();
  return Contradiction(
      fmt::format("replicas {} differs from the {} of the data centers; use ALTER KEYSPACE in CQL.",
                  promise.replicas, sum));
}

}  // namespace

std::string_view ToText(Replication replication) { return TextOf(Replications(), replication); }
std::string_view ToText(Conflict conflict) { return TextOf(kConflicts, conflict); }
std::string_view ToText(Durability durability) { return TextOf(kDurabilities, durability); }
std::string_view ToText(Ack ack) { return ack == Ack::kQuorum ? "quorum" : TextOf(kAcks, ack); }
std::string_view ToText(OnTimeout on_timeout) { return TextOf(kOnTimeouts, on_timeout); }
std::string_view ToText(Partition partition) { return TextOf(kPartitions, partition); }

Result<Replication> ParseReplication(std::string_view text) {
  return Parse<Replication>(Replications(), "replication", text);
}
Result<Conflict> ParseConflict(std::string_view text) {
  return Parse<Conflict>(kConflicts, "conflict", text);
}
Result<Durability> ParseDurability(std::string_view text) {
  return Parse<Durability>(kDurabilities, "durability", text);
}
Result<Ack> ParseAck(std::string_view text) { return Parse<Ack>(kAcks, "ack", text); }
Result<OnTimeout> ParseOnTimeout(std::string_view text) {
  return Parse<OnTimeout>(kOnTimeouts, "on-timeout", text);
}
Result<Partition> ParsePartition(std::string_view text) {
  return Parse<Partition>(kPartitions, "partition", text);
}
Result<Partition> ParseDataModel(std::string_view name) {
  return Parse<Partition>(kDataModels, "model", name);
}

Result<Promise> Complete(Promise promise) {
  COT_TRY(CheckName(promise.name));
  COT_TRY(CheckKnown(promise));
  COT_TRY(CheckPartition(promise));
  COT_TRY(CheckDataCenters(promise));
  COT_ASSIGN(promise.placement, CompletePlacement(promise, promise.placement));
  const Traits& kind = TraitsOf(promise);
  if (!HasEtcdModel(promise)) promise.closed_to_redis_patterns = false;
  if (promise.shards == 0) promise.shards = kind.shards_default;
  COT_TRY(CheckRanges(promise));
  if (kind.appointed && promise.ack == Ack::kQuorum) promise.ack = Ack::kSync;
  if (promise.ack == Ack::kSemiSync && promise.copies == 0) promise.copies = 1;
  COT_TRY(CheckAck(promise));
  if (HasSites(promise)) return CompleteSites(std::move(promise));
  if (!kind.has_quorums) {
    if (promise.replication == Replication::kPbft) COT_TRY(CompletePbft(promise));
    COT_TRY(CheckAgreed(promise));
    return promise;
  }
  const std::uint32_t majority = promise.replicas / 2 + 1;
  if (HoldsTables(promise)) {
    if (promise.conflict != Conflict::kNone) {
      return Contradiction("partition token does not take conflict: the greater timestamp wins.");
    }
    // Each request has its own consistency level. Moves and backups go by a majority.
    promise.read = promise.write = majority;
    promise.redis_database = kNoRedisDatabase;
    return promise;
  }
  if (promise.read == 0) promise.read = majority;
  if (promise.write == 0) promise.write = majority;
  if (promise.conflict == Conflict::kNone) promise.conflict = Conflict::kCrdt;
  COT_TRY(CheckQuorums(promise));
  return promise;
}

}  // namespace coterie::keyspace
