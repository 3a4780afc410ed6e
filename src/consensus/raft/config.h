#pragma once

#include <cstddef>

#include "base/ids.h"
#include "base/time.h"

namespace coterie::raft {

/// How long a confirmed leader may serve reads alone. A successor must assume the same value, so
/// changing it takes a new format of Configuration.
inline constexpr Duration kLeaseDuration = 20ms;

struct Config {
  NodeId self;
  /// Terms and leaders are named from outside: nobody campaigns or votes. See appointment.cc.
  bool appointed = false;
  /// A follower campaigns after a random silence in [election_timeout, 2 * election_timeout).
  Duration election_timeout = 1000ms;
  /// Added to the silence that a follower accepts from its leader, and a leader from its majority.
  /// It does not delay an election if no leader is known, or the leader is reported unreachable.
  Duration leader_grace = Duration::zero();
  Duration heartbeat_interval = 100ms;
  /// A commit index that nobody is known to wait for elsewhere goes with the next entries, or after
  /// this time by itself. 0: at once.
  Duration commit_notice_delay = Duration::zero();
  /// A read round asks only the members that confirmed the last one, and the others after this
  /// time. 0: all at once.
  Duration read_hedge_delay = Duration::zero();
  /// A group in which nothing has happened for so long quiesces: its leader sends a heartbeat every
  /// quiesced_heartbeat_interval only, and its followers' patience is three times that. 0: never.
  Duration quiesce_after = Duration::zero();
  Duration quiesced_heartbeat_interval = 10s;
  /// For nodes with many groups; all members should have the same. If it is not 0, it replaces
  /// quiesced_heartbeat_interval while all members have the whole log, and the group also quiesces
  /// without the members that do not respond.
  Duration sparse_heartbeat_interval = Duration::zero();
  /// Bounds per AppendEntries message and per follower under way.
  std::size_t append_bytes_max = 1u << 20;
  std::size_t inflight_messages_max = 256;
  std::size_t inflight_bytes_max = 16u << 20;
  /// Proposals that are not committed yet; over it Propose answers kOverloaded.
  std::size_t uncommitted_bytes_max = 64u << 20;
  /// Reads that wait for their round; over it Read answers kOverloaded.
  std::size_t pending_reads_max = 1u << 16;
};

}  // namespace coterie::raft
