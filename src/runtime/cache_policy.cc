#include "runtime/cache_policy.h"

#include <algorithm>
#include <array>
#include <utility>

namespace coterie::runtime {
namespace {

struct CacheKindInfo {
  std::string_view name;
  std::size_t weight;  ///< its part while several kinds are short of memory
};
// Redis's records and packed blocks weigh most, because their misses also make the block cache look
// busy.
constexpr auto kCacheKinds = std::to_array<CacheKindInfo>({{.name = "blocks", .weight = 4},
                                                           {.name = "keys", .weight = 2},
                                                           {.name = "redis_records", .weight = 8},
                                                           {.name = "cells", .weight = 3},
                                                           {.name = "registers", .weight = 1},
                                                           {.name = "raft_log", .weight = 1},
                                                           {.name = "packed", .weight = 8}});

constexpr Duration kRecentUseLasts = 10s;
constexpr Duration kGrowthLasts = 400ms;

std::size_t Decayed(std::size_t value, Duration elapsed, Duration lasts) {
  const double kept =
      static_cast<double>(lasts.count()) / static_cast<double>((lasts + elapsed).count());
  return static_cast<std::size_t>(static_cast<double>(value) * kept);
}

std::size_t ExcessOver(std::size_t value, std::size_t base) {
  return value - std::min(value, base);
}

struct PoolClaim {
  std::size_t index = 0;
  std::size_t bytes = 0;
  std::size_t weight = 1;
};

/// Cuts the claims down to `total` by weighted max-min fairness, and reorders them.
void CutFairly(std::size_t total, std::vector<PoolClaim>& claims) {
  std::ranges::sort(claims, [](const PoolClaim& a, const PoolClaim& b) {
    return std::pair(a.bytes * b.weight, a.index) < std::pair(b.bytes * a.weight, b.index);
  });
  std::size_t weights = 0;
  for (const PoolClaim& claim : claims) weights += claim.weight;
  for (PoolClaim& claim : claims) {
    claim.bytes = std::min(claim.bytes, total * claim.weight / weights);
    total -= claim.bytes;
    weights -= claim.weight;
  }
}

/// Hands out the pool in rounds.
class PoolDivision {
 public:
  PoolDivision(std::size_t pool_bytes, std::span<const CacheDemand> caches)
      : caches_(caches), sizes_(caches.size()), left_(pool_bytes) {}

  /// Raises each cache to `goal(cache)`, as far as the memory lasts. A shortage is divided among
  /// the kinds first, so that a kind gains nothing from having a cache on each reactor.
  void RaiseTo(const auto& goal) {
    const auto lacks = [&](std::size_t i) {
      return std::min(ExcessOver(goal(caches_[i]), sizes_[i]), left_);
    };
    std::vector<PoolClaim> kinds;
    kinds.reserve(kCacheKinds.size());
    for (const CacheKindInfo& kind : kCacheKinds) {
      kinds.push_back({.index = kinds.size(), .weight = kind.weight});
    }
    for (std::size_t i = 0; i < caches_.size(); ++i) kinds.at(KindOf(i)).bytes += lacks(i);
    CutFairly(left_, kinds);
    std::vector<PoolClaim> members;
    for (const PoolClaim& kind : kinds) {
      members.clear();
      for (std::size_t i = 0; i < caches_.size(); ++i) {
        if (KindOf(i) == kind.index) members.push_back({.index = i, .bytes = lacks(i)});
      }
      CutFairly(kind.bytes, members);
      for (const PoolClaim& member : members) Give(member.index, member.bytes);
    }
  }

  /// Hands out the rest in proportion to `weight(cache)`, which is small and positive.
  std::vector<std::size_t> Finish(const auto& weight) {
    std::size_t weights = 0;
    for (const CacheDemand& cache : caches_) weights += weight(cache);
    const std::size_t rest = left_;
    for (std::size_t i = 0; i < caches_.size(); ++i) Give(i, rest * weight(caches_[i]) / weights);
    return std::move(sizes_);
  }

 private:
  std::size_t KindOf(std::size_t i) const { return std::to_underlying(caches_[i].kind); }
  void Give(std::size_t i, std::size_t bytes) {
    sizes_[i] += bytes;
    left_ -= bytes;
  }

  const std::span<const CacheDemand> caches_;
  std::vector<std::size_t> sizes_;
  std::size_t left_;
};

}  // namespace

std::string_view NameOf(CacheKind kind) { return kCacheKinds.at(std::to_underlying(kind)).name; }

CacheDemand NextDemand(const CacheDemand& before, const CacheUse& use, Duration elapsed,
                       std::size_t pool_bytes) {
  const std::size_t recent = Decayed(before.recent, elapsed, kRecentUseLasts) +
                             ExcessOver(use.touched, before.use.touched);
  // With the limit, a cache that was very busy becomes idle as soon as any other.
  return {.kind = before.kind,
          .use = use,
          .recent = std::min(recent, pool_bytes),
          .growth = Decayed(before.growth, elapsed, kGrowthLasts) +
                    ExcessOver(use.bytes, before.use.bytes)};
}

std::size_t CacheFloor(std::size_t pool_bytes, std::size_t caches) {
  return pool_bytes / 32 / std::max<std::size_t>(caches, 1);
}

std::vector<std::size_t> DivideCachePool(std::size_t pool_bytes,
                                         std::span<const CacheDemand> caches) {
  const std::size_t floor = CacheFloor(pool_bytes, caches.size());
  const auto least = [&](const CacheDemand& cache) { return cache.use.pinned + floor; };
  // A full cache shows that it needs more by filling its margin, which then grows.
  const auto with_margin = [&](const CacheDemand& cache) {
    const std::size_t margin = floor + cache.growth + (cache.use.bytes / 32);
    return std::max(cache.use.bytes + margin,
                    cache.use.wanted <= pool_bytes ? cache.use.wanted : 0);
  };
  const auto working_set = [&](const CacheDemand& cache) {
    return std::min(with_margin(cache), least(cache) + cache.recent + cache.growth);
  };
  PoolDivision division(pool_bytes, caches);
  division.RaiseTo(least);
  division.RaiseTo(working_set);
  division.RaiseTo(with_margin);
  // Idle caches get some of the free memory too, so that a burst evicts nothing.
  return division.Finish(
      [&](const CacheDemand& cache) { return 1 + (16 * cache.recent / (pool_bytes + 1)); });
}

}  // namespace coterie::runtime
