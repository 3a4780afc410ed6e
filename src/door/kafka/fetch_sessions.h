#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "door/kafka/fetch_session.h"
#include "node/kind/streams.h"
#include "runtime/jobs.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::door::kafka {

/// A fetch session with its watch. A request keeps it alive after it has left the cache.
struct CachedSession {
  CachedSession(runtime::World& world, node::Streams& streams, FetchSession the_state);

  /// What may change a topic's answer without any change in its partitions.
  struct Versions {
    std::uint64_t catalog = 0;
    std::uint64_t users = 0;
    friend bool operator==(const Versions&, const Versions&) = default;
  };

  FetchSession state;
  std::int32_t id = 0;  ///< 0: it is not in the cache
  std::string user;
  Versions checked;
  Instant created;
  Instant used;
  std::size_t counted = 0;    ///< bytes, in the cache's total
  std::uint64_t changes = 0;  ///< how often a watch has fired
  runtime::Notification changed;
  std::unique_ptr<node::StreamWatch> watch;  // last: it calls into the above
};

/// The fetch sessions of one reactor. Those of all reactors take a sixteenth of the node's memory
/// budget at most. A consumer that gets none sends full requests, so nothing here can fail.
class FetchSessions {
 public:
  static constexpr std::size_t kFetchSessionsMax = 10'000;
  /// A session is safe from eviction for so long after it was created.
  static constexpr Duration kEvictableAfter = std::chrono::minutes(2);

  /// `node_bytes` is shared by the node's reactors. A session ends when unused for `idle_max`.
  FetchSessions(runtime::World& world, node::Streams& streams,
                std::shared_ptr<std::atomic<std::size_t>> node_bytes, Duration idle_max);
  FetchSessions(const FetchSessions&) = delete;
  FetchSessions& operator=(const FetchSessions&) = delete;
  FetchSessions(FetchSessions&&) = delete;
  FetchSessions& operator=(FetchSessions&&) = delete;
  ~FetchSessions();

  /// Null: the cache is full.
  std::shared_ptr<CachedSession> Open(const FetchRequest& full, int version, std::string user);
  /// Null: that user has no such session here.
  std::shared_ptr<CachedSession> Find(std::int32_t id, std::string_view user) const;
  /// Counts a session's new size. False: it does not fit in the cache, and is closed.
  bool Resize(CachedSession& session);
  /// The caller holds a reference to it.
  void Close(CachedSession& session);
  std::size_t size() const { return sessions_.size(); }

  /// Memory of the same share, for a consumer without a session. False: the share is used up.
  bool TryReserve(std::size_t bytes);
  void Release(std::size_t bytes);

 private:
  /// Evicts until `more` bytes fit, for a session of so many partitions.
  bool MakeRoom(std::size_t more, std::size_t partitions, const CachedSession* own);
  void Count(CachedSession& session, std::size_t bytes);
  runtime::Task<Result<runtime::JobStep>> Expire();

  runtime::World& world_;
  node::Streams& streams_;
  const std::shared_ptr<std::atomic<std::size_t>> node_bytes_;
  const Duration idle_max_;
  runtime::MemoryCharge charge_;
  std::map<std::int32_t, std::shared_ptr<CachedSession>> sessions_;
  Instant next_search_ = Instant::min();  // for a session to evict, after one has failed
  runtime::Scope scope_;
};

}  // namespace coterie::door::kafka
