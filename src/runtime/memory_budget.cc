#include "runtime/memory_budget.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <variant>
#include <vector>

#include "runtime/shared_message.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::runtime {

namespace {
// Of a World that no server has configured, such as a client's.
constexpr std::size_t kDefaultRequestMemory = std::size_t{1} << 30;
constexpr std::size_t kSpareStep = 2 * kSmallAccountBytes;
// Another reactor's release wakes nobody here, so the queue is polled while it is not empty.
constexpr Duration kQueueInterval = 2ms;
constexpr Duration kClientTimeout = 5s;
constexpr std::size_t kClientBytesPerSecond = std::size_t{8} << 20;
constexpr Duration kClientCheckInterval = 500ms;
constexpr Duration kRequestNoteInterval = 10ms;
constexpr Duration kClientsActiveFor = 100ms;
}  // namespace

/// Lives in the frame of Reservation::Admit.
struct MemoryBudget::Waiter : ListNode {
  Waiter(Account& the_account, std::size_t& the_bytes, std::size_t the_more)
      : account(the_account),
        budget(*the_account.budget),
        bytes(the_bytes),
        more(the_more),
        small(ClassOf(the_account, the_more) == Class::kSmall),
        ticket(budget.pool_->NextTicket()),
        admitted(budget.world_.executor()) {
    budget.waiters_.PushBack(*this);
    ++budget.waiting_;
    if (small) ++budget.small_waiting_;
    if (!budget.serve_.armed()) budget.world_.executor().Arm(budget.serve_, budget.world_.Now());
  }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;
  Waiter(Waiter&&) = delete;
  Waiter& operator=(Waiter&&) = delete;
  ~Waiter() { Leave(); }

  void Leave() {
    if (!linked()) return;
    Unlink();
    if (small) --budget.small_waiting_;
    if (--budget.waiting_ > 0) return;
    budget.pool_->SetFirstTicket(budget.reactor_, MemoryPool::kNoTicket);
    if (budget.serve_.armed()) budget.world_.executor().Disarm(budget.serve_);
  }

  Account& account;
  MemoryBudget& budget;
  std::size_t& bytes;
  std::size_t more;
  bool small;
  std::uint64_t ticket;
  Slot<std::monostate> admitted;
};

MemoryAccount::MemoryAccount(World& world, MemoryConsumer consumer)
    : state_(std::make_shared<State>(State{.budget = &world.memory(), .consumer = consumer})) {}

Reservation& Reservation::operator=(Reservation&& other) noexcept {
  if (this == &other) return *this;
  Shrink(bytes_);
  account_ = std::move(other.account_);
  bytes_ = std::exchange(other.bytes_, 0);
  return *this;
}

bool Reservation::Take(std::size_t more, MemoryPool::Claim claim) {
  if (account_ != nullptr && !account_->budget->Take(*account_, more, claim)) return false;
  bytes_ += more;
  return true;
}

bool Reservation::TryAdmit(std::size_t more) {
  if (account_ == nullptr || more == 0) return Take(more, MemoryPool::Claim::kAll);
  const MemoryBudget& budget = *account_->budget;
  const MemoryPool::Class from = MemoryBudget::ClassOf(*account_, more);
  if (from == MemoryPool::Class::kSmall && budget.small_waiting_ > 0) return false;
  const bool queued =
      from == MemoryPool::Class::kLarge &&
      (budget.waiting_ > budget.small_waiting_ || budget.pool_->has_large_waiters());
  return Take(more, queued ? MemoryPool::Claim::kHalf : MemoryPool::Claim::kAll);
}

Task<Status> Reservation::Admit(std::size_t more, Instant deadline) {
  if (TryAdmit(more)) co_return Ok();
  World& world = account_->budget->world_;
  Waits* const waits = co_await CurrentWaits();
  NoteWait(waits, Waits::For::kQueue, world.Now());
  MemoryBudget::Waiter waiter(*account_, bytes_, more);
  const std::optional<std::monostate> admitted = co_await waiter.admitted.WaitUntil(deadline);
  NoteWait(waits, Waits::For::kNothing, world.Now());
  if (!admitted) co_return Refuse();
  co_return Ok();
}

bool Reservation::TryGrow(std::size_t more) {
  if (Take(more, MemoryPool::Claim::kAll)) return true;
  account_->budget->NoteShortage(MemoryBudget::ClassOf(*account_, more));
  return false;
}

Task<Status> Reservation::Grow(std::size_t more, Instant deadline) {
  if (account_ == nullptr || account_->bytes <= kSmallAccountBytes) {
    co_return co_await Admit(more, deadline);
  }
  if (!TryGrow(more)) co_return Refuse();
  co_return Ok();
}

