#pragma once

// The memory that the caches of a node share:
//
//   CachePool (node) > ReactorCaches (World::caches) > CacheShare (one cache)
//
// A cache keeps its own capacity and eviction, so its lookups touch nothing that is shared.

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "base/metrics.h"
#include "runtime/cache_policy.h"
#include "runtime/executor.h"

namespace coterie::runtime {

class CachePool;
class World;

std::shared_ptr<CachePool> NewCachePool(std::size_t bytes);

/// A cache's membership of its node's pool. Both functions are called from a timer of the World's
/// reactor, so never during another call of the cache. Until the first call, and in a World without
/// a pool, the cache keeps the capacity that it has. Destroy it before the cache and the World.
class CacheShare {
 public:
  /// Takes constant time.
  using Measure = std::function<CacheUse()>;
  /// Sets the capacity, and evicts down to it as far as possible. The capacity falls in steps that
  /// are small enough for one call. It follows each Measure, also if nothing has changed.
  using Resize = std::function<void(std::size_t capacity)>;

  /// Without `resize`, the memory has a bound of its own, and the caches make room for it.
  CacheShare(World& world, CacheKind kind, Measure measure, Resize resize);
  /// `cache` points to an object that has the two functions as `use` and `Resize`.
  CacheShare(World& world, CacheKind kind, const auto& cache)
      : CacheShare(
            world, kind, [cache] { return cache->use(); },
            [cache](std::size_t capacity) { cache->Resize(capacity); }) {}
  CacheShare(const CacheShare&) = delete;
  CacheShare& operator=(const CacheShare&) = delete;
  CacheShare(CacheShare&&) = delete;
  CacheShare& operator=(CacheShare&&) = delete;
  ~CacheShare();

 private:
  friend class ReactorCaches;

  World& world_;
  const Measure measure_;
  const Resize resize_;
  CacheDemand demand_;
  std::size_t capacity_ = 0;
  std::size_t reserved_ = 0;  // in the pool: its capacity, or its size while that is larger
};

/// One reactor's side of the pool. It reports its caches, and resizes them.
class ReactorCaches final : private Timer {
 public:
  explicit ReactorCaches(World& world);
  ReactorCaches(const ReactorCaches&) = delete;
  ReactorCaches& operator=(const ReactorCaches&) = delete;
  ReactorCaches(ReactorCaches&&) = delete;
  ReactorCaches& operator=(ReactorCaches&&) = delete;
  ~ReactorCaches() = default;

  /// Null until Join.
  const std::shared_ptr<CachePool>& pool() const { return pool_; }
  /// This reactor's caches, present and future, take their memory from `pool`.
  void Join(std::shared_ptr<CachePool> pool);
  /// The bytes that caches of that kind have pinned on the other reactors, as last reported.
  std::size_t PinnedElsewhere(CacheKind kind) const;

 private:
  friend class CacheShare;

  void Start();
  void Add(CacheShare& share);
  void Remove(CacheShare& share);
  void Fire() override;
  /// Resizes the cache towards `target`. True: it has shrunk by a step, and has further to go.
  bool Approach(CacheShare& share, std::size_t target, std::size_t floor);
  void Collect(MetricSamples& out) const;

  World& world_;
  std::shared_ptr<CachePool> pool_;
  std::size_t reactor_ = 0;
  std::vector<CacheShare*> shares_;
  std::vector<CacheDemand> elsewhere_;
  Instant measured_at_;
  std::shared_ptr<const Metrics::Source> source_;
};

}  // namespace coterie::runtime
