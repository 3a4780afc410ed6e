#include "door/kafka/coordinator.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "base/utf8.h"
#include "door/kafka/transactions.h"
#include "runtime/memory_budget.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {
constexpr Duration kRowPatience = 10s;
/// Whoever uses a group without belonging to it comes again soon.
constexpr Duration kUnusedKept = 10s;

/// Pending offsets are read first, so that one that is committed meanwhile is not missed.
Task<Coordinator::Answer<std::set<node::StreamPartition>>> PartitionsWithOffsets(
    node::Streams* streams, std::string group, Instant deadline) {
  auto partitions = co_await PendingPartitions(streams, group, deadline);
  if (!partitions) co_return partitions;
  const auto committed = co_await streams->PositionsOf(std::move(group), deadline);
  if (!committed) co_return std::unexpected(CoordinatorErrorOf(committed.error()));
  for (const auto& [partition, position] : *committed) partitions->insert(partition);
  co_return partitions;
}
}  // namespace

/// A group that this node coordinates.
struct Coordinator::Led final : runtime::Timer {
  Led(Coordinator& the_owner, std::string the_name, Term the_epoch)
      : owner(the_owner),
        name(std::move(the_name)),
        keyspace_id(the_owner.keyspace_id_()),
        epoch(the_epoch),
        group(the_owner.limits_),
        consumers(the_owner.limits_),
        loaded(the_owner.world_.executor()),
        charge(the_owner.world_.memory().Charge(runtime::MemoryConsumer::kCatalogs)) {}

  /// A group takes about twice the size of its row in memory.
  void Count(std::size_t row_bytes) { charge.Resize(sizeof(Led) + name.size() + (2 * row_bytes)); }

  void Fire() override {
    group.Tick(owner.world_.Now());
    consumers.Expire(owner.world_.Now());
    const auto self = owner.led_.find(name);
    if (!idle() || obeying || storing || group.HasOutput() || stored != consumers.changes())
      return owner.Settle(self->second);
    // A request that still holds this one must not touch the next of the same name.
    lost = KafkaError::kNotCoordinator;
    owner.led_.erase(self);  // and this with it
  }

  bool idle() const { return group.idle() && consumers.empty(); }
  /// Its members share the work out themselves, or there are none of any kind.
  bool classic() const { return consumers.empty() && !consumers.together(); }

  Coordinator& owner;
  const std::string name;
  const std::uint64_t keyspace_id;
  const Term epoch;  // in which this node leads its row
  Group group;       // one of these two has members
  Consumers consumers;
  std::uint64_t stored = 0;  // of its changes
  bool storing = false;
  std::uint64_t version = 0;  // of its row
  KafkaError lost = KafkaError::kNone;
  bool loading = true;
  bool obeying = false;
  runtime::Notification loaded;
  runtime::MemoryCharge charge;
  std::map<Group::Ticket, runtime::Slot<Group::Joined>*> joining;
  std::map<Group::Ticket, runtime::Slot<Group::Synced>*> syncing;
};

/// A request whose answer comes later. If it goes before, its group knows.
template <class T>
class Coordinator::Waiter {
 public:
  using Places = std::map<Group::Ticket, runtime::Slot<T>*>;

  Waiter(LedPtr led, Places& places)
      : ticket(led->owner.next_ticket_++),
        led_(std::move(led)),
        places_(places),
        slot_(led_->owner.world_.executor()) {
    places_.emplace(ticket, &slot_);
  }
  Waiter(const Waiter&) = delete;
  ~Waiter() {
    places_.erase(ticket);
    if (slot_.set() || led_->lost != KafkaError::kNone) return;
    led_->group.Abandon(led_->owner.world_.Now(), ticket);
    led_->owner.Settle(led_);
  }
  auto Wait() { return slot_.Wait(); }

  const Group::Ticket ticket;

 private:
  const LedPtr led_;
  Places& places_;
  runtime::Slot<T> slot_;
};

Coordinator::Coordinator(runtime::World& world, node::Streams& streams, NodeId self,
                         GroupLimits limits, std::function<std::uint64_t()> keyspace_id)
    : world_(world),
      streams_(streams),
      self_(self),
      limits_(limits),
      keyspace_id_(std::move(keyspace_id)) {}

Coordinator::~Coordinator() {
  for (const auto& [name, led] : led_) led->lost = KafkaError::kNotCoordinator;
}

