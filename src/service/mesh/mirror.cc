#include "service/mesh/mirror.h"

#include <algorithm>
#include <utility>
#include "base/assert.h"
#include "mesh/mutants.h"
#include "resilience/backoff.h"
#include "runtime/memory_budget.h"

namespace coterie::mesh {
namespace {

constexpr std::size_t kFeedPageBytes = 128u << 10;
constexpr Duration kFeedStallMax = 3s;
constexpr Duration kConfirmInterval = 500ms;
constexpr Duration kConfirmTimeout = 2s;

/// Returns null for a value that is not a registry record.
RecordPtr RecordOf(const std::string& key, const feed::Change& change) {
  auto record = std::make_shared<Record>();
  const bool valid =
      change.has_after() && record->ParseFromString(change.after()) && record->key() == key;
  return valid ? record : nullptr;
}

}  // namespace

struct Mirror::Progress {
  std::optional<Registry> loading = Registry();
  Changes pending;
};

Mirror::Mirror(runtime::World& world, node::ShardClient& shards, node::Peers& peers,
               node::Feeds& feeds)
    : world_(world),
      shards_(shards),
      feeds_(feeds),
      keyspace_(world, shards.directory(), kMeshKeyspace),
      confirmed_(world.Now()),
      relay_(world, shards, peers, node::Method::kMeshVersion, kConfirmInterval),
      feed_wanted_(world.executor()),
      changed_(world.executor()),
      subscriptions_(world.executor()),
      memory_(world.memory().Charge(runtime::MemoryConsumer::kCatalogs)) {}

void Mirror::Start() { scope_.Spawn(Run()); }

std::optional<ShardId> Mirror::shard() const {
  const placement::ClusterMapPtr map = shards_.directory().map();
  const placement::Keyspace* const found = map->Find(kMeshKeyspace);
  if (found == nullptr || found->shards.empty()) return std::nullopt;
  return found->shards.front().id;
}

bool Mirror::ready() const {
  return loaded_ || (!shard() && shards_.directory().map()->version > 0);
}

Task<void> Mirror::Run() {
  for (;;) {
    source_ = shard();
    if (!source_) {
      co_await shards_.directory().changed().Wait();
      continue;
    }
    confirmed_ = world_.Now();
    runtime::Scope confirming;
    confirming.Spawn(Confirm(*source_));
    for (resilience::Backoff backoff(resilience::kRoutingRetry); shard() == source_;) {
      co_await Follow(*source_);
      co_await runtime::Sleep(world_.executor(), backoff.Next());
    }
    // The keyspace was dropped, and may have been restored since.
    registry_ = Registry();
    loaded_ = false;
    relayed_ = false;
    newest_ = 0;
    memory_.Resize(0);
    subscriptions_.NotifyAll();
    changed_.NotifyAll();
  }
}

Task<void> Mirror::Confirm(ShardId followed) {
  for (;;) {
    if (relay_.Applies(followed)) {
      const Status confirmed = co_await ConfirmByRelay(followed);
      if (confirmed) continue;
    }
    relayed_ = false;
    feed_wanted_.NotifyAll();
    std::ignore = co_await Sync(world_.Now() + kConfirmTimeout);
    co_await runtime::Sleep(world_.executor(), kConfirmInterval);
  }
}

Task<Status> Mirror::ConfirmByRelay(ShardId followed) {
  COT_CO_ASSIGN(const node::VersionRelay::Confirmation confirmation,
                co_await relay_.Poll(followed));
  COT_CO_TRY(co_await AwaitIndex(confirmation.version, world_.Now() + kConfirmTimeout));
  confirmed_ = std::max(confirmed_, confirmation.at);
  loaded_ = relayed_ = true;
  co_return Ok();
}

/// Loads the registry and follows it. Returns when it must be loaded again.
Task<void> Mirror::Follow(ShardId followed) {
  std::string position(node::Feeds::kStart);
  std::unique_ptr<node::Feed> feed;
  Progress progress;
  resilience::Backoff backoff(resilience::kPeerRetry);
  // A feed can be attached to a replica that is cut off while others are reachable.
  for (Instant advanced = world_.Now();
       shard() == followed && world_.Now() < advanced + kFeedStallMax;) {
    if (relayed_ && newest_ <= registry_.index()) {
      co_await feed_wanted_.WaitUntil(world_.Now() + 1s);
      advanced = world_.Now();
      continue;
    }
    if (feed == nullptr) feed = feeds_.Open(kMeshKeyspace, position).value_or(nullptr);
    if (feed == nullptr) co_return;
    const Result<feed::Page> page = co_await feed->Next(kFeedPageBytes, world_.Now() + 1s);
    if (newest_ <= registry_.index() || (page && page->changes_size() > 0)) advanced = world_.Now();
    if (!page) {
      if (node::IsOver(page.error())) co_return;
      feed.reset();
      co_await runtime::Sleep(world_.executor(), backoff.Next());
      continue;
    }
    backoff.Reset();
    position = page->next();
    for (const feed::Change& change : page->changes()) {
      if (!Take(change, progress)) co_return;
    }
    co_await runtime::Yield(world_.executor());
  }
}

/// False: the change does not continue what has been loaded.
bool Mirror::Take(const feed::Change& change, Progress& progress) {
  if (change.key() != kIndexKey) {
    if (!change.key().starts_with(kRecordPrefix)) return true;
    const std::string key = change.key().substr(kRecordPrefix.size());
    if (key.starts_with('@')) return true;  // reserved for the secondary index
    if (progress.loading) {
      progress.loading->Set(key, RecordOf(key, change));
    } else {
      progress.pending[key] = RecordOf(key, change);
    }
    return true;
  }
  const std::uint64_t index = text::ParseUnsigned(change.after()).value_or(Registry::kEmptyIndex);
  if (progress.loading) {
    if (!change.scanned()) return false;  // the first write, or the end of a restore
    COT_ASSERT(progress.pending.empty());
    registry_ = *std::exchange(progress.loading, std::nullopt);
    registry_.FinishLoad(index);
    loaded_ = true;
    subscriptions_.NotifyAll();
  } else {
    subscriptions_.Notify(registry_.Commit(std::exchange(progress.pending, {}), index));
  }
  if (source_) relay_.Publish(*source_, {.version = index});
  memory_.Resize(registry_.bytes());
  changed_.NotifyAll();
  return true;
}

Task<Result<std::uint64_t>> Mirror::ReadIndex(Instant deadline) {
  if (!COT_MESH_MUTANT(kReadWithoutBarrier))
    COT_CO_TRY(co_await keyspace_.ReadBarrier({.deadline = deadline}));
  std::vector<std::string> keys{kIndexKey};
  COT_CO_ASSIGN(auto values, co_await keyspace_.GetMany(std::move(keys)));
  co_return text::ParseUnsigned(values[kIndexKey].value_or("")).value_or(Registry::kEmptyIndex);
}

Task<Result<Reply>> Mirror::CallReplicas(PeerRequest request, Instant deadline) {
  const std::optional<ShardId> id = shard();
  if (!id) co_return Fail(ErrorCode::kNoKeyspace, kMeshKeyspace);
  const auto local = keyspace_.status();
  if (local && local->leader == NodeId()) co_return Fail(ErrorCode::kNoLeader, kMeshKeyspace);
  node::ShardClient::ReplicaRead read{
      .method = node::Method::kMesh,
      .body = request.SerializeAsString(),
      .timeout = request.has_command() ? deadline - world_.Now() : Duration(1s),
      .is_final = [&request](const Error& error) {
        return request.has_command() && !node::IsMisrouted(error);
      }};
  auto call = local
                  ? shards_.CallNode(local->leader, {}, read.method, std::move(read.body), deadline)
                  : shards_.CallAnyReplica(*id, std::move(read));
  COT_CO_ASSIGN(const std::string bytes, co_await std::move(call));
  Reply reply;
  if (!reply.ParseFromString(bytes))
    co_return FailUnknown(ErrorCode::kMalformed, "the registry's reply");
  co_return reply;
}

Task<Result<std::uint64_t>> Mirror::FetchIndex(Instant deadline) {
  if (!shard()) COT_CO_TRY(co_await shards_.directory().control().Newest(deadline));
  if (shard() != source_) co_return Fail(ErrorCode::kNotReplica, "The registry is being loaded.");
  if (!source_) co_return Registry::kEmptyIndex;
  if (keyspace_.status()) co_return co_await ReadIndex(deadline);
  PeerRequest request;
  request.set_read_index(true);
  COT_CO_ASSIGN(const Reply reply, co_await CallReplicas(std::move(request), deadline));
  co_return reply.index();
}

Task<Status> Mirror::Sync(Instant deadline) {
  for (node::Retrier retrier(world_.executor(), {.deadline = deadline});;) {
    const Instant asked = world_.Now();
    const std::optional<ShardId> source = source_;
    const Result<std::uint64_t> index = co_await FetchIndex(deadline);
    if (index && source == source_) {
      if (source) relay_.Publish(*source, {.version = *index, .at = asked});
      COT_CO_TRY(co_await AwaitIndex(*index, deadline));
      confirmed_ = std::max(confirmed_, asked);
      loaded_ = source_.has_value();
      co_return Ok();
    }
    if (!retrier.HasTime())
      co_return Fail(ErrorCode::kNoLeader, "The service registry is unreachable from this node.");
    co_await retrier.Pause();
  }
}

Task<Status> Mirror::AwaitIndex(std::uint64_t index, Instant deadline) {
  if (index > newest_) {
    newest_ = index;
    feed_wanted_.NotifyAll();
  }
  while (registry_.index() < index) {
    if (world_.Now() >= deadline)
      co_return Fail(ErrorCode::kTimedOut, "This node's copy of the service registry is behind.");
    co_await changed_.WaitUntil(deadline);
  }
  co_return Ok();
}

}  // namespace coterie::mesh
