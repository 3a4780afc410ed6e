#include "service/events/event_keyspaces.h"

#include <fmt/format.h>

#include <functional>
#include <utility>

#include "keyspace/events.h"
#include "model/events/ids.h"
#include "model/events/prepare.h"
#include "node/control/needed_keyspace.h"
#include "placement/cluster_map.h"

namespace coterie::node {

using events::Reply;
using events::Request;

namespace {

/// Whether repeating it does no harm: it reads, or its events have ids.
bool IsIdempotent(const Request& request) {
  return request.has_append() || request.has_snapshot() || request.has_encrypt() ||
         request.ask_case() >= Request::kRead;
}
}  // namespace

EventKeyspaces::EventKeyspaces(Host host)
    : host_(host),
      polls_(host.world.executor(), std::bind_front(&EventKeyspaces::AskShard, this)) {}

runtime::Task<Result<ShardId>> EventKeyspaces::Find(std::string keyspace, Instant deadline) {
  for (;;) {
    const placement::ClusterMapPtr map = host_.control.map();
    if (const placement::Keyspace* const found = map->Find(keyspace)) {
      if (keyspace::HoldsEvents(found->promise)) co_return found->shards.front().id;
      co_return Fail(ErrorCode::kInvalidArgument,
                     fmt::format("Keyspace '{}' holds no events.", keyspace));
    }
    const bool needed = keyspace == keyspace::kEventKeyspace || keyspace == keyspace::kEventKeys;
    if (!needed) co_return Fail(ErrorCode::kNoKeyspace, keyspace);
    keyspace::Promise promise{.name = keyspace, .partition = keyspace::Partition::kByAggregate};
    COT_CO_TRY(co_await MakeNeededKeyspace(&host_.world.executor(), &host_.control,
                                           std::move(promise), deadline));
  }
}

runtime::Task<Result<Reply>> EventKeyspaces::Ask(std::string keyspace, Request request,
                                                 Instant deadline) {
  COT_CO_TRY(events::Prepare(request));
  if (request.has_encrypt()) {
    if (keyspace == keyspace::kEventKeys)
      co_return Fail(ErrorCode::kInvalidArgument, "It holds the keys.");
    request.mutable_encrypt()->set_salt(events::NewId(host_.world.random()));
  }
  COT_CO_ASSIGN(const ShardId shard, co_await Find(std::move(keyspace), deadline));
  if (request.has_append()) events::StoreInRuns(*request.mutable_append());
  auto asked = request.has_shred()            ? Shred(shard, request.shred(), deadline)
               : SharedPolls::IsPoll(request) ? polls_.Await(shard, &request, deadline)
                                              : AskShard(shard, &request, deadline);
  COT_CO_ASSIGN(Reply reply, co_await std::move(asked));
  while (!reply.to_seal().empty()) {
    events::Append* const append =
        request.has_snapshot() ? request.mutable_snapshot() : request.mutable_append();
    COT_CO_ASSIGN(const bool sealed, co_await Seal(append, &reply, deadline));
    if (!sealed) co_return reply;
    COT_CO_ASSIGN(reply, co_await AskShard(shard, &request, deadline));
  }
  if (reply.has_encryption()) COT_CO_TRY(co_await Open(&reply, deadline));
  co_return reply;
}

runtime::Task<Result<Reply>> EventKeyspaces::AskShard(ShardId shard, const Request* request,
                                                      Instant deadline) {
  const Retry retry = IsIdempotent(*request) ? Retry::kIdempotent : Retry::kIfMisrouted;
  // To retry, the client would keep a second copy of all events.
  Retrier retrier(host_.world.executor(), {.deadline = deadline, .retry = retry});
  const CallOptions once{.deadline = deadline};
  for (;;) {
    auto reply = co_await host_.shards.Call(shard, *request, once);
    if (reply || !retrier.Allows(reply.error())) co_return reply;
    co_await retrier.Pause();
  }
}

NodeId EventKeyspaces::LeaderOf(std::string_view keyspace) const {
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const found = map->Find(keyspace);
  if (found == nullptr || found->shards.empty()) return {};
  return host_.shards.LeaderOf(found->shards.front().id, Method::kEvents).node;
}

}  // namespace coterie::node
