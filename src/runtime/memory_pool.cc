#include "runtime/memory_pool.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace coterie::runtime {

std::string_view NameOf(MemoryConsumer consumer) {
  constexpr std::array<std::string_view, kMemoryConsumers> kNames = {
      "etcd",  "redis", "sql",   "cql",        "kafka",    "queues",      "events",
      "files", "mesh",  "admin", "background", "catalogs", "replication", "stream_tails"};
  return kNames[static_cast<std::size_t>(consumer)];
}

MemoryPool::MemoryPool(std::size_t limit) : limit_(limit) {
  for (auto& ticket : first_tickets_) ticket = kNoTicket;
  for (auto& at : short_at_) at = Instant::min();
}

std::size_t MemoryPool::total() const {
  return used(Class::kSmall) + used(Class::kLarge) + used(Class::kAdmin) + all_charged_;
}

bool MemoryPool::Allows(Class from, std::size_t held, std::size_t bytes, Claim claim,
                        std::size_t own) const {
  if (claim == Claim::kUnbounded) return true;
  const std::size_t sixteenth = limit_ / 16;
  const std::size_t after = total() + bytes;
  if (from == Class::kAdmin) return after <= limit_ || held + bytes <= sixteenth;
  const bool fits = after <= 15 * sixteenth;
  if (from == Class::kSmall) return fits || held + bytes <= 2 * sixteenth;
  if (claim == Claim::kHalf) return fits && held + bytes <= 6 * sixteenth;
  return (fits && held + bytes <= 12 * sixteenth) || held - own <= 2 * sixteenth;
}

bool MemoryPool::Take(Class from, std::size_t bytes, Claim claim, std::size_t own) {
  // A length from a client can be anything, and must not make the sums wrap.
  if (bytes > SIZE_MAX / 1024 && claim != Claim::kUnbounded) return false;
  std::atomic<std::size_t>& counter = used_[static_cast<std::size_t>(from)];
  for (std::size_t held = counter; Allows(from, held, bytes, claim, own);) {
    if (counter.compare_exchange_weak(held, held + bytes)) return true;
  }
  return false;
}

void MemoryPool::Release(Class from, std::size_t bytes) {
  const std::size_t held = used_[static_cast<std::size_t>(from)].fetch_sub(bytes);
  COT_ASSERT(held >= bytes);
}

std::size_t MemoryPool::AddReactor() {
  const std::size_t number = reactors_++;
  COT_ASSERT(number < kReactorsMax);
  return number;
}

void MemoryPool::SetFirstTicket(std::size_t reactor, std::uint64_t ticket) {
  const bool waited = first_tickets_[reactor].exchange(ticket) != kNoTicket;
  const bool waits = ticket != kNoTicket;
  if (waits && !waited) ++reactors_waiting_;
  if (waited && !waits) --reactors_waiting_;
}

std::uint64_t MemoryPool::FirstTicketBeside(std::size_t reactor) const {
  std::uint64_t first = kNoTicket;
  for (std::size_t i = 0; i < reactors_; ++i) {
    if (i != reactor) first = std::min<std::uint64_t>(first, first_tickets_[i]);
  }
  return first;
}

MemoryCharge::MemoryCharge(std::shared_ptr<MemoryPool> pool, MemoryConsumer consumer,
                           std::size_t bytes)
    : pool_(std::move(pool)), consumer_(consumer) {
  Resize(bytes);
}

MemoryCharge::MemoryCharge(MemoryCharge&& other) noexcept
    : pool_(std::move(other.pool_)),
      consumer_(other.consumer_),
      bytes_(std::exchange(other.bytes_, 0)) {}

MemoryCharge& MemoryCharge::operator=(MemoryCharge&& other) noexcept {
  if (this == &other) return *this;
  Resize(0);
  pool_ = std::move(other.pool_);
  consumer_ = other.consumer_;
  bytes_ = std::exchange(other.bytes_, 0);
  return *this;
}

void MemoryCharge::Resize(std::size_t bytes) {
  if (pool_ == nullptr || bytes == bytes_) return;
  const std::size_t change = bytes - std::exchange(bytes_, bytes);  // modular, for a decrease
  pool_->charged_[static_cast<std::size_t>(consumer_)] += change;
  pool_->all_charged_ += change;
}

}  // namespace coterie::runtime
