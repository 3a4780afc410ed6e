#include "node/ordered/forward.h"

#include <cstdint>

#include "coterie/peer.pb.h"
#include "node/host/call_codec.h"
#include "runtime/lane.h"
#include "runtime/span.h"
#include "storage/write_stall.h"

namespace coterie::node {
namespace {

struct ForwardedEntry {
  ShardId shard;
  std::uint64_t waiter_number;
  LogIndex index;
  Term term;
};

/// Records what a forwarded command waits for at the leader, whose response precedes all of that.
runtime::Task<void> TraceEntry(runtime::World* world, RaftReplica* replica, Proposals* proposals,
                               ForwardedEntry entry) {
  constexpr Duration kFollowedFor = 30s;
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::Span span(world->executor(), waits, "raft replicate");
  span.SetNumber("coterie.shard", entry.shard.value);
  Proposals::Waiter waiter(*proposals, world->executor(), entry.waiter_number, waits);
  waiter.PlacedAt(entry.index, entry.term);
  const Instant until = world->Now() + kFollowedFor;
  while (replica->status().applied < entry.index && !waiter.slot().set() && world->Now() < until) {
    co_await replica->applied_changed().WaitUntil(until);
  }
}

}  // namespace

Result<NodeId> RaftReplica::RemoteLeader() {
  const NodeId leader = LeaderToAsk();
  if (leader == NodeId()) return Fail(ErrorCode::kNoLeader);
  // It was elected, and does not serve yet.
  if (leader == options_.raft.self) return Fail(ErrorCode::kNotLeader);
  return leader;
}

// Not a coroutine, so that forwarding costs no frame beyond the RPC's.
runtime::Task<Result<std::string>> RaftReplica::CallLeader(Method method, std::string body,
                                                           Instant deadline) {
  const Result<NodeId> leader = RemoteLeader();
  if (!leader) return runtime::Ready<std::string>(std::unexpected(leader.error()));
  return transport_.Call(*leader, method, std::move(body), deadline, options_.shard);
}

runtime::Task<Result<Buffer>> RaftReplica::CallLeaderShared(Method method, BufferChain body,
                                                            Instant deadline) {
  const Result<NodeId> leader = RemoteLeader();
  if (!leader) return runtime::Ready<Buffer>(std::unexpected(leader.error()));
  return transport_.CallShared(*leader, method, std::move(body), deadline, options_.shard);
}

runtime::Task<Result<BufferChain>> RaftReplica::OnForwardProposal(NodeId, Buffer body,
                                                                  Instant deadline) {
  const auto request = DecodeForwardProposal(body);
  if (!request || !Split(request->payload)) co_return Fail(ErrorCode::kMalformed);
  if (request->payload.size() > options_.command_bytes_max + kProposalHeaderBytes)
    co_return Fail(ErrorCode::kTooLarge, "command");
  if (leading() && HeedsStalls() && storage::WritersMustWait(world_)) {
    core_.Wake(world_.Now());  // the sender has woken up, and expects heartbeats
    Schedule();
    COT_CO_TRY(co_await storage::AwaitWritable(world_, deadline));
  }
  if (frozen_ || !leading() || IsCutOff()) co_return Fail(ErrorCode::kNotLeader);
  if (request->term != core_.term()) co_return Fail(ErrorCode::kNotLeader);
  COT_CO_TRY(CheckSpaceFor(request->payload));
  auto index = core_.Propose(PayloadFrom(body, request->payload), true);
  if (!index) co_return std::unexpected(std::move(index.error()));
  peer::ProposalPlace place;
  place.set_term(core_.term().value);
  place.set_index(index->value);
  const runtime::TraceContext trace = runtime::TraceContextOf(co_await runtime::CurrentWaits());
  if (trace) {
    const ForwardedEntry entry{options_.shard, next_proposal_++, *index, core_.term()};
    scope_.Spawn(runtime::Traced(trace, TraceEntry(&world_, this, &proposals_, entry)));
  }
  Schedule();
  co_return BufferChain(place.SerializeAsString());
}

}  // namespace coterie::node
