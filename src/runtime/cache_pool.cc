#include "runtime/cache_pool.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <utility>

#include "runtime/memory_pool.h"
#include "runtime/world.h"

namespace coterie::runtime {
namespace {

constexpr Duration kCacheReportInterval = 100ms;
/// Evicting one step takes about a millisecond.
constexpr std::size_t kCacheShrinkStep = 512U << 10;
constexpr Duration kCacheShrinkInterval = 5ms;

}  // namespace

/// What the reactors know of each other's caches. Thread-safe.
class CachePool {
 public:
  using Demands = std::vector<CacheDemand>;

  explicit CachePool(std::size_t bytes) : bytes_(bytes) {}
  std::size_t bytes() const { return bytes_; }

  std::size_t AddReactor() {
    const std::size_t reactor = reactors_++;
    COT_ASSERT(reactor < reports_.size());
    return reactor;
  }

  /// Replaces the reactor's demands. Returns them, followed by those of the other reactors.
  Demands Exchange(std::size_t reactor, Demands demands) {
    reports_.at(reactor) = std::make_shared<const Demands>(demands);
    for (std::size_t other = 0; other < reactors_; ++other) {
      if (other == reactor) continue;
      const std::shared_ptr<const Demands> report = reports_.at(other);
      if (report != nullptr) demands.insert(demands.end(), report->begin(), report->end());
    }
    return demands;
  }

  /// Replaces a reservation of `held` bytes by one of `needed`, or of up to `wanted` if the other
  /// reservations leave that much. Returns its size.
  std::size_t Reserve(std::size_t held, std::size_t needed, std::size_t wanted) {
    for (std::size_t all = reserved_;;) {
      const std::size_t room = held + (bytes_ - std::min(all, bytes_));
      const std::size_t granted = std::max(needed, std::min(wanted, room));
      if (reserved_.compare_exchange_weak(all, all - held + granted)) return granted;
    }
  }

 private:
  const std::size_t bytes_;
  std::atomic<std::size_t> reserved_ = 0;
  std::atomic<std::size_t> reactors_ = 0;
  std::array<std::atomic<std::shared_ptr<const Demands>>, MemoryPool::kReactorsMax> reports_;
};

std::shared_ptr<CachePool> NewCachePool(std::size_t bytes) {
  return std::make_shared<CachePool>(bytes);
}

CacheShare::CacheShare(World& world, CacheKind kind, Measure measure, Resize resize)
    : world_(world),
      measure_(std::move(measure)),
      resize_(std::move(resize)),
      demand_{.kind = kind} {
  world_.caches().Add(*this);
}

CacheShare::~CacheShare() { world_.caches().Remove(*this); }

ReactorCaches::ReactorCaches(World& world)
    : world_(world),
      source_(world.metrics().AddSource([this](MetricSamples& out) { Collect(out); })) {}

void ReactorCaches::Join(std::shared_ptr<CachePool> pool) {
  if (pool == pool_) return;
  pool_ = std::move(pool);
  reactor_ = pool_->AddReactor();
  for (CacheShare* share : shares_) share->reserved_ = 0;
  measured_at_ = world_.Now();
  Start();
}

std::size_t ReactorCaches::PinnedElsewhere(CacheKind kind) const {
  std::size_t bytes = 0;
  for (const CacheDemand& demand : elsewhere_) bytes += demand.kind == kind ? demand.use.pinned : 0;
  return bytes;
}

void ReactorCaches::Start() {
  if (pool_ == nullptr || shares_.empty() || armed()) return;
  world_.executor().Arm(*this, world_.Now() + kCacheReportInterval);
}

void ReactorCaches::Add(CacheShare& share) {
  shares_.push_back(&share);
  Start();
}

void ReactorCaches::Remove(CacheShare& share) {
  std::erase(shares_, &share);
  if (pool_ == nullptr) return;
  pool_->Reserve(share.reserved_, 0, 0);
  if (!shares_.empty()) return;
  world_.executor().Disarm(*this);
  pool_->Exchange(reactor_, {});
}

void ReactorCaches::Fire() {
  const Instant now = world_.Now();
  const Duration elapsed = now - std::exchange(measured_at_, now);
  CachePool::Demands demands;
  demands.reserve(shares_.size());
  for (CacheShare* share : shares_) {
    CacheUse use = share->measure_();
    use.pinned = share->resize_ ? std::min(use.pinned, use.bytes) : use.bytes;
    share->demand_ = NextDemand(share->demand_, use, elapsed, pool_->bytes());
    demands.push_back(share->demand_);
  }
  demands = pool_->Exchange(reactor_, std::move(demands));
  const std::vector<std::size_t> targets = DivideCachePool(pool_->bytes(), demands);
  const std::size_t floor = CacheFloor(pool_->bytes(), demands.size());
  elsewhere_.assign(demands.begin() + std::ssize(shares_), demands.end());
  bool shrinking = false;
  for (std::size_t i = 0; i < shares_.size(); ++i) {
    shrinking = Approach(*shares_[i], targets[i], floor) || shrinking;
  }
  world_.executor().Arm(*this, now + (shrinking ? kCacheShrinkInterval : kCacheReportInterval));
}

bool ReactorCaches::Approach(CacheShare& share, std::size_t target, std::size_t floor) {
  const CacheUse& use = share.demand_.use;
  const std::size_t least = use.pinned + floor;
  // A cache grows only into memory that the others have given up.
  share.reserved_ = pool_->Reserve(share.reserved_, std::max(least, use.bytes), target);
  const std::size_t goal = std::clamp(target, least, share.reserved_);
  share.capacity_ = std::max(goal, use.bytes - std::min(use.bytes, kCacheShrinkStep));
  if (share.resize_) share.resize_(share.capacity_);
  return share.capacity_ > goal && share.measure_().bytes < use.bytes;
}

void ReactorCaches::Collect(MetricSamples& out) const {
  if (pool_ == nullptr) return;
  // The samples of all reactors are summed.
  if (reactor_ == 0) out.Add(Metric::kCachePoolBytes, static_cast<double>(pool_->bytes()));
  for (const CacheShare* share : shares_) {
    const std::string_view name = NameOf(share->demand_.kind);
    out.Add(Metric::kCacheBytes, static_cast<double>(share->measure_().bytes), {name});
    if (!share->resize_) continue;
    out.Add(Metric::kCacheCapacityBytes, static_cast<double>(share->capacity_), {name});
  }
}

}  // namespace coterie::runtime
