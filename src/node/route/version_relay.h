#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "node/route/shard_client.h"
#include "node/route/tree_upstream.h"
#include "runtime/sync.h"

namespace coterie::node {

/// Passes the version of one shard's data down the map tree of a large cluster. Every node keeps a
/// copy of such data, and with the relay it contacts the shard only after a change. Voters and the
/// shard's replicas poll the shard themselves, and so does a node whose upstream fails. On the
/// first reactor.
class VersionRelay {
 public:
  /// The shard had no version above `version` at `at`.
  struct Confirmation {
    std::uint64_t version = 0;
    Instant at = Instant::min();
  };

  /// Returns once this node's copy of the data has at least that version.
  using AwaitCopy = std::function<runtime::Task<Status>(std::uint64_t version, Instant deadline)>;

  /// Sets the handler of `method`. The nodes that poll the shard publish about once in `interval`.
  /// The references outlive this, and the transport stops before it is destroyed.
  VersionRelay(runtime::World& world, const ShardClient& shards, Peers& peers, Method method,
               Duration interval, AwaitCopy await_copy = {});

  /// Whether this node should call Poll instead of polling the shard.
  bool Applies(ShardId shard) const;
  /// Passes on what this node has learned from the shard. Without a time, the version only exists.
  void Publish(ShardId shard, Confirmation confirmation);
  /// Waits for the upstream's next confirmation, or for a version that this node does not know, and
  /// publishes it. After an error the caller polls the shard once; the next call tries another
  /// upstream. Errors: kConnectFailed, kMalformed, and those of Peers::Call.
  runtime::Task<Result<Confirmation>> Poll(ShardId shard);
  /// Waits until the copy on `node` has at least that version. It needs no relay on this reactor.
  /// Requires: `version` > 0. Errors: those of Peers::Call.
  static runtime::Task<Status> AwaitCopyOn(Peers* peers, NodeId node, Method method, ShardId shard,
                                           std::uint64_t version, Instant deadline);

 private:
  runtime::Task<Result<std::string>> OnPoll(std::string body, Instant deadline);

  runtime::World& world_;
  const ShardClient& shards_;
  Peers& peers_;
  const Method method_;
  const Duration hold_;  // a poll without news fails after this long
  const AwaitCopy await_copy_;
  TreeUpstream upstream_;
  ShardId shard_;  // that `known_` is about
  Confirmation known_;
  runtime::Notification published_;
};

}  // namespace coterie::node
