#include "node/route/version_relay.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "coterie/tree.pb.h"
#include "placement/map_tree.h"

namespace coterie::node {
namespace {

/// Allows for the round trips of a confirmation between data centers.
constexpr Duration kRelaySlack = 500ms;
/// An older confirmation is of no use, and would not fit into the message.
constexpr Duration kConfirmationAgeMax = std::chrono::hours(1);

}  // namespace

VersionRelay::VersionRelay(runtime::World& world, const ShardClient& shards, Peers& peers,
                           Method method, Duration interval, AwaitCopy await_copy)
    : world_(world),
      shards_(shards),
      peers_(peers),
      method_(method),
      hold_((interval * 3 / 2) + kRelaySlack),
      await_copy_(std::move(await_copy)),
      upstream_(shards.directory().self(), peers),
      published_(world.executor()) {
  peers.OnCall(method, [this](NodeId, std::string body, Instant deadline) {
    return OnPoll(std::move(body), deadline);
  });
}

bool VersionRelay::Applies(ShardId shard) const {
  const Directory& directory = shards_.directory();
  return placement::IsMapFollower(*directory.map(), directory.self()) && !shards_.HasReplica(shard);
}

// A later confirmation replaces the version even with a lower one, because a shard that has lost
// all replicas starts again from nothing.
void VersionRelay::Publish(ShardId shard, Confirmation confirmation) {
  if (std::exchange(shard_, shard) != shard || confirmation.at > known_.at) {
    known_ = confirmation;
  } else if (confirmation.version > known_.version) {
    known_.version = confirmation.version;
  } else {
    return;
  }
  published_.NotifyAll();
}

runtime::Task<Result<VersionRelay::Confirmation>> VersionRelay::Poll(ShardId shard) {
  const Instant sent = world_.Now();
  const NodeId upstream = upstream_.Choose(*shards_.directory().map(), sent);
  if (upstream == NodeId()) co_return Fail(ErrorCode::kConnectFailed, "no upstream is reachable");
  tree::VersionPoll poll;
  poll.set_shard(shard.value);
  poll.set_version(shard == shard_ ? known_.version : 0);
  Result<std::string> response =
      co_await peers_.Call(upstream, method_, poll.SerializeAsString(), sent + hold_ + kRelaySlack);
  tree::VersionReply reply;
  if (response && !reply.ParseFromString(*response)) {
    response = Fail(ErrorCode::kMalformed, "the response to a version poll");
  }
  if (!response) {
    upstream_.NoteFailure(upstream, world_.Now());
    co_return std::unexpected(std::move(response.error()));
  }
  // The poll arrived after it was sent, so this time is not later than the upstream's.
  const std::int64_t after_us = std::clamp<std::int64_t>(
      reply.confirmed_after_us(), -kConfirmationAgeMax / 1us, (world_.Now() - sent) / 1us);
  const Confirmation confirmation{.version = reply.version(),
                                  .at = sent + std::chrono::microseconds(after_us)};
  Publish(shard, confirmation);
  co_return confirmation;
}

runtime::Task<Status> VersionRelay::AwaitCopyOn(Peers* peers, NodeId node, Method method,
                                                ShardId shard, std::uint64_t version,
                                                Instant deadline) {
  COT_ASSERT(version > 0);
  tree::VersionPoll poll;
  poll.set_shard(shard.value);
  poll.set_version(version - 1);
  poll.set_await_copy(true);
  COT_CO_TRY(co_await peers->Call(node, method, poll.SerializeAsString(), deadline));
  co_return Ok();
}

runtime::Task<Result<std::string>> VersionRelay::OnPoll(std::string body, Instant deadline) {
  tree::VersionPoll poll;
  if (!poll.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "a version poll");
  if (poll.await_copy() && await_copy_) {
    COT_CO_TRY(co_await await_copy_(poll.version() + 1, deadline));
    co_return std::string();
  }
  const Instant arrived = world_.Now();
  const Instant confirmed_before = known_.at;
  const auto has_news = [&] {
    return shard_ == ShardId(poll.shard()) &&
           (known_.version > poll.version() || known_.at > confirmed_before);
  };
  while (!has_news()) {
    const bool notified = co_await published_.WaitUntil(arrived + hold_);
    if (!notified) co_return Fail(ErrorCode::kTimedOut, "this node has no news of that shard");
  }
  tree::VersionReply reply;
  reply.set_version(known_.version);
  reply.set_confirmed_after_us((std::max(known_.at, arrived - kConfirmationAgeMax) - arrived) /
                               1us);
  co_return reply.SerializeAsString();
}

}  // namespace coterie::node