Task<Coordinator::Answer<Coordinator::LedPtr>> Coordinator::Find(std::string name) {
  for (;;) {
    const node::StreamPlace place = streams_.PlaceOfGroup(name);
    const auto found = led_.find(name);
    const LedPtr known = found == led_.end() ? nullptr : found->second;
    if (place.leader != self_) {
      const KafkaError error = place.leader == NodeId() ? KafkaError::kCoordinatorNotAvailable
                                                        : KafkaError::kNotCoordinator;
      if (known != nullptr) Lose(known, error);
      co_return std::unexpected(error);
    }
    if (known == nullptr) {
      if (led_.size() >= kGroupsMax)
        co_return std::unexpected(KafkaError::kCoordinatorNotAvailable);
      const auto led = std::make_shared<Led>(*this, name, place.epoch);
      led_.emplace(name, led);
      scope_.Spawn(Load(led));
      if (led->lost != KafkaError::kNone) co_return std::unexpected(led->lost);
    } else if (known->epoch != place.epoch || known->keyspace_id != keyspace_id_()) {
      // Another node may have led in between. A restored keyspace repeats the same epochs.
      Lose(known, KafkaError::kNotCoordinator);
    } else if (known->loading) {
      co_await known->loaded.Wait();
      if (known->lost != KafkaError::kNone) co_return std::unexpected(known->lost);
    } else {
      co_return known;
    }
  }
}

Task<void> Coordinator::Load(LedPtr led) {
  auto row = co_await streams_.ReadGroup(led->name, world_.Now() + kRowPatience);
  if (led->lost != KafkaError::kNone) co_return;
  if (!row) {
    Lose(led, CoordinatorErrorOf(row.error()));
    co_return;
  }
  if (auto consumers = Consumers::Decode(row->value, limits_, world_.Now())) {
    led->consumers = std::move(*consumers);
    led->version = row->version;
  } else if (row->version != 0) {
    auto group = Group::Decode(row->value, limits_, world_.Now());
    if (group) {
      led->group = std::move(*group);
    } else {
      world_.log().Warn("kafka", "group {}: its row cannot be read; its members join anew",
                        led->name);
    }
    led->version = row->version;
  }
  led->Count(row->value.size());
  led->loading = false;
  led->loaded.NotifyAll();
}

void Coordinator::Lose(const LedPtr& led, KafkaError why) {
  if (led->lost != KafkaError::kNone) return;
  const LedPtr kept = led;  // `led` may be what is erased
  kept->lost = why;
  kept->loaded.NotifyAll();
  world_.executor().Disarm(*kept);
  for (const auto& [ticket, slot] : kept->joining) slot->Set({.error = why});
  for (const auto& [ticket, slot] : kept->syncing) slot->Set({.error = why});
  led_.erase(kept->name);
}

void Coordinator::Settle(const LedPtr& led) {
  if (led->lost != KafkaError::kNone) return;
  const LedPtr kept = led;
  if (!kept->obeying && kept->group.HasOutput()) scope_.Spawn(Obey(kept));
  if (!kept->storing && kept->stored != kept->consumers.changes())
    scope_.Spawn(StoreConsumers(kept));
  if (kept->lost != KafkaError::kNone) return;
  const Instant next = kept->idle() ? world_.Now() + kUnusedKept
                                    : std::min(kept->group.next(), kept->consumers.next());
  if (next != Instant::max() && (!kept->armed() || next < kept->at()))
    world_.executor().Arm(*kept, next);
}

Task<void> Coordinator::Obey(LedPtr led) {
  led->obeying = true;
  while (led->lost == KafkaError::kNone && led->group.HasOutput()) {
    Group::Output output = led->group.TakeOutput();
    if (output.save) {
      const Status stored = co_await Store(led);
      if (!stored) {
        Lose(led, CoordinatorErrorOf(stored.error()));
        co_return;
      }
    }
    for (auto& [ticket, answer] : output.joined) {
      const auto waiter = led->joining.find(ticket);
      if (waiter != led->joining.end()) waiter->second->Set(std::move(answer));
    }
    for (auto& [ticket, answer] : output.synced) {
      const auto waiter = led->syncing.find(ticket);
      if (waiter != led->syncing.end()) waiter->second->Set(std::move(answer));
    }
  }
  led->obeying = false;
  led->loaded.NotifyAll();
  Settle(led);
}

/// A group that loses its last member keeps its row until the next pass of RunOffsetExpiry.
Task<Status> Coordinator::Store(LedPtr led) {
  const Instant deadline = world_.Now() + kRowPatience;
  std::string value = led->classic() ? led->group.Encode() : led->consumers.Encode();
  led->Count(value.size());
  if (led->idle() && led->classic() && led->version == 0) {
    const auto positions = co_await streams_.PositionsOf(led->name, deadline);
    if (positions && positions->empty()) co_return Ok();
  }
  const auto version =
      co_await streams_.WriteGroup(led->name, {led->version, std::move(value)}, deadline);
  if (!version) co_return std::unexpected(version.error());
  led->version = *version;
  co_return Ok();
}

