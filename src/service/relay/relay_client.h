#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "runtime/scope.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::effects {
class Wake;
class WakeReply;
}  // namespace coterie::effects

namespace coterie::node {

class Directory;
class Relays;

/// How the transactions of one reactor reach the relays.
class RelayClient {
 public:
  /// All outlive it. `relays` belongs to the first reactor.
  RelayClient(runtime::World& world, Relays& relays, const Directory& directory)
      : world_(world), relays_(relays), directory_(directory) {}

  /// A transaction is about to write effects. The relay must not be idle when it commits, in case
  /// this node fails then.
  void NoteUse(const std::string& keyspace);
  /// A transaction with so many bytes of effects may have committed. One Wake for each keyspace is
  /// under way at a time, and the next covers all commits since it was sent.
  void NoteCommit(const std::string& keyspace, std::uint64_t bytes);

  /// The producer of the batches that the keyspace seals now; -1: there is no such keyspace.
  std::int64_t ProducerOf(const std::string& keyspace) const;

  /// What the relay last reported, and what has been committed here since.
  std::uint64_t BacklogOf(const std::string& keyspace) const;
  /// Asks the relay, and leaves BacklogOf as it is if that does not respond in time.
  runtime::Task<void> RefreshBacklog(std::string keyspace, Instant deadline);
  /// Waits for the delivery of a committed transaction. False: a destination may have refused a
  /// part. Errors: as Relays::Wake.
  runtime::Task<Result<bool>> AwaitDelivery(std::string keyspace, std::string commit_key,
                                            std::vector<std::string> destinations,
                                            Instant deadline);
  /// The same of all that the keyspace has committed.
  runtime::Task<Status> AwaitAll(std::string keyspace, Instant deadline);

 private:
  struct Backlog {
    std::uint64_t reported = 0;
    std::uint64_t committed = 0;  // here, since the start
    std::uint64_t covered = 0;    // the part of `committed` that the last report includes
    Instant used = Instant::min();
    bool due = false;
    bool waking = false;
  };

  runtime::Task<void> WakeWhileDue(std::string keyspace);
  runtime::Task<Result<effects::WakeReply>> Call(effects::Wake wake, Instant deadline);

  runtime::World& world_;
  Relays& relays_;
  const Directory& directory_;
  std::map<std::string, Backlog> backlogs_;  // by keyspace
  runtime::Scope scope_;
};

/// Null if `relays` is.
std::shared_ptr<RelayClient> NewRelayClient(runtime::World& world, Relays* relays,
                                            const Directory& directory);

}  // namespace coterie::node
