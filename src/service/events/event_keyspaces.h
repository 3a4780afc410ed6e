#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "node/control/control.h"
#include "node/kind/events.h"
#include "node/route/shard_client.h"
#include "runtime/world.h"
#include "service/events/shared_polls.h"

namespace coterie::node {

/// The keyspaces that hold events, on a node: who is asked. What is in them is their replicas'
/// (node/shards/event_group.h).
class EventKeyspaces final : public Events {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    Control& control;
    ShardClient& shards;
  };
  explicit EventKeyspaces(Host host);

  runtime::Task<Result<events::Reply>> Ask(std::string keyspace, events::Request request,
                                           Instant deadline) override;
  NodeId LeaderOf(std::string_view keyspace) const override;

 private:
  /// The shard that a keyspace of events is; the default one is made if there is none.
  runtime::Task<Result<ShardId>> Find(std::string keyspace, Instant deadline);
  /// Retries where that does no harm. Events are as they are kept.
  runtime::Task<Result<events::Reply>> AskShard(ShardId shard, const events::Request* request,
                                                Instant deadline);

  // shredding.cc
  /// By the streams that they seal; "": it was shredded. Who has none at all is not there.
  using Keys = std::map<std::string, std::string>;
  runtime::Task<Result<events::Reply>> AskKeys(events::Request request, Instant deadline);
  runtime::Task<Result<Keys>> FindKeys(const events::Encryption* encryption,
                                       std::vector<std::string> streams, Instant deadline);
  /// Seals what `*asked` wants sealed, with keys that are made where streams begin. False: a key
  /// was shredded, and `*asked` says so.
  runtime::Task<Result<bool>> Seal(events::Append* append, events::Reply* asked, Instant deadline);
  runtime::Task<Status> Open(events::Reply* reply, Instant deadline);
  runtime::Task<Result<events::Reply>> Shred(ShardId shard, events::Append shred, Instant deadline);

  const Host host_;
  SharedPolls polls_;
};

}  // namespace coterie::node
