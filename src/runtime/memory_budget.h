#pragma once

// The accounting of the memory that requests use. It is a tree:
//
//   MemoryPool (node) > MemoryBudget (reactor) > MemoryConsumer (protocol)
//     > MemoryAccount (one request, or one connection) > Reservation (one buffer)
//
// Everything but the pool and a MemoryCharge belongs to one reactor, and is destroyed there.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "base/metrics.h"
#include "base/status.h"
#include "base/time.h"
#include "runtime/executor.h"
#include "runtime/memory_pool.h"
#include "runtime/task.h"

namespace coterie::runtime {

class MemoryBudget;
class SharedMessages;
class World;

/// An account is small while it holds no more than this. Small ones never wait behind large ones.
inline constexpr std::size_t kSmallAccountBytes = std::size_t{64} << 10;

/// The reservations that are judged together. All memory of one request belongs in one account,
/// because only one account at a time can exceed the budget. Copies refer to the same account,
/// which lasts as long as a copy or a reservation does.
class MemoryAccount {
 public:
  MemoryAccount(World& world, MemoryConsumer consumer);

  std::size_t bytes() const { return state_->bytes; }
  /// Of shared messages that it keeps alive while another hold is charged (MessageHold).
  std::size_t borrowed() const { return state_->borrowed; }
  bool large() const { return bytes() > kSmallAccountBytes; }

 private:
  friend class ClientWait;
  friend class MemoryBudget;
  friend class MessageHold;
  friend class Reservation;
  struct State {
    MemoryBudget* budget;
    MemoryConsumer consumer;
    std::size_t bytes = 0;
    std::size_t borrowed = 0;
  };
  std::shared_ptr<State> state_;
};

/// Bytes of an account, which return to the budget when it is destroyed. A failed call changes
/// nothing. One that is default-constructed, or was moved from, has no account: every call
/// succeeds and nothing is counted in the budget.
class Reservation {
 public:
  Reservation() = default;
  explicit Reservation(const MemoryAccount& account) : account_(account.state_) {}
  /// In an account of its own.
  Reservation(World& world, MemoryConsumer consumer)
      : Reservation(MemoryAccount(world, consumer)) {}
  Reservation(Reservation&& other) noexcept
      : account_(std::move(other.account_)), bytes_(std::exchange(other.bytes_, 0)) {}
  Reservation& operator=(Reservation&& other) noexcept;
  Reservation(const Reservation&) = delete;
  Reservation& operator=(const Reservation&) = delete;
  ~Reservation() { Shrink(bytes_); }

  std::size_t bytes() const { return bytes_; }

  /// For new work, which must not pass requests that wait. False: call Admit.
  [[nodiscard]] bool TryAdmit(std::size_t more);
  /// Waits in the node's queue. What the account holds must be released without the help of this
  /// request, or be small; otherwise requests wait for each other until their deadlines. The
  /// reservation must not move meanwhile. Error kOverloaded (not applied) at the deadline.
  Task<Status> Admit(std::size_t more, Instant deadline);

  /// For running work that cannot continue without the memory. After false, fail with Refuse().
  [[nodiscard]] bool TryGrow(std::size_t more);
  /// Admit while the account is small, and TryGrow once it is large, which cannot deadlock.
  Task<Status> Grow(std::size_t more, Instant deadline);
  /// For work that can spill, or can use a smaller batch or cache. It fails early, so that memory
  /// is left for work that has no choice.
  [[nodiscard]] bool TryGrowOptional(std::size_t more);
  /// Counts a refusal and returns its error: kOverloaded, not applied.
  std::unexpected<Error> Refuse() const;

  /// Never fails, and can exceed the budget. It is for memory that exists already and cannot be
  /// dropped, such as the reply to an applied write, and something else must bound that.
  void Resize(std::size_t bytes);
  /// Requires: `less` <= bytes().
  void Shrink(std::size_t less);

 private:
  bool Take(std::size_t more, MemoryPool::Claim claim);

