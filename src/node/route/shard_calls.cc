// ShardClient's requests of the data models: the choice of a replica, and the leader cache.
#include <algorithm>
#include <functional>
#include <utility>

#include "base/contains.h"
#include "node/kind/event_replica.h"
#include "node/kind/ranges.h"
#include "node/kind/stream_replica.h"
#include "node/route/shard_client.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"

namespace coterie::node {

using runtime::Task;

namespace {

/// Entries of shards that are gone are dropped only by clearing the cache at this size.
constexpr std::size_t kCachedLeadersMax = 1U << 16;

struct RangeService {
  using Request = txn::Request;
  using Reply = txn::Reply;
  static constexpr Method kMethod = Method::kRange;
  static constexpr auto kFind = &Kind::range;
  static Term TermOf(const Reply& /*reply*/) { return {}; }
  /// Whether a follower would only forward it.
  static bool IsForLeader(const Request& request) { return !request.read().past(); }
};

struct StreamService {
  using Request = streams::Request;
  using Reply = streams::Reply;
  static constexpr Method kMethod = Method::kStream;
  static constexpr auto kFind = &Kind::stream;
  static bool IsForLeader(const Request& request) { return !request.has_list_streams(); }
  static Term TermOf(const Reply& reply) { return Term(reply.term()); }
};

struct EventService {
  using Request = events::Request;
  using Reply = events::Reply;
  static constexpr Method kMethod = Method::kEvents;
  static constexpr auto kFind = &Kind::events;
  static bool IsForLeader(const Request& /*request*/) { return false; }
  static Term TermOf(const Reply& reply) { return Term(reply.term()); }
};

Task<Result<std::string>> FailWithoutPeers() {
  co_return Fail(ErrorCode::kConnectFailed, "No other node is known.");
}

}  // namespace

// These are no coroutines, so a direct call costs no frame, copy or serialization.
template <class Service>
Task<Result<typename Service::Reply>> ShardClient::Dispatch(ShardId shard,
                                                            typename Service::Request request,
                                                            CallOptions options) {
  const ShardLocator* const locator = directory_.locator();
  if (locator == nullptr) return DispatchHere<Service>(shard, std::move(request), options);
  if (locator->IsHeld(shard))
    return DispatchWhenReleased<Service>(shard, std::move(request), options);
  return DispatchToReactor<Service>(shard, std::move(request), options);
}

template <class Service>
Task<Result<typename Service::Reply>> ShardClient::DispatchWhenReleased(
    ShardId shard, typename Service::Request request, CallOptions options) {
  co_await directory_.locator()->AwaitRelease(shard);
  co_return co_await DispatchToReactor<Service>(shard, std::move(request), options);
}

template <class Service>
Task<Result<typename Service::Reply>> ShardClient::DispatchToReactor(
    ShardId shard, typename Service::Request request, CallOptions options) {
  const ShardLocator& locator = *directory_.locator();
  const ShardTable::Entry* const entry = locator.table()->Find(shard);
  const std::size_t owner = entry == nullptr ? 0 : entry->reactor;
  if (owner == locator.index() || (entry != nullptr && !entry->local)) {
    return DispatchHere<Service>(shard, std::move(request), options);
  }
  const ShardLocator::Sibling* const sibling = locator.FindSibling(shard);
  if (sibling != nullptr && !request.passed() && Service::IsForLeader(request) &&
      IsConnected(sibling->leader)) {
    Remember(shard, Service::kMethod, sibling->leader);
    return CallRemote<Service>(shard, request.SerializeAsString(), options);
  }
  return locator.Ask<typename Service::Reply>(
      owner, options.deadline + kReactorSlack,
      [shard, request = std::move(request), options](const Reactor& there) mutable {
        return there.shards->DispatchHere<Service>(shard, std::move(request), options);
      });
}

template <class Service>
Task<Result<typename Service::Reply>> ShardClient::DispatchHere(ShardId shard,
                                                                typename Service::Request request,
                                                                CallOptions options) {
  if (auto* const local = directory_.Local(Service::kFind, shard)) {
    return local->Ask(std::move(request), options.deadline);
  }
  return CallRemote<Service>(shard, request.SerializeAsString(), options);
}

template <class Service>
Task<Result<typename Service::Reply>> ShardClient::DispatchWithRetry(
    ShardId shard, typename Service::Request request, CallOptions options) {
  Retrier retrier(world_.executor(), options);
  for (;;) {
    auto reply = co_await Dispatch<Service>(shard, request, options);
    if (reply || !retrier.Allows(reply.error())) co_return reply;
    co_await retrier.Pause();
  }
}

template <class Service>
Task<Result<typename Service::Reply>> ShardClient::CallRemote(ShardId shard, std::string body,
                                                              CallOptions options) {
  const NodeId node = ChooseNode(shard, Service::kMethod, options.target);
  if (node == NodeId()) {
    Remember(shard, Service::kMethod, NodeId());
    co_return Fail(ErrorCode::kNoLeader, "no replica of the shard is reachable");
  }
  auto response =
      co_await peers_->Call(node, Service::kMethod, std::move(body), options.deadline, shard);
  if (!response) {
    // A node that refuses a request for its content may still be the leader.
    const Error& error = response.error();
    if (error.outcome == Outcome::kUnknown || error.code == ErrorCode::kTimedOut ||
        IsMisrouted(error)) {
      Remember(shard, Service::kMethod, NodeId());
    }
    co_return std::unexpected(std::move(response.error()));
  }
  typename Service::Reply reply;
  if (!reply.ParseFromString(*response)) {
    co_return FailUnknown(ErrorCode::kMalformed, "the reply of a shard");
  }
  if (reply.leader() != 0) {
    Remember(shard, Service::kMethod, NodeId(reply.leader()), Service::TermOf(reply));
  }
  co_return reply;
}

Task<Result<txn::Reply>> ShardClient::Call(ShardId shard, txn::Request request,
                                           CallOptions options) {
  return options.retry == Retry::kNever
             ? Dispatch<RangeService>(shard, std::move(request), options)
             : DispatchWithRetry<RangeService>(shard, std::move(request), options);
}

Task<Result<streams::Reply>> ShardClient::Call(ShardId shard, streams::Request request,
                                               CallOptions options) {
  return options.retry == Retry::kNever
             ? Dispatch<StreamService>(shard, std::move(request), options)
             : DispatchWithRetry<StreamService>(shard, std::move(request), options);
}

Task<Result<events::Reply>> ShardClient::Call(ShardId shard, events::Request request,
                                              CallOptions options) {
  return options.retry == Retry::kNever
             ? Dispatch<EventService>(shard, std::move(request), options)
             : DispatchWithRetry<EventService>(shard, std::move(request), options);
}

NodeId ShardClient::ChooseNode(ShardId shard, Method method, Target target) {
  const NodeId leader = Cached(shard, method).node;
  if (target == Target::kLeader && IsConnected(leader)) return leader;
  const placement::ClusterMapPtr map = directory_.map();
  const placement::Shard* const placed = map->FindShard(shard);
  if (placed == nullptr) return {};
  std::vector<NodeId> nodes;
  for (const placement::ShardReplica& replica : placed->replicas) {
    if (IsConnected(replica.node)) nodes.push_back(replica.node);
  }
  const auto prefer = [&nodes](const auto& better) {
    if (std::ranges::any_of(nodes, better)) std::erase_if(nodes, std::not_fn(better));
  };
  const std::string_view here = placement::DataCenterOf(*map, directory_.self());
  const auto is_near = [&](NodeId node) { return placement::DataCenterOf(*map, node) == here; };
  if (target == Target::kLeader) {
    const std::vector<NodeId> leaders =
        placement::PreferredLeaders(*map, map->KeyspaceOf(shard)->PlacementOf(*placed), *placed);
    prefer([&](NodeId node) { return RangeContains(leaders, node); });
  } else {
    for (const NodeId node : placed->non_voters) {
      if (is_near(node) && IsConnected(node)) nodes.push_back(node);
    }
  }
  prefer(is_near);
  return nodes.empty() ? NodeId() : nodes[world_.random().Below(nodes.size())];
}

Task<Result<std::string>> ShardClient::CallAnyReplica(ShardId shard, ReplicaRead read) {
  const std::vector<NodeId> nodes = ReplicasToTry(shard, read);
  if (nodes.empty()) co_return Fail(ErrorCode::kTooFewReplicas, "no replica can be reached");
  Result<std::string> response;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const Instant deadline = world_.Now() + read.timeout;
    response = co_await CallNode(nodes[i], shard, read.method, read.body, deadline);
    // After an error the next request begins at the next replica.
    Remember(shard, read.method, nodes[response ? i : (i + 1) % nodes.size()]);
    if (response || read.is_final(response.error())) break;
  }
  co_return response;
}

