#include "door/kafka/kafka_door.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "door/common/host.h"
#include "door/kafka/changes.h"
#include "door/kafka/connection.h"
#include "door/kafka/door_state.h"
#include "door/kafka/offset_expiry.h"
#include "node/host/transport.h"
#include "node/kind/stream_admin.h"
#include "node/route/shard_client.h"
#include "node/settings/live_settings.h"
#include "service/files/file_storage.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::door::kafka {
namespace {

/// Kafka has no word for a client that is not served.
class Refused final : public net::StreamServer::Connection {
 public:
  explicit Refused(std::unique_ptr<runtime::Stream> stream) : stream_(std::move(stream)) {}
  runtime::Task<void> Run() override {
    stream_->Close();
    co_return;
  }
  void Drain() override {}
  void Close() override {}

 private:
  const std::unique_ptr<runtime::Stream> stream_;
};

/// A node that reaches no majority is the one that is away, and cannot say who else is gone.
std::vector<Broker> BrokersOf(const placement::ClusterMap& map, const node::Peers& transport,
                              NodeId self) {
  std::vector<Broker> brokers;
  std::size_t gone = 0;
  for (const auto& [id, node] : map.nodes) {
    const auto listens = node.addresses.find("kafka");
    if (listens == node.addresses.end()) continue;
    const auto address = runtime::ParseAddress(listens->second);
    if (!address) continue;
    const bool reached = id == self || transport.connected(id);
    if (!reached) ++gone;
    brokers.push_back({static_cast<std::int32_t>(id.value), address->host, address->port,
                       node.failure_domain, reached});
  }
  if (2 * gone < brokers.size()) return brokers;
  for (Broker& broker : brokers) broker.reached = true;
  return brokers;
}

}  // namespace

DoorState::DoorState(runtime::World& the_world, KafkaDoorOptions the_options)
    : world(the_world),
      options(std::move(the_options)),
      streams(*options.streams),
      wakeups(world.metrics().counter(Metric::kWakeups, {"kafka"})),
      partition_reads(world.metrics().counter(Metric::kKafkaPartitionReads)),
      group_requests(node::WorkCounter(world, options.reactors.index(), "kafka_group")),
      transaction_requests(node::WorkCounter(world, options.reactors.index(), "kafka_transaction")),
      fetch_sessions(world, streams, options.session_bytes, options.limits.idle_max),
      coordinator(world, streams, options.self, options.limits.groups, options.catalog_identity),
      transactions(world, streams, options.self, options.reactors.share()),
      acceptor(world, "kafka", *this) {
  options.reactors.Register(this);
  if (options.admin != nullptr) jobs.Spawn(RunOffsetExpiry(this));
}

std::unique_ptr<net::StreamServer::Connection> DoorState::Open(
    std::unique_ptr<runtime::Stream> stream) {
  return std::make_unique<kafka::Connection>(*this, std::move(stream));
}

std::unique_ptr<net::StreamServer::Connection> DoorState::Refuse(
    std::unique_ptr<runtime::Stream> stream, const Error&) {
  return std::make_unique<Refused>(std::move(stream));
}

Histogram& DoorState::DurationOf(const ApiInfo& api) {
  Histogram*& duration = durations[static_cast<std::size_t>(&api - kApis)];
  if (duration == nullptr)
    duration = &world.metrics().histogram(Metric::kRequestDuration, {"kafka", api.name});
  return *duration;
}

KafkaDoor::KafkaDoor(runtime::World& world, KafkaDoorOptions options)
    : state_(std::make_unique<DoorState>(world, std::move(options))) {}
KafkaDoor::~KafkaDoor() = default;

Acceptor& KafkaDoor::acceptor() { return state_->acceptor; }

namespace {
/// The door, and the topics that only it has.
class NodesDoor final : public Door {
 public:
  NodesDoor(runtime::World& world, node::Streams& streams, node::Feeds* feeds,
            files::Service* files, const node::Directory& directory, KafkaDoorOptions options)
      : topics_(world, streams, feeds, files, directory),
        door_(world, With(std::move(options), topics_)) {}
  Acceptor& acceptor() override { return door_.acceptor(); }

 private:
  static KafkaDoorOptions With(KafkaDoorOptions options, ChangeTopics& topics) {
    options.streams = &topics;
    options.changes = &topics;
    return options;
  }
  ChangeTopics topics_;
  KafkaDoor door_;
};

/// `options` with what belongs to one reactor.
KafkaDoorOptions OnReactor(KafkaDoorOptions options, const node::Directory& directory,
                           const node::Peers& peers, node::Streams& streams) {
  options.brokers = [&directory, &peers] {
    return BrokersOf(*directory.map(), peers, directory.self());
  };
  options.catalog_identity = [&directory]() -> std::uint64_t {
    const placement::ClusterMapPtr map = directory.map();
    const placement::Keyspace* const home = node::Catalog::DefaultIn(*map);
    return home == nullptr ? 0 : home->shards.front().id.value;
  };
  options.lag = streams.stream_lag();
  options.admin = streams.partition_admin();
  return options;
}
}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  const node::Directory& directory = host.shards.directory();
  KafkaDoorOptions options{.queues = host.queues, .access = &host.access};
  options.self = directory.self();
  options.cluster_id = fmt::format("{:016x}", host.cluster_id);
  options.data_dir = host.config.data_dir;
  options.limits.request_timeout = host.config.request_timeout;
  host.settings.Follow(
      [defaults = options.defaults](const node::NodeConfig& now) { defaults->Update(now); });
  if (host.lanes != nullptr) options.reactors = node::PerReactor<DoorState>(host.lanes->reactors());
  auto door = std::make_unique<NodesDoor>(
      host.world, *host.streams, host.feeds, &host.files->On(0), directory,
      OnReactor(options, directory, host.transport, *host.streams));
  if (host.lanes == nullptr) return door;
  const node::Reactors& reactors = host.lanes->reactors();
  door->acceptor().SpreadOver(reactors, [options](const node::Reactor& at, std::size_t index) {
    const node::Directory& own_directory = at.shards->directory();
    KafkaDoorOptions own = OnReactor(options, own_directory, *at.endpoint, *at.streams);
    own.queues = at.streams;
    own.access = at.access;
    own.reactors = options.reactors.SeenFrom(index);
    const auto made = std::make_shared<NodesDoor>(at.lane->world(), *at.streams, nullptr, nullptr,
                                                  own_directory, std::move(own));
    at.lane->Keep(made);
    return &made->acceptor();
  });
  return door;
}

}  // namespace coterie::door::kafka
