#pragma once

#include <functional>
#include <map>
#include <optional>

#include "base/ids.h"
#include "node/settings/quota.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node {

/// How much shards hold whose sizes nobody keeps: looked through again and again for as long as
/// somebody asks, as a job for each shard. Single reactor.
class Census {
 public:
  /// Looks through one shard, and calls Pace after each step; nullopt: that cannot be done now.
  using Count = std::function<runtime::Task<std::optional<QuotaUse>>(ShardId shard)>;
  /// What `count` uses outlives it.
  Census(runtime::World& world, Count count);

  /// As of the last look; nullopt: the first is under way.
  std::optional<QuotaUse> Of(ShardId shard);
  /// For `count`: ends a step that has seen so many records, and waits for the turn of the next.
  runtime::Task<void> Pace(std::uint64_t records);

 private:
  struct Counted {
    Instant asked{};
    std::optional<QuotaUse> use;
  };
  runtime::Task<void> Loop();

  runtime::World& world_;
  const Count count_;
  std::map<ShardId, Counted> shards_;
  runtime::Notification asked_;
  std::optional<runtime::Job> job_;  // while a shard is counted
  std::uint64_t backlog_ = 0;        // of that shard, going by its last count
  runtime::Scope scope_;
};

}  // namespace coterie::node
