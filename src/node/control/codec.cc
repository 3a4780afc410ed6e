#include "node/control/codec.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/control/apply_policy.h"
#include "node/control/apply_schema.h"
#include "node/control/codec_parts.h"
#include "node/control/users_codec.h"

namespace coterie::node {

using placement::ClusterMap;
using placement::Keyspace;
using placement::NodeInfo;
using placement::Phase;
using placement::Shard;
using placement::ShardReplica;

namespace {

/// The doors that have a field each: programs of versions up to 3 know no others.
struct DoorField {
  std::string_view door;
  const std::string& (control::Node::*get)() const;
  std::string* (control::Node::*change)();
};
constexpr DoorField kDoorFields[] = {
    {"etcd", &control::Node::etcd, &control::Node::mutable_etcd},
    {"redis", &control::Node::redis, &control::Node::mutable_redis},
    {"admin", &control::Node::admin, &control::Node::mutable_admin}};

const DoorField* FieldOf(std::string_view door) {
  const auto* found = std::ranges::find(kDoorFields, door, &DoorField::door);
  return found == std::end(kDoorFields) ? nullptr : found;
}

}  // namespace

void ToProto(const NodeInfo& node, control::Node* out) {
  out->set_id(node.id.value);
  out->set_name(node.name);
  out->set_peer(node.peer);
  for (const auto& [door, address] : node.addresses) {
    if (const DoorField* field = FieldOf(door)) {
      *(out->*field->change)() = address;
      continue;
    }
    control::Door* const other = out->add_doors();
    other->set_name(door);
    other->set_address(address);
  }
  out->set_failure_domain(node.failure_domain);
  out->set_draining(node.draining);
  out->set_data_center(node.data_center);
  out->set_encrypts(node.encrypts);
  out->set_dead(node.dead);
  out->set_public_key(node.public_key);
}

NodeInfo FromProto(const control::Node& node) {
  placement::DoorAddresses addresses;
  for (const DoorField& field : kDoorFields) {
    const std::string& address = (node.*field.get)();
    if (!address.empty()) addresses.emplace(field.door, address);
  }
  for (const control::Door& other : node.doors()) addresses.emplace(other.name(), other.address());
  return {.id = NodeId(node.id()),
          .name = node.name(),
          .peer = node.peer(),
          .addresses = std::move(addresses),
          .failure_domain = node.failure_domain(),
          .draining = node.draining(),
          .data_center = node.data_center(),
          .encrypts = node.encrypts(),
          .dead = node.dead(),
          .public_key = node.public_key()};
}

void ToProto(const keyspace::Placement& placement, control::Placement* out) {
  for (const std::string& name : placement.confined_to) out->add_confined_to(name);
  out->set_leaders_in(placement.leaders_in);
  for (const auto& [name, replicas] : placement.non_voters) {
    control::Promise::DataCenter* const entry = out->add_non_voters();
    entry->set_name(name);
    entry->set_replicas(replicas);
  }
}

keyspace::Placement FromProto(const control::Placement& placement) {
  keyspace::Placement out{.leaders_in = placement.leaders_in()};
  out.confined_to.assign(placement.confined_to().begin(), placement.confined_to().end());
  for (const auto& entry : placement.non_voters()) out.non_voters[entry.name()] = entry.replicas();
  return out;
}

void ToProto(const keyspace::Promise& promise, control::Promise* out) {
  out->set_name(promise.name);
  out->set_replication(static_cast<std::uint32_t>(promise.replication));
  out->set_replicas(promise.replicas);
  out->set_read(promise.read);
  out->set_write(promise.write);
  out->set_conflict(static_cast<std::uint32_t>(promise.conflict));
  out->set_durability(static_cast<std::uint32_t>(promise.durability));
  out->set_shards(promise.shards);
  out->set_redis_database(promise.redis_database);
  out->set_ack(static_cast<std::uint32_t>(promise.ack));
  out->set_copies(promise.copies);
  out->set_on_timeout(static_cast<std::uint32_t>(promise.on_timeout));
  out->set_partition(static_cast<std::uint32_t>(promise.partition));
  out->set_default_replicas(promise.default_replicas);
  out->set_closed_to_redis_patterns(promise.closed_to_redis_patterns);
  for (const std::string& key : promise.split_at) out->add_split_at(key);
  for (const auto& [name, replicas] : promise.data_centers) {
    control::Promise::DataCenter* const entry = out->add_data_centers();
    entry->set_name(name);
    entry->set_replicas(replicas);
  }
  if (promise.placement != keyspace::Placement())
    ToProto(promise.placement, out->mutable_placement());
}

// Kinds of a newer version are kept as they are: keyspace::Complete refuses what it does not know.
keyspace::Promise FromProto(const control::Promise& promise) {
  const auto byte = [](std::uint32_t n) { return static_cast<std::uint8_t>(n < 255 ? n : 255); };
  keyspace::Promise out;
  out.name = promise.name();
  out.replication = static_cast<keyspace::Replication>(byte(promise.replication()));
  out.replicas = promise.replicas();
  out.read = promise.read();
  out.write = promise.write();
  out.conflict = static_cast<keyspace::Conflict>(byte(promise.conflict()));
  out.durability = static_cast<keyspace::Durability>(byte(promise.durability()));
  out.shards = promise.shards();
  out.redis_database = promise.redis_database();
  out.ack = static_cast<keyspace::Ack>(byte(promise.ack()));
  out.copies = promise.copies();
  out.on_timeout = static_cast<keyspace::OnTimeout>(byte(promise.on_timeout()));
  out.partition = static_cast<keyspace::Partition>(byte(promise.partition()));
  out.default_replicas = promise.default_replicas();
  out.closed_to_redis_patterns = promise.closed_to_redis_patterns();
  out.split_at.assign(promise.split_at().begin(), promise.split_at().end());
  for (const auto& entry : promise.data_centers())
    out.data_centers[entry.name()] = entry.replicas();
  out.placement = FromProto(promise.placement());
  return out;
}

void ToProto(const ShardReplica& replica, control::Replica* out) {
  out->set_node(replica.node.value);
  out->set_phase(static_cast<std::uint32_t>(replica.phase));
  out->set_ready(replica.ready);
  out->set_replaces(replica.replaces.value);
}

std::optional<ShardReplica> FromProto(const control::Replica& replica) {
  if (replica.node() == 0) return std::nullopt;
  if (replica.phase() < static_cast<std::uint32_t>(Phase::kActive) ||
      replica.phase() > static_cast<std::uint32_t>(Phase::kLeaving)) {
    return std::nullopt;
  }
  return ShardReplica{.node = NodeId(replica.node()),
                      .phase = static_cast<Phase>(replica.phase()),
                      .ready = replica.ready(),
                      .replaces = NodeId(replica.replaces())};
}

namespace {

void ToProto(const primary::Position& position, control::Position* out) {
  out->set_node(position.node.value);
  out->set_last_epoch(position.last_epoch.value);
  out->set_last(position.last.value);
}

primary::Position FromProto(const control::Position& position) {
  return {NodeId(position.node()), Term(position.last_epoch()), LogIndex(position.last())};
}

void ToProto(const primary::Leadership& leadership, control::Leadership* out) {
  out->set_epoch(leadership.epoch.value);
  out->set_revision(leadership.revision);
  out->set_primary(leadership.primary.value);
  for (const NodeId node : leadership.in_sync) out->add_in_sync(node.value);
  for (const primary::Beginning& beginning : leadership.beginnings) {
    control::Beginning* const to = out->add_beginnings();
    to->set_epoch(beginning.epoch.value);
    to->set_after(beginning.after.value);
  }
  out->set_degrades(leadership.degrades);
  out->set_former(leadership.former.value);
  out->set_released(leadership.released);
  out->set_heir(leadership.heir.value);
  for (const primary::Position& position : leadership.positions) {
    ToProto(position, out->add_positions());
  }
}

primary::Leadership FromProto(const control::Leadership& leadership) {
  primary::Leadership out{.epoch = Term(leadership.epoch()),
                          .revision = leadership.revision(),
                          .primary = NodeId(leadership.primary()),
                          .degrades = leadership.degrades(),
                          .former = NodeId(leadership.former()),
                          .released = leadership.released(),
                          .heir = NodeId(leadership.heir())};
  for (const std::uint64_t node : leadership.in_sync()) out.in_sync.push_back(NodeId(node));
  for (const control::Beginning& beginning : leadership.beginnings()) {
    out.beginnings.push_back({Term(beginning.epoch()), LogIndex(beginning.after())});
  }
  for (const control::Position& position : leadership.positions()) {
    out.positions.push_back(FromProto(position));
  }
  return out;
}

}  // namespace

void ToProto(const primary::Change& change, control::ChangeLeadership* out) {
  if (const auto* vacate = std::get_if<primary::Vacate>(&change)) {
    out->mutable_vacate()->set_epoch(vacate->epoch.value);
    out->mutable_vacate()->set_released(vacate->released);
    out->mutable_vacate()->set_heir(vacate->heir.value);
  } else if (const auto* report = std::get_if<primary::Report>(&change)) {
    out->mutable_report()->set_epoch(report->epoch.value);
    ToProto(report->position, out->mutable_report()->mutable_position());
  } else if (const auto* appoint = std::get_if<primary::Appoint>(&change)) {
    out->set_appoint(appoint->epoch.value);
  } else if (const auto* set = std::get_if<primary::SetInSync>(&change)) {
    out->mutable_set_in_sync()->set_revision(set->revision);
    for (const NodeId node : set->nodes) out->mutable_set_in_sync()->add_nodes(node.value);
  }
}

std::optional<primary::Change> FromProto(const control::ChangeLeadership& change) {
  switch (change.change_case()) {
    case control::ChangeLeadership::kVacate:
      return primary::Vacate{Term(change.vacate().epoch()), change.vacate().released(),
                             NodeId(change.vacate().heir())};
    case control::ChangeLeadership::kReport:
      return primary::Report{Term(change.report().epoch()), FromProto(change.report().position())};
    case control::ChangeLeadership::kAppoint:
      return primary::Appoint{Term(change.appoint())};
    case control::ChangeLeadership::kSetInSync: {
      primary::SetInSync set{.revision = change.set_in_sync().revision(), .nodes = {}};
      for (const std::uint64_t node : change.set_in_sync().nodes())
        set.nodes.push_back(NodeId(node));
      return set;
    }
    case control::ChangeLeadership::CHANGE_NOT_SET:
      break;
  }
  return std::nullopt;
}

void ToProto(const Shard& shard, control::Shard* out) {
  out->set_id(shard.id.value);
  out->set_epoch(shard.epoch.value);
  for (const ShardReplica& replica : shard.replicas) ToProto(replica, out->add_replicas());
  if (shard.leadership.epoch != Term()) ToProto(shard.leadership, out->mutable_leadership());
  out->set_begin(shard.begin);
  for (const NodeId node : shard.non_voters) out->add_non_voters(node.value);
  if (shard.placement) ToProto(*shard.placement, out->mutable_placement());
  for (const NodeId node : shard.assigned) out->add_assigned(node.value);
  for (const NodeId node : shard.replaced) out->add_replaced(node.value);
  out->set_origin(shard.origin.value);
  if (shard.split.upper == ShardId()) return;
  control::ShardSplit* const split = out->mutable_split();
  split->set_epoch(shard.split.epoch.value);
  split->set_lower(shard.split.lower.value);
  split->set_upper(shard.split.upper.value);
  split->set_sealed(shard.split.sealed);
  for (const NodeId node : shard.split.ready) split->add_ready(node.value);
}

std::optional<Shard> FromProto(const control::Shard& from) {
  if (from.id() == 0) return std::nullopt;
  Shard shard{
      ShardId(from.id()), Epoch(from.epoch()), {}, FromProto(from.leadership()), from.begin()};
  shard.replicas.reserve(static_cast<std::size_t>(from.replicas_size()));
  for (const control::Replica& replica : from.replicas()) {
    const auto known = FromProto(replica);
    if (!known) return std::nullopt;
    shard.replicas.push_back(*known);
  }
  for (const std::uint64_t node : from.non_voters()) shard.non_voters.emplace_back(node);
  if (from.has_placement())
    shard.placement = keyspace::SharedPlacement(FromProto(from.placement()));
  for (const std::uint64_t node : from.assigned()) shard.assigned.emplace_back(node);
  for (const std::uint64_t node : from.replaced()) shard.replaced.emplace_back(node);
  shard.origin = ShardId(from.origin());
  const control::ShardSplit& split = from.split();
  shard.split = {Epoch(split.epoch()), ShardId(split.lower()), ShardId(split.upper()),
                 split.sealed()};
  for (const std::uint64_t node : split.ready()) shard.split.ready.emplace_back(node);
  return shard;
}

namespace {

void ToProto(const Keyspace& keyspace, control::Keyspace* out) {
  node::ToProto(keyspace.promise, out->mutable_promise());
  for (const Shard& shard : keyspace.shards) node::ToProto(shard, out->add_shards());
  if (keyspace.schema->revision > 0) node::ToProto(*keyspace.schema, out->mutable_schema());
}

std::optional<Keyspace> FromProto(const control::Keyspace& keyspace) {
  Keyspace out;
  out.promise = node::FromProto(keyspace.promise());
  if (keyspace.shards().empty()) return std::nullopt;
  if (keyspace.has_schema()) {
    out.schema = placement::SharedTableSchema(node::FromProto(keyspace.schema()));
  }
  for (const control::Shard& from : keyspace.shards()) {
    auto shard = node::FromProto(from);
    if (!shard) return std::nullopt;
    out.shards.push_back(std::move(*shard));
  }
  return out;
}

}  // namespace

void EncodeMapHeader(const ClusterMap& map, control::Map* out) {
  out->set_version(map.version);
  out->set_next_shard(map.next_shard);
  out->set_next_node(map.next_node);
  out->set_large(map.large);
  if (map.active_version > 1) out->set_active_version(map.active_version);
}

void DecodeMapHeader(const control::Map& from, ClusterMap& map) {
  map.version = from.version();
  map.next_shard = from.next_shard();
  map.next_node = from.next_node();
  map.large = from.large();
  map.active_version = from.active_version() == 0 ? 1 : from.active_version();
}

void ToProto(const ClusterMap& map, control::Map* out) {
  EncodeMapHeader(map, out);
  for (const auto& [id, node] : map.nodes) ToProto(node, out->add_nodes());
  for (const auto& [name, keyspace] : map.keyspaces) ToProto(keyspace, out->add_keyspaces());
}

std::optional<ClusterMap> FromProto(const control::Map& map) {
  ClusterMap out;
  DecodeMapHeader(map, out);
  for (const control::Node& node : map.nodes()) {
    NodeInfo info = FromProto(node);
    if (info.id == NodeId() || !out.nodes.emplace(info.id, info).second) return std::nullopt;
  }
  for (const control::Keyspace& from : map.keyspaces()) {
    auto keyspace = FromProto(from);
    if (!keyspace) return std::nullopt;
    std::string name = keyspace->promise.name;
    if (!out.keyspaces.emplace(std::move(name), std::move(*keyspace)).second) return std::nullopt;
  }
  return out;
}

ClusterMap AddressBookOf(const ClusterMap& map) {
  ClusterMap book = map;
  std::erase_if(book.keyspaces, [](const auto& entry) { return entry.first != kMainKeyspace; });
  return book;
}

RangeLimits FromProto(const control::RangeLimits& limits) {
  return {.split_bytes = limits.split_bytes(),
          .split_requests = limits.split_requests(),
          .merge = limits.merge()};
}

void AddEntry(ShardId shard, const Founders& founders, control::State& state) {
  control::Founders* const to = state.add_founders();
  to->set_shard(shard.value);
  for (const NodeId node : founders.nodes) to->add_nodes(node.value);
  to->set_birth(founders.birth.value);
  to->set_end(founders.end);
}

void AddEntry(ShardId shard, const Border& border, control::State& state) {
  control::Border* const to = state.add_borders();
  to->set_shard(shard.value);
  to->set_work(static_cast<std::uint32_t>(border.work));
  to->set_kept_until_ms(border.kept_until_ms);
}

void AddEntry(const std::string& keyspace, const RangeLimits& limits, control::State& state) {
  control::RangeLimits* const to = state.add_range_limits();
  to->set_keyspace(keyspace);
  to->set_split_bytes(limits.split_bytes);
  to->set_split_requests(limits.split_requests);
  to->set_merge(limits.merge);
}

void AddEntry(NodeId node, std::uint64_t token, control::State& state) {
  control::Token* const to = state.add_tokens();
  to->set_node(node.value);
  to->set_token(token);
}

bool DecodeEntries(const control::State& state, ControlData& data) {
  for (const control::Founders& from : state.founders()) {
    Founders founders{.nodes = {}, .birth = Epoch(from.birth()), .end = from.end()};
    for (const std::uint64_t node : from.nodes()) founders.nodes.emplace_back(node);
    data.founders[ShardId(from.shard())] = std::move(founders);
  }
  for (const control::Border& border : state.borders()) {
    if (border.work() > static_cast<std::uint32_t>(Border::Work::kMerge)) return false;
    data.borders[ShardId(border.shard())] = {.work = static_cast<Border::Work>(border.work()),
                                             .kept_until_ms = border.kept_until_ms()};
  }
  for (const control::RangeLimits& limits : state.range_limits()) {
    data.range_limits[limits.keyspace()] = FromProto(limits);
  }
  for (const control::Token& entry : state.tokens()) {
    data.tokens[NodeId(entry.node())] = entry.token();
  }
  if (state.has_users())
    data.users = std::make_shared<const access::Users>(FromProto(state.users()));
  if (state.has_policy()) data.policy = std::make_shared<const Policy>(FromProto(state.policy()));
  return true;
}

std::string EncodeControlData(const ControlData& data) {
  google::protobuf::Arena arena;
  control::State& state = *google::protobuf::Arena::CreateMessage<control::State>(&arena);
  ToProto(data.map, state.mutable_map());
  for (const auto& [shard, founders] : data.founders) AddEntry(shard, founders, state);
  for (const auto& [shard, border] : data.borders) AddEntry(shard, border, state);
  for (const auto& [keyspace, limits] : data.range_limits) AddEntry(keyspace, limits, state);
  for (const auto& [node, token] : data.tokens) AddEntry(node, token, state);
  if (*data.users != access::Users()) ToProto(*data.users, state.mutable_users());
  if (*data.policy != Policy()) ToProto(*data.policy, state.mutable_policy());
  return state.SerializeAsString();
}

std::optional<ControlData> DecodeControlData(std::string_view bytes) {
  google::protobuf::Arena arena;
  control::State& state = *google::protobuf::Arena::CreateMessage<control::State>(&arena);
  if (!state.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
  ControlData data;
  auto map = FromProto(state.map());
  if (!map || !DecodeEntries(state, data)) return std::nullopt;
  data.map = std::move(*map);
  return data;
}

}  // namespace coterie::node
