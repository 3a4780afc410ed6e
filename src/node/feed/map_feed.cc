#include "node/feed/map_feed.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <utility>

#include "consensus/raft/configuration.h"
#include "node/control/apply.h"
#include "placement/map_tree.h"

namespace coterie::node {
namespace {

using runtime::Task;

constexpr Duration kTimeout = 5s;
/// Replicas are erased once no leader has sent them anything for this long.
constexpr Duration kEraseAfter = 2s;
constexpr Duration kSurveyInterval = 10s;
constexpr std::uint64_t kAgeMaxUs = 3'600'000'000;

std::array<RaftReplica*, 2> ReplicasOf(RaftGroups& groups) {
  return {&groups.control().replica(), &groups.main().group().replica()};
}

bool NeedsErasing(const RaftReplica* replica) {
  const raft::Raft& core = replica->core();
  return core.last_index() > LogIndex() || !core.configuration().voters.empty() ||
         core.recovering();
}

}  // namespace

MapFeed::MapFeed(RaftGroups& groups, std::unique_ptr<MapFollower> follower)
    : groups_(groups),
      host_(groups.host()),
      follower_(std::move(follower)),
      client_(groups, *follower_),
      server_(host_.world, groups.control_state(), *follower_) {
  host_.transport.OnCall(Method::kMapFeed, [this](NodeId from, std::string body, Instant deadline) {
    return OnCall(from, std::move(body), deadline);
  });
}

void MapFeed::Start() {
  follower_->Start();
  scope_.Spawn(EraseLoop());
}

Task<Result<std::string>> MapFeed::OnCall(NodeId from, std::string body, Instant deadline) {
  map_feed::Request request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "a map feed request");
  switch (request.request_case()) {
    case map_feed::Request::kPoll:
      co_return co_await server_.OnPoll(request.poll());
    case map_feed::Request::kState:
      co_return server_.OnState(request.state());
    case map_feed::Request::kBarrier:
      co_return co_await OnBarrier(request.barrier().age_max_us(), deadline);
    case map_feed::Request::kProposal:
      co_return co_await OnProposal(std::move(*request.mutable_proposal()), deadline);
    case map_feed::Request::kIsRemoved:
      co_return co_await OnIsRemoved(from, deadline);
    case map_feed::Request::kFormat: {
      map_feed::FormatReply reply;
      reply.set_version(host_.config.version);
      co_return reply.SerializeAsString();
    }
    case map_feed::Request::REQUEST_NOT_SET:
      break;
  }
  co_return Fail(ErrorCode::kUnimplemented, "a map feed request of a newer version");
}

Task<Result<std::string>> MapFeed::OnBarrier(std::uint64_t age_max_us, Instant deadline) {
  const Instant arrived = host_.world.Now();
  const Duration age_max = std::chrono::microseconds(std::min(age_max_us, kAgeMaxUs));
  COT_CO_ASSIGN(const ControlClient::Newest newest, co_await client_.Barrier(age_max, deadline));
  const Duration age = std::max(arrived - newest.at, Duration::zero());
  map_feed::BarrierReply reply;
  reply.set_version(newest.version);
  reply.set_age_us(
      static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::microseconds>(age).count()));
  co_return reply.SerializeAsString();
}

Task<Result<std::string>> MapFeed::OnProposal(std::string command, Instant deadline) {
  COT_CO_ASSIGN(const ControlClient::Applied applied,
                co_await client_.ProposeHere(std::move(command), deadline));
  map_feed::ProposalReply reply;
  reply.set_node(applied.node.value);
  reply.set_version(applied.version);
  co_return reply.SerializeAsString();
}

// The map changes before the groups do, so only their committed configurations can tell.
Task<Result<std::string>> MapFeed::OnIsRemoved(NodeId node, Instant deadline) {
  if (follower_->active() || groups_.kv(kMainShard) == nullptr)
    co_return Fail(ErrorCode::kNotReplica);
  for (RaftReplica* const replica : ReplicasOf(groups_)) {
    COT_CO_TRY(co_await replica->ReadBarrier(deadline));
    if (!replica->ConfigurationSettled() ||
        std::ranges::binary_search(raft::MembersOf(replica->core().configuration()), node)) {
      co_return Fail(ErrorCode::kContended, "the node may still be a member");
    }
  }
  co_return std::string();
}

