#pragma once

// The way to this node's replica of a key-value keyspace from a reactor that does not have it.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/route/directory.h"
#include "node/route/kv_client.h"
#include "node/route/shard_client.h"
#include "runtime/lane.h"

namespace coterie::node {

/// The reactor of this node's replica; nullopt: it is the caller's, or the map places none here.
std::optional<std::size_t> OtherKvReactor(const Directory& directory, std::string_view keyspace);
/// The same for one shard of a keyspace that may have several.
std::optional<std::size_t> OtherKvReactor(const Directory& directory, ShardId shard);

/// On the replica's reactor. Waits briefly for the replica of a keyspace that was just created: the
/// reactor may have to open its storage engine first.
runtime::Task<void> AwaitKvReplica(const Reactor* reactor, std::string keyspace);
runtime::Task<void> AwaitKvReplica(const Reactor* reactor, ShardId shard);

/// A client of this reactor's replica of one shard. `keyspace` names it in errors.
KvClient KvClientOfShard(runtime::World& world, const Directory& directory, std::string keyspace,
                         ShardId shard);

namespace internal {

template <class T, class Work>
runtime::Task<Result<T>> RunWithKvClient(const Reactor* reactor, std::string keyspace, Work work) {
  co_await AwaitKvReplica(reactor, keyspace);
  const KvClient client(reactor->lane->world(), reactor->shards->directory(), keyspace);
  co_return co_await work(client);
}

template <class T, class Work>
runtime::Task<Result<T>> RunWithShardClient(const Reactor* reactor, std::string keyspace,
                                            ShardId shard, Work work) {
  co_await AwaitKvReplica(reactor, shard);
  const KvClient client =
      KvClientOfShard(reactor->lane->world(), reactor->shards->directory(), keyspace, shard);
  co_return co_await work(client);
}

}  // namespace internal

/// Runs `work` on the reactor of this node's replica. It is given a KvClient there, owns all else
/// that it needs, and returns a Task<Result<T>>. Error kTimedOut (unknown): another reactor has not
/// responded shortly after `deadline`.
template <class T, class Work>
runtime::Task<Result<T>> RunAtKvReplica(runtime::World* world, const Directory* directory,
                                        std::string keyspace, Instant deadline, Work work) {
  constexpr Duration kSlack = 500ms;  // lets the work's own error arrive
  const std::optional<std::size_t> other = OtherKvReactor(*directory, keyspace);
  if (!other) {
    const KvClient client(*world, *directory, keyspace);
    co_return co_await work(client);
  }
  auto run = [keyspace, work = std::move(work)](const Reactor& there) mutable {
    return internal::RunWithKvClient<T>(&there, keyspace, std::move(work));
  };
  co_return co_await directory->locator()->Ask<T>(*other, deadline + kSlack, std::move(run));
}

/// The same for one shard of a keyspace that may have several.
template <class T, class Work>
runtime::Task<Result<T>> RunAtKvReplica(runtime::World* world, const Directory* directory,
                                        std::string keyspace, ShardId shard, Instant deadline,
                                        Work work) {
  constexpr Duration kSlack = 500ms;
  const std::optional<std::size_t> other = OtherKvReactor(*directory, shard);
  if (!other) {
    const KvClient client = KvClientOfShard(*world, *directory, keyspace, shard);
    co_return co_await work(client);
  }
  auto run = [keyspace, shard, work = std::move(work)](const Reactor& there) mutable {
    return internal::RunWithShardClient<T>(&there, keyspace, shard, std::move(work));
  };
  co_return co_await directory->locator()->Ask<T>(*other, deadline + kSlack, std::move(run));
}

/// KvClient::status, from any reactor.
runtime::Task<Result<KvStatus>> KvStatusOf(runtime::World* world, const Directory* directory,
                                           std::string keyspace, Instant deadline);

}  // namespace coterie::node
