// Waits until any of several partitions has more records. Their shards may be on several reactors.

#include <deque>
#include <map>
#include <tuple>
#include <utility>

#include "model/streams/layout.h"
#include "model/streams/store.h"
#include "runtime/remote.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

namespace {

struct WatchedPartition {
  ShardId shard;
  std::string name;  ///< a streams::layout::PartitionName
  std::int64_t offset;
};

/// Watches partitions whose replicas are on this reactor.
class PartitionWatch final : public StreamWatcher {
 public:
  using FindReplica = std::function<StreamReplica*(ShardId)>;
  PartitionWatch(runtime::Executor& executor, FindReplica find)
      : find_(std::move(find)), changed_(executor) {}
  PartitionWatch(const PartitionWatch&) = delete;
  ~PartitionWatch() override {
    for (const WatchedPartition& partition : watched_) {
      if (StreamReplica* const here = find_(partition.shard)) here->Unwatch(partition.name, *this);
    }
  }

  /// Returns at once if a partition has more already, or is not led here.
  runtime::Task<Status> Wait(std::vector<WatchedPartition> partitions) {
    for (WatchedPartition& partition : partitions) {
      StreamReplica* const here = find_(partition.shard);
      if (here == nullptr || !here->replica().status().leading) co_return Ok();
      const auto& known = here->store().state().partitions;
      const auto found = known.find(partition.name);
      if (found != known.end() && streams::StableOf(found->second) > partition.offset)
        co_return Ok();
      here->Watch(partition.name, *this);
      watched_.push_back(std::move(partition));
    }
    co_await changed_.Wait();
    co_return Ok();
  }
  void OnChange() override { changed_.Set(true); }

 private:
  const FindReplica find_;
  runtime::Slot<bool> changed_;
  std::vector<WatchedPartition> watched_;
};

runtime::Task<void> WakeOnChange(runtime::Remote<PartitionWatch>* watch,
                                 std::vector<WatchedPartition> partitions,
                                 runtime::Slot<bool>* woken) {
  auto wait = [partitions = std::move(partitions)](PartitionWatch& at) mutable {
    return at.Wait(std::move(partitions));
  };
  std::ignore = co_await watch->Call<void>(Instant::max(), std::move(wait));
  woken->Set(true);
}

}  // namespace

runtime::Task<void> StreamKeyspaces::AwaitMore(
    std::vector<std::pair<StreamPartition, std::int64_t>> from, Instant until) {
  const ShardLocator* const locator = host_.shards.directory().locator();
  std::map<std::size_t, std::vector<WatchedPartition>> by_reactor;
  for (const auto& [partition, offset] : from) {
    const auto place = Locate(partition);
    if (!place) co_return;
    by_reactor[locator == nullptr ? 0 : locator->ReactorOf(place->shard)].push_back(
        {place->shard, streams::layout::PartitionName(place->partition), offset});
  }
  runtime::Slot<bool> woken(host_.world.executor());
  std::deque<runtime::Remote<PartitionWatch>> watches;
  runtime::Scope waits;
  for (auto& [index, partitions] : by_reactor) {
    StreamKeyspaces* const owner = locator == nullptr ? this : locator->reactor(index).streams;
    watches.emplace_back(locator == nullptr ? nullptr : locator->reactor(locator->index()).lane,
                         locator == nullptr ? nullptr : locator->reactor(index).lane, [owner] {
                           const Host& host = owner->host_;
                           return std::make_unique<PartitionWatch>(host.world.executor(),
                                                                   host.replica);
                         });
    waits.Spawn(WakeOnChange(&watches.back(), std::move(partitions), &woken));
  }
  co_await woken.WaitUntil(until);
}

}  // namespace coterie::node