// A replica that gets no more entries would keep its data for ever, and hold on to the WAL segments
// of entries that it never saw committed.
Task<void> MapFeed::EraseLoop() {
  ControlState& state = groups_.control_state();
  for (std::size_t attempt = 0;;) {
    if (!placement::IsMapFollower(*state.map(), host_.self) ||
        std::ranges::none_of(ReplicasOf(groups_), NeedsErasing)) {
      co_await state.changed().Wait();
      continue;
    }
    co_await runtime::Sleep(host_.world.executor(), kEraseAfter);
    if (host_.world.Now() - groups_.control_heard_at() < kEraseAfter) continue;
    const Status erased = co_await EraseReplicas(client_.VoterFor(attempt++));
    if (!erased) host_.world.log().Debug("control", "erasing: {}", Describe(erased.error()));
  }
}

Task<Status> MapFeed::EraseReplicas(NodeId voter) {
  if (voter == NodeId()) co_return Fail(ErrorCode::kNoLeader);
  const Instant heard_at = groups_.control_heard_at();
  map_feed::Request request;
  request.mutable_is_removed();
  COT_CO_TRY(co_await host_.transport.Call(voter, Method::kMapFeed, request.SerializeAsString(),
                                           host_.world.Now() + kTimeout));
  // The control group's replica may have the only durable copy of the published map.
  if (groups_.control_state().unpublished() != nullptr) co_return Fail(ErrorCode::kContended);
  if (Status stored = co_await follower_->Store(groups_.control_state().published()); !stored) {
    host_.world.Crash(Describe(stored.error()));
    co_return stored;
  }
  for (RaftReplica* const replica : ReplicasOf(groups_)) {
    // A leader that has added this node again may count on what it has acknowledged.
    if (groups_.control_heard_at() != heard_at) co_return Fail(ErrorCode::kContended);
    if (!NeedsErasing(replica)) continue;
    Status erased = co_await replica->Erase();
    if (!erased) {
      replica->OnDamage(erased.error());
      co_return erased;
    }
  }
  ReplicasOf(groups_).back()->SetQuiesceAfter(host_.config.quiesce_after);
  host_.world.log().Info("control", "this node follows the map, and has erased its copy of main");
  co_return Ok();
}

std::uint32_t MapFeed::KnownByAll(const placement::ClusterMap& map) {
  if (host_.config.version <= map.active_version) return map.active_version;
  if (host_.world.Now() < survey_.expires) {
    return survey_.next_node == map.next_node ? survey_.lowest : 0;
  }
  if (surveying_.empty()) surveying_.Spawn(SurveyVersions());
  return 0;
}

Task<std::uint32_t> MapFeed::VersionOf(NodeId node) {
  if (node == host_.self) co_return host_.config.version;
  map_feed::Request request;
  request.mutable_format();
  const auto response = co_await host_.transport.Call(
      node, Method::kMapFeed, request.SerializeAsString(), host_.world.Now() + kTimeout);
  map_feed::FormatReply reply;
  co_return response&& reply.ParseFromString(*response) ? reply.version() : 0;
}

// The node that ended the last survey is asked first, so an upgrade that is not finished costs one
// call for each survey.
Task<void> MapFeed::SurveyVersions() {
  const placement::ClusterMapPtr map = groups_.control_state().map();
  std::uint32_t lowest = host_.config.version;
  if (map->nodes.contains(survey_.blocker)) lowest = co_await VersionOf(survey_.blocker);
  for (const auto& [id, info] : map->nodes) {
    if (lowest <= map->active_version) break;
    survey_.blocker = id;
    const std::uint32_t version = co_await VersionOf(id);
    lowest = std::min({lowest, version, host_.config.version});
  }
  survey_.lowest = lowest;
  survey_.next_node = map->next_node;
  survey_.expires = host_.world.Now() + kSurveyInterval;
  groups_.control_state().changed().NotifyAll();  // wakes the leader's loop, which raises it
}

}  // namespace coterie::node