std::vector<NodeId> ShardClient::ReplicasToTry(ShardId shard, const ReplicaRead& read) const {
  std::vector<NodeId> nodes;
  const placement::ClusterMapPtr map = directory_.map();
  const placement::Shard* const placed = map->FindShard(shard);
  if (placed == nullptr) return nodes;
  const NodeId self = directory_.self();
  const auto add = [&](NodeId node, bool only_active) {
    const auto replica = std::ranges::find(placed->replicas, node, &placement::ShardReplica::node);
    if (replica == placed->replicas.end() || (node != self && !IsConnected(node))) return;
    if (only_active && replica->phase != placement::Phase::kActive) return;
    if (std::ranges::find(nodes, node) == nodes.end()) nodes.push_back(node);
  };
  if (read.local_first) add(self, /*only_active=*/true);
  add(Cached(shard, read.method).node, /*only_active=*/false);
  add(self, /*only_active=*/false);
  for (const NodeId node : directory_.Others(*placed)) add(node, /*only_active=*/true);
  return nodes;
}

Task<Result<std::string>> ShardClient::CallNode(NodeId node, ShardId shard, Method method,
                                                std::string body, Instant deadline) {
  if (peers_ == nullptr) return FailWithoutPeers();
  return peers_->Call(node, method, std::move(body), deadline, shard);
}

