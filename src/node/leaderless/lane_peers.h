#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "node/host/peers.h"
#include "node/host/reactors.h"
#include "node/host/transport.h"
#include "node/leaderless/batch_parts.h"
#include "runtime/lane.h"

namespace coterie::node {

class LaneExchange;

/// The other nodes as one lane speaks to them, and this node, by its own id, as far as another lane
/// has the shard: by the first lane's connections, and by its mailbox. Calls for Raft groups go by
/// the lane's own endpoint. Used on its lane.
class LanePeers final : public Peers {
 public:
  /// All outlive it.
  LanePeers(LaneExchange& exchange, std::size_t index, const Reactors& reactors, NodeId self)
      : exchange_(exchange),
        index_(index),
        lane_(*reactors[index].lane),
        home_(*reactors.front().lane),
        endpoint_(*reactors[index].endpoint),
        self_(self) {}

  /// Of mutations and their answers.
  void OnMessage(FrameType type, MessageHandler handler) override {
    on_message_[type] = std::move(handler);
  }
  /// Of methods that name a shard.
  void OnCall(Method method, CallHandler handler) override {
    on_call_[method] = std::move(handler);
  }
  void Send(NodeId to, FrameType type, std::string_view body, std::string_view rest) override;
  runtime::Task<Result<std::string>> Call(NodeId to, Method method, std::string body,
                                          Instant deadline, ShardId shard) override;
  bool connected(NodeId peer) const override;

  void Deliver(NodeId from, FrameType type, std::string_view body);
  /// Errors: those of the handler; kNotReplica: there is none yet.
  runtime::Task<Result<std::string>> Serve(NodeId from, Method method, std::string body,
                                           Instant deadline);

 private:
  LaneExchange& exchange_;
  const std::size_t index_;
  runtime::Lane& lane_;
  runtime::Lane& home_;
  PeerEndpoint& endpoint_;
  const NodeId self_;
  std::map<FrameType, MessageHandler> on_message_;
  std::map<Method, CallHandler> on_call_;
};

/// Where frames and calls about leaderless shards find their lane, and what those say finds its
/// way out. Lives on the first lane.
class LaneExchange {
 public:
  /// All outlive it. Takes the transport's handlers of mutations, their answers and cells.
  LaneExchange(Transport& transport, NodeId self, const Reactors& reactors);

  LanePeers& of(std::size_t lane) { return *peers_[lane]; }
  runtime::Lane& lane(std::size_t i) { return *lanes_[i]; }
  std::size_t size() const { return lanes_.size(); }

  /// 0 for those that nobody has dealt.
  std::size_t LaneOf(ShardId shard) const {
    const auto found = dealt_.find(shard);
    return found == dealt_.end() ? 0 : found->second;
  }
  bool IsDealt(ShardId shard) const { return dealt_.contains(shard); }
  /// From now on what is about the shard goes there: for as long as this lives.
  void Deal(ShardId shard, std::size_t lane) { dealt_[shard] = lane; }

  void Send(NodeId to, FrameType type, std::string_view body, std::string_view rest = {});
  runtime::Task<Result<std::string>> Call(NodeId to, Method method, std::string body,
                                          Instant deadline, ShardId shard);

 private:
  void OnMutations(NodeId from, std::string_view body);
  void OnAnswers(NodeId from, std::string_view body);
  void Deliver(std::size_t lane, NodeId from, FrameType type, std::string body);
  runtime::Task<Result<std::string>> CallLane(std::size_t lane, NodeId from, Method method,
                                              std::string body, Instant deadline);

  Transport& transport_;
  const ShardLocator& locator_;
  const NodeId self_;
  std::vector<runtime::Lane*> lanes_;
  std::vector<std::unique_ptr<LanePeers>> peers_;
  std::map<ShardId, std::size_t> dealt_;
  std::map<NodeId, BatchParts> parts_;
};

}  // namespace coterie::node
