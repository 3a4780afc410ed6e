#include "node/feed/map_follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "consensus/raft/configuration.h"
#include "node/control/delta.h"
#include "node/feed/mutants.h"
#include "placement/map_tree.h"
#include "resilience/backoff.h"
#include "runtime/disk.h"

namespace coterie::node {
namespace {

using runtime::Task;
using DataPtr = std::shared_ptr<const ControlData>;

constexpr char kStoreDir[] = "/map";
constexpr Duration kIdleCheck = 1s;
constexpr Duration kCallCheck = 500ms;
constexpr Duration kPollTimeout = kMapPollHold + 3s;
constexpr Duration kPartTimeout = 10s;
/// The leader stays known while one upstream is replaced by the next.
constexpr Duration kLeaderLifetime = kPollTimeout + 2s;
/// An upstream has this long to deliver a version that is known to exist.
constexpr Duration kDeliveryTimeout = 1500ms;
constexpr Duration kAvoidFor = 30s;
/// After a burst, polls are spaced, so that a stream of changes arrives in batches.
constexpr Duration kPollInterval = 100ms;
constexpr int kPollBurst = 10;
constexpr int kSilentElectionTimeouts = 3;

Task<void> Deliver(Task<Result<std::string>> call, runtime::Slot<Result<std::string>>* slot) {
  Result<std::string> response = co_await std::move(call);
  slot->Set(std::move(response));
}

Result<DataPtr> ApplyDeltas(ControlData data, const map_feed::PollReply& reply) {
  for (const std::string& bytes : reply.deltas()) {
    control::Delta delta;
    if (!delta.ParseFromString(bytes)) return Fail(ErrorCode::kMalformed, "a delta of the map");
    COT_ASSIGN(data, ApplyDelta(std::move(data), delta));
  }
  return std::make_shared<const ControlData>(std::move(data));
}

}  // namespace

MapFollower::MapFollower(RaftGroups& groups, placement::ClusterMapPtr book)
    : groups_(groups),
      host_(groups.host()),
      book_(std::move(book)),
      stored_(host_.world.executor()),
      responded_at_(host_.world.Now()),
      delta_bytes_(host_.world.metrics().counter(Metric::kMapReceivedBytes, {"delta"})),
      full_bytes_(host_.world.metrics().counter(Metric::kMapReceivedBytes, {"full"})),
      metrics_(
          host_.world.metrics().AddSource([this](MetricSamples& out) { CollectMetrics(out); })),
      changed_(host_.world.executor()) {}

void MapFollower::CollectMetrics(MetricSamples& out) const {
  const Duration age = !scope_.empty() && active() ? host_.world.Now() - responded_at_ : Duration();
  out.Add(Metric::kMapAge, std::chrono::duration<double>(age).count());
}

Task<Result<std::unique_ptr<MapFollower>>> MapFollower::Open(RaftGroups* groups,
                                                             placement::ClusterMapPtr book) {
  std::unique_ptr<MapFollower> follower(new MapFollower(*groups, std::move(book)));
  const GroupHost& host = groups->host();
  COT_CO_ASSIGN(const bool exists,
                co_await host.world.disk().Exists(host.config.data_dir + kStoreDir));
  if (exists) {
    COT_CO_TRY(co_await follower->OpenStore());
    co_await groups->PublishDurable(follower->store_->data());
  }
  co_return std::move(follower);
}

Task<Status> MapFollower::OpenStore() {
  COT_CO_ASSIGN(store_, co_await MapStore::Open(&host_.world, host_.config.data_dir + kStoreDir,
                                                host_.config.version));
  co_return co_await host_.world.disk().SyncDir(host_.config.data_dir);
}

Task<Status> MapFollower::Store(DataPtr data) {
  while (storing_) co_await stored_.Wait();
  storing_ = true;
  Status stored = Ok();
  while (store_ == nullptr) {
    stored = co_await OpenStore();
    if (stored || stored.error().code != ErrorCode::kDiskFull) break;
    store_.reset();
    co_await runtime::Sleep(host_.world.executor(), kIdleCheck);
  }
  if (stored) stored = co_await store_->Save(std::move(data));
  storing_ = false;
  stored_.NotifyAll();
  co_return stored;
}

void MapFollower::Start() {
  scope_.Spawn(Relay(&groups_.control_state().changed()));
  scope_.Spawn(Relay(&groups_.control().replica().leadership_changed()));
  scope_.Spawn(PollLoop());
}

Task<void> MapFollower::Relay(runtime::Notification* source) {
  for (;;) {
    co_await source->Wait();
    changed_.NotifyAll();
  }
}

placement::ClusterMapPtr MapFollower::map() const {
  placement::ClusterMapPtr published = groups_.control_state().map();
  if (published->version == 0) return book_;
  return published;
}

bool MapFollower::active() const {
  const placement::ClusterMapPtr known = map();
  if (!known->large) return false;
  const RaftReplica& replica = groups_.control().replica();
  if (replica.status().leading) return false;
  return placement::IsMapFollower(*known, host_.self) ||
         !raft::IsVoter(replica.core().configuration(), host_.self);
}

Control::Leader MapFollower::leader() const {
  const ReplicaStatus status = groups_.control().replica().status();
  const Instant now = host_.world.Now();
  const bool heard =
      status.leader != NodeId() && now - groups_.control_heard_at() < host_.config.election_timeout;
  if (heard || !active()) return {status.leader, status.term};
  // Only the replica can tell that this node leads.
  return now < leader_expires_ && leader_.node != host_.self ? leader_ : Control::Leader();
}

void MapFollower::Expect(std::uint64_t version) {
  const std::uint64_t published = groups_.control_state().map()->version;
  if (version <= published || expected_version_ > published) return;
  expected_version_ = version;
  expected_since_ = host_.world.Now();
}

// The control group may have removed this node before it learned that the cluster is large, or that
// it is no longer a voter. All that it notices then is silence.
bool MapFollower::ShouldPoll() const {
  if (active()) return true;
  const Duration silence = host_.world.Now() - groups_.control_heard_at();
  return silence > kSilentElectionTimeouts * host_.config.election_timeout &&
         !groups_.control().replica().status().leading && map()->nodes.size() > 1;
}

// The upstream stays while changes keep coming, because another one may have no delta that starts
// at this node's version.
void MapFollower::ChooseUpstream() {
  const placement::ClusterMapPtr known = map();
  const bool above = upstream_ < host_.self || !placement::IsMapFollower(*known, upstream_);
  if (upstream() != NodeId() && above && known->nodes.contains(upstream_)) return;
  std::vector<NodeId> upstreams = upstreams_.Get(*known);
  if (upstreams.empty()) upstreams = placement::VotersOf(*known);
  std::erase(upstreams, host_.self);
  const Instant now = host_.world.Now();
  std::erase_if(avoided_until_, [now](const auto& entry) { return entry.second <= now; });
  const auto usable = std::ranges::find_if(upstreams, [this](NodeId node) {
    return !avoided_until_.contains(node) && host_.transport.connected(node);
  });
  const bool was_last_resort = std::exchange(last_resort_, usable == upstreams.end());
  if (!last_resort_) {
    if (was_last_resort) reported_.reset();
    upstream_ = *usable;
    return;
  }
  // The map may be so old that all of them have left the cluster.
  avoided_until_.clear();
  const auto drawn = static_cast<std::ptrdiff_t>(host_.world.random().Below(known->nodes.size()));
  upstream_ = (known->nodes.begin() + drawn)->first;
}

Task<void> MapFollower::PollLoop() {
  runtime::World& world = host_.world;
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (Instant next_poll = world.Now();;) {
    if (!ShouldPoll()) {
      responded_at_ = world.Now();
      upstream_ = NodeId();
      reported_.reset();
      co_await changed_.WaitUntil(world.Now() + kIdleCheck);
      continue;
    }
    next_poll = std::max(next_poll, world.Now() - (kPollBurst * kPollInterval)) + kPollInterval;
    if (next_poll > world.Now()) co_await runtime::SleepUntil(world.executor(), next_poll);
    ChooseUpstream();
    const Result<bool> quiet = co_await Poll();
    if (quiet) backoff.Reset();
    if (quiet && !*quiet) continue;
    // An upstream that knows no leader may be cut off from the voters.
    if (!quiet || leader_.node == NodeId()) avoided_until_[upstream_] = world.Now() + kAvoidFor;
    if (!COT_MAP_FEED_MUTANT(kKeepUpstream)) upstream_ = NodeId();
    if (quiet) continue;
    world.log().Debug("control", "polling for the map: {}", Describe(quiet.error()));
    reported_.reset();
    co_await runtime::Sleep(world.executor(), map()->large ? backoff.Next() : kIdleCheck);
  }
}

Task<Result<bool>> MapFollower::Poll() {
  if (upstream_ == host_.self) co_return Fail(ErrorCode::kConnectFailed, "no upstream is left");
  const DataPtr base = groups_.control_state().published();
  map_feed::Request request;
  request.mutable_poll()->set_version(base->map.version);
  // A term that no server reports gets an immediate response, which confirms a new upstream.
  const Control::Leader known = reported_.value_or(Control::Leader{NodeId(), Term(~0ULL)});
  request.mutable_poll()->set_leader(known.node.value);
  request.mutable_poll()->set_term(known.term.value);
  COT_CO_ASSIGN(const std::string response, co_await CallUpstream(request.SerializeAsString()));
  map_feed::PollReply reply;
  if (!reply.ParseFromString(response)) co_return Fail(ErrorCode::kMalformed, "a poll's response");
  responded_at_ = host_.world.Now();
  for (const std::string& delta : reply.deltas()) delta_bytes_.Add(delta.size());
  reported_ = Control::Leader{NodeId(reply.leader()), Term(reply.term())};
  // Outside the tree, two nodes could go on confirming a former leader to each other.
  if (!last_resort_) NoteLeader(*reported_);
  DataPtr next;
  if (reply.has_state()) {
    COT_CO_ASSIGN(next, co_await FetchState(std::move(*reply.mutable_state())));
  } else if (!reply.deltas().empty()) {
    COT_CO_ASSIGN(next, ApplyDeltas(*base, reply));
  } else {
    co_return *reported_ == known;
  }
  COT_CO_TRY(co_await Adopt(std::move(next)));
  co_return false;
}

Task<Result<std::string>> MapFollower::CallUpstream(std::string request) {
  runtime::World& world = host_.world;
  const Instant began = world.Now();
  runtime::Slot<Result<std::string>> slot(world.executor());
  runtime::Scope call;
  call.Spawn(Deliver(
      host_.transport.Call(upstream_, Method::kMapFeed, std::move(request), began + kPollTimeout),
      &slot));
  for (;;) {
    auto response = co_await slot.WaitUntil(world.Now() + kCallCheck);
    if (response) co_return std::move(*response);
    if (!host_.transport.connected(upstream_)) co_return Fail(ErrorCode::kConnectionClosed);
    if (expected_version_ > groups_.control_state().map()->version &&
        world.Now() - std::max(began, expected_since_) >= kDeliveryTimeout) {
      co_return Fail(ErrorCode::kTimedOut, "the upstream lags");
    }
  }
}

void MapFollower::NoteLeader(Control::Leader reported) {
  const Control::Leader before = leader();
  leader_ = reported;
  leader_expires_ = host_.world.Now() + kLeaderLifetime;
  if (leader() != before) changed_.NotifyAll();
}

Task<Result<DataPtr>> MapFollower::FetchState(map_feed::StatePart part) {
  struct Decoding {
    std::string bytes;
    std::optional<ControlData> data;
  };
  const auto state = std::make_shared<Decoding>();
  state->bytes = std::move(*part.mutable_data());
  map_feed::Request request;
  request.mutable_state()->set_version(part.version());
  while (state->bytes.size() < part.total_bytes()) {
    request.mutable_state()->set_offset(state->bytes.size());
    COT_CO_ASSIGN(
        const std::string response,
        co_await host_.transport.Call(upstream_, Method::kMapFeed, request.SerializeAsString(),
                                      host_.world.Now() + kPartTimeout));
    if (!part.ParseFromString(response) || part.data().empty()) {
      co_return Fail(ErrorCode::kMalformed, "a part of the map");
    }
    state->bytes += part.data();
  }
  full_bytes_.Add(state->bytes.size());
  std::function<void()> decode = [state] { state->data = DecodeControlData(state->bytes); };
  co_await host_.world.Offload(std::move(decode));
  if (!state->data) co_return Fail(ErrorCode::kMalformed, "the map");
  host_.world.log().Info("control", "took the whole map of version {} ({} bytes) from node {}",
                         state->data->map.version, state->bytes.size(), upstream_.value);
  co_return std::make_shared<const ControlData>(std::move(*state->data));
}

Task<Status> MapFollower::Adopt(DataPtr data) {
  if (data->map.active_version > host_.config.version) {
    co_return Fail(ErrorCode::kNewerCommand, fmt::format("version {}", data->map.active_version));
  }
  Status stored = Ok();
  if (!COT_MAP_FEED_MUTANT(kPublishUnstored)) stored = co_await Store(data);
  if (!stored) {
    host_.world.Crash(Describe(stored.error()));
    co_return stored;
  }
  co_await groups_.PublishDurable(std::move(data));
  co_return Ok();
}

}  // namespace coterie::node
