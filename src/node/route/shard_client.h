#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "clock/dot.h"
#include "node/host/failure_detector.h"
#include "node/host/peers.h"
#include "node/route/client_session.h"
#include "node/route/directory.h"
#include "node/route/retry.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::events {
class Reply;
class Request;
}  // namespace coterie::events
namespace coterie::streams {
class Reply;
class Request;
}  // namespace coterie::streams
namespace coterie::txn {
class Reply;
class Request;
}  // namespace coterie::txn

namespace coterie::node {

/// A request for one shard that another node is to run, and how its door writes that down.
struct ForwardedRequest {
  Method method{};  ///< the door's own: its handler calls ShardClient::Serve
  bool writes = false;
  /// A replica that has not answered for so long is late: a read is asked of the next one as well.
  Duration patience = std::chrono::milliseconds(100);
  Instant deadline{};
  /// It waits for news: that it is not answered says nothing of who was asked.
  bool listens = false;
  ClientSession* session = nullptr;  ///< null: the client is promised nothing by it
  /// The request as bytes; it names the shard and its epoch. `sent_ms`, unless 0, goes with it for
  /// ApplyBy, and `seen`, if there is one, for Serve. Called for each replica that is asked.
  std::function<std::string(const placement::Shard& shard, std::uint64_t sent_ms,
                            std::optional<clock::VersionVector> seen)>
      encode;
};

/// Takes requests to shards, on this node or another. There is one for each reactor, so front ends,
/// coordinators and feeds share what it learns about leaders. Requests and replies are values.
class ShardClient {
 public:
  /// So long a replica waits for what a client has seen elsewhere. What it lacks then may have been
  /// lost with the one that had it.
  static constexpr Duration kSessionPatience = std::chrono::milliseconds(500);

  /// All outlive it. `peers` null: a node alone.
  ShardClient(runtime::World& world, const Directory& directory, Peers* peers,
              FailureDetector* detector)
      : world_(world),
        directory_(directory),
        peers_(peers),
        detector_(detector),
        told_(world.metrics().AddSource(
            [this](MetricSamples& out) { out.Add(Metric::kPassedOn, passed_on_); })) {}

  const Directory& directory() const { return directory_; }
  std::uint64_t passed_on() const { return passed_on_; }

  // Requests of the data models (shard_calls.cc).

  /// Calls this node's replica of the shard if there is one, directly or by a message to its
  /// reactor; it forwards to the leader if it must. Otherwise sends an RPC. Await it at once.
  /// Errors: kNoLeader (no replica is reachable), those of the model's replica (node/kind/), and
  /// those of Peers::Call.
  runtime::Task<Result<txn::Reply>> Call(ShardId shard, txn::Request request, CallOptions options);
  runtime::Task<Result<streams::Reply>> Call(ShardId shard, streams::Request request,
                                             CallOptions options);
  runtime::Task<Result<events::Reply>> Call(ShardId shard, events::Request request,
                                            CallOptions options);

  struct Leader {
    NodeId node;  ///< 0: unknown
    Term term;
    Instant heard = Instant::min();  ///< when this was last confirmed
  };
  /// By this node's replica, or else by the last reply to `method`. It may be out of date.
  Leader LeaderOf(ShardId shard, Method method) const;

  /// Whether this node has an open replica of a shard with a log, on any reactor.
  bool HasReplica(ShardId shard) const;

  /// Runs `work` on the reactor that has this node's replica of a shard with a log, for what no
  /// request expresses. It is given that reactor's Directory, and returns a Task<Result<T>>.
  template <class T, class Work>
  runtime::Task<Result<T>> RunAtReplica(ShardId shard, Instant deadline, Work work) {
    ShardLocator* const locator = directory_.locator();
    if (locator != nullptr && locator->IsHeld(shard)) co_await locator->AwaitRelease(shard);
    if (locator == nullptr || locator->ReactorOf(shard) == locator->index()) {
      co_return co_await work(directory_);
    }
    auto there = [work = std::move(work)](const Reactor& reactor) mutable {
      return work(reactor.shards->directory());
    };
    co_return co_await locator->Ask<T>(locator->ReactorOf(shard), deadline + kReactorSlack,
                                       std::move(there));
  }

  /// An encoded read that any replica can serve.
  struct ReplicaRead {
    Method method{};
    std::string body;
    Duration timeout{};  ///< for each replica
    /// This node's replica comes before the one that responded last.
    bool local_first = false;
    /// Is shown each error. True: no other replica is tried.
    std::function<bool(const Error&)> is_final;
  };
  /// Tries the reachable replicas one after another, and returns the first reply or the last error.
  /// Error kTooFewReplicas: none is reachable.
  runtime::Task<Result<std::string>> CallAnyReplica(ShardId shard, ReplicaRead read);

  /// For requests about a particular node. As Peers::Call.
  runtime::Task<Result<std::string>> CallNode(NodeId node, ShardId shard, Method method,
                                              std::string body, Instant deadline);
  /// Whether there is a connection to that node; false for this one.
  bool IsConnected(NodeId node) const;

  // Requests that a front end encodes itself, with sessions and hedged reads (shard_client.cc).

