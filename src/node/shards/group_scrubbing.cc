// What scrubbing and rebuilds (node/repair/) need from the groups of all reactors.

#include <tuple>
#include <utility>

#include "node/shards/raft_groups.h"
#include "node/shards/replica_comparer.h"
#include "storage/segments/engine.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kRecoveryPollInterval = 200ms;
constexpr Duration kDamagedHandOverTimeout = 10s;

/// Runs `work` with the groups of each reactor in turn.
Task<void> OnGroupsOfEachReactor(RaftGroups* first, const ShardLocator* locator,
                                 Task<Status> (*work)(RaftGroups*)) {
  std::ignore = co_await work(first);
  for (std::size_t i = 1; i < locator->count(); ++i) {
    std::ignore = co_await locator->Ask<void>(
        i, Instant::max(), [work](const Reactor& there) { return work(there.groups); });
  }
}

Task<Status> AwaitRebuiltReactor(RaftGroups* groups) {
  const GroupHost& host = groups->host();
  host.world.Clear(ConditionKind::kLogCut);  // kRebuilding stands for it
  while (host.lost->lost()) co_await runtime::Sleep(host.world.executor(), kRecoveryPollInterval);
  co_return Ok();
}

Task<Status> HandOverDamagedReactor(RaftGroups* groups) {
  co_await groups->HandOver(groups->host().world.Now() + kDamagedHandOverTimeout);
  co_return Ok();
}

}  // namespace

void RaftGroups::StartScrubbing(const storage::ScrubOptions& files,
                                const storage::ScrubOptions& replicas) {
  runtime::World& world = host_.world;
  scope_.Spawn(
      storage::ScrubRepeatedly(&world, files, host_.wal.extent().dir,
                               std::bind_front(storage::ScrubLog, &world.disk(), &host_.wal)));
  file_scrubbing_ = files;
  StartScrubbingSegments();
  scope_.Spawn(comparer_->Run(replicas));
  if (control_ == nullptr) return;
  locator_.Broadcast(
      [files, replicas](const Reactor& there) { there.groups->StartScrubbing(files, replicas); });
}

void RaftGroups::StartScrubbingSegments() {
  if (segments_ == nullptr) return;
  scope_.Spawn(storage::ScrubRepeatedly(
      &host_.world, file_scrubbing_, segments_->dir(),
      std::bind_front(&storage::segments::SegmentEngine::Scrub, segments_)));
}

Task<void> RaftGroups::AwaitRebuiltReactors() {
  return OnGroupsOfEachReactor(this, &locator_, AwaitRebuiltReactor);
}

Task<void> RaftGroups::HandOverAllReactors() {
  return OnGroupsOfEachReactor(this, &locator_, HandOverDamagedReactor);
}

std::vector<ShardId> RaftGroups::OpenShards() const {
  std::vector<ShardId> shards;
  shards.reserve(groups_.size());
  for (const auto& [shard, here] : groups_) shards.push_back(shard);
  return shards;
}

}  // namespace coterie::node
