#include "node/leaderless/lane_peers.h"

#include <utility>
#include <variant>

#include "base/coding.h"
#include "node/host/shard_locator.h"
#include "replication/leaderless/changes.h"
#include "replication/multi_leader/wire.h"

namespace coterie::node {

using runtime::Task;

void LanePeers::Send(NodeId to, FrameType type, std::string_view body, std::string_view rest) {
  if (index_ == 0) return exchange_.Send(to, type, body, rest);
  if (home_.full()) return;  // lost, as on any way
  std::string whole;
  whole.reserve(body.size() + rest.size());
  whole.append(body).append(rest);
  home_.Post([&exchange = exchange_, to, type, whole = std::move(whole)] {
    exchange.Send(to, type, whole);
  });
}

Task<Result<std::string>> LanePeers::Call(NodeId to, Method method, std::string body,
                                          Instant deadline, ShardId shard) {
  if (IsShardMethod(method)) return endpoint_.Call(to, method, std::move(body), deadline, shard);
  if (index_ == 0) return exchange_.Call(to, method, std::move(body), deadline, shard);
  return runtime::Ask<std::string>(
      &lane_, &home_, deadline,
      [&exchange = exchange_, to, method, body = std::move(body), deadline, shard]() mutable {
        return exchange.Call(to, method, std::move(body), deadline, shard);
      });
}

bool LanePeers::connected(NodeId peer) const { return peer == self_ || endpoint_.connected(peer); }

void LanePeers::Deliver(NodeId from, FrameType type, std::string_view body) {
  const auto handler = on_message_.find(type);
  if (handler != on_message_.end()) handler->second(from, body);
}

Task<Result<std::string>> LanePeers::Serve(NodeId from, Method method, std::string body,
                                           Instant deadline) {
  const auto handler = on_call_.find(method);
  if (handler == on_call_.end()) co_return Fail(ErrorCode::kNotReplica, "the lane is not open yet");
  Result<std::string> answer = co_await handler->second(from, std::move(body), deadline);
  co_return answer;
}

LaneExchange::LaneExchange(Transport& transport, NodeId self, const Reactors& reactors)
    : transport_(transport), locator_(*reactors.front().locator), self_(self) {
  for (std::size_t i = 0; i < reactors.size(); ++i) {
    lanes_.push_back(reactors[i].lane);
    peers_.push_back(std::make_unique<LanePeers>(*this, i, reactors, self_));
  }
  transport_.OnMessage(FrameType::kMutations,
                       [this](NodeId from, std::string_view body) { OnMutations(from, body); });
  transport_.OnMessage(FrameType::kMutationAcks,
                       [this](NodeId from, std::string_view body) { OnAnswers(from, body); });
  transport_.OnMessage(FrameType::kSiteLeaders, [this](NodeId from, std::string_view body) {
    const auto message = multi_leader::DecodeMessage(body);
    Deliver(message ? LaneOf(message->shard) : 0, from, FrameType::kSiteLeaders, std::string(body));
  });
  transport_.OnCall(Method::kCells, [this](NodeId from, std::string body, Instant deadline) {
    const auto request = leaderless::DecodeCellsRequest(body);
    const std::size_t lane = request ? LaneOf(leaderless::ShardOf(*request)) : 0;
    return CallLane(lane, from, Method::kCells, std::move(body), deadline);
  });
  transport_.OnCall(Method::kCellChanges, [this](NodeId from, std::string body, Instant deadline) {
    const auto request = leaderless::DecodeChangesRequest(body);
    const std::size_t lane = request ? LaneOf(request->shard) : 0;
    return CallLane(lane, from, Method::kCellChanges, std::move(body), deadline);
  });
  transport_.OnCall(Method::kTables, [this](NodeId from, std::string body, Instant deadline) {
    std::string_view in = body;
    const std::size_t lane = LaneOf(ShardId(GetVarint(in).value_or(0)));
    return CallLane(lane, from, Method::kTables, std::move(body), deadline);
  });
  // The door on the first lane reads whose it is (LanePeers::Call).
  transport_.OnCall(Method::kRedisCommand, [this](NodeId from, std::string body, Instant deadline) {
    return CallLane(0, from, Method::kRedisCommand, std::move(body), deadline);
  });
}

Task<Result<std::string>> LaneExchange::CallLane(std::size_t lane, NodeId from, Method method,
                                                 std::string body, Instant deadline) {
  if (lane == 0) return peers_[0]->Serve(from, method, std::move(body), deadline);
  return runtime::Ask<std::string>(
      lanes_[0], lanes_[lane], deadline,
      [&there = *peers_[lane], from, method, body = std::move(body), deadline]() mutable {
        return there.Serve(from, method, std::move(body), deadline);
      });
}

Task<Result<std::string>> LaneExchange::Call(NodeId to, Method method, std::string body,
                                             Instant deadline, ShardId shard) {
  if (to != self_) return transport_.Call(to, method, std::move(body), deadline, shard);
  const std::size_t lane = IsDealt(shard) ? LaneOf(shard) : locator_.ReactorOf(shard);
  return CallLane(lane, self_, method, std::move(body), deadline);
}

void LaneExchange::Deliver(std::size_t lane, NodeId from, FrameType type, std::string body) {
  if (lane == 0) return peers_[0]->Deliver(from, type, body);
  if (lanes_[lane]->full()) return;
  lanes_[lane]->Post([&there = *peers_[lane], from, type, body = std::move(body)] {
    there.Deliver(from, type, body);
  });
}

void LaneExchange::OnMutations(NodeId from, std::string_view body) {
  auto parts = parts_[from].Split(body, [this](ShardId shard) { return LaneOf(shard); });
  for (auto& [lane, part] : parts) Deliver(lane, from, FrameType::kMutations, std::move(part));
}

/// An answer says to which lane's process it is, an account which shards it is about: each lane
/// takes what is its own.
void LaneExchange::OnAnswers(NodeId from, std::string_view body) {
  for (std::size_t lane = 0; lane < lanes_.size(); ++lane) {
    Deliver(lane, from, FrameType::kMutationAcks, std::string(body));
  }
}

void LaneExchange::Send(NodeId to, FrameType type, std::string_view body, std::string_view rest) {
  if (type != FrameType::kMutationAcks) return transport_.Send(to, type, body, rest);
  auto answer = leaderless::DecodeAnswer(std::string(body).append(rest));
  auto* const acks = answer ? std::get_if<leaderless::Acks>(&*answer) : nullptr;
  if (acks == nullptr) return transport_.Send(to, type, body, rest);
  const leaderless::Acks joined = parts_[to].Join(std::move(*acks));
  if (joined.batches.empty() && joined.refused.empty()) return;
  transport_.Send(to, type, leaderless::Encode(joined));
}

}  // namespace coterie::node
