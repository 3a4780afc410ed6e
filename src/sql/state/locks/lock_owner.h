#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "runtime/world.h"
#include "sql/error.h"
#include "sql/state/locks/lock_manager.h"

namespace coterie::sql {

struct SessionState;

/// The table locks of one session, as a stack. One task tells all reactors of the strong ones, and
/// keeps this object until it has told them of their release.
class LockOwner : public std::enable_shared_from_this<LockOwner> {
 public:
  enum class Waiting : std::uint8_t {
    kInQueue,
    kNever,
    /// For CONCURRENTLY: later requests pass it while it waits for the present holders. It then
    /// enters the queue for a limited time, and starts over if that is not enough.
    kYielding,
  };

  /// The manager outlives it.
  explicit LockOwner(LockManager& manager);
  LockOwner(const LockOwner&) = delete;
  LockOwner& operator=(const LockOwner&) = delete;
  ~LockOwner();

  const LockList& held() const { return held_; }
  LockModes ModesOn(const LockTag& tag) const;
  bool Holds(const LockRequest& lock) const {
    return (ModesOn(lock.tag) & BitOfMode(lock.mode)) != 0;
  }
  bool holds_strong() const { return !strong_.empty(); }
  /// How often it has had to wait for another session.
  std::uint64_t waits() const { return waits_; }
  /// Whether some reactor may have been without its strong locks for a time.
  bool in_doubt() const { return in_doubt_; }

  // All require that it does not hold the locks.

  bool MustWaitFor(const LockRequest& weak) const;
  bool TryTakeWeak(const LockRequest& lock);
  /// Errors: 55P03, 57014, 40P01.
  runtime::Task<SqlStatus> AwaitWeak(SessionState* session, LockRequest lock);
  /// Takes them in order. False: it has not waited for one, as it never does for a user's OID.
  /// Errors: as AwaitWeak; 53200.
  runtime::Task<SqlResult<bool>> TakeStrong(SessionState* session, LockList locks, Waiting waiting);

  /// Releases all locks but the first `keep`. Other reactors hear of it in the background.
  void Truncate(std::size_t keep);
  /// Tells all reactors of its strong locks again.
  void Renew();
  /// Whether they have heard of all calls of Truncate and Renew.
  bool is_published() const { return published_revision_ == revision_; }
  runtime::Task<void> AwaitPublished();

 private:
  friend class LockManager;

  void Push(const LockRequest& lock);
  /// `usual`, unless it has to pass a request that waits for this session.
  std::int64_t PositionFor(const LockRequest& lock, std::int64_t usual) const;
  /// Returns when the first wanted lock is granted.
  runtime::Task<SqlStatus> AwaitFirstWanted(SessionState* session, bool yields);
  static runtime::Task<void> Publish(std::shared_ptr<LockOwner> self);
  table_locks::Update NextUpdate();
  void OnResponse(std::size_t asked, const table_locks::Response& response);

  LockManager& manager_;
  runtime::World& world_;
  const std::uint64_t serial_;
  std::uint64_t id_ = 0;           // random; 0: it has never wanted a strong lock
  std::uint64_t transaction_ = 0;  // changes when it has held no lock
  LockList held_;
  std::map<LockTag, LockModes> modes_;
  std::optional<LockManager::Waiter> weak_request_;
  std::uint64_t waits_ = 0;

  LockList strong_;            // those of `held_`
  std::size_t published_ = 0;  // so many of them are on all reactors
  std::uint64_t sequence_ = 0;
  std::uint64_t revision_ = 0;  // a response to an earlier one grants nothing
  std::uint64_t published_revision_ = 0;
  bool publishing_ = false;
  bool in_doubt_ = false;

  struct StrongRequest {
    std::deque<LockRequest> wanted{};
    std::int64_t position = 0;
    Instant since{};
    bool claims = true;
    bool queues = true;
    bool blocked = false;  ///< all reactors know that it waits for the first wanted lock
    bool passes = false;   ///< it goes to the head of that lock's queue
    std::set<std::uint64_t> blockers{};
  };
  StrongRequest request_;
  runtime::Notification revised_;
  runtime::Notification answered_;
};

/// How pg_locks and the search for deadlocks name a lock.
Wait DescribeLock(const LockRequest& lock);

}  // namespace coterie::sql
