#include "door/redis/redis_door.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "door/common/host.h"
#include "door/redis/door_state.h"
#include "door/redis/flush_all.h"
#include "door/redis/migration.h"
#include "model/redis/reply/text.h"
#include "node/control/operator_control.h"
#include "node/kind/kv_keyspace.h"
#include "node/kind/lanes.h"
#include "node/node.h"
#include "node/settings/live_settings.h"
#include "node/settings/read_default.h"
#include "placement/hash_range.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::door::redis {
namespace {

constexpr std::size_t kRefusedBytesMax = 1u << 20;
constexpr std::string_view kEtcdKeyspace = "main";

/// Operators are told of slow commands on the first lane.
CommandRecords::NoteSlow NoteSlowOf(const std::shared_ptr<const LanePlace>& place) {
  if (place == nullptr) return {};
  return [place](runtime::SlowOperation slow) {
    LaneDoor* const first = &place->first();
    first->lane->Post([first, slow = std::move(slow)]() mutable {
      first->state->world.slow().Note(std::move(slow));
    });
  };
}

std::vector<NodeId> NodesOf(const node::Directory& directory) {
  std::vector<NodeId> nodes;
  for (const auto& [id, info] : directory.map()->nodes) nodes.push_back(id);
  return nodes;
}

/// Whether the command decides by what is there: SETNX and its like, SET with NX, XX or GET.
bool IsConditional(const Command& command, Words words) {
  // Without a condition it deletes hashes too, which are no registers.
  if (command.id == CommandId::kDelex) return words.size() > 2;
  if (command.id != CommandId::kSet) return command.refusal == Refusal::kDecides;
  static constexpr std::string_view kOptions[] = {"nx",   "xx",    "get",  "ifeq",
                                                  "ifne", "ifdeq", "ifdne"};
  const Words options = words.subspan(std::min<std::size_t>(3, words.size()));
  return std::ranges::find_first_of(options, kOptions, IsWord) != options.end();
}

/// Closes the connections that selected a number which their keyspace has given up. The number may
/// go to another keyspace, where their watches, blocked commands and caches would be wrong.
/// The same holds for a keyspace that another has replaced.
void CloseRenumbered(DoorState& door, const placement::ClusterMap& before,
                     const placement::ClusterMap& now) {
  for (const auto& [name, was] : before.keyspaces) {
    const std::uint32_t number = was.promise.redis_database;
    const placement::Keyspace* const is = now.Find(name);
    const bool replaced = is != nullptr && placement::IdentityOf(*is) != placement::IdentityOf(was);
    if (is == nullptr || (!replaced && is->promise.redis_database == number)) continue;
    for (const auto& [id, client] : door.connections) {
      const bool by_number = client->keyspace_name.empty() && client->database == number;
      if (by_number || (replaced && client->keyspace_name == name)) client->Close();
    }
  }
}

/// The messages of a turn go together: one transaction can have more than a lane's queue holds.
runtime::Task<void> SendUnpublished(DoorState* door) {
  co_await runtime::Yield(door->world.executor());
  auto messages = std::exchange(door->unpublished, {});
  LaneDoor* const first = &door->place->first();
  if (first->lane->full()) co_return;  // delivery is at most once
  first->lane->Post([first, messages = std::move(messages)] {
    for (const auto& [channel, text] : messages) first->state->publisher.Publish(channel, text);
  });
}

/// All subscribers are on the first lane.
void PublishOnFirstLane(DoorState& door, std::string_view channel, std::string_view message) {
  if (door.first_lane == nullptr) {
    door.publisher.Publish(channel, message);
    return;
  }
  door.unpublished.emplace_back(channel, message);
  if (door.unpublished.size() == 1) door.upkeep.Spawn(SendUnpublished(&door));
}

void MirrorSubscribers(const LaneDoors* doors, Topic topic, std::string_view name,
                       std::size_t count) {
  for (std::size_t i = 1; i < doors->size(); ++i) {
    LaneDoor* const door = doors->at(i).get();
    door->lane->Post([door, topic, name = std::string(name), count] {
      door->state->publisher.Mirror(topic, name, count);
    });
  }
}

/// Keyspaces by name, each with a shard as in Context::shard.
using SweptShards = std::set<std::pair<std::string, ShardId>>;

/// The shards of key-value keyspaces whose replicas are on the door's reactor, or would be.
SweptShards ShardsSweptBy(const DoorState& door, const placement::ClusterMap& map) {
  const node::ShardLocator* const locator = door.directory.locator();
  SweptShards swept;
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (KindOf(keyspace.promise) != kKv) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      if (locator != nullptr && locator->ReactorOf(shard.id) != locator->index()) continue;
      swept.emplace(name, IsSharded(keyspace) ? shard.id : ShardId());
    }
  }
  return swept;
}

}  // namespace

RedisDoorStats& RedisDoorStats::operator+=(const RedisDoorStats& other) {
  untaken += other.untaken;
  commands += other.commands;
  errors += other.errors;
  expired_keys += other.expired_keys;
  input_bytes += other.input_bytes;
  output_bytes += other.output_bytes;
  messages += other.messages;
  forwarded += other.forwarded;
  return *this;
}

