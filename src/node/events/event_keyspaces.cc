#include "node/events/event_keyspaces.h"

#include <fmt/format.h>

#include <utility>

#include "keyspace/events.h"
#include "model/events/ids.h"
#include "model/events/prepare.h"
#include "node/control/needed_keyspace.h"
#include "node/host/whom_to_ask.h"
#include "placement/cluster_map.h"

namespace coterie::node {

using events::Reply;
using events::Request;

namespace {
constexpr Duration kAskAgain = 50ms;
/// The cluster's version from which on streams are encrypted, have snapshots, and keep their order
/// among consumers.
constexpr std::uint32_t kSealedSince = 9;

bool IsNewer(const Request& request) {
  return request.has_encrypt() || request.has_snapshot() || request.read().from_snapshot() ||
         request.put_subscription().subscription().in_order();
}

/// Whether it may have happened and asking again does no harm: it reads, or its events have ids.
bool MayRepeat(const Request& request, const Error& error) {
  const bool harmless = request.has_append() || request.has_snapshot() || request.has_encrypt() ||
                        request.ask_case() >= Request::kRead;
  return harmless && error.outcome == Outcome::kUnknown && error.code != ErrorCode::kTimedOut;
}
}  // namespace

EventKeyspaces::EventKeyspaces(Host host) : host_(std::move(host)) {
  host_.transport.OnCall(kEventCall, [](NodeId, std::string, Instant) {
    return []() -> runtime::Task<Result<std::string>> { co_return Fail(ErrorCode::kNotReplica); }();
  });
}

runtime::Task<Result<ShardId>> EventKeyspaces::Find(std::string keyspace, Instant deadline) {
  for (;;) {
    const placement::ClusterMapPtr map = host_.control.map();
    if (const placement::Keyspace* const found = map->Find(keyspace)) {
      if (keyspace::HoldsEvents(found->promise)) co_return found->shards.front().id;
      co_return Fail(ErrorCode::kInvalidArgument,
                     fmt::format("Keyspace '{}' holds no events.", keyspace));
    }
    const bool needed = keyspace == keyspace::kEventKeyspace || keyspace == kEventKeys;
    if (!needed) co_return Fail(ErrorCode::kNoKeyspace, keyspace);
    keyspace::Promise promise{.name = keyspace, .partition = keyspace::kByAggregate};
    COT_CO_TRY(co_await MakeNeededKeyspace(&host_.world.executor(), &host_.control,
                                           std::move(promise), deadline));
  }
}

runtime::Task<Result<Reply>> EventKeyspaces::AskOnce(ShardId shard, Request request,
                                                     Instant deadline) {
  if (EventReplica* const here = host_.replica(shard)) {
    auto reply = co_await here->Ask(std::move(request), deadline);
    co_return reply;
  }
  NodeId& leader = leaders_[shard];
  NodeId node = leader;
  if (node == NodeId() || !host_.transport.connected(node)) {
    node = AnyReplicaOf(shard, *host_.control.map(), host_.transport, host_.world.random());
    if (node == NodeId()) co_return Fail(ErrorCode::kNoLeader, "no replica is reached");
  }
  auto answer =
      co_await host_.transport.Call(node, kEventCall, request.SerializeAsString(), deadline, shard);
  leaders_[shard] = NodeId();
  if (!answer) co_return std::unexpected(std::move(answer.error()));
  Reply reply;
  if (!reply.ParseFromString(*answer)) co_return FailUnknown(ErrorCode::kMalformed, "event reply");
  leaders_[shard] = NodeId(reply.leader());
  co_return reply;
}

runtime::Task<Result<Reply>> EventKeyspaces::Ask(std::string keyspace, Request request,
                                                 Instant deadline) {
  COT_CO_TRY(events::Prepare(request));
  if (request.has_encrypt()) {
    if (keyspace == kEventKeys) co_return Fail(ErrorCode::kInvalidArgument, "It holds the keys.");
    request.mutable_encrypt()->set_salt(events::NewId(host_.world.random()));
  }
  COT_CO_ASSIGN(const ShardId shard, co_await Find(std::move(keyspace), deadline));
  if (IsNewer(request) && host_.control.map()->active_version < kSealedSince) {
    co_return Fail(ErrorCode::kUnimplemented, "Not before all nodes have been upgraded.");
  }
  auto asked = request.has_shred() ? Shred(shard, request.shred(), deadline)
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
  for (;;) {
    auto reply = co_await AskOnce(shard, *request, deadline);
    const Instant next = host_.world.Now() + kAskAgain;
    const bool again = !reply && next < deadline &&
                       (WantsLeader(reply.error()) || MayRepeat(*request, reply.error()));
    if (!again) co_return reply;
    co_await runtime::SleepUntil(host_.world.executor(), next);
  }
}

NodeId EventKeyspaces::LeaderOf(std::string_view keyspace) const {
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const found = map->Find(keyspace);
  if (found == nullptr || found->shards.empty()) return {};
  const ShardId shard = found->shards.front().id;
  if (EventReplica* const here = host_.replica(shard)) return here->replica().status().leader;
  const auto heard = leaders_.find(shard);
  return heard == leaders_.end() ? NodeId() : heard->second;
}

}  // namespace coterie::node
