#include "node/host/gossip.h"

#include <algorithm>

#include "node/host/sparse_mutants.h"
#include "placement/data_centers.h"

namespace coterie::node {
namespace {

// A peer that nothing is known about is tried before one that is known to be slow, and after one
// that is known to be near.
constexpr std::uint64_t kUnknownUs = 1000;
// Each step is more than any round trip in microseconds.
constexpr std::uint64_t kAround = 1'000'000'000'000;
constexpr std::uint64_t kSuspected = 2 * kAround;
constexpr std::uint64_t kUnconnected = 4 * kAround;
constexpr std::uint64_t kDead = 8 * kAround;
constexpr std::uint64_t kStranger = 32 * kAround;
// A node that has just started learns of every earlier restart, and does not report those. It
// misses no real one: each peer that it has used so far still has a connection, which would break.
constexpr Duration kCatchUpTime = Transport::Limits{}.idle_timeout / 2;

Health HealthFrom(membership::State state) {
  switch (state) {
    case membership::State::kAlive:
      return Health::kAlive;
    case membership::State::kSuspect:
      return Health::kSuspected;
    case membership::State::kDead:
      return Health::kDead;
  }
  return Health::kAlive;
}

membership::Config ConfigOf(membership::Config config, NodeId self) {
  config.self = self;
  return config;
}

}  // namespace

Gossip::Gossip(runtime::World& world, Transport& transport, NodeId self, membership::Config config)
    : world_(world),
      transport_(transport),
      self_(self),
      swim_(ConfigOf(config, self), world.random(), world.Now()),
      sooner_(world.executor()),
      told_(world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })) {
  transport_.OnMessage(FrameType::kGossip,
                       [this](NodeId from, std::string_view body) { OnMessage(from, body); });
}

Gossip::~Gossip() = default;

void Gossip::SetMembers(std::vector<NodeId> members) {
  ReplaceMembers(std::move(members));
  Flush();
}

void Gossip::ReplaceMembers(std::vector<NodeId> members) {
  swim_.SetMembers(std::move(members), world_.Now());
  const auto gone = [this](const auto& entry) { return !swim_.Find(entry.first); };
  std::erase_if(routes_, gone);
  std::erase_if(unhealthy_, gone);
  changed_at_ = world_.Now();
}

void Gossip::FollowMap(const placement::ClusterMap& map, std::uint16_t start) {
  const bool sparse = map.large || swim_.sparse();
  const bool unchanged = sparse == swim_.sparse() && map.nodes == nodes_;
  nodes_ = map.nodes;  // also if equal, so that the next comparison finds shared chunks
  if (unchanged) return;
  const std::string_view data_center = placement::DataCenterOf(map, self_);
  std::vector<NodeId> members;
  std::vector<membership::RingMember> ring_members;
  for (const auto& [id, info] : map.nodes) {
    members.push_back(id);
    ring_members.push_back({.node = id, .local = placement::DataCenterOf(info) == data_center});
  }
  ReplaceMembers(std::move(members));
  if (sparse) swim_.SetRings(membership::RingsOf(self_, ring_members));
  if (first_map_at_ == Instant::max()) {
    first_map_at_ = world_.Now();
    // In a small cluster, every peer has seen the connections of the last process end.
    if (sparse && start > 1)
      swim_.AnnounceStart(static_cast<std::uint16_t>(start - 1), world_.Now());
  }
  Flush();
}

void Gossip::Start() { scope_.Spawn(Run()); }

runtime::Task<void> Gossip::Run() {
  for (;;) {
    if (swim_.NextDeadline() <= world_.Now()) swim_.Tick(world_.Now());
    waits_until_ = Instant::max();  // Flush need not wake this task
    Flush();
    waits_until_ = swim_.NextDeadline();
    if (waits_until_ == Instant::max()) {
      co_await sooner_.Wait();
    } else {
      (void)co_await sooner_.WaitUntil(waits_until_);
    }
  }
}

void Gossip::OnMessage(NodeId from, std::string_view body) {
  const auto message = membership::Decode(body);
  if (!message) {
    world_.log().Warn("gossip", "n{} sent what is no message", from.value);
    return;
  }
  swim_.Step(from, *message, world_.Now());
  Flush();
}

