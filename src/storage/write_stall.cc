#include "storage/write_stall.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "runtime/reactor_local.h"
#include "runtime/sync.h"
#include "storage/adding_file.h"

namespace coterie::storage {

/// The sum over the engines of one World. The reactor's thread has a list of these, with more than
/// one member only in simulations and tests.
struct EnginePressure::Shared : std::enable_shared_from_this<Shared> {
  explicit Shared(runtime::World& of)
      : world(of),
        writable(of.executor()),
        next(std::exchange(runtime::reactor_local<Shared>, this)) {}
  Shared(const Shared&) = delete;
  ~Shared() {
    Shared** link = &runtime::reactor_local<Shared>;
    while (*link != nullptr && *link != this) link = &(*link)->next;
    if (*link == this) *link = next;
  }

  static Shared* Of(const runtime::World& world) {
    Shared* one = runtime::reactor_local<Shared>;
    while (one != nullptr && &one->world != &world) one = one->next;
    return one;
  }

  runtime::World& world;
  int stalled = 0;  // engines, the stopped ones included
  int stopped = 0;
  std::size_t waiting = 0;  // writers, until they have resumed
  Instant cold_until = Instant::min();
  std::multiset<Instant> blocks_from;
  runtime::Notification writable;
  Shared* next;
};

namespace {
constexpr Duration kColdFor = std::chrono::seconds(30);
constexpr std::size_t kStalledWritersMax = 65536;
constexpr std::string_view kStalledText =
    "the storage engine is behind with flushes or compactions (write stall)";
}  // namespace

EnginePressure::EnginePressure(runtime::World& world) {
  Shared* const known = Shared::Of(world);
  shared_ = known != nullptr ? known->shared_from_this() : std::make_shared<Shared>(world);
}

EnginePressure::~EnginePressure() {
  SetStall(WriteStall::kNone);
  const auto own = shared_->blocks_from.find(blocks_from_);
  if (own != shared_->blocks_from.end()) shared_->blocks_from.erase(own);
}

void EnginePressure::ExpectBlockedWrites(Instant from) {
  blocks_from_ = from;
  shared_->blocks_from.insert(from);
}

void EnginePressure::SetStall(WriteStall stall) {
  const WriteStall before = std::exchange(stall_, stall);
  if (before == stall) return;
  shared_->stalled += int{stall != WriteStall::kNone} - int{before != WriteStall::kNone};
  shared_->stopped += int{stall == WriteStall::kStop} - int{before == WriteStall::kStop};
  if (shared_->stalled == 0) shared_->writable.NotifyAll();
}

void EnginePressure::NoteDiskRead() { shared_->cold_until = shared_->world.Now() + kColdFor; }

WriteStall StallOf(const runtime::World& world) {
  const auto* const all = EnginePressure::Shared::Of(world);
  if (all == nullptr || all->stalled == 0) return WriteStall::kNone;
  return all->stopped > 0 ? WriteStall::kStop : WriteStall::kDelay;
}

bool WritesMayBlock(const runtime::World& world) {
  const auto* const all = EnginePressure::Shared::Of(world);
  return all != nullptr && !all->blocks_from.empty() &&
         *all->blocks_from.begin() <= all->world.Now();
}

bool IsAddingFile(const runtime::World& world) {
  const auto* const all = EnginePressure::Shared::Of(world);
  return all != nullptr && !all->blocks_from.empty();
}

bool WritersMustWait(const runtime::World& world) {
  const auto* const all = EnginePressure::Shared::Of(world);
  if (all == nullptr || (all->stalled == 0 && all->waiting == 0)) return false;
  const auto& conditions = world.conditions().all();
  const auto full = conditions.lower_bound({ConditionKind::kDiskFull, std::string()});
  return full == conditions.end() || full->first.first != ConditionKind::kDiskFull;
}

runtime::Task<Status> AwaitWritable(runtime::World& world, Instant deadline) {
  if (!WritersMustWait(world)) co_return Ok();
  const auto all = EnginePressure::Shared::Of(world)->shared_from_this();
  if (all->waiting >= kStalledWritersMax) co_return WriteStalled();
  struct Waiting {
    std::size_t& count;
    ~Waiting() { --count; }
  } const waiting{++all->waiting};
  if (all->stalled == 0) {  // queues behind the writers that were just woken
    co_await runtime::Yield(world.executor());
    co_return Ok();
  }
  const Instant now = world.Now();
  const Duration left = std::clamp(deadline, now, now + 2 * kStallWaitMax) - now;
  const bool woken = co_await all->writable.WaitUntil(now + std::min(left / 5 * 4, kStallWaitMax));
  if (!woken) co_return WriteStalled();
  co_return Ok();
}

std::unexpected<Error> WriteStalled() {
  return Fail(ErrorCode::kOverloaded, std::string(kStalledText));
}

bool IsWriteStalled(const Error& error) {
  return error.code == ErrorCode::kOverloaded && error.outcome == Outcome::kNotApplied &&
         error.message.contains(kStalledText);
}

bool DiskIsCold(const runtime::World& world) {
  const auto* const all = EnginePressure::Shared::Of(world);
  return all != nullptr && all->world.Now() < all->cold_until;
}

}  // namespace coterie::storage
