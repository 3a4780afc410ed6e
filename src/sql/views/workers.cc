#include "sql/views/workers.h"

#include <algorithm>
#include <chrono>
#include <set>

namespace coterie::sql {

namespace {
constexpr Duration kLookAgain = 500ms;  // who is dead
}  // namespace

bool ViewWorkers::IsMine(const placement::Keyspace& keyspace) const {
  if (keyspace.shards.front().id.value % host_.share.count != host_.share.index) return false;
  const auto works = [this](const placement::ShardReplica& replica) {
    const bool dead = host_.detector->HealthOf(replica.node).health == node::Health::kDead;
    return replica.phase == placement::Phase::kActive && !dead;
  };
  const auto& replicas = keyspace.shards.front().replicas;
  const auto first = std::ranges::find_if(replicas, works);
  return first != replicas.end() && first->node == host_.views.directory->self();
}

runtime::Task<void> ViewWorkers::FollowMap() {
  runtime::World& world = *host_.views.world;
  told_ = world.metrics().AddSource([this](MetricSamples& samples) {
    for (const auto& [of, worker] : workers_) {
      const auto behind = std::chrono::duration<double>(worker->behind());
      samples.Add(Metric::kViewBehind, behind.count(), {of.first});
    }
  });
  for (;;) {
    const std::vector<std::string> views = node::ViewKeyspaces(*host_.policy());
    const placement::ClusterMapPtr map = host_.views.directory->map();
    std::set<std::pair<std::string, ShardId>> mine;
    for (const std::string& name : views) {
      const placement::Keyspace* const keyspace = map->Find(name);
      if (keyspace == nullptr || !IsMine(*keyspace)) continue;
      mine.emplace(name, keyspace->shards.front().id);
    }
    std::erase_if(workers_, [&mine](const auto& one) { return !mine.contains(one.first); });
    for (const auto& of : mine) {
      std::unique_ptr<ViewWorker>& worker = workers_[of];
      if (worker != nullptr) continue;
      worker = std::make_unique<ViewWorker>(host_.control, host_.views, of.first);
      worker->Start();
    }
    const Instant again = views.empty() ? Instant::max() : world.Now() + kLookAgain;
    (void)co_await host_.views.directory->changed().WaitUntil(again);
  }
}

}  // namespace coterie::sql