  /// Runs a request on `key` where its shard is served: `here` on this node, which is given the
  /// keyspace as it is by then, or `request` on another; again with a newer map if the shard has
  /// moved. Errors: as PassOn, and kNoKeyspace.
  using Here = std::function<runtime::Task<std::string>(View view)>;
  runtime::Task<Result<std::string>> Run(ForwardedRequest request, View view, std::string key,
                                         Here here);

  /// Answers what one of the shard's replicas elsewhere did. Errors: kTooFewReplicas, kStaleEpoch,
  /// kNotReplica, ErrorCode::kBehindSession (not applied); kTimedOut, kConnectionClosed (unknown,
  /// for what writes).
  runtime::Task<Result<std::string>> PassOn(ForwardedRequest request, View view,
                                            placement::Shard shard);

  /// The BootNow until which a write may take effect that `from` sent at its date `sent_ms`. In a
  /// convergent keyspace a later one would override what was written after `from` gave up. There is
  /// no limit in other keyspaces, or if `sent_ms` is 0. A node that has just started waits up to
  /// half a second to learn the sender's date. Error kTimedOut (not applied): the time has passed.
  runtime::Task<Result<Instant>> ApplyBy(NodeId from, std::uint64_t sent_ms, std::string keyspace);
  /// The `sent_ms` that passes a result of ApplyBy on to another reactor of this node.
  std::uint64_t SentMsFor(Instant apply_by) const;

  /// What another node has passed on, as its request says.
  struct Passed {
    std::string keyspace;
    ShardId shard;
    Epoch epoch;
    std::uint32_t read = 0;
    std::uint32_t write = 0;
    std::optional<clock::VersionVector> seen;
  };
  /// Does `work` on a shard that this node serves, as soon as what `seen` names is here, or after
  /// kSessionPatience all the same. Errors: kStaleEpoch, kNoKeyspace, kNotReplica (not applied).
  using Work =
      std::function<runtime::Task<Result<std::string>>(View view, const placement::Shard& shard)>;
  runtime::Task<Result<std::string>> Serve(Passed passed, Work work);

  /// Answers when this node's replica of a shard that merges has all of `seen`; false: not by then.
  runtime::Task<bool> AwaitSeen(ShardId shard, clock::VersionVector seen, Instant until);

 private:
  /// Another reactor gets this much longer than the deadline, so that its own error arrives.
  static constexpr Duration kReactorSlack = std::chrono::milliseconds(500);

  /// One attempt. These are the only places that choose between a direct call, a message to
  /// another reactor and an RPC.
  template <class Service>
  runtime::Task<Result<typename Service::Reply>> DispatchWhenReleased(
      ShardId shard, typename Service::Request request, CallOptions options);
  template <class Service>
  runtime::Task<Result<typename Service::Reply>> DispatchToReactor(
      ShardId shard, typename Service::Request request, CallOptions options);
  template <class Service>
  runtime::Task<Result<typename Service::Reply>> DispatchHere(ShardId shard,
                                                              typename Service::Request request,
                                                              CallOptions options);
  template <class Service>
  runtime::Task<Result<typename Service::Reply>> Dispatch(ShardId shard,
                                                          typename Service::Request request,
                                                          CallOptions options);
  template <class Service>
  runtime::Task<Result<typename Service::Reply>> DispatchWithRetry(
      ShardId shard, typename Service::Request request, CallOptions options);
  template <class Service>
  runtime::Task<Result<typename Service::Reply>> CallRemote(ShardId shard, std::string body,
                                                            CallOptions options);
  /// 0: no replica is reachable.
  NodeId ChooseNode(ShardId shard, Method method, Target target);
  std::vector<NodeId> ReplicasToTry(ShardId shard, const ReplicaRead& read) const;
  Leader Cached(ShardId shard, Method method) const;
  void Remember(ShardId shard, Method method, NodeId node, Term term = {});

  /// A request that is under way: of whom it was asked, and what came.
  struct Asking {
    Asking(runtime::Executor& executor, const ForwardedRequest& the_request,
           const placement::Shard& of)
        : request(the_request), shard(of), patience(the_request.patience), changed(executor) {}
    const ForwardedRequest& request;
    const placement::Shard& shard;
    std::optional<clock::VersionVector> known;
    std::vector<NodeId> replicas;
    Duration patience;
    Instant last_sent{};
    std::set<NodeId> waiting;
    std::optional<std::string> answer;
    std::optional<Error> last;
    runtime::Notification changed;
  };
  runtime::Task<Result<std::string>> AskOneOf(Asking* asking);
  runtime::Task<void> AskFor(Asking* asking, NodeId node);
  void Note(NodeId node, const Result<std::string>& answer, Instant asked);
  bool IsSuspected(NodeId node) const;
  /// Whether nothing is heard of it: not that it is slow.
  bool IsSilent(NodeId node) const;
  /// Active replicas elsewhere, the best to ask first.
  std::vector<NodeId> OthersOf(const View& view, const placement::Shard& shard,
                               Method method) const;
  /// How far a shard has come that this node serves, in the terms of a session.
  clock::VersionVector SeenHere(const View& view, ShardId shard) const;

  runtime::World& world_;
  const Directory& directory_;
  Peers* const peers_;
  FailureDetector* const detector_;
  std::uint64_t passed_on_ = 0;
  /// The node to call first: the leader, or the replica that responded last where any can serve.
  std::map<std::pair<ShardId, Method>, Leader> leaders_;
  const std::shared_ptr<const Metrics::Source> told_;
};

}  // namespace coterie::node
