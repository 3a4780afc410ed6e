#include "node/quota/census.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace coterie::node {

namespace {
// Counting never ends while a quota is set, so even an idle node rests between two counts.
constexpr Duration kCountInterval = 1s;
constexpr int kRestPerCount = 9;
constexpr Duration kAskedWithin = 10s;  // else nobody wants to know any more
}  // namespace

Census::Census(runtime::World& world, Count count)
    : world_(world), count_(std::move(count)), asked_(world.executor()) {
  scope_.Spawn(Loop());
}

std::optional<QuotaUse> Census::Of(ShardId shard) {
  Counted& counted = shards_[shard];
  counted.asked = world_.Now();
  asked_.NotifyAll();
  return counted.use;
}

runtime::Task<void> Census::Pace(std::uint64_t records) {
  COT_ASSERT(job_.has_value());
  backlog_ -= std::min(backlog_, records);
  return job_->Pace({.done = records, .backlog = std::max<std::uint64_t>(backlog_, 1)});
}

runtime::Task<void> Census::Loop() {
  for (;;) {
    const Instant began = world_.Now();
    std::erase_if(shards_, [since = began - kAskedWithin](const auto& one) {
      return one.second.asked < since;
    });
    if (shards_.empty()) {
      co_await asked_.Wait();
      continue;
    }
    std::vector<ShardId> wanted;
    for (const auto& [shard, counted] : shards_) wanted.push_back(shard);
    for (const ShardId shard : wanted) {
      // Writes overshoot a quota for as long as a count takes, so any backlog is urgent.
      job_.emplace(world_,
                   runtime::JobSpec{.kind = runtime::JobKind::kStatistics,
                                    .subject = fmt::format("quota of shard {}", shard.value),
                                    .urgent_backlog = 1});
      backlog_ = shards_[shard].use.value_or(QuotaUse()).keys;
      const std::optional<QuotaUse> use = co_await count_(shard);
      job_.reset();
      shards_[shard].use = use;
    }
    co_await runtime::Sleep(
        world_.executor(),
        std::max<Duration>(kCountInterval, (world_.Now() - began) * kRestPerCount));
  }
}

}  // namespace coterie::node
