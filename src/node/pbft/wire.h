#pragma once

#include "node/host/journal.h"
#include "node/host/peer_types.h"

namespace coterie::node::bft {

inline constexpr ShardId kJournal{4};  ///< a WAL place, among those of journal.h; never changes

/// What a Method::kPbft asks for: its first byte.
enum class Asked : char {
  kKey = 'k',    ///< shard: the replica's public key, and the roster that it knows
  kState = 's',  ///< shard, place, last row: a proof of the state, and the rows after that one
  kLineage = 'l',   ///< shard: who has ordered it, one after the other
  kOtherKey = 'n',  ///< shard: the sender has another key than it had
};

/// After the shard in a frame, before the number of the sender's roster; the first one's have
/// neither. No message begins so.
inline constexpr char kOfRoster = '\xff';

}  // namespace coterie::node::bft