void Gossip::Flush() {
  membership::Output output = swim_.TakeOutput();
  if (output.neighbors_changed) transport_.SetNeighbors(swim_.neighbors());
  for (const membership::Envelope& envelope : output.messages) {
    transport_.Send(envelope.to, FrameType::kGossip, membership::Encode(envelope.message));
  }
  for (const membership::Member& change : output.changes) OnStateChanged(change);
  if (COT_SPARSE_MUTANT(kHideRestart)) output.restarted.clear();
  if (!output.restarted.empty() && swim_.sparse() && world_.Now() - first_map_at_ > kCatchUpTime) {
    for (const NodeId node : output.restarted) transport_.NoteRestart(node);
  }
  if (swim_.NextDeadline() < waits_until_) sooner_.NotifyAll();
}

void Gossip::OnStateChanged(const membership::Member& member) {
  using membership::State;
  const auto before = unhealthy_.find(member.node);
  const bool was_dead = before != unhealthy_.end() && before->second == State::kDead;
  const bool dead = member.state == State::kDead;
  if (member.state == State::kAlive) {
    unhealthy_.erase(member.node);
  } else {
    unhealthy_[member.node] = member.state;
  }
  changed_at_ = world_.Now();
  if (dead || was_dead || swim_.IsNeighbor(member.node)) {
    world_.log().Info("gossip", "n{} is {}, by the word of n{}", member.node.value,
                      ToText(member.state),
                      member.by == NodeId() ? member.node.value : member.by.value);
  }
  transport_.SetDead(member.node, dead);
  if (on_change_) on_change_(HealthOf(member));
}

NodeHealth Gossip::HealthOf(NodeId node) const {
  return HealthOf(swim_.Find(node).value_or(membership::Member{.node = node}));
}

std::vector<NodeHealth> Gossip::Unhealthy() const {
  std::vector<NodeHealth> nodes;
  nodes.reserve(unhealthy_.size());
  for (const auto& [node, state] : unhealthy_) nodes.push_back(HealthOf(node));
  return nodes;
}

NodeHealth Gossip::HealthOf(const membership::Member& member) const {
  NodeHealth health;
  health.node = member.node;
  health.health = HealthFrom(member.state);
  health.suspected_by = member.by;
  health.since = member.since;
  const auto route = routes_.find(member.node);
  if (route != routes_.end()) {
    health.round_trip = route->second.round_trip();
    health.route_around = route->second.RouteAround(world_.Now());
  }
  return health;
}

void Gossip::Tell(MetricSamples& out) const {
  for (const PeerStatus& peer : transport_.ActivePeers()) {
    const auto member = swim_.Find(peer.id);
    if (!member) continue;
    const NodeHealth health = HealthOf(*member);
    const bool suspected = health.route_around || health.health != Health::kAlive;
    out.Add(Metric::kPeerSuspected, suspected ? 1 : 0, {peer.name});
  }
}

std::vector<NodeHealth> Gossip::view() const {
  std::vector<NodeHealth> view;
  for (const membership::Member& member : swim_.members()) view.push_back(HealthOf(member));
  return view;
}

std::uint64_t Gossip::Cost(NodeId node) const {
  if (node == self_) return 0;
  const auto member = swim_.Find(node);
  if (!member) return kStranger;
  const NodeHealth health = HealthOf(*member);
  std::uint64_t cost = kUnknownUs;
  if (health.round_trip > Duration::zero()) {
    cost =
        1 + static_cast<std::uint64_t>(std::min<Duration>(health.round_trip, 1000s).count() / 1000);
  }
  if (health.route_around) cost += kAround;
  if (health.health == Health::kSuspected) cost += kSuspected;
  if (health.health == Health::kDead) cost += kDead;
  if (!transport_.connected(node)) cost += kUnconnected;
  return cost;
}

void Gossip::OnAnswer(NodeId node, Duration round_trip) {
  if (node == self_ || !swim_.Find(node)) return;
  changed_at_ = world_.Now();
  routes_[node].OnAnswer(round_trip, changed_at_);
}

void Gossip::OnLate(NodeId node) {
  if (node == self_ || !swim_.Find(node)) return;
  changed_at_ = world_.Now();
  routes_[node].OnLate(changed_at_);
}

}  // namespace coterie::node
