#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/time.h"

namespace coterie::runtime {

/// What memory is reserved for. Metrics have one label value for each.
enum class MemoryConsumer : std::uint8_t {
  kEtcd,
  kRedis,
  kSql,
  kCql,
  kKafka,
  kQueues,
  kEvents,
  kFiles,
  kMesh,
  kAdmin,        ///< its small requests have a reserve that no client can take
  kBackground,   ///< jobs
  kCatalogs,     ///< schemas, and caches of statements and scripts
  kReplication,  ///< messages between nodes
  kStreamTails,  ///< the newest batches of the partitions that the node leads
};
inline constexpr std::size_t kMemoryConsumers = 14;
std::string_view NameOf(MemoryConsumer consumer);

/// A node's budget for requests, which its reactors share without a lock. It only counts and
/// decides; MemoryBudget is one reactor's side of it. All calls are thread-safe.
///
/// Large requests get three quarters of the limit at most, so that they cannot exclude small ones.
/// Small requests and the admin API also have minimum shares that hold however much the others use.
class MemoryPool {
 public:
  enum class Class : std::uint8_t { kSmall, kLarge, kAdmin };
  /// How much of the share for large requests a reservation may fill.
  enum class Claim : std::uint8_t {
    kHalf,       ///< for optional memory, and for a request that passes the queue
    kAll,        ///< also beyond the limit, if other large requests hold an eighth of it at most
    kUnbounded,  ///< for memory that is allocated already
  };
  static constexpr std::size_t kReactorsMax = 64;
  static constexpr std::uint64_t kNoTicket = UINT64_MAX;

  explicit MemoryPool(std::size_t limit);

  std::size_t limit() const { return limit_; }
  void SetLimit(std::size_t limit) { limit_ = limit; }
  std::size_t used(Class which) const { return used_[static_cast<std::size_t>(which)]; }
  std::size_t charged(MemoryConsumer by) const { return charged_[static_cast<std::size_t>(by)]; }
  /// All reservations and charges.
  std::size_t total() const;

  /// `own`: what the caller holds in the class already. False: nothing was taken.
  bool Take(Class from, std::size_t bytes, Claim claim, std::size_t own = 0);
  void Release(Class from, std::size_t bytes);

  // The queue of large requests. Each reactor keeps its own waiters, and publishes the ticket of
  // the first, so that they are served in the order of their arrival at the node.

  /// Returns the number of a further reactor. The creator's is 0.
  std::size_t AddReactor();
  std::uint64_t NextTicket() { return next_ticket_++; }
  void SetFirstTicket(std::size_t reactor, std::uint64_t ticket);
  /// The lowest ticket of the other reactors, or kNoTicket.
  std::uint64_t FirstTicketBeside(std::size_t reactor) const;
  bool has_large_waiters() const { return reactors_waiting_ > 0; }

  /// When a request of the class last had to wait or was refused.
  std::atomic<Instant>& short_at(Class which) { return short_at_[static_cast<std::size_t>(which)]; }
  /// When a client's request last reserved memory, to within a few milliseconds.
  std::atomic<Instant>& requested_at() { return requested_at_; }

 private:
  friend class MemoryCharge;
  bool Allows(Class from, std::size_t held, std::size_t bytes, Claim claim, std::size_t own) const;

  std::atomic<std::size_t> limit_;
  std::array<std::atomic<std::size_t>, 3> used_{};
  std::array<std::atomic<std::size_t>, kMemoryConsumers> charged_{};
  std::atomic<std::size_t> all_charged_ = 0;
  std::atomic<std::size_t> reactors_ = 1;
  std::atomic<std::size_t> reactors_waiting_ = 0;
  std::atomic<std::uint64_t> next_ticket_ = 0;
  std::array<std::atomic<std::uint64_t>, kReactorsMax> first_tickets_;
  std::array<std::atomic<Instant>, 3> short_at_;
  std::atomic<Instant> requested_at_ = Instant::min();
};

/// Counts memory that cannot be refused and has a bound of its own, such as a catalog or a peer's
/// send queue, so that requests get that much less. Unlike a Reservation, it can move to another
/// reactor. A default-constructed one counts nothing.
class MemoryCharge {
 public:
  MemoryCharge() = default;
  MemoryCharge(std::shared_ptr<MemoryPool> pool, MemoryConsumer consumer, std::size_t bytes = 0);
  MemoryCharge(MemoryCharge&& other) noexcept;
  MemoryCharge& operator=(MemoryCharge&& other) noexcept;
  MemoryCharge(const MemoryCharge&) = delete;
  MemoryCharge& operator=(const MemoryCharge&) = delete;
  ~MemoryCharge() { Resize(0); }

  std::size_t bytes() const { return bytes_; }
  void Resize(std::size_t bytes);

 private:
  std::shared_ptr<MemoryPool> pool_;
  MemoryConsumer consumer_ = MemoryConsumer::kCatalogs;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::runtime
