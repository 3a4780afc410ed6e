#include "door/kafka/kafka_door.h"

#include <fmt/format.h>

#include <utility>

#include "door/common/host.h"
#include "door/kafka/changes.h"
#include "door/kafka/connection.h"
#include "door/kafka/door_state.h"
#include "node/host/transport.h"
#include "node/kind/stream_admin.h"
#include "node/route/shard_client.h"

namespace coterie::door::kafka {
namespace {

constexpr int kSharesOutSince = 8;  // of the cluster's versions
constexpr int kSharesRecordsSince = 9;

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
std::vector<Broker> BrokersOf(const placement::ClusterMap& map, const node::Transport& transport,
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
      requests(world.executor(), options.limits.all_request_bytes_max),
      fetched(world.executor(), options.limits.all_fetch_bytes_max),
      replies(world.executor(), options.limits.all_reply_bytes_max),
      coordinator(world, streams, options.self, options.limits.groups),
      transactions(world, streams, options.self),
      acceptor(world, "kafka", *this) {}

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
  NodesDoor(const Host& host, KafkaDoorOptions options)
      : topics_(host.world, *host.streams, *host.feeds, host.shards.directory()),
        door_(host.world, With(std::move(options), topics_)) {}
  Acceptor& acceptor() override { return door_.acceptor(); }

 private:
  static KafkaDoorOptions With(KafkaDoorOptions options, node::Streams& streams) {
    options.streams = &streams;
    return options;
  }
  ChangeTopics topics_;
  KafkaDoor door_;
};
}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  KafkaDoorOptions options{.queues = host.queues, .access = &host.access};
  const node::Directory& directory = host.shards.directory();
  options.brokers = [&directory, &transport = host.transport] {
    return BrokersOf(*directory.map(), transport, directory.self());
  };
  options.all_share_out = [&directory] {
    return directory.map()->active_version >= kSharesOutSince;
  };
  options.all_share_records = [&directory] {
    return directory.map()->active_version >= kSharesRecordsSince;
  };
  options.lag = host.streams->stream_lag();
  options.admin = host.streams->partition_admin();
  options.self = directory.self();
  options.cluster_id = fmt::format("{:016x}", host.cluster_id);
  options.data_dir = host.config.data_dir;
  options.limits.request_timeout = host.config.request_timeout;
  return std::make_unique<NodesDoor>(host, std::move(options));
}

}  // namespace coterie::door::kafka