bool Reservation::TryGrowOptional(std::size_t more) { return Take(more, MemoryPool::Claim::kHalf); }

std::unexpected<Error> Reservation::Refuse() const {
  COT_ASSERT(account_ != nullptr);
  const MemoryBudget& budget = *account_->budget;
  budget.world_.metrics().counter(Metric::kMemoryRefusals, {NameOf(account_->consumer)}).Add();
  return Fail(ErrorCode::kOverloaded,
              fmt::format("Other requests are using the node's request_memory of {} MiB.",
                          budget.pool_->limit() >> 20));
}

void Reservation::Resize(std::size_t bytes) {
  if (bytes > bytes_) {
    Take(bytes - bytes_, MemoryPool::Claim::kUnbounded);
  } else {
    Shrink(bytes_ - bytes);
  }
}

void Reservation::Shrink(std::size_t less) {
  COT_ASSERT(less <= bytes_);
  bytes_ -= less;
  if (account_ != nullptr && less > 0) account_->budget->Release(*account_, less);
}

ClientWait::ClientWait(const MemoryAccount& account, std::size_t bytes,
                       std::function<void()> disconnect)
    : account_(account.state_), disconnect_(std::move(disconnect)) {
  MemoryBudget& budget = *account_->budget;
  Executor& executor = budget.world_.executor();
  const std::size_t seconds = std::min<std::size_t>(bytes / kClientBytesPerSecond, 3600);
  due_ = executor.Now() + kClientTimeout + std::chrono::seconds(seconds);
  budget.client_waits_.PushBack(*this);
  if (!budget.disconnect_.armed()) {
    executor.Arm(budget.disconnect_, executor.Now() + kClientCheckInterval);
  }
}

ClientWait::~ClientWait() {
  Unlink();
  MemoryBudget& budget = *account_->budget;
  if (!budget.client_waits_.linked() && budget.disconnect_.armed()) {
    budget.world_.executor().Disarm(budget.disconnect_);
  }
}

MemoryBudget::MemoryBudget(World& world)
    : world_(world),
      pool_(std::make_shared<MemoryPool>(kDefaultRequestMemory)),
      messages_(std::make_unique<SharedMessages>()),
      source_(world.metrics().AddSource([this](MetricSamples& out) { Collect(out); })) {}

MemoryBudget::~MemoryBudget() { pool_->Release(Class::kSmall, spare_); }

void MemoryBudget::Join(std::shared_ptr<MemoryPool> pool) {
  if (pool == pool_) return;
  COT_ASSERT(std::ranges::max(reserved_) == 0);
  spare_ = 0;
  pool_ = std::move(pool);
  reactor_ = pool_->AddReactor();
}

bool MemoryBudget::ClientsActive() const {
  return pool_->requested_at().load(std::memory_order_relaxed) > world_.Now() - kClientsActiveFor;
}

MemoryPool::Class MemoryBudget::ClassOf(const Account& account, std::size_t more) {
  if (more > kSmallAccountBytes || account.bytes + more > kSmallAccountBytes) return Class::kLarge;
  return account.consumer == MemoryConsumer::kAdmin ? Class::kAdmin : Class::kSmall;
}

// An account that becomes large takes all its bytes to that class.
bool MemoryBudget::Take(Account& account, std::size_t more, Claim claim) {
  if (more == 0) return true;
  NoteRequest(account);
  const Class before = ClassOf(account, 0);
  const Class after = ClassOf(account, more);
  if (before == after) {
    if (!TakeFromClass(after, more, claim, account.bytes)) return false;
  } else {
    if (!TakeFromClass(after, std::max(account.bytes + more, more), claim, 0)) return false;
    ReleaseToClass(before, account.bytes);
  }
  account.bytes += more;
  reserved_[static_cast<std::size_t>(account.consumer)] += more;
  return true;
}

bool MemoryBudget::TakeFromClass(Class from, std::size_t bytes, Claim claim, std::size_t own) {
  if (from != Class::kSmall) return pool_->Take(from, bytes, claim, own);
  if (spare_ < bytes) {
    if (!pool_->Take(from, kSpareStep, claim)) return false;
    spare_ += kSpareStep;
  }
  spare_ -= bytes;
  return true;
}

void MemoryBudget::Release(Account& account, std::size_t less) {
  const Class before = ClassOf(account, 0);
  account.bytes -= less;
  reserved_[static_cast<std::size_t>(account.consumer)] -= less;
  const Class after = ClassOf(account, 0);
  if (before != after) TakeFromClass(after, account.bytes, Claim::kUnbounded, 0);
  ReleaseToClass(before, before == after ? less : account.bytes + less);
}