DoorState::DoorState(runtime::World& the_world, RedisDoorOptions the_options)
    : world(the_world),
      options(std::move(the_options)),
      directory(options.router->directory()),
      started(world.Now()),
      records(world, NoteSlowOf(options.place)),
      config(InitialConfig(options)),
      pause(world.executor()),
      publisher(
          world, directory.self(), options.transport, [this] { return NodesOf(directory); },
          world.memory().Charge(runtime::MemoryConsumer::kRedis)),
      subscribers(world, directory.self(), options.transport, publisher,
                  [this] { return NodesOf(directory); }),
      forwarder(world, *options.router,
                options.peers != nullptr ? options.peers : options.transport,
                [this](const Command& command, std::uint8_t kind, Words words) {
                  return ExecutorOf(command, kind, words);
                }),
      ordered(
          world,
          {.kv = [this](std::string_view name) { return directory.kv(name); },
           .registers = [this](std::string_view name) { return directory.registers(name); },
           .pass_on =
               [this](Context context, OwnedWords words) {
                 return forwarder.PassOn(std::move(context), std::move(words));
               },
           .publishing =
               {.publish = [this](auto channel,
                                  auto message) { PublishOnFirstLane(*this, channel, message); },
                .receivers = [this](auto channel) { return publisher.Receivers(channel); },
                .expired = [this](std::uint64_t keys) { stats.expired_keys += keys; }},
           .history = options.history,
           .ranges = [this] { return directory.ranges(); },
           .map = [this] { return directory.map(); },
           .call_at = std::bind_front(&Forwarder::CallAt, &forwarder),
           .directory = &directory,
           .on_reactor = [first = options.place ? options.place->first().state
                                                : this](std::size_t reactor) -> OrderedCommands& {
             return first->lanes->at(reactor)->state->ordered;
           },
           .kv_shard = [this](ShardId shard) { return directory.Local(&node::Kind::kv, shard); },
           .connected = [this](NodeId node) { return options.router->IsConnected(node); },
           .flush_refusal =
               [this](std::string_view keyspace, CommandId command) {
                 return FlushRefusal(*directory.map(), keyspace, command, /*atomic=*/true);
               }}),
      waiting(*this),
      sessions(*this),
      tracking(*this),
      sentinel(*this),
      keys_counted(world.executor()),
      place(options.place),
      told(world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })),
      acceptor(world, "redis", *this) {
  upkeep.Spawn(SweepKeyspaces());
  if (options.access != nullptr) EnforceUserChanges();
  if (options.leader && options.transport != nullptr) upkeep.Spawn(sentinel.Monitor());
  if (directory.cells() == nullptr) return;
  cells = std::make_unique<CellCommands>(world, *directory.cells(), forwarder);
  conditional = std::make_unique<ConditionalCommands>(forwarder, ordered);
  if (options.lanes != nullptr) {
    lanes = OpenLaneDoors(options, this);
    place = std::make_shared<const LanePlace>(LanePlace{0, lanes.get(), options.lanes});
    publisher.OnCountChanged(std::bind_front(MirrorSubscribers, lanes.get()));
    residences = std::make_unique<Residences>(lanes->size());
    if (options.access != nullptr) upkeep.Spawn(FollowUsers());
  } else if (place != nullptr) {
    first_lane = std::make_unique<FirstLaneCommands>(*place);
    upkeep.Spawn(TellFirstLaneAgain());
  }
}

DoorState::~DoorState() {
  if (options.access != nullptr) options.access->OnChange({});
}

void DoorState::EnforceUserChanges() {
  options.access->OnChange([this] {
    Recall();
    for (const auto& [id, client] : connections) client->Reauthorize();
  });
  subscribers.may_list = [this](std::uint64_t id, std::string_view channel) {
    const auto found = connections.find(id);
    const bool names_key =
        channel.starts_with("__keyspace@") || channel.starts_with("__subkeyspace");
    return found != connections.end() && (!names_key || found->second->user().MaySee(channel, ""));
  };
}

void DoorState::Tell(MetricSamples& out) const {
  out.Add(Metric::kRedisPublished, publisher.messages());
  out.Add(Metric::kRedisUntaken, stats.untaken);
  out.Add(Metric::kRedisReceivedBytes, stats.input_bytes);
  out.Add(Metric::kRedisSentBytes, stats.output_bytes);
}

runtime::Task<void> DoorState::SweepKeyspaces() {
  SweptShards swept;
  placement::ClusterMapPtr before = directory.map();
  for (;;) {
    const placement::ClusterMapPtr map = directory.map();
    CloseRenumbered(*this, *before, *map);
    before = map;
    SweptShards wanted = ShardsSweptBy(*this, *map);
    for (const auto& one : swept) {
      if (!wanted.contains(one)) ordered.EndSweep(one.first, one.second);
    }
    for (const auto& one : wanted) {
      if (!swept.contains(one)) ordered.SweepExpired(one.first, one.second);
    }
    swept = std::move(wanted);
    co_await directory.changed().Wait();
  }
}

