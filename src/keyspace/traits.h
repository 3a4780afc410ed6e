#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "keyspace/promise.h"

namespace coterie::keyspace {

/// Who settles which of two writes was first, and when.
enum class Agreement : std::uint8_t {
  kLog,      ///< a leader, in one log for each shard, before the answer
  kBallots,  ///< a majority for each key, before the answer
  kNone,     ///< nobody: replicas merge what each was given
};

/// What one of its keys is, and so which of `model/` holds it and which commands doors serve on it.
enum class Model : std::uint8_t {
  kKv,         ///< versions in one order of revisions, ranges, transactions
  kRegisters,  ///< one value a key, decided key by key
  kCells,      ///< parts that merge
  kRanges,     ///< versions by time, ranges, transactions over any keys of all shards
  kStreams,    ///< partitions of records with dense offsets
  kEvents,     ///< streams of events in one order
  kTables,     ///< rows in partitions, merged column by column
};

/// How keys are dealt to shards.
enum class Sharding : std::uint8_t {
  kOne,    ///< all keys are in one
  kHash,   ///< a power of two of them, by the top bits of the key's hash
  kRange,  ///< each has the keys from where it begins to where the next one does
};

/// What decides who belongs to a shard while it moves.
enum class Membership : std::uint8_t {
  kLog,  ///< its own log: the map is a plan that its leader carries out
  kMap,  ///< the cluster map: replicas report when they are ready for its next step
};

/// What the rest of the house may know of a kind of replication. A kind is named in its own room,
/// in the table of traits.cc, and where the server opens it; everything else asks for traits.
struct Traits {
  Replication replication;
  std::string_view name;  ///< as users declare it
  Agreement agreement;
  Model model;
  Sharding sharding;
  Membership membership;
  std::uint32_t shards_default;
  /// The cluster map names who leads a shard (replication/primary/); otherwise its replicas elect.
  bool appointed = false;
  /// R, W, conflict and durability are the owner's choice; otherwise a majority, on disk.
  bool has_quorums;
  /// An acknowledged write is on W distinct failure domains; otherwise on a quorum of replicas.
  bool counts_domains;
};

/// Requires: `replication` is one that this version knows (Complete and Parse see to it).
const Traits& TraitsOf(Replication replication);
/// Also of one that is partitioned otherwise than its kind of replication usually is.
const Traits& TraitsOf(const Promise& promise);

/// Of the kind of that name, as an answer of another node tells it; null: this version knows none.
const Traits* FindTraits(std::string_view name);

/// Of all kinds, in the order in which they are told to users.
std::span<const Traits> AllTraits();

}  // namespace coterie::keyspace