void MemoryBudget::ReleaseToClass(Class from, std::size_t bytes) {
  if (from != Class::kSmall) {
    pool_->Release(from, bytes);
    return;
  }
  spare_ += bytes;
  if (spare_ <= 2 * kSpareStep) return;
  pool_->Release(from, std::exchange(spare_, kSpareStep) - kSpareStep);
}

void MemoryBudget::NoteRequest(const Account& account) {
  if (account.consumer >= MemoryConsumer::kAdmin) return;
  const Instant now = world_.Now();
  if (requested_at_ > now - kRequestNoteInterval) return;
  requested_at_ = now;
  pool_->requested_at().store(now, std::memory_order_relaxed);
}

void MemoryBudget::NoteShortage(Class which) {
  pool_->short_at(which).store(world_.Now(), std::memory_order_relaxed);
}

// A large request passes older ones only while half of their share stays free. So one that needs
// the whole budget does not stop all others, and cannot be starved by more than that half.
void MemoryBudget::ServeWaiters() {
  const std::uint64_t first_elsewhere = pool_->FirstTicketBeside(reactor_);
  std::uint64_t first_here = MemoryPool::kNoTicket;
  bool small_blocked = false;
  for (ListNode* node = waiters_.front(); node != nullptr;) {
    auto& waiter = static_cast<Waiter&>(*node);
    node = waiters_.after(waiter);
    const Class from = ClassOf(waiter.account, waiter.more);
    if (from == Class::kSmall && small_blocked) continue;
    const bool first = waiter.ticket < std::min(first_here, first_elsewhere);
    if (Take(waiter.account, waiter.more, first ? Claim::kAll : Claim::kHalf)) {
      waiter.bytes += waiter.more;
      waiter.Leave();
      waiter.admitted.Set({});
      continue;
    }
    NoteShortage(from);
    if (from == Class::kSmall) small_blocked = true;
    if (from == Class::kLarge) first_here = std::min(first_here, waiter.ticket);
  }
  pool_->SetFirstTicket(reactor_, first_here);
  if (waiting_ > 0) world_.executor().Arm(serve_, world_.Now() + kQueueInterval);
}

void MemoryBudget::DisconnectStalledClients() {
  const Instant now = world_.Now();
  const auto is_short = [&](Class which) {
    return pool_->short_at(which).load(std::memory_order_relaxed) > now - 2 * kClientCheckInterval;
  };
  const bool small_short = is_short(Class::kSmall) || is_short(Class::kAdmin);
  std::vector<std::pair<std::size_t, ClientWait*>> stalled;  // with their place in the list
  if (small_short || is_short(Class::kLarge)) {
    for (ListNode* node = client_waits_.front(); node != nullptr;
         node = client_waits_.after(*node)) {
      auto* const wait = static_cast<ClientWait*>(node);
      const bool holds =
          wait->account_->bytes + wait->account_->borrowed > (small_short ? 0 : kSmallAccountBytes);
      if (holds && wait->due_ <= now) stalled.emplace_back(stalled.size(), wait);
    }
  }
  std::ranges::sort(stalled, {}, [](const auto& one) {
    return std::pair(SIZE_MAX - one.second->account_->bytes, one.first);
  });
  // A callback can destroy any wait, which then leaves this list by itself.
  ListNode chosen;
  std::size_t freed = 0;
  for (const auto& [place, wait] : stalled) {
    if (freed >= pool_->limit() / 2) break;
    freed += wait->account_->bytes;
    wait->Unlink();
    chosen.PushBack(*wait);
  }
  while (ListNode* node = chosen.front()) {
    node->Unlink();
    auto* const wait = static_cast<ClientWait*>(node);
    world_.metrics().counter(Metric::kMemoryDisconnects, {NameOf(wait->account_->consumer)}).Add();
    const std::function<void()> disconnect = std::move(wait->disconnect_);
    disconnect();
  }
  if (client_waits_.linked()) world_.executor().Arm(disconnect_, now + kClientCheckInterval);
}

void MemoryBudget::Collect(MetricSamples& out) const {
  // The samples of all reactors are summed, so only the first reports the pool's.
  const bool first = reactor_ == 0;
  if (first) out.Add(Metric::kMemoryBudget, static_cast<double>(pool_->limit()));
  out.Add(Metric::kMemoryWaiting, static_cast<double>(waiting_));
  for (std::size_t i = 0; i < kMemoryConsumers; ++i) {
    const auto consumer = static_cast<MemoryConsumer>(i);
    const std::size_t bytes = reserved_[i] + (first ? pool_->charged(consumer) : 0);
    out.Add(Metric::kMemoryReserved, static_cast<double>(bytes), {NameOf(consumer)});
  }
}

}  // namespace coterie::runtime
