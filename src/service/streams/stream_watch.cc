// Watches a changing set of partitions, whose shards may be on several reactors.

#include <map>
#include <memory>
#include <tuple>
#include <utility>

#include "model/streams/layout.h"
#include "model/streams/store.h"
#include "runtime/remote.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

namespace {

using WatchKeys = std::vector<std::uint64_t>;

/// The part of a watch that is on the reactor of its partitions' replicas.
class ReplicaWatches {
 public:
  using FindReplica = std::function<StreamReplica*(ShardId)>;
  struct Entry {
    std::uint64_t key = 0;
    ShardId shard;
    std::string name;  ///< a streams::layout::PartitionName
    Streams::Extent seen;
  };

  ReplicaWatches(runtime::Executor& executor, FindReplica find)
      : find_(std::move(find)), fired_any_(executor) {}

  runtime::Task<Status> Update(WatchKeys removed, std::vector<Entry> added) {
    for (const std::uint64_t key : removed) watchers_.erase(key);
    for (Entry& entry : added) {
      watchers_.erase(entry.key);
      StreamReplica* const replica = find_(entry.shard);
      if (replica == nullptr || Differs(*replica, entry)) {
        Fire(entry.key);
      } else {
        const std::uint64_t key = entry.key;
        watchers_.try_emplace(key, *this, *replica, std::move(entry));
      }
    }
    co_return Ok();
  }

  runtime::Task<Result<WatchKeys>> Next() {
    while (fired_.empty()) co_await fired_any_.Wait();
    co_return TakeFired();
  }

  WatchKeys TakeFired() {
    for (const std::uint64_t key : fired_) watchers_.erase(key);
    return std::exchange(fired_, {});
  }

 private:
  class Watcher final : public StreamWatcher {
   public:
    Watcher(ReplicaWatches& owner, StreamReplica& replica, Entry entry)
        : owner_(owner), entry_(std::move(entry)) {
      replica.Watch(entry_.name, *this);
    }
    Watcher(const Watcher&) = delete;
    Watcher& operator=(const Watcher&) = delete;
    Watcher(Watcher&&) = delete;
    Watcher& operator=(Watcher&&) = delete;
    ~Watcher() override {
      if (StreamReplica* const here = owner_.find_(entry_.shard)) here->Unwatch(entry_.name, *this);
    }
    // The replica is iterating over its watchers, so TakeFired removes this one.
    void OnChange() override {
      if (!std::exchange(fired_, true)) owner_.Fire(entry_.key);
    }

   private:
    ReplicaWatches& owner_;
    const Entry entry_;
    bool fired_ = false;
  };

  static bool Differs(StreamReplica& replica, const Entry& entry) {
    const ReplicaStatus status = replica.replica().status();
    if (!status.leading || status.term != entry.seen.epoch) return true;
    const auto& known = replica.store().state().partitions;
    const auto found = known.find(entry.name);
    if (found == known.end()) return entry.seen.end != 0;
    const streams::PartitionRecord& now = found->second;
    return now.end() != entry.seen.end || now.start() != entry.seen.start ||
           streams::StableOf(now) != entry.seen.stable;
  }

  void Fire(std::uint64_t key) {
    fired_.push_back(key);
    fired_any_.NotifyAll();
  }

  const FindReplica find_;
  runtime::Notification fired_any_;
  WatchKeys fired_;
  std::map<std::uint64_t, Watcher> watchers_;
};

}  // namespace

class StreamKeyspaces::Watch final : public StreamWatch {
 public:
  Watch(StreamKeyspaces& owner, OnChange changed) : owner_(owner), changed_(std::move(changed)) {}

  void Add(std::vector<Entry> entries) override {
    const ShardLocator* const locator = owner_.host_.shards.directory().locator();
    std::map<std::size_t, std::vector<ReplicaWatches::Entry>> by_reactor;
    for (const Entry& entry : entries) {
      const auto place = owner_.Locate(entry.partition);
      if (!place) {
        changed_(entry.key);
        continue;
      }
      // An earlier entry on another reactor has fired, because its replica has left there.
      by_reactor[locator == nullptr ? 0 : locator->ReactorOf(place->shard)].push_back(
          {entry.key, place->shard, streams::layout::PartitionName(place->partition), entry.seen});
    }
    for (auto& [reactor, added] : by_reactor)
      calls_.Spawn(Update(&PartOn(reactor), {}, std::move(added)));
  }

  void Remove(WatchKeys keys) override {
    if (keys.empty()) return;
    for (auto& [reactor, part] : parts_) calls_.Spawn(Update(&part, keys, {}));
  }

  // Replies keep their order, so the keys that Listen has taken arrive before these.
  runtime::Task<void> Flush() override {
    for (auto& [reactor, part] : parts_) {
      const auto keys = co_await part.Call<WatchKeys>(Instant::max(), [](ReplicaWatches& there) {
        return runtime::Ready<WatchKeys>(there.TakeFired());
      });
      if (!keys) continue;
      for (const std::uint64_t key : *keys) changed_(key);
    }
  }

 private:
  using Part = runtime::Remote<ReplicaWatches>;

  Part& PartOn(std::size_t reactor) {
    const ShardLocator* const locator = owner_.host_.shards.directory().locator();
    const StreamKeyspaces* const there =
        locator == nullptr ? &owner_ : locator->reactor(reactor).streams;
    const auto [part, is_new] = parts_.try_emplace(
        reactor, locator == nullptr ? nullptr : locator->reactor(locator->index()).lane,
        locator == nullptr ? nullptr : locator->reactor(reactor).lane, [there] {
          return std::make_unique<ReplicaWatches>(there->host_.world.executor(),
                                                  there->host_.replica);
        });
    if (is_new) calls_.Spawn(Listen(&part->second));
    return part->second;
  }

  static runtime::Task<void> Update(Part* part, WatchKeys removed,
                                    std::vector<ReplicaWatches::Entry> added) {
    auto update = [removed = std::move(removed),
                   added = std::move(added)](ReplicaWatches& there) mutable {
      return there.Update(std::move(removed), std::move(added));
    };
    std::ignore = co_await part->Call<void>(Instant::max(), std::move(update));
  }

  runtime::Task<void> Listen(Part* part) {
    for (;;) {
      const auto keys = co_await part->Call<WatchKeys>(
          Instant::max(), [](ReplicaWatches& there) { return there.Next(); });
      if (!keys) co_return;  // that reactor has ended
      for (const std::uint64_t key : *keys) changed_(key);
    }
  }

  StreamKeyspaces& owner_;
  const OnChange changed_;
  std::map<std::size_t, Part> parts_;  // by reactor
  runtime::Scope calls_;
};

std::unique_ptr<StreamWatch> StreamKeyspaces::NewWatch(StreamWatch::OnChange changed) {
  return std::make_unique<Watch>(*this, std::move(changed));
}

}  // namespace coterie::node
