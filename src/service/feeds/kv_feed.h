#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "etcd/rpc.pb.h"
#include "node/kind/feeds.h"
#include "node/route/kv_client.h"
#include "runtime/memory_budget.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "service/feeds/collection_changes.h"
#include "service/feeds/position.h"

namespace coterie::node {

/// The changes of a keyspace with one log, in the order of revisions, by this node's replica: what
/// a watch of all keys tells. That goes on from one Next to the next: so the replica has recent
/// events at hand, and applies at once what is committed. Where it begins anew it looks first
/// whether the last change that was taken is still there.
class KvFeed final : public Feed {
 public:
  /// `from.at` 0: now; with `from.scan` after all that is
  /// there. `forgets`: a primary that dies may take along what was told, so each Next looks anew.
  KvFeed(runtime::World& world, const Directory& directory, std::string keyspace, Position from,
         bool forgets);
  runtime::Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override;

 private:
  /// What remains to be told of a revision, or in a scan of one collection.
  struct Unread {
    kv::Watcher::Events strings;
    CollectionChanges collections;
    std::uint64_t revision = 0;
    std::string head = {};    ///< the record of the scanned collection
    std::uint64_t place = 0;  ///< of the last change that was read
    bool begun = false;
  };

  runtime::Task<Status> Begin();
  runtime::Task<Status> Scan();
  runtime::Task<Status> ScanCollections();
  void EndScan();
  void AddToBacklog(kv::Watcher::Events events);
  /// Reads about a page of the backlog.
  runtime::Task<Status> ReadBacklog();
  /// Goes on while it has found only changes that the consumer has taken.
  runtime::Task<Status> AwaitBacklog(Instant until);
  /// Tells the next change of `unread`, unless the position is behind it.
  void TakeCollectionChange(Unread& unread, feed::Change change, bool is_last);
  /// The history of the Redis model begins with a revision without changes. A Kafka consumer that
  /// starts there gets the data of that moment, in place of the changes that were not stored.
  Result<bool> IsWithinSnapshot(const KvStatus& here);
  runtime::Task<Status> ReadSnapshot(Instant until);
  runtime::Task<Status> Follow(Instant until);
  /// Opens either the watcher or the snapshot.
  runtime::Task<Status> Watch();
  /// Whether its watch is of that replica, and of all that this has held since.
  bool Watches(const KvStatus& here) const;
  runtime::Task<void> LetGo();
  /// Errors end the watch. `compacted`: before that revision there is no past any more.
  Status Poll(kv::Revision compacted);
  /// Moves the position past revisions of the Redis model that changed nothing that is shown.
  void SkipHiddenChanges();
  /// Those that were not taken yet. Error ErrorCode::kFeedPosition.
  Status Take(const kv::Watcher::Events& events, bool caught_up);
  void Tell(feed::Change change);

  runtime::World& world_;
  const Directory& directory_;
  const std::string name_;
  const KvClient keyspace_;
  const bool forgets_;
  Position position_;   // behind what is ready
  bool known_ = false;  // the last change that was taken is there
  kv::Store::VisitProgress scanning_;
  std::deque<feed::Change> ready_;
  std::deque<Unread> backlog_;   // comes after ready_
  runtime::Reservation buffer_;  // for what stays in ready_ between two pages

  std::unique_ptr<KvFeed> snapshot_;  // a scan at position_.at
  std::uint32_t snapshot_place_ = 0;  // of the last record that was taken from it

  runtime::Notification wake_;
  std::unique_ptr<kv::Watcher> watcher_;  // null: there is none now
  std::uintptr_t watched_ = 0;            // KvStatus::instance
  Term term_;                             // in which it began
  Instant used_{};                        // last
  runtime::Scope scope_;
};

}  // namespace coterie::node