bool ShardClient::IsConnected(NodeId node) const {
  return peers_ != nullptr && node != directory_.self() && peers_->connected(node);
}

ShardClient::Leader ShardClient::LeaderOf(ShardId shard, Method method) const {
  const Replica* const local = directory_.Local(&Kind::log_replica, shard);
  if (local == nullptr) {
    const ShardLocator* const locator = directory_.locator();
    const auto* const sibling = locator == nullptr ? nullptr : locator->FindSibling(shard);
    if (sibling == nullptr) return Cached(shard, method);
    return {.node = sibling->leader, .term = sibling->term, .heard = world_.Now()};
  }
  const ReplicaStatus status = local->status();
  return {.node = status.leader, .term = status.term, .heard = world_.Now()};
}

bool ShardClient::HasReplica(ShardId shard) const {
  const ShardLocator* const locator = directory_.locator();
  return directory_.Local(&Kind::log_replica, shard) != nullptr ||
         (locator != nullptr && (locator->FindSibling(shard) != nullptr || locator->IsHeld(shard)));
}

ShardClient::Leader ShardClient::Cached(ShardId shard, Method method) const {
  const auto found = leaders_.find({shard, method});
  return found == leaders_.end() ? Leader() : found->second;
}

void ShardClient::Remember(ShardId shard, Method method, NodeId node, Term term) {
  if (leaders_.size() >= kCachedLeadersMax) leaders_.clear();
  Leader& leader = leaders_[{shard, method}];
  // Kafka's clients take the term for the leader's epoch, which must not go back.
  leader = {.node = node, .term = std::max(leader.term, term), .heard = world_.Now()};
}

}  // namespace coterie::node