  std::shared_ptr<MemoryAccount::State> account_;
  std::size_t bytes_ = 0;
};

/// Marks the time in which an account waits for its client to send the rest of a request, or to
/// take a reply. While memory is short, clients that have not done so within 5 s, plus 1 s for each
/// 8 MiB of `bytes`, are disconnected, the largest account first. It is not for an idle connection
/// or a long poll.
class ClientWait final : ListNode {
 public:
  /// `disconnect` is called at most once, from a timer. It may destroy this object.
  ClientWait(const MemoryAccount& account, std::size_t bytes, std::function<void()> disconnect);
  ClientWait(const ClientWait&) = delete;
  ClientWait& operator=(const ClientWait&) = delete;
  ClientWait(ClientWait&&) = delete;
  ClientWait& operator=(ClientWait&&) = delete;
  ~ClientWait();

 private:
  friend class MemoryBudget;
  std::shared_ptr<MemoryAccount::State> account_;
  Instant due_;
  std::function<void()> disconnect_;
};

/// One reactor's side of the node's pool (World::memory). It takes memory for small accounts from
/// the pool in steps, so that a small request touches no shared counter.
class MemoryBudget {
 public:
  explicit MemoryBudget(World& world);
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;
  MemoryBudget(MemoryBudget&&) = delete;
  MemoryBudget& operator=(MemoryBudget&&) = delete;
  ~MemoryBudget();

  const std::shared_ptr<MemoryPool>& pool() const { return pool_; }
  /// Uses another reactor's pool from now on. Requires: nothing has been reserved here.
  void Join(std::shared_ptr<MemoryPool> pool);
  MemoryCharge Charge(MemoryConsumer consumer, std::size_t bytes = 0) const {
    return {pool_, consumer, bytes};
  }

  SharedMessages& messages() { return *messages_; }

  /// Of this reactor's accounts.
  std::size_t reserved(MemoryConsumer by) const { return reserved_[static_cast<std::size_t>(by)]; }
  std::size_t waiting() const { return waiting_; }
  /// Whether a client's request has reserved memory on any reactor within the last 100 ms.
  bool ClientsActive() const;

 private:
  friend class ClientWait;
  friend class Reservation;
  using Account = MemoryAccount::State;
  using Claim = MemoryPool::Claim;
  using Class = MemoryPool::Class;
  struct Waiter;
  struct Alarm final : Timer {
    Alarm(MemoryBudget* the_budget, void (MemoryBudget::*the_action)())
        : budget(the_budget), action(the_action) {}
    void Fire() override { (budget->*action)(); }
    MemoryBudget* budget;
    void (MemoryBudget::*action)();
  };

  static Class ClassOf(const Account& account, std::size_t more);
  bool Take(Account& account, std::size_t more, Claim claim);
  bool TakeFromClass(Class from, std::size_t bytes, Claim claim, std::size_t own);
  void Release(Account& account, std::size_t less);
  void ReleaseToClass(Class from, std::size_t bytes);
  void NoteRequest(const Account& account);
  void NoteShortage(Class which);
  void ServeWaiters();
  void DisconnectStalledClients();
  void Collect(MetricSamples& out) const;

  World& world_;
  std::shared_ptr<MemoryPool> pool_;
  std::unique_ptr<SharedMessages> messages_;
  std::size_t reactor_ = 0;
  std::size_t spare_ = 0;  // taken from the pool for small accounts, and not in use
  std::array<std::size_t, kMemoryConsumers> reserved_{};
  Instant requested_at_ = Instant::min();
  ListNode waiters_;
  std::size_t waiting_ = 0;
  std::size_t small_waiting_ = 0;
  ListNode client_waits_;
  Alarm serve_{this, &MemoryBudget::ServeWaiters};
  Alarm disconnect_{this, &MemoryBudget::DisconnectStalledClients};
  std::shared_ptr<const Metrics::Source> source_;
};

}  // namespace coterie::runtime