/// Members that come together share a write.
Task<void> Coordinator::StoreConsumers(LedPtr led) {
  led->storing = true;
  while (led->lost == KafkaError::kNone && led->stored != led->consumers.changes()) {
    const std::uint64_t changes = led->consumers.changes();
    const Status stored = co_await Store(led);
    if (!stored) {
      Lose(led, CoordinatorErrorOf(stored.error()));
      co_return;
    }
    led->stored = changes;
    led->loaded.NotifyAll();
  }
  led->storing = false;
  Settle(led);
}

std::string Coordinator::NewMemberId(std::string_view client_id) {
  constexpr std::size_t kShown = 64;
  return fmt::format("{}-{:016x}{:016x}", utf8::Repaired(client_id, kShown), world_.random().Next(),
                     world_.random().Next());
}

// ---- members

Task<Group::Joined> Coordinator::Join(std::string name, Group::JoinRequest request) {
  const auto led = co_await Find(std::move(name));
  if (!led) co_return Group::Joined{.error = led.error(), .member = request.member.name.id};
  if (!(*led)->classic()) {
    co_return Group::Joined{.error = KafkaError::kInconsistentGroupProtocol,
                            .member = request.member.name.id};
  }
  request.new_id = NewMemberId(request.member.client_id);
  Waiter<Group::Joined> waiter(*led, (*led)->joining);
  (*led)->group.Join(world_.Now(), waiter.ticket, std::move(request));
  Settle(*led);
  Group::Joined joined = co_await waiter.Wait();
  co_return joined;
}

Task<Group::Synced> Coordinator::Sync(std::string name, Group::SyncRequest request) {
  const auto led = co_await Find(std::move(name));
  if (!led) co_return Group::Synced{.error = led.error()};
  Waiter<Group::Synced> waiter(*led, (*led)->syncing);
  (*led)->group.Sync(world_.Now(), waiter.ticket, std::move(request));
  Settle(*led);
  Group::Synced synced = co_await waiter.Wait();
  co_return synced;
}

Task<KafkaError> Coordinator::Heartbeat(std::string name, MemberName member,
                                        std::int32_t generation) {
  const auto led = co_await Find(std::move(name));
  if (!led) co_return led.error();
  const KafkaError error = (*led)->group.Heartbeat(world_.Now(), member, generation);
  Settle(*led);
  co_return error;
}

Task<Consumers::Answer> Coordinator::Beat(std::string name, Consumers::Beat beat,
                                          Consumers::Topics topics) {
  const auto found = co_await Find(std::move(name));
  if (!found) co_return Consumers::Answer{.error = found.error()};
  const LedPtr led = *found;
  if (!led->group.idle()) co_return Consumers::Answer{.error = KafkaError::kGroupIdNotFound};
  Consumers::Answer answer = led->consumers.OnBeat(world_.Now(), beat, topics);
  const std::uint64_t changes = led->consumers.changes();
  Settle(led);
  while (led->lost == KafkaError::kNone && led->stored < changes) co_await led->loaded.Wait();
  if (led->lost != KafkaError::kNone) co_return Consumers::Answer{.error = led->lost};
  co_return answer;
}

Task<KafkaError> Coordinator::AddSharedTopics(std::string name,
                                              std::map<std::string, Consumers::Topic> topics) {
  const auto found = co_await Find(std::move(name));
  if (!found) co_return found.error();
  const LedPtr& led = *found;
  const KafkaError error =
      led->group.idle() ? led->consumers.AddSharedTopics(topics) : KafkaError::kGroupIdNotFound;
  const std::uint64_t changes = led->consumers.changes();
  Settle(led);
  while (led->lost == KafkaError::kNone && led->stored < changes) co_await led->loaded.Wait();
  co_return led->lost == KafkaError::kNone ? error : led->lost;
}

Task<Coordinator::Answer<std::vector<KafkaError>>> Coordinator::Leave(
    std::string name, std::vector<MemberName> members) {
  const auto led = co_await Find(std::move(name));
  if (!led) co_return std::unexpected(led.error());
  std::vector<KafkaError> errors;
  for (const MemberName& member : members) {
    errors.push_back((*led)->consumers.empty() ? (*led)->group.Leave(world_.Now(), member)
                                               : (*led)->consumers.Remove(member));
  }
  Settle(*led);
  co_return errors;
}

// ---- positions

