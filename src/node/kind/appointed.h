#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "runtime/task.h"

namespace coterie::node {

/// One copy of a log whose leader is named by the cluster map, as whoever carries out the map's
/// word uses it.
class AppointedReplica {
 public:
  virtual ~AppointedReplica() = default;

  struct State {
    Term epoch;
    NodeId leader;       ///< 0: it follows nobody
    bool leads = false;  ///< or will, once that is durable
    /// It cannot lead in this epoch: it has, or may have forgotten something.
    bool spent = false;
    bool settled = false;  ///< its log and epoch are durable, and it has forgotten nothing
    bool idle = false;     ///< nothing has happened for long: its copies are not asked either
    NodeId heir;           ///< whom it gave up for
    LogIndex last;
    Term last_epoch;
    LogIndex commit;
    LogIndex begun;  ///< the first entry of the epoch, if it leads
  };
  virtual State state() const = 0;
  /// From now on it follows `leader` in `epoch` (0: nobody yet), and nobody before.
  virtual void Appoint(Term epoch, NodeId leader) = 0;

  /// An entry that was dropped.
  struct Dropped {
    Term epoch;
    LogIndex index;
    std::string command;
  };
  using Keep = std::function<runtime::Task<Status>(std::vector<Dropped>)>;
  /// Drops the entries after `last`, once `keep` has made them durable elsewhere. What was applied
  /// of them cannot be undone: then the replica becomes empty, and its leader's log or state fills
  /// it. Requires: it follows nobody. Errors: those of `keep`; kIo, kDiskFull.
  virtual runtime::Task<Status> Rewind(LogIndex last, Keep keep) = 0;

  // Of one that leads.

  /// Whom acknowledgements count: `needed` of `members`.
  struct Quorum {
    std::vector<NodeId> members;
    std::size_t needed = 0;
  };
  virtual void SetQuorums(const std::vector<Quorum>& all) = 0;
  virtual LogIndex AgreedBy(const Quorum& quorum) const = 0;
  /// It may answer until then, by World::BootNow.
  virtual void SetLease(Instant until) = 0;
  struct Copy {
    NodeId node;
    Duration silent_for{};  ///< though it was asked
    LogIndex match;
    bool replicating = false;  ///< it takes entries as they come
  };
  virtual std::vector<Copy> copies() const = 0;
  /// By copy, the copy that relays the log to it (replication/primary/cascade.h). The others get it
  /// from here.
  virtual void SetRelays(const std::map<NodeId, NodeId>& relays) = 0;
  /// The same, without copies that have refused something since. Empty: this one does not lead.
  virtual std::map<NodeId, NodeId> relays() const = 0;
};

/// A change that was made durable by a primary and that no successor had got.
struct LostWrite {
  ShardId shard;
  Term epoch;
  LogIndex index;
  std::string key;
  std::string value;      ///< of a put
  bool removed = false;   ///< it was a deletion
  bool restored = false;  ///< the key has this value, or is gone, all the same
};
struct LostWrites {
  std::uint64_t count = 0;
  std::vector<LostWrite> newest;  ///< at most kLostShownMax, oldest first
};
inline constexpr std::size_t kLostShownMax = 10'000;

}  // namespace coterie::node