Executor* DoorState::ExecutorOf(const Command& command, std::uint8_t kind, Words words) {
  const bool leaderless = (kind & kCells) != 0;
  if (WaitingCommands::CountsCopies(command)) return &waiting;  // another node asks who leads
  if (command.id == CommandId::kCluster) return &cluster;       // likewise
  if (command.id == CommandId::kCoterie) return leaderless ? cells.get() : nullptr;
  if (kind == kLww && conditional != nullptr && (command.kinds & kRegisters) != 0 &&
      IsConditional(command, words))
    return conditional.get();
  if ((command.kinds & kind) == 0) return nullptr;
  return leaderless ? static_cast<Executor*>(cells.get()) : &ordered;
}

std::string DoorState::HintFor(const Command& command, const placement::ClusterMap& map) const {
  const placement::Keyspace* best = nullptr;
  for (const auto& [name, keyspace] : map.keyspaces) {
    if ((command.kinds & KindOf(keyspace.promise)) == 0) continue;
    // An application that follows the hint would store its keys among etcd's.
    if (name == kEtcdKeyspace) continue;
    if (map.FindDatabase(keyspace.promise.redis_database) != &keyspace) continue;
    if (best == nullptr || keyspace.promise.redis_database < best->promise.redis_database)
      best = &keyspace;
  }
  if (best != nullptr)
    return fmt::format("use a {} keyspace, as `{}` (SELECT {})", KindText(KindOf(best->promise)),
                       best->promise.name, best->promise.redis_database);
  for (const std::uint8_t kind : {kKv, kRegisters, kCrdt, kLww, kSiblings})
    if ((command.kinds & kind) != 0)
      return fmt::format("use a {} keyspace (`coterie keyspace create`)", KindText(kind));
  return "";
}

std::unique_ptr<DoorState::Client> DoorState::Open(std::unique_ptr<runtime::Stream> stream) {
  return std::make_unique<redis::Connection>(*this, next_client++, std::move(stream));
}

namespace {
/// What is left unread when a connection is closed makes the peer lose what it was told: it is read
/// until the peer hangs up.
class Refused final : public net::StreamServer::Connection {
 public:
  Refused(std::unique_ptr<runtime::Stream> stream, std::string answer)
      : stream_(std::move(stream)), answer_(std::move(answer)) {}
  runtime::Task<void> Run() override {
    Status written = co_await stream_->Write(answer_);
    if (!written) co_return;
    stream_->ShutdownWrite();
    char ignored[1024];
    for (std::size_t taken = 0; taken < kRefusedBytesMax;) {
      auto read = co_await stream_->Read(ignored);
      if (!read || *read == 0) break;
      taken += *read;
    }
  }
  void Drain() override {}
  void Close() override { stream_->Close(); }

 private:
  const std::unique_ptr<runtime::Stream> stream_;
  const std::string answer_;
};
}  // namespace

std::unique_ptr<DoorState::Client> DoorState::Refuse(std::unique_ptr<runtime::Stream> stream,
                                                     const Error& why) {
  // Redis's clients know that one.
  const bool full = why.code == ErrorCode::kTooManyClients;
  std::string answer =
      fmt::format("-ERR {}\r\n", full ? "max number of clients reached" : Describe(why));
  return std::make_unique<Refused>(std::move(stream), std::move(answer));
}

RedisDoor::RedisDoor(runtime::World& world, RedisDoorOptions options)
    : state_(std::make_unique<DoorState>(world, std::move(options))) {}
RedisDoor::~RedisDoor() = default;

Acceptor& RedisDoor::acceptor() { return state_->acceptor; }

node::KeyCommands* RedisDoor::key_commands(std::size_t reactor) {
  return reactor == 0 ? state_.get() : state_->lanes->at(reactor)->state;
}

RedisDoorStats RedisDoor::stats() const {
  RedisDoorStats stats = state_->stats;
  stats.messages = state_->publisher.messages();
  stats.forwarded = state_->options.router->passed_on();
  return stats;
}

std::unique_ptr<Door> NewDoor(const Host& host) {
  RedisDoorOptions options{
      .router = &host.shards, .transport = &host.transport, .access = &host.access};
  options.cluster_id = host.cluster_id;
  if (host.lanes != nullptr) {
    options.lanes = host.lanes;
    options.peers = host.lanes->reactors().front().peers;
  }
  const auto timeout = std::make_shared<std::atomic<Duration>>();
  host.settings.Follow(
      [timeout](const node::NodeConfig& now) { timeout->store(now.request_timeout); });
  options.request_timeout = timeout;
  options.read_default = [&node = host.node](const std::string& keyspace) {
    return node::ReadDefaultOf(*node.operators().policy(), keyspace);
  };
  options.policy = [&node = host.node] { return node.operators().policy(); };
  options.leader = [&control = host.control] { return control.leader().node; };
  options.history = {.kept = host.config.redis_history_kept,
                     .revisions_max = host.config.redis_history_revisions};
  return std::make_unique<RedisDoor>(host.world, std::move(options));
}

}  // namespace coterie::door::redis