Task<KafkaError> Coordinator::Commit(std::string name, MemberName member, std::int32_t generation,
                                     Positions positions, Instant deadline) {
  const auto led = co_await Find(name);
  if (!led) co_return led.error();
  const KafkaError error = (*led)->classic()
                               ? (*led)->group.MayCommit(world_.Now(), member, generation)
                               : (*led)->consumers.MayCommit(member.id, generation);
  Settle(*led);
  if (error != KafkaError::kNone || positions.empty()) co_return error;
  co_return co_await CommitOffsets(&streams_, std::move(name), std::move(positions), deadline);
}

Task<Coordinator::Answer<Coordinator::Positions>> Coordinator::PositionsOf(std::string name,
                                                                           Instant deadline) {
  const auto led = co_await Find(name);
  if (!led) co_return std::unexpected(led.error());
  Settle(*led);
  auto positions = co_await streams_.PositionsOf(std::move(name), deadline);
  if (!positions) co_return std::unexpected(CoordinatorErrorOf(positions.error()));
  co_return std::move(*positions);
}

// ---- for operators

std::size_t Coordinator::View::bytes() const {
  constexpr std::size_t kMemberBytes = 512;
  constexpr std::size_t kTopicBytes = 320;  // with the longest name
  std::size_t bytes = protocol_type.size() + protocol.size();
  for (const auto& [member, metadata] : members) {
    bytes += kMemberBytes + member.name.id.size() + member.name.instance.value_or("").size() +
             member.client_id.size() + metadata.size() + member.assignment.size();
  }
  for (const auto& [id, member] : consumers.members()) {
    bytes += kMemberBytes + id.size() + member.instance.value_or("").size() +
             member.client_id.size() + member.pattern.size();
    for (const std::string& topic : member.topics) bytes += sizeof topic + topic.size();
    for (const Share* const share : {&member.share, &member.target}) {
      for (const auto& [topic, partitions] : *share)
        bytes += kTopicBytes + partitions.size() * sizeof(std::int32_t);
    }
  }
  return bytes;
}

Task<Coordinator::Answer<Coordinator::View>> Coordinator::Describe(std::string name,
                                                                   Instant deadline) {
  const auto led = co_await Find(name);
  if (!led) co_return std::unexpected(led.error());
  const Group& group = (*led)->group;
  const bool stored = (*led)->version != 0;
  View view{NameOf(group.state()), group.protocol_type(), group.protocol(), {}, Consumers()};
  for (const GroupMember* member : group.members())
    view.members.push_back({*member, std::string(group.MetadataOf(*member))});
  if (!(*led)->classic()) {
    view.consumers = (*led)->consumers;
    const bool together = view.consumers.together();
    view.state = view.consumers.empty()                 ? "Empty"
                 : together || view.consumers.settled() ? "Stable"
                                                        : "Reconciling";
    view.protocol_type = together ? "share" : "consumer";
    view.protocol = NameOf(view.consumers.assignor());
  }
  Settle(*led);
  if (stored || !view.members.empty() || !view.consumers.empty()) co_return view;
  const auto partitions = co_await PartitionsWithOffsets(&streams_, std::move(name), deadline);
  if (!partitions) co_return std::unexpected(partitions.error());
  if (partitions->empty()) view.state = "Dead";
  co_return view;
}

Task<KafkaError> Coordinator::Remove(std::string name, Instant deadline) {
  const auto led = co_await Find(name);
  if (!led) co_return led.error();
  // The last member's departure is answered before it is stored.
  while ((*led)->lost == KafkaError::kNone && (*led)->idle() &&
         ((*led)->obeying || (*led)->stored != (*led)->consumers.changes()))
    co_await (*led)->loaded.Wait();
  if ((*led)->lost != KafkaError::kNone) co_return (*led)->lost;
  const std::uint64_t version = (*led)->version;
  const bool idle = (*led)->idle();
  Settle(*led);
  if (!idle) co_return KafkaError::kNonEmptyGroup;
  const auto partitions = co_await PartitionsWithOffsets(&streams_, name, deadline);
  if (!partitions) co_return partitions.error();
  if (partitions->empty() && version == 0) co_return KafkaError::kGroupIdNotFound;
  if (version != 0) {  // first: who has joined since then has written it anew
    const auto removed = co_await streams_.WriteGroup(name, {version, ""}, deadline);
    if (!removed) {
      const KafkaError error = CoordinatorErrorOf(removed.error());
      // The row may have expired, so the client's retry must load it again.
      if ((*led)->idle()) Lose(*led, error);
      co_return error;
    }
    if ((*led)->version == version) {
      (*led)->version = 0;
      (*led)->consumers.Forget();
    }
  }
  Positions removals;
  for (const node::StreamPartition& partition : *partitions) removals[partition].offset = -1;
  co_return co_await CommitOffsets(&streams_, std::move(name), std::move(removals), deadline);
}

}  // namespace coterie::door::kafka
