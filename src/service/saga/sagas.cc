#include "service/saga/sagas.h"

#include <algorithm>
#include <utility>

#include "keyspace/traits.h"
#include "node/control/needed_keyspace.h"

namespace coterie::node {

using runtime::Task;

Result<std::shared_ptr<SagaCoordinator>> Sagas::In(const std::string& name,
                                                   SagaCoordinator::Load load) {
  const placement::ClusterMapPtr map = host_.directory.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, name);
  Ranges* const ranges = host_.directory.ranges();
  if (keyspace::TraitsOf(keyspace->promise).model != keyspace::Model::kRanges ||
      ranges == nullptr) {
    return Fail(ErrorCode::kUnimplemented,
                "Keyspace '" + name + "' cannot store sagas: it is not partitioned by range.");
  }
  std::shared_ptr<SagaCoordinator>& coordinator = coordinators_[name];
  const ShardId first = keyspace->shards.front().id;
  // Another one of that name may have taken the place of one that was dropped.
  if (coordinator == nullptr || coordinator->first_shard() != first) {
    coordinator = std::make_shared<SagaCoordinator>(
        SagaCoordinator::Host{.store = {host_.world, host_.directory.self(), *ranges, writers_},
                              .callers = {host_.world, host_.outgoing, host_.streams, writers_,
                                          host_.directory.locator()},
                              .directory = host_.directory,
                              .detector = host_.detector,
                              .peers = host_.peers,
                              .reactors = host_.reactors},
        name, first,
        load != nullptr ? std::move(load) : std::make_shared<std::atomic<std::size_t>>(0));
    if (host_.reactors.index() == 0) coordinator->Start();
  }
  return coordinator;
}

Task<void> Sagas::FollowMap() {
  told_ = host_.world.metrics().AddSource([this](MetricSamples& samples) {
    std::size_t here = 0;
    for (const auto& [name, coordinator] : coordinators_) here += coordinator->size();
    samples.Add(Metric::kSagasHere, static_cast<double>(here));
  });
  for (;;) {
    const placement::ClusterMapPtr map = host_.directory.map();
    std::erase_if(coordinators_, [this, &map](const auto& one) {
      const placement::Keyspace* const now = map->Find(one.first);
      if (now == nullptr) host_.world.Clear(ConditionKind::kSagaFixedAddress, one.first);
      return now == nullptr || now->shards.front().id != one.second->first_shard();
    });
    if (host_.reactors.index() == 0) {  // the others get a coordinator with their first saga
      for (const auto& [name, keyspace] : map->keyspaces) (void)In(name);
    }
    co_await host_.directory.changed().Wait();
  }
}

Task<Result<SagaStore::Defined>> Sagas::Define(std::string keyspace, std::string json,
                                               Instant deadline) {
  COT_CO_ASSIGN(const saga::Definition definition, saga::ParseDefinition(json));
  COT_CO_TRY(CheckCalls(definition));
  if (keyspace == kSagaKeyspace && host_.directory.map()->Find(keyspace) == nullptr) {
    keyspace::Promise promise{.name = keyspace, .partition = keyspace::Partition::kRange};
    COT_CO_TRY(co_await MakeNeededKeyspace(&host_.world.executor(), &host_.control,
                                           std::move(promise), deadline));
  }
  COT_CO_ASSIGN(const auto coordinator, In(keyspace));
  auto defined = co_await coordinator->records().Define(std::move(json), deadline);
  co_return defined;
}

}  // namespace coterie::node
