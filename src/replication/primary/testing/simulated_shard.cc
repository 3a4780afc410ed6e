#include "replication/primary/testing/simulated_shard.h"

#include <fmt/format.h>

#include <algorithm>

namespace coterie::primary {
namespace {

using keyspace::Ack;

constexpr Duration kLease = 1000ms;
constexpr Duration kPatience = 250ms;

keyspace::Promise DrawPromise(Random& random, std::uint64_t replicas) {
  keyspace::Promise promise{.name = "p", .replication = keyspace::Replication::kPrimary};
  promise.replicas = static_cast<std::uint32_t>(replicas);
  promise.ack = static_cast<Ack>(random.Between(1, 3));
  if (promise.ack == Ack::kSemiSync) {
    promise.copies = static_cast<std::uint32_t>(random.Between(1, promise.replicas - 1));
    promise.on_timeout = static_cast<keyspace::OnTimeout>(random.Below(2));
  }
  return promise;
}

std::pair<NodeId, NodeId> Link(NodeId a, NodeId b) { return std::minmax(a, b); }

}  // namespace

SimulatedShard::SimulatedShard(std::uint64_t seed)
    : random_(seed), promise_(DrawPromise(random_, random_.Between(2, 5))) {
  std::vector<NodeId> ids;
  for (std::uint32_t i = 1; i <= promise_.replicas; ++i) ids.push_back(NodeId(i));
  truth_ = Found(ids, random_.Below(promise_.replicas));
  leases_ = std::make_unique<Leases>(kLease, Instant(Duration(now_ns_)));
  crash_weight_ = random_.Below(4);
  cut_weight_ = random_.Below(4);
  alters_ = random_.Chance(0.5);
  if (random_.Chance(0.5)) slow_ = ids[random_.Below(ids.size())];
  for (const NodeId id : ids) {
    auto node = std::make_unique<Node>(id, random_.Next());
    node->rate = 0.95 + 0.1 * random_.Unit();
    node->site = std::to_string(random_.Below(2));
    Start(*node);
    nodes_.push_back(std::move(node));
  }
}

SimulatedShard::~SimulatedShard() = default;

void SimulatedShard::Fail(std::string what) {
  if (failure_.empty()) failure_ = std::move(what);
}

Instant SimulatedShard::NowOf(const Node& node) const {
  return Instant(Duration(static_cast<std::int64_t>(static_cast<double>(now_ns_) * node.rate)));
}

SimulatedShard::Node* SimulatedShard::Find(NodeId id) { return nodes_[id.value - 1].get(); }

void SimulatedShard::Start(Node& node) {
  raft::Config config{.self = node.id, .appointed = true};
  raft::Restored restored{.hard_state = node.hard, .entries = node.entries};
  for (std::uint32_t i = 1; i <= promise_.replicas; ++i) {
    restored.configuration.voters.push_back(NodeId(i));
  }
  node.raft = std::make_unique<raft::Raft>(config, restored, node.random, NowOf(node));
  node.map = {};
  node.in_sync = {};
  node.ack_change = {};
  node.cascade = {};
  node.lease_until = Instant::min();
}

void SimulatedShard::Crash(Node& node) {
  for (std::uint64_t kept = random_.Below(node.writes.size() + 1); kept > 0; --kept) Persist(node);
  node.writes.clear();
  node.waiting.clear();
  node.raft.reset();
}

/// The oldest write ends. An entry discards what the disk had from its index on.
void SimulatedShard::Persist(Node& node) {
  if (node.writes.empty()) return;
  Write write = std::move(node.writes.front());
  node.writes.pop_front();
  if (write.hard) node.hard = *write.hard;
  for (const raft::EntryPtr& entry : write.entries) {
    node.entries.resize(entry->index.value - 1);
    node.entries.push_back(entry);
  }
  Touch(node);
  node.raft->OnPersisted(write.persist_id, NowOf(node));
  for (raft::Envelope& envelope : write.after) {
    flights_.push_back({node.id, envelope.to, std::move(envelope.message)});
  }
  Take(node);
}

/// As the driver does before it gives the core anything.
void SimulatedShard::Touch(Node& node) { node.raft->SetLeased(NowOf(node) < node.lease_until); }

void SimulatedShard::Take(Node& node) {
  while (node.raft->HasOutput()) {
    raft::Output output = node.raft->TakeOutput();
    for (raft::Envelope& envelope : output.messages) {
      flights_.push_back({node.id, envelope.to, std::move(envelope.message)});
    }
    if (output.persist_id != 0) {
      node.writes.push_back({output.persist_id, output.hard_state, std::move(output.entries),
                             std::move(output.messages_after_persist)});
    }
    for (const raft::EntryPtr& entry : output.committed) {
      if (entry->kind != raft::EntryKind::kCommand) continue;
      if (node.waiting.erase(std::string(entry->payload)) == 0) continue;
      acknowledged_.emplace(entry->payload.view());
      if (promise_.ack != Ack::kAsync) safe_.emplace(entry->payload.view());
      ++coverage_.acknowledged;
      if (truth_.epoch > node.raft->term() && truth_.primary != NodeId()) {
        Fail(fmt::format("{} answers in epoch {} beside {}, which leads epoch {}", node.id.value,
                         node.raft->term().value, truth_.primary.value, truth_.epoch.value));
      }
    }
  }
  const std::string broken = CheckInvariants(*node.raft);
  if (!broken.empty()) Fail(fmt::format("node {}: {}", node.id.value, broken));
}

void SimulatedShard::Deliver(std::size_t at) {
  Flight flight = std::move(flights_[at]);
  flights_.erase(flights_.begin() + static_cast<std::ptrdiff_t>(at));
  Node& to = *Find(flight.to);
  if (!to.raft || to.cut || Find(flight.from)->cut) return;
  if (parted_ == Link(flight.from, flight.to)) return;
  coverage_.relayed += std::holds_alternative<raft::Relay>(flight.message);
  Touch(to);
  to.raft->Step(flight.from, std::move(flight.message), NowOf(to));
  Take(to);
}

void SimulatedShard::Propose(Node& node) {
  if (!node.raft || node.raft->role() != raft::Role::kLeader) return;
  std::string value = std::to_string(next_value_++);
  if (!node.raft->Propose(Buffer::Copy(value))) return;
  node.waiting.insert(std::move(value));
  Take(node);
}

void SimulatedShard::AskLease(Node& node) {
  if (!node.raft || node.cut || truth_.primary != node.id) return;
  const std::uint64_t number = leases_->Give(node.id, node.seen, Instant(Duration(now_ns_)));
  answers_.push_back({node.id, NowOf(node), number, truth_.epoch, node.raft.get()});
}

void SimulatedShard::TakeAnswer(std::size_t at) {
  const LeaseAnswer answer = answers_[at];
  answers_.erase(answers_.begin() + static_cast<std::ptrdiff_t>(at));
  Node& node = *Find(answer.to);
  if (node.cut || node.raft.get() != answer.life) return;
  node.seen = std::max(node.seen, answer.number);
  if (node.raft->term() != answer.epoch) return;
  node.lease_until = std::max(node.lease_until, answer.asked + kLease);
  Touch(node);
  Take(node);
}

void SimulatedShard::Ask(const Node& node, const Change& change) {
  if (node.cut) return;
  const bool changed = Apply(truth_, promise_, {}, change);
  coverage_.changes += changed && std::holds_alternative<SetInSync>(change);
}

void SimulatedShard::DoNext(Node& node) {
  if (!node.raft) return;
  const raft::Raft& raft = *node.raft;
  const bool leads = raft.role() != raft::Role::kFollower;
  const Replica replica{.self = node.id,
                        .epoch = raft.term(),
                        .leader = raft.leader(),
                        .leads = leads,
                        .spent = !leads && raft.vote() == node.id,
                        .settled = node.writes.empty(),
                        .heir = raft.heir(),
                        .position = {node.id, *raft.TermAt(raft.last_index()), raft.last_index()}};
  const Step step = NextStep(node.map, replica);
  if (const auto* rewind = std::get_if<Rewind>(&step)) {
    DoRewind(node, rewind->after);
  } else if (const auto* follow = std::get_if<Follow>(&step)) {
    node.raft->Appoint(follow->epoch, follow->primary, NowOf(node));
    Take(node);
  } else if (const auto* change = std::get_if<Change>(&step)) {
    Ask(node, *change);
  }
  MindInSync(node);
}

void SimulatedShard::DoRewind(Node& node, LogIndex after) {
  ++coverage_.rewound;
  while (!node.writes.empty()) Persist(node);
  for (LogIndex i = after + 1; i <= node.raft->last_index(); ++i) {
    const raft::EntryPtr entry = node.raft->EntryAt(i);
    if (entry->kind == raft::EntryKind::kCommand) lost_.emplace(entry->payload.view());
  }
  node.waiting.clear();
  if (after >= node.raft->commit_index()) {
    node.raft->Truncate(after);  // the disk keeps it until something takes its place
    return Take(node);
  }
  // What was applied cannot be undone: everything is taken anew.
  node.entries.clear();
  node.hard.commit = LogIndex();
  const Leadership map = node.map;
  Start(node);
  node.map = map;
}

void SimulatedShard::MindInSync(Node& node) {
  raft::Raft& raft = *node.raft;
  if (raft.role() != raft::Role::kLeader || node.map.primary != node.id ||
      node.map.epoch != raft.term()) {
    node.ack_change = {};
    node.cascade = {};
    return;
  }
  MindRelays(node);
  node.ack_change.Follow(node.wanted);
  const auto counted = [&](const std::vector<NodeId>& members) {
    return raft::Counted{members, node.ack_change.NeededOf(node.promise, members.size())};
  };
  const InSync::Agreed agreed = [&](const std::vector<NodeId>& members) {
    return raft.AgreedBy(counted(members));
  };
  const InSync::Log log{node.id, raft.commit_index(), raft.first_index()};
  std::vector<InSync::Copy> copies;
  for (const auto& other : nodes_) {
    if (other->id == node.id) continue;
    const bool level = raft.MatchIndex(other->id) + 8 >= raft.last_index();
    copies.push_back({other->id, NowOf(node) < raft.HeardFrom(other->id) + kLease, level});
  }
  node.in_sync.Follow(node.map);
  const auto change = node.in_sync.Next(node.promise, log, copies, agreed);
  std::vector<raft::Counted> all;
  for (const auto& members : node.in_sync.counted()) all.push_back(counted(members));
  const bool ready = all.size() == 1 && node.ack_change.IsReady(node.map.in_sync, log, agreed);
  Touch(node);
  raft.SetCounted(std::move(all));
  if (change) Ask(node, *change);
  if (!change && ready) ChangePromise(node);
  Take(node);
}

void SimulatedShard::MindRelays(Node& node) {
  std::vector<Cascade::Copy> copies;
  for (const auto& other : nodes_) {
    if (other->id == node.id) continue;
    const bool answers = NowOf(node) < node.raft->HeardFrom(other->id) + kLease * 2 / 5;
    copies.push_back({.node = other->id,
                      .site = other->site,
                      .answers = answers,
                      .streams = node.raft->IsReplicating(other->id)});
  }
  node.raft->SetRelays(node.cascade.Next(node.site, copies, node.raft->relays(), NowOf(node)));
}

void SimulatedShard::Hear(Node& node) {
  node.map = truth_;
  node.promise = promise_;
  node.wanted = wanted_;
}

void SimulatedShard::ChangePromise(const Node& node) {
  if (node.cut || node.wanted != wanted_) return;
  if (!ChangeAck(truth_, *wanted_, node.map.revision)) return;
  promise_ = *std::exchange(wanted_, std::nullopt);
  if (promise_.ack == Ack::kAsync) safe_.clear();
  ++coverage_.promises;
}

void SimulatedShard::Decide() {
  const Instant now{Duration(now_ns_)};
  const std::pair seen(truth_.epoch, truth_.primary);
  if (seen != judged_) {
    judged_ = seen;
    judged_since_ = now;
  }
  const auto change = Rule(truth_, promise_, {}, *leases_, judged_since_, kPatience, now);
  if (!change) return;
  const bool changed = Apply(truth_, promise_, {}, *change);
  coverage_.appointments += changed && std::holds_alternative<Appoint>(*change);
}

void SimulatedShard::RandomEvent() {
  Node& node = *nodes_[random_.Below(nodes_.size())];
  const std::uint64_t draw = random_.Below(1000);
  if (draw < 400) {
    if (flights_.empty()) return;
    const std::size_t at = random_.Below(std::min<std::size_t>(flights_.size(), 16));
    if (flights_[at].to != slow_ || random_.Chance(0.15)) Deliver(at);
  } else if (draw < 560) {
    if (node.raft) Persist(node);
  } else if (draw < 640) {
    Propose(node);
  } else if (draw < 760) {
    now_ns_ += random_.Between(0, 40'000'000);
    if (!node.raft) return;
    Touch(node);
    node.raft->Tick(NowOf(node));
    Take(node);
  } else if (draw < 820) {
    Hear(node);
    DoNext(node);
  } else if (draw < 880) {
    DoNext(node);
  } else if (draw < 920) {
    AskLease(node);
  } else if (draw < 950) {
    if (!answers_.empty()) TakeAnswer(random_.Below(answers_.size()));
  } else if (draw < 970) {
    Decide();
  } else if (draw < 972) {
    leases_ = std::make_unique<Leases>(kLease, Instant(Duration(now_ns_)));  // another leader
  } else if (draw < 973) {
    if (alters_) wanted_ = DrawPromise(random_, promise_.replicas);
  } else if (draw < 976) {
    if (!flights_.empty()) flights_.erase(flights_.begin());
  } else if (draw < 976 + crash_weight_) {
    if (node.raft) Crash(node);
  } else if (draw < 980 + cut_weight_) {
    node.cut = true;
  } else if (draw < 992) {
    node.cut = false;
    if (!node.raft) Start(node);
  } else if (draw < 994) {
    parted_ = Link(node.id, nodes_[random_.Below(nodes_.size())]->id);
  }
}

/// 20 ms in which everything works.
void SimulatedShard::SettleOnce() {
  now_ns_ += 20'000'000;
  parted_ = {};
  Decide();
  while (!answers_.empty()) TakeAnswer(0);
  for (const auto& node : nodes_) {
    node->cut = false;
    if (!node->raft) Start(*node);
    Hear(*node);
    Touch(*node);
    node->raft->Tick(NowOf(*node));
    Take(*node);
    DoNext(*node);
    AskLease(*node);
    while (!node->writes.empty()) Persist(*node);
  }
  for (std::size_t n = flights_.size(); n > 0; --n) Deliver(0);
}

std::string SimulatedShard::Settle() {
  std::string last;
  for (int round = 0; round < 2000; ++round) {
    SettleOnce();
    if (!failure_.empty()) return failure_;
    Node* const primary = truth_.primary == NodeId() ? nullptr : Find(truth_.primary);
    if (primary == nullptr || primary->raft->role() != raft::Role::kLeader) continue;
    if (last.empty()) {
      last = std::to_string(next_value_);
      Propose(*primary);
    }
    const LogIndex end = primary->raft->last_index();
    const bool level = std::ranges::all_of(nodes_, [&](const auto& node) {
      return node->raft->last_index() == end && node->raft->commit_index() == end;
    });
    if (level && acknowledged_.contains(last) && truth_.in_sync.size() == nodes_.size()) return "";
    if (!primary->waiting.contains(last) && !acknowledged_.contains(last)) last.clear();
  }
  return "it does not serve and agree again";
}

std::string SimulatedShard::Run(int steps) {
  for (int i = 0; i < steps && failure_.empty(); ++i) RandomEvent();
  if (failure_.empty()) failure_ = Settle();
  if (!failure_.empty()) return failure_;
  std::set<std::string> held;
  for (const raft::EntryPtr& entry : Find(truth_.primary)->entries)
    held.emplace(entry->payload.view());
  for (const std::string& value : acknowledged_) {
    if (held.contains(value)) continue;
    ++coverage_.lost;
    if (safe_.contains(value)) return value + " was acknowledged, and is gone";
    if (!lost_.contains(value)) return value + " is gone, and not listed as lost";
  }
  for (const std::string& value : lost_) {
    // Whoever was away for that many beginnings may have been rewound further than it need be.
    if (truth_.beginnings.size() == kBeginningsMax) break;
    if (held.contains(value)) return value + " is listed as lost, and there";
  }
  return "";
}

}  // namespace coterie::primary
